package plan

import (
	"fmt"
	"strings"
	"time"

	"leat/codecs"
	"leat/internal/suggest"
	"leat/queries/expr"
)

// exprSettings is the part of expr.Scope that is the same for all rows of a query.
type exprSettings interface {
	Zones() codecs.ZoneRules
	Earlier() bool
	As04() bool
}

// groupedScope is the Scope of grouped rows. The tree resolves its names, and it adds their types.
type groupedScope struct {
	exprSettings
	bound *bound
	rows  expr.Scope // scope of the rows that are grouped
}

// kinds returns the kinds of a column of the grouped rows.
func (s *groupedScope) kinds(col int) expr.Kinds {
	switch aggregate := col - len(s.bound.keys); {
	case aggregate < 0:
		return s.bound.keys[col].value.Kinds()
	case aggregate < len(s.bound.aggregates):
		return s.bound.aggregates[aggregate].Kinds()
	}
	return expr.KindInt
}

// value returns the expression that reads a member of the grouped row, nil if there is none with the name.
func (s *groupedScope) value(name string) *expr.Expr {
	col := s.bound.Spec.groupedMember(name)
	if col < 0 {
		return nil
	}
	return expr.Member(s, col, name, s.kinds(col), s.columnType(col))
}

// Around implements expr.Nested: the values of keys and aggregates may be objects and arrays.
func (s *groupedScope) Around(path codecs.Path) (whole, below codecs.Path, ok bool) {
	steps := path.Steps()
	if s.bound.Spec.groupedColumn(path) >= 0 {
		return whole, below, false
	}
	for n := len(steps) - 1; n > 0; n-- {
		whole = codecs.NewPath(steps[:n]...)
		if col := s.bound.Spec.groupedColumn(whole); col >= 0 {
			return whole, codecs.NewPath(steps[n:]...), !s.kinds(col).Excludes(expr.KindOther)
		}
	}
	return whole, below, false
}

// TimeZone implements Scope. The zone of a key or an aggregate is that of the field that it is computed from.
func (s *groupedScope) TimeZone(of codecs.Path) *time.Location {
	if s.bound.Spec.groupedColumn(of) >= 0 {
		of = s.origin(of)
	}
	return s.rows.TimeZone(of)
}

// Changes implements Scope.
func (s *groupedScope) Changes(codecs.Path) *expr.Changes {
	return s.rows.Changes(codecs.Path{}).Indirect()
}

// Type implements Scope.
func (s *groupedScope) Type(path codecs.Path) *codecs.Type {
	if col := s.bound.Spec.groupedColumn(path); col >= 0 {
		return s.columnType(col)
	}
	return codecs.UnknownType()
}

// columnType returns the type of a column of the grouped rows.
func (s *groupedScope) columnType(col int) *codecs.Type {
	switch aggregate := col - len(s.bound.keys); {
	case aggregate < 0:
		return s.bound.keys[col].value.Type()
	case aggregate < len(s.bound.aggregates):
		return s.bound.aggregates[aggregate].Type()
	}
	return expr.InstantType() // a bound of the window
}

// Field implements Scope.
func (s *groupedScope) Field(path codecs.Path) (col int, kinds expr.Kinds, err error) {
	if col := s.bound.Spec.groupedColumn(path); col >= 0 {
		return col, s.kinds(col), nil
	}
	if s.bound.Spec.Flawed {
		return 0, expr.KindAny, nil // the name may belong to a member that Parse could not read
	}
	known := s.bound.Spec.groupedNames()
	return 0, 0, fmt.Errorf("%q is not a member of the grouped row, which has %s%s", pathText(path),
		strings.Join(known, ", "), suggest.DidYouMean(path.String(), known))
}
