package over

import (
	"bytes"
	"slices"
	"sort"

	"leat/dataflow/keyed"
)

// tree is the B-tree of the current partition. Nodes are decoded when they are first used. They are split, and their
// branches are brought up to date, only when the tree is stored, see treestate.go. Until then, only positions and keys
// can be looked up in a tree whose rows have been inserted or removed.
//
// Nodes are dropped when they are empty, and are never merged. So the height is logarithmic in the number of
// insertions.
type tree struct {
	nodes     keyed.Map
	fanout    int
	summarize func(dst []byte, n *node) []byte // appends branch.summaries

	per    []byte
	root   *node
	lastID uint64
	// The rows have the positions from first to before end. A stream has dropped those before first, with which
	// firstGroup groups of peers began.
	first, end, firstGroup int

	leaf   *node // the one that was used last; nil = none
	leafAt int   // position of its first row
	group  span  // the last result of peers

	work       int // of the current step
	damage     error
	key, value []byte // buffers
}

// span has the positions from lo to before hi.
type span struct{ lo, hi int }

func (s span) size() int           { return max(0, s.hi-s.lo) }
func (s span) has(at int) bool     { return s.lo <= at && at < s.hi }
func (s span) with(at int) span    { return span{min(s.lo, at), max(s.hi, at)} }
func (s span) within(of span) span { return span{max(s.lo, of.lo), min(s.hi, of.hi)} }

// node is a leaf with rows, or has branches.
type node struct {
	rows     []row
	branches []branch
	changed  change
}

// change says what has happened to a node since it was decoded.
type change uint8

const (
	rewritten change = 1 << iota // it has to be stored
	regrouped                    // the operands of its rows have changed too, so its summaries are out of date
)

// row is a row of a partition. Its texts are replaced and never changed.
type row struct {
	key       []byte // the rank, followed by what breaks ties
	rankBytes int
	operands  []byte // a list by call, see nth
	leads     bool   // it is the first of its peers

	// Only for tables.
	shown     bool // it has been emitted with these cells and results, or has become a dead letter
	marks     marks
	cells     []byte
	results   []byte // a list by call, see result
	witnesses []byte // likewise
}

func (r *row) rank() []byte { return r.key[:r.rankBytes] }

func (r *row) bytes() int {
	return len(r.key) + len(r.operands) + len(r.cells) + len(r.results) + len(r.witnesses)
}

// branch describes the rows below a child of a node.
type branch struct {
	id           uint64
	key          []byte // is above all keys of earlier branches, and above none of its own unless it is the first branch
	rows, groups int
	marks        marks  // includes those of all rows
	summaries    []byte // a list by call: the partial result of an aggregate, or nothing
	child        *node  // nil until it has been decoded
}

// descend returns the leaf with a position, and the index there. It notes a change in the nodes on the way, and adds to
// their numbers of rows. The position after the last row is in the last leaf.
func (t *tree) descend(at int, changed change, added int) (leaf *node, index int) {
	n, index := t.root, at-t.first
	for n.changed |= changed; n.branches != nil; n.changed |= changed {
		k := 0
		for ; k < len(n.branches)-1 && index >= n.branches[k].rows; k++ {
			index -= n.branches[k].rows
		}
		n.branches[k].rows += added
		n = t.child(&n.branches[k])
	}
	t.leaf, t.leafAt = n, at-index
	return n, index
}

// row returns the row at a position. The pointer is valid until a row is inserted or removed.
func (t *tree) row(at int) *row { return t.edit(at, 0) }

// edit is like row for a caller that changes the row.
func (t *tree) edit(at int, changed change) *row {
	if n := t.leaf; n == nil || at < t.leafAt || at >= t.leafAt+len(n.rows) || n.changed&changed != changed {
		t.descend(at, changed, 0)
	}
	return &t.leaf.rows[at-t.leafAt]
}

// search returns the position of the first row whose key is not less than a text.
func (t *tree) search(text []byte) int {
	leaf, at := t.leafOf(text, 0)
	return at + leaf.indexOf(text)
}

// leafOf returns the leaf in which a key belongs, with the position of its first row. added is as for descend.
func (t *tree) leafOf(key []byte, added int) (leaf *node, at int) {
	n, at := t.root, t.first
	for n.branches != nil {
		later := n.branches[1:]
		k := sort.Search(len(later), func(i int) bool { return bytes.Compare(later[i].key, key) > 0 })
		for i := range k {
			at += n.branches[i].rows
		}
		n.branches[k].rows += added
		n = t.child(&n.branches[k])
	}
	return n, at
}

func (n *node) indexOf(key []byte) int {
	return sort.Search(len(n.rows), func(i int) bool { return bytes.Compare(n.rows[i].key, key) >= 0 })
}

// insert adds a row with a new key, and returns its position.
func (t *tree) insert(r row) (at int) {
	leaf, at := t.leafOf(r.key, 1)
	index := leaf.indexOf(r.key)
	leaf.rows, at = slices.Insert(leaf.rows, index, r), at+index
	t.end++
	t.descend(at, rewritten|regrouped, 0)
	t.compareWithPrevious(at)
	t.compareWithPrevious(at + 1)
	return at
}

// remove removes the row at a position. The later rows move up.
func (t *tree) remove(at int) {
	leaf, index := t.descend(at, rewritten|regrouped, -1)
	leaf.rows = slices.Delete(leaf.rows, index, index+1)
	t.end--
	t.compareWithPrevious(at)
}

// dropFirst removes the first row. The others keep their positions, and the numbers of their groups.
func (t *tree) dropFirst() {
	leaf, _ := t.descend(t.first, rewritten|regrouped, -1)
	if leaf.rows[0].leads {
		t.firstGroup++
	}
	leaf.rows, t.first, t.leafAt = leaf.rows[1:], t.first+1, t.leafAt+1
}

// compareWithPrevious sets row.leads, if there is a row at the position.
func (t *tree) compareWithPrevious(at int) {
	if at == t.end {
		return
	}
	if leads := at == t.first || !bytes.Equal(t.row(at-1).rank(), t.row(at).rank()); leads != t.row(at).leads {
		t.edit(at, rewritten).leads = leads
	}
}

// groupOf returns the number of a row's group of peers, from 0.
func (t *tree) groupOf(at int) int {
	n, index, groups := t.root, at-t.first, t.firstGroup
	for n.branches != nil {
		k := 0
		for ; index >= n.branches[k].rows; k++ {
			index, groups = index-n.branches[k].rows, groups+n.branches[k].groups
		}
		n = t.child(&n.branches[k])
	}
	for i := range index + 1 {
		if n.rows[i].leads {
			groups++
		}
	}
	return groups - 1
}

// startOf returns the position at which a group begins. It is first or end for a group that begins outside the tree.
func (t *tree) startOf(group int) int {
	n, at, before := t.root, t.first, group-t.firstGroup
	if before < 0 {
		return at
	}
	for n.branches != nil {
		k := 0
		for ; k < len(n.branches)-1 && before >= n.branches[k].groups; k++ {
			at, before = at+n.branches[k].rows, before-n.branches[k].groups
		}
		n = t.child(&n.branches[k])
	}
	for i := range n.rows {
		if n.rows[i].leads {
			if before--; before < 0 {
				return at + i
			}
		}
	}
	return t.end
}

// peers returns the rows that have the same rank as the one at a position.
func (t *tree) peers(at int) span {
	switch {
	case t.group.has(at):
	case t.row(at).leads && (at+1 == t.end || t.row(at+1).leads):
		t.group = span{at, at + 1}
	default:
		group := t.groupOf(at)
		t.group = span{t.startOf(group), t.startOf(group + 1)}
	}
	return t.group
}

// nextMarked returns the first position from a given one on whose row has a mark. It returns end + 1 if there is none.
func (t *tree) nextMarked(from int, mark marks) int {
	if from < t.end && t.row(from).marks&mark != 0 {
		return from
	}
	return t.markedBelow(t.root, t.first, from, mark)
}

// markedBelow is nextMarked for a node whose first row is at a position.
func (t *tree) markedBelow(n *node, at, from int, mark marks) int {
	for i := max(0, from-at); i < len(n.rows); i++ {
		if n.rows[i].marks&mark != 0 {
			return at + i
		}
	}
	for k := range n.branches {
		b := &n.branches[k]
		if b.marks&mark != 0 && at+b.rows > from {
			if found := t.markedBelow(t.child(b), at, from, mark); found < t.end {
				return found
			}
		}
		at += b.rows
	}
	return t.end + 1
}
