// Package retention trims the logs of queries, by the limits of age and size that the user has set. A lack of disk
// space deletes no row that the results show. It also releases what replaced versions no longer need.
package retention

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"math"
	"slices"
	"time"

	"golang.org/x/sync/semaphore"

	"leat/internal/fault"
	"leat/internal/feature"
	"leat/log"
	"leat/log/bus"
	"leat/queries/node/supervisor"
	"leat/queries/output"
	"leat/queries/results"
	"leat/queries/results/view"
	"leat/queries/sink"
	"leat/queries/stored/catalogue"
	"leat/queries/stored/checkpoint"
)

// trimEvery is the interval at which the retention of results is enforced.
const trimEvery = 250 * time.Millisecond

// Storage applies a retention to the logs of queries. Errors are faults.
type Storage interface {
	// Due returns the offset before which records may be deleted under a policy, by log time; the
	// first offset if all are kept.
	Due(topic string, p int32, keep bus.Retention) (log.Offset, error)
	// BytesFrom returns the size on disk of the records from an offset on.
	BytesFrom(topic string, p int32, from log.Offset) (int64, error)
	// Spare returns how many bytes can be added to the disk of this node; MaxInt64 if that is not known.
	Spare() int64
}

// Config has what a Trimmer needs. Spaces may be nil if no query writes to a namespace, and so may Pins and Version.
type Config struct {
	supervisor.Node
	Catalogue *catalogue.Catalogue
	Topics    bus.Topics
	Docs      bus.Documents
	Spaces    sink.Namespaces
	Storage   Storage
	Views     *view.Views
	Default   bus.Retention // for a query whose spec has none
	// Version returns the version of the cluster.
	Version func() feature.Version
	// Pins has the moments that are pinned for each version, in ascending order.
	Pins interface{ Pinned(id string) []int64 }
	// Logs is held during a trim, which may create a topic. Whoever deletes the logs of a query has to hold it too.
	Logs *semaphore.Weighted
}

// Trimmer enforces the retention of the logs of queries, running or not, whose shard this node
// leads. Rows that a sink has yet to write, or needs for its sweep, are never trimmed. Nor are results that another
// query has yet to read, or those of a round that has not ended.
//
// Each trim is a transaction in the shard of its version, so all replicas drop the same rows. It
// may arrive late, because bounds only move forward.
type Trimmer struct {
	Config
	fences map[string]fence // by ID of the version: the last one after which the catalogue was up to date
	unused unusedSince
}

// New returns a trimmer. It does nothing before Run is called.
func New(c Config) *Trimmer {
	return &Trimmer{Config: c, fences: map[string]fence{}, unused: unusedSince{}}
}

// Run trims until ctx ends.
func (t *Trimmer) Run(ctx context.Context) {
	t.Sleep(ctx, trimEvery)
	t.Repeat(ctx, trimEvery, slog.LevelWarn, "queries: results could not be trimmed, which is tried again", func() error {
		if err := t.round(ctx); !bus.IsMoving(err) {
			return err
		}
		return nil // the leader of the new shard continues
	})
}

// round enforces the retention of all queries. An error of one query does not affect the others.
func (t *Trimmer) round(ctx context.Context) error {
	var failed []error
	for _, q := range t.led() {
		if keep := t.policy(q); keep.TTLMs > 0 || keep.MaxBytes > 0 || q.Parsed.DropLatest != nil {
			failed = append(failed, t.enforce(ctx, q, keep))
		}
		failed = append(failed, t.settleEarlier(ctx, q), t.trimUnused(ctx, q), t.forgetEarlier(ctx, q))
	}
	return errors.Join(failed...)
}

// led returns the queries that have a version in a shard that this node leads, by name. Those that cannot be read are
// left out.
func (t *Trimmer) led() []*catalogue.Query {
	list, _ := t.Catalogue.All() // queries that cannot be decoded are reported by the manager
	return slices.DeleteFunc(list, func(q *catalogue.Query) bool {
		return q.Parsed == nil || !slices.ContainsFunc(q.Versions(), t.leadsVersion)
	})
}

// leadsVersion reports whether this node trims the logs of a version.
func (t *Trimmer) leadsVersion(v *catalogue.Query) bool { return t.Leads(v.Shard) }

func (t *Trimmer) policy(q *catalogue.Query) bus.Retention { return Policy(q, t.Default) }

// Policy returns the retention of a query's logs on a node with some defaults.
func Policy(q *catalogue.Query, defaults bus.Retention) bus.Retention {
	keep := q.Parsed.Results
	keep.TTLMs = cmp.Or(keep.TTLMs, defaults.TTLMs)
	keep.MaxBytes = cmp.Or(keep.MaxBytes, defaults.MaxBytes)
	return keep
}

// boundedLogs returns the logs of a query that have a retention.
func boundedLogs() []output.Log { return []output.Log{output.Results, output.Late, output.Dead} }

// enforce trims the logs of all versions of a query to a retention. The limit of bytes applies to the sum of their
// visible rows.
func (t *Trimmer) enforce(ctx context.Context, q *catalogue.Query, keep bus.Retention) error {
	for _, of := range boundedLogs() {
		left := keep
		for _, v := range slices.Backward(q.Versions()) { // an earlier version may use the bytes that later ones leave
			p, err := t.Topics.Partition(of.Topic(v.ID), 0)
			if err == nil && t.leadsVersion(v) {
				err = t.enforceIn(ctx, v, of, p, left, keep.MaxBytes > 0 && left.MaxBytes <= 0)
			}
			if err == nil && v.Role != catalogue.Building && keep.MaxBytes > 0 && len(q.Earlier) > 0 {
				var bytes int64
				bytes, err = t.visibleBytes(v, of, p)
				left.MaxBytes -= bytes
			}
			if err != nil && fault.KindOf(err) != fault.NotFound { // NotFound: the log is not open yet, or deleted
				return fmt.Errorf("trim the %s of query %q: %w", of, q.Name, err)
			}
			if of == output.Results {
				bytes, err := t.enforceInDifference(ctx, v, left, keep.MaxBytes > 0 && left.MaxBytes <= 0)
				if err != nil && fault.KindOf(err) != fault.NotFound {
					return fmt.Errorf("trim the difference of query %q: %w", q.Name, err)
				}
				if keep.MaxBytes > 0 {
					left.MaxBytes -= bytes
				}
			}
		}
	}
	return nil
}

// enforceIn trims one log of a version, which p describes. isSpent means that later versions have used all bytes.
func (t *Trimmer) enforceIn(
	ctx context.Context, v *catalogue.Query, of output.Log, p bus.Partition, left bus.Retention, isSpent bool,
) error {
	if isSpent {
		return t.trim(ctx, v, of, p.Next)
	}
	limit, ok := t.limitOf(v, of, left, p)
	if !ok {
		return nil
	}
	due, err := t.Storage.Due(of.Topic(v.ID), 0, limit)
	if err != nil {
		return err
	}
	return t.trim(ctx, v, of, due)
}

// forgetEarlier drops the oldest version of a query if all of its rows have been trimmed.
func (t *Trimmer) forgetEarlier(ctx context.Context, q *catalogue.Query) error {
	if len(q.Earlier) == 0 || !t.leadsVersion(q.Earlier[0]) {
		return nil
	}
	oldest := q.Earlier[0]
	if q.AwaitsSweep(oldest.ID) { // its view may still have rows
		return nil
	}
	saved, err := oldest.Bounds(t.Docs)
	if err != nil || saved.Ends == nil {
		return err
	}
	if next := q.WithEarlier()[1]; next.Handover != nil { // it reads the checkpoint until it has taken over
		if own, err := next.Bounds(t.Docs); err != nil || next.AwaitsTakeover(&own) {
			return err
		}
	}
	if awaits, err := results.AwaitsDifference(t.Docs, q, oldest.ID); awaits {
		return err
	}
	if staged, err := sink.HasStaged(t.Topics, oldest.ID); staged || err != nil {
		return err
	}
	differing, isGone, err := t.trimmedDifference(oldest)
	if err != nil || !isGone {
		return err
	}
	for of, end := range saved.Ends {
		if p, err := t.Topics.Partition(of.Topic(oldest.ID), 0); end > 0 && oldest.HasLog(of) &&
			(err != nil || p.First < end) {
			return err
		}
	}
	return t.Catalogue.Change(ctx, func(txn *bus.Txn, _ *catalogue.IDs) (bool, error) {
		now, err := t.Catalogue.Find(q.Name)
		if err != nil || len(now.Earlier) == 0 || now.Earlier[0].ID != oldest.ID {
			return true, unlessDeleted(err)
		}
		e := now.Entry
		e.Earlier, e.Before = e.Earlier[1:], maps.Clone(e.Before)
		if e.Before == nil {
			e.Before = map[output.Log]log.Offset{}
		}
		if oldest.Handover == nil {
			e.RebuiltAt = e.Before[output.Results]
		}
		if differing > 0 {
			e.Before[output.Results] += differing
		}
		for of, end := range saved.Ends {
			e.Before[of] += end - oldest.BackfillEnd(&saved, of)
		}
		t.Catalogue.PutCleanup(txn, oldest)
		return false, catalogue.Put(txn, e)
	})
}

// trim drops the rows of a log before an offset, except those that a sink has yet to write. The caller must have read
// the offset before the call, so that it is within the backfill of a version that has yet to take over.
func (t *Trimmer) trim(ctx context.Context, q *catalogue.Query, of output.Log, before log.Offset) error {
	topic := of.Topic(q.ID)
	taken, err := t.writtenBySink(q, of)
	if err != nil {
		return err
	}
	p, err := t.Topics.Partition(topic, 0)
	least := p.First + 1
	if of == output.Results && t.hasUnwantedCopy(q) {
		least = p.First // the copy has to go even if no result does
	}
	if before = min(before, taken, p.Next); err != nil || before < least {
		return err
	}
	txn := bus.Txn{Shard: q.Shard}
	if of == output.Results && q.Role != catalogue.Replaced { // the readers of a replaced version are rebuilt
		var unread log.Offset
		if unread, txn.Fence, err = t.neededByReaders(ctx, q); err != nil || unread <= p.First {
			return err
		}
		whole, err := t.endOfRounds(q)
		if before = min(before, unread, whole); err != nil || before < least {
			return err
		}
	}
	if err := t.Logs.Acquire(ctx, 1); err != nil {
		return err
	}
	defer t.Logs.Release(1)
	now, err := t.Catalogue.Find(q.Name)
	if err != nil || !now.Has(q.ID) {
		return unlessDeleted(err) // after a deletion or a restart, the logs are deleted anyway
	}
	if of == output.Results && now.AwaitsSweep(q.ID) || now.Resumes != q.Resumes { // an edit may have added a sink
		return nil
	}
	if awaits, err := results.AwaitsDifference(t.Docs, now, q.ID); awaits && of == output.Results {
		return err
	}
	if of == output.Results && q.Parsed.Rows.HasView() && q.Role != catalogue.Replaced { // other logs have no view
		options := view.TrimOptions{Overdue: t.overdue(q, p.First), Fence: txn.Fence}
		return unlessFenced(t.Views.Trim(ctx, q, p, before, options))
	}
	txn.Trims = []bus.Trim{{Topic: topic, Before: before}}
	_, err = t.Docs.Transact(ctx, txn)
	return unlessFenced(err)
}

// hasUnwantedCopy reports whether a view still has trimmed rows although an edit has set "keep_latest" to false.
func (t *Trimmer) hasUnwantedCopy(q *catalogue.Query) bool {
	if q.Parsed == nil || q.Parsed.DropLatest == nil || q.Role == catalogue.Replaced {
		return false
	}
	c, _, err := view.ReadCopy(t.Docs, q.Shard, q.ID)
	return err == nil && c.From < c.End // after an error, the next round looks again
}

// endOfRounds returns the end of the last whole round in the results of a version; MaxInt64 if it has no rounds.
// The rounds of a plain stream do not count, because it ends none during a backlog. The result is also before the
// rows that are newer than a pinned moment.
func (t *Trimmer) endOfRounds(q *catalogue.Query) (end log.Offset, err error) {
	end = math.MaxInt64
	if t.Pins != nil {
		if pinned := t.Pins.Pinned(q.ID); len(pinned) > 0 {
			end, err = t.Topics.OffsetAtTime(output.Results.Topic(q.ID), 0, pinned[0])
		}
	}
	if err != nil {
		return end, err
	}
	load := checkpoint.LoadWhole
	if q.Parsed != nil && !q.Parsed.Rows.HasView() {
		load = checkpoint.LoadSourceWhole
	}
	whole, err := load(t.Docs, q.Shard, q.ID)
	if whole == nil {
		return end, err
	}
	return min(end, *whole), err
}

// unlessFenced returns the error of a trim, or nil if a new reader has stopped it. The next round tries again.
func unlessFenced(err error) error {
	if bus.IsFenced(err) {
		return nil
	}
	return err
}

// unlessDeleted returns the error of Catalogue.Find, or nil if it only says that the query no longer exists.
func unlessDeleted(err error) error {
	if fault.KindOf(err) == fault.NotFound {
		return nil
	}
	return err
}

// overdue reports whether the first result has outlived its retention time by more than an eighth.
func (t *Trimmer) overdue(q *catalogue.Query, first log.Offset) bool {
	ttl := t.policy(q).TTLMs
	if ttl <= 0 {
		return false
	}
	due, err := t.Storage.Due(output.Results.Topic(q.ID), 0, bus.Retention{TTLMs: ttl + ttl/8})
	return err == nil && due > first
}

// writtenBySink returns the offset before which the sink of a log has durably written all rows. Without a sink it
// returns MaxInt64.
func (t *Trimmer) writtenBySink(q *catalogue.Query, of output.Log) (before log.Offset, err error) {
	to := q.SinkOf(of)
	if to == nil || q.Settled != nil {
		return math.MaxInt64, nil
	}
	return t.Catalogue.SinkPosition(q, to)
}
