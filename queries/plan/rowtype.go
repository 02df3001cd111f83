package plan

import (
	"strings"

	"leat/codecs"
	"leat/operators"
	"leat/queries/spec"
)

// rowType returns the type of the output rows, without Fields if their members are not known.
func (b *binder) rowType() *codecs.Type {
	row := &codecs.Type{Kinds: codecs.Kinds(codecs.Object)}
	add := func(name string, t *codecs.Type) {
		row.Fields = append(row.Fields, codecs.TypeField{Name: name, Type: t})
	}
	bound := b.bound
	switch {
	case len(bound.selects) > 0:
		for _, s := range bound.selects {
			add(s.Name, s.Expr.Type())
		}
	case b.spec.Window != nil:
		for i, name := range b.spec.Rows.Members {
			add(name, bound.groups.columnType(i))
		}
	default:
		return b.rows.Type(codecs.Path{})
	}
	return row
}

// withdrawable returns the type of output rows that may also be withdrawals.
func withdrawable(row *codecs.Type) *codecs.Type {
	more := *row
	more.Fields = nil
	for _, f := range row.Fields {
		more.Fields = append(more.Fields, codecs.TypeField{Name: f.Name, Type: f.Type.With(codecs.Kinds(codecs.Null))})
	}
	more.Fields = append(more.Fields,
		codecs.TypeField{Name: operators.WithdrawnMember, Type: codecs.ScalarType(codecs.Kinds(codecs.Bool, codecs.Missing))})
	return &more
}

// memberNode returns the node of the spec that defines the member of the output row at a path, nil if there is none.
func (b *binder) memberNode(path string) *spec.Node {
	is := func(name string) bool {
		rest, ok := strings.CutPrefix(path, codecs.NewPath(codecs.Step{Member: codecs.FieldName(name)}).String())
		return ok && (rest == "" || rest[0] == '.' || rest[0] == '[')
	}
	for i := range b.spec.Select {
		if is(b.spec.Select[i].Name) {
			return b.spec.Select[i].At
		}
	}
	if b.spec.Window == nil || b.spec.Select != nil {
		return nil
	}
	for _, f := range b.spec.GroupBy {
		if is(f.Text) {
			return f.At
		}
	}
	for i := range b.spec.Aggregate {
		if is(b.spec.Aggregate[i].Name) {
			return b.spec.Aggregate[i].At
		}
	}
	return nil
}
