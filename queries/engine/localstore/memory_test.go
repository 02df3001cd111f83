package localstore

import (
	"encoding/binary"
	"fmt"
	"runtime"
	"testing"

	"leat/internal/memory"
)

// loadStore opens a store, and loads so many mebibytes of large values.
func loadStore(t *testing.T, f *Folder, number, mib int) *Store {
	s, err := f.Open(fmt.Sprint("test-", number), Options{Format: "test", FewBatches: true})
	must(t, err)
	t.Cleanup(s.Close)
	must(t, s.Load(t.Context(), []byte{1}, func(l *Loader) {
		for k := range uint32(mib << 10) {
			l.Put(binary.BigEndian.AppendUint32(nil, k), make([]byte, 1<<10))
		}
	}))
	return s
}

func TestCacheFollowsTheBudget(t *testing.T) {
	t.Parallel()
	const size = 8 << 20
	node := memory.NewBudget(128 << 20)
	f := NewFolder(Config{MemoryBytes: size, Memory: node})
	stores := []*Store{loadStore(t, f, 0, 12)}
	wantCached := func(when string, least, most int64) {
		node.Balance()
		_, err := contents(stores[0])
		must(t, err)
		node.Balance()
		if got := node.Pool(memory.Caches).Used(); got < least || got > most {
			t.Errorf("%s: %d bytes are cached, want %d to %d", when, got, least, most)
		}
	}
	wantCached("at first", size*3/4, size)
	node.Pool(memory.Keys).Add(node.Total())
	wantCached("under pressure", minMemory/2, minMemory*3/2)
	node.Pool(memory.Keys).Release(node.Total())
	wantCached("afterwards", size*3/4, size)
	for i := range 40 {
		stores = append(stores, loadStore(t, f, i+1, 0))
	}
	wantCached("with many stores", size/3, size)
	for _, s := range stores {
		s.Close()
		<-s.released
	}
	node.Balance()
	for _, pool := range node.Usage() {
		if pool.Bytes != 0 {
			t.Errorf("%d bytes are left in %s", pool.Bytes, pool.Use)
		}
	}
}

// TestIdleStoresKeepNoBatches is not parallel, because it measures the heap.
func TestIdleStoresKeepNoBatches(t *testing.T) {
	live := func() int64 {
		var stats runtime.MemStats
		runtime.GC()
		runtime.GC() // empties the sync.Pools
		runtime.ReadMemStats(&stats)
		return int64(stats.HeapAlloc)
	}
	const stores = 4
	f, before := NewFolder(Config{Dir: t.TempDir()}), live()
	for i := range stores {
		loadStore(t, f, i, 3+i%2*3)
	}
	if each := (live() - before) / stores; each > 3<<19 {
		t.Errorf("an idle store takes %d bytes", each)
	}
}
