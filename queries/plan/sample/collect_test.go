package sample

import (
	"bytes"
	"testing"

	"leat/internal/memory"
	"leat/queries/querytest/fakebus"
)

// scarceMeter has so many bytes without a wait.
type scarceMeter struct {
	memory.Uncounted
	free, reserved, waits int
}

func (m *scarceMeter) Reserve(bytes int) error {
	m.reserved = max(m.reserved, bytes)
	m.waits++
	return nil
}

func (m *scarceMeter) TryReserve(bytes int) bool {
	if bytes <= m.free {
		m.reserved = max(m.reserved, bytes)
	}
	return bytes <= m.reserved
}

func (m *scarceMeter) ReserveSpare(bytes int) bool { return m.TryReserve(bytes) }

func TestSamplesOfLargeRecords(t *testing.T) {
	t.Parallel()
	const partitions, size = 12, 1 << 20
	b := fakebus.New()
	if err := b.CreateTopic("in", partitions); err != nil {
		t.Fatal(err)
	}
	for p := range int32(partitions) {
		if err := b.Append("in", p, bytes.Repeat([]byte{byte('a' + p)}, size)); err != nil {
			t.Fatal(err)
		}
	}
	last := func(r Reader) int { return len(r.Last("in")) }
	outer := func(r Reader) int { return len(r.Outer("in")) }
	newest := func(r Reader) int {
		values := r.Newest("in", 1000)
		if values[0][0] == values[1][0] {
			t.Error("two records share a buffer")
		}
		return len(values)
	}
	for name, c := range map[string]struct {
		take                 func(Reader) int
		free, records, waits int
	}{
		"last":                  {last, 1 << 30, 8, 0},
		"outer":                 {outer, 1 << 30, 8, 0},
		"newest":                {newest, 1 << 30, 8, 0},
		"last, little memory":   {last, 3 * size, 2, 0},
		"outer, little memory":  {outer, 3 * size, 2, 0},
		"newest, little memory": {newest, 3 * size, 8, 1},
	} {
		m := &scarceMeter{free: c.free}
		records := c.take(NewReader(WithMeter(t.Context(), m), b, b))
		if records != c.records || m.waits != c.waits || m.reserved < records*size {
			t.Errorf("%s: %d records in %d bytes after %d waits, want %d after %d", name, records, m.reserved, m.waits,
				c.records, c.waits)
		}
	}
}
