package relation

import (
	"slices"
	"strings"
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

// Join combines the rows of two inputs. If the left one is a table, both are.
type Join struct {
	Type JoinType
	// On has the left and the right column of each pair that must be equal.
	On [][2]ColumnID
	// Filtered means that there is a further condition on pairs.
	Filtered bool
	// Present is a column that no right row has as null. It becomes a part of the key of a full join if both keys are
	// nullable. Otherwise a left and a right row with null keys and without partners would have the same key. It
	// may be nil if each left row is joined to each right one.
	Present *Column
	// Bounds are the start and the end of the window, if the join adds them.
	Bounds []Column
}

// Present is the name of Join.Present: a hidden column that is 1 in each row of a stage.
const Present = "(present)"

// IsPresent reports whether a column of a key is a Join.Present, under the name that any later node has given it.
func (c *Column) IsPresent() bool { return c.Hidden && strings.Contains(c.Name, Present) }

func (j Join) derive(inputs []*Node) Properties {
	left, right := inputs[0], inputs[1]
	p := Properties{Columns: left.Columns, Order: left.Order.released()}
	filters := j.Type == Semi || j.Type == Anti
	if !filters {
		p = p.adding(right.Columns...)
	}
	if p = p.adding(j.Bounds...); !left.OverTables() {
		return p
	}
	p.Changes, p.Key, p.NullableKey, p.EitherKey = Retract, left.Key, left.NullableKey, left.EitherKey
	// If On has the whole key of a side, each row of the other side has at most one partner.
	leftOnce, rightOnce := j.compares(0, left.Key), j.compares(1, right.Key)
	switch {
	case filters, rightOnce && (j.Type == Inner || j.Type == Left):
	case leftOnce && (j.Type == Inner || j.Type == Right):
		p.Key, p.NullableKey, p.EitherKey = right.Key, right.NullableKey, false
	default:
		p.Key, p.NullableKey = slices.Concat(left.Key, right.Key), left.NullableKey || right.NullableKey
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
		return !slices.ContainsFunc(j.On, func(pair [2]ColumnID) bool { return pair[side] == c.ID })
	})
}

// Alias makes the rows of its input the member of a row, such as "left". Only the labels of the columns change.
type Alias struct{ Name string }

func (a Alias) derive(inputs []*Node) Properties {
	p := inputs[0].Properties
	for _, columns := range []*[]Column{&p.Columns, &p.Key} {
		*columns = slices.Clone(*columns)
		for i, c := range *columns {
			(*columns)[i] = c.In(a.Name)
		}
	}
	return p
}
