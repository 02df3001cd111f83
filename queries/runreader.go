package queries

import (
	"context"
	"fmt"
	"time"

	"leat/internal/fault"
	"leat/queries/catalogue"
	"leat/queries/engine"
	"leat/queries/spec"
)

// awaitWriters returns when all queries that a version reads have started, so that their logs exist. If the version is
// outdated, it returns only when ctx ends: a rebuild is going to replace it.
func (u *runner) awaitWriters(ctx context.Context, reads spec.Pinned) error {
	for i := 0; i < len(reads); {
		changed := u.catalogue.Changed()
		q, err := u.catalogue.Find(reads[i].Name)
		if err != nil && fault.KindOf(err) != fault.NotFound {
			return err
		}
		if err != nil || q.ID != reads[i].ID {
			<-ctx.Done()
			return context.Cause(ctx)
		}
		written := u.Docs.DocsChanged(q.Shard)
		_, version, err := engine.LoadCheckpoint(u.Docs, q.Shard, q.ID)
		if err != nil {
			return err
		}
		if version > 0 {
			i++
			continue
		}
		select {
		case <-ctx.Done():
			return context.Cause(ctx)
		case <-changed:
		case <-written:
		case <-u.Clock.After(time.Second): // this node may have no replica of the shard
		}
	}
	return nil
}

// unlessOutdated returns the error of a job. If a query that it reads has been rebuilt or restarted, the error is only
// a consequence of that, and the job has not failed.
func (u *runner) unlessOutdated(ctx context.Context, v *catalogue.Query, err error) error {
	if writer, _ := u.catalogue.Outdated(v); err == nil || writer == "" {
		return err
	}
	<-ctx.Done()
	return context.Cause(ctx)
}

// addReads adds the readers of a query to its status, and what it has to know about the queries that it reads.
func (m *Manager) addReads(s *Status, q *catalogue.Query) (err error) {
	if q.Role == catalogue.Current {
		if s.Readers, err = m.readerNames(q.Name); err != nil {
			return err
		}
	}
	for i := range q.Reads {
		w, err := m.catalogue.Find(q.Reads[i].Name)
		if err != nil {
			continue
		}
		text := ""
		switch {
		case s.State == stateCompleted:
		case w.ID != q.Reads[i].ID:
			text = "query %q, which it reads, has been rebuilt or restarted, so this query is rebuilt too; until that has " +
				"caught up, its results stay as they are"
		case w.Paused:
			text = `query %q, which it reads, is paused, so no new rows come: "leat query resume %[1]s" continues it`
		case m.hasFailed(w):
			text = `query %q, which it reads, has failed, so no new rows come: "leat query show %[1]s" says why`
		}
		if text != "" {
			s.Warnings = append(s.Warnings[:len(s.Warnings):len(s.Warnings)], fmt.Sprintf(text, w.Name))
		}
	}
	return nil
}

// hasFailed reports whether a query is known to have failed.
func (m *Manager) hasFailed(q *catalogue.Query) bool {
	saved, _, err := engine.LoadCheckpoint(m.config.Docs, q.Shard, q.ID)
	if err != nil {
		return false
	}
	failure, _ := m.config.failureOf(q, saved.Generation)
	return failure.Error != "" && failure.Resumes == q.Resumes
}
