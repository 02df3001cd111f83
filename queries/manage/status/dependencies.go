package status

import (
	"fmt"
	"slices"

	"leat/internal/howto"
	"leat/queries/engine/monitor"
	"leat/queries/manage/internal/runner"
	"leat/queries/stored/catalogue"
	"leat/queries/stored/checkpoint"
	"leat/queries/stored/storedfailure"
)

// addDependencies adds to status s the names of q's downstream queries, and warnings about q's upstream queries.
func (sr *Reader) addDependencies(s *Status, q *catalogue.Query) (err error) {
	if q.Role == catalogue.Current {
		if s.Readers, err = sr.config.Dependencies.Readers(q.Name); err != nil {
			return err
		}
	}
	if q.Reads != nil && q.Parsed.Rows.OverTables() && s.Checkpoint.Generation == 0 && s.State == runner.StateRunning {
		s.CatchingUp = &checkpoint.CatchUp{} // q has not started: it waits for its upstream queries to catch up
	}
	for i := range q.Reads {
		w, err := sr.catalogue.Find(q.Reads[i].Name)
		if err != nil {
			continue
		}
		text := ""
		switch {
		case s.State == runner.StateCompleted:
		case w.ID != q.Reads[i].ID && s.Rebuild != nil && s.Rebuild.State == runner.StateFailed:
			cause := failedRebuildCause(sr.topics, sr.docs, q, w, s.Rebuild.Error)
			s.Warnings = append(slices.Clip(s.Warnings), cause.Message+"; "+cause.Advice)
		case w.ID != q.Reads[i].ID:
			text = "query %q, which it reads, has been rebuilt or restarted, so this query is rebuilt too; until the " +
				"rebuild has caught up, its results stay as they are"
		case w.Paused:
			text = `query %q, which it reads, is paused, so no new rows arrive: ` + howto.ResumeQuery.For(w.Name) +
				` resumes it`
		case storedfailure.Exists(sr.docs, w):
			text = `query %q, which it reads, has failed, so no new rows arrive: ` + howto.ShowQuery.For(w.Name) + ` says why`
		case s.State == runner.StateRunning && s.Waiting == nil:
			sr.addSourceWait(s, w)
		}
		if text != "" {
			s.Warnings = append(s.Warnings[:len(s.Warnings):len(s.Warnings)], fmt.Sprintf(text, w.Name))
		}
	}
	return nil
}

// addSourceWait adds a warning to s, the status of a downstream query, if a query upstream of it is waiting for a
// source. It checks the given direct upstream query first, and then all queries further upstream.
func (sr *Reader) addSourceWait(s *Status, writer *catalogue.Query) {
	seen := map[string]bool{writer.Name: true}
	for pending := []*catalogue.Query{writer}; len(pending) > 0; pending = pending[1:] {
		q := pending[0]
		saved, _, err := checkpoint.Load(sr.docs, q.Shard, q.ID)
		// Checkpoint.Whole is nil if the query does not read its inputs in rounds. Such a query never waits for a source.
		if err != nil || saved.Whole == nil || q.Paused {
			continue
		}
		report, _ := monitor.Published(sr.docs, q.Shard, q.ID, &saved) // ignore the error: q's own status reports it
		if text, ok := report.ExplainToReader(q.Name); ok {
			if !slices.Contains(s.Warnings, text) {
				s.Warnings = append(slices.Clip(s.Warnings), text)
			}
			return
		}
		for _, read := range q.Reads {
			if before, err := sr.catalogue.Find(read.Name); err == nil && !seen[read.Name] {
				seen[read.Name], pending = true, append(pending, before)
			}
		}
	}
}
