package plan

import (
	"cmp"
	"context"
	"slices"

	"leat/codecs"
	"leat/codecs/debezium"
	"leat/log"
	"leat/queries/sample"
	"leat/queries/spec"
)

// The functions in this file tell package sample what a plan expects of its records.

func (n Names) reader() sample.Reader { return sample.Reader{Topics: n.Topics, Records: n.Records} }

// sampled describes how the records of a source are decoded.
func (s *source) sampled() *sample.Source {
	from := &Source{Format: s.format, Debezium: s.debezium, Options: s.options}
	return &sample.Source{
		Format: s.format, Envelope: s.debezium, Options: s.options, Topic: s.topic.Name, Paths: s.paths,
		EventTime: s.eventTime, Decode: from.decode,
		Converter: func(paths []codecs.Path) *debezium.Decoder {
			return debezium.NewTyped(paths, *cmp.Or(s.options, &debezium.Options{}), from.envelopeDecoder)
		},
	}
}

// sampled describes source i, which reads a topic or another query.
func (b *bound) sampled(i int) *sample.Source {
	s := b.sources[i].sampled()
	s.Topic, s.Unit = b.Spec.Sources[i].Topic, b.Spec.Sources[i].Instants.Unit
	for _, d := range b.ambiguous[i] {
		s.Ambiguities = append(s.Ambiguities, sample.Ambiguity{Ambiguity: d, InRecord: b.inRecord(d.Field)})
	}
	for _, o := range b.selects {
		if _, is := o.Expr.IsField(); is && len(o.Expr.Field().Steps()) > 0 {
			s.Copied = append(s.Copied, b.inRecord(o.Expr.Field()))
		}
	}
	// Whole records are those of the first source. If the members are known, checkNeeds has refused other names.
	for k := 0; k < len(b.sinks) && i == 0 && b.Spec.Rows.Members == nil; k++ {
		for _, n := range b.sinks[k].Needs {
			if !slices.ContainsFunc(b.Spec.Added, func(m spec.Field) bool { return m.Text == n.Value.Str }) {
				s.Needs, s.Members = append(s.Needs, sample.Need{Member: n.Value.Str, Option: needing(n)}), columnNames(b.row)
			}
		}
	}
	return s
}

// needing returns the name of the member of "sink" that contains a node.
func needing(n *spec.Node) string {
	for n.Parent.Parent.Parent != nil {
		n = n.Parent
	}
	return n.Name
}

// sampledTopics describes the sources of a stage that read topics, and not stages or other queries.
func (b *bound) sampledTopics() (list []*sample.Source) {
	for i := range b.sources {
		if b.sources[i].stages == nil && b.Spec.Writer() == nil {
			list = append(list, b.sampled(i))
		}
	}
	return list
}

// NoticeMistakes returns the warnings about a new query that does not seem to fit what its topics have. Without
// n.Records, they follow from the kinds of the topics alone.
func (n Names) NoticeMistakes(ctx context.Context, p *Plan) (warnings spec.Warnings) {
	for _, s := range p.stages {
		if text := s.bound.Spec.ChangeStreamWarning(); text != "" && !slices.Contains(warnings, text) {
			warnings = append(warnings, text)
		}
		if n.Records == nil {
			continue
		}
		var changes spec.Warnings
		for _, topic := range s.bound.sampledTopics() {
			warnings = append(warnings, topic.Mistakes(ctx, n.reader())...)
			changes = append(changes, topic.Changes(ctx, n.reader(), true)...)
		}
		warnings = append(warnings, changes...)
	}
	if n.Records == nil {
		return warnings
	}
	values, _ := p.noticeValues(ctx, n.reader().Last, true)
	return slices.Concat(warnings, values, gapWarnings(p.tableGaps(ctx, n.reader().Outer, true)))
}

// NoticeChanges returns the warnings about a running query that come and go as its topics grow: its TableGaps, and
// those about the newest changes of the sources with an envelope, such as a column that has been renamed.
func (n Names) NoticeChanges(ctx context.Context, p *Plan) (warnings spec.Warnings) {
	for _, s := range p.stages {
		for _, topic := range s.bound.sampledTopics() {
			warnings = append(warnings, topic.Changes(ctx, n.reader(), false)...)
		}
	}
	return append(warnings, gapWarnings(n.TableGaps(ctx, p))...)
}

// NoticeNames returns warnings about names, values and times that the query expects and the given records do not have.
func (p *Plan) NoticeNames(ctx context.Context, given func(topic string) []log.Record) (warnings spec.Warnings) {
	records := func(topic string) (values [][]byte) {
		for _, r := range given(topic) {
			values = append(values, r.Value)
		}
		return values
	}
	for _, s := range p.stages {
		for _, topic := range s.bound.sampledTopics() {
			warnings = append(warnings, topic.Names(ctx, records)...)
		}
	}
	values, _ := p.noticeValues(ctx, records, false)
	// Without Records, this only adds what the spec shows.
	return slices.Concat(warnings, values, gapWarnings(p.tableGaps(ctx, given, true)), Names{}.NoticeMistakes(ctx, p))
}

// ExpectsKinds reports whether NoticeValues can have warnings.
func (p *Plan) ExpectsKinds() bool {
	return slices.ContainsFunc(p.stages, func(s *stage) bool { return s.bound.join != nil || s.bound.arrayCalls != nil })
}

// NoticeValues returns warnings about the kinds of values in the last records of the sources. Later records may change
// them, unless settled is true. n needs Topics and Records.
func (n Names) NoticeValues(ctx context.Context, p *Plan) (warnings spec.Warnings, settled bool) {
	return p.noticeValues(ctx, n.reader().Last, false)
}

// noticeValues is sample.Values.Notice for all stages.
func (p *Plan) noticeValues(
	ctx context.Context, records func(topic string) [][]byte, isNew bool,
) (warnings spec.Warnings, settled bool) {
	settled = true
	for _, s := range p.stages {
		b := s.bound
		v := sample.Values{Keys: b.comparedKeys(), ArrayCalls: b.arrayCalls, Equalities: b.equalities}
		for i := range b.sources {
			if v.Sources = append(v.Sources, nil); b.sources[i].stages == nil {
				v.Sources[i] = b.sampled(i)
			}
		}
		more, done := v.Notice(ctx, records, isNew)
		warnings, settled = append(warnings, more...), settled && done
	}
	return warnings, settled
}
