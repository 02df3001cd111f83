package plan

import (
	"cmp"
	"slices"
	"time"

	"leat/codecs"
	"leat/codecs/debezium"
	"leat/queries/expr"
	"leat/queries/spec"
)

// envelopeOptions returns how the values of a source are converted, nil if it has no envelope or if the query keeps the
// meaning that it had in release 0.3.
func (c *catalog) envelopeOptions(s *spec.Source) *debezium.Options {
	knownTo03 := s.Table != nil && s.Envelope == spec.EnvelopeDebezium && s.At.Member("envelope") == nil
	if s.Envelope == "" || knownTo03 && c.As03() {
		return nil
	}
	o := &debezium.Options{Flat: s.Envelope == spec.EnvelopeConnect, Stream: s.Table == nil}
	// A query that reads _id["$oid"] converts such values itself.
	c.parsed.At.Texts(func(text string) { o.Kept |= debezium.WrappersIn(text) })
	return o
}

// envelope tells expressions what is known of the converted values of a source whose format has been resolved. last
// says that the last stage reads it.
func (c *catalog) envelope(s *topicSource, last bool) {
	if s.Debezium {
		s.FormatID += " in debezium"
	}
	if s.Options == nil {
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
	if c.withoutRowTypes && last {
		fields.Row = nil
	} else if c.PresentTypes && s.topic.Name != "" {
		fields.Row = cmp.Or(s.sampled().RowType(c.ctx, c.reader()), fields.Row)
	}
	c.hasRowTypes = c.hasRowTypes || last && fields.Row != nil
	s.FormatID += " " + s.Options.String()
	if s.spec.EventTime != nil {
		s.Instants = eventTimes(s.Instants)
	}
}

// convertAlike reports whether two sources convert the same values. Otherwise the keys in a state would not match.
func convertAlike(a, b Source) bool {
	none := &debezium.Options{}
	return cmp.Or(a.Options, none).Kept == cmp.Or(b.Options, none).Kept && a.unpacksAny == b.unpacksAny
}

// filterChanges makes a stream with an envelope drop the records that are not changes of rows, such as heartbeats. It
// is called when all fields that the query reads are known. Deletions are rows if the query can tell them from the
// other changes.
func (s *source) filterChanges() {
	if s.from == nil || s.from.Options == nil || !s.from.Options.Stream {
		return
	}
	f, operations := &changeFilter{about: "inserted and updated rows"}, `["c", "r", "u"]`
	if slices.ContainsFunc(s.fields.Paths, debezium.Op.Equal) {
		f.about, operations = "all changes", `["c", "r", "u", "d", "t"]`
	}
	f.condition = s.parse("operation() in " + operations)
	s.steps = slices.Insert(s.steps, 0, step(f))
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
