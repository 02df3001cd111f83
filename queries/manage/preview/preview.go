// Package preview runs temporary jobs that store nothing. Such a job shows either the results of a spec over the latest
// records of its topics, or the contents of the open windows of a running query.
package preview

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"time"

	"leat/internal/fault"
	"leat/internal/howto"
	"leat/internal/usertext"
	"leat/log/bus"
	"leat/queries/engine"
	"leat/queries/engine/monitor"
	"leat/queries/manage/change"
	"leat/queries/manage/internal/runner"
	"leat/queries/manage/status"
	"leat/queries/node/statebudget"
	"leat/queries/node/supervisor"
	"leat/queries/node/workload"
	"leat/queries/output"
	"leat/queries/plan"
	"leat/queries/plan/sample"
	"leat/queries/results/writers"
	"leat/queries/source/store"
	"leat/queries/spec"
	"leat/queries/spec/sqltable"
	"leat/queries/stored/authz"
	"leat/queries/stored/catalogue"
	"leat/queries/stored/checkpoint"
)

// The limits of a preview. MaxRecords counts the records of all topics together.
const (
	MaxRecords      = 10_000
	maxPreviewBytes = 4 << 20 // maximum size of the returned rows
	maxPreviewState = 1 << 30 // maximum memory for state, which is taken from the budget of running queries

	maxPreviewFailures = 20 // a preview returns at most this many late rows, and this many dead letters
)

// Result is the output of a spec for the last records of its inputs.
type Result struct {
	// Rows are the first rows of the results; Counts.Out counts all of them.
	Rows   []json.RawMessage
	Counts checkpoint.RowCounts
	// Late and DeadLetters are the first late rows and dead letters, at most maxPreviewFailures of each.
	Late, DeadLetters []json.RawMessage
	// Truncated is true if the deadline passed before all records had been read. The rows of windows that were still open
	// are then missing.
	Truncated bool
	// Gaps has one sentence for each reason why Rows may differ from the results of a real query.
	Gaps []string
	// Mistakes holds the warnings about likely errors in the spec. Creating the query would report the same warnings, plus
	// any about a stalled watermark.
	Mistakes spec.Warnings
}

// Config configures a Previewer.
type Config struct {
	Node       supervisor.Node
	Topics     bus.Topics
	Docs       bus.Documents
	Catalogue  *catalogue.Catalogue
	Writers    *writers.Index
	Options    engine.Options
	Budget     *statebudget.Budget // the memory budget shared with running queries; nil if there is none
	StateBytes int64               // limit on the state size of one job
	Values     engine.Namespaces   // for lookups; nil if there are none
	Changes    *change.Service
	Runner     *runner.Runner
	Statuses   *status.Reader
	// DryRun makes a preview fail instead of waiting for an upstream query, because the queries created in a dry run
	// never start.
	DryRun bool
}

// Previewer runs previews. It is safe for concurrent use.
type Previewer struct {
	config    Config
	node      supervisor.Node
	topics    bus.Topics
	docs      bus.Documents
	catalogue *catalogue.Catalogue
}

// New returns a Previewer.
func New(c Config) *Previewer {
	return &Previewer{config: c, node: c.Node, topics: c.Topics, docs: c.Docs, catalogue: c.Catalogue}
}

// Preview runs the spec in body over the latest records of its topics, and then closes every window. The parameter
// records is the total number to read. It is capped at MaxRecords and divided evenly among topics and partitions. The
// spec's "start" and "until" are ignored. Preview returns up to limit rows, or fewer if they exceed 4 MiB. It stores
// nothing, and stops when ctx ends.
//
// Its errors have a fault.Kind. They come from compiling the spec or from reading the log.
func (pv *Previewer) Preview(ctx context.Context, body []byte, records, limit int) (Result, error) {
	if err := authz.CheckPreview(ctx, body, pv.config.Changes.PlanNames(ctx).SinkKinds); err != nil {
		return Result{}, err
	}
	return pv.preview(ctx, spec.Text(body), records, limit)
}

func (pv *Previewer) preview(ctx context.Context, draft spec.Draft, records, limit int) (Result, error) {
	return output.RetryTrimmed(func() (Result, error) { return pv.attempt(ctx, draft, records, limit) })
}

func (pv *Previewer) attempt(ctx context.Context, draft spec.Draft, records, limit int) (Result, error) {
	names := pv.config.Changes.PlanNames(ctx)
	compiled, _, problems := names.CompileDraft(ctx, draft)
	if len(problems) > 0 {
		return Result{}, problems.Fault()
	}
	if err := pv.awaitWriters(ctx, compiled.Reads()); err != nil {
		return Result{}, fault.New(fault.Unavailable, "not_ready", "a query that the spec reads has not started: %v", err)
	}
	topics, _, err := pv.config.Writers.Open(ctx, compiled, false)
	if err != nil {
		return Result{}, err
	}
	if err := pv.topics.Barrier(ctx, bus.MetaShard, compiled.Topics()...); err != nil {
		return Result{}, fmt.Errorf("wait for the log to catch up: %w", err)
	}
	topics, copying, err := engine.AtCuts(compiled, topics, pv.docs)
	if err != nil {
		return Result{}, err
	}
	mistakes, err := pv.checkRecords(ctx, names, compiled)
	if err != nil {
		return Result{}, err
	}
	bounded := boundedPlan(compiled)
	bounded.PairsOnArrival = false // joins that wait for the watermark emit rows in a deterministic order
	var gaps []string
	for i := range bounded.Sources {
		s := &bounded.Sources[i]
		gap, err := startAtLast(ctx, s, topics, int64(min(records, MaxRecords)/len(bounded.Sources)))
		if err != nil {
			return Result{}, err
		}
		for _, text := range []string{gap, pv.incompleteInputNotice(s, copying)} {
			if text != "" && !slices.Contains(gaps, text) {
				gaps = append(gaps, text)
			}
		}
	}
	kept := &previewRows{limit: limit}
	late, dead := &previewRows{limit: maxPreviewFailures}, &previewRows{limit: maxPreviewFailures}
	options := pv.config.Options
	options.FixedEpochs, options.StateLimit = true, cmp.Or(options.StateLimit, maxPreviewState)
	config := pv.withMemoryLimits(ctx, engine.Config{
		Plan: bounded, Values: engine.BindValues(ctx, pv.config.Values), Clock: pv.node.Clock, Options: options,
	})
	last, err := engine.RunScratch(ctx, config, topics,
		engine.Output{Results: kept.add, Late: late.add, DeadLetters: dead.add})
	truncated := err != nil && ctx.Err() != nil
	if err != nil && !truncated {
		return Result{}, fmt.Errorf("preview query %q: %w", compiled.Name, err)
	}
	if truncated {
		gaps = append(gaps, "the preview timed out before all records were read, so some rows are missing")
	}
	if kept.full {
		gaps = append(gaps, fmt.Sprintf("these are the first %s of %s rows", usertext.Thousands(int64(len(kept.rows))),
			usertext.Thousands(last.Rows.Out)))
	}
	return Result{
		Rows: kept.rows, Counts: last.Rows, Late: late.rows, DeadLetters: dead.rows, Truncated: truncated, Gaps: gaps,
		Mistakes: mistakes,
	}, nil
}

// withMemoryLimits returns c with memory accounting set up. If ctx belongs to a task of the workload scheduler, the
// job's memory is charged to that task. Otherwise the job shares the state budget of the running queries.
func (pv *Previewer) withMemoryLimits(ctx context.Context, c engine.Config) engine.Config {
	if account := workload.NewAccount(ctx); account != nil {
		c.Meter = account.Set
		c.Options.StateLimit = min(cmp.Or(c.Options.StateLimit, pv.config.StateBytes), pv.config.StateBytes)
		if !workload.From(ctx).MayRunParallel() {
			c.Options.Workers = 1
		}
	} else {
		c.Budget = pv.config.Budget
	}
	return c
}

// checkRecords refuses a spec that a sample of its records contradicts, and otherwise returns its warnings.
func (pv *Previewer) checkRecords(ctx context.Context, names plan.Names, compiled *plan.Plan) (spec.Warnings, error) {
	defer sample.Release(ctx)
	names.Records = pv.topics
	if problems := names.Mistakes(ctx, compiled); problems != nil {
		return nil, problems.Fault()
	}
	return slices.Concat(compiled.Notices, names.NoticeRecords(ctx, compiled)), nil
}

// CompileRun returns a plan that runs a spec once from its start, and warnings about likely mistakes. Unlike the spec
// of a continuous query, this spec may lack a name, and its state may be unbounded. The permissions in ctx apply (see
// authz.WithAccess and authz.WithSchemasOf). The errors of CompileRun have a fault.Kind.
func (pv *Previewer) CompileRun(ctx context.Context, body []byte) (*plan.Plan, spec.Warnings, error) {
	names := pv.config.Changes.PlanNames(ctx)
	names.Limited = true
	if err := authz.CheckPreview(ctx, body, names.SinkKinds); err != nil {
		return nil, nil, err
	}
	compiled, _, problems := names.Compile(ctx, body)
	if len(problems) > 0 {
		return nil, nil, problems.Fault()
	}
	for i := range compiled.Sources {
		// Access to upstream queries and SQL tables was already checked when their names were resolved.
		if s := &compiled.Sources[i]; s.Writer == nil && s.TableName() == "" {
			if err := authz.CheckTable(ctx, s.Topic); err != nil {
				return nil, nil, err
			}
		}
	}
	warnings, err := pv.checkRecords(ctx, names, compiled)
	if err != nil {
		return nil, nil, err
	}
	all := compiled.OverAllRecords()
	for i := range all.Sources {
		if all.Sources[i].Start = compiled.Sources[i].Start; all.Sources[i].Start.Kind == spec.StartLatest {
			return nil, nil, fault.New(fault.Invalid, spec.CodeInvalid,
				`a run reads the records that exist, and "start": "latest" skips them all: remove "start"`)
		}
	}
	return all, warnings, nil
}

// SampleOf runs a preview of draft and returns some of the result rows, from which the SQL planner infers column types.
func (pv *Previewer) SampleOf(ctx context.Context, draft spec.Draft) (rows [][]byte, err error) {
	ctx, stop := context.WithTimeout(ctx, 5*time.Second)
	defer stop()
	preview, err := pv.preview(ctx, draft, MaxRecords, sqltable.SampleRows)
	for _, row := range preview.Rows {
		rows = append(rows, row)
	}
	return rows, err
}

// startAtLast sets the start offsets of input s so that only its newest records are read, at most the given number.
// notice tells the user about the skipped records. It is "" if none are skipped.
func startAtLast(ctx context.Context, s *plan.Source, topics bus.Topics, records int64) (notice string, err error) {
	start, err := sample.NewReader(ctx, topics, topics).LastRecords(s.Topic, records)
	if err != nil {
		return "", err
	}
	s.Start = spec.Start{Kind: spec.StartOffset, Offsets: start}
	// The count of skipped records is an upper bound, because compaction may have removed some of them.
	var skipped int64
	for number, offset := range start {
		p, err := topics.Partition(s.Topic, number)
		if err != nil {
			return "", fmt.Errorf("look at %s/%d: %w", s.Topic, number, err)
		}
		skipped += max(0, int64(offset-p.First))
	}
	if skipped == 0 {
		return "", nil
	}
	what := fmt.Sprintf("records of topic %q", s.Topic)
	if s.Writer != nil {
		what = fmt.Sprintf("results of query %q", s.Writer.Name)
	}
	return fmt.Sprintf(
		"the preview has read only the last %s and has skipped up to %s earlier ones, so its totals, joins "+
			"and tables may differ from those of the query; create the query to read all",
		what, usertext.Thousands(skipped)), nil
}

// incompleteInputNotice returns a notice for the user if input s does not have all its rows yet, and otherwise "".
// copying lists the topics of the database tables that are still being copied.
func (pv *Previewer) incompleteInputNotice(s *plan.Source, copying []string) string {
	if slices.Contains(copying, s.Topic) || !s.Cuts && pv.isIncomplete(s) {
		return fmt.Sprintf(`topic %q does not have the whole table yet; %s shows how far its source is`,
			s.Topic, howto.ListSources)
	}
	if s.Writer == nil {
		if hold := monitor.OldestHold(pv.topics, s.Topic); hold != nil {
			return monitor.TransactionWait(s.Topic, hold).Message
		}
		return ""
	}
	if q, err := pv.catalogue.Find(s.Writer.Name); err == nil {
		if saved, _, err := pv.config.Statuses.LatestCheckpoint(q); err == nil && saved.CatchUp != nil {
			return fmt.Sprintf("query %q is still catching up, so its results are not complete", q.Name)
		}
	}
	return ""
}

// isIncomplete reports whether s reads a database table that is still being copied, or a column that is being
// backfilled.
func (pv *Previewer) isIncomplete(s *plan.Source) bool {
	topic, _ := pv.topics.Topic(s.Topic)
	if !topic.Owned {
		return false
	}
	at, err := pv.topics.Partition(topic.Name, 0)
	if err != nil {
		// The error need not be reported here, because the preview will fail when it reads the partition.
		return false
	}
	cut, err := store.LoadCut(pv.docs, at.Shard, topic.Source())
	part := cut.Topics[topic.ID]
	return err == nil && (!part.Whole || s.ReadsAny(part.PendingColumns))
}

// boundedPlan returns a copy of p that stops at the current end of its inputs, and emits only final rows. It drops the
// plan's memory limit, because a preview cannot spill to disk to stay within the limit as the query would.
func boundedPlan(p *plan.Plan) *plan.Plan {
	bounded := *p
	bounded.Changes, bounded.MaxStateBytes = false, 0
	bounded.Sources = slices.Clone(p.Sources)
	for i := range bounded.Sources {
		bounded.Sources[i].UntilEnd = true
	}
	return &bounded
}

// previewRows collects rows until it reaches limit or maxPreviewBytes.
type previewRows struct {
	limit int
	rows  []json.RawMessage
	bytes int
	full  bool // a row did not fit; all later rows are dropped too, so that there are no gaps
}

func (p *previewRows) add(row []byte) error {
	if p.bytes += len(row); len(p.rows) >= p.limit || p.bytes > maxPreviewBytes {
		p.full = true
	}
	if !p.full {
		p.rows = append(p.rows, slices.Clone(row))
	}
	return nil
}

// awaitWriters waits until the upstream queries in reads have started. In a dry run it checks without waiting.
func (pv *Previewer) awaitWriters(ctx context.Context, reads spec.Pinned) error {
	if pv.config.DryRun {
		cancelled, cancel := context.WithCancel(ctx)
		cancel()
		ctx = cancelled
	}
	return pv.config.Runner.AwaitWriters(ctx, reads)
}
