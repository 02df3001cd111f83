package manage

import (
	"cmp"
	"context"

	"leat/internal/memory"
	"leat/log/bus"
	"leat/queries/engine/activity"
	"leat/queries/engine/monitor"
	"leat/queries/manage/internal/runner"
	"leat/queries/results/snapshot"
	"leat/queries/stored/catalogue"
	"leat/queries/stored/storedfailure"
)

// Snapshots returns the reader with which one-off SQL statements read the current rows of tables.
func (m *Manager) Snapshots() *snapshot.Reader { return m.snapshots }

// Caveats returns notices about rows that the named query has left out of its results, and about outdated plans or
// definitions; see snapshot.Reader.Caveats. It is cheap enough to call on every read of a view.
func (m *Manager) Caveats(name string) []monitor.Caveat { return m.snapshots.Caveats(name) }

func (m *Manager) newSnapshots() *snapshot.Reader {
	c, confirm := &m.config, m.config.Confirm
	if confirm == nil {
		confirm = func(ctx context.Context, shard uint64) error { return c.Topics.Barrier(ctx, shard) }
	}
	return snapshot.NewReader(snapshot.Config{
		Topics: c.Topics, Docs: c.Docs, Spaces: c.Spaces, Catalogue: m.catalogue, Views: m.Views, Writers: m.writers,
		Jobs: reportedJobs{c.Docs, m.runner.Find, m.StaleOf}, Moments: m.moments,
		Clock: c.Clock, Options: c.Options, Mirrors: m.mirrors,
		Confirm: confirm, SourceProgress: c.SourceProgress, IndexBytes: cmp.Or(c.StateBytes, 1<<30) / 4,
		Memory: c.Memory.Pool(memory.Caches), ZoneBytes: c.ZoneBytes, Outdated: m.tables.Outdated,
		Values: c.values,
	})
}

// reportedJobs implements snapshot.Jobs.
type reportedJobs struct {
	docs    bus.ShardedDocs
	findRun func(id string) *runner.Run
	stale   func(*catalogue.Query) *monitor.Stale
}

func (j reportedJobs) Stale(q *catalogue.Query) *monitor.Stale { return j.stale(q) }

func (j reportedJobs) Activity(q *catalogue.Query) (a activity.Activity, local bool) {
	if r := j.findRun(q.ID); r != nil {
		return r.Monitor().Activity(), true
	}
	return a, false
}

func (j reportedJobs) HasFailed(q *catalogue.Query) bool { return storedfailure.Exists(j.docs, q) }
