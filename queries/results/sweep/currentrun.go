package sweep

import (
	"context"
	"math"
	"slices"
	"time"

	"leat/log"
	"leat/log/bus"
	"leat/queries/output"
	"leat/queries/relation"
	"leat/queries/sink"
	"leat/queries/source/store"
	"leat/queries/stored/catalogue"
	"leat/queries/stored/checkpoint"
)

// currentRun implements run with the catalogue, the logs and the documents.
type currentRun struct {
	*Sweeper
	q *catalogue.Query // as it is now
}

// checkpoint implements run.
func (r currentRun) checkpoint() (saved checkpoint.Checkpoint, ok bool) {
	saved, _, err := checkpoint.Load(r.Docs, r.q.Shard, r.q.ID)
	return saved, !r.failed(err)
}

// sourceEnds implements run. For a query with rounds, a table of a database ends at the cut: the job does not read
// further, and has no rows before there is one.
func (r currentRun) sourceEnds(ctx context.Context, rounds bool) (ends [][]log.Offset) {
	for i, source := range r.q.Parsed.Topics() {
		name := source.Topic
		topic, ok := r.Topics.Topic(name)
		if !ok || r.failed(r.Topics.Barrier(ctx, r.q.Shard, name)) {
			return nil
		}
		ends = append(ends, nil)
		for p := range topic.Partitions {
			one, err := r.Topics.Partition(name, p)
			if r.failed(err) {
				return nil
			}
			if rounds && topic.Owned && source.Table != nil {
				if one.Next, ok = r.endOfCut(&topic, one.Shard); !ok {
					return nil
				}
			}
			ends[i] = append(ends[i], one.Next)
		}
	}
	return ends
}

// endOfCut returns the offset of a topic in the cut of the source that owns it. ok is false while it is not in the cut.
func (r currentRun) endOfCut(topic *bus.Topic, shard uint64) (end log.Offset, ok bool) {
	cut, err := store.LoadCut(r.Docs, shard, topic.Source())
	at := cut.Topics[topic.ID]
	return at.End, !r.failed(err) && at.Whole && len(at.PendingColumns) == 0
}

// writerPatience is the time within which a job gets the idle markers of a topic that a query or a source writes.
const writerPatience = 10 * time.Second

// logTimePatience is the same for a source that may follow the log time.
const logTimePatience = time.Second

// markerPatience implements run.
func (r currentRun) markerPatience(saved *checkpoint.Checkpoint) (patience time.Duration) {
	p := r.q.Parsed
	joins := relation.Has[relation.Join](p.Rows)
	if !p.HasStages() && (p.Rows.OverTables() || p.Rows.IsTable() && !joins && saved.Rows.Waiting == 0) {
		return 0 // no row waits for them
	}
	list, _ := r.Catalogue.All() // a query that cannot be read writes nothing
	for _, source := range r.q.Parsed.Topics() {
		writes := func(other *catalogue.Query) bool {
			return slices.ContainsFunc(other.Sinks, func(to sink.Sink) bool { return to.Topic == source.Topic })
		}
		timeout := time.Duration(source.IdleTimeout) * time.Millisecond
		if _, mirrored := r.Mirrors.Confirmed(source.Topic, 0); mirrored && timeout > 0 {
			if r.Mirrors.Recovering(source.Topic, source.IdleTimeout) {
				return math.MaxInt64
			}
			patience = max(patience, timeout+writerPatience)
		} else if timeout > 0 {
			patience = max(patience, timeout+time.Second)
		} else if source.Writer != nil || slices.ContainsFunc(list, writes) {
			patience = max(patience, writerPatience)
		} else if source.EventTime == nil || source.MaxDelay > 0 || source.SQLName != "" {
			patience = max(patience, logTimePatience)
		}
	}
	return patience
}

// closedFewerWindows implements run.
func (r currentRun) closedFewerWindows(saved *checkpoint.Checkpoint) bool {
	return slices.ContainsFunc(r.q.Unswept(), func(v *catalogue.Query) bool {
		before, _, err := checkpoint.Load(r.Docs, v.Shard, v.ID)
		return r.failed(err) || before.ClosedBefore(0) > saved.ClosedBefore(0)
	})
}

// isSettled implements run.
func (r currentRun) isSettled(epoch uint64) bool { return r.Monitor.Settled(epoch) }

// resultsEnd implements run.
func (r currentRun) resultsEnd(ctx context.Context) (end log.Offset, ok bool) {
	if r.failed(r.Topics.Barrier(ctx, r.q.Shard)) {
		return 0, false
	}
	results, err := r.Topics.Partition(output.Results.Topic(r.q.ID), 0)
	return results.Next, !r.failed(err)
}
