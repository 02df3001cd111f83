package joins

import (
	"bytes"

	"leat/codecs"
	"leat/dataflow"
)

// Comparison is the condition of a semi or an anti join in parts that each read only one row. The condition holds if
// both filters do, and the operands are in the wanted order. A comparison with null is false.
//
// Each row then has a rank, and whether a left row has a partner depends only on the lowest ranks of the right rows.
// So the join need not test each pair.
type Comparison struct {
	Filters  [2]dataflow.Expr // by side; nil = true
	Operands [2]dataflow.Expr // by side; nil if nothing is compared
	// The comparison is true if the right operand is less than the left one, equal to it, or greater. These are the
	// outcomes of <, <=, >, >= or !=.
	Less, Equal, Greater bool
	// Texts means that two strings are compared by their bytes.
	Texts bool
}

// Class is the first byte of a rank. The rank of a number or a text continues with Rejected, or with Accepted and bytes
// that are lower for a right row that matches more left rows. No rank is the beginning of another. Ranks are stored.
type Class = byte

// The classes.
const (
	Unranked Class = iota // the row has another kind of value, or an expression fails for it
	Numbers
	Texts
	Nulls
	Classes // their number
)

// The second byte of a rank says whether the row passes the filter of its side.
const (
	Rejected = iota
	Accepted
)

// MaxRankBytes limits the length of a rank. Rows with longer values are Unranked.
const MaxRankBytes = 250

// NeedsTest reports whether the condition has to be evaluated for rows of two classes, because it may fail for them,
// or because their ranks do not tell the result. Other rows match only as Comparison.Matches says.
func NeedsTest(a, b Class) bool {
	return a == Unranked || b == Unranked || a != b && a != Nulls && b != Nulls
}

// IsAccepted reports whether a row of a rank can match others of its class.
func IsAccepted(rank []byte) bool { return len(rank) > 1 && rank[1] == Accepted }

// AppendRank appends the rank of a row of a side. Its columns are in the first row of a batch of joined rows.
func (c *Comparison) AppendRank(dst []byte, side int, b *dataflow.Batch) []byte {
	// Each row gets less than half of the work, so that the condition cannot run out of it for two ranked rows.
	b.BeginRow()
	err := b.Spend(dataflow.MaxRowWork/2 + MaxRankBytes)
	accepted, v := codecs.BoolValue(true), codecs.IntValue(0)
	if err == nil && c.Filters[side] != nil {
		accepted, err = c.Filters[side].Eval(b, 0)
	}
	if err == nil && c.Operands[side] != nil {
		v, err = c.Operands[side].Eval(b, 0)
	}
	class := Numbers
	switch {
	case err != nil || len(v.Str) > MaxRankBytes:
		return append(dst, Unranked)
	case v.IsNull():
		return append(dst, Nulls)
	case v.Kind == codecs.String && c.Texts:
		class = Texts
	case !v.IsNumber():
		return append(dst, Unranked)
	}
	if !accepted.Bool() {
		return append(dst, class, Rejected)
	}
	// One canonical key may be the beginning of another, so it gets an end mark.
	rank := append(codecs.AppendKey(append(dst, class, Accepted), v), 1)
	if len(rank)-len(dst) > MaxRankBytes {
		return append(dst, Unranked)
	}
	for i := len(dst) + 2; c.Greater && !c.Less && i < len(rank); i++ {
		rank[i] = ^rank[i]
	}
	return rank
}

// Deciding returns how many different ranks of the right rows of a class decide whether a left row has a partner among
// them: the lowest one, or for != any two.
func (c *Comparison) Deciding() int {
	if c.Less && c.Greater {
		return 2
	}
	return 1
}

// Matches reports whether two accepted rows of the same class match.
func (c *Comparison) Matches(left, right []byte) bool {
	order := bytes.Compare(right, left)
	if order == 0 {
		return c.Equal || c.Operands[Left] == nil
	}
	return order < 0 || c.Less && c.Greater
}
