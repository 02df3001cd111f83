package status

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"leat/dataflow"
	"leat/internal/memory"
	"leat/internal/readscope"
	"leat/queries/engine/monitor"
	"leat/queries/manage/internal/runner"
	"leat/queries/output"
	"leat/queries/plan"
	"leat/queries/plan/sample"
	"leat/queries/results"
	"leat/queries/stored/catalogue"
)

// WhyNoRows explains to a client that has read all results why there is no next row. It returns nil if the query has
// completed and produced at least one row. It also returns nil if the status cannot be read, because the client's other
// calls report that error.
func (sr *Reader) WhyNoRows(ctx context.Context, name string) *monitor.Wait {
	q, err := sr.catalogue.Find(name)
	if err != nil {
		return nil
	}
	s, err := sr.StatusOf(q, true)
	switch held := slices.IndexFunc(s.Waiting, monitor.Wait.HoldsResults); {
	case err != nil, s.State == runner.StateCompleted && s.Rows.Out > 0:
		return nil
	case s.State == runner.StateFailed:
		return new(monitor.FailedWait(monitor.SubjectOf(q), s.Error))
	case s.State == runner.StatePaused:
		return new(monitor.PausedWait(name))
	// Report why the results are held back. If a partition blocks a query that has no results yet, or times in the future,
	// leave the explanation to monitor.NoRows, below.
	case held >= 0 && (s.Rows.Out > 0 && !slices.ContainsFunc(s.Partitions, isAhead) || !s.Waiting[held].IsForPartition()):
		return &s.Waiting[held]
	}
	ctx = readscope.WithLocalMetadata(ctx) // reading an empty view must not wait for a raft quorum
	compiled, err := sr.planOf(ctx, q)
	if err != nil {
		return nil
	}
	names := plan.Names{Topics: sr.topics, Records: sr.topics, Writers: sr.config.Writers}
	p := &monitor.Progress{
		Subject: monitor.SubjectOf(q), Plan: compiled, Completed: s.State == runner.StateCompleted, Rows: s.Rows,
		Partitions: sourcePartitions(compiled, s.Partitions), HasState: s.StateBytes > 0, Now: sr.node.Clock.Now(),
		CatchingUp:   s.CatchingUp != nil,
		Draining:     s.Draining,
		ShowsOpen:    canShowOpenWindows(q, s.StateBytes),
		Transaction:  sr.awaitedTransaction(q, &s).wait(),
		Remedy:       func() string { return names.WaitRemedy(ctx, compiled) },
		WriterRemedy: func() string { return sr.writerRemedy(ctx, names, compiled) },
		Unmatched:    unmatchedRows(s.Joins),
		FirstFailure: func() string { return sr.firstFailure(q) },
		Writer: func(writer string) (monitor.Wait, bool) {
			if w := sr.WhyNoRows(ctx, writer); w != nil {
				return *w, true
			}
			return monitor.Wait{}, false
		},
	}
	if s.Now != nil {
		p.DueMs = s.Now.DueMs
	}
	if s.Rows.Out == 0 {
		p.UnequalKeys = names.UnequalKeys(ctx, compiled)
		gaps := names.TableGaps(ctx, compiled)
		if at := slices.IndexFunc(gaps, func(g sample.TableGap) bool { return g.DropsAll }); at >= 0 {
			p.Gap = &gaps[at]
		}
	}
	return new(monitor.NoRows(p))
}

func isAhead(p PartitionStatus) bool { return p.ahead }

// writerRemedy returns advice for a user whose query waits for the watermarks of upstream queries. For each upstream
// query of the given plan, it says how to keep idle partitions from holding back the watermark.
func (sr *Reader) writerRemedy(ctx context.Context, names plan.Names, reader *plan.Plan) string {
	var remedies []string
	for _, writer := range monitor.WritersByEventTime(ctx, sr.catalogue, reader) {
		remedies = append(remedies, fmt.Sprintf("in query %q, %s", writer.Name, names.WaitRemedy(ctx, writer)))
	}
	return strings.Join(remedies, "; ")
}

// planOf returns the plan of q. It reuses the job's plan if q runs on this node, and otherwise compiles q.
func (sr *Reader) planOf(ctx context.Context, q *catalogue.Query) (*plan.Plan, error) {
	if r := sr.config.Runner.Find(q.ID); r != nil {
		if p := r.Monitor().Plan(); p != nil {
			return p, nil
		}
	}
	return sr.catalogue.Compile(ctx, q)
}

// sourcePartitions pairs each partition status with the plan input that the partition belongs to. The statuses must be
// in the order of compiled.Sources.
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
			LagMs: p.LagMs, Watermark: dataflow.MinTime, Idle: p.Idle, Guided: p.guided, Ahead: p.ahead}
		part.Transaction = blockingTxn{topic: p.Topic, Hold: p.HeldBy}.wait()
		if p.Watermark != nil {
			part.Watermark = dataflow.Time(*p.Watermark)
		}
		list = append(list, part)
	}
	return list
}

// firstFailure returns the error message in q's first dead letter, or "" if there is none or it cannot be read.
func (sr *Reader) firstFailure(q *catalogue.Query) string {
	var letter output.Reject
	dead, err := results.ReadLog(sr.topics, output.Dead.Topic(q.ID), 0, 1, memory.Unmetered)
	if err != nil || len(dead.Rows) == 0 || json.Unmarshal(dead.Rows[0], &letter) != nil {
		return ""
	}
	return letter.Reason
}
