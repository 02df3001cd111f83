package localstore

import (
	"encoding/binary"
	"fmt"
	"runtime"
	"testing"
	"weak"

	"leat/internal/memory"
	"leat/internal/testenv"
)

// loadStore opens a store, and loads so many mebibytes of large values.
func loadStore(t *testing.T, f *pebbleFolder, number, mib int) *pebbleStore {
	s, err := f.openStore(fmt.Sprint("test-", number), Options{Format: "test", FewBatches: true})
	must(t, err)
	t.Cleanup(s.Close)
	must(t, s.Load(t.Context(), []byte{1}, func(l Writer) { putValues(l, mib) }))
	return s
}

func putValues(l Writer, mib int) {
	for k := range uint32(mib << 10) {
		l.Put(binary.BigEndian.AppendUint32(nil, k), make([]byte, 1<<10))
	}
}

func TestCacheFollowsTheBudget(t *testing.T) {
	t.Parallel()
	const size = 8 << 20
	node := memory.NewBudget(128 << 20)
	f := newFolder(Config{MemoryBytes: size, Memory: node})
	stores := []*pebbleStore{loadStore(t, f, 0, 12)}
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

func TestIdleStoresKeepNoBatches(t *testing.T) {
	t.Parallel()
	f := newFolder(Config{Dir: t.TempDir()})
	for _, mib := range []int{3, 6} {
		s, err := f.openStore(fmt.Sprint("test-", mib), Options{Format: "test", FewBatches: true})
		must(t, err)
		t.Cleanup(s.Close)
		var last weak.Pointer[byte]
		must(t, s.Load(t.Context(), []byte{1}, func(l Writer) {
			putValues(l, mib)
			last = weak.Make(&l.(*loader).batch.batch.Repr()[0])
		}))
		testenv.Eventually(t, "the last batch is freed", func() bool {
			runtime.GC()
			return last.Value() == nil
		})
	}
}
