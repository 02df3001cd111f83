package relation

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"leat/codecs"
	"leat/internal/suggest"
	"leat/queries/expr"
)

// UnknownName is the error for a name that rows with known members lack.
type UnknownName string

func (e UnknownName) Error() string { return string(e) }

// find returns the column that has the field at a path, and the rest of the path. The column with the longest path
// wins, so a member hides the field of a record. Among equal paths, the later column wins.
func (p *Properties) find(path codecs.Path) (found *Column, below codecs.Path) {
	steps, longest := path.Steps(), 0
	for i := range p.Columns {
		c := &p.Columns[i]
		own := c.Path.Steps()
		if n := len(own); n >= longest && n <= len(steps) && (!c.exact || n == len(steps)) && slices.Equal(own, steps[:n]) {
			found, longest = c, n
		}
	}
	return found, codecs.NewPath(steps[longest:]...)
}

// Resolve returns the ID of the values at a path.
func (p *Properties) Resolve(path codecs.Path) ColumnID {
	if c, below := p.find(path); c != nil {
		return c.ID.Field(below)
	}
	return ColumnID{}
}

// Reaches reports whether the path of a column of the key still leads to it, and not to a column that hides it.
func (p *Properties) Reaches(c Column) bool {
	return len(c.Path.Steps()) > 0 && p.Resolve(c.Path) == c.ID
}

// Type is like expr.Scope.Type.
func (p *Properties) Type(path codecs.Path) expr.Type {
	t, _ := p.field(path) // it has what is assumed of a field that the rows lack
	return t
}

// field returns the type of the values at a path.
func (p *Properties) field(path codecs.Path) (t expr.Type, err error) {
	c, below := p.find(path)
	if c == nil {
		if t = p.other; p.grouped != nil { // it may be the side of a join that a key comes from
			t.Zone = p.grouped.Type(path).Zone
		}
		return t, errNoFields
	}
	if t, err = c.values.At(below); c.nullable {
		t = t.OrNull()
	}
	if c.whole && len(below.Steps()) == 0 && len(path.Steps()) > 0 { // a join converts the whole row of a side
		t.Changes = p.other.Changes
	}
	return t, err
}

// Field is like Type, and returns an error if the rows cannot have the field.
func (p *Properties) Field(path codecs.Path) (expr.Type, error) {
	t, err := p.field(path)
	if !errors.Is(err, errNoFields) {
		return t, err
	}
	name, meant, what := expr.PathText(path), path.String(), "grouped row"
	if steps := path.Steps(); !p.Grouped && len(steps) > 0 {
		name, meant, what = steps[0].Member, steps[0].Member, "joined row"
	}
	return t, UnknownName(fmt.Sprintf("%q is not a member of the %s, which has %s%s", name, what,
		strings.Join(p.Members, ", "), suggest.DidYouMean(meant, p.Members)))
}

// Scope is the expr.Scope of the rows of a node. It numbers the columns that are used, and so it serves one Expr.
type Scope struct {
	expr.Settings
	// Lenient accepts an UnknownName. The text of a query with other problems may define it in a part that was not read.
	Lenient bool

	rows   *Properties
	inputs []ColumnID
}

// Scope returns a new Scope of the rows.
func (p *Properties) Scope() *Scope { return &Scope{Settings: p.settings, rows: p} }

// Field implements expr.Scope.
func (s *Scope) Field(path codecs.Path) (column int, t expr.Type, err error) {
	t, err = s.rows.Field(path)
	if _, unknown := errors.AsType[UnknownName](err); err != nil && (!unknown || !s.Lenient) {
		return 0, t, err
	}
	id := s.rows.Resolve(path)
	if column = slices.Index(s.inputs, id); column < 0 {
		column, s.inputs = len(s.inputs), append(s.inputs, id)
	}
	return column, t, nil
}

// Type implements expr.Scope.
func (s *Scope) Type(path codecs.Path) expr.Type { return s.rows.Type(path) }

// Around implements expr.Nested.
func (s *Scope) Around(path codecs.Path) (whole, below codecs.Path, ok bool) {
	c, below := s.rows.find(path)
	if c == nil || c.decoded || len(below.Steps()) == 0 {
		return whole, below, false
	}
	_, err := c.values.At(below)
	return c.Path, below, err == nil
}

// Expr returns an expression that was made with this scope. tree may be nil.
func (s *Scope) Expr(tree *expr.Expr, at Position) Expr {
	return Expr{Tree: tree, Inputs: s.inputs, At: at}
}

// Read returns the expression that reads a field of the rows.
func (p *Properties) Read(path codecs.Path) (Expr, error) {
	s := p.Scope()
	tree, err := expr.Field(s, path)
	return s.Expr(tree, nil), err
}
