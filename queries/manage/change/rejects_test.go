package change

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"leat/log"
	"leat/log/bus"
	"leat/queries/querytest/fakebus"
)

// countedReads counts the bytes that are read.
type countedReads struct {
	*fakebus.Bus
	bytes int
}

func (c *countedReads) Read(topic string, p int32, from log.Offset, maxBytes int, buf []byte) (log.Frames, error) {
	frames, err := c.Bus.Read(topic, p, from, maxBytes, buf)
	c.bytes += len(frames.Bytes())
	return frames, err
}

// newComparison compares the versions "old" and "new", whose logs are empty.
func newComparison(t *testing.T, perRow bool) (*rejectComparison, *countedReads) {
	b := &countedReads{Bus: fakebus.New()}
	for _, of := range rejectLogs {
		for _, id := range []string{"old", "new"} {
			if _, err := b.CreateInternal(t.Context(), of.Topic(id), bus.MetaShard); err != nil {
				t.Fatal(err)
			}
		}
	}
	return &rejectComparison{topics: b, old: "old", next: "new", chunkSize: 1, perRow: perRow}, b
}

// addRejects appends a record for each offset to a log of a version. A few hundred of them fill one read.
func addRejects(t *testing.T, b *countedReads, id string, of int, offsets ...int) {
	for _, offset := range offsets {
		record := fmt.Appendf(nil, `{"topic":"in","partition":%d,"offset":%d,"reason":%q}`, offset%2, offset,
			strings.Repeat("x", 1000))
		if err := b.Append(rejectLogs[of].Topic(id), 0, record); err != nil {
			t.Fatal(err)
		}
	}
}

func finishComparison(t *testing.T, c *rejectComparison) {
	for range 10_000 {
		if done, err := c.advance(1, nil); err != nil {
			t.Fatal(err)
		} else if done {
			return
		}
		if len(c.pending) > 300 {
			t.Fatalf("%d records are in memory", len(c.pending))
		}
	}
	t.Fatal("the comparison does not end")
}

func TestRejectComparison(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		old, next []int
		perRow    bool
		trimmed   log.Offset // of the old log
		want      string     // the offset of the example, if there are further rows
	}{
		"the same":             {old: []int{1, 2}, next: []int{2, 1}},
		"recovered":            {old: []int{1, 2}, next: []int{2}},
		"further":              {old: []int{1}, next: []int{1, 3, 4}, want: "3"},
		"as many, but another": {old: []int{1, 2}, next: []int{1, 3}, want: "3"},
		"a longer offset":      {old: []int{11}, next: []int{1}, want: "1"},
		"a record again":       {old: []int{1}, next: []int{1, 1}},
		"another of its rows":  {old: []int{1}, next: []int{1, 1}, perRow: true, want: "1"},
		"trimmed":              {old: []int{1, 2, 3}, next: []int{1, 2, 3}, trimmed: 2},
		"trimmed and further":  {old: []int{1, 2, 3}, next: []int{1, 2, 3, 4}, trimmed: 2, want: "4"},
		"rows of a view":       {old: []int{-1}, next: []int{-2}},
	} {
		comparison, b := newComparison(t, c.perRow)
		addRejects(t, b, "old", 0, c.old...)
		addRejects(t, b, "new", 1, c.next...)
		if err := b.Trim(rejectLogs[0].Topic("old"), 0, c.trimmed); err != nil {
			t.Fatal(err)
		}
		finishComparison(t, comparison)
		got := ""
		if comparison.hasFurther() {
			got = fmt.Sprint(*comparison.example.Offset)
		}
		if got != c.want {
			t.Errorf("%s: found offset %q, want %q", name, got, c.want)
		}
	}
}

// TestRejectComparisonInAnyOrder: the result does not depend on the order of the records, nor on the log that has them.
func TestRejectComparisonInAnyOrder(t *testing.T) {
	t.Parallel()
	const records, further = 3000, 7
	random := rand.New(rand.NewPCG(1, 2))
	c, b := newComparison(t, false)
	for _, offset := range random.Perm(records) {
		addRejects(t, b, "old", min(1, random.IntN(8)), offset)
	}
	for i, offset := range random.Perm(records + further) {
		addRejects(t, b, "new", min(1, random.IntN(8)), offset)
		if i%1000 == 0 {
			finishComparison(t, c)
		}
	}
	finishComparison(t, c)
	if c.further != further || *c.example.Offset < records {
		t.Errorf("found %d rows, such as %v", c.further, c.example)
	}
}

// TestRejectComparisonIsIncremental: logs in the same order are read about once, however often they grow.
func TestRejectComparisonIsIncremental(t *testing.T) {
	t.Parallel()
	const records = 10_000
	c, b := newComparison(t, false)
	for offset := range records {
		addRejects(t, b, "old", 1, offset)
		addRejects(t, b, "new", 1, offset)
		if offset%500 == 499 {
			finishComparison(t, c)
		}
	}
	if size := 2 * records * 1100; c.further != 0 || b.bytes > 2*size {
		t.Errorf("found %d rows, and read %d bytes of %d", c.further, b.bytes, size)
	}
}
