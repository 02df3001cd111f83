package lint

import (
	"cmp"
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
	s.Ambiguities, s.Copied, s.IsSelect = q.Inputs[i].Ambiguities, q.Inputs[i].Copied, l.IsSelect
	s.Converts = from.Debezium || from.Described != nil || from.Writer != nil
	s.WaitsForTimes = l.Sources[from.Index].Awaited || l.Query.Timed()
	s.MergesTypes = (l.Aggregates || l.Joins) && l.Sources[from.Index].IgnoresRecordTypes()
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

// Mistakes returns the parts of a new query that the given records contradict.
func (l *Linter) Mistakes(ctx context.Context, records func(topic string) [][]byte) []spec.Mistake {
	ctx, records = formats.Optional(ctx), keepingLast(records)
	mistakes, _ := l.checkValueKinds(ctx, records)
	for _, q := range l.Query.All {
		mistakes = append(mistakes, l.values(q).CheckSpellings(ctx, records)...)
		for i := range q.Sources {
			if s := &q.Sources[i]; s.Writer == nil && slices.Contains(l.Query.Topics(), s) {
				for _, text := range l.sampled(q, i).Mistakes(ctx, records) {
					mistakes = append(mistakes, spec.Mistake{At: cmp.Or(l.Query.SQL, s.At), Text: text})
				}
			}
		}
	}
	return mistakes
}

// keepingLast returns a function that reads a topic only once for consecutive calls. The memory of a request has room
// for one sample.
func keepingLast(read func(topic string) [][]byte) func(topic string) [][]byte {
	last, values := "", [][]byte(nil)
	return func(topic string) [][]byte {
		if topic != last {
			last, values = topic, read(topic)
		}
		return values
	}
}

// MistakesInTopics is Mistakes for the last records of the topics. l.Topics and l.Records must be set.
func (l *Linter) MistakesInTopics(ctx context.Context) []spec.Mistake {
	mistakes, q := l.Mistakes(ctx, l.reader(ctx).Last), l.Query
	readsTopic := func(s *Source) bool { return s.Writer == nil && !s.UntilEnd } // a query may complete
	if q.HasEndlessGroups() && !q.Rows.IsTable() && !l.Limited && slices.ContainsFunc(l.Sources, readsTopic) {
		mistakes = append(mistakes, spec.Mistake{At: q.At.Member("emit"),
			Text: `without "ttl" or "until" no group ends, so no row is ever final: remove "emit" to get their changes`})
	}
	return mistakes
}

// CheckNewQuery warns about likely mismatches between a new query and the records of its topics. l.Topics and l.Records
// must be set.
func (l *Linter) CheckNewQuery(ctx context.Context) (warnings spec.Warnings) {
	ctx = formats.Optional(ctx)
	for _, q := range l.Query.All {
		var changes spec.Warnings
		for _, topic := range l.sampledTopics(q) {
			warnings = append(warnings, topic.Warnings(ctx, l.reader(ctx))...)
			changes = append(changes, topic.Changes(ctx, l.reader(ctx))...)
		}
		warnings = append(warnings, changes...)
	}
	gaps := l.tableGaps(ctx, l.reader(ctx).Outer, true)
	return slices.Concat(warnings, l.overlaps(ctx, l.reader(ctx).Last), gapWarnings(gaps))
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
			warnings = append(warnings, topic.Changes(ctx, l.reader(ctx))...)
		}
	}
	return append(warnings, gapWarnings(l.TableGaps(ctx))...)
}

// Values returns a function with the values of the records that recordsOf returns.
func Values(recordsOf func(topic string) []log.Record) func(topic string) [][]byte {
	return func(topic string) (values [][]byte) {
		for _, r := range recordsOf(topic) {
			values = append(values, r.Value)
		}
		return values
	}
}

// CheckRecords checks the query against the records that recordsOf returns for each topic. It warns if those records
// lack the field names or event times that the query expects.
func (l *Linter) CheckRecords(ctx context.Context, recordsOf func(topic string) []log.Record) (warnings spec.Warnings) {
	records := Values(recordsOf)
	for _, q := range l.Query.All {
		for _, topic := range l.sampledTopics(q) {
			warnings = append(warnings, topic.Names(ctx, records)...)
		}
	}
	return slices.Concat(warnings, l.overlaps(ctx, records), gapWarnings(l.tableGaps(ctx, recordsOf, true)))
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
	mistakes, settled := l.checkValueKinds(ctx, l.reader(ctx).Last)
	return Texts(mistakes), settled
}

// UnequalKeys describes the keys of joins whose types are never equal in the newest records.
// l.Topics and l.Records must be set.
func (l *Linter) UnequalKeys(ctx context.Context) (all []spec.Mistake) {
	for _, q := range l.Query.All {
		v := l.values(q)
		v.Expected = lower.Expected{Keys: q.Expected.Keys}
		mistakes, _ := v.Check(ctx, l.reader(ctx).Last)
		all = append(all, mistakes...)
	}
	return all
}

// values returns what stage q expects of the values in its sources.
func (l *Linter) values(q *lower.Query) *sample.Values {
	v := &sample.Values{Expected: q.Expected}
	for i := range q.Inputs {
		v.Sources = append(v.Sources, l.sampled(q, i))
	}
	return v
}

// checkValueKinds is sample.Values.Check for all stages.
func (l *Linter) checkValueKinds(
	ctx context.Context, records func(topic string) [][]byte,
) (mistakes []spec.Mistake, settled bool) {
	settled = true
	for _, q := range l.Query.All {
		more, done := l.values(q).Check(ctx, records)
		mistakes, settled = append(mistakes, more...), settled && done
	}
	return mistakes, settled
}

// Texts returns the texts of some mistakes.
func Texts(mistakes []spec.Mistake) (texts spec.Warnings) {
	for _, m := range mistakes {
		texts = append(texts, m.Text)
	}
	return texts
}
