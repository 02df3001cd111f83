package sourcebind

import (
	"leat/codecs"
	"leat/codecs/temporal"
	"leat/queries/sql"
	"leat/queries/sql/sqltype"
)

// PassedTypes returns two variants of a SQL query's row type. They differ in the pass-through columns, which the query
// copies unchanged from an input. The first variant gives every pass-through column its type from the input's schema.
// The second does so only for jsonb columns, whose structure SQL does not know, and keeps the other SQL types.
func (b *Binding) PassedTypes(q *sql.Query) (all, nested *codecs.Type) {
	all, nested = sqlRow(q), sqlRow(q)
	for i, t := range q.PassedTypes(b.SchemaType) {
		if t == nil {
			continue
		}
		if t.Kinds.Has(codecs.Missing) {
			t = t.With(codecs.Kinds(codecs.Null)).Without(codecs.Kinds(codecs.Missing))
		}
		if q.Columns[i].Type.Base == sqltype.JSONB {
			nested.Fields[i].Type = t.With(codecs.Kinds(codecs.Null))
		} else {
			t = withTextTimes(t)
		}
		all.Fields[i].Type = t
	}
	return all, nested
}

// AnnotatedResultType returns the type of the output rows. Unlike in ResultType, a column that a SQL query copies
// unchanged from a source keeps the type annotation (codecs.Annotation) from the source's schema. With AllVersions,
// such a jsonb column has its whole type from there.
func (b *Binding) AnnotatedResultType() *codecs.Type {
	row := b.ResultType()
	if b.Query.Statement == nil {
		return row
	}
	for i, from := range b.Query.Statement.Query.PassedTypes(b.SchemaType) {
		if b.AllVersions && from != nil && row.Fields[i].Type.Contains(isJSON) {
			row.Fields[i].Type = from.With(codecs.Kinds(codecs.Null))
			continue
		}
		for to := row.Fields[i].Type; to != nil && from != nil; to, from = to.Items, from.Items {
			if to.Logical != codecs.LogicalJSON && to.Enum == nil {
				to.Annotation = from.Annotation
			}
		}
	}
	return row
}

func isJSON(t *codecs.Type) bool { return t.Logical == codecs.LogicalJSON }

// withTextTimes converts a temporal type, or an array of one, to the string representation that SQL queries output. It
// returns other types unchanged.
func withTextTimes(t *codecs.Type) *codecs.Type {
	text := *t
	text.Branches = nil
	switch {
	case t.Items != nil && temporal.Is(t.Items.Logical):
		text.Items = withTextTimes(t.Items)
		return &text
	case temporal.Is(t.Logical):
		return text.With(codecs.Kinds(codecs.String)).Without(codecs.AnyInt)
	}
	return t
}

// SchemaType implements logical.SchemaTypes. It returns the type that a column has in the schema of its topic. It
// returns nil if the column was declared with a different SQL type, because the values are then converted.
func (b *Binding) SchemaType(table *sql.Table, column *sql.Column) *codecs.Type {
	d, path := b.Query.Statement.Tables.Definition(table), column.Path
	if len(path.Steps()) == 0 {
		path = codecs.MemberPath(column.Name)
	}
	if d == nil {
		return nil
	}
	var t *codecs.Type // the column's type; nil if the schema lacks the column
	for _, s := range b.sources {
		if s.SQLTable == d && s.Format != nil && !s.Debezium {
			t, _ = s.Format.TypeAt(path)
		}
	}
	if t == nil || !column.Type.Is(sqltype.JSONB) && sqltype.FromCodec(t).Plain() != column.Type.Plain() {
		return nil
	}
	return t
}

// sqlRow returns the row type of a SQL query's results. Sinks and downstream queries derive their types from it.
func sqlRow(q *sql.Query) *codecs.Type {
	row := &codecs.Type{Kinds: codecs.Kinds(codecs.Object), Fields: []codecs.TypeField{}}
	for _, c := range q.Columns {
		t := c.Type.Column()
		q.UserTypes[c.Member].Annotate(t)
		row.Fields = append(row.Fields, codecs.TypeField{Name: c.Member, Type: t})
	}
	return row
}

// ResultType returns the type of the output rows.
func (b *Binding) ResultType() *codecs.Type {
	if b.Query.Statement != nil {
		return sqlRow(b.Query.Statement.Query)
	}
	return b.Query.Rows.RowType()
}

// ResultTypeWithoutEnvelopes returns the type of the output rows, ignoring the column types that change data capture
// envelopes declare. It returns nil if no envelope declares any, or if the query is invalid without them.
func (b *Binding) ResultTypeWithoutEnvelopes() *codecs.Type {
	if !b.hasRowTypes {
		return nil
	}
	untyped := &Binding{Config: b.Config, ctx: b.ctx, parsed: b.parsed, withoutRowTypes: true}
	untyped.lower()
	if untyped.Found() == 0 {
		return untyped.Query.Rows.RowType()
	}
	return nil
}
