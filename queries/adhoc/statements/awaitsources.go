package statements

import (
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"leat/log/bus"
	"leat/queries/adhoc/snapshot"
	"leat/queries/source"
	"leat/queries/sql/sqlstate"
)

// Sources waits for sources, see source.Manager.Await.
type Sources interface {
	Await(ctx context.Context, name string, topics []bus.Topic) error
}

// awaitSources implements Request.AwaitSources. It waits once for each topic, however often a write is attempted. It
// does not wait in a transaction that has its moment already.
func (e *execution) awaitSources(ctx context.Context, tables []snapshot.Table) error {
	if !e.AwaitSources || e.config.Sources == nil || e.keptMoment().IsChosen() {
		return nil
	}
	bySource, err := e.sourcesToAwait(tables)
	if err != nil {
		return err
	}
	// The wait ends a little before the statement's time, so that the error can say what was missing.
	left := e.Timeout
	if deadline, ok := ctx.Deadline(); ok {
		left = time.Until(deadline)
	}
	ctx, cancel := context.WithTimeout(ctx, left-min(left/10, time.Second))
	defer cancel()
	for _, name := range slices.Sorted(maps.Keys(bySource)) {
		if err := e.config.Sources.Await(ctx, name, bySource[name]); err != nil {
			return sourceError(ctx, name, err)
		}
		for _, topic := range bySource[name] {
			e.current = append(e.current, topic.ID)
		}
	}
	return nil
}

// sourcesToAwait returns the topics of sources behind some tables, without those that the statement has waited for.
func (e *execution) sourcesToAwait(tables []snapshot.Table) (bySource map[string][]bus.Topic, _ error) {
	bySource = map[string][]bus.Topic{}
	add := func(topics ...bus.Topic) {
		for _, topic := range topics {
			if topic.Owned && !slices.Contains(e.current, topic.ID) {
				bySource[topic.Source()] = append(bySource[topic.Source()], topic)
			}
		}
	}
	for _, t := range tables {
		if t.Writer == nil {
			topic, _ := e.config.Log.Topic(t.Topic)
			add(topic)
			continue
		}
		topics, err := e.queries.SourceTopics(t.Writer)
		if err != nil {
			return nil, err
		}
		add(topics...)
	}
	return bySource, nil
}

func sourceError(ctx context.Context, name string, err error) error {
	why, ok := errors.AsType[source.NotCurrentError](err)
	if !ok {
		return err
	}
	code, message := sqlstate.ObjectNotInPrerequisiteState, "cannot wait for sources"
	if ctx.Err() != nil {
		code, message = sqlstate.QueryCanceled, "canceling statement due to statement timeout"
	}
	return sqlstate.Errorf(code, "%s: %s", message, why).
		WithHint(`"leat source show %s" says more. Turn await_sources off to read the rows that have arrived.`, name)
}
