package sourcebind

import (
	"cmp"
	"time"

	"leat/codecs"
	"leat/codecs/debezium"
	"leat/queries/expr"
	"leat/queries/plan/sample"
	"leat/queries/spec"
)

// envelopeOptions returns the options for converting the column values in a source's change data capture events. It
// returns nil if the source has no such events.
func (b *Binding) envelopeOptions(s *spec.Source) *debezium.Options {
	if s.Envelope == "" {
		return nil
	}
	o := &debezium.Options{Flat: s.Envelope == spec.EnvelopeConnect, Stream: s.Table == nil}
	// If the query's text names a MongoDB type wrapper, as in _id["$oid"], the decoder must not unwrap such values.
	b.parsed.At.Texts(func(text string) { o.Kept |= debezium.WrappersIn(text) })
	return o
}

// bindEnvelope sets the types that expressions see for the rows in a change data capture envelope. The format of s must
// be resolved already. inLastStage is true if the query's last stage reads s.
func (b *Binding) bindEnvelope(s *topicSource, inLastStage bool) {
	if !s.Debezium {
		return
	}
	fields := &s.fields
	fields.Zone = cmp.Or(fields.Zone, time.UTC)
	fields.Envelope = &expr.Changes{Direct: true, Zone: fields.Zone}
	if s.Format != nil {
		if record, err := s.Format.TypeAt(codecs.Path{}); err == nil {
			s.Options.Pinned = s.Options.RowOf(record)
		}
	}
	if pinned := s.Options.Pinned; pinned != nil {
		fields.Row, fields.Envelope.Milliseconds = s.Options.Converted(pinned), debezium.HasAvroTimes(pinned)
	}
	if b.withoutRowTypes && inLastStage {
		fields.Row = nil
	} else if b.PresentTypes && s.Info.Name != "" {
		sampled, _ := s.Sampled().RowType(b.ctx, sample.NewReader(b.ctx, b.Topics, b.Records))
		fields.Row = cmp.Or(sampled, fields.Row)
	}
	b.hasRowTypes = b.hasRowTypes || inLastStage && fields.Row != nil
	s.FormatID += " in debezium " + s.Options.String()
	if s.spec.EventTime != nil {
		s.Instants = envelopeInstants(s.Instants)
	}
}

// envelopeInstants adjusts the event time format of a source that reads change data capture events. Times without a
// zone are in UTC, unless the spec names another zone. If the spec states a unit, the event time is a Unix timestamp in
// that unit, and the zone is always UTC.
func envelopeInstants(written codecs.Instants) codecs.Instants {
	if written.Zone == nil || written.Unit != codecs.UnstatedUnit {
		written.Zone = time.UTC
	}
	return written
}
