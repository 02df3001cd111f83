package statements

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"leat/internal/howto"
	"leat/internal/readscope"
	"leat/internal/usertext"
	"leat/queries/plan"
	"leat/queries/results/snapshot"
	"leat/queries/source"
	"leat/queries/sql/sqlstate"
	"leat/queries/stored/checkpoint"
)

// SpecRequest is a query spec to run once.
type SpecRequest struct {
	Spec    []byte        // JSON without comments
	Guard   Guard         // nil allows everything
	Timeout time.Duration // 0 = DefaultTimeout
	// Row gets each result row as JSON, which is valid during the call. An error ends the run.
	Row func(row []byte) error
}

// SpecSummary describes a completed run.
type SpecSummary struct {
	Counts      checkpoint.RowCounts
	DeadLetters []json.RawMessage // only the first few; Counts has the total
	Warnings    []string
}

// No dead letter is added to a SpecSummary once it has reached one of these limits.
const (
	maxDeadLetters     = 20
	maxDeadLetterBytes = 1 << 20
)

// BoundedQueryAdvice is the remedy for a spec that exceeds a limit of RunSpec.
const BoundedQueryAdvice = `Narrow the "filter", or create a query with "until": "end" in its sources, ` +
	"which keeps its state and results on disk. " +
	`If its event times are unordered, also set "max_out_of_orderness": "3650d".`

// RunSpec runs a spec over all existing records, with the same snapshot, limits and access checks as a single SELECT.
// No row is late, all windows close, and nothing is stored. It returns the same errors as Execute. After an error, the
// rows already passed to r.Row are incomplete.
func (x *Executor) RunSpec(ctx context.Context, r SpecRequest) (SpecSummary, error) {
	var run specRun
	limits := Request{Guard: r.Guard, Timeout: cmp.Or(r.Timeout, DefaultTimeout)}
	err := x.do(ctx, limits, nil, func(ctx context.Context, e *execution) error {
		for attempt := 1; ; attempt++ {
			run = specRun{execution: e, request: r}
			err := run.execute(readscope.With(ctx, readscope.All))
			if run.hasRows || attempt == maxAttempts || !hasState(err, sqlstate.SerializationFailure) {
				return err
			}
		}
	})
	switch {
	case hasState(err, sqlstate.QueryCanceled) && !errors.Is(err, ErrCanceled):
		err = sqlstate.Errorf(sqlstate.QueryCanceled, "the run timed out after %v", limits.Timeout).
			WithHint("%s Or allow more time with %s.", BoundedQueryAdvice, howto.Timeout)
	case hasState(err, sqlstate.OutOfMemory):
		err = sqlstate.Errorf(sqlstate.OutOfMemory, "the run needs more memory than the node can spare, at most %d MiB",
			x.config.Limits.MemoryBytes>>20).WithHint("%s", BoundedQueryAdvice)
	}
	return run.summary, err
}

// specRun is one attempt of RunSpec.
type specRun struct {
	*execution
	request   SpecRequest
	summary   SpecSummary
	hasRows   bool // a row has been passed to the caller, so the run cannot be retried
	deadBytes int  // total size of summary.DeadLetters
}

func (r *specRun) execute(ctx context.Context) error {
	compiled, notices, err := r.compile(ctx)
	if err != nil {
		return err
	}
	tables := snapshot.TablesOf(compiled)
	if err := r.awaitMirrors(ctx, tables, &notices); err != nil {
		return err
	}
	moment, err := r.await(ctx, tables, &notices)
	if err != nil {
		return err
	}
	defer moment.Close()
	if err := moment.Fix(ctx, nil); err != nil {
		return err
	}
	counts, earlier := &r.summary.Counts, len(notices)
	err = r.task.Attempt(ctx, func(ctx context.Context) error {
		r.summary, r.deadBytes, notices = SpecSummary{}, 0, notices[:earlier]
		return r.runPlan(ctx, snapshot.Run{
			Plan: compiled, Tables: tables, Moment: &moment, MemoryBytes: r.config.Limits.MemoryBytes,
			Row: r.addRow, DeadLetter: r.addDeadLetter, Counts: counts,
		}, &notices)
	})
	// If a query was rebuilt during the run, its result log may have appeared empty.
	if err := cmp.Or(r.queries.Snapshots.CheckVersions(tables), err); err != nil {
		return err
	}
	if dead := counts.DeadLettered + counts.FailedPanes; dead > 0 {
		notices = append(notices,
			fmt.Sprintf("rows that could not be processed were left out as dead letters (%s in all)", usertext.Thousands(dead)))
	}
	r.summary.Warnings = r.audience().Texts(notices)
	return nil
}

// awaitMirrors waits until the Kafka mirrors among tables have caught up with their brokers, for at most half of the
// timeout. It adds a notice for each source that has not caught up by then.
func (r *specRun) awaitMirrors(ctx context.Context, tables []snapshot.Table, notices *snapshot.Notices) error {
	if r.config.Sources == nil {
		return nil
	}
	bySource, err := r.sourcesToAwait(tables)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, r.Timeout/2)
	defer cancel()
	for _, name := range slices.Sorted(maps.Keys(bySource)) {
		if !bySource[name][0].Mirrored {
			continue
		}
		err := r.config.Sources.Await(ctx, name, bySource[name])
		if why, ok := errors.AsType[source.NotCurrentError](err); ok {
			*notices = append(*notices, fmt.Sprintf("the rows may lack records that Kafka has, because %s; %s says more",
				why, howto.ShowSource.For(name)))
		} else if err != nil {
			return err
		}
	}
	return nil
}

// compile checks that the client may run the spec, and returns its plan and its warnings.
func (r *specRun) compile(ctx context.Context) (*plan.Plan, snapshot.Notices, error) {
	text := r.request.Spec
	if err := r.holdTrees(len(text)); err != nil {
		return nil, nil, err
	}
	// Check access first, because compile errors reveal topics and their fields.
	if err := cmp.Or(r.Guard.Check(Read, ""), r.Guard.CheckSpec(text, r.queries.SinkKinds())); err != nil {
		return nil, nil, err
	}
	if err := r.queries.Snapshots.AwaitCatalogue(ctx); err != nil {
		return nil, nil, err
	}
	compiled, warnings, err := r.queries.Previews.CompileRun(ctx, text)
	if err != nil {
		return nil, nil, err
	}
	for _, namespace := range compiled.Namespaces {
		if err := r.Guard.Check(ReadKeys, namespace); err != nil {
			return nil, nil, err
		}
	}
	return compiled, snapshot.Notices(warnings), nil
}

func (r *specRun) addRow(row []byte) error {
	if err := r.task.BeginOutput(); err != nil {
		return err
	}
	defer r.task.EndOutput()
	r.hasRows = true
	return r.request.Row(row)
}

func (r *specRun) addDeadLetter(letter []byte) error {
	if len(r.summary.DeadLetters) < maxDeadLetters && r.deadBytes < maxDeadLetterBytes {
		r.summary.DeadLetters = append(r.summary.DeadLetters, slices.Clone(letter))
		r.deadBytes += len(letter)
	}
	return nil
}
