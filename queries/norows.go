package queries

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"leat/dataflow"
	"leat/internal/readscope"
	"leat/queries/catalogue"
	"leat/queries/monitor"
	"leat/queries/plan"
	"leat/queries/plan/sample"
	"leat/queries/results"
	"leat/queries/results/output"
)

// WhyNoRows explains to a reader who is at the end of the results why there is no next row. It returns nil if the query
// has completed with rows, or if its status cannot be read; the reader's other calls report that error.
func (rr *resultReader) WhyNoRows(ctx context.Context, name string) *monitor.Wait {
	q, err := rr.catalogue.Find(name)
	if err != nil {
		return nil
	}
	s, err := rr.env.status(q, true)
	switch held := slices.IndexFunc(s.Waiting, monitor.Wait.HoldsResults); {
	case err != nil, s.State == stateCompleted && s.Rows.Out > 0:
		return nil
	case s.State == stateFailed:
		return new(monitor.FailedWait(monitor.SubjectOf(q), s.Error))
	case s.State == statePaused:
		return new(monitor.PausedWait(name))
	case held >= 0 && (s.Rows.Out > 0 || !s.Waiting[held].IsForPartition()): // else the records decide on the advice
		return &s.Waiting[held]
	}
	ctx = readscope.WithLocalMetadata(ctx) // an empty view must not wait for a majority
	compiled, err := rr.planOf(ctx, q)
	if err != nil {
		return nil
	}
	names := plan.Names{Topics: rr.topics, Records: rr.topics, Writers: rr.writers}
	p := &monitor.Progress{
		Subject: monitor.SubjectOf(q), Plan: compiled, Completed: s.State == stateCompleted, Rows: s.Rows,
		Partitions: sourcePartitions(compiled, s.Partitions), HasState: s.StateBytes > 0, Now: rr.clock.Now(),
		CatchingUp:   s.CatchingUp != nil,
		Draining:     s.draining,
		ShowsOpen:    hasWindows(q) && s.StateBytes <= maxOpenBytes,
		Transaction:  rr.env.awaitedTransaction(q, &s).wait(),
		Remedy:       func() string { return names.WaitRemedy(ctx, compiled) },
		WriterRemedy: func() string { return rr.writerRemedy(ctx, names, compiled) },
		Unmatched:    unmatchedRows(s.Joins),
		FirstFailure: func() string { return rr.firstFailure(q) },
		Writer: func(writer string) (monitor.Wait, bool) {
			if w := rr.WhyNoRows(ctx, writer); w != nil {
				return *w, true
			}
			return monitor.Wait{}, false
		},
	}
	if s.Now != nil {
		p.DueMs = s.Now.DueMs
	}
	if s.Rows.Out == 0 {
		gaps := names.TableGaps(ctx, compiled)
		if at := slices.IndexFunc(gaps, func(g sample.TableGap) bool { return g.DropsAll }); at >= 0 {
			p.Gap = &gaps[at]
		}
	}
	return new(monitor.NoRows(p))
}

// writerRemedy implements monitor.Progress.WriterRemedy.
func (rr *resultReader) writerRemedy(ctx context.Context, names plan.Names, reader *plan.Plan) string {
	var remedies []string
	for _, writer := range writersByEventTime(ctx, rr.catalogue, reader) {
		remedies = append(remedies, fmt.Sprintf("in query %q, %s", writer.Name, names.WaitRemedy(ctx, writer)))
	}
	return strings.Join(remedies, "; ")
}

// planOf returns the plan of a query. It is compiled only if the query does not run on this node.
func (rr *resultReader) planOf(ctx context.Context, q *catalogue.Query) (*plan.Plan, error) {
	if r := rr.env.findRun(q.ID); r != nil {
		if p := r.monitor.Plan(); p != nil {
			return p, nil
		}
	}
	return rr.catalogue.Compile(ctx, q)
}

// sourcePartitions assigns the partitions of a status, which are in the order of the plan, to their sources.
func sourcePartitions(compiled *plan.Plan, all []PartitionStatus) (list []monitor.Partition) {
	source := -1
	for _, p := range all {
		if p.Partition == 0 {
			source++
		}
		if source >= len(compiled.Sources) {
			break
		}
		part := monitor.Partition{Source: &compiled.Sources[source], Number: p.Partition, Offset: p.Offset, Lag: p.Lag,
			LagMs: p.LagMs, Watermark: dataflow.MinTime, Idle: p.Idle, Guided: p.guided}
		part.Transaction = heldInput{topic: p.Topic, Hold: p.HeldBy}.wait()
		if p.Watermark != nil {
			part.Watermark = dataflow.Time(*p.Watermark)
		}
		list = append(list, part)
	}
	return list
}

// firstFailure returns the reason of the first dead letter of the present spec, or "" if it cannot be read.
func (rr *resultReader) firstFailure(q *catalogue.Query) string {
	var letter output.Reject
	dead, err := results.ReadLog(rr.topics, output.Dead.Topic(q.ID), 0, 1)
	if err != nil || len(dead.Rows) == 0 || json.Unmarshal(dead.Rows[0], &letter) != nil {
		return ""
	}
	return letter.Reason
}
