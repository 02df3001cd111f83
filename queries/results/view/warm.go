package view

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"time"

	"leat/internal/fault"
	"leat/log"
	"leat/queries/output"
	"leat/queries/stored/catalogue"
	"leat/queries/stored/checkpoint"
)

const (
	// warmEvery is the interval at which large views apply new results. It bounds what a request, a start or a crash
	// has to catch up with. A longer one is cheaper, because only the last row of a group is written.
	warmEvery = 5 * time.Second
	// manyRecords is the number of records from which a query has a backlog, or a view has much to do.
	manyRecords = 1 << 15
	// maxWindows is the number of single windows for which a node keeps tables.
	maxWindows = 64
	// afterFailure is the pause after the store has failed, so that a bad disk is not filled again and again.
	afterFailure = time.Minute
)

// RunViews keeps the large views up to date whose logs this node has, and drops unused tables, until ctx ends.
func (v *Views) RunViews(ctx context.Context) {
	v.config.Repeat(ctx, warmEvery, slog.LevelDebug, "queries: views could not be kept up to date", func() error {
		err := v.warm(ctx)
		if _, ofDisk := errors.AsType[diskError](err); ofDisk {
			v.config.Sleep(ctx, afterFailure)
		}
		return err
	})
	ctx, stop := context.WithTimeout(context.WithoutCancel(ctx), time.Second)
	defer stop()
	_ = v.tables.flush(ctx) // the next start applies what is missing
	v.tables.close()
}

func (v *Views) warm(ctx context.Context) error {
	list, _ := v.config.Catalogue.All() // queries that cannot be decoded are reported by the manager
	var jobs []*catalogue.Query
	for _, q := range list {
		jobs = append(jobs, q.Jobs()...)
	}
	jobs = slices.DeleteFunc(jobs, func(q *catalogue.Query) bool { return q.Parsed == nil })
	var failed []error
	current := map[string]bool{}
	for _, q := range jobs {
		current[q.ID] = true
		if q.Parsed.Rows.HasView() && v.config.Folder != nil && v.hasReplica(q) {
			failed = append(failed, v.warmOne(ctx, q, jobs))
		}
	}
	v.growth.keep(current)
	v.tables.expireSpills()
	now, windows := v.config.Clock.Now(), 0
	v.tables.dropIf(ctx, func(t *table) bool {
		if t.name.Windowed {
			windows++
		}
		idle := now.Sub(t.used) // just after a start, the catalogue may lack queries
		return idle > unusedFor || !current[t.name.ID] && idle > time.Minute || t.name.Windowed && windows > maxWindows
	})
	return errors.Join(append(failed, v.tables.flush(ctx))...)
}

func (v *Views) hasReplica(q *catalogue.Query) bool {
	return v.config.HasReplica == nil || v.config.HasReplica(output.Results.Topic(q.ID), 0)
}

// warmOne brings the table of a large view up to date. If that is much work, it leaves the processors to its query, and
// to the others of this node, while they work off a backlog.
func (v *Views) warmOne(ctx context.Context, q *catalogue.Query, jobs []*catalogue.Query) (err error) {
	defer v.config.Recover("the view of query "+q.Name, &err)
	l := v.logsOf(q)
	if err := l.load(); err != nil || !v.belongsOnDisk(l) {
		return err
	}
	l.disk = true
	rows, err := v.open(ctx, l, request{purges: true, yields: func(left log.Offset) bool {
		return left > manyRecords && slices.ContainsFunc(jobs, func(other *catalogue.Query) bool {
			return (other == q || v.config.Leads(other.Shard)) && v.hasBacklog(other)
		})
	}})
	if err == nil {
		if q.Parsed.HasEndingGroups() {
			v.growth.measure(q.ID, rows)
		}
		return rows.Close()
	}
	if fault.CodeOf(err) == codeBehind {
		return nil
	}
	return err
}

// hasBacklog reports whether the job of a version is running, and has many records left to read or is still writing
// their results.
func (v *Views) hasBacklog(q *catalogue.Query) bool {
	saved, _, err := checkpoint.Load(v.config.Docs, q.Shard, q.ID)
	if err != nil || v.config.Clock.Now().Sub(time.UnixMilli(saved.MeasuredMs)) > 2*warmEvery {
		return false
	}
	left := log.Offset(0)
	topics := q.Parsed.Topics()
	for i, source := range saved.Sources[:min(len(saved.Sources), len(topics))] {
		for p, read := range source.Partitions {
			if now, err := v.config.Topics.Partition(topics[i].Topic, int32(p)); err == nil && !read.Finished() {
				left += now.Next - read.Offset
			}
		}
	}
	return left > manyRecords || saved.Deferred != nil
}
