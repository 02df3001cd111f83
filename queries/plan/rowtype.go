package plan

import (
	"strings"

	"leat/codecs"
	"leat/operators"
	"leat/queries/expr"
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
			add(s.Name, s.Expr.Type(b.columnTypes(b.spec.Window != nil)))
		}
	case b.spec.Window != nil:
		for i, name := range b.spec.Rows.Members {
			add(name, b.groupedType(i))
		}
	default:
		return b.fieldType(codecs.Path{})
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

// fieldType returns the type of a field of the rows that are read or joined, as far as it is known.
func (b *binder) fieldType(path codecs.Path) *codecs.Type { return b.rows.Type(path) }

// columnTypes returns the column types of the rows that expressions read, which are grouped rows if grouped is set.
func (b *binder) columnTypes(grouped bool) expr.ColumnTypes {
	return func(column int, path codecs.Path) *codecs.Type {
		if grouped {
			return b.groupedType(column)
		}
		return b.fieldType(path)
	}
}

// groupedType returns the type of a column of grouped rows.
func (b *binder) groupedType(col int) *codecs.Type { return b.bound.groups.columnType(col) }

// typeDecimals sets the types of the grouped and aggregated values that may contain decimals.
func (b *binder) typeDecimals() {
	known := func(t *codecs.Type) *codecs.Type {
		if t.HasDecimals() {
			return t
		}
		return nil
	}
	for i := range b.bound.keys {
		b.bound.keys[i].Type = known(b.groupedType(i))
	}
	b.bound.valueTypes = make([]*codecs.Type, len(b.bound.aggregates))
	for i, a := range b.bound.aggregates {
		if a.Arg != nil {
			b.bound.valueTypes[i] = known(a.Arg.Type(b.columnTypes(false)))
		}
	}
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
