package snapshot

import (
	"context"
	"slices"
	"time"

	"leat/internal/howto"
	"leat/internal/readscope"
	"leat/log"
	"leat/log/bus"
	"leat/queries/engine/monitor"
	"leat/queries/spec"
	"leat/queries/spec/sqltable"
	"leat/queries/sql/sqlstate"
	"leat/queries/stored/catalogue"
	"leat/queries/stored/checkpoint"
	"leat/queries/stored/moments"
)

// delayedPatience limits the wait for a view that is stale although its query is running. Such a query often catches up
// quickly, for example after it was resumed, or when a transaction holds back only one of its inputs.
const delayedPatience = 500 * time.Millisecond

// waiting is the state of one call of Await.
type waiting struct {
	*Reader
	until     time.Time
	patience  Patience
	notices   *Notices
	confirmed []uint64 // shards
	awaited   []awaitedView
	ends      map[string][]log.Offset // see moments.Goal.Share; nil if each goal has its own
	// futile is true while Await visits the inputs of a view that will not process them soon. It then does not wait for
	// these inputs, but still collects the notices about them.
	futile bool
	// readers is the stack of the queries whose inputs are being awaited. Checking whether a query has failed costs more
	// than a lookup by key, so they are checked only once an input turns out to be behind.
	readers   []*catalogue.Query
	gaveUp    bool // the wait for a view ended before it had caught up, and a notice says so
	saidStale bool // see Moment.SaidStale
}

// awaitedView identifies a call of awaitView, so that it is not repeated.
type awaitedView struct {
	id     string // of the query
	futile bool
}

// Patience configures how long Await waits for views and for the open transactions of producers, and what happens when
// that time, Most, is up.
type Patience struct {
	Most time.Duration
	// Writes is set for a statement that writes. Await then fails if a transaction still withholds acknowledged records
	// after Most, because an UPDATE that has not seen them would overwrite them. Most does not limit the wait for the
	// lock of another statement.
	Writes bool
	// Populated makes Await fail if a view has no result after Most, because a table that it reads is being copied or
	// backfilled. The empty view would show a state that the database may never have had. It also turns on awaitRewrite.
	Populated bool
	// Past is set if the statement reads at a moment that was chosen earlier. Await then only collects notices.
	Past bool
}

// Await blocks until this node has the records of tables that were acknowledged before the call, and the views among
// tables have processed them. It adds a notice for each table that is still behind after p.Most. It does not wait for a
// view that is paused, has failed, or is known to be stalled.
func (r *Reader) Await(ctx context.Context, tables []Table, p Patience, notices *Notices) (m Moment, err error) {
	began := time.Now()
	m = Moment{waiting: waiting{Reader: r, patience: p, notices: notices}, tables: tables}
	w := &m.waiting
	if len(tables) > 1 && !p.Writes { // a write may wait for a lock, and then has to see what its holder wrote
		w.ends = map[string][]log.Offset{}
	}
	for _, t := range tables {
		w.until = began.Add(p.Most)
		switch t.Kind {
		case sqltable.Namespace: // it may move, so it is confirmed when it is read
			w.noticeTable(bus.Topic{Name: "kv." + t.Name}, w.config.Jobs.SinkCause(t.Topic))
		case sqltable.Query:
			err = w.awaitTable(ctx, t, began)
		default:
			topic, _ := r.config.Topics.Topic(t.Topic)
			if topic.Mirrored {
				w.awaitMirror(ctx, topic)
			}
			if !p.Past {
				err = w.awaitTopic(ctx, topic)
			}
			w.noticeSource(topic)
			w.noticeTable(topic, w.config.Jobs.SinkCause(t.Topic))
		}
		if err != nil {
			return m, err
		}
	}
	w.until = began.Add(p.Most)
	return m, nil
}

// awaitTable waits for a view that the statement reads directly, and adds the notices about it.
func (w *waiting) awaitTable(ctx context.Context, t Table, began time.Time) error {
	q, err := w.version(t.Writer)
	if err != nil {
		if w.patience.Past { // Fix will report that the moment is lost
			return nil
		}
		return err
	}
	if w.patience.Populated {
		if err := w.awaitRewrite(ctx, t); err != nil {
			return err
		}
	}
	stale := w.config.Jobs.StaleOf(q)
	// A view without an external source may catch up during the wait, so its staleness is checked afterwards.
	rechecks := stale != nil && !stale.External
	if rechecks {
		stale = nil
	}
	w.noticeStale(q.Name, stale)
	if stale != nil && stale.Delays() && !w.patience.Writes {
		w.until = began.Add(min(w.patience.Most, delayedPatience))
	}
	var seen *checkpoint.Checkpoint
	if !w.patience.Past {
		w.futile = stale != nil && stale.Stalled
		seen, err = w.awaitView(ctx, q)
		w.futile = false
	}
	if rechecks {
		if now := w.config.Jobs.StaleOf(q); now != nil && (now.IsStop() || w.gaveUp) {
			w.noticeStale(q.Name, now)
		}
	}
	for _, c := range w.caveatsOf(q, seen) {
		w.notices.add("%s", c.Message)
	}
	return err
}

// noticeStale adds a notice that view is stale, unless stale is nil.
func (w *waiting) noticeStale(view string, stale *monitor.Stale) {
	if stale != nil {
		w.notices.add("view %q is stale: %s; %s", view, stale.Message, stale.Advice)
		w.saidStale = true
	}
}

// SaidStale reports whether Await has added a notice that one of the views is stale.
func (m *Moment) SaidStale() bool { return m.saidStale }

func (w *waiting) noticeSource(topic bus.Topic) {
	if !topic.Owned || w.config.SourceProgress == nil {
		return
	}
	progress, err := w.config.SourceProgress(topic.Source())
	cause := monitor.SourceCause(topic.Source(), &progress, w.config.Clock.Now())
	if err != nil {
		cause = monitor.UnreadableCause(err)
	}
	w.noticeTable(topic, cause)
}

// noticeTable adds a notice that topic is stale, unless cause is the zero value.
func (w *waiting) noticeTable(topic bus.Topic, cause monitor.Wait) {
	if cause.Reason != "" {
		w.notices.add("table %q is stale: %s; %s", topic.Name, cause.Message, cause.Advice)
	}
}

func (w *waiting) confirm(ctx context.Context, shard uint64) error {
	if slices.Contains(w.confirmed, shard) {
		return nil
	}
	w.confirmed = append(w.confirmed, shard)
	return w.config.Confirm(ctx, shard)
}

// awaitTopic blocks until this node can read the acknowledged records of topic.
func (w *waiting) awaitTopic(ctx context.Context, topic bus.Topic) error {
	for p := range topic.Partitions {
		at, err := w.config.Topics.Partition(topic.Name, p)
		if err == nil {
			err = w.confirm(ctx, at.Shard)
		} else { // it may just have been created through another node
			err = w.config.Topics.Barrier(ctx, bus.MetaShard, topic.Name)
		}
		if err == nil && !topic.Owned { // producers cannot write to the topic of a source
			err = w.awaitTransactions(ctx, topic.Name, p)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// awaitTransactions blocks until no open transaction hides acknowledged records of partition p. It does not wait for a
// transaction that hides only uncommitted records.
func (w *waiting) awaitTransactions(ctx context.Context, topic string, p int32) error {
	topics := w.config.Topics
	at, err := topics.Partition(topic, p)
	for goal := at.End(); err == nil && at.Delayed > 0 && at.Next < goal; at, err = topics.Partition(topic, p) {
		var impatient <-chan time.Time
		left := time.Until(w.until)
		if !w.patience.Writes || !at.HeldBy.IsStatement() {
			impatient = time.After(left)
		}
		if impatient != nil && (w.futile && !w.patience.Writes || left <= 0) {
			why := monitor.TransactionWait(topic, at.Hold())
			if w.patience.Writes {
				return sqlstate.Errorf(sqlstate.LockNotAvailable, "nothing was written, because %s", why.Message).
					WithHint("Repeat the statement when the transaction has ended; %s shows it.", howto.ListTransactions)
			}
			w.notices.add("the rows lack the newest changes, because %s; %s", why.Message, why.Advice)
			break
		}
		moved, err := topics.Wait(topic, p, at.Next)
		if err != nil {
			return err
		}
		select {
		case <-moved:
		case <-impatient:
		case <-ctx.Done():
			return context.Cause(ctx)
		}
		if impatient == nil { // waiting for another statement does not count against Patience.Most
			w.until = time.Now().Add(left)
			readscope.Restart(ctx)
		}
	}
	return err
}

// awaitView waits for the inputs of q, recursively, and then for q itself. It returns Goal.Seen, or nil.
func (w *waiting) awaitView(ctx context.Context, q *catalogue.Query) (*checkpoint.Checkpoint, error) {
	call := awaitedView{q.ID, w.futile}
	if slices.Contains(w.awaited, call) {
		return nil, nil
	}
	w.awaited = append(w.awaited, call)
	if err := w.confirm(ctx, q.Shard); err != nil {
		return nil, err
	}
	w.futile = w.futile || q.Paused
	defer func() { w.futile = call.futile }()
	inputs, gaveUpBefore := q.Parsed.Topics(), w.gaveUp
	w.gaveUp = false
	defer func() { w.gaveUp = w.gaveUp || gaveUpBefore }()
	for _, input := range inputs {
		if err := w.awaitInput(ctx, q, input); err != nil {
			return nil, err
		}
	}
	goal, err := w.config.Moments.NewGoal(moments.Query{ID: q.ID, Name: q.Name, Shard: q.Shard}, inputs, w.config.Clock)
	if err != nil {
		return nil, err
	}
	goal.RewriteEdit = q.RewriteEdit
	if w.ends != nil && !w.futile && !w.gaveUp {
		goal.Share(inputs, w.ends)
	}
	// A query that reads up to cuts cannot advance in any input while one of its input queries is stopped.
	w.futile = w.futile || w.gaveUp && len(inputs) > 1 && q.Parsed.Rows.IsTable() && w.isInStep(q)
	err = w.awaitGoal(ctx, q, &goal)
	return goal.Seen, err
}

// isInStep reports whether a query reads its inputs only up to cuts, see checkpoint.Checkpoint.Inputs.
func (w *waiting) isInStep(q *catalogue.Query) bool {
	saved, _ := w.checkpointOf(q) // Goal.Try returns the error
	return saved != nil && saved.Inputs != nil
}

// awaitGoal waits until q has reached goal, or adds a notice that says why it has not.
func (w *waiting) awaitGoal(ctx context.Context, q *catalogue.Query, goal *moments.Goal) error {
	for {
		job, local := w.config.Jobs.Activity(q)
		progress, err := goal.Try(&job.Live, local)
		if progress == moments.Ending || progress == moments.Ended {
			w.notices.add("view %q lacks the newest changes, because a rebuild is replacing its query", q.Name)
			w.gaveUp = true
		}
		if err != nil || progress == moments.Reached || progress == moments.Ended {
			return err
		}
		if w.givesUp(q) {
			w.gaveUp = true
			return w.checkPopulated(q)
		}
		if err := goal.Wait(ctx); err != nil {
			return err
		}
	}
}

// awaitInput waits until input, one of the inputs of q, has all records that were acknowledged before the statement.
func (w *waiting) awaitInput(ctx context.Context, q *catalogue.Query, input *spec.Source) error {
	if input.Writer == nil {
		topic, exists := w.config.Topics.Topic(input.Topic)
		if !exists && bus.ValidTopic(input.Topic) {
			w.notices.add("view %q no longer changes, because topic %q has been deleted", q.Name, input.Topic)
			w.gaveUp = true
		}
		return w.awaitTopic(ctx, topic)
	}
	writer, err := w.version(input.Writer)
	if err != nil {
		w.notices.add("view %q lacks the newest changes until it has been rebuilt with the new results of query %q", q.Name,
			input.Writer.Name)
		w.gaveUp, w.futile = true, true
		return nil
	}
	w.readers = append(w.readers, q)
	defer func() { w.readers = w.readers[:len(w.readers)-1] }()
	_, err = w.awaitView(ctx, writer)
	return err
}

// whyHopeless returns the reason why q will not process its inputs in time, or "" if it still may.
func (w *waiting) whyHopeless(q *catalogue.Query) string {
	switch {
	case q.Paused:
		return "is paused"
	case w.hasFailed(q):
		return "has failed"
	case time.Now().After(w.until):
		return "is behind"
	}
	return ""
}

// givesUp reports whether to stop waiting for q, which is behind. If so, it adds a notice with the reason.
func (w *waiting) givesUp(q *catalogue.Query) bool {
	why := w.whyHopeless(q)
	switch {
	case why != "":
	case w.futile, w.readsUnpopulated(q), slices.ContainsFunc(w.readers, w.hasFailed): // waiting is of no use
		why = "is behind"
	default:
		now, err := w.config.Catalogue.Find(q.Name) // it may have been paused or become stale during the wait
		if err != nil {
			return false
		}
		if stale := w.config.Jobs.StaleOf(now); stale != nil && stale.Stalled {
			w.noticeStale(q.Name, stale)
			return true
		}
		if !now.Paused {
			return false
		}
		why = "is paused"
	}
	w.notices.add(`view %q lacks the newest changes, because its query %s; %s says more`,
		q.Name, why, howto.ShowQuery.For(q.Name))
	return true
}

// readsUnpopulated reports whether q depends on a query that has no result yet and is paused or has failed.
func (w *waiting) readsUnpopulated(q *catalogue.Query) bool {
	for i := range q.Reads {
		writer, err := w.version(&q.Reads[i])
		if err != nil { // awaitInput has added a notice
			continue
		}
		saved, _ := w.checkpointOf(writer) // Goal.Try has returned the error
		if saved != nil && saved.CatchUp == nil {
			continue
		}
		if writer.Paused || w.hasFailed(writer) || w.readsUnpopulated(writer) {
			return true
		}
	}
	return false
}

// checkPopulated implements Patience.Populated for a query that is behind.
func (w *waiting) checkPopulated(q *catalogue.Query) error {
	saved, err := w.checkpointOf(q)
	if err != nil || !w.patience.Populated || w.futile || saved != nil && !saved.AwaitsFirstCut() {
		return err
	}
	for _, input := range q.Parsed.Topics() {
		topic, _ := w.config.Topics.Topic(input.Topic)
		if !topic.Owned || input.Table == nil {
			continue
		}
		at, err := w.config.Topics.Partition(topic.Name, 0)
		if err != nil {
			return err
		}
		cut, err := w.cutOf(nil, at.Shard, topic.Source())
		if err != nil {
			return err
		}
		if part := cut.Topics[topic.ID]; !part.Whole || part.PendingColumns != nil {
			return sqlstate.Errorf(sqlstate.ObjectNotInPrerequisiteState,
				"view %q has no result yet, because table %q is being copied or backfilled, or has stopped",
				q.Name, topic.Name).
				WithHint(`Run the statement again later; %s shows the state of the table.`, howto.ShowSource.For(topic.Source()))
		}
	}
	return nil
}
