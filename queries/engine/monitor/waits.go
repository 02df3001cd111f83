package monitor

import (
	"cmp"
	"fmt"
	"time"

	"leat/dataflow"
	"leat/internal/fault"
	"leat/internal/howto"
	"leat/log/tiered"
	"leat/queries/engine/activity"
	"leat/queries/output"
	"leat/queries/plan"
	"leat/queries/sink"
	"leat/queries/source/store"
	"leat/queries/spec"
	"leat/queries/spec/advice"
)

// Wait is a reason why a query that is neither paused nor failed does not advance, or why one of its sinks does not.
type Wait struct {
	Reason  string `json:"reason"` // in a status, one of WaitReasons
	Message string `json:"message"`
	Advice  string `json:"advice"`
}

// The reasons of a Wait.
const (
	waitPartition = "partition" // a source partition without new records holds back the watermark
	waitSource    = "source"    // a source, a table or a query delivers no changes, or a transaction is incomplete
	waitSink      = "sink"      // a sink cannot write
	waitError     = "error"     // the job gets a temporary error, and tries again
	waitLeader    = "leader"    // the shard of the query has no leader, so no node runs it
	waitStart     = "start"     // the job waits for its shards, or restores its state
	waitStalled   = "stalled"   // no epoch is committed, for none of the other reasons

	waitTransaction = "transaction" // the open transaction of a producer withholds records
)

// WaitReasons returns the values of Wait.Reason that a status can have.
func WaitReasons() []string {
	return []string{waitPartition, waitSource, waitSink, waitError, waitLeader, waitStart, waitStalled, waitTransaction}
}

// How long a condition lasts before it is reported. Errors and a missing leader are reported at once.
const (
	stopReportedAfter  = time.Second      // a partition stops the reading of the others
	holdReportedAfter  = time.Minute      // a partition keeps windows open
	startReportedAfter = 10 * time.Second // a job or a sink is starting
	partReportedAfter  = 10 * time.Second // a source has stored a part of a transaction
	StallReportedAfter = time.Minute      // there is work, and no epoch
)

// maxWaitErrorBytes limits the text of an error in a report.
const maxWaitErrorBytes = 1024

func errorText(err error) string { return output.Truncate(err.Error(), maxWaitErrorBytes) }

const checkCluster = howto.ShowCluster + ` shows nodes that are down and shards without a leader`

// holdWait describes a partition that the query waits for.
func holdWait(query Subject, h activity.Hold) Wait {
	w := Wait{Reason: waitPartition}
	if h.Query != "" {
		w.Message = fmt.Sprintf("rows wait for event time to pass, because the watermark of query %q does not move", h.Query)
		w.Advice = howto.ShowQuery.For(h.Query) +
			` says what holds it back, and "max_delay" or "idle_timeout" there limits the wait`
		return w
	}
	if h.Guided {
		w.Message = fmt.Sprintf("rows wait for event time to pass, because the query that writes topic %q may still "+
			"write older rows", h.Topic)
		change := fmt.Sprintf(`add "idle_timeout" to %s of this one, which makes such rows late; %s keeps the state`,
			query.Source(h.Topic), query.Edit())
		if query.IsSQL {
			change = query.AddToSource(h.Topic, advice.Set("idle_timeout", "5s")) + ", which makes such rows late"
		}
		w.Advice = `the status of that query shows what holds its watermark, and an "idle_timeout" there limits the ` +
			"wait; or " + change
		return w
	}
	w.Message = fmt.Sprintf("partition %d of topic %q has no records with an event time", h.Partition, h.Topic)
	if h.Watermark != dataflow.MinTime {
		w.Message = fmt.Sprintf("partition %d of topic %q has no new records and holds the watermark at %s",
			h.Partition, h.Topic, spec.InstantText(int64(h.Watermark)))
	}
	if h.Stops {
		w.Message = "the query has stopped reading because its state is large, and " + w.Message
	} else {
		w.Message = "rows wait for event time to pass, because " + w.Message
	}
	w.Advice = "produce a newer record to that partition, or " + idleAdvice(query, h)
	return w
}

// idleAdvice says how to limit the wait for a partition.
func idleAdvice(query Subject, h activity.Hold) string {
	wait := fmt.Sprintf("wait for the %s of %s, or shorten it", query.OptionName("idle_timeout"),
		spec.FormatDuration(h.IdleMs))
	switch {
	case query.IsSQL && h.IdleMs > 0:
		return wait + " with " + query.Alter([]advice.Option{advice.Set("idle_timeout", "…")}, h.Topic)
	case query.IsSQL:
		return "run " + query.Alter([]advice.Option{advice.Set("idle_timeout", "5s")}, h.Topic)
	case h.IdleMs > 0:
		return fmt.Sprintf("%s; %s keeps the state", wait, query.Edit())
	}
	return fmt.Sprintf(`add "idle_timeout" to %s that reads it; %s keeps the state`, query.Source(h.Topic), query.Edit())
}

// sourceWait describes a source that has no newer cut for the query. ok is false if there is none, or if the time that
// this has lasted is normal.
func sourceWait(c activity.CutWait, lasted time.Duration) (w Wait, ok bool) {
	if c.Source == "" {
		return alignmentWait(c), c.Query != "" || c.Shard != 0
	}
	table := fmt.Sprintf("table %s of source %q", cmp.Or(c.Table, c.Topic), c.Source)
	show := howto.ShowSource.For(c.Source)
	w = Wait{Reason: waitSource, Advice: "the query continues by itself; " + show + " says how far the source is"}
	switch c.State {
	case store.Following:
		if c.PendingColumns != "" {
			w.Message = fmt.Sprintf("the query writes nothing until all rows of %s have been updated for these changed "+
				"columns: %s",
				table, output.Truncate(c.PendingColumns, maxWaitErrorBytes))
			return w, true
		}
		w.Message = fmt.Sprintf("the query is waiting for the rest of a transaction, of which source %q has stored a "+
			"part in topic %q", c.Source, c.Topic)
		return w, lasted >= partReportedAfter
	case store.Stopped:
		w.Message = "the query writes nothing, because " + table + " has stopped"
		w.Advice = show + " says what to do; the query then continues by itself"
	default:
		w.Message = "the query writes nothing while " + table + " is being copied"
	}
	w.Message += detail(c.Reason)
	return w, true
}

// alignmentWait describes a query or a shard that keeps the inputs of a query from being at one moment.
func alignmentWait(c activity.CutWait) Wait {
	if c.Query != "" {
		return Wait{waitSource,
			fmt.Sprintf("the query writes nothing until query %q has caught up with its other inputs", c.Query),
			howto.ShowQuery.For(c.Query) + " says whether that query is paused, has failed or is behind; this one " +
				"continues by itself afterwards"}
	}
	return Wait{waitTransaction,
		fmt.Sprintf("the query writes nothing until shard %d knows which transactions have been committed", c.Shard),
		checkCluster + ", and " + howto.ListTransactions + " the open transactions; the query then continues by itself"}
}

// ExplainToReader returns a warning for the readers of the query with this report. ok is false unless that query waits
// for a source.
func (r Report) ExplainToReader(query string) (text string, ok bool) {
	for _, w := range r.Waits {
		if w.Reason == waitSource {
			return fmt.Sprintf("no new rows come from query %q, whose status says: %s; %s", query, w.Message, w.Advice), true
		}
	}
	return "", false
}

// lullWarning says what will release the last rows of a query whose sources have no new records. ok is false during
// an ordinary pause between records. A pause is ordinary if the clock has not passed the time at which the rows are
// due, or if a query without "idle_timeout" has emitted other rows. p is nil if the plan is not known.
func lullWarning(
	query Subject, p *plan.Plan, l activity.Lull, now time.Time, lasted time.Duration,
) (text string, ok bool) {
	overdue := int64(l.Due) < now.UnixMilli()
	if !l.Waits || l.Idle && !l.NoRows && !overdue || !l.Idle && (!l.NoRows || !overdue || lasted < holdReportedAfter) {
		return "", false
	}
	text = fmt.Sprintf("all records have been read, and the last rows wait for event time to pass %s: a newer record "+
		"advances it; ", spec.InstantText(int64(l.Watermark)))
	if query.IsSQL && p != nil {
		return text + fmt.Sprintf("after %s it advances with the clock; if no more records will come, run %s",
			query.Alter(idleOptions(l.Idle), streams(p)...), closeAll(query, streams(p))), true
	}
	advance := `"idle_advance": true`
	if !l.Idle {
		advance = `"idle_timeout" and ` + advance
	}
	return text + fmt.Sprintf(`with %s in each source it advances with the clock (%s); if no more records will come, `+
		`"until": "end" closes all windows at once (%s)`, advance, query.Edit(), query.Recompute()), true
}

// ErrorWait describes the error after which a job is started again, or reads a partition again.
func ErrorWait(err error) Wait {
	advice := checkCluster
	switch {
	case fault.KindOf(err) == fault.DiskFull:
		advice = freeDisk
	case tiered.IsPending(err):
		advice = "make sure that every node can reach the object store"
	case tiered.IsUnreadable(err):
		advice = "put the object back"
	}
	return Wait{waitError, "the query cannot continue: " + errorText(err), advice + "; the query then continues by itself"}
}

const freeDisk = "free disk space, for example by deleting records or shortening their retention"

// sinkWait describes a sink that does not write. err is nil if it is still starting.
func sinkWait(query Subject, to sink.Sink, err error) Wait {
	w := Wait{Reason: waitSink, Advice: checkCluster}
	if to.IsOutside() {
		w.Advice = "make sure that the target is running, reachable from every node, and accepts the rows"
	}
	if err == nil {
		w.Message = fmt.Sprintf("sink %s has not written anything since it was started", to)
		return w
	}
	w.Message = fmt.Sprintf("sink %s cannot write: %s", to, errorText(err))
	switch kind, f := fault.KindOf(err), fault.As(err); {
	case f != nil && f.Code == "no_quorum": // the target is not to blame
		w.Advice = checkCluster
	case f != nil && f.Code == sink.CodeRefused:
		w.Advice = fmt.Sprintf("change the target so that it takes the row, or turn such rows into dead letters: add %s "+
			"with %s", query.OnError(), query.Edit())
	case kind == fault.DiskFull:
		w.Advice = freeDisk
	case kind == fault.Exhausted && to.Namespace != "":
		w.Advice = "delete keys to make room in the key-value store"
	}
	w.Advice += "; the sink then continues by itself"
	return w
}

// phaseWait describes a job that has been in a phase for some time. ok is false if that time is normal.
func phaseWait(query string, phase activity.Phase, lasted time.Duration) (w Wait, ok bool) {
	switch phase {
	case activity.Starting:
		return Wait{waitStart, "the query is waiting for the shards that it needs to start", checkCluster},
			lasted >= startReportedAfter
	case activity.Restoring:
		return Wait{waitStart, "the query is restoring its state", "it continues by itself; a large state takes a while"},
			lasted >= startReportedAfter
	case activity.Queued:
		return Wait{waitStalled, "the query is waiting for memory that other busy queries of its node are using",
				"it continues by itself; to speed it up, pause other queries, or give the node more memory " +
					"and a higher --max-state-bytes"},
			lasted >= StallReportedAfter/2 // before a status calls it stalled for no known reason
	}
	if phase == activity.Resting || lasted < StallReportedAfter {
		return Wait{}, false
	}
	return StalledWait(query), true
}

// writerWait describes a job that starts when a query that it depends on has caught up.
func writerWait(writer string) Wait {
	return Wait{waitStart, fmt.Sprintf("the query is waiting for query %q to catch up", writer),
		"it then continues by itself; " + howto.ShowQuery.For(writer) + " says how far that query is"}
}

// StalledWait describes a query that has committed nothing for StallReportedAfter although it has work.
func StalledWait(query string) Wait {
	return Wait{waitStalled, "the query has work to do, but has committed nothing for more than a minute",
		fmt.Sprintf(`%s; if the cluster is healthy, %s and %s restart the query from its last commit`,
			checkCluster, howto.PauseQuery.For(query), howto.ResumeQuery.For(query))}
}

// LeaderWait describes a query whose shard has no known leader. If this node is cut off, it may run elsewhere.
func LeaderWait(shard uint64) Wait {
	return Wait{waitLeader, fmt.Sprintf("the query's shard %d has no leader that this node can reach", shard),
		"start or reconnect the nodes that " + howto.ShowCluster + " shows as down; the query then continues by itself"}
}
