package view

import (
	"context"
	"encoding/json"
	"fmt"
	"iter"
	"strings"
	"sync/atomic"
	"testing"

	"leat/codecs"
	"leat/codecs/codecstest"
	"leat/log"
	"leat/log/bus"
	"leat/queries/node/localstore"
	"leat/queries/output"
)

// writeGroups commits one row of about 100 bytes for each of some groups. The model does not get them.
func (r *rig) writeGroups(groups int) {
	var block log.Block
	for group := range groups {
		key := codecs.AppendKey(codecs.AppendKey([]byte{0}, codecs.NullValue()), codecs.IntValue(int64(group)))
		block.Add(key, fmt.Appendf(nil, `{"k":%d,"v":%d,"note":"%064d"}`, group, r.random.IntN(1e9), group))
		if block.Count == 4096 || group == groups-1 {
			r.checkpoint(bus.Append{Topic: output.Results.Topic("1"), Block: block})
			block = log.Block{}
		}
	}
}

// countingStore counts the entries of its batches, and its runs.
type countingStore struct {
	store
	batched, runs int
}

func (s *countingStore) write(ctx context.Context, changes []change) error {
	s.batched += len(changes)
	return s.store.write(ctx, changes)
}

func (s *countingStore) load(ctx context.Context, entries iter.Seq[*change]) error {
	s.runs++
	return s.store.load(ctx, entries)
}

// diskTable returns the table on disk, which may be behind.
func (r *rig) diskTable() *table {
	t, err := r.tables.get(tableName{ID: "1", Disk: true})
	r.check(err)
	return t
}

// TestIndexIsWrittenInFewRuns: its rows are in no batch, and the size of batches does not limit the runs.
func TestIndexIsWrittenInFewRuns(t *testing.T) {
	t.Parallel()
	r := newRig(t, runningSpec, true)
	r.writeGroups(5000)
	r.check(r.warm(t.Context()))
	counted := &countingStore{store: r.diskTable().store}
	r.diskTable().store, r.batchBytes, r.runBytes = counted, 10_000, 500_000
	page, err := r.ViewInOrder(t.Context(), "q", Order{By: "-k", Limit: 1})
	r.check(err)
	if !strings.HasPrefix(string(page.Rows[0]), `{"k":4999,`) || counted.runs != 3 || counted.batched > 4 {
		t.Errorf("%d runs and %d entries in batches give %s", counted.runs, counted.batched, page.Rows)
	}
}

// TestTypedIndexesOfRelease05AreNotUsed: their entries are not maintained in the order of their types.
func TestTypedIndexesOfRelease05AreNotUsed(t *testing.T) {
	t.Parallel()
	for members, used := range map[string]bool{``: true, `,"Numeric":true`: false, `,"Time":6`: false} {
		var h header
		if err := json.Unmarshal([]byte(`{"Indexes":[{"Path":["v"],"Space":4`+members+`}]}`), &h); err != nil {
			t.Fatal(err)
		}
		if ix := h.indexFor(ordering{sortKey: sortKey{Path: []string{"v"}}}); (ix != nil) != used {
			t.Errorf("with the members %s, the index for plain values is %v", members, ix)
		}
	}
}

// TestChangesWhileAnIndexIsBuilt: rows change between its runs, and crashes lose the headers that count the runs.
func TestChangesWhileAnIndexIsBuilt(t *testing.T) {
	t.Parallel()
	const groups = 100
	for steps := range 8 {
		r := newRig(t, runningSpec, true)
		r.write(3*groups, groups)
		r.check(r.warm(t.Context()))
		by, err := parseOrdering(r.query.Parsed, nil, "v")
		r.check(err)
		for range 1 + steps {
			if ix := r.diskTable().header.indexFor(by); ix == nil || ix.Missing != nil {
				r.check(r.diskTable().buildIndex(t.Context(), by, r.now, 2000))
			}
			if r.random.IntN(2) == 0 {
				r.start()
			}
			r.write(20, groups)
			r.wantKeys(groups, nil)
		}
		r.wantPages("v", nil)
	}
}

// countWrites gives the rig a new folder, and returns the number of bytes that have been written to it.
func (r *rig) countWrites(dir string, memory int64) *atomic.Int64 {
	written := &atomic.Int64{}
	r.folder = localstore.NewFolder(localstore.Config{Dir: dir, MemoryBytes: memory, OpenFiles: 256, Admit: func(n int) error {
		written.Add(int64(n))
		return nil
	}})
	r.start()
	return written
}

// BenchmarkFirstOrder builds the table of a view on disk, and then an index. Run it with -benchtime 1x.
func BenchmarkFirstOrder(b *testing.B) {
	const rows = 2_000_000
	for b.Loop() {
		r := newRig(b, runningSpec, false)
		written := r.countWrites(b.TempDir(), 64<<20)
		r.writeGroups(rows)
		for _, step := range []struct{ name, by string }{{"table", ""}, {"order", "-v"}} {
			began := codecstest.ProcessorTime(b)
			written.Store(0)
			_, err := r.ViewInOrder(b.Context(), "q", Order{By: step.by, Limit: 10})
			r.check(err)
			r.check(r.tables.flush(b.Context()))
			b.ReportMetric(float64(codecstest.ProcessorTime(b)-began)/rows, step.name+"-ns/row")
			b.ReportMetric(float64(written.Load())/rows, step.name+"-B/row")
		}
		r.tables.close()
	}
}
