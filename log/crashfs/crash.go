package crashfs

import (
	"maps"
	"math/rand/v2"
	"path/filepath"
	"slices"
	"syscall"
)

// noSpace is the error of a disk that is full.
const noSpace = syscall.ENOSPC

// sectorBytes is the unit that a disk writes atomically.
const sectorBytes = 512

// Which of the unsynced operations survive a power cut.
const (
	keepNothing = iota
	keepAll
	keepFirst
	keepSome
	fates
)

// Crash returns a copy of the disk as a power cut at this moment could leave it. The choice depends on the seed and the
// number of earlier crashes. The disk itself is unchanged. Injected failures are not copied.
func (d *Disk) Crash() *Disk {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.crashes++
	rng := rand.New(rand.NewPCG(d.seed, d.crashes))
	names := maps.Clone(d.durable)
	for _, i := range survivors(rng, len(d.pending)) {
		d.pending[i].apply(names)
	}
	after := New(rng.Uint64())
	// All names of a file keep referring to one file.
	crashed := make(map[*node]*node)
	for _, name := range slices.Sorted(maps.Keys(names)) { // the random numbers must not depend on the map
		if !reachable(names, name) {
			continue
		}
		n := crashed[names[name]]
		if n == nil {
			n = names[name].crash(rng)
			crashed[names[name]] = n
		}
		after.entries[name], after.durable[name] = n, n
	}
	return after
}

// Clone returns a copy of the disk as the next process finds it after a kill: it has all writes, and a power cut can
// still lose the unsynced ones. Injected failures are not copied.
func (d *Disk) Clone() *Disk {
	d.mu.Lock()
	defer d.mu.Unlock()
	copies := map[*node]*node{nil: nil}
	copyOf := func(n *node) *node {
		if _, ok := copies[n]; !ok {
			copies[n] = &node{
				dir: n.dir, data: slices.Clone(n.data), durable: slices.Clone(n.durable), pending: slices.Clone(n.pending),
			}
		}
		return copies[n]
	}
	clone := New(d.seed + 1)
	for name, n := range d.entries {
		clone.entries[name] = copyOf(n)
	}
	for name, n := range d.durable {
		clone.durable[name] = copyOf(n)
	}
	for _, op := range d.pending {
		op.node = copyOf(op.node)
		clone.pending = append(clone.pending, op)
	}
	return clone
}

// reachable reports whether all parent directories of a name exist.
func reachable(names map[string]*node, name string) bool {
	for name != "/" && name != "." {
		name = filepath.Dir(name)
		if n := names[name]; n == nil || !n.dir {
			return false
		}
	}
	return true
}

// crash returns the contents of a file or directory after a power cut.
func (n *node) crash(rng *rand.Rand) *node {
	if n.dir {
		return &node{dir: true}
	}
	data := slices.Clone(n.durable)
	kept := survivors(rng, len(n.pending))
	for _, i := range kept {
		op := n.pending[i]
		if len(op.data) == 0 || rng.IntN(4) != 0 {
			data = op.apply(data)
			continue
		}
		for _, piece := range op.tear(rng) {
			data = piece.apply(data)
		}
	}
	return &node{data: data, durable: slices.Clone(data)}
}

// tear returns the sectors of a write that reached the disk.
func (op dataOp) tear(rng *rand.Rand) []dataOp {
	if rng.IntN(2) == 0 {
		return []dataOp{{op.off, op.data[:1+rng.IntN(len(op.data))]}}
	}
	var pieces []dataOp
	for at := int64(0); at < int64(len(op.data)); {
		end := min(int64(len(op.data)), (op.off+at)/sectorBytes*sectorBytes+sectorBytes-op.off)
		if rng.IntN(2) == 0 {
			pieces = append(pieces, dataOp{op.off + at, op.data[at:end]})
		}
		at = end
	}
	return pieces
}

// survivors returns the indexes of the operations, out of n, that survive a power cut, in order.
func survivors(rng *rand.Rand, n int) []int {
	fate := rng.IntN(fates)
	first := rng.IntN(n + 1)
	var kept []int
	for i := range n {
		switch {
		case fate == keepAll, fate == keepFirst && i < first, fate == keepSome && rng.IntN(2) == 0:
			kept = append(kept, i)
		}
	}
	return kept
}
