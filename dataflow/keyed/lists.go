package keyed

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"slices"

	"github.com/tidwall/btree"

	"leat/dataflow/rows"
)

// lists finds the rows of a Multimap by key. The existing rows of a key form a ring in no particular order, so that
// adding or removing one takes constant time. A scan sorts a short ring. A long ring gets a tree when it is first
// scanned, and keeps it.
type lists struct {
	first rows.Index // has one row of each ring, by the hash of its prefix
	links []link     // by row
	pivot []byte     // the name of pivotRow
	// trees has a *rowTree by prefix. No field or method signature names that type, because the compiler would then
	// instantiate all its methods again in each of the many packages that can reach a Part. An interface with methods
	// would make the callback of every scan escape to the heap.
	trees map[string]any
}

type rowTree = btree.BTreeG[treeRow]

type link struct{ next, previous uint32 }

// treeRow is a row in a tree. head has the first bytes of its member, so that most comparisons need not read the row.
type treeRow struct {
	head uint64
	row  uint32
}

func newTreeRow(row uint32, name []byte) treeRow {
	var head [8]byte
	_, member := Cut(name)
	copy(head[:], member)
	return treeRow{binary.BigEndian.Uint64(head[:]), row}
}

func (p *Part) compareInTree(x, y treeRow) int {
	if x.head != y.head {
		return cmp.Compare(x.head, y.head)
	}
	return p.compare(x.row, y.row)
}

const (
	// fewMembers is the number of members up to which a scan sorts them, and caches them if they are on disk.
	fewMembers = 32
	// pivotRow stands for lists.pivot in a search of a tree.
	pivotRow = rows.None
)

func (p *Part) firstOf(prefix []byte) (row uint32, found bool) {
	return p.findFirst(hashOf(prefix), prefix)
}

func (p *Part) findFirst(hash uint32, prefix []byte) (row uint32, found bool) {
	return p.lists.first.Find(hash, func(row uint32) bool {
		name, _ := p.entry(row)
		return bytes.HasPrefix(name, prefix)
	})
}

// hasAllMembers reports whether memory has all members of the key of a name.
func (p *Part) hasAllMembers(name []byte) bool {
	first, found := p.firstOf(prefixOf(name))
	return found && p.marks[first]&incomplete == 0
}

func (p *Part) compare(x, y uint32) int {
	name := func(row uint32) []byte {
		if row == pivotRow {
			return p.lists.pivot
		}
		name, _ := p.entry(row)
		return name
	}
	return bytes.Compare(name(x), name(y))
}

// link adds a row to the ring of its key.
func (p *Part) link(row uint32, name []byte) {
	l, prefix := p.lists, prefixOf(name)
	for int(row) >= len(l.links) {
		l.links = append(l.links, link{})
	}
	hash := hashOf(prefix)
	first, found := p.findFirst(hash, prefix)
	if !found {
		l.links[row] = link{row, row}
		l.first.Add(hash, row)
		if p.partial {
			p.marks[row] |= incomplete
		}
		return
	}
	last := l.links[first].previous
	l.links[row] = link{first, last}
	l.links[last].next, l.links[first].previous = row, row
	if p.marks[first]&sorted != 0 {
		l.trees[string(prefix)].(*rowTree).Load(newTreeRow(row, name)) // quick if members come in order
	}
}

// unlink removes a row from the ring of its key. evicted says that its entry still exists on disk.
func (p *Part) unlink(row uint32, name []byte, evicted bool) {
	l, prefix := p.lists, prefixOf(name)
	hash := hashOf(prefix)
	first, _ := p.findFirst(hash, prefix)
	flags, at := p.marks[first]&(incomplete|sorted), l.links[row]
	p.marks[row] &^= incomplete | sorted
	if at.next == row {
		l.first.Remove(hash, row)
		if flags&sorted != 0 {
			delete(l.trees, string(prefix))
		}
		return
	}
	if flags&sorted != 0 {
		tree := l.trees[string(prefix)].(*rowTree)
		if least, _ := tree.Min(); least.row == row { // as in a queue; this reads no other rows
			tree.PopMin()
		} else {
			tree.Delete(newTreeRow(row, name))
		}
	}
	l.links[at.previous].next, l.links[at.next].previous = at.next, at.previous
	if row == first {
		first = at.next
		l.first.Replace(hash, row, first)
	}
	p.marks[first] |= flags
	if evicted {
		p.marks[first] |= incomplete
	}
}

// treeOf returns the tree of a ring, and makes it if necessary.
func treeOf(p *Part, first uint32) *rowTree {
	l := p.lists
	name, _ := p.entry(first)
	if p.marks[first]&sorted != 0 {
		return l.trees[string(prefixOf(name))].(*rowTree)
	}
	all := []treeRow{newTreeRow(first, name)}
	for row := l.links[first].next; row != first; row = l.links[row].next {
		other, _ := p.entry(row)
		all = append(all, newTreeRow(row, other))
	}
	slices.SortFunc(all, p.compareInTree)
	less := func(x, y treeRow) bool { return p.compareInTree(x, y) < 0 }
	tree := btree.NewBTreeGOptions(less, btree.Options{NoLocks: true})
	for _, row := range all {
		tree.Load(row)
	}
	if l.trees == nil {
		l.trees = map[string]any{}
	}
	l.trees[string(prefixOf(name))] = tree
	p.marks[first] |= sorted
	return tree
}
