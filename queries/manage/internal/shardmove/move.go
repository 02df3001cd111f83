// Package shardmove moves queries, with their logs and documents, to another shard.
package shardmove

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"leat/log/bus"
	"leat/queries/manage/internal/cleanup"
	"leat/queries/output"
	"leat/queries/sink"
	"leat/queries/stored/catalogue"
)

// Mover moves queries to another shard, whose leader then runs them. A query keeps running in the old shard until its
// logs there are fenced against writes. Documents that it writes after that point, such as checkpoints, are lost, and
// the job in the new shard recomputes them.
type Mover struct {
	topics    bus.Topics
	catalogue *catalogue.Catalogue
}

// New returns a Mover.
func New(topics bus.Topics, queries *catalogue.Catalogue) Mover {
	return Mover{topics: topics, catalogue: queries}
}

// Logs returns one list of log topics for each query, including logs that do not exist yet. A query whose versions are
// in several shards has one list per shard.
func (m Mover) Logs() (all [][]string) {
	list, _ := m.catalogue.All() // ignore the error: undecodable queries are not moved
	for _, q := range list {
		var shards []uint64
		for _, v := range q.Versions() {
			if !slices.Contains(shards, v.Shard) {
				shards, all = append(shards, v.Shard), append(all, movedLogs(q, v.Shard))
			}
		}
	}
	return all
}

// movedLogs returns the topics that move together: the logs of all versions of q that are in shard.
func movedLogs(q *catalogue.Query, shard uint64) (topics []string) {
	for _, v := range q.Versions() {
		if v.Shard != shard {
			continue
		}
		logs := []output.Log{output.Results, output.Late, output.Dead, output.State, output.Keyed}
		if v.Parsed == nil || v.Parsed.Rows.HasView() {
			logs = append(logs, output.View)
		}
		for _, of := range logs {
			if v.HasLog(of) {
				topics = append(topics, of.Topic(v.ID))
			}
		}
		if q.RetryBefore > 0 {
			topics = append(topics, sink.RetryTopic(v.ID))
		}
		if v.HasDifference() {
			topics = append(topics, output.Results.Topic(catalogue.DifferenceID(v.ID)))
		}
	}
	return topics
}

// idsOf returns the IDs of the versions that own the given log topics.
func idsOf(logs []string) (ids []string) {
	for _, topic := range logs {
		_, id, _ := strings.Cut(topic, "/")
		ids = append(ids, catalogue.VersionID(id))
	}
	slices.Sort(ids)
	return slices.Compact(ids)
}

// DocumentsOf returns the keys of the documents that have to move together with logs.
func (Mover) DocumentsOf(logs []string) (keys []string) {
	for _, id := range idsOf(logs) {
		keys = append(keys, cleanup.DocumentKeys(id)...)
	}
	return keys
}

// Move moves the queries that own the given log topics to the target shard. It calls copyLogs with all logs of those
// queries, and retries if the catalogue changes concurrently. Then it updates the catalogue and the topics' shard
// assignments in one transaction. If a query is deleted during the move, package cleanup later finds the orphaned data.
func (m Mover) Move(ctx context.Context, logs []string, target uint64, copyLogs func(logs []string) error) error {
	// Retries of the transaction never remove a log from moving.Topics. An earlier attempt may have fenced the log against
	// writes, so its move must be completed.
	moving := &bus.Reassign{Topics: slices.Clone(logs), To: target}
	err := m.catalogue.ChangeSlowly(ctx, func(t *bus.Txn, _ *catalogue.IDs) (bool, error) {
		t.Frees, t.Reassign = true, moving
		gone := idsOf(moving.Topics)
		list, unreadable := m.catalogue.All()
		for _, q := range list {
			e, moved := entryAfterMove(q, gone, target)
			versions := q.Versions()
			if at := slices.IndexFunc(versions, func(v *catalogue.Query) bool { return slices.Contains(gone, v.ID) }); at >= 0 {
				gone, moved = slices.DeleteFunc(gone, q.Has), true
				if err := m.reassign(ctx, t, q, versions[at].Shard, &e); err != nil {
					return true, err
				}
			}
			if !moved {
				continue
			}
			if err := catalogue.Put(t, e); err != nil {
				return true, err
			}
		}
		if len(gone) > 0 && unreadable != nil {
			return true, unreadable
		}
		slices.Sort(moving.Topics)
		moving.Topics = slices.Compact(moving.Topics)
		return false, copyLogs(moving.Topics)
	})
	if err != nil {
		return fmt.Errorf("move a query to shard %d: %w", target, err)
	}
	return nil
}

// entryAfterMove returns a copy of q's catalogue entry in which the discarded versions listed in ids are assigned to
// the target shard. Such versions exist if the query was restarted during the move. The result moved reports whether
// any version was reassigned.
func entryAfterMove(q *catalogue.Query, ids []string, target uint64) (e catalogue.Entry, moved bool) {
	e = q.Entry
	e.Discarded = slices.Clone(e.Discarded)
	for i := range e.Discarded {
		if slices.Contains(ids, e.Discarded[i].ID) {
			e.Discarded[i].Shard, moved = target, true
		}
	}
	return e, moved
}

// reassign adds the logs of q's versions in the old shard to the move transaction t, and assigns those versions to
// the target shard in q's catalogue entry e. It first creates any missing logs, because a job could otherwise create
// them in the old shard after the move.
func (m Mover) reassign(ctx context.Context, t *bus.Txn, q *catalogue.Query, from uint64, e *catalogue.Entry) error {
	for _, topic := range movedLogs(q, from) {
		if err := output.Open(ctx, m.topics, topic, from); err != nil {
			return err
		}
		t.Reassign.Topics = append(t.Reassign.Topics, topic)
	}
	move := func(v *catalogue.Version) {
		if v.Shard == from {
			v.Shard = t.Reassign.To
		}
	}
	move(&e.Version)
	e.Earlier = slices.Clone(e.Earlier)
	for i := range e.Earlier {
		move(&e.Earlier[i])
	}
	if e.Rebuild != nil {
		e.Rebuild = new(*e.Rebuild)
		move(e.Rebuild)
	}
	return nil
}
