package queries

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"time"

	"golang.org/x/sync/semaphore"

	"leat/internal/fault"
	"leat/log"
	"leat/log/bus"
	"leat/queries/engine"
	"leat/queries/output"
	"leat/queries/sink"
)

// trimEvery is the interval at which the retention of results is enforced.
const trimEvery = 250 * time.Millisecond

// trimmer enforces the retention of the logs of queries, running or not, whose shard this node
// leads. Rows that a sink has yet to write, or needs for its sweep, are never trimmed.
//
// Each trim is a transaction in the shard of the query, so all replicas drop the same rows. It
// may arrive late, because bounds only move forward.
type trimmer struct {
	ManagerConfig
	catalogue *catalogue
	logs      *semaphore.Weighted // Manager.logs
	lastFreed time.Time           // when space was freed last
	// futile has, by id of the query, the number of rows of grouped results when trimming them
	// would not have freed enough.
	futile map[string]log.Offset
}

func newTrimmer(c ManagerConfig, queries *catalogue, logs *semaphore.Weighted) *trimmer {
	return &trimmer{ManagerConfig: c, catalogue: queries, logs: logs, futile: map[string]log.Offset{}}
}

// run trims until ctx ends.
func (t *trimmer) run(ctx context.Context) {
	troubled := false
	for {
		select {
		case <-ctx.Done():
			return
		case <-t.Clock.After(trimEvery):
		}
		err := t.round(ctx)
		if bus.IsMoving(err) { // the leader of the new shard continues
			continue
		}
		if err != nil && !troubled && ctx.Err() == nil {
			t.Logger.Warn("queries: results could not be trimmed, which is tried again", "err", err)
		}
		troubled = err != nil
	}
}

// round enforces the retention of all queries, and then frees space if the disk is almost full. An error of one query
// does not affect the others.
func (t *trimmer) round(ctx context.Context) error {
	var failed []error
	list := t.led()
	for _, q := range list {
		if keep := t.retention(q); keep.TTLMs > 0 || keep.MaxBytes > 0 {
			failed = append(failed, t.enforce(ctx, q, keep))
		}
		failed = append(failed, t.forgetEarlier(ctx, q))
	}
	if short := t.Storage.Shortage(); short > 0 && t.Clock.Now().Sub(t.lastFreed) >= freeSpaceEvery {
		failed = append(failed, t.freeSpace(ctx, list, short))
	}
	return errors.Join(failed...)
}

// led returns the queries whose shard this node leads, by name. Those that cannot be read are
// left out.
func (t *trimmer) led() []*storedQuery {
	list, _ := t.catalogue.all() // queries that cannot be decoded are reported by the manager
	return slices.DeleteFunc(list, func(q *storedQuery) bool { return q.spec == nil || !t.leads(q.Shard) })
}

// retention returns the retention of a query's logs.
func (t *trimmer) retention(q *storedQuery) bus.Retention {
	keep := q.spec.Results
	if keep.TTLMs == 0 {
		keep.TTLMs = t.Results.TTLMs
	}
	if keep.MaxBytes == 0 {
		keep.MaxBytes = t.Results.MaxBytes
	}
	return keep
}

// boundedLogs returns the logs of a query that have a retention.
func boundedLogs() []output.Log { return []output.Log{output.Results, output.Late, output.Dead} }

func (t *trimmer) enforce(ctx context.Context, q *storedQuery, keep bus.Retention) error {
	for _, of := range boundedLogs() {
		left := keep
		for _, v := range slices.Backward(q.versions()) { // an earlier version may use the bytes that later ones leave
			p, err := t.Topics.Partition(of.Topic(v.ID), 0)
			due := p.Next
			if err == nil && (keep.MaxBytes <= 0 || left.MaxBytes > 0) {
				due, err = t.Storage.Due(of.Topic(v.ID), 0, left)
			}
			if err == nil {
				err = t.trim(ctx, v, of, due, false)
			}
			if err != nil && fault.KindOf(err) != fault.NotFound { // NotFound: the log is not open yet, or deleted
				return fmt.Errorf("trim the %s of query %q: %w", of, q.Name, err)
			}
			if v.role != building && keep.MaxBytes > 0 {
				left.MaxBytes -= p.Bytes
			}
		}
	}
	return nil
}

// forgetEarlier drops the oldest version of a query if all of its rows have been trimmed.
func (t *trimmer) forgetEarlier(ctx context.Context, q *storedQuery) error {
	if len(q.earlier) == 0 {
		return nil
	}
	oldest := q.earlier[0]
	if q.awaitsSweep(oldest.ID) { // its view may still have rows
		return nil
	}
	saved, _, err := engine.LoadCheckpoint(t.Docs, oldest.Shard, oldest.ID)
	if err != nil || saved.Ends == nil {
		return err
	}
	for of, end := range saved.Ends {
		if p, err := t.Topics.Partition(of.Topic(oldest.ID), 0); end > 0 && (err != nil || p.First < end) {
			return err
		}
	}
	return t.catalogue.change(ctx, func(txn *bus.Txn, _ *idSequence) (bool, error) {
		now, err := t.catalogue.find(q.Name)
		if err != nil || len(now.earlier) == 0 || now.earlier[0].ID != oldest.ID {
			return true, nil // deleted or restarted
		}
		e := now.entry
		e.Earlier, e.Before = e.Earlier[1:], maps.Clone(e.Before)
		if e.Before == nil {
			e.Before = map[output.Log]log.Offset{}
		}
		for of, end := range saved.Ends {
			e.Before[of] += end
		}
		t.putCleanup(txn, oldest)
		return false, putEntry(txn, e)
	})
}

// trim drops the rows of a log before an offset, except those that a sink has yet to write. With
// gain it leaves a log alone if views need most of its rows.
func (t *trimmer) trim(ctx context.Context, q *storedQuery, of output.Log, before log.Offset, gain bool) error {
	topic := of.Topic(q.ID)
	taken, _, err := t.writtenBySink(q, of)
	if err != nil {
		return err
	}
	p, err := t.Topics.Partition(topic, 0)
	if before = min(before, taken, p.Next); err != nil || before <= p.First {
		return err
	}
	if err := t.logs.Acquire(ctx, 1); err != nil {
		return err
	}
	defer t.logs.Release(1)
	now, err := t.catalogue.find(q.Name)
	if err != nil || !now.has(q.ID) {
		return nil // deleted or restarted: its logs are deleted anyway
	}
	if of == output.Results && now.awaitsSweep(q.ID) {
		return nil
	}
	if of == output.Results && q.spec.HasView() && q.role != replaced { // other logs have no view
		return t.trimGrouped(ctx, q, p, before, gain)
	}
	_, err = t.Docs.Transact(ctx, bus.Txn{Shard: q.Shard, Trims: []bus.Trim{{Topic: topic, Before: before}}})
	return err
}

// writtenBySink returns the offset before which the sink of a log has durably written all rows. Without a sink it
// returns MaxInt64.
func (t *trimmer) writtenBySink(q *storedQuery, of output.Log) (before log.Offset, hasSink bool, err error) {
	i := slices.IndexFunc(q.sinks, func(s sink.Sink) bool { return s.Log == of })
	if i < 0 {
		return math.MaxInt64, false, nil
	}
	p, _, err := sink.LoadProgress(t.Docs, t.Spaces, q.Shard, q.ID, q.sinks[i])
	return p.Done, true, err // later rows may have to be written again
}
