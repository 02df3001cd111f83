package avrocodec

import (
	"slices"

	"leat/codecs"
)

// KeepDetails makes the decoder attach a codecs.Detail to the values that need one to be encoded again.
func (d *Decoder) KeepDetails() { d.details = true }

// converted returns the cell for an integer.
func (m *machine) converted(as conversion, v int64) codecs.Value {
	cell := as.cell(v)
	switch {
	case !m.details:
	case as == micros:
		return cell.WithDetail(codecs.NanosDetail(v % 1000 * 1000))
	case as == nanos:
		return cell.WithDetail(codecs.NanosDetail(v))
	}
	return cell
}

// markBranch adds the branch that an opUnion has read to the detail of its cell.
func (m *machine) markBranch(st *step, index int) {
	if m.details && st.col >= 0 {
		v := m.cols[st.col].Value(m.row)
		m.set(st.col, v.WithDetail(v.Detail()|st.x.plan.branchDetails[index]))
	}
}

// asBranch returns the detail that identifies n in a union. It is 0 for null.
func (n *node) asBranch() codecs.Detail { return codecs.BranchDetail(uint8(n.kind), n.name) }

// branchDetails returns the detail of each branch of a union. They are 0 if it has only one type besides null.
func (n *node) branchDetails() []codecs.Detail {
	details := make([]codecs.Detail, len(n.branches))
	if len(n.branches) > 2 || len(n.branches) == 2 && !n.takesNull() {
		for i, b := range n.branches {
			details[i] = b.asBranch()
		}
	}
	return details
}

// branchOf returns the index of the branch of a union that a detail names, or -1.
func (n *node) branchOf(d codecs.Detail) int {
	if d.Branch() == 0 {
		return -1
	}
	return slices.IndexFunc(n.branches, func(b *node) bool { return b.asBranch() == d.Branch() })
}

func (n *node) isFloat() bool { return n.kind == float || n.kind == double }
