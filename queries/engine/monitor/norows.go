package monitor

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"leat/dataflow"
	"leat/internal/howto"
	"leat/log"
	"leat/queries/output"
	"leat/queries/plan"
	"leat/queries/plan/sample"
	"leat/queries/spec"
	"leat/queries/spec/advice"
	"leat/queries/stored/checkpoint"
)

// Further reasons of a Wait. They explain to a reader why there is no next row, and are not a fault of the query.
const (
	noRowsFailed    = "failed"
	noRowsPaused    = "paused"
	noRowsReading   = "reading"      // records have yet to be read
	noRowsEmpty     = "no_records"   // the sources have no records
	noRowsSkipped   = "skipped"      // "start" has skipped all records
	noRowsDead      = "dead_letters" // all rows have failed
	noRowsFiltered  = "filtered"     // no row has passed all steps
	noRowsNoMatch   = "no_match"     // no rows fit a pattern, or its matches wait for the watermark
	noRowsLate      = "late"         // most rows were late, or a wrong clock makes new ones late
	noRowsTimeUnit  = "time_unit"    // event times seem to be seconds, and are read as milliseconds
	noRowsAhead     = "future"       // event times in the future do not move the watermark
	noRowsWatermark = "watermark"    // rows wait for a newer record
	noRowsEmit      = "emit"         // "emit" keeps the rows of groups back
	noRowsDue       = "now"          // rows wait for now() to pass
	noRowsCaughtUp  = "caught_up"    // all rows have been written
	noRowsPastEnd   = "past_end"     // the reader's offset is beyond the end of the results
)

// PastEndWait describes an offset that is beyond the end of the results by some rows.
func PastEndWait(offset log.Offset, rows int64) Wait {
	return Wait{noRowsPastEnd,
		fmt.Sprintf("offset %d is past the end of the results, which is at offset %d", offset, int64(offset)-rows),
		"if the query was restarted or created again, its rows begin at offset 0: read them from there"}
}

// Progress is what NoRows needs to know about a query that is running or has completed. Its functions read logs or
// ask about other queries, so NoRows calls them only if its answer depends on them.
type Progress struct {
	Subject
	Plan       *plan.Plan
	Completed  bool
	Rows       checkpoint.RowCounts
	Partitions []Partition // empty before the first checkpoint
	CatchingUp bool        // a query over tables is reading its backlog
	Draining   bool        // it is writing the rows that the watermark has released
	HasState   bool
	ShowsOpen  bool   // its open windows can be listed
	DueMs      *int64 // when now() lets the next row enter or leave
	Now        time.Time

	// Transaction is set if an open transaction withholds input. A healthy producer nearly always has one, so it must not
	// hide a cause that will remain after its commit.
	Transaction *Wait
	// FirstFailure returns the reason of the first dead letter, or "".
	FirstFailure func() string
	// Remedy is plan.Names.WaitRemedy.
	Remedy func() string
	// WriterRemedy is the same for the queries that this one reads, if they have no rows that wait; or else "".
	WriterRemedy func() string
	// Unmatched is the number of rows for which joins have found no partner.
	Unmatched int64
	// UnequalKeys is plan.Names.UnequalKeys if no row has been written.
	UnequalKeys []string
	// Gap is set if no row has been written, and a table has no rows for the times of those that are joined to it.
	Gap *sample.TableGap
	// Writer explains why a query that this one reads has no new rows. ok is false if that is unknown.
	Writer func(name string) (w Wait, ok bool)
}

// Partition is the progress in one source partition.
type Partition struct {
	Source     *plan.Source
	Number     int32
	Offset     int64
	Lag, LagMs int64
	Watermark  dataflow.Time // MinTime before the first event time
	Idle       bool
	Guided     bool // see activity.Hold
	Ahead      bool // its last record has not moved the watermark all the way, because it was ahead of its append time

	Transaction *Wait // set if an open transaction withholds its next records
}

// FailedWait explains that a query has no new rows because it has failed.
func FailedWait(query Subject, reason string) Wait {
	return Wait{noRowsFailed, "the query has failed: " + output.Truncate(reason, maxWaitErrorBytes),
		fmt.Sprintf(`remove the cause, then run %s and %s; or correct the %s with %s`,
			howto.PauseQuery.For(query.Name), howto.ResumeQuery.For(query.Name), query.Definition(), query.Recompute())}
}

// PausedWait explains that a query has no new rows because it is paused.
func PausedWait(query string) Wait {
	return Wait{noRowsPaused, "the query is paused", "run " + howto.ResumeQuery.For(query)}
}

// HoldsResults reports whether the wait keeps the query from writing results. That of a sink does not.
func (w Wait) HoldsResults() bool { return w.Reason != waitSink }

// IsForPartition reports whether a partition without new records is the reason.
func (w Wait) IsForPartition() bool { return w.Reason == waitPartition }

// IsForSource reports whether a source or another query is the reason.
func (w Wait) IsForSource() bool { return w.Reason == waitSource }

// NoRows explains why a query has no next row, and names the change that helps. Unlike a Report, it needs nothing from
// the node that runs the query, and does not wait to see whether a condition lasts: a reader has asked.
func NoRows(p *Progress) Wait {
	var lag int64
	for _, part := range p.Partitions {
		lag += part.Lag
	}
	rows := p.Rows
	switch {
	case len(p.Partitions) == 0:
		return Wait{waitStart, "the query is starting", continuesItself}
	case p.CatchingUp || rows.In == 0 && lag > 0:
		return reading(lag)
	case p.Draining:
		return Wait{noRowsReading, "the query is computing the rows of the records that it has read", continuesItself}
	case rows.In == 0 && p.Transaction != nil:
		return *p.Transaction
	case rows.In == 0:
		return p.nothingRead()
	case rows.Out == 0 && (rows.AllDead() > 0 || rows.Used == 0 && rows.DeadLettered > 0):
		return p.allFailed()
	case rows.Out == 0 && rows.Late > rows.Used:
		return p.late()
	case len(p.UnequalKeys) > 0:
		return Wait{noRowsFiltered, p.UnequalKeys[0], "correct the keys of the join with " + p.RecomputeOrRebuild()}
	case p.Gap != nil:
		return Wait{noRowsFiltered, p.Gap.Cause, p.Gap.Remedy + ", and apply that with " + p.RecomputeOrRebuild()}
	case rows.Out == 0 && rows.Used == 0:
		return p.dropped()
	}
	if w := p.Plan.Window; w != nil && w.Running && w.TTLMs == 0 && !p.Plan.Changes && !p.Plan.Sources[0].UntilEnd {
		return Wait{noRowsEmit, `a group's row is written when the group ends, and without "window" or "ttl" no group ends`,
			fmt.Sprintf("add %s to the query with %s", p.Spell(advice.Set("emit", "changes")), p.RecomputeOrRebuild())}
	}
	if rows.Out == 0 && p.Unmatched >= rows.Used && lag == 0 && p.Transaction == nil && p.Plan.HasOnlyInnerJoins() {
		return Wait{noRowsFiltered, "the join has found no match for " + counted(p.Unmatched, "row"),
			"produce a record that matches, or correct the keys or the window of the join with " + p.RecomputeOrRebuild()}
	}
	if w, ok := p.eventTime(); ok {
		return w
	}
	switch {
	case lag > 0:
		return reading(lag)
	case p.DueMs != nil && *p.DueMs <= p.Now.UnixMilli() && p.Transaction != nil:
		return *p.Transaction
	case p.DueMs != nil && !p.Completed:
		return Wait{noRowsDue, "the next row enters or leaves when now() is " + spec.InstantText(*p.DueMs),
			"no new record is needed for that"}
	case p.Plan.ChangesEveryMs > time.Second.Milliseconds() && !p.Completed:
		return Wait{noRowsEmit, "the query writes its changes only every " + spec.FormatDuration(p.Plan.ChangesEveryMs),
			fmt.Sprintf("wait, or shorten %s in %s with %s", p.OptionName("every"), p.OptionName("emit"), p.Edit())}
	case rows.Out == 0:
		return p.dropped()
	case p.Transaction != nil:
		return *p.Transaction
	}
	return p.orWriter(Wait{noRowsCaughtUp, "the query has read all records of " + p.topics(),
		"new rows are written when new records arrive"})
}

const continuesItself = "it continues by itself"

func reading(lag int64) Wait {
	if lag == 0 {
		return Wait{noRowsReading, "the query is catching up with its tables", continuesItself}
	}
	return Wait{noRowsReading, fmt.Sprintf("the query has yet to read %s", counted(lag, "record")), continuesItself}
}

func counted(n int64, noun string) string {
	if n == 1 {
		return "1 " + noun
	}
	return fmt.Sprintf("%d %ss", n, noun)
}

// streams returns the topics that the query reads and for whose watermark rows may wait.
func streams(p *plan.Plan) (topics []string) {
	for i := range p.Sources {
		if s := &p.Sources[i]; !s.Apart && s.Writer == nil {
			topics = append(topics, s.Topic)
		}
	}
	return topics
}

// topics names what the query reads.
func (p *Progress) topics() string {
	var names []string
	for i := range p.Plan.Sources {
		s := &p.Plan.Sources[i]
		name := fmt.Sprintf("topic %q", s.Topic)
		if s.Writer != nil {
			name = fmt.Sprintf("query %q", s.Writer.Name)
		}
		if !slices.Contains(names, name) {
			names = append(names, name)
		}
	}
	return strings.Join(names, " and ")
}

// firstTopic returns the first topic that the query reads, or "" if it reads only other queries.
func (p *Progress) firstTopic() string {
	for i := range p.Plan.Sources {
		if s := &p.Plan.Sources[i]; s.Writer == nil {
			return s.Topic
		}
	}
	return ""
}

// orWriter returns the explanation of the first other query that this one reads, or w if there is none.
func (p *Progress) orWriter(w Wait) Wait {
	for i := range p.Plan.Sources {
		if theirs, ok := p.writer(&p.Plan.Sources[i]); ok {
			return theirs
		}
	}
	return w
}

func (p *Progress) writer(s *plan.Source) (w Wait, ok bool) {
	if s.Writer == nil {
		return w, false
	}
	w, ok = p.Writer(s.Writer.Name)
	w.Message = fmt.Sprintf("it reads query %q, which has no new rows: %s", s.Writer.Name, w.Message)
	return w, ok
}

func (p *Progress) nothingRead() Wait {
	for _, part := range p.Partitions {
		if part.Offset > 0 && part.Source.Start.Kind != spec.StartEarliest {
			change := `remove "start" with ` + p.RecomputeOrRebuild()
			if p.IsSQL {
				change = "run " + p.Alter([]advice.Option{advice.Set("start", "earliest")}, part.Source.Topic)
			}
			return Wait{noRowsSkipped, fmt.Sprintf(`no record has arrived in topic %q after the "start" of the query`,
				part.Source.Topic), "produce a record, or " + change + " to read the earlier ones"}
		}
	}
	if p.Completed {
		return Wait{noRowsEmpty, "the query has ended, and there were no records in " + p.topics(),
			"produce records, then run " + howto.RestartQuery.For(p.Name)}
	}
	produce := howto.Produce.For(p.firstTopic())
	advice := "produce some, for example with " + produce
	if p.IsSQL {
		advice = "add some, for example with INSERT or " + produce
	}
	return p.orWriter(Wait{noRowsEmpty, "there are no records in " + p.topics(), advice})
}

func (p *Progress) allFailed() Wait {
	message := counted(p.Rows.DeadLettered+p.Rows.FailedPanes, "row") + " could not be processed"
	if p.Rows.Filtered > 0 {
		message = fmt.Sprintf("the query has filtered out %s, and %s", counted(p.Rows.Filtered, "row"), message)
	}
	if reason := p.FirstFailure(); reason != "" {
		message += "; the first error is: " + output.Truncate(reason, maxWaitErrorBytes)
	}
	return Wait{noRowsDead, message,
		showDead(p.Subject) + " shows the records; correct the query with " + p.RecomputeOrRebuild()}
}

func (p *Progress) dropped() Wait {
	message := fmt.Sprintf("the query has read %s, and none has passed all of its steps", counted(p.Rows.In, "row"))
	if p.Rows.Filtered == p.Rows.In {
		message = fmt.Sprintf("the query has read %s, and has filtered out all of them", counted(p.Rows.In, "row"))
	}
	return Wait{noRowsFiltered, message, fmt.Sprintf(`%s shows which step drops them; if that `+
		`is not intended, correct it with %s`, howto.ShowSteps.For(p.Name), p.RecomputeOrRebuild())}
}

// futureMs is how far a watermark has to be ahead of the clock to be taken for the effect of a wrong clock.
const futureMs = int64(time.Hour / time.Millisecond)

// wrongClock returns a partition whose watermark is in the future, or nil.
func (p *Progress) wrongClock() *Partition {
	for i := range p.Partitions {
		if part := &p.Partitions[i]; int64(part.Watermark) > p.Now.UnixMilli()+futureMs {
			return part
		}
	}
	return nil
}

func (p *Progress) late() Wait {
	message := fmt.Sprintf("%d of %s arrived too late", p.Rows.Late, counted(p.Rows.In, "row"))
	if part := p.wrongClock(); part != nil {
		return Wait{noRowsLate, fmt.Sprintf("%s, because a record from the future has moved the watermark of topic %q "+
			"to %s", message, part.Source.Topic, spec.InstantText(int64(part.Watermark))),
			p.AddToSource(part.Source.Topic, advice.AheadOptions()...)}
	}
	topics := streams(p.Plan)
	if slices.ContainsFunc(p.Plan.Sources, hasMaxDelay) {
		name := p.OptionName("max_delay")
		return Wait{noRowsLate, message + ", because they were stored more than " + name + " after their events",
			showLate(p.Subject) + " shows them, and a longer " + name + " would wait for them; " + p.HistoryAdvice() +
				", with " + p.RecomputeOrRebuild() + "; " + p.RunOnce()}
	}
	change := fmt.Sprintf(`set "max_out_of_orderness" in %s to at least that with %s`, p.Source(topics...),
		p.Rebuild()) // a replacement would keep the watermark
	if p.IsSQL {
		change = "wait at least that long for them, as with " +
			p.Alter([]advice.Option{advice.Set("max_out_of_orderness", "1h")}, topics...)
	}
	return Wait{noRowsLate, message + ", because records with later event times arrived before them",
		showLate(p.Subject) + " shows how far they are behind; " + change + "; or " + p.RunOnce()}
}

func hasMaxDelay(s plan.Source) bool { return s.MaxDelay > 0 }
