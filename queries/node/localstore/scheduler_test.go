package localstore

import (
	"encoding/binary"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"leat/internal/testenv"
)

// load describes what a test writes to a store, and reads from it.
type load struct {
	config               Config
	batches              bool // it is written with Batch.Commit and Flush, and not with Ingest
	writes, keys, values int  // each write has so many keys, with values of so many bytes
	replaces             bool // all writes have the same keys
	hotBytes             int  // each write also replaces one value of this size
	seeks                int  // after each write
}

// run returns the overlap of the new tables in the end, and the bytes that were written for each byte of the store.
func (l load) run(t *testing.T) (overlap int32, written float64) {
	var bytes atomic.Int64
	l.config.Admit = func(n int) error {
		bytes.Add(int64(n))
		return nil
	}
	s := open(t, newFolder(l.config), Options{Format: "test", FewBatches: !l.batches})
	value := make([]byte, l.values)
	for write := range l.writes {
		fill := func(put func(key, value []byte)) {
			for k := range l.keys {
				key := binary.BigEndian.AppendUint32(nil, uint32(k))
				if !l.replaces {
					key = append(key, byte(write))
				}
				put(key, value)
			}
			if l.hotBytes > 0 {
				put([]byte("hot"), make([]byte, l.hotBytes))
			}
		}
		b := s.NewBatch()
		if l.batches {
			fill(b.Put)
			must(t, b.Commit(t.Context(), []byte("p")))
			must(t, s.Flush(t.Context()))
		} else {
			must(t, s.Ingest(t.Context(), nil, func(table Writer) { fill(table.Put) }))
		}
		c, err := s.NewCursor(nil, nil)
		must(t, err)
		for range l.seeks {
			c.SeekGE([]byte{0})
		}
		must(t, c.Close())
		synctest.Wait()
	}
	return s.db.Metrics().Levels[0].Sublevels, float64(bytes.Load()) / float64(s.DiskBytes())
}

var ample = Config{OpenFiles: 1000}

// TestALoadIsRewrittenSeldom: a store that grows and is not read compacts its new tables only at the highest overlap.
// They then go to the last level at once, also if they are larger than a first level may be.
func TestALoadIsRewrittenSeldom(t *testing.T) {
	testenv.Slow(t)
	for name, c := range map[string]struct {
		load
		most float64
	}{
		"ingested":        {load{config: ample, writes: 40, keys: 50, values: 200}, 1},
		"batches":         {load{config: ample, writes: 40, keys: 50, values: 200, batches: true}, 1},
		"highest overlap": {load{config: ample, writes: postponedOverlap + 6, keys: 100, values: 3000}, 2},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				if overlap, written := c.run(t); written > c.most || overlap >= postponedOverlap {
					t.Errorf("%.2f bytes were written for each, want at most %v; the overlap is %d", written, c.most, overlap)
				}
			})
		})
	}
}

// TestReasonsToCompact: each of these loads differs from one whose compaction is postponed in one respect.
func TestReasonsToCompact(t *testing.T) {
	testenv.Slow(t)
	const writes = ingestOverlap + 2
	for name, l := range map[string]load{
		"reads":            {config: ample, writes: writes, keys: 50, values: 200, seeks: reviewProbes / seekProbes},
		"replaced entries": {config: ample, writes: writes, keys: 50, values: 200, replaces: true},
		"replaced batches": {config: ample, writes: writes, keys: 50, values: 200, replaces: true, batches: true},
		"one hot entry":    {config: ample, writes: writes, keys: 2000, hotBytes: 100 << 10},
		"few open files":   {writes: writes, keys: 50, values: 200},
		"large entries":    {config: ample, writes: writes, keys: 5, values: 2 * minBlockBytes},
		"large filters":    {config: ample, writes: writes, keys: minMemory / 4 / ingestOverlap},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				if overlap, _ := l.run(t); overlap >= ingestOverlap {
					t.Errorf("%d new tables overlap", overlap)
				}
			})
		})
	}
}

// TestReadsTriggerCompaction checks that reads start a postponed compaction, without any further write.
func TestReadsTriggerCompaction(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := open(t, newFolder(ample), Options{Format: "test"})
		for write := range 2 * batchOverlap {
			commit(t, s, "p", string(rune('a'+write)), "x")
			must(t, s.Flush(t.Context()))
		}
		for _, want := range []int32{2 * batchOverlap, 0} {
			synctest.Wait()
			if got := s.db.Metrics().Levels[0].Sublevels; got != want {
				t.Fatalf("%d new tables overlap, want %d", got, want)
			}
			for range reviewProbes {
				_, _, err := s.Get(nil, []byte("a"))
				must(t, err)
			}
		}
	})
}

// TestDeleteRangeTriggersCompaction: the space of a deleted range is freed, also if only new tables have its entries.
func TestDeleteRangeTriggersCompaction(t *testing.T) {
	for to, freed := range map[string]bool{"b": false, "z": true} {
		synctest.Test(t, func(t *testing.T) {
			s := open(t, newFolder(ample), Options{Format: "test"})
			for write := range 4 * batchOverlap {
				must(t, s.Ingest(t.Context(), nil, func(table Writer) {
					for k := byte('a'); k < 'z'; k++ {
						table.Put([]byte{k, byte(write)}, make([]byte, 2000))
					}
				}))
			}
			before, b := s.DiskBytes(), s.NewBatch()
			b.DeleteRange([]byte("a"), []byte(to))
			must(t, b.Commit(t.Context(), nil))
			s.scheduler.wake() // as reads do; a compaction at this time would not include the deletion
			synctest.Wait()
			must(t, s.Flush(t.Context()))
			synctest.Wait()
			if after := s.DiskBytes(); freed && after > before/10 || !freed && after < before {
				t.Errorf("up to %q: %d of %d bytes are left", to, after, before)
			}
		})
	}
}
