package relation

import (
	"cmp"
	"fmt"
	"slices"

	"leat/codecs"
)

// Union has the rows of all inputs, which are either streams or tables. It matches their columns by name and gives them
// new IDs. Each input is a Stage. So a Union with one input is how a query reads a stage, and a stage can be joined
// with itself.
type Union struct {
	// record is the ID of the record whose fields are the members of the rows; zero for a new one.
	record ColumnID
}

// UnionEntry is the hidden column with the number of the input that a row of several tables comes from, from 1.
const UnionEntry = "(source)"

// UnionKey returns the hidden column with a part of the key of each input, for tables with different keys.
func UnionKey(part int) string { return fmt.Sprintf("(key %d)", part+1) }

func (Union) facts() Facts { return Facts{} }

func (u Union) derive(inputs []*Node) (p Properties) {
	var members []string
	known, seen := true, map[string]bool{}
	for _, in := range inputs {
		known, p.Order = known && in.Members != nil, max(p.Order, in.Order)
		for _, name := range in.Members {
			if !seen[name] {
				members, seen[name] = append(members, name), true
			}
		}
	}
	if !known {
		members = nil
	}
	first, v, single := inputs[0], &unionValues{stages: inputs}, len(inputs) == 1
	p.Columns = recordWith(cmp.Or(u.record, newID()), v, members)
	p.settings, p.other, p.OneRow = first.settings, v.field(codecs.Path{}).Unknown(), single && first.OneRow
	if !first.IsTable() {
		return p
	}
	// A reader gets an upsert as a retraction and an insertion.
	p.Order = Unordered
	if !single || first.Changes != AppendOnly {
		p.Changes = Retract
	}
	p.NullableKey, p.Consolidated = single && first.NullableKey, single && first.Consolidated
	p.viewed = first.viewed
	for _, c := range keyOfUnion(inputs) {
		p.Key = append(p.Key, c.of(p.Columns[0]))
	}
	p.OneRow = p.OneRow || len(p.Key) == 0
	return p
}

// keyOfUnion returns the names of the key: the number of the input, and the key of the row in that input.
func keyOfUnion(inputs []*Node) []Column {
	first, width, same := inputs[0].Key, 0, true
	if len(inputs) == 1 {
		return first
	}
	for _, in := range inputs {
		width = max(width, len(in.Key))
		same = same && slices.EqualFunc(in.Key, first, func(a, b Column) bool {
			return !a.Hidden && !b.Hidden && a.Path.Equal(b.Path)
		})
	}
	key := []Column{NewHidden(UnionEntry)}
	for part := range width {
		c := NewHidden(UnionKey(part))
		if same {
			c = first[part]
		}
		c.Caseless = slices.ContainsFunc(inputs, func(in *Node) bool { return part < len(in.Key) && in.Key[part].Caseless })
		c.Implied = !slices.ContainsFunc(inputs, func(in *Node) bool { return part < len(in.Key) && !in.Key[part].Implied })
		key = append(key, c)
	}
	return key
}

// Latest makes a table of a stream: it keeps the newest row of each key.
type Latest struct{ Key []Column }

func (Latest) facts() Facts { return Facts{Combines: true} }

func (l Latest) derive(inputs []*Node) Properties {
	return Properties{
		Columns: inputs[0].Columns, Key: l.Key, NullableKey: true, OneRow: len(l.Key) == 0,
		Changes: Retract, Order: Unordered, context: inputs[0].context,
	}
}

// Merges reports whether the node is a Union or a Latest whose rows wait for the watermark, to be put in order.
func (n *Node) Merges() bool {
	switch n.Op.(type) {
	case Union:
		return len(n.Inputs) > 1 && n.Order == ByEventTime
	case Latest:
		return n.Inputs[0].Order == Partitioned
	}
	return false
}
