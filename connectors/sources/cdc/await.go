package cdc

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"leat/log/bus"
	"leat/queries/source"
	"leat/queries/source/store"
)

// Point is a point in the history of a database.
type Point struct {
	Position uint64 // see bus.Cut.Position
	ClockMs  int64  // a time of the database after that position
}

// isIn reports whether a cut has all transactions before the point. A cut without a position, see
// bus.Cut.Position, is compared by its clock.
func (p Point) isIn(cut bus.Cut) bool {
	if cut.Position == 0 {
		return cut.ClockMs > p.ClockMs
	}
	return cut.Position >= p.Position
}

// lookEvery is how often Await looks for what changes no document in the shard of the source, such as a pause.
const lookEvery = 50 * time.Millisecond

// Await returns when the stored cut of a source has all transactions that its database had committed before the call,
// and includes some of its topics.
func (d *driver) Await(ctx context.Context, e *source.Entry, topics []bus.Topic) error {
	name := e.Spec.Name
	goal, err := d.present(ctx, e)
	if err != nil {
		return err
	}
	var changed <-chan struct{}
	for {
		p, err := d.host.RunningProgress(name)
		if err != nil {
			return err
		}
		missing, err := d.missing(&p, goal, topics)
		if missing == "" || err != nil {
			return err
		}
		if changed != nil { // otherwise look again first, so that no change is missed
			select {
			case <-changed:
			case <-d.host.Node.Clock.After(lookEvery):
			case <-ctx.Done():
				return source.NotCurrent(name, "%s", missing)
			}
		}
		changed = d.host.Docs.DocsChanged(p.Shard)
	}
}

// AwaitTable waits for the topic of a table that the database has in a followed schema, but that its source has yet to
// discover. It returns at once if there is no such table.
func (d *driver) AwaitTable(ctx context.Context, e *source.Entry, topic string) error {
	name := e.Spec.Name
	topic, err := d.comingTopic(ctx, entryOf(e), topic)
	if topic == "" || err != nil {
		return err
	}
	for !d.described(topic) {
		if _, err := d.host.RunningProgress(name); err != nil {
			return err
		}
		if !d.host.Node.Sleep(ctx, lookEvery) {
			return source.NotCurrent(name, "has not added table %q yet", topic)
		}
	}
	return nil
}

// comingTopic returns the topic that a source has or will add, and whose name is topic in any case. It returns "" if
// there is none.
func (d *driver) comingTopic(ctx context.Context, e *entry, topic string) (string, error) {
	name := e.Spec.Name
	for _, t := range e.Tables {
		if strings.EqualFold(t.Topic, topic) {
			return t.Topic, nil
		}
	}
	if e.Spec.Schemas == nil {
		return "", nil
	}
	known, _, err := d.withLastDiscovery(e)
	if err != nil {
		return "", err
	}
	found, err := d.askDatabase(ctx, known, len(e.Tables))
	if err != nil {
		return "", source.NotCurrent(name, "cannot ask its database for new tables: %s", source.OneLine(err))
	}
	admitted, problems := d.admit(e, e, found)
	if slices.ContainsFunc(problems, func(p source.Problem) bool { return !p.Warning }) { // discovery adds no table then
		return "", nil
	}
	for _, f := range admitted {
		if coming := bus.SourceTopic(name, source.TopicPart(f.Short)); strings.EqualFold(coming, topic) {
			return coming, nil
		}
	}
	return "", nil
}

// present asks the database of a source where it is.
func (d *driver) present(ctx context.Context, e *source.Entry) (Point, error) {
	name := e.Spec.Name
	p, err := d.host.RunningProgress(name)
	if err != nil {
		return Point{}, err
	}
	now, err := d.db.Present(ctx, Source{Name: name, Token: e.Token, Connection: e.Spec.Connection}, p.Cut.Position)
	switch {
	case err != nil && ctx.Err() != nil:
		return now, source.NotCurrent(name, "has received no answer from its database")
	case err != nil:
		return now, source.NotCurrent(name, "cannot ask its database: %s", source.OneLine(err))
	case now.Position < p.Cut.Position:
		return now, source.NotCurrent(name, "is ahead of its database, which has lost changes, for example in a restore")
	}
	return now, nil
}

// missing says what Await has to wait for, "" if nothing.
func (d *driver) missing(p *source.Progress, goal Point, topics []bus.Topic) (what string, _ error) {
	if !goal.isIn(p.Cut) {
		what = "has not caught up with its database"
	}
	for _, topic := range topics {
		if p.Cut.Topics[topic.ID].Whole {
			continue
		}
		table, _, err := store.LoadTable(d.host.Docs, p.Shard, topic)
		if err != nil {
			return "", err
		}
		if table.State == store.Stopped && p.State != source.Starting { // a run that begins may copy it again
			return "", source.NotCurrent(topic.Source(), "has stopped following table %q: %s", topic.Name, table.Reason)
		}
		what = fmt.Sprintf("has not finished copying table %q", topic.Name)
	}
	if what != "" && p.Waiting != "" {
		what += ": " + p.Waiting
	}
	return what, nil
}
