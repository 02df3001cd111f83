package cleanup

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"time"

	"leat/log/bus"
	"leat/queries/results"
	"leat/queries/results/view"
	"leat/queries/stored/catalogue"
	"leat/queries/stored/checkpoint"
	"leat/queries/stored/storedfailure"
)

// Orphans are logs and documents of a deleted query that its cleanup has missed. For example, a move to another shard
// may create a log or copy a checkpoint after the query was deleted. A periodic scan schedules another cleanup for
// them.

const (
	// orphanScanInterval is the shortest interval between two scans for orphans.
	orphanScanInterval = 2 * time.Second
	// The scan interval grows by orphanScanInterval for every versionsPerInterval query versions. A scan reads the
	// documents of all versions, so this keeps the cost per second constant on a node with many queries.
	versionsPerInterval = 100
)

// RunOrphanScan periodically looks for leftover logs and documents of deleted queries in the shards that this node
// leads, and schedules their cleanup. It returns when ctx ends.
func (cl *Cleaner) RunOrphanScan(ctx context.Context) {
	cl.Node.Sleep(ctx, orphanScanInterval)
	cl.Node.Repeat(ctx, orphanScanInterval, slog.LevelDebug, "queries: the search for data of deleted queries has failed",
		func() error {
			stored, err := cl.versionsWithData()
			if err != nil {
				return err
			}
			err = cl.scheduleOrphans(ctx, stored)
			if intervals := len(stored) / versionsPerInterval; intervals > 0 {
				cl.Node.Sleep(ctx, time.Duration(intervals)*orphanScanInterval)
			}
			return err
		})
}

// scheduleOrphans schedules the cleanup of deleted query versions that still have data. The parameter stored lists all
// versions that have data, whether deleted or not.
func (cl *Cleaner) scheduleOrphans(ctx context.Context, stored []catalogue.Cleanup) (err error) {
	if stored, err = cl.onlyDeleted(stored); err != nil || len(stored) == 0 {
		return err
	}
	ctx, stop := context.WithTimeout(ctx, cleanupTimeout)
	defer stop()
	// Check again against the latest catalogue. A version is added to the catalogue before it stores any data, and IDs
	// are never reused. So a version that is missing now has been deleted.
	return cl.Catalogue.Change(ctx, func(t *bus.Txn, ids *catalogue.IDs) (bool, error) {
		gone, err := cl.onlyDeleted(stored)
		for _, left := range gone {
			if ids.Issued(left.ID) {
				t.Puts = append(t.Puts, left.Doc())
			}
		}
		return len(t.Puts) == 0, err
	})
}

// versionsWithData returns the query versions that have logs or documents in a shard that this node leads. Each version
// is listed once. If several of those shards hold its data, the Shard field names an arbitrary one.
func (cl *Cleaner) versionsWithData() (all []catalogue.Cleanup, err error) {
	shards := make(map[string]uint64) // maps a version ID to a shard that holds its data
	for topic, shard := range cl.Topics.InternalTopics() {
		_, id, _ := strings.Cut(topic, "/")
		if id = catalogue.VersionID(id); cl.Node.Leads(shard) && slices.Contains(logTopics(id), topic) {
			shards[id] = shard
		}
	}
	for _, shard := range cl.Docs.DataShards() {
		if !cl.Node.Leads(shard) {
			continue
		}
		for _, prefix := range []string{
			bus.ProgressPrefix, checkpoint.Key(""), storedfailure.Key(""), view.CopyKey(""), results.DifferenceKey(""),
		} {
			docs, err := cl.Docs.Docs(shard, prefix)
			if err != nil {
				return nil, err
			}
			for _, doc := range docs {
				id, _, _ := strings.Cut(doc.Key[len(prefix):], "/")
				if id = catalogue.VersionID(id); slices.Contains(DocumentKeys(id), doc.Key) {
					shards[id] = shard
				}
			}
		}
	}
	for id, shard := range shards {
		all = append(all, catalogue.Cleanup{ID: id, Shard: shard})
	}
	return all, nil
}

// onlyDeleted returns the versions that are neither in the catalogue nor already scheduled for cleanup.
func (cl *Cleaner) onlyDeleted(versions []catalogue.Cleanup) ([]catalogue.Cleanup, error) {
	list, err := cl.Catalogue.All()
	if err != nil {
		return nil, fmt.Errorf("a query that cannot be read may own the logs: %w", err)
	}
	pending, err := cl.Docs.Docs(bus.MetaShard, catalogue.CleanupPrefix)
	if err != nil {
		return nil, err
	}
	known := make(map[string]bool)
	for _, q := range list {
		for _, v := range q.WithDiscarded() {
			known[v.ID] = true
		}
	}
	for _, doc := range pending {
		known[strings.TrimPrefix(doc.Key, catalogue.CleanupPrefix)] = true
	}
	return slices.DeleteFunc(slices.Clone(versions), func(v catalogue.Cleanup) bool { return known[v.ID] }), nil
}
