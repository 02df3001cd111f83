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

// joinedScope is the Scope of joined rows: left, right and so on, their fields and, in a tumbling join, window_start
// and window_end. Fields that are used become columns.
type joinedScope struct {
	exprSettings
	names   []string // of the sides; "" for one that cannot be used here
	hidden  []string // by side: its name if it is the right side of a semi or an anti join, otherwise ""
	sides   []expr.Scope
	bound   *join
	windows bool
	plain   bool // all joins are semi or anti joins, so other names are those of fields of the left row
	bare    bool // see beLeftRows
	flawed  bool
}

// noSide is the side of a path that joined rows do not have.
const noSide = -3

// joinedRows returns the Scope of the rows in which the given number of sources are joined.
func (b *binder) joinedRows(sources int) *joinedScope {
	q := b.spec
	s := &joinedScope{
		names: q.VisibleSides()[:sources], hidden: q.Sides()[:sources], sides: b.scopes[:sources], bound: b.bound.join,
		windows: q.TumblingJoin(), plain: q.FiltersLeft(), flawed: q.Flawed, exprSettings: b.settings,
	}
	for side, name := range s.names {
		if name != "" {
			s.hidden[side] = ""
		}
	}
	if s.plain && !slices.Contains(q.inputs[0].rows.Members, windowStart) {
		for j := q.Join; j != nil; j = j.Next {
			s.windows = s.windows || j.TumblingMs > 0
		}
	}
	return s
}

// pairsOf returns the Scope of the "filter" of join i, which sees the right row of a semi or an anti join too.
func (b *binder) pairsOf(i int) *joinedScope {
	s := b.joinedRows(i + 2)
	if own := s.hidden[i+1]; own != "" {
		if earlier := slices.Index(s.names, own); earlier >= 0 {
			s.names[earlier] = ""
		}
		s.names[i+1] = own
	}
	return s
}

// beLeftRows makes the rows those of the left side and nothing else, so that "left" is a field like any other. They are
// the output of semi and anti joins without "select".
func (s *joinedScope) beLeftRows() { s.bare = true }

// continuesJoin reports whether the reader of a stage names fields as the steps after its joins do, "left.id" included.
// That holds if the stage is the part of a spec before its filter with now(). A member "left" of the rows comes first.
func (b *binder) continuesJoin() bool {
	isLeft := func(member string) bool { return member == "left" || strings.HasPrefix(member, "left.") }
	return b.spec.Implicit && b.spec.Top == nil && !slices.ContainsFunc(b.spec.inputs[0].rows.Members, isLeft)
}

// records returns the Scope in which the empty path is the whole record, for a query that passes records on.
func (b *binder) records() expr.Scope {
	if b.joined != nil {
		return b.joined
	}
	return b.scopes[0]
}

// resolve returns the side that a path leads to, and the path within its rows. The side may be boundOfWindow or noSide.
func (s *joinedScope) resolve(path codecs.Path) (side int, within codecs.Path) {
	if steps := path.Steps(); len(steps) > 0 && steps[0].Member != "" && !s.bare {
		switch first := steps[0].Member; {
		case slices.Contains(s.names, first):
			return slices.Index(s.names, first), codecs.NewPath(steps[1:]...)
		case s.windows && len(steps) == 1 && (first == windowStart || first == windowEnd):
			return boundOfWindow, path
		case slices.Contains(s.hidden, first):
			return noSide, path
		}
	}
	if s.plain {
		return 0, path
	}
	return noSide, path
}

// inSide returns the path in a row for a path within one of its members, such as a side of a join.
func inSide(name string, within codecs.Path) codecs.Path {
	return codecs.NewPath(append([]codecs.Step{{Member: name}}, within.Steps()...)...)
}

// sourceOfScope returns the source whose rows a scope has, or -1 if they are joined rows.
func (b *binder) sourceOfScope(names expr.Scope) int {
	for i := range b.sources {
		if b.spec.Join == nil || names == b.scopes[i] || names == expr.Scope(&b.sources[i]) {
			return i
		}
	}
	return -1
}

// sourceOfPath returns the source that a path in a scope leads to, and the path within its rows. The source is negative
// if there is none.
func (b *binder) sourceOfPath(path codecs.Path, names expr.Scope) (source int, within codecs.Path) {
	if source = b.sourceOfScope(names); source >= 0 || b.joined == nil {
		return source, path
	}
	if rows, ok := names.(*joinedScope); ok {
		return rows.resolve(path)
	}
	return b.joined.resolve(path)
}

// Changes implements Scope. Where the side is not known, it describes the first one with an envelope.
func (s *joinedScope) Changes(of codecs.Path) *expr.Changes {
	if side, within := s.resolve(of); side >= 0 && (len(within.Steps()) > 0 || s.bare) {
		return s.sides[side].Changes(within)
	}
	for side, rows := range s.sides {
		if c := rows.Changes(codecs.Path{}); c != nil && s.names[side] != "" {
			return c.Indirect()
		}
	}
	return nil
}

// TimeZone implements Scope. Where the side is not known, it returns the zone of all sides, or nil if they have
// different ones.
func (s *joinedScope) TimeZone(of codecs.Path) *time.Location {
	if side, within := s.resolve(of); side >= 0 {
		return s.sides[side].TimeZone(within)
	}
	zone := s.sides[0].TimeZone(codecs.Path{})
	for side := 1; side < len(s.sides); side++ {
		other := s.sides[side].TimeZone(codecs.Path{})
		if s.names[side] != "" && (zone == nil || other == nil || other.String() != zone.String()) {
			return nil
		}
	}
	return zone
}

// Type implements expr.Scope.
func (s *joinedScope) Type(path codecs.Path) *codecs.Type {
	side, within := s.resolve(path)
	switch {
	case side < 0:
		return expr.InstantType() // a bound of the window
	case s.plain:
		return s.sides[side].Type(within)
	}
	return s.sides[side].Type(within).With(codecs.Kinds(codecs.Null)) // the side may have no matching row
}

// Field implements Scope.
func (s *joinedScope) Field(path codecs.Path) (col int, kinds expr.Kinds, err error) {
	side, within := s.resolve(path)
	c, kinds := joinColumn{path: path, side: side}, expr.KindInt
	switch {
	case side == noSide && s.flawed:
		return 0, expr.KindAny, nil
	case side == noSide:
		return 0, 0, s.unknown(path)
	case side >= 0:
		if c.column, kinds, err = s.sides[side].Field(within); err != nil {
			return 0, 0, err
		}
		if c.path, c.hidden = inSide(s.names[side], within), s.hidden[side] != ""; !s.plain {
			kinds |= expr.KindNull // the side may have no matching row
		}
	}
	for i, known := range s.bound.columns {
		if known.path.Equal(c.path) && (known.side == c.side || !known.hidden && !c.hidden) {
			return i, kinds, nil
		}
	}
	s.bound.columns = append(s.bound.columns, c)
	return len(s.bound.columns) - 1, kinds, nil
}

// unknown returns the error for a path that the rows do not have.
func (s *joinedScope) unknown(path codecs.Path) error {
	first := path.Steps()[0].Member
	if first != "" && slices.Contains(s.hidden, first) {
		return fmt.Errorf(`%q is the right row of a semi or an anti join, and only the "on" and the "filter" of that join `+
			`can use it: move the condition to that "filter", or use "type": "inner" or "left" to get the fields of the row`,
			first)
	}
	known := slices.DeleteFunc(slices.Clone(s.names), func(name string) bool { return name == "" })
	if s.windows {
		known = append(known, windowStart, windowEnd)
	}
	return fmt.Errorf("%q is not a member of the joined row, which has %s%s", first, strings.Join(known, ", "),
		suggest.DidYouMean(first, known))
}
