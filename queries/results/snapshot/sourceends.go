package snapshot

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"leat/internal/howto"
	"leat/internal/tick"
	"leat/log"
	"leat/log/bus"
	"leat/queries/engine/monitor"
	"leat/queries/plan"
	"leat/queries/plan/tablechange"
	"leat/queries/source"
	"leat/queries/source/store"
	"leat/queries/sql/sqlstate"
	"leat/queries/stored/catalogue"
)

// A statement reads the table of a source only up to an offset at which the table had a state of the database:
//
//  1. Usually that is its end in the newest cut, unless the statement reads a column that a backfill is rewriting.
//  2. A table that has left the cut still has its last complete state, because compaction stops there. That state is
//     used if it has the present columns. It is older than the other tables of the source, so a statement that also
//     reads one of those, or a view over one, waits for the end of the copy. There is nothing to wait for if the table
//     has stopped.
//
// In all other cases the statement gets an incompleteError.

// incompleteError says that a table of a source has no complete state that a statement could read.
type incompleteError struct {
	topic  bus.Topic
	reason string
	lasts  bool // waiting does not help
}

func (e *incompleteError) Error() string { return e.Unwrap().Error() }

func (e *incompleteError) Unwrap() error {
	return sqlstate.Errorf(sqlstate.ObjectNotInPrerequisiteState, "table %q cannot be read now, because %s", e.topic.Name,
		e.reason).WithHint(`Run the statement again later; %s shows the state of the table.`,
		howto.ShowSource.For(e.topic.Source()))
}

// IsIncomplete reports whether Run has failed, before it returned a row, because the table of a source is being copied
// or backfilled. The caller may call AwaitComplete, and then Run again.
func IsIncomplete(err error) bool {
	e, ok := errors.AsType[*incompleteError](err)
	return ok && !e.lasts
}

// AwaitComplete returns when the tables of sources in a run can be read. If they still cannot at the time until, it
// fails with SQLSTATE 55000.
func (r *Reader) AwaitComplete(ctx context.Context, run Run, until time.Time) error {
	const longestPause = 50 * time.Millisecond
	run.Moment = nil // its cut stays the same
	for pause := time.Millisecond; ; pause = min(2*pause, longestPause) {
		_, err := r.sourceEnds(run, new(Notices))
		if !IsIncomplete(err) || time.Now().After(until) {
			return err
		}
		if tick.Sleep(ctx, pause) != nil {
			return context.Cause(ctx)
		}
	}
}

// sourceTable is the table of a source that a plan reads.
type sourceTable struct {
	catalogue.StoredTable
	input  *plan.Source
	topic  bus.Topic
	cut    bus.TopicCut
	next   log.Offset // of the topic, as far as this node can read it
	joined bool       // it is not whole, and the plan also reads another table of the source
}

// sourceEnds returns, by their topics, the offsets up to which a run reads the tables of sources.
func (r *Reader) sourceEnds(run Run, notices *Notices) (map[string]log.Offset, error) {
	m := run.Moment
	tables, err := r.sourceTables(run)
	if err != nil {
		return nil, err
	}
	for _, t := range tables {
		if e := t.check(); e != nil {
			if m != nil && m.kept != nil && t.cut.Whole && t.cut.PendingColumns == nil {
				return nil, errMomentLost(fmt.Sprintf("the columns of table %q have changed", t.topic.Name))
			}
			r.addSourceCause(e)
			e.lasts = e.lasts || m != nil && m.patience.Past // earlier statements have read at its cut
			return nil, e
		}
	}
	ends := map[string]log.Offset{}
	for _, t := range tables {
		if !t.cut.Whole {
			notices.add(`table %q is stale: the rows are its last complete state, because %s; %s says more`,
				t.topic.Name, t.absence(), howto.ShowSource.For(t.topic.Source()))
		}
		ends[t.topic.Name] = t.cut.End
	}
	return ends, nil
}

// sourceTables reads the cut of each source only once, so that its tables are at the same one.
func (r *Reader) sourceTables(run Run) (tables []sourceTable, _ error) {
	p, cuts := run.Plan, map[string]bus.Cut{}
	for i := range p.Sources {
		topic, _ := r.config.Topics.Topic(p.Sources[i].Topic)
		if !topic.Owned {
			continue
		}
		at, err := r.config.Topics.Partition(topic.Name, 0)
		cut, known := cuts[topic.Source()]
		if err == nil && !known {
			cut, err = r.cutOf(run.Moment, at.Shard, topic.Source())
			cuts[topic.Source()] = cut
		}
		t := sourceTable{input: &p.Sources[i], topic: topic, cut: cut.Topics[topic.ID]}
		if err == nil && at.Next < t.cut.End { // the cut has moved since
			at, err = r.config.Topics.Partition(topic.Name, 0)
		}
		if err == nil {
			t.StoredTable, err = r.sources.Load(r.config.Docs, at.Shard, topic)
		}
		if err != nil {
			return nil, fmt.Errorf("find the last complete state of %q: %w", topic.Name, err)
		}
		t.next = at.Next
		tables = append(tables, t)
	}
	for i, t := range tables {
		tables[i].joined = !t.cut.Whole && r.readsOtherTable(run, t.topic)
	}
	return tables, nil
}

// readsOtherTable reports whether a run reads another table of the source that owns a topic, also through queries.
func (r *Reader) readsOtherTable(run Run, of bus.Topic) bool {
	isOther := func(name string) bool {
		other, _ := r.config.Topics.Topic(name)
		return other.Owned && other.ID != of.ID && other.Source() == of.Source()
	}
	isOverOther := func(t Table) bool { return t.Writer != nil && slices.ContainsFunc(t.Writer.Topics, isOther) }
	return slices.ContainsFunc(run.Plan.Sources, func(s plan.Source) bool { return isOther(s.Topic) }) ||
		slices.ContainsFunc(run.Tables, isOverOther)
}

// check returns nil if the table can be read up to its end in the cut.
func (t *sourceTable) check() *incompleteError {
	var change tablechange.Change
	change.Compare(t.input.Expects(), t.Described)
	e := &incompleteError{topic: t.topic}
	stopped := t.Stored.State == store.Stopped
	switch {
	case change.Effect != tablechange.Unaffected:
		e.reason, e.lasts = "it has changed since the statement began: "+change.String(), true
	case !t.cut.Whole && !t.Stored.HasLastState(t.cut.End):
		e.reason, e.lasts = t.absence(), stopped
	case !t.cut.Whole && t.joined && !stopped:
		e.reason = t.absence() + ", and its last complete state is older than the other tables in the statement"
	case t.cut.Whole && t.input.ReadsAny(t.cut.PendingColumns):
		e.reason = "its rows are being rewritten for these changed columns: " + strings.Join(t.cut.PendingColumns, ", ")
	case t.next < t.cut.End, t.cut.Whole && t.cut.SchemaVersion != 0 && t.cut.SchemaVersion != t.Stored.SchemaVersion:
		// The description may be newer than the cut. Or different replicas have answered, of which one is behind.
		e.reason = "its newest changes have yet to arrive"
	default:
		return nil
	}
	return e
}

// absence says why the table is not part of the cut.
func (t *sourceTable) absence() string {
	switch t.Stored.State {
	case store.Stopped:
		return "it has stopped"
	case store.Following:
		return "its source has yet to catch up with it"
	}
	return "it is being copied"
}

// addSourceCause adds to an error why the source makes no progress, if that is so.
func (r *Reader) addSourceCause(e *incompleteError) {
	if r.config.SourceProgress == nil {
		return
	}
	progress, err := r.config.SourceProgress(e.topic.Source())
	if err != nil { // the error is right without the cause
		return
	}
	if cause := monitor.SourceCause(e.topic.Source(), &progress, r.config.Clock.Now()); cause.Reason != "" {
		e.reason += "; " + cause.Message
	}
	e.lasts = e.lasts || progress.State == source.Paused
}
