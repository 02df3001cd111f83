package plan

import (
	"slices"
	"time"

	"leat/codecs"
	"leat/queries/expr"
)

// extendedScope is the Scope of rows to which a node has added a member: a looked-up value, a value of the row before
// or a bound of a window. The member hides a field with its name.
type extendedScope struct {
	expr.Scope // of the rows before
	name       string
	changes    *expr.Changes // of the member

	// Either the member has one column, or each of its fields that is used gets a column of any type.
	column int
	kinds  expr.Kinds
	of     *codecs.Type
	fields *memberFields
}

// addMember makes later steps see a member that has one column.
func (b *binder) addMember(name string, column int, kinds expr.Kinds, of *codecs.Type) {
	changes := b.rows.Changes(codecs.Path{}).Indirect()
	b.rows = &extendedScope{Scope: b.rows, name: name, changes: changes, column: column, kinds: kinds, of: of}
}

// beginsWith reports whether a path leads to a member of the row, or into it.
func beginsWith(path codecs.Path, member string) bool {
	return len(path.Steps()) > 0 && path.Steps()[0].Member == member
}

// Field implements expr.Scope.
func (s *extendedScope) Field(path codecs.Path) (col int, kinds expr.Kinds, err error) {
	switch {
	case !beginsWith(path, s.name):
		return s.Scope.Field(path)
	case s.fields != nil:
		return s.fields.field(path)
	}
	return s.column, s.kinds, nil
}

// Around implements expr.Nested: a member with one column may be an object or an array.
func (s *extendedScope) Around(path codecs.Path) (whole, below codecs.Path, ok bool) {
	if before, is := s.Scope.(expr.Nested); is && !beginsWith(path, s.name) {
		return before.Around(path)
	}
	if steps := path.Steps(); beginsWith(path, s.name) && len(steps) > 1 && s.fields == nil {
		return codecs.NewPath(steps[0]), codecs.NewPath(steps[1:]...), true
	}
	return whole, below, false
}

// Type implements expr.Scope.
func (s *extendedScope) Type(path codecs.Path) *codecs.Type {
	switch own, steps := beginsWith(path, s.name), len(path.Steps()); {
	case s.fields != nil && (own || steps == 0), own && steps > 1:
		return codecs.UnknownType()
	case own:
		return s.of
	}
	return s.Scope.Type(path)
}

// TimeZone implements expr.Scope.
func (s *extendedScope) TimeZone(of codecs.Path) *time.Location {
	if beginsWith(of, s.name) {
		of = codecs.Path{}
	}
	return s.Scope.TimeZone(of)
}

// Changes implements expr.Scope.
func (s *extendedScope) Changes(of codecs.Path) *expr.Changes {
	if beginsWith(of, s.name) {
		return s.changes
	}
	return s.Scope.Changes(of)
}

// memberFields are the fields that a query uses of a member which an operator decodes, such as a looked-up value.
type memberFields struct {
	added   *addedColumns
	prefix  string        // of the names of the columns, see bound.stored
	paths   []codecs.Path // within the member
	columns []int         // by path
}

// field is like expr.Scope.Field, for a path that begins with the member.
func (m *memberFields) field(path codecs.Path) (col int, kinds expr.Kinds, err error) {
	below := codecs.NewPath(path.Steps()[1:]...)
	if i := slices.IndexFunc(m.paths, below.Equal); i >= 0 {
		return m.columns[i], expr.KindAny, nil
	}
	if len(m.paths) == expr.MaxFields {
		return 0, 0, expr.ErrTooManyFields
	}
	col = m.added.next(path, m.prefix+" "+below.String())
	m.paths, m.columns = append(m.paths, below), append(m.columns, col)
	return col, expr.KindAny, nil
}
