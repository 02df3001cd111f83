package kafka

import (
	"testing"

	"leat/log"
)

func TestUnknownIDsAreAskedForAgain(t *testing.T) {
	t.Parallel()
	const framed, zero = "\x00\x00\x00\x00\x09abc", "\x00\x00\x00\x00\x00abc"
	record := func(offset log.Offset, key, value string) *log.Record {
		return &log.Record{Offset: offset, Key: []byte(key), Value: []byte(value)}
	}
	var f frames
	none, keyed, l := &idTable{}, &idTable{keys: map[uint32]uint32{1: 2}}, &lookup{end: 10}
	f.collect(l, none, record(0, framed, ""))
	if l.deservesRetry(none) {
		t.Error("a long as a key delays its partition")
	}
	f.collect(l, none, record(1, "", framed))
	if !l.deservesRetry(none) {
		t.Error("one answer of the registry makes an ID 0")
	}
	f.learn(l)
	for name, c := range map[string]struct {
		table  *idTable
		record *log.Record
		want   string // "" if it needs a lookup
	}{
		"older than the answer":       {keyed, record(9, framed, framed), framed + zero},
		"newer value":                 {none, record(10, "", framed), ""},
		"newer key":                   {keyed, record(10, framed, ""), ""},
		"newer key without a subject": {none, record(10, framed, "{}"), framed + "{}"},
	} {
		got := ""
		if _, ok := f.translate(c.table, c.record); ok {
			got = string(c.record.Key) + string(c.record.Value)
		}
		if got != c.want {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}
