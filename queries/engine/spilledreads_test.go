package engine

import (
	"bytes"
	"fmt"
	"sync/atomic"
	"testing"

	"leat/dataflow/keyed"
	"leat/internal/testenv"
)

// lookupCounter counts the lookups in a copy.
type lookupCounter struct {
	Copy
	lookups, backwards atomic.Int64 // the latter are for a lower key than the one before
	mostInARow         atomic.Int64 // of one cursor, which is closed when the job commits or evicts
}

func (c *lookupCounter) NewCursor() (keyed.Cursor, error) {
	cursor, err := c.Copy.NewCursor()
	return &countingCursor{Cursor: cursor, of: c}, err
}

type countingCursor struct {
	keyed.Cursor
	of      *lookupCounter
	last    []byte
	lookups int64
}

func (c *countingCursor) SeekPrefixGE(key []byte) bool {
	c.lookups++
	c.of.lookups.Add(1)
	c.of.mostInARow.Store(max(c.of.mostInARow.Load(), c.lookups))
	if bytes.Compare(key, c.last) < 0 {
		c.of.backwards.Add(1)
	}
	c.last = append(c.last[:0], key...)
	return c.Cursor.SeekPrefixGE(key)
}

// countLookups runs a query with one worker and little memory.
func countLookups(t *testing.T, in spillInput, fields string, o Options) *lookupCounter {
	t.Helper()
	o.Workers, o.EpochRows = 1, o.BatchRows
	s := newSpillTrial(t, in, fields, o)
	counter := &lookupCounter{Copy: s.copy}
	s.config.HoldCopy = func() Copy { return counter }
	s.run()
	return counter
}

// TestLookupsOnDiskAreInOrder: the keys of a batch are looked up together. Otherwise every second lookup would be for a
// lower key than the one before.
func TestLookupsOnDiskAreInOrder(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	const rows, table = 4000, `"until":"end","table":{"key":"k"}}`
	in, random := spillInput{}, testenv.Rand(t)
	for i := range rows {
		for _, topic := range []string{"in", "left", "right"} {
			in.add(topic, i%2, nil, fmt.Appendf(nil, `{"id":%d,"t":%d,"k":%d,"s":"x"}`, i, i/10, random.IntN(rows/2)))
		}
	}
	const counted, unbounded = `"aggregate":{"n":"count()"}`, `,"max_disk_bytes":"1GiB"`
	for name, fields := range map[string]string{
		"windows":        timedEvents + `"window":{"tumbling":"1h"},"aggregate":{"d":"stddev(id)"}`,
		"sessions":       timedEvents + `"window":{"session":"1h"},` + counted,
		"running groups": timedEvents + counted + unbounded,
		"table":          `"source":{"topic":"in",` + table + `,` + counted + unbounded,
		"interval join":  joinOfTopics(`"window":{"within":"1h"}`, ""),
		"stream, table":  joinOfTopics(`"type":"left"`, `,"table":{"ttl":"1h"}`),
		"join of tables": `"join":{"on":[["k","k"]],"left":{"topic":"left",` + table + `,"right":{"topic":"right",` + table +
			`},` + counted + unbounded,
	} {
		got := countLookups(t, in, fields, Options{KeyedMemory: 1, BatchRows: 500})
		if all, back := got.lookups.Load(), got.backwards.Load(); all < rows/4 || back > all/10 {
			t.Errorf("%s: %d of %d lookups go backwards", name, back, all)
		}
	}
}

// TestChangesOfHoppingWindowsAreReadBackInRounds: a batch changes groups that have a partial in each of many panes on
// disk. The job can spill before all of those are in memory.
func TestChangesOfHoppingWindowsAreReadBackInRounds(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	const keys, panes = 500, 10
	in := eventsOfKeys(keys*panes, 1, func(row int) int { return row/2%(keys/2)*2 + row%2 })
	const fields = timedEvents + `"window":{"hopping":100,"every":10},"emit":"changes",` +
		`"aggregate":{"n":"count()","m":"mode(v)"}`
	o := Options{KeyedMemory: 1, BatchRows: keys}
	if most := countLookups(t, in, fields, o).mostInARow.Load(); most < keys || most > keys*panes/2 {
		t.Errorf("%d lookups were made in a row", most)
	}
	checkSpilled(t, in, fields, o)
}
