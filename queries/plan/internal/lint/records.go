package lint

import (
	"context"
	"slices"

	"leat/codecs/formats"
	"leat/log"
	"leat/queries/plan/internal/rowformat"
	"leat/queries/plan/internal/sourcebind"
	"leat/queries/plan/sample"
	"leat/queries/spec"
	"leat/queries/spec/lower"
)

func (l *Linter) reader(ctx context.Context) sample.Reader {
	return sample.NewReader(ctx, l.Topics, l.Records)
}

// sampled returns the i-th source of stage q as a sample.Source, which can check sample records against the query. It
// returns nil if the source reads other stages instead of a topic.
func (l *Linter) sampled(q *lower.Query, i int) *sample.Source {
	from, _ := q.Inputs[i].From.(*sourcebind.Source)
	if from == nil {
		return nil
	}
	s := l.Sources[from.Index].Sampled()
	s.Query, s.Table = l.Query.Subject(), l.Sources[from.Index].SQLTable
	s.Ambiguities, s.Copied = q.Inputs[i].Ambiguities, q.Inputs[i].Copied
	// Sink options can refer to output fields by name. If the output fields are known, package sinkbind has checked
	// those names. Otherwise the query passes on the records of its first source, so look for the fields in that
	// source.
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

// sinkOptionOf returns the name of the sink option (a field of the spec's "sink" object) that contains node n.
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

// CheckNewQuery warns about likely mismatches between a new query and the records of its topics. It also warns if the
// query treats a table's change events as the table's rows. If l.Records is nil, only this second check runs.
func (l *Linter) CheckNewQuery(ctx context.Context) (warnings spec.Warnings) {
	ctx = formats.Optional(ctx)
	for _, q := range l.Query.All {
		if text := q.ChangeStreamWarning(); text != "" && !slices.Contains(warnings, text) {
			warnings = append(warnings, text)
		}
		if l.Records == nil {
			continue
		}
		var changes spec.Warnings
		for _, topic := range l.sampledTopics(q) {
			warnings = append(warnings, topic.Mistakes(ctx, l.reader(ctx))...)
			changes = append(changes, topic.Changes(ctx, l.reader(ctx), true)...)
		}
		warnings = append(warnings, changes...)
	}
	if l.Records == nil {
		return warnings
	}
	values, _ := l.checkValueKinds(ctx, l.reader(ctx).Last, true)
	values = append(values, l.overlaps(ctx, l.reader(ctx).Last)...)
	return slices.Concat(warnings, values, gapWarnings(l.tableGaps(ctx, l.reader(ctx).Outer, true)))
}

// CheckMasks returns an error if the newest records show that a mask is misspelt, and its place in the spec. l.Records
// must be set.
func (l *Linter) CheckMasks(ctx context.Context) (*spec.Node, error) {
	ctx = formats.Optional(ctx)
	for _, q := range l.Query.All {
		for i, in := range q.Inputs {
			if in.Masks == nil || q.Sources[i].Writer != nil || l.sampled(q, i) == nil {
				continue
			}
			if at, err := l.sampled(q, i).CheckMasks(ctx, l.reader(ctx), in.Masks); err != nil {
				return at, err
			}
		}
	}
	return nil, nil
}

// CheckRunningQuery returns the warnings that can appear or disappear as records arrive. It warns about stream-table
// joins whose table has no valid rows at the stream's event times. It also warns about problems in the newest change
// data capture events, such as a renamed column.
func (l *Linter) CheckRunningQuery(ctx context.Context) (warnings spec.Warnings) {
	ctx = formats.Optional(ctx)
	for _, q := range l.Query.All {
		for _, topic := range l.sampledTopics(q) {
			warnings = append(warnings, topic.Changes(ctx, l.reader(ctx), false)...)
		}
	}
	return append(warnings, gapWarnings(l.TableGaps(ctx))...)
}

// CheckRecords checks the query against the records that recordsOf returns for each topic. It warns if those records
// lack the field names, value types or event times that the query expects.
func (l *Linter) CheckRecords(ctx context.Context, recordsOf func(topic string) []log.Record) (warnings spec.Warnings) {
	records := func(topic string) (values [][]byte) {
		for _, r := range recordsOf(topic) {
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
	values = append(values, l.overlaps(ctx, records)...)
	// With Records set to nil, CheckNewQuery runs only the checks that read no records.
	withoutRecords := *l
	withoutRecords.Records = nil
	return slices.Concat(warnings, values, gapWarnings(l.tableGaps(ctx, recordsOf, true)),
		withoutRecords.CheckNewQuery(ctx))
}

// overlaps returns the warnings of Stage.Overlaps for all stages.
func (l *Linter) overlaps(ctx context.Context, records func(topic string) [][]byte) (warnings spec.Warnings) {
	for _, s := range l.Stages {
		if s.Overlaps != nil {
			warnings = append(warnings, s.Overlaps(ctx, records)...)
		}
	}
	return warnings
}

// ExpectsKinds reports whether the query has a join or an array function. Only then does it expect values of certain
// types, so that CheckValueKinds has something to check.
func (l *Linter) ExpectsKinds() bool {
	expects := func(q *lower.Query) bool { return q.Join != nil || q.Expected.ArrayCalls != nil }
	return slices.ContainsFunc(l.Query.All, expects)
}

// CheckValueKinds warns if values in the newest records are of a different kind (string, number, array and so on) than
// the query expects. settled is true if later records cannot lead to further warnings. l.Topics and l.Records must be
// set.
func (l *Linter) CheckValueKinds(ctx context.Context) (warnings spec.Warnings, settled bool) {
	return l.checkValueKinds(ctx, l.reader(ctx).Last, false)
}

// UnequalKeys describes the keys of joins whose types are never equal, by the schemas or by the newest records.
// l.Topics and l.Records must be set.
func (l *Linter) UnequalKeys(ctx context.Context) (warnings spec.Warnings) {
	for _, q := range l.Query.All {
		v := l.values(q)
		v.Expected = lower.Expected{Keys: q.Expected.Keys}
		sampled, _ := v.Notice(ctx, l.reader(ctx).Last, false)
		warnings = slices.Concat(warnings, q.Unequal, sampled)
	}
	return warnings
}

// values returns what stage q expects of the values in its sources.
func (l *Linter) values(q *lower.Query) *sample.Values {
	v := &sample.Values{Expected: q.Expected}
	for i := range q.Inputs {
		v.Sources = append(v.Sources, l.sampled(q, i))
	}
	return v
}

// checkValueKinds warns if values in the given records do not have the types that the query expects. If isNew is set,
// the query is new, and checkValueKinds also runs the static checks, which need no records.
func (l *Linter) checkValueKinds(
	ctx context.Context, records func(topic string) [][]byte, isNew bool,
) (warnings spec.Warnings, settled bool) {
	settled = true
	for _, q := range l.Query.All {
		more, done := l.values(q).Notice(ctx, records, isNew)
		warnings, settled = append(warnings, more...), settled && done
	}
	return warnings, settled
}
