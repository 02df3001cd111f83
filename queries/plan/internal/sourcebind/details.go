package sourcebind

import (
	"slices"

	"leat/codecs"
	"leat/queries/relation"
)

// sourceFormat resolves the format of a source. Some formats provide extra information about values (codecs.Detail),
// such as sub-millisecond precision. sourceFormat sets q.Details if the format provides it and the sink can store it.
func (b *Binding) sourceFormat(q *codecs.FormatSpec, s *topicSource) (codecs.Format, error) {
	allowed := (b.Details.Records || b.Details.Columns) && !s.Debezium && b.allowsDetails()
	q.Details = allowed && b.Details.Records
	f, err := b.Formats.Source(b.ctx, *q)
	if err != nil || f == nil || !allowed || q.Details {
		return f, err
	}
	row, _ := f.TypeAt(codecs.Path{}) // if TypeAt fails, row is nil and contains no types
	q.Details = row.Contains(func(t *codecs.Type) bool {
		return t.IsFineTime() || t.Kinds.Values() == codecs.Kinds(codecs.Float)
	})
	if !q.Details {
		return f, nil
	}
	return b.Formats.Source(b.ctx, *q)
}

// allowsDetails reports whether decoded values may carry a codecs.Detail.
func (b *Binding) allowsDetails() bool {
	q := b.parsed
	return !b.Settings.Legacy.NoDetailsInState ||
		!q.HasStages() && !q.Rows.OverTables() && !slices.ContainsFunc(q.Rows.Chain(), mayHaveState)
}

func mayHaveState(n *relation.Node) bool {
	switch n.Op.(type) {
	case relation.Scan, relation.Source, relation.Unnest, relation.Filter, relation.Project, relation.Stage:
		return false
	}
	return true
}
