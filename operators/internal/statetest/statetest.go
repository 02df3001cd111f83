// Package statetest does to an operator with keyed state what a job may do between two calls: snapshots, evictions,
// restarts, and the migration from the format of release 0.3.
package statetest

import (
	"bytes"
	"math/rand/v2"
	"testing"

	"leat/dataflow"
	"leat/dataflow/keyed"
	"leat/dataflow/keyed/keyedtest"
	"leat/log"
)

// operatorNumber is the number of the operator in the graph of a Rig.
const operatorNumber = 1

// Rig has an operator and the logs of its state.
type Rig[O dataflow.Operator] struct {
	Op O
	// InStateLog means that the state log has the keyed state too. Disturb clears it at some point.
	InStateLog bool
	// EncodeStateLog makes the entries that release 0.3 had for the keyed state: the changed ones, or all if w.Full. It is
	// needed with InStateLog.
	EncodeStateLog func(op O, w *dataflow.StateWriter)
	// Ordered is for an operator whose entries in a snapshot depend on their order. None is then written twice.
	Ordered bool
	Disk    keyedtest.Disk

	t        testing.TB
	create   func() O
	graph    *dataflow.Graph
	chunks   []log.Block // the state log
	migrated bool
	restored bool // since the last snapshot
}

// New returns a Rig. create makes the operator, also after a restart.
func New[O dataflow.Operator](t testing.TB, create func() O) *Rig[O] {
	r := &Rig[O]{t: t, create: create}
	r.start()
	return r
}

func (r *Rig[O]) start() {
	r.Op, r.graph = r.create(), dataflow.NewGraph(dataflow.Input{})
	r.graph.Add("operator", "", r.Op, 0)
}

func (r *Rig[O]) check(err error) {
	r.t.Helper()
	if err != nil {
		r.t.Fatal(err)
	}
}

// Bytes returns the size of the state.
func (r *Rig[O]) Bytes() int64 {
	r.check(r.graph.Flush())
	return r.graph.StateBytes()
}

// Usage returns the figures of the keyed state since the last restart.
func (r *Rig[O]) Usage() keyed.Usage { return r.graph.Store().Usage() }

// Commit takes a snapshot, and returns what it has added to the state log.
func (r *Rig[O]) Commit(full bool) []log.Block {
	r.t.Helper()
	migrates := !r.InStateLog && !r.migrated
	w := dataflow.StateWriter{ChunkBytes: 1, Full: full || migrates || r.InStateLog && r.restored}
	r.check(r.graph.Flush())
	r.check(r.graph.Snapshot(&w))
	if r.InStateLog {
		r.EncodeStateLog(r.Op, &w)
		r.graph.Store().ForgetChanges()
	} else {
		r.graph.Store().Snapshot(&r.Disk, migrates)
	}
	if w.Full {
		r.chunks = nil
	}
	r.chunks = append(r.chunks, w.Chunks...)
	if !r.Ordered {
		r.chunks = append(r.chunks, w.Chunks[:min(1, len(w.Chunks))]...) // one is written twice
	}
	r.migrated, r.restored = !r.InStateLog, false
	if changed := r.graph.ChangedBytes() + r.Usage().Changed; changed != 0 {
		r.t.Fatalf("%d bytes are changed right after a snapshot", changed)
	}
	return w.Chunks
}

// Spill lets a dataflow.Spiller spill if it is ready, takes the full snapshot that has to follow, and evicts all keyed
// state. It reports whether the operator has spilled.
func (r *Rig[O]) Spill() (spilled bool) {
	r.t.Helper()
	spilled, err := r.graph.Spill(0)
	r.check(err)
	r.Commit(spilled)
	r.graph.Release()
	r.graph.Store().Evict(&r.Disk, 0)
	return spilled
}

// Records returns the records of the state log, since its last full snapshot.
func (r *Rig[O]) Records() (all []log.Record) {
	for _, chunk := range r.chunks {
		cursor := chunk.Records(0, 0)
		for record, ok := cursor.Next(); ok; record, ok = cursor.Next() {
			all = append(all, record)
		}
	}
	return all
}

// Origin says where the keyed state comes from after a restart.
type Origin int

// The origins. FromStateLog needs Rig.InStateLog.
const (
	FromLog Origin = iota
	FromDisk
	FromStateLog
)

// Origins returns all of them.
func Origins() []Origin { return []Origin{FromLog, FromDisk, FromStateLog} }

// Resume takes a snapshot, and restarts the operator.
func (r *Rig[O]) Resume(from Origin) {
	r.t.Helper()
	r.Commit(false)
	r.Restart(from == FromDisk)
}

// Restart replaces the operator by one with the state of the last snapshot. The keyed state stays on disk if onDisk is
// set. It must not have changed since the snapshot.
func (r *Rig[O]) Restart(onDisk bool) {
	r.t.Helper()
	sizes := r.graph.Store().Sizes()
	r.start()
	for _, record := range r.Records() {
		key, value := bytes.Clone(record.Key), bytes.Clone(record.Value)
		key[0] = operatorNumber // the entries of EncodeStateLog lack it
		r.check(r.graph.Restore(key, value))
		clear(key) // the operator must not keep them
		clear(value)
	}
	if r.migrated && onDisk {
		r.graph.Store().Attach(&r.Disk, sizes)
	} else if r.migrated {
		r.check(r.Disk.Restore(r.graph.Store()))
	}
	r.check(r.graph.Open())
	r.restored = true
}

// Disturb may take a snapshot, and then evict keyed state or restart the operator.
func (r *Rig[O]) Disturb(random *rand.Rand) {
	r.t.Helper()
	if random.IntN(4) > 0 {
		return
	}
	r.InStateLog = r.InStateLog && random.IntN(20) > 0
	r.Commit(random.IntN(5) == 0)
	before := r.Bytes()
	switch {
	case random.IntN(3) == 0:
		// Open may delete entries after an edit.
		r.Restart(random.IntN(2) == 0)
		if r.migrated && r.Usage().Changed == 0 && r.Bytes() != before {
			r.t.Fatalf("%d bytes of state are restored as %d", before, r.Bytes())
		}
	case r.migrated && random.IntN(2) == 0:
		r.graph.Release()
		r.graph.Store().Evict(&r.Disk, random.Int64N(2)*before/2)
	}
}
