package tables

import (
	"bytes"
	"math/rand/v2"
	"testing"

	"leat/dataflow"
	"leat/dataflow/keyed"
	"leat/dataflow/keyed/keyedtest"
)

// keeper does with the state of an operator what a job does.
type keeper struct {
	t      *testing.T
	create func() dataflow.Keyed
	op     dataflow.Keyed
	store  *keyed.Store
	disk   keyedtest.Disk

	release03 bool // the state is in log, not on disk
	log       []dataflow.StateEntry
	full      bool // the next snapshot for release 0.3 is a full one
}

// restart says where the state comes from after a restart.
type restart int

const (
	fromLog restart = iota
	fromDisk
	fromRelease03 // needs keeper.release03
)

func newKeeper(t *testing.T, create func() dataflow.Keyed) *keeper {
	k := &keeper{t: t, create: create}
	k.build()
	return k
}

func (k *keeper) build() {
	k.op, k.store = k.create(), &keyed.Store{}
	k.store.Add(1, k.op.Spaces()...)
}

func (k *keeper) check(err error) {
	if k.t.Helper(); err != nil {
		k.t.Fatal(err)
	}
}

func (k *keeper) commit() {
	if c, ok := k.op.(dataflow.Cacher); ok {
		c.Flush()
	}
	if !k.release03 {
		k.store.Snapshot(&k.disk, false)
		return
	}
	w := dataflow.StateWriter{Full: k.full, ChunkBytes: 1 << 20}
	k.op.SnapshotRelease03(&w)
	if k.store.ForgetChanges(); k.full {
		k.log, k.full = nil, false
	}
	for _, chunk := range w.Chunks {
		cursor := chunk.Records(0, 0)
		for r, ok := cursor.Next(); ok; r, ok = cursor.Next() {
			k.log = append(k.log, dataflow.StateEntry{Key: r.Key[2:], Value: r.Value[1:], Deleted: r.Value[0] == 0})
		}
	}
}

// restart commits, and continues with a new operator.
func (k *keeper) restart(how restart) {
	k.commit()
	sizes := k.store.Sizes()
	switch k.build(); how {
	case fromLog:
		k.check(k.disk.Restore(k.store))
	case fromDisk:
		k.store.Attach(&k.disk, sizes)
	case fromRelease03:
		for _, e := range k.log {
			e.Key, e.Value = bytes.Clone(e.Key), bytes.Clone(e.Value)
			k.check(k.op.Restore(e))
			clear(e.Key)
			clear(e.Value)
		}
		k.full = true
	}
	if o, ok := k.op.(dataflow.Opener); ok {
		k.check(o.Open())
	}
}

// disturb may commit, evict all entries or restart.
func (k *keeper) disturb(random *rand.Rand) (restarted bool) {
	switch n := random.IntN(16); {
	case n < 3:
		k.commit()
	case n == 3 && k.release03:
		k.restart(fromRelease03)
		return true
	case n == 3:
		k.restart(restart(random.IntN(2)))
		return true
	case n == 4 && !k.release03:
		k.commit()
		k.op.(dataflow.Cacher).Release()
		k.store.Evict(&k.disk, 0)
	}
	return false
}
