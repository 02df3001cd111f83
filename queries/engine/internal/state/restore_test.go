package state

import (
	"errors"
	"testing"

	"leat/internal/fault"
	"leat/log"
	"leat/log/bus"
	"leat/queries/engine/internal/epochstore"
	"leat/queries/output"
	"leat/queries/querytest/fakebus"
)

// TestOnlyCommittedEntriesAreRestored: each character of a case's log is the key of one record. "|" ends an epoch, and
// a digit gives the offset at which that epoch begins.
func TestOnlyCommittedEntriesAreRestored(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		log, want   string
		from        log.Offset
		uncommitted int64
		corrupt     bool
	}{
		{log: "ab|c|", want: "abc"},
		{log: "a|xy", want: "a", uncommitted: 2},
		{log: "xy", uncommitted: 2},
		{log: "a|xyb4|c|", want: "abc"},
		{log: "a|b|c|", from: 2, want: "bc"},
		{log: "a|b1|", corrupt: true},
		{log: "a|b9|", corrupt: true},
	} {
		var records log.Block
		for _, key := range []byte(c.log) {
			switch {
			case key == '|':
				records.Add([]byte(epochEnd), []byte{1})
			case key <= '9':
				records.Add([]byte(epochBegin), []byte{1, key - '0'})
			default:
				records.Add([]byte{key}, nil)
			}
		}
		b := fakebus.New()
		s, got := epochstore.New(epochstore.Config{ID: "q1", Shard: fakebus.DataShard, Topics: b, Docs: b}), ""
		if err := s.CreateLogs(t.Context()); err != nil {
			t.Fatal(err)
		}
		r := logReader{topics: b, id: "q1"}
		apply := func(entry *log.Record) error {
			got += string(entry.Key)
			return nil
		}
		if err := errors.Join(b.AppendBlock(output.State.Topic("q1"), 0, records), s.FindStateEnd(t.Context())); err != nil {
			t.Fatal(err)
		}
		err := r.replay(t.Context(), bus.OffsetRange{From: c.from, To: s.StateNext}, apply)
		if got != c.want || c.corrupt && fault.KindOf(err) != fault.Corrupt || !c.corrupt && (err != nil || r.uncommitted != c.uncommitted) {
			t.Errorf("%s: restored %q, with %d uncommitted bytes; error %v", c.log, got, r.uncommitted, err)
		}
	}
}
