package sourcebind

import (
	"slices"

	"leat/codecs"
	"leat/queries/plan/relation"
)

// sourceFormat returns the format of a source. It sets q.Details if the sink has a use for them.
func (c *Binding) sourceFormat(q *codecs.FormatSpec, s *topicSource) (codecs.Format, error) {
	allowed := (c.Details.Records || c.Details.Columns) && !s.Debezium && c.allowsDetails()
	q.Details = allowed && c.Details.Records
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
func (c *Binding) allowsDetails() bool {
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
