package change

import (
	"context"
	"fmt"
	"maps"
	"reflect"
	"slices"

	"leat/dataflow"
	"leat/internal/fault"
	"leat/internal/howto"
	"leat/log"
	"leat/log/bus"
	"leat/queries/plan"
	"leat/queries/relation"
	"leat/queries/results/sweep"
	"leat/queries/spec"
	"leat/queries/stored/catalogue"
	"leat/queries/stored/checkpoint"
	"leat/queries/stored/storedfailure"
)

// lossCheck finds the losses of a handover that its request cannot know: records that the new version leaves out and
// the old one has not, and records that are deleted before the new version has read them. It is kept in memory only,
// and begins again after a restart or a change of the leader.
type lossCheck struct {
	topics bus.Topics
	docs   bus.DocReader
	losses sweep.Losses

	plan     *plan.Plan // of the new version
	isReader bool       // the handover follows that of a writer, and cannot be undone
	rejects  rejectComparison
	hasBegun bool // the start of the new version has been checked
}

// maxComparedBytes limits what one step reads of the late rows and dead letters, because other rebuilds wait for it.
const maxComparedBytes = 32 << 20

// findings is the result of one step of a lossCheck.
type findings struct {
	refusal  *catalogue.Refusal // nil if the handover may continue
	caughtUp bool               // all that the new version had committed has been checked
	warnings []string           // for Handover.Warnings; only set by the last step
}

// checkLosses takes a step of the lossCheck for the handover of q.
func (rb *rebuilder) checkLosses(ctx context.Context, q *catalogue.Query, isLast bool) (findings, error) {
	writer, err := rb.catalogue.Outdated(q)
	if err != nil {
		return findings{}, err
	}
	c := rb.lossChecks[q.Rebuild.ID]
	if c == nil {
		c = &lossCheck{topics: rb.topics, docs: rb.docs, losses: rb.losses}
		if c.plan, err = rb.catalogue.Compile(ctx, q.Rebuild); err != nil {
			return findings{}, retryableOnly(err) // the job fails with any other error
		}
		old, err := rb.catalogue.Compile(ctx, q)
		if fault.Retryable(err) {
			return findings{}, err
		}
		c.rejects = rejectComparison{
			topics: rb.topics, old: q.ID, next: q.Rebuild.ID, chunkSize: rejectChunkSize,
			perRow: err != nil || hasSeveralRowsPerRecord(old),
		}
		rb.lossChecks[q.Rebuild.ID] = c
	}
	c.isReader = writer != ""
	return c.step(ctx, q, isLast)
}

// dropLossChecks frees the checks of the handovers that have ended, or have passed to another node.
func (rb *rebuilder) dropLossChecks(list []*catalogue.Query) {
	maps.DeleteFunc(rb.lossChecks, func(id string, _ *lossCheck) bool {
		return !slices.ContainsFunc(list, func(q *catalogue.Query) bool {
			return q.Rebuild != nil && q.Rebuild.ID == id && rb.node.Leads(q.Shard)
		})
	})
}

func hasSeveralRowsPerRecord(p *plan.Plan) bool {
	topics := map[string]bool{}
	for i := range p.Sources {
		topics[p.Sources[i].Topic] = true
	}
	return p.Unnests || p.Branches() || len(topics) < len(p.Sources)
}

// step continues the check of the handover of q. isLast means that the new version has committed all that follows from
// the last checkpoint of the old one. If the result has caught up then, it is certain.
func (c *lossCheck) step(ctx context.Context, q *catalogue.Query, isLast bool) (f findings, err error) {
	if isLast {
		if err := c.topics.Barrier(ctx, q.Shard); err != nil {
			return f, err
		}
	}
	// The new version is loaded first, so that the old one is never behind it.
	own, version, err := checkpoint.Load(c.docs, q.Shard, q.Rebuild.ID)
	if err != nil || version == 0 {
		return f, err
	}
	old, _, err := checkpoint.Load(c.docs, q.Shard, q.ID)
	if err != nil {
		return f, err
	}
	mayRefuse := !q.Rebuild.Handover.AllowLoss && !c.isReader
	if mayRefuse && (isLast || !c.hasBegun) {
		if f.refusal, err = c.refuseDeletions(ctx, q); f.refusal != nil || err != nil {
			return f, err
		}
		c.hasBegun = true
	}
	leftOut, caughtUp, err := c.compare(q, &old, &own, isLast)
	f.caughtUp = caughtUp
	switch {
	case err != nil:
	case leftOut != "" && mayRefuse:
		f.refusal = &catalogue.Refusal{
			Losses: []string{leftOut}, Remedy: remedyFor(c.rejects.example), Inputs: inputsOf(q.Rebuild, c.plan),
		}
	case isLast && caughtUp:
		f.warnings, err = c.recoveryWarnings(q, &old.Rows, &own.Rows)
		if leftOut != "" {
			f.warnings = append(f.warnings, leftOut)
		}
	}
	return f, err
}

// refuseDeletions repeats the part of the request's check that concerns deleted records.
func (c *lossCheck) refuseDeletions(ctx context.Context, q *catalogue.Query) (*catalogue.Refusal, error) {
	v := q.Rebuild.Version
	v.Handover = new(*v.Handover)
	v.Handover.Halt = false // otherwise q would count as a query that has been stopped for long
	losses := c.losses.OfHandover(ctx, q, q.WithVersion(v, catalogue.Building), c.plan, nil)
	if err := losses.Err(); err != nil || len(losses.Lost()) == 0 {
		return nil, err
	}
	return &catalogue.Refusal{Losses: losses.Lost()}, nil
}

// compare describes what the new version leaves out and the old one has not, or returns "". Records count only if the
// view, the state or a reader needs them.
func (c *lossCheck) compare(
	q *catalogue.Query, old, own *checkpoint.Checkpoint, isLast bool,
) (leftOut string, caughtUp bool, err error) {
	readers, err := c.losses.Catalogue.Readers(q.Name)
	hasHistory := sweep.ShowsHistory(q.Rebuild) || len(readers) > 0
	if err != nil || !hasHistory && len(c.plan.StatefulNodes()) == 0 {
		return "", err == nil, err
	}
	var inReach func(*reject) bool
	if !hasHistory && q.Rebuild.Handover.SameTime {
		inReach = c.reachOfJoins(old)
	}
	isNeeded := inReach
	if failed, _ := storedfailure.Load(c.losses.Docs, q, old.Generation); failed.Late {
		isNeeded = func(r *reject) bool { return hasRead(q, old, r) && (inReach == nil || inReach(r)) }
	}
	// A reader's records have other offsets in the results of the new writer.
	if caughtUp = c.isReader; !caughtUp {
		if caughtUp, err = c.rejects.advance(maxComparedBytes, isNeeded); err != nil {
			return "", false, err
		}
	}
	switch {
	case c.rejects.hasFurther():
		return fmt.Sprintf("the new spec leaves out %s, and the old spec has not", c.rejects.example), caughtUp, nil
	case caughtUp && isLast:
		return c.compareCounters(q, &old.Rows, &own.Rows, inReach == nil), true, nil
	}
	return "", caughtUp, nil
}

// hasRead reports whether q has read the record of r at the checkpoint saved. A version that replaces q after a late
// row reads further, see engine.Predecessor.FailedAtLateRow.
func hasRead(q *catalogue.Query, saved *checkpoint.Checkpoint, r *reject) bool {
	i := slices.IndexFunc(q.Parsed.Topics(), func(s *spec.Source) bool { return s.Topic == r.Topic })
	if i < 0 || i >= len(saved.Sources) || r.Offset == nil || r.Partition == nil {
		return true
	}
	read := saved.Sources[i].Partitions
	return int(*r.Partition) < len(read) && log.Offset(*r.Offset) < read[*r.Partition].Offset
}

// reachOfJoins returns a function that reports whether the state at the checkpoint old may need a row, or nil if it
// may need any. As in sweep.Losses, event times are taken to be no later than append times.
func (c *lossCheck) reachOfJoins(old *checkpoint.Checkpoint) func(*reject) bool {
	var oldest dataflow.Time
	for i := range c.plan.Sources {
		spanMs, bounded := c.plan.StateSpan(&c.plan.Sources[i])
		if !bounded {
			return nil
		}
		oldest = dataflow.Time(old.ClosedBefore(0)).Minus(spanMs)
	}
	firstNeeded := map[bus.TopicPartition]log.Offset{}
	return func(r *reject) bool {
		if r.isLate || r.Offset == nil || r.Partition == nil { // a pair that has failed is not part of the state
			return r.isLate && r.EventTime >= int64(oldest)
		}
		at := bus.TopicPartition{Topic: r.Topic, Partition: int32(*r.Partition)}
		if _, known := firstNeeded[at]; !known {
			first, err := c.topics.OffsetAtTime(at.Topic, at.Partition, int64(oldest))
			if err != nil {
				first = 0
			}
			firstNeeded[at] = first
		}
		return log.Offset(*r.Offset) >= firstNeeded[at]
	}
}

// compareCounters is the part of compare for the rows that the logs cannot decide on. Both versions have to be at the
// same offsets. needsAll is false if only the rows within the reach of joins count.
func (c *lossCheck) compareCounters(q *catalogue.Query, old, own *checkpoint.RowCounts, needsAll bool) string {
	is, was, what := own.Late+own.DeadLettered, old.Late+old.DeadLettered, "records"
	switch r := &c.rejects; {
	case is > was && (c.isReader || r.incomplete || r.further > 0 || r.perRow && needsAll):
	case own.FailedPanes > old.FailedPanes && needsAll:
		is, was, what = own.FailedPanes, old.FailedPanes, "rows of groups or joins"
	case own.LateWindows > old.LateWindows && haveSameWindows(q, q.Rebuild):
		is, was, what = own.LateWindows, old.LateWindows, "late rows from some of their windows"
	default:
		return ""
	}
	text := fmt.Sprintf("the new spec leaves out more %s than the old spec: %d instead of %d", what, is, was)
	if c.isReader {
		text = fmt.Sprintf("since a query that it reads was replaced, query %q leaves out more %s: %d instead of %d",
			q.Name, what, is, was)
	}
	if c.rejects.example != nil {
		text += fmt.Sprintf(", such as %s", c.rejects.example)
	}
	return text
}

func haveSameWindows(a, b *catalogue.Query) bool {
	return a.Parsed != nil && reflect.DeepEqual(a.Parsed.Groups(), b.Parsed.Groups())
}

// remedyFor returns Refusal.Remedy for a row that has been left out, which may be nil.
func remedyFor(r *reject) string {
	change := "handles such rows"
	if r != nil && r.isLate {
		change = `waits longer for late rows, or has "live_from" if they are history`
	}
	return "the old spec keeps running: change the new one so that it " + change + " (to try it again unchanged, " +
		"send the old spec first)"
}

// recoveryWarnings returns a warning if the new version has recovered records, and a sink without a key keeps final
// rows that lack them.
func (c *lossCheck) recoveryWarnings(q *catalogue.Query, old, own *checkpoint.RowCounts) ([]string, error) {
	next := q.Rebuild
	recovered := old.Late + old.DeadLettered - own.Late - own.DeadLettered + max(0, c.rejects.further-c.rejects.trimmed)
	if haveSameWindows(q, next) {
		recovered = max(recovered, old.LateWindows-own.LateWindows)
	}
	if next.Parsed.Rows.Changes == relation.AppendOnly { // otherwise the old version may have failed at each change
		recovered = max(recovered, old.FailedPanes-own.FailedPanes)
	}
	if recovered <= 0 || c.isReader {
		return nil, nil
	}
	var warnings []string
	warn := func(sink, query string) {
		warnings = append(warnings, fmt.Sprintf("the old spec has left out %d rows that the new one may use, but %s keeps "+
			"its final rows, which lack them; to get all rows, give the sink another target with %s", recovered, sink,
			howto.RebuildWithSpec.For(query)))
	}
	if keepsFinalRows(next) {
		warn(fmt.Sprintf("the sink (%s)", next.AppendingSink()), q.Name)
	}
	dependents, err := c.losses.Catalogue.Dependents(q.Name)
	for _, r := range dependents {
		if keepsFinalRows(r) && next.Handover.Includes(r.Name) {
			warn(fmt.Sprintf("the sink of query %q", r.Name), r.Name)
		}
	}
	return warnings, err
}

// keepsFinalRows reports whether v has a sink without a key, with rows that no later row replaces.
func keepsFinalRows(v *catalogue.Query) bool {
	return appendsToSink(v) && (v.Parsed.Rows.Changes == relation.AppendOnly || v.Parsed.Rows.Windowed)
}
