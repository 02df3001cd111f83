package over

import (
	"encoding/binary"

	"leat/operators/internal/entry"
)

// The nodes of all trees are in one space. Numbers are uvarints, and each text follows its length.
//
//	key      id | canonical key of the partition; the root has the id 0
//	root     last id | first | end | first group | states of the calls | node
//	node     2 * number of rows | rows, or 2 * number of branches + 1 | branches
//	row      4 * bytes of the rank + 2 * shown + leads | marks | key | operands | cells | results | witnesses
//	branch   id | rows | groups | marks | key | summaries

// A node is split if it has more than maxFanout rows or branches, or more than maxNodeBytes.
const (
	maxFanout    = 32
	maxNodeBytes = 8 << 10
)

func (t *tree) keyOf(id uint64) []byte {
	t.key = append(binary.AppendUvarint(t.key[:0], id), t.per...)
	return t.key
}

func appendInts(dst []byte, numbers ...int) []byte {
	for _, n := range numbers {
		dst = binary.AppendUvarint(dst, uint64(n))
	}
	return dst
}

func readInt(in *entry.Reader) int { return int(in.Uvarint()) }

// load reads the root of a partition, and returns the states that store has got. per must not change until store.
func (t *tree) load(per []byte) (states []byte) {
	t.per, t.group = per, span{}
	value, found := t.nodes.Get(t.keyOf(0))
	if !found {
		t.root, t.lastID, t.first, t.end, t.firstGroup = &node{}, 0, 0, 0, 0
		return nil
	}
	in := &entry.Reader{Src: value}
	t.lastID, t.first, t.end, t.firstGroup, states = in.Uvarint(), readInt(in), readInt(in), readInt(in), in.Sized()
	t.root = t.decode(in)
	return states
}

func (t *tree) child(b *branch) *node {
	if b.child == nil {
		value, _ := t.nodes.Get(t.keyOf(b.id))
		b.child = t.decode(&entry.Reader{Src: value})
	}
	return b.child
}

func (t *tree) decode(in *entry.Reader) *node {
	t.work += workOf(len(in.Src) / 4)
	n, head := &node{}, in.Uvarint()
	count := min(head/2, uint64(len(in.Src)))
	if head%2 == 0 {
		n.rows = make([]row, count, count+1)
	} else {
		n.branches = make([]branch, count)
	}
	for i := range n.rows {
		n.rows[i].read(in)
	}
	for i := range n.branches {
		b := &n.branches[i]
		b.id, b.rows, b.groups, b.marks = in.Uvarint(), readInt(in), readInt(in), marks(in.Uvarint())
		b.key, b.summaries = in.Sized(), in.Sized()
	}
	if in.Bad || len(in.Src) > 0 {
		t.note(entry.ErrDamaged)
	}
	return n
}

func (r *row) read(in *entry.Reader) {
	head := readInt(in)
	r.rankBytes, r.shown, r.leads, r.marks = head/4, head&2 != 0, head&1 != 0, marks(in.Uvarint())
	r.key, r.operands, r.cells, r.results, r.witnesses = in.Sized(), in.Sized(), in.Sized(), in.Sized(), in.Sized()
}

func (r *row) append(dst []byte) []byte {
	head := 4 * r.rankBytes
	if r.shown {
		head += 2
	}
	if r.leads {
		head++
	}
	dst = appendInts(dst, head, int(r.marks))
	for _, text := range [...][]byte{r.key, r.operands, r.cells, r.results, r.witnesses} {
		dst = entry.AppendSized(dst, text)
	}
	return dst
}

func (n *node) append(dst []byte) []byte {
	dst = appendInts(dst, 2*(len(n.rows)+len(n.branches))+min(1, len(n.branches)))
	for i := range n.rows {
		dst = n.rows[i].append(dst)
	}
	for i := range n.branches {
		b := &n.branches[i]
		dst = appendInts(dst, int(b.id), b.rows, b.groups, int(b.marks))
		dst = entry.AppendSized(entry.AppendSized(dst, b.key), b.summaries)
	}
	return dst
}

// store writes the nodes that have changed, and forgets all nodes.
func (t *tree) store(states []byte) {
	parts := t.settle(t.root)
	for len(parts) > 1 {
		parts = t.split(&node{branches: t.write(nil, branch{}, parts)})
	}
	t.root, t.leaf = nil, nil
	if len(parts) == 0 {
		t.nodes.Delete(t.keyOf(0))
		return
	}
	root := parts[0]
	for len(root.branches) == 1 {
		only := &root.branches[0]
		root = t.child(only)
		t.nodes.Delete(t.keyOf(only.id))
	}
	t.value = appendInts(t.value[:0], int(t.lastID), t.first, t.end, t.firstGroup)
	t.value = root.append(entry.AppendSized(t.value, states))
	t.nodes.Put(t.keyOf(0), t.value)
}

// settle writes the changed nodes below a node, and returns the nodes that take its place.
func (t *tree) settle(n *node) []*node {
	if n.branches != nil && n.changed != 0 {
		settled := make([]branch, 0, len(n.branches)+1)
		for _, b := range n.branches {
			if b.child == nil || b.child.changed == 0 {
				settled = append(settled, b)
			} else {
				settled = t.write(settled, b, t.settle(b.child))
			}
		}
		n.branches = settled
	}
	return t.split(n)
}

// split divides a node into parts that are small enough. An empty node has none.
func (t *tree) split(n *node) []*node {
	rows, branches, bytes := len(n.rows), len(n.branches), 0
	for i := range n.rows {
		bytes += n.rows[i].bytes()
	}
	for i := range n.branches {
		bytes += len(n.branches[i].key) + len(n.branches[i].summaries)
	}
	switch large := rows+branches > t.fanout || bytes > maxNodeBytes; {
	case rows+branches == 0:
		return nil
	case large && rows > 1:
		return append(t.split(&node{rows: n.rows[:rows/2]}), t.split(&node{rows: n.rows[rows/2:]})...)
	case large && branches > 3:
		half := branches / 2
		return append(t.split(&node{branches: n.branches[:half]}), t.split(&node{branches: n.branches[half:]})...)
	}
	return []*node{n}
}

// write stores the nodes that replace the child of a branch, and appends their branches. old is zero for the root.
func (t *tree) write(branches []branch, old branch, parts []*node) []branch {
	if len(parts) == 0 {
		t.nodes.Delete(t.keyOf(old.id))
	}
	for k, n := range parts {
		b, isNew := n.describe(), k > 0 || old.id == 0
		b.id = old.id
		if isNew {
			t.lastID++
			b.id = t.lastID
		}
		b.summaries = old.summaries
		if n != old.child || n.changed&regrouped != 0 {
			b.summaries = t.summarize(nil, n)
		}
		t.value = n.append(t.value[:0])
		t.nodes.Keep(t.keyOf(b.id), t.value, isNew)
		branches = append(branches, b)
	}
	return branches
}

// describe returns the branch for a node that is not empty, without its id and summaries.
func (n *node) describe() branch {
	b := branch{child: n, rows: len(n.rows)}
	for i := range n.rows {
		b.marks |= n.rows[i].marks
		if n.rows[i].leads {
			b.groups++
		}
	}
	for i := range n.branches {
		below := &n.branches[i]
		b.rows, b.groups, b.marks = b.rows+below.rows, b.groups+below.groups, b.marks|below.marks
	}
	if n.branches != nil {
		b.key = n.branches[0].key
	} else {
		b.key = n.rows[0].key
	}
	return b
}
