package plan

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"leat/codecs"
	"leat/internal/suggest"
	"leat/queries/expr"
)

// groupedScope is the Scope of grouped rows.
type groupedScope struct {
	bound *bound
	rows  expr.Scope // scope of the rows that are grouped
}

// member finds a column of the grouped row by its name.
func (s *groupedScope) member(name string) (col int, kinds expr.Kinds, ok bool) {
	col = slices.Index(s.bound.Spec.groupedNames(), name)
	switch aggregate := col - len(s.bound.keys); {
	case col < 0:
		return 0, 0, false
	case aggregate < 0:
		return col, s.bound.keys[col].value.Kinds(), true
	case aggregate < len(s.bound.aggregates):
		return col, s.bound.aggregates[aggregate].Kinds(), true
	}
	return col, expr.KindInt, true
}

// value returns the expression that reads a member of the grouped row, nil if there is none with the name.
func (s *groupedScope) value(name string) *expr.Expr {
	col, kinds, ok := s.member(name)
	if !ok {
		return nil
	}
	return expr.Member(s, col, name, kinds, s.columnType(col))
}

// Around implements expr.Nested: the values of keys and aggregates may be objects and arrays.
func (s *groupedScope) Around(path codecs.Path) (whole, below codecs.Path, ok bool) {
	steps := path.Steps()
	if _, _, found := s.column(path); found {
		return whole, below, false
	}
	for n := len(steps) - 1; n > 0; n-- {
		whole = codecs.NewPath(steps[:n]...)
		if _, kinds, found := s.column(whole); found {
			return whole, codecs.NewPath(steps[n:]...), !kinds.Excludes(expr.KindOther)
		}
	}
	return whole, below, false
}

// TimeZone implements Scope. The zone of a key or an aggregate is that of the field that it is computed from.
func (s *groupedScope) TimeZone(of codecs.Path) *time.Location {
	if _, _, found := s.column(of); found {
		of = s.origin(of)
	}
	return s.rows.TimeZone(of)
}

// Changes implements Scope.
func (s *groupedScope) Changes(codecs.Path) *expr.Changes {
	return s.rows.Changes(codecs.Path{}).Indirect()
}

// Zones implements Scope.
func (s *groupedScope) Zones() codecs.ZoneRules { return s.rows.Zones() }

// Earlier implements Scope.
func (s *groupedScope) Earlier() bool { return s.rows.Earlier() }

// As04 implements Scope.
func (s *groupedScope) As04() bool { return s.rows.As04() }

// Type implements Scope.
func (s *groupedScope) Type(path codecs.Path) *codecs.Type {
	if col, _, found := s.column(path); found {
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
	if col, kinds, ok := s.column(path); ok {
		return col, kinds, nil
	}
	if s.bound.Spec.Flawed {
		return 0, expr.KindAny, nil // the name may belong to a member that Parse could not read
	}
	known := s.bound.Spec.groupedNames()
	return 0, 0, fmt.Errorf("%q is not a member of the grouped row, which has %s%s", pathText(path),
		strings.Join(known, ", "), suggest.DidYouMean(path.String(), known))
}

// column finds the column that has the field at a path.
func (s *groupedScope) column(path codecs.Path) (col int, kinds expr.Kinds, ok bool) {
	if col, kinds, ok := s.member(path.String()); ok {
		return col, kinds, true
	}
	if steps := path.Steps(); len(steps) == 1 {
		if col, kinds, ok := s.member(steps[0].Member); ok {
			return col, kinds, true
		}
	}
	for i, field := range s.bound.Spec.GroupBy {
		if field.Expr == "" && field.Path.Equal(path) {
			return i, s.bound.keys[i].value.Kinds(), true
		}
	}
	return 0, 0, false
}
