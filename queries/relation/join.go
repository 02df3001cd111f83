package relation

import (
	"cmp"
	"slices"
	"strings"

	"leat/codecs"
)

// JoinType says which rows without a partner a join keeps, and whether it adds the right row.
type JoinType string

// The types of joins.
const (
	Inner JoinType = "inner"
	Left  JoinType = "left"
	Right JoinType = "right"
	Full  JoinType = "full"
	Semi  JoinType = "semi"
	Anti  JoinType = "anti"
)

// Filters reports whether the join keeps some of its left rows, and adds nothing to them.
func (t JoinType) Filters() bool { return t == Semi || t == Anti }

// Outer reports, for the left and the right side, whether the join keeps rows without a partner beside its pairs.
func (t JoinType) Outer() [2]bool { return [2]bool{t == Left || t == Full, t == Right || t == Full} }

// Join combines the rows of two inputs. If the left one is a table, both are. The right input is an Alias of a Source.
type Join struct {
	Type JoinType
	// On has the left and the right value of each pair that must be equal. The ID of a value is that of the column which
	// it is known to have.
	On [][2]Output
	// Citext has the columns of each side that On compares regardless of case. The ID of an expression is zero.
	Citext [2][]ColumnID
	// Unkeyed means that On compares two constants, because a side has at most one row.
	Unkeyed bool
	// Filtered means that there is a further Condition on pairs. An empty one has no tree.
	Filtered  bool
	Condition Expr
	// OnlyTimeBounds means that Condition only states the bounds of Reach more exactly, as for microseconds.
	OnlyTimeBounds bool
	// Present is a column that no right row has as null. It becomes a part of the key of a full join if both keys are
	// nullable. Otherwise a left and a right row with null keys and without partners would have the same key. It
	// may be nil if each left row is joined to each right one.
	Present *Column
	Reach
	// Early asks a join of streams to emit each pair when its second row arrives. The plan decides whether it can.
	Early bool
	// Bounds is nil unless the join sets the bounds of its windows. All joins of a stage set the same columns.
	Bounds *Bounds
}

// Reach says which rows of two streams are joined. It is zero for tables.
type Reach struct {
	// If TumblingMs > 0, rows of the same window are joined. Otherwise a left row is joined to the right rows from
	// BeforeMs before it to AfterMs after it.
	TumblingMs, BeforeMs, AfterMs int64
	Calendar                      *Calendar // aligns the windows; nil = aligned with the epoch in UTC
	// Table joins a left row to the latest right row up to its event time, which may be at most BeforeMs older.
	Table bool
	Once  bool // a left row matches at most one right row
	// Static means that the right side is bounded, and that its rows come before all left rows. BeforeMs reaches them all.
	Static bool
}

// Present is the name of Join.Present: a hidden column that is 1 in each row of a stage.
const Present = "(present)"

// IsPresent reports whether a column of a key is a Join.Present, under the name that any later node has given it.
func (c *Column) IsPresent() bool { return c.Hidden && strings.Contains(c.Name, Present) }

func (Join) facts() Facts { return Facts{Combines: true, CrossesWindows: true} }

func (j Join) derive(inputs []*Node) Properties {
	left, right := inputs[0], inputs[1]
	p := Properties{Columns: left.Columns, Order: left.Order.released(), context: left.context}
	if !j.Type.Filters() {
		p = p.adding(right.Columns...)
		for i := range p.Columns {
			c, isLeft := &p.Columns[i], i < len(left.Columns)
			c.nullable = c.nullable || isLeft && j.Type.Outer()[1] || !isLeft && j.Type.Outer()[0]
		}
		p.other.Changes = cmp.Or(left.other.Changes, right.other.Changes)
		if a, b := left.other.Zone, right.other.Zone; a == nil || b == nil || a.String() != b.String() {
			p.other.Zone = nil
		}
	}
	if !left.OverTables() {
		return p
	}
	p.Changes, p.Key, p.NullableKey, p.EitherKey = Retract, left.Key, left.NullableKey, left.EitherKey
	// If On has the whole key of a side, each row of the other side has at most one partner.
	leftOnce, rightOnce := j.compares(0, left.Key), j.compares(1, right.Key)
	switch {
	case j.Type.Filters(), rightOnce && (j.Type == Inner || j.Type == Left):
	case leftOnce && (j.Type == Inner || j.Type == Right):
		p.Key, p.NullableKey, p.EitherKey = right.Key, right.NullableKey, false
	default:
		p.Key, p.NullableKey = slices.Concat(left.Key, right.Key), left.NullableKey || right.NullableKey
		j.markImplied(p.Key[:len(left.Key)], p.Key[len(left.Key):])
		p.EitherKey = leftOnce && rightOnce && len(p.Key) == 2 && len(j.On) == 1 && !j.Filtered
		if j.Type == Full && left.NullableKey && right.NullableKey && j.Present != nil {
			p.Key = append(p.Key, *j.Present)
		}
	}
	p.OneRow = len(p.Key) == 0
	return p
}

// compares reports whether On has all columns of the key of a side.
func (j Join) compares(side int, key []Column) bool {
	return !slices.ContainsFunc(key, func(c Column) bool {
		return !slices.ContainsFunc(j.On, func(pair [2]Output) bool { return pair[side].ID == c.ID })
	})
}

// markImplied sets Column.Implied in the key of a side that has at most one partner for each row of the other side.
func (j Join) markImplied(left, right []Column) {
	determines := func(side int, key []Column) bool {
		return j.compares(side, slices.DeleteFunc(slices.Clone(key), func(c Column) bool {
			return c.Implied || slices.Contains(j.Citext[side], c.ID) || c.Caseless && j.Citext[side] != nil
		}))
	}
	var implied []Column
	switch {
	case determines(1, right) && (j.Type == Inner || j.Type == Left):
		implied = right
	case determines(0, left) && (j.Type == Inner || j.Type == Right):
		implied = left
	}
	for i := range implied {
		implied[i].Implied = true
	}
}

// Pairs returns the rows that the Condition of a join reads. They have the right row of a semi or an anti join, too.
func Pairs(t JoinType, left, right *Node) *Node {
	pairs := New(Join{Type: Inner}, left, right)
	if t.Filters() {
		pairs.other.Zone = left.other.Zone
	}
	return pairs
}

// JoinBounds returns the columns of Join.Bounds for these rows.
func (p *Properties) JoinBounds(b Bounds) []Column {
	start, end := b.Start.with(p.instants()), b.End.with(p.instants())
	start.exact, end.exact = true, true
	return []Column{start, end}
}

// Joins returns the joins in the stage of n, and the Source of each side, both from the left to the right.
func (n *Node) Joins() (joins, sources []*Node) {
	for _, step := range slices.Backward(n.Chain()) {
		switch step.Op.(type) {
		case Source:
			sources = append(sources, step)
		case Join:
			_, right := Find[Source](step.Inputs[1])
			joins, sources = append(joins, step), append(sources, right)
		}
	}
	return joins, sources
}

// SourceOf returns the index of the source that has a column, or -1, and the path of the column in its rows.
func SourceOf(sources []*Node, id ColumnID) (source int, within codecs.Path) {
	for i, s := range sources {
		if path, ok := s.PathOf(id); ok {
			return i, path
		}
	}
	return -1, within
}

// SideText returns the name, for messages, of a field of a side or of an expression over its rows.
func SideText(side, text string, isExpr bool) string {
	if isExpr {
		return text + " of " + side
	}
	return side + "." + text
}
