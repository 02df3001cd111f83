package engine

import (
	"context"
	"fmt"
	"slices"

	"leat/codecs"
	"leat/dataflow"
	"leat/dataflow/crew"
	"leat/internal/fault"
	"leat/log"
	"leat/log/bus"
	"leat/operators/joins"
	"leat/queries/engine/internal/epochoutput"
	"leat/queries/engine/internal/feeds"
	"leat/queries/engine/internal/input"
	"leat/queries/node/admission"
	"leat/queries/node/statebudget"
	"leat/queries/plan"
	"leat/queries/spec"
	"leat/queries/stored/checkpoint"
)

// flow is the graph of a job's operators, together with the readers that feed it and the worker pool (crew) that runs
// it. It is the only part of the job that workers access.
//
// Invariant: its fields change only while no worker runs, which is when the job begins and when it continues with new
// partitions. So workers read them without a lock.
type flow struct {
	plan    *plan.Plan
	options *Options
	topics  bus.Topics
	values  Values
	writers Writers // may be nil
	clock   bus.Clock
	account *statebudget.Account
	lease   *admission.Lease // only the job's goroutine uses it

	// transient is Config.Transient. A client waits for such a job and sees its late rows, so it neither waits for the
	// object store nor fails at a late row.
	transient  bool
	strictness *Strictness // may be nil; see isStrict
	// repeats is set while the job repeats committed epochs, whose late rows and dead letters must not fail it.
	repeats bool

	built    *plan.Pipeline
	graph    *dataflow.Graph // built.Graph
	crew     *crew.Crew
	sources  *input.Sources
	lanes    []*lane // the source partitions, indexed like sources.Readers
	gathers  int     // the aggregation node that receives changes during catch-up, or 0
	branches bool    // several stages of the plan read the same rows
	stateful bool    // an operator keeps state

	temporal     []*joins.Join // the joins with a table
	silentTopics [][]string    // for each of built.Silences, the topics whose outages it excuses
}

// setOperators installs newly built operators and creates the worker pool that runs them. The operators stop when ctx
// ends. The pool knows nothing of partitions, so it calls back to read ahead while the operators have no task for it.
func (f *flow) setOperators(ctx context.Context, built *plan.Pipeline, ahead *readAhead) {
	f.crew = crew.New(crew.Config{
		Size: f.options.Workers, MinRows: f.options.SharedRows, Logger: f.options.Logger,
		Background: ahead.work, FillLevel: ahead.fillLevel,
	})
	built.Graph.Divide(f.crew, dataflow.NewLocalExchange(f.crew))
	built.Graph.StopAt(ctx.Done())
	built.Graph.ChargeTo(f.account)
	f.built, f.graph, f.gathers = built, built.Graph, built.Gathers
	f.stateful, f.branches = f.graph.Stateful(), f.plan.Branches()
}

// takeRescanned reports whether, since the last call, emitting changes required reading all spilled values of a group.
func (f *flow) takeRescanned() (rescanned bool) {
	for _, v := range f.built.SpilledValues {
		rescanned = v.TakeRescanned() || rescanned
	}
	return rescanned
}

// setSources replaces the readers by ones that continue from a checkpoint. deletions is the result of PlanRereads.
func (f *flow) setSources(
	built *plan.Pipeline, saved *checkpoint.Checkpoint, deletions []log.Offset, shared *feeds.Cache,
) {
	f.sources.LeaveFeeds()
	f.sources = input.NewSources(f.plan, built.Times, saved)
	f.sources.ResumeTables(built, deletions)
	o := f.options
	f.sources.JoinFeeds(f.topics, saved, input.Sharing{
		Feeds: shared, MinBacklog: o.SharedBacklog, ReadBytes: o.ReadBytes, Workers: o.Workers, Slots: o.slots,
		Logger: o.Logger,
	})
	f.lanes = nil
	for _, r := range f.sources.Readers {
		f.lanes = append(f.lanes, &lane{Reader: r})
	}
}

// isLarge reports whether the state that waits for the watermark exceeds its soft limit, Options.LeadBytes.
func (f *flow) isLarge() bool { return f.built.ReleasableBytes() > f.options.LeadBytes }

// hasBacklog reports whether any partition has at least Options.Backlog unread records.
func (f *flow) hasBacklog() bool {
	isBehind := func(r *input.Reader) bool { return r.Backlog() >= f.options.Backlog }
	return slices.ContainsFunc(f.sources.Readers, isBehind)
}

// hasUnstableDeadLetters reports whether a record might be a dead letter in one run and not in another, because its
// schema is registered in between or because the limits of unnest depend on the batch.
func (f *flow) hasUnstableDeadLetters() bool {
	hasSchemas := func(d codecs.FramedDecoder) bool { return d != nil }
	return f.plan.Unnests || slices.ContainsFunc(f.built.Decoders, hasSchemas)
}

// passEarly pushes the operators' pending changes as far down the graph as possible without writing any results.
func (f *flow) passEarly(sink dataflow.Sink) (done, moved bool, err error) {
	if f.gathers > 0 {
		return f.graph.ChangesBefore(f.gathers, sink)
	}
	return f.graph.Relieve(sink)
}

func (f *flow) newOutputBuffer(of *dataflow.Graph) epochoutput.Buffer {
	return epochoutput.NewBuffer(epochoutput.BufferConfig{
		Plan: f.plan, Origins: f.built.Origins, Readers: f.sources.Readers, Clock: f.clock,
		FullBytes: f.options.EpochBytes, Branches: f.branches,
	}, of)
}

// findSilentTopics sets silentTopics.
func (f *flow) findSilentTopics(ctx context.Context) error {
	f.silentTopics = nil
	for _, s := range f.built.Silences {
		topics, err := plan.AppendedTopics(s.Sources, func(w *spec.Writer) ([]string, error) {
			if f.writers == nil {
				return nil, nil
			}
			return f.writers.AppendedTopics(ctx, w)
		})
		if err != nil {
			return fmt.Errorf("look for the topics of the queries that it reads: %w", err)
		}
		f.silentTopics = append(f.silentTopics, topics)
	}
	return nil
}

// excuseOutages gives the patterns that wait for silence the outages of their topics. These are final up to a watermark
// that has been computed before the call.
func (f *flow) excuseOutages() error {
	for i, names := range f.silentTopics {
		var outages []bus.Gaps
		for _, name := range names {
			topic, _ := f.topics.Topic(name)
			for p := range topic.Partitions {
				gaps, err := f.topics.Gaps(name, p)
				if err != nil {
					return fmt.Errorf("ask for the outages of %s/%d: %w", name, p, err)
				}
				if len(gaps) > 0 && !slices.ContainsFunc(outages, func(g bus.Gaps) bool { return slices.Equal(g, gaps) }) {
					outages = append(outages, gaps)
				}
			}
		}
		f.built.Silences[i].SetOutages(outages)
	}
	return nil
}

// CodeLateRow is the code of the error with which a job fails at a late row, see plan.Plan.StopsAtLateRows.
const CodeLateRow = "late_row"

// stopAtLateRow returns an error if the current operation of o, a batch of r, has a late row that the query may not
// leave out. The epoch is then not committed.
func (f *flow) stopAtLateRow(o *epochoutput.Buffer, r *input.Reader) error {
	if f.transient || f.repeats || !f.plan.StopsAtLateRows(r.Source) {
		return nil
	}
	offset, behindMs, found := o.FirstLateRow()
	what := fmt.Sprintf("offset %d: the row is late by %s", offset, spec.FormatDuration(behindMs))
	switch {
	case found:
	case o.HasLateWindows():
		what, behindMs = fmt.Sprintf("offset %d: one of the next rows is late for some of its windows", r.Next), 60_000
	default:
		return nil
	}
	return fault.New(fault.Unprocessable, CodeLateRow, "stopped at %s, %s, and the query states no delay; %s", r, what,
		f.plan.DelayAdvice(r.Source, behindMs))
}

// refreshValues makes later key-value lookups see all writes that have been acknowledged so far. A looked-up value is
// therefore never older than the rows that it is joined with.
func (f *flow) refreshValues(ctx context.Context) error {
	if f.plan.Namespaces == nil {
		return nil
	}
	if f.values == nil {
		return fault.New(fault.Unprocessable, spec.CodeUnsupported,
			"lookups in key-value namespaces are not available here")
	}
	for i, namespace := range f.plan.Namespaces {
		if slices.Contains(f.plan.Namespaces[:i], namespace) {
			continue
		}
		if err := f.values.Fresh(ctx, namespace); err != nil {
			return fmt.Errorf("look up in namespace %q: %w", namespace, err)
		}
	}
	return nil
}
