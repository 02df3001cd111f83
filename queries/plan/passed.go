package plan

import (
	"slices"

	"leat/codecs"
	"leat/codecs/temporal"
	"leat/queries/plan/relation"
	"leat/queries/sql"
	"leat/queries/sql/sqltype"
)

// keepsDetails reports whether the sources attach a codecs.Detail to their values. Only sinks in Avro and Protobuf use
// them. Release 0.6 cannot read them in the state of a query.
func (c *catalog) keepsDetails() bool {
	q := c.parsed
	format := q.Sink.Member("format")
	if q.Flawed || format == nil || format.Value.Str != codecs.FormatAvro && format.Value.Str != codecs.FormatProtobuf {
		return false
	}
	return !c.Records06 || !q.HasStages() && !q.Rows.OverTables() && !slices.ContainsFunc(q.Rows.Chain(), mayHaveState)
}

func mayHaveState(n *relation.Node) bool {
	switch n.Op.(type) {
	case relation.Scan, relation.Source, relation.Unnest, relation.Filter, relation.Project, relation.Stage:
		return false
	}
	return true
}

// keepsDetails reports whether the output rows may have values with a codecs.Detail.
func (p *Plan) keepsDetails() bool {
	return slices.ContainsFunc(p.Sources, func(s Source) bool { return s.details })
}

// passedRows returns two variants of the row type of a statement. In all, each column that is only passed on has the
// type in the schema of its source. In nested, only the columns of jsonb have that, for which SQL knows no structure.
func (b *sinkBinder) passedRows(q *sql.Query) (all, nested *codecs.Type) {
	all, nested = sqlRow(q), sqlRow(q)
	for i, t := range q.PassedTypes(b.schemaType) {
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

// withTextTimes returns the type of a time, or of an array of times, as SQL writes it.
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

// schemaType implements logical.SchemaTypes. A column that is declared with another type has converted values, and
// gets nil.
func (b *sinkBinder) schemaType(table *sql.Table, column *sql.Column) *codecs.Type {
	d, path := b.spec.Statement.Tables.Definition(table), column.Path
	if len(path.Steps()) == 0 {
		path = codecs.MemberPath(column.Name)
	}
	if d == nil {
		return nil
	}
	var t *codecs.Type // nil after an error
	for _, s := range b.described {
		if s.sqlTable == d && s.Format != nil && !s.Debezium {
			t, _ = s.Format.TypeAt(path)
		}
	}
	if t == nil || !column.Type.Is(sqltype.JSONB) && sqltype.FromCodec(t).Plain() != column.Type.Plain() {
		return nil
	}
	return t
}
