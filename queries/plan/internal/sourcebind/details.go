package sourcebind

import "leat/codecs"

// sourceFormat resolves the format of a source. Some formats provide extra information about values (codecs.Detail),
// such as sub-millisecond precision. sourceFormat sets q.Details if the format provides it and the sink can store it.
func (b *Binding) sourceFormat(q *codecs.FormatSpec, s *topicSource) (codecs.Format, error) {
	allowed := (b.Details.Records || b.Details.Columns) && !s.Debezium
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
