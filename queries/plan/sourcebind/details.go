package sourcebind

import (
	"slices"

	"leat/codecs"
	"leat/queries/plan/relation"
)

// sourceFormat resolves the format of a source. It sets q.Details if the sink can use details that this format has.
func (b *Binding) sourceFormat(q *codecs.FormatSpec, s *topicSource) (codecs.Format, error) {
	allowed := (b.Details.Records || b.Details.Columns) && !s.Debezium && b.allowsDetails()
	q.Details = allowed && b.Details.Records
	f, err := b.Formats.Source(b.ctx, *q)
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
	return b.Formats.Source(b.ctx, *q)
}

// allowsDetails reports whether values may carry a codecs.Detail. They may not if release 0.6 could have to read the
// state of the query.
func (b *Binding) allowsDetails() bool {
	q := b.parsed
	return !b.Records06 || !q.HasStages() && !q.Rows.OverTables() && !slices.ContainsFunc(q.Rows.Chain(), mayHaveState)
}

func mayHaveState(n *relation.Node) bool {
	switch n.Op.(type) {
	case relation.Scan, relation.Source, relation.Unnest, relation.Filter, relation.Project, relation.Stage:
		return false
	}
	return true
}
