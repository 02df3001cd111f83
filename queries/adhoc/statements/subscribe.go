package statements

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"slices"
	"sync"
	"time"

	"leat/codecs"
	"leat/queries/engine/monitor"
	"leat/queries/results/snapshot"
	"leat/queries/results/view"
	"leat/queries/spec/sqltable"
	"leat/queries/sql"
	"leat/queries/sql/sqlstate"
	"leat/queries/sql/sqltype"
)

// heartbeat is the time without changes after which a subscription repeats its offset.
const heartbeat = 15 * time.Second

// ChangeCopies is how many times a subscription holds a change: as it was read, as a record, and as a row.
const ChangeCopies = 3

// maxKeptText is the largest buffer that a subscription keeps between two rows, where it does not count.
const maxKeptText = 64 << 10

// subscriber turns the changes of a view into the rows of subscribe(). It holds one row at a time.
type subscriber struct {
	table   *sqltable.Definition
	project *projection
	out     *output
	text    []byte
	pending bool      // the next offset has to be sent
	sent    time.Time // when the last one was
	warn    func()    // passes on the caveats that are new
	// learnLabels replaces project if an enum has further labels.
	learnLabels   func() error
	outageChanged <-chan struct{} // also ends the wait for changes
}

// subscribe passes on the rows of a view and then its changes, until an error or the LIMIT ends it.
func (e *execution) subscribe(ctx context.Context, statement *sql.Select, q bound, to Stream) (count int64, _ error) {
	table := q.catalog.Definition(q.Subscription.View)
	if table == nil || table.Kind != sqltable.Query {
		return 0, sqlstate.At(sql.ErrNotSubscribable(q.Subscription.View.Name), q.Subscription.At)
	}
	if q.Limit == 0 {
		return 0, nil
	}
	e.trees.Release() // the protocol counts what remains of them
	e.notify(q.Warnings...)
	var told monitor.Told
	changes, wasStale, err := e.follow(ctx, table, q.Subscription.Offset, &told)
	if err != nil {
		return 0, err
	}
	defer changes.Close()
	changes.SetMeter(cmp.Or(e.Changes, e.task.NewMeter(ChangeCopies)))
	s := &subscriber{
		table: table, project: newProjection(ctx, q.Simple()), out: newOutput(q.Query, to.Row, heldRows{}), pending: true,
	}
	changes.ExpectColumns(table.Writer, s.project.paths)
	s.warn = func() { e.notify(told.News(e.queries.Snapshots.Caveats(table.Name))...) }
	s.learnLabels = func() (err error) {
		if q.checkLabels() == nil {
			return nil
		}
		if q, err = e.withPresentLabels(ctx, statement, q); err == nil {
			s.project = newProjection(ctx, q.Simple())
		}
		return err
	}
	for err == nil {
		s.outageChanged = e.queries.Status.OutageChanged()
		stale := e.queries.Status.Stale(table.Name)
		if stale != nil && !wasStale {
			e.notify("the view is stale: " + stale.Message + "; " + stale.Advice)
		} else if stale == nil && wasStale {
			e.notify("the view is fresh again")
		}
		wasStale = stale != nil
		if err = s.round(ctx, changes, to); err == nil && s.pending {
			err = e.confirmQuiet(ctx, table)
		}
	}
	if errors.Is(err, errEnough) {
		err = nil
	}
	return s.out.count, err
}

// withPresentLabels binds the statement of a subscription again. It fails if the rows that have been passed on might be
// others with the present labels.
func (e *execution) withPresentLabels(ctx context.Context, statement *sql.Select, q bound) (bound, error) {
	next, err := e.bindAnswer(ctx, statement)
	if err != nil {
		return q, err
	}
	keepsRanks := func(before, after *sqltype.UserType) bool {
		_, reordered := before.Compare(after)
		return !reordered
	}
	if !slices.Equal(q.Columns, next.Columns) || !q.SamePlan(next.Query) ||
		!slices.EqualFunc(q.Compared, next.Compared, keepsRanks) {
		return q, sqlstate.Errorf(sqlstate.ObjectNotInPrerequisiteState,
			"the labels of an enum have changed in a way that affects the subscription").
			WithHint("Subscribe again without an offset.")
	}
	return next, nil
}

// confirmQuiet fails on a node that is cut off from the majority. Such a node sees no changes either, and many
// drivers do not show the notice that says so.
func (e *execution) confirmQuiet(ctx context.Context, table *sqltable.Definition) error {
	ctx, cancel := context.WithTimeout(ctx, heartbeat)
	defer cancel()
	tables := []snapshot.Table{{Definition: table}}
	_, err := e.queries.Snapshots.Await(ctx, tables, snapshot.Patience{}, &snapshot.Notices{})
	return err
}

// follow waits for a view and subscribes to it. It adds the caveats that it has passed on to told. saidStale is
// true if it has sent the notice that the view is stale.
func (e *execution) follow(
	ctx context.Context, table *sqltable.Definition, offset string, told *monitor.Told,
) (changes *view.Subscription, saidStale bool, err error) {
	ctx, cancel := context.WithTimeout(ctx, e.Timeout)
	defer cancel()
	var notices snapshot.Notices
	tables := []snapshot.Table{{Definition: table}}
	moment, err := e.queries.Snapshots.Await(ctx, tables, snapshot.Patience{Most: e.patience()}, &notices)
	if err != nil {
		return nil, false, err
	}
	e.notify(notices...)
	told.News(slices.DeleteFunc(e.queries.Snapshots.Caveats(table.Name), func(c monitor.Caveat) bool {
		return !slices.Contains(notices, c.Message)
	}))
	changes, err = e.queries.Views.FollowView(ctx, table.Name, view.Order{}, offset)
	return changes, moment.SaidStale(), err
}

// round passes on the changes up to the next moment at which the rows are consistent, and waits for more.
func (s *subscriber) round(ctx context.Context, changes *view.Subscription, to Stream) error {
	learnLabels := sync.OnceValue(s.learnLabels) // after Next has chosen the changes, see bound.checkLabels
	err := changes.Next(ctx, func(c view.Change) error {
		if err := learnLabels(); err != nil {
			return err
		}
		return s.change(c)
	})
	s.warn()
	if err == nil && s.pending {
		err = s.add("consistent", sql.OffsetColumn, changes.Offset(), nil)
		s.sent = time.Now()
	}
	if err := cmp.Or(err, to.Flush()); err != nil {
		return err
	}
	quiet, cancel := context.WithDeadline(ctx, s.sent.Add(heartbeat)) // changes of other queries also end the wait
	defer cancel()
	select {
	case <-changes.Changed(quiet):
	case <-s.outageChanged:
	}
	s.pending = quiet.Err() != nil
	return ctx.Err()
}

// change passes on a change. A deletion has the values of those columns that are parts of the key.
func (s *subscriber) change(c view.Change) error {
	s.pending = true
	if c.Row != nil {
		return s.add("upsert", sql.KeyColumn, string(c.Key), bytes.TrimSpace(c.Row[1:len(c.Row)-1]))
	}
	var values []json.RawMessage
	_ = json.Unmarshal(c.Key, &values) // it is an array
	var members [][]byte
	for i, part := range s.table.Writer.Key {
		path, _ := codecs.ParsePath(part.Path) // a hidden member has none
		if i < len(values) && s.table.ColumnAt(path) != nil {
			members = append(members, append(append(codecs.AppendJSONString(nil, path.Steps()[0].Member), ':'), values[i]...))
		}
	}
	return s.add("delete", sql.KeyColumn, string(c.Key), bytes.Join(members, []byte(",")))
}

// add passes on a row with a text in one of the columns of subscribe(), and with some members of the view.
func (s *subscriber) add(change, column, text string, members []byte) error {
	s.text = append(s.text[:0], `{"`+sql.ChangeColumn+`":"`+change+`","`+column+`":`...)
	s.text = codecs.AppendJSONString(s.text, text)
	if len(members) > 0 {
		s.text = append(append(s.text, ','), members...)
	}
	s.text = append(s.text, '}')
	err := s.project.addRecord(s.table, s.text, s.out)
	if cap(s.text) > maxKeptText {
		s.text = nil
		s.project.forget()
	}
	return err
}
