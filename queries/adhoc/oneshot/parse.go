package oneshot

import (
	"math"
	"slices"

	"leat/codecs"
	"leat/log"
	"leat/queries/expr"
	"leat/queries/spec"
)

// parser reads the body of a call. Unknown members are ignored, and null means absent.
type parser struct {
	*spec.Reader
	formats Decoders // nil: only JSON is read
	values  *values  // nil: there are only paths, and no expressions
}

// newParser parses a body as JSON. The root is nil if the body is not a JSON object.
func newParser(body []byte, formats Decoders) (parser, *spec.Node) {
	reader, root := spec.NewReader(body)
	p := parser{Reader: reader, formats: formats}
	if root != nil && p.RefuseWrappedSQL(root) {
		return p, nil
	}
	if root != nil && root.Kind != codecs.Object {
		p.Invalid(root, "the body has to be a JSON object, not %s", spec.Article(root.Kind))
		return p, nil
	}
	return p, root
}

// of returns a member that must be of a kind; nil if it is absent.
func (p parser) of(n *spec.Node, name string, kind codecs.Kind) *spec.Node {
	m := n.Member(name)
	if m != nil && m.Kind != kind {
		p.Invalid(m, "%q has to be %s, not %s", name, spec.Article(kind), spec.Article(m.Kind))
		return nil
	}
	return m
}

func (p parser) string(n *spec.Node, name string) string {
	if m := p.of(n, name, codecs.String); m != nil {
		return m.Value.Str
	}
	return ""
}

func (p parser) bool(n *spec.Node, name string) bool {
	m := p.of(n, name, codecs.Bool)
	return m != nil && m.Value.Bool()
}

// word reads a member that is one of a few words; the first is the default.
func (p parser) word(n *spec.Node, name string, words ...string) string {
	m := p.of(n, name, codecs.String)
	if m == nil {
		return words[0]
	}
	if !slices.Contains(words, m.Value.Str) {
		p.Invalid(m, "%q has to be %s, not %q", name, spec.QuotedList(words), m.Value.Str)
	}
	return m.Value.Str
}

func (p parser) integer(n *spec.Node, name string, low, high, absent int64) int64 {
	m := n.Member(name)
	switch {
	case m == nil:
		return absent
	case m.Kind != codecs.Int || m.Value.Int() < low || m.Value.Int() > high:
		if high == math.MaxInt64 {
			p.Invalid(m, "%q has to be a whole number, at least %d", name, low)
		} else {
			p.Invalid(m, "%q has to be a whole number from %d to %d", name, low, high)
		}
		return absent
	}
	return m.Value.Int()
}

// fields reads a list of field paths, or of expressions too.
func (p parser) fields(n *spec.Node, name string, most int) (fields []spec.Field) {
	list := p.of(n, name, codecs.Array)
	if list == nil {
		return nil
	}
	if len(list.Children) > most {
		p.Invalid(list, "%q has more than %d fields", name, most)
		return nil
	}
	read := p.Field
	if p.values != nil {
		read = p.FieldOrExpr
	}
	for _, e := range list.Children {
		if f, ok := read(e); ok {
			fields = append(fields, f)
		}
	}
	return fields
}

// source reads a source or a side of a join.
func (p parser) source(root *spec.Node, name string, names *expr.Fields) Source {
	s := Source{Partition: -1, Offset: -1, eventTime: -1}
	n := p.of(root, name, codecs.Object)
	if n == nil {
		if root.Member(name) == nil {
			p.Invalid(root, "field %q is missing", name)
		}
		return s
	}
	s.Topic, s.Group = p.string(n, "topic"), p.string(n, "group")
	s.Partition = int32(p.integer(n, "partition", 0, math.MaxInt32, -1))
	s.Offset = log.Offset(p.integer(n, "offset", 0, math.MaxInt64, -1))
	s.Limit = int(min(p.integer(n, "limit", 1, math.MaxInt64, MaxRecords), MaxRecords))
	if m := n.Member("event_time"); m != nil {
		if f, ok := p.Field(m); ok {
			s.eventTime = p.column(names, f)
		}
		s.instants = p.Instants(n.Member("event_time_unit"), n.Member("time_zone"), true)
	}
	p.decode(n, &s)
	return s
}

// column finds the column of a field or an expression.
func (p parser) column(names *expr.Fields, f spec.Field) int {
	if f.Expr != "" {
		return p.values.add(p, names, f)
	}
	column, _, err := names.Field(f.Path)
	if err != nil {
		p.Invalid(f.At, "%v", err)
	}
	return column
}

// projection reads the list of fields to return, the whole record by default.
func (p parser) projection(n *spec.Node, name string, names *expr.Fields) (s projection) {
	for _, f := range p.fields(n, name, spec.MaxSelect) {
		s.names = append(s.names, f.Text)
		s.columns = append(s.columns, p.column(names, f))
	}
	if len(s.names) == 0 {
		s.whole, _, _ = names.Field(codecs.Path{})
	}
	return s
}

// prune removes unknown members of the objects in a list, also in nested lists, because the
// readers of package spec would refuse them.
func prune(n *spec.Node, known []string) {
	if n == nil {
		return
	}
	if n.Kind == codecs.Object {
		n.Children = slices.DeleteFunc(n.Children, func(m *spec.Node) bool { return !slices.Contains(known, m.Name) })
	}
	for _, child := range n.Children {
		if child.Name != "value" {
			prune(child, known)
		}
	}
}
