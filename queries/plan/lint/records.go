package lint

import (
	"context"
	"slices"

	"leat/log"
	"leat/queries/plan/rowformat"
	"leat/queries/plan/sample"
	"leat/queries/plan/sourcebind"
	"leat/queries/spec"
	"leat/queries/spec/lower"
)

func (l *Linter) reader() sample.Reader { return sample.Reader{Topics: l.Topics, Records: l.Records} }

// sampled describes source i of stage q for package sample. It returns nil if the source reads other stages.
func (l *Linter) sampled(q *lower.Query, i int) *sample.Source {
	from, _ := q.Inputs[i].From.(*sourcebind.Source)
	if from == nil {
		return nil
	}
	s := l.Sources[from.Index].Sampled()
	s.Query, s.Table = l.subject(), l.Sources[from.Index].SQLTable
	s.Ambiguities, s.Copied = q.Inputs[i].Ambiguities, q.Inputs[i].Copied
	// Whole output records come from the first source. If their fields are known, package sinkbind has checked the names.
	for k := 0; k < len(l.Sinks) && q == l.Query && i == 0 && q.Rows.Members == nil; k++ {
		for _, n := range l.Sinks[k].Needs {
			if !slices.Contains(q.Rows.Added(), n.Value.Str) {
				s.Needs = append(s.Needs, sample.Need{Member: n.Value.Str, Option: sinkOptionOf(n)})
				s.Members = rowformat.ColumnNames(l.Row)
			}
		}
	}
	return s
}

// sinkOptionOf returns the name of the option in "sink" that contains n.
func sinkOptionOf(n *spec.Node) string {
	for n.Parent.Parent.Parent != nil {
		n = n.Parent
	}
	return n.Name
}

// sampledTopics returns the sources of a stage that read a topic directly. A topic that several sources share is
// returned only for the first of them, so that it is sampled once.
func (l *Linter) sampledTopics(q *lower.Query) (list []*sample.Source) {
	topics := l.Query.Topics()
	for i := range q.Sources {
		if s := &q.Sources[i]; s.Writer == nil && slices.Contains(topics, s) {
			list = append(list, l.sampled(q, i))
		}
	}
	return list
}

// CheckNewQuery warns where a new query does not seem to match the records of its topics. Without Records, it checks
// only the kinds of the topics.
func (l *Linter) CheckNewQuery(ctx context.Context) (warnings spec.Warnings) {
	for _, q := range l.Query.All {
		if text := q.ChangeStreamWarning(); text != "" && !slices.Contains(warnings, text) {
			warnings = append(warnings, text)
		}
		if l.Records == nil {
			continue
		}
		var changes spec.Warnings
		for _, topic := range l.sampledTopics(q) {
			warnings = append(warnings, topic.Mistakes(ctx, l.reader())...)
			changes = append(changes, topic.Changes(ctx, l.reader(), true)...)
		}
		warnings = append(warnings, changes...)
	}
	if l.Records == nil {
		return warnings
	}
	values, _ := l.checkValueKinds(ctx, l.reader().Last, true)
	return slices.Concat(warnings, values, gapWarnings(l.tableGaps(ctx, l.reader().Outer, true)))
}

// CheckRunningQuery returns the warnings that come and go as the topics grow. These are the TableGaps, and warnings
// about the newest change events in envelopes, for example about a renamed column.
func (l *Linter) CheckRunningQuery(ctx context.Context) (warnings spec.Warnings) {
	for _, q := range l.Query.All {
		for _, topic := range l.sampledTopics(q) {
			warnings = append(warnings, topic.Changes(ctx, l.reader(), false)...)
		}
	}
	return append(warnings, gapWarnings(l.TableGaps(ctx))...)
}

// CheckRecords returns warnings about names, values and times that the query expects and the given records do not have.
func (l *Linter) CheckRecords(ctx context.Context, given func(topic string) []log.Record) (warnings spec.Warnings) {
	records := func(topic string) (values [][]byte) {
		for _, r := range given(topic) {
			values = append(values, r.Value)
		}
		return values
	}
	for _, q := range l.Query.All {
		for _, topic := range l.sampledTopics(q) {
			warnings = append(warnings, topic.Names(ctx, records)...)
		}
	}
	values, _ := l.checkValueKinds(ctx, records, false)
	withoutRecords := *l // adds only the warnings that follow from the spec
	withoutRecords.Records = nil
	return slices.Concat(warnings, values, gapWarnings(l.tableGaps(ctx, given, true)), withoutRecords.CheckNewQuery(ctx))
}

// ExpectsKinds reports whether CheckValueKinds can return warnings.
func (l *Linter) ExpectsKinds() bool {
	expects := func(q *lower.Query) bool { return q.Join != nil || q.Expected.ArrayCalls != nil }
	return slices.ContainsFunc(l.Query.All, expects)
}

// CheckValueKinds warns about unexpected kinds of values in the newest records. Unless settled is true, later records
// may change the warnings. It needs Topics and Records.
func (l *Linter) CheckValueKinds(ctx context.Context) (warnings spec.Warnings, settled bool) {
	return l.checkValueKinds(ctx, l.reader().Last, false)
}

// checkValueKinds calls sample.Values.Notice for every stage.
func (l *Linter) checkValueKinds(
	ctx context.Context, records func(topic string) [][]byte, isNew bool,
) (warnings spec.Warnings, settled bool) {
	settled = true
	for _, q := range l.Query.All {
		v := q.Expected
		for i := range q.Inputs {
			v.Sources = append(v.Sources, l.sampled(q, i))
		}
		more, done := v.Notice(ctx, records, isNew)
		warnings, settled = append(warnings, more...), settled && done
	}
	return warnings, settled
}
