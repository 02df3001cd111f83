package plan

import (
	"context"
	"slices"

	"leat/log"
	"leat/queries/plan/rowformat"
	"leat/queries/plan/sample"
	"leat/queries/plan/sourcebind"
	"leat/queries/spec"
)

// The functions in this file tell package sample what a plan expects of its records.

func (n Names) reader() sample.Reader { return sample.Reader{Topics: n.Topics, Records: n.Records} }

// sampled describes source i of a stage; nil if it reads other stages.
func (p *Plan) sampled(q *Query, i int) *sample.Source {
	from, _ := q.Inputs[i].From.(*sourcebind.Source)
	if from == nil {
		return nil
	}
	s := p.Sources[from.Index].Sampled()
	s.Query, s.Table = p.Subject(), p.Sources[from.Index].SQLTable
	s.Ambiguities, s.Copied = q.Inputs[i].Ambiguities, q.Inputs[i].Copied
	// Whole records are those of the first source. If the members are known, checkNeeds has refused other names.
	for k := 0; k < len(p.Sinks) && q == p.query && i == 0 && q.Rows.Members == nil; k++ {
		for _, n := range p.Sinks[k].Needs {
			if !slices.Contains(q.Rows.Added(), n.Value.Str) {
				s.Needs = append(s.Needs, sample.Need{Member: n.Value.Str, Option: needing(n)})
				s.Members = rowformat.ColumnNames(p.Row)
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

// sampledTopics returns the sources of a stage that read a topic directly. A topic that several sources share is
// returned only for the first of them, so that it is sampled once.
func (p *Plan) sampledTopics(q *Query) (list []*sample.Source) {
	topics := p.query.Topics()
	for i := range q.Sources {
		if s := &q.Sources[i]; s.Writer == nil && slices.Contains(topics, s) {
			list = append(list, p.sampled(q, i))
		}
	}
	return list
}

// NoticeMistakes returns the warnings about a new query that does not seem to fit what its topics have. Without
// n.Records, they follow from the kinds of the topics alone.
func (n Names) NoticeMistakes(ctx context.Context, p *Plan) (warnings spec.Warnings) {
	for _, q := range p.query.All {
		if text := q.ChangeStreamWarning(); text != "" && !slices.Contains(warnings, text) {
			warnings = append(warnings, text)
		}
		if n.Records == nil {
			continue
		}
		var changes spec.Warnings
		for _, topic := range p.sampledTopics(q) {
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
	for _, q := range p.query.All {
		for _, topic := range p.sampledTopics(q) {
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
	for _, q := range p.query.All {
		for _, topic := range p.sampledTopics(q) {
			warnings = append(warnings, topic.Names(ctx, records)...)
		}
	}
	values, _ := p.noticeValues(ctx, records, false)
	// Without Records, this only adds what the spec shows.
	return slices.Concat(warnings, values, gapWarnings(p.tableGaps(ctx, given, true)), Names{}.NoticeMistakes(ctx, p))
}

// ExpectsKinds reports whether NoticeValues can have warnings.
func (p *Plan) ExpectsKinds() bool {
	return slices.ContainsFunc(p.query.All, func(q *Query) bool { return q.Join != nil || q.Expected.ArrayCalls != nil })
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
	for _, q := range p.query.All {
		v := q.Expected
		for i := range q.Inputs {
			v.Sources = append(v.Sources, p.sampled(q, i))
		}
		more, done := v.Notice(ctx, records, isNew)
		warnings, settled = append(warnings, more...), settled && done
	}
	return warnings, settled
}
