package plan

import (
	"slices"

	"leat/codecs"
	"leat/codecs/temporal"
	"leat/queries/plan/relation"
	"leat/queries/spec"
	"leat/queries/sql"
	"leat/queries/sql/sqltype"
)

// detailUse says whether the results go to Avro or Protobuf records, which use every codecs.Detail, or to columns,
// which use those of times and floats.
func (c *catalog) detailUse() (records, columns bool) {
	q := c.parsed
	if q.Flawed || q.Sink == nil {
		return false, c.Details && !q.Flawed
	}
	to, _ := c.SinkKinds.Read(&spec.Reader{Reporter: q.Reporter()}, q.Sink) // bindSinks reports its problems
	return to.Format.Name != "", c.Details || to.Columns || to.Parquet
}

// sourceFormat returns the format of a source. It sets q.Details if the sink has a use for them.
func (c *catalog) sourceFormat(q *codecs.FormatSpec, s *topicSource) (codecs.Format, error) {
	records, columns := c.detailUse()
	allowed := (records || columns) && !s.Debezium && c.allowsDetails()
	q.Details = allowed && records
	f, err := c.Formats.Source(c.ctx, *q)
	if err != nil || f == nil || !allowed || q.Details {
		return f, err
	}
	row, _ := f.TypeAt(codecs.Path{}) // nil after an error
	q.Details = row.Contains(func(t *codecs.Type) bool {
		return t.IsFineTime() || t.Kinds.Values() == codecs.Kinds(codecs.Float)
	})
	if !q.Details {
		return f, nil
	}
	return c.Formats.Source(c.ctx, *q)
}

// allowsDetails is false if release 0.6 may have to read the state of the query.
func (c *catalog) allowsDetails() bool {
	q := c.parsed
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

// annotatedRow is like rowTypeOf. The columns that a statement passes on have the annotations of their sources.
func (b *sinkBinder) annotatedRow() *codecs.Type {
	row := rowTypeOf(b.spec)
	if b.spec.Statement == nil {
		return row
	}
	for i, from := range b.spec.Statement.Query.PassedTypes(b.schemaType) {
		for to := row.Fields[i].Type; to != nil && from != nil; to, from = to.Items, from.Items {
			if to.Logical != codecs.LogicalJSON && to.Enum == nil {
				to.Annotation = from.Annotation
			}
		}
	}
	return row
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
