package source

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"leat/log/bus"
	"leat/queries/source/store"
)

// Point is a point in the history of a database.
type Point struct {
	Position uint64 // see bus.Cut.Position
	ClockMs  int64  // a time of the database after that position
}

// isIn reports whether a cut has all transactions before the point. While a node of release 0.5 or earlier runs the
// source, its cuts have only the clock, which passes the point within a tick.
func (p Point) isIn(cut bus.Cut) bool {
	if cut.Position == 0 {
		return cut.ClockMs > p.ClockMs
	}
	return cut.Position >= p.Position
}

// lookEvery is how often Await looks for what changes no document in the shard of the source, such as a pause.
const lookEvery = 50 * time.Millisecond

// Await returns when the stored cut of a source has all transactions that its database had committed before the call,
// and includes some of its topics. It works on any node. It returns a NotCurrentError if the source is paused or has
// failed, if one of the tables has stopped, or if ctx ends.
func (m *Manager) Await(ctx context.Context, name string, topics []bus.Topic) error {
	goal, err := m.present(ctx, name)
	if err != nil {
		return err
	}
	var changed <-chan struct{}
	for {
		p, err := m.runningProgress(name)
		if err != nil {
			return err
		}
		missing, err := m.missing(&p, goal, topics)
		if missing == "" || err != nil {
			return err
		}
		if changed != nil { // otherwise look again first, so that no change is missed
			select {
			case <-changed:
			case <-m.node.Clock.After(lookEvery):
			case <-ctx.Done():
				return errNotCurrent(name, "%s", missing)
			}
		}
		changed = m.config.Docs.DocsChanged(p.Shard)
	}
}

// AwaitTable waits for the topic of a table that the database has in a followed schema, but that its source has yet to
// discover. It returns at once if there is no such table. It works on any node, and its errors are those of Await.
func (m *Manager) AwaitTable(ctx context.Context, topic string) error {
	name, _, _ := strings.Cut(topic, ".")
	topic, err := m.comingTopic(ctx, name, topic)
	if topic == "" || err != nil {
		return err
	}
	for !m.described(topic) {
		if _, err := m.runningProgress(name); err != nil {
			return err
		}
		if !m.node.Sleep(ctx, lookEvery) {
			return errNotCurrent(name, "has not added table %q yet", topic)
		}
	}
	return nil
}

// comingTopic returns the topic that a source has or will add, and whose name is topic in any case. It returns "" if
// there is none.
func (m *Manager) comingTopic(ctx context.Context, name, topic string) (string, error) {
	e, err := m.catalogue.find(name)
	if err != nil || !e.live() {
		return "", err
	}
	for _, t := range e.Tables {
		if strings.EqualFold(t.Topic, topic) {
			return t.Topic, nil
		}
	}
	if e.Spec.Schemas == nil {
		return "", nil
	}
	known, _, err := m.withLastDiscovery(e)
	if err != nil {
		return "", err
	}
	found, err := m.askDatabase(ctx, known, len(e.Tables))
	if err != nil {
		return "", errNotCurrent(name, "cannot ask its database for new tables: %s", oneLine(err))
	}
	admitted, problems := m.admit(e, e, found)
	if slices.ContainsFunc(problems, func(p Problem) bool { return !p.Warning }) { // discovery adds no table then
		return "", nil
	}
	for _, f := range admitted {
		if coming := bus.SourceTopic(name, topicPart(f.Short)); strings.EqualFold(coming, topic) {
			return coming, nil
		}
	}
	return "", nil
}

// present asks the database of a source where it is.
func (m *Manager) present(ctx context.Context, name string) (Point, error) {
	p, err := m.runningProgress(name)
	if err != nil {
		return Point{}, err
	}
	e, err := m.catalogue.find(name)
	if err != nil {
		return Point{}, err
	} else if e == nil {
		return Point{}, errUnknown(name)
	}
	kind, err := m.connected(&e.Spec)
	if err != nil {
		return Point{}, err
	}
	now, err := kind.Present(ctx, Source{Name: name, Token: e.Token, Connection: e.Spec.Connection}, p.Cut.Position)
	switch {
	case err != nil && ctx.Err() != nil:
		return now, errNotCurrent(name, "has got no answer from its database")
	case err != nil:
		return now, errNotCurrent(name, "cannot ask its database: %s", oneLine(err))
	case now.Position < p.Cut.Position:
		return now, errNotCurrent(name, "has changes that its database has lost, as by a restore")
	}
	return now, nil
}

// runningProgress is like Progress, but fails if the source makes none.
func (m *Manager) runningProgress(name string) (Progress, error) {
	p, err := m.Progress(name)
	switch p.State {
	case Paused:
		return p, errNotCurrent(name, "is paused")
	case Deleting:
		return p, errNotCurrent(name, "is being deleted")
	case Retrying:
		return p, errNotCurrent(name, "has failed: %s", p.Error)
	}
	return p, err
}

// missing says what Await has to wait for, "" if nothing.
func (m *Manager) missing(p *Progress, goal Point, topics []bus.Topic) (what string, _ error) {
	if !goal.isIn(p.Cut) {
		what = "has not caught up with its database"
	}
	for _, topic := range topics {
		if p.Cut.Topics[topic.ID].Whole {
			continue
		}
		table, _, err := store.LoadTable(m.config.Docs, p.Shard, topic)
		if err != nil {
			return "", err
		}
		if table.State == store.Stopped && p.State != Starting { // a run that begins may copy it again
			return "", errNotCurrent(topic.Source(), "has stopped following table %q: %s", topic.Name, table.Reason)
		}
		what = fmt.Sprintf("has not finished copying table %q", topic.Name)
	}
	if what != "" && p.Waiting != "" {
		what += ": " + p.Waiting
	}
	return what, nil
}

// NotCurrentError says why a source lacks changes of its database, or may lack some.
type NotCurrentError string

func (e NotCurrentError) Error() string { return string(e) }

func errNotCurrent(name, format string, args ...any) error {
	return NotCurrentError(fmt.Sprintf("source %q %s", name, fmt.Sprintf(format, args...)))
}
