package sourcebind

import (
	"slices"

	"leat/codecs"
	"leat/queries/spec"
)

// sourceFormat resolves the format of a source. It sets q.Details if the sink can store a codecs.Detail of the records,
// or if these have times with more digits than milliseconds, which the query itself needs.
func (b *Binding) sourceFormat(q *codecs.FormatSpec, s *topicSource) (codecs.Format, error) {
	q.Details = b.Details.Records && !s.Debezium
	f, err := b.Formats.Source(b.ctx, *q)
	if err != nil || f == nil || s.Debezium || q.Details {
		return f, err
	}
	comparesDigits := !slices.ContainsFunc(b.topics, hasRoundedTimes)
	row, _ := f.TypeAt(codecs.Path{}) // if TypeAt fails, row is nil and contains no types
	q.Details = row.Contains(func(t *codecs.Type) bool {
		return t.IsFineTime() && (comparesDigits || b.Details.Columns) ||
			b.Details.Columns && t.Kinds.Values() == codecs.Kinds(codecs.Float)
	})
	if !q.Details {
		return f, nil
	}
	return b.Formats.Source(b.ctx, *q)
}

// hasRoundedTimes reports whether a source reads results in which times have lost their microseconds. They only equal
// those of the records if these lose them too.
func hasRoundedTimes(s *spec.Source) bool {
	w := s.Writer
	isRounded := func(f codecs.TypeField) bool {
		return !w.HasInKey(f.Name) && f.Type.Contains((*codecs.Type).IsFineTime)
	}
	return w != nil && !w.HasSQL && !w.HasFractions && w.Row != nil && slices.ContainsFunc(w.Row.Fields, isRounded)
}
