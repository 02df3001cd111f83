package results

import (
	"fmt"
	"math"
	"testing"

	"leat/internal/fault"
	"leat/internal/memory"
	"leat/log"
	"leat/log/bus"
	"leat/queries/querytest/fakebus"
)

// busyMeter makes a reader wait for the memory that it needs.
type busyMeter struct {
	memory.Uncounted
	reserved int
}

func (m *busyMeter) TryReserve(bytes int) bool { return bytes <= m.reserved }

func (m *busyMeter) Reserve(bytes int) error {
	m.reserved = bytes
	return nil
}

// TestRead reads a log of three versions. The first has 3 rows, of which 2 are trimmed. The second has none, and its
// topic was never created. The third has 2.
func TestRead(t *testing.T) {
	t.Parallel()
	b := fakebus.New()
	for topic, values := range map[string][]string{"$results/1": {"0", "1", "2"}, "$results/3": {"3", "4"}} {
		var block log.Block
		for _, v := range values {
			block.Add(nil, []byte(v))
		}
		if _, err := b.CreateInternal(t.Context(), topic, fakebus.DataShard); err != nil {
			t.Fatal(err)
		}
		if _, err := b.Transact(t.Context(), bus.Txn{Shard: fakebus.DataShard, Appends: []bus.Append{{Topic: topic, Block: block}}}); err != nil {
			t.Fatal(err)
		}
	}
	if _, err := b.Transact(t.Context(), bus.Txn{Shard: fakebus.DataShard, Trims: []bus.Trim{{Topic: "$results/1", Before: 2}}}); err != nil {
		t.Fatal(err)
	}
	parts := Parts{
		{Topic: "$results/1", rows: 3}, {Topic: "$results/2", Base: 3}, {Topic: "$results/3", Base: 3, rows: math.MaxInt64},
	}
	for _, c := range []struct {
		offset log.Offset
		limit  int
		want   string
	}{
		{0, 10, "[2 3 4] from 2 to 5, 2 skipped"},
		{1, 1, "[2] from 2 to 3, 1 skipped"},
		{2, 2, "[2 3] from 2 to 4, 0 skipped"},
		{4, 10, "[4] from 4 to 5, 0 skipped"},
		{5, 10, "[] from 5 to 5, 0 skipped"},
		{3, 0, "[] from 3 to 3, 0 skipped"},
	} {
		rows, err := Read(b, parts, c.offset, c.limit, memory.Unmetered)
		if rows.Truncated {
			t.Errorf("%d rows from %d are truncated", c.limit, c.offset)
		}
		if got := fmt.Sprintf("%s from %d to %d, %d skipped", rows.Rows, rows.From, rows.Next, rows.Skipped); err != nil || got != c.want {
			t.Errorf("%d rows from %d: got %s, %v, want %s", c.limit, c.offset, got, err, c.want)
		}
	}
	for spare, want := range map[memory.Uncounted]string{
		0:                     "[2] to 3, truncated: true",
		2 * (rowOverhead + 1): "[2 3] to 4, truncated: true",
		3 * (rowOverhead + 1): "[2 3 4] to 5, truncated: false",
	} {
		m := &busyMeter{Uncounted: spare}
		rows, err := Read(b, parts, 0, 10, m)
		if got := fmt.Sprintf("%s to %d, truncated: %t", rows.Rows, rows.Next, rows.Truncated); err != nil || got != want || m.reserved != rowOverhead+1 {
			t.Errorf("%d spare bytes: got %s, %v after a wait for %d, want %s", spare, got, err, m.reserved, want)
		}
	}
	if _, err := Read(b, parts, -1, 1, memory.Unmetered); fault.KindOf(err) != fault.Invalid {
		t.Errorf("a negative offset: %v", err)
	}
}
