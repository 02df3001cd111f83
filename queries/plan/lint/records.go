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
	// A query that outputs whole records takes them from its first source, so that source must have the fields that the
	// sinks' options name. If the output fields are known, package sinkbind has already checked the names.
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

// CheckNewQuery warns where a new query does not seem to match the records of its topics. If l.Records is nil, it only
// checks that each topic is read in a way that suits its kind.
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

// CheckRunningQuery returns the warnings that can appear or disappear as records arrive. They cover the joins that
// TableGaps finds, and problems in the newest change data capture events, such as a renamed column.
func (l *Linter) CheckRunningQuery(ctx context.Context) (warnings spec.Warnings) {
	for _, q := range l.Query.All {
		for _, topic := range l.sampledTopics(q) {
			warnings = append(warnings, topic.Changes(ctx, l.reader(), false)...)
		}
	}
	return append(warnings, gapWarnings(l.TableGaps(ctx))...)
}

// CheckRecords checks the query against the records that the function given returns for each topic. It warns if they
// lack the field names, kinds of values or event times that the query expects.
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
	withoutRecords := *l // this copy adds only the warnings that need no records
	withoutRecords.Records = nil
	return slices.Concat(warnings, values, gapWarnings(l.tableGaps(ctx, given, true)), withoutRecords.CheckNewQuery(ctx))
}

// ExpectsKinds reports whether CheckValueKinds can return warnings.
func (l *Linter) ExpectsKinds() bool {
	expects := func(q *lower.Query) bool { return q.Join != nil || q.Expected.ArrayCalls != nil }
	return slices.ContainsFunc(l.Query.All, expects)
}

// CheckValueKinds warns if values in the newest records are of a different kind (string, number, array and so on) than
// the query expects. settled is true if later records cannot lead to further warnings. l.Topics and l.Records must be
// set.
func (l *Linter) CheckValueKinds(ctx context.Context) (warnings spec.Warnings, settled bool) {
	return l.checkValueKinds(ctx, l.reader().Last, false)
}

// checkValueKinds is like CheckValueKinds, but checks the given records. If isNew is set, it adds the warnings for a
// new query that need no records.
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
