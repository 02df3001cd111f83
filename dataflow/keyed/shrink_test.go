package keyed_test

import (
	"fmt"
	"runtime"
	"testing"

	"leat/dataflow/keyed"
	"leat/dataflow/keyed/keyedtest"
)

func liveHeap() int64 {
	var m runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&m)
	return int64(m.HeapAlloc)
}

// A query whose share of the memory falls, or whose table is emptied, has to give the memory back. The test is not
// parallel, because it measures the heap.
func TestMemoryShrinksWithTheEntries(t *testing.T) {
	const entries, keys = 40000, 1000
	name := func(i int) (key, member []byte) { return fmt.Append(nil, i%keys), fmt.Append(nil, i) }
	for _, evicts := range []bool{false, true} {
		var store keyed.Store
		var disk keyedtest.Disk
		m := keyed.NewMultimap()
		store.Add(0, &m.Space)
		for i := range entries {
			key, member := name(i)
			m.Insert(key, member, member)
		}
		store.Snapshot(&disk, false)
		var walk keyed.Walk
		visited, want := map[string]bool{}, 0
		visit := func(e keyed.Entry) { visited[string(e.Member)] = true }
		m.Walk(&walk, entries/2, visit)

		exists := func(i int) bool { return evicts || i%41 == 0 }
		for i := range entries {
			if !exists(i) {
				m.Delete(name(i))
			}
		}
		if evicts {
			store.Evict(&disk, store.Usage().Memory/41)
		}
		before := store.Usage()
		store.Snapshot(&disk, false)
		after := store.Usage()
		if after.Bytes != before.Bytes || evicts && after.Memory != before.Memory {
			t.Errorf("evicts %v: the usage was %+v, and is %+v", evicts, before, after)
		}

		for !m.Walk(&walk, entries, visit) {
		}
		for i := range entries {
			if exists(i) && !visited[fmt.Sprint(i)] {
				t.Fatalf("evicts %v: the walk has missed entry %d", evicts, i)
			}
			if exists(i) && i%keys == keys-1 {
				want++
			}
		}
		for range m.Scan(fmt.Append(nil, keys-1), nil) {
			want--
		}
		if want != 0 {
			t.Errorf("evicts %v: a scan has missed %d members", evicts, want)
		}

		held := liveHeap()
		store.Clear()
		if held -= liveHeap(); held > 3*after.Memory {
			t.Errorf("evicts %v: the space takes %d bytes, and counts %d", evicts, held, after.Memory)
		}
		runtime.KeepAlive(&store)
		runtime.KeepAlive(&disk)
	}
}

// A step over entries on disk reads few of them if they are large, whether the bytes are in the member or in the value.
func TestStepsOverLargeEntries(t *testing.T) {
	t.Parallel()
	const entries, step, size = 200, 100, 20 << 10
	for _, inMember := range []bool{false, true} {
		var store keyed.Store
		var disk keyedtest.Disk
		m := keyed.NewMultimap()
		store.Add(0, &m.Space)
		for i := range entries {
			member, value := fmt.Append(nil, i), make([]byte, size)
			if inMember {
				member, value = append(member, value...), nil
			}
			m.Insert(nil, member, value)
		}
		store.Snapshot(&disk, false)
		store.Evict(&disk, 0)
		visited := 0
		m.Walk(&keyed.Walk{}, step, func(keyed.Entry) { visited++ })
		err := store.Fill(1<<30, step)
		if filled := store.Usage().Memory / size; err != nil || visited != 5 || filled != 5 {
			t.Errorf("in the member %v: %d entries are visited and %d read into memory, %v", inMember, visited, filled, err)
		}
	}
}
