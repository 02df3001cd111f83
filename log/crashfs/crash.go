package crashfs

import (
	"maps"
	"math/rand/v2"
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
	return d.afterPowerCut(rand.New(rand.NewPCG(d.seed, d.crashes)), false)
}

// Remount is like Crash for a volume that fails while its file system still commits metadata. Half of the files keep
// their length, so that lost writes at their end read as zeros.
func (d *Disk) Remount() *Disk {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.crashes++
	return d.afterPowerCut(rand.New(rand.NewPCG(d.seed, d.crashes)), true)
}

// Synced is like Crash for the power cut that loses everything that is not synced.
func (d *Disk) Synced() *Disk {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.afterPowerCut(nil, false)
}

// afterPowerCut keeps no unsynced operation if rng is nil. The caller must hold mu.
func (d *Disk) afterPowerCut(rng *rand.Rand, keepsLengths bool) *Disk {
	cut := powerCut{
		rng: rng, keepsLengths: keepsLengths, names: map[*node]map[string]*node{}, copies: map[*node]*node{},
	}
	for _, i := range survivors(rng, len(d.pending)) {
		d.pending[i].apply(cut.entries)
	}
	cut.after = New(d.seed)
	if rng != nil {
		cut.after.seed = rng.Uint64()
	}
	cut.after.root = cut.copyOf(d.root)
	return cut.after
}

// powerCut builds the result of Crash. The keys of its maps are nodes of the original disk.
type powerCut struct {
	rng    *rand.Rand
	names  map[*node]map[string]*node
	copies map[*node]*node // all names of a file keep referring to one file
	after  *Disk

	keepsLengths bool // see Remount
}

// entries returns the surviving entries of a directory.
func (c *powerCut) entries(dir *node) map[string]*node {
	if c.names[dir] == nil {
		c.names[dir] = maps.Clone(dir.synced)
	}
	return c.names[dir]
}

func (c *powerCut) copyOf(n *node) *node {
	if !n.isDir() {
		if c.copies[n] == nil {
			c.copies[n] = n.crash(c.rng, c.keepsLengths && c.rng.IntN(2) == 0)
		}
		return c.copies[n]
	}
	dir, entries := newDir(), c.entries(n)
	c.copies[n] = dir
	for _, name := range slices.Sorted(maps.Keys(entries)) { // the random numbers must not depend on the map
		if c.copies[entries[name]].isDir() {
			continue // only the later of two renames has survived, but a directory has one name
		}
		child := c.copyOf(entries[name])
		dir.entries[name], dir.synced[name] = child, child
		c.after.addLink(child)
	}
	return dir
}

// Clone returns a copy of the disk as the next process finds it after a kill: it has all writes, and a power cut can
// still lose the unsynced ones. Injected failures are not copied.
func (d *Disk) Clone() *Disk {
	d.mu.Lock()
	defer d.mu.Unlock()
	copies, clone := clones{}, New(d.seed+1)
	clone.root, clone.used, clone.crashes, clone.seq = copies.of(d.root), d.used, d.crashes, d.seq
	for _, op := range d.pending {
		op.node, op.from.dir, op.to.dir = copies.of(op.node), copies.of(op.from.dir), copies.of(op.to.dir)
		clone.pending = append(clone.pending, op)
	}
	return clone
}

// Discard empties all files, so that a disk that is no longer used frees its memory even if something still refers to
// it. Its copies are unchanged.
func (d *Disk) Discard() {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.root.discard(make(map[*node]bool))
}

func (n *node) discard(visited map[*node]bool) {
	if n == nil || visited[n] {
		return
	}
	visited[n] = true
	n.data, n.durable, n.pending = content{}, content{}, nil
	for _, children := range []map[string]*node{n.entries, n.synced} {
		for _, child := range children {
			child.discard(visited)
		}
	}
}

// clones maps nodes to their deep copies.
type clones map[*node]*node

func (c clones) of(n *node) *node {
	if n == nil || c[n] != nil {
		return c[n]
	}
	clone := &node{
		entries: maps.Clone(n.entries), synced: maps.Clone(n.synced), links: n.links,
		data: n.data.clone(), durable: n.durable.clone(), pending: slices.Clone(n.pending),
	}
	c[n] = clone
	for name, child := range n.entries {
		clone.entries[name] = c.of(child)
	}
	for name, child := range n.synced {
		clone.synced[name] = c.of(child)
	}
	return clone
}

// crash returns the contents of a file after a power cut.
func (n *node) crash(rng *rand.Rand, keepsLength bool) *node {
	data := n.durable.clone()
	kept := survivors(rng, len(n.pending))
	for _, i := range kept {
		op := n.pending[i]
		if len(op.data) == 0 || rng.IntN(4) != 0 {
			data.apply(op)
			continue
		}
		for _, piece := range op.tear(rng) {
			data.apply(piece)
		}
	}
	if keepsLength {
		data.size = max(data.size, n.data.size)
	}
	return &node{data: data, durable: data.clone()}
}

// tear returns the sectors of a write that reached the disk.
func (op dataOp) tear(rng *rand.Rand) []dataOp {
	if rng.IntN(2) == 0 {
		return []dataOp{{off: op.off, data: op.data[:1+rng.IntN(len(op.data))]}}
	}
	var pieces []dataOp
	for at := int64(0); at < int64(len(op.data)); {
		end := min(int64(len(op.data)), (op.off+at)/sectorBytes*sectorBytes+sectorBytes-op.off)
		if rng.IntN(2) == 0 {
			pieces = append(pieces, dataOp{off: op.off + at, data: op.data[at:end]})
		}
		at = end
	}
	return pieces
}

// survivors returns the indexes of the operations, out of n, that survive a power cut, in order.
func survivors(rng *rand.Rand, n int) []int {
	if rng == nil {
		return nil
	}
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
