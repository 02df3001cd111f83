package engine

import (
	"context"
	"slices"
	"time"

	"leat/codecs"
	"leat/queries/engine/internal/state"
	"leat/queries/output"
	"leat/queries/plan/sample"
	"leat/queries/spec"
	"leat/queries/stored/checkpoint"
)

// Limits of the warnings in a checkpoint.
const (
	MaxWarnings     = codecs.MaxMisfits
	maxWarningBytes = 1 << 10
)

// withWarning returns the sorted list all with text inserted, unless the list is full or already contains text. It does
// not modify all.
func withWarning(all spec.Warnings, text string) spec.Warnings {
	text = output.Truncate(text, maxWarningBytes)
	at, found := slices.BinarySearch(all, text)
	if found || len(all) >= MaxWarnings {
		return all
	}
	return slices.Insert(slices.Clone(all), at, text)
}

// warnings collects the warnings of a job for its checkpoints.
type warnings struct {
	flow   *flow
	limits *state.Limits
	once   bool // Config.ReadOnce

	notices []string // permanent warnings raised by the job itself
}

// notice adds a permanent warning to the next checkpoint.
func (w *warnings) notice(text string) { w.notices = append(w.notices, text) }

// record sets the warnings of the checkpoint next. last is the checkpoint of the most recently started epoch commit.
func (w *warnings) record(next, last *checkpoint.Checkpoint) {
	next.Warnings, next.Pending = w.withLimitWarnings(w.lasting(last, w.flow.graph.Warnings())), nil
}

// checkFirstTimes returns an error if the first records of a query show that it misreads their event times. Its topics
// were empty when it was created, or it would have been refused. A later record is only the cause of a warning.
func (w *warnings) checkFirstTimes(last *checkpoint.Checkpoint) error {
	if last.Rows.In > 0 || w.once || !w.flow.isStrict() {
		return nil
	}
	for i, times := range w.flow.sources.Times {
		if _, seems := times.Misread(i); seems != codecs.UnstatedUnit && !seems.CountsDays() {
			ctx, cancel := context.WithTimeout(context.Background(), time.Second) // for schemas, which the job has
			defer cancel()
			return w.flow.plan.MistakesInTopics(ctx, w.flow.topics)
		}
	}
	return nil
}

// checkFirstKeys is like checkFirstTimes for the keys of joins. The sides may get their first records in different
// epochs, so it looks at each epoch that begins a source.
func (w *warnings) checkFirstKeys(last, next *checkpoint.Checkpoint) error {
	hasRead := func(c *checkpoint.Checkpoint, source int) bool {
		return slices.ContainsFunc(c.Sources[source].Partitions, func(p checkpoint.PartitionProgress) bool {
			return p.Offset > p.From
		})
	}
	if !w.flow.isStrict() || w.once || w.flow.plan.IsOnce() {
		return nil
	}
	for i := range last.Sources {
		if !hasRead(last, i) && hasRead(next, i) && w.flow.plan.ExpectsKinds() {
			ctx, cancel := context.WithTimeout(context.Background(), time.Second)
			defer cancel()
			return w.flow.plan.CheckJoinKeys(ctx, w.flow.topics)
		}
	}
	return nil
}

// lasting returns the permanent warnings, sorted by text. They come from the last checkpoint, the plan, the job, the
// operators and the decoders.
func (w *warnings) lasting(last *checkpoint.Checkpoint, ofOperators []string) spec.Warnings {
	all := slices.DeleteFunc(slices.Clone(last.Warnings), func(text string) bool {
		return slices.Contains(last.Pending, text)
	})
	add := func(text string) { all = withWarning(all, text) }
	for _, text := range slices.Concat(w.flow.plan.Notices, w.notices, ofOperators) {
		add(text)
	}
	for i, d := range w.flow.built.Decoders {
		if d == nil {
			continue
		}
		for _, m := range d.Misfits() {
			add(sample.Misfit(w.flow.plan.Subject(), w.flow.sources.Readers[i].Topic, m))
		}
	}
	for _, r := range w.flow.sources.Readers {
		for _, m := range r.Misfits {
			add(sample.Misfit(w.flow.plan.Subject(), r.Topic, m))
		}
	}
	for i, times := range w.flow.sources.Times {
		if as, seems := times.Misread(i); seems != codecs.UnstatedUnit {
			add(sample.MisreadTimes(w.flow.plan.Subject(), w.flow.sources.Readers[i].Topic, as, seems))
		}
	}
	return all
}

// withLimitWarnings replaces the state limit warnings in the list with the ones that apply now.
func (w *warnings) withLimitWarnings(all spec.Warnings) spec.Warnings {
	if slices.ContainsFunc(all, checkpoint.IsLimitWarning) {
		all = slices.DeleteFunc(slices.Clone(all), checkpoint.IsLimitWarning)
	}
	for _, text := range w.limits.Warnings() {
		all = withWarning(all, text)
	}
	return all
}

// areStale reports whether the list saved has outdated state limit warnings, as after the query's limits have been
// edited.
func (w *warnings) areStale(saved spec.Warnings) bool {
	return !w.flow.options.FixedEpochs && !slices.Equal(saved, w.withLimitWarnings(saved))
}
