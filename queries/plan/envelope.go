package plan

import (
	"cmp"
	"context"
	"slices"
	"time"

	"leat/codecs"
	"leat/codecs/debezium"
	"leat/queries/expr"
	"leat/queries/spec"
)

// envelopeOptions returns how the values of source i are converted, nil if it has no envelope or if the query keeps the
// meaning that it had in release 0.3.
func (b *binder) envelopeOptions(i int) *debezium.Options {
	s := &b.spec.Sources[i]
	knownTo03 := s.Table != nil && s.Envelope == spec.EnvelopeDebezium && s.At.Member("envelope") == nil
	if s.Envelope == "" || knownTo03 && b.bound.dialect != CurrentDialect {
		return nil
	}
	o := &debezium.Options{Flat: s.Envelope == spec.EnvelopeConnect, Stream: s.Table == nil}
	// A query that reads _id["$oid"] converts such values itself.
	b.query.At.Texts(func(text string) { o.Kept |= debezium.WrappersIn(text) })
	return o
}

// envelope tells expressions what is known of the converted values of source i, whose format has been resolved.
func (b *binder) envelope(ctx context.Context, n Names, i int) {
	s, fields := &b.bound.sources[i], &b.sources[i]
	if s.options == nil {
		return
	}
	fields.Zone = cmp.Or(fields.Zone, time.UTC)
	fields.Envelope = &expr.Changes{Direct: true, Zone: fields.Zone}
	if s.format != nil {
		if record, err := s.format.TypeAt(codecs.Path{}); err == nil {
			s.options.Pinned = s.options.RowOf(record)
		}
	}
	if pinned := s.options.Pinned; pinned != nil {
		fields.Row, fields.Envelope.Milliseconds = s.options.Converted(pinned), debezium.HasAvroTimes(pinned)
	}
	if n.withoutRowTypes && b.spec == b.query {
		fields.Row = nil
	} else if n.PresentTypes && s.topic.Name != "" {
		fields.Row = cmp.Or(s.sampled().RowType(ctx, n.reader()), fields.Row)
	}
}

// convertAlike reports whether two sources convert the same values. Otherwise the keys in a state would not match.
func convertAlike(a, b Source) bool {
	none := &debezium.Options{}
	return cmp.Or(a.Options, none).Kept == cmp.Or(b.Options, none).Kept
}

// rowTypeWithoutEnvelopes returns the type that the output rows have if nothing is known of the rows in envelopes; nil
// if nothing is known of them anyway.
func (b *binder) rowTypeWithoutEnvelopes(ctx context.Context, n Names) *codecs.Type {
	if !slices.ContainsFunc(b.sources, func(f expr.Fields) bool { return f.Row != nil }) {
		return nil
	}
	n.withoutRowTypes = true
	report := b.query.Reporter()
	if again := bindStages(ctx, b.query, report, n); report.Found() == 0 {
		return again[len(again)-1].rowType()
	}
	return nil
}

// changeFilters makes the streams with an envelope drop the records that are not changes of rows, such as heartbeats.
// It is called when all fields that the query reads are known.
func (b *binder) changeFilters() {
	for i := range b.bound.sources {
		s := &b.bound.sources[i]
		if s.options == nil || !s.options.Stream {
			continue
		}
		f := &changeFilter{about: "inserted and updated rows"}
		operations := `["c", "r", "u"]`
		if b.keepsDeletions(i) {
			f.about, operations = "all changes", `["c", "r", "u", "d", "t"]`
		}
		var err error
		if f.condition, err = expr.Parse("operation() in "+operations, &b.sources[i]); err != nil {
			b.Invalid(b.spec.Sources[i].At, "%v", err)
			continue
		}
		s.steps = slices.Insert(s.steps, 0, step(f))
	}
}

// keepsDeletions reports whether the deletions in the stream of source i are rows. They are if the query can tell them
// from the other changes.
func (b *binder) keepsDeletions(i int) bool {
	return slices.ContainsFunc(b.sources[i].Paths, debezium.Op.Equal)
}

// changeFilter is the step that keeps some kinds of changes.
type changeFilter struct {
	filter
	about string
}

func (f *changeFilter) nodes(*stage) []planNode {
	return []planNode{{ID: "envelope", Kind: "filter", Text: f.about}}
}

// eventTimes returns the format of the event times of a source with an envelope. A date or timestamp without a time
// zone is in UTC unless the source names another zone. A spec with a unit reads the number that was sent, which counts
// from 1970 in UTC.
func eventTimes(written codecs.Instants) codecs.Instants {
	if written.Zone == nil || written.Unit != codecs.UnstatedUnit {
		written.Zone = time.UTC
	}
	return written
}
