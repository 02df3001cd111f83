// Package schemawatch detects when the schemas of source tables become incompatible with the plan of a running job.
package schemawatch

import (
	"fmt"
	"slices"

	"leat/log/bus"
	"leat/queries/plan"
	"leat/queries/plan/sourcetable"
	tablestore "leat/queries/source/store"
	"leat/queries/spec"
	"leat/queries/stored/checkpoint"
)

// Checking schemas only at cuts would miss some schema changes. A job that reads a table as a stream does not stop at
// cuts. A query may also use an enum label of a column that it reads indirectly, through an upstream query.
//
// A source stores a table's new schema no later than the first record that uses it. The job can therefore read without
// checks, and validate the schemas before each epoch commit. If a schema is incompatible with the plan, the job aborts
// the epoch. It then waits until the query gets another plan or the change is undone.
//
// That validation would miss an enum label that is renamed and renamed back within one epoch. Every change of a label
// therefore ends the job. The next job begins at a newer cut, and waits until its upstream queries have processed the
// change.

// Watch compares a plan with the current schemas of the source tables that it reads. The zero value has no tables.
type Watch struct {
	plan   *plan.Plan
	topics bus.TopicReader
	docs   bus.Documents
	tables []watchedTable
	// Change describes the schema mismatch that the last call of Check found. It is empty if there was none.
	Change string
	// validated is true once Check has found that the schemas are compatible with the plan, and that the upstream queries
	// have the current enum labels.
	validated bool
}

type watchedTable struct {
	topic          bus.Topic
	shard, version uint64 // the shard and the version of the document with the table's schema
	stored         tablestore.Table
	present        *spec.SourceTable // the table's current schema; nil if the table has no columns yet
}

func New(p *plan.Plan, topics bus.TopicReader, docs bus.Documents) Watch {
	w := Watch{plan: p, topics: topics, docs: docs}
	for _, name := range p.TopicsToWatch(true) {
		if topic, ok := topics.Topic(name); ok && topic.Owned {
			w.tables = append(w.tables, watchedTable{topic: topic})
		}
	}
	return w
}

// Check reports whether the job has to abort its epoch because a table's schema has changed. An incompatible schema is
// rechecked at every call, even if unchanged: deleting a sink can make it compatible with the plan again.
func (w *Watch) Check() (changed bool, _ error) {
	compare, relabeled := !w.validated || w.Change != "", false
	for i := range w.tables {
		t := &w.tables[i]
		labelChanges := len(t.stored.LabelChanges)
		newer, err := w.load(t)
		if err != nil {
			return false, fmt.Errorf("read the columns of the table of %s: %w", t.topic.Name, err)
		}
		compare, relabeled = compare || newer, relabeled || len(t.stored.LabelChanges) > labelChanges
	}
	if !compare || w.tables == nil {
		return false, nil
	}
	var present spec.PinnedTables
	for _, t := range w.tables {
		if t.present != nil {
			present = append(present, *t.present)
		}
	}
	w.Change = w.plan.ChangeOfTables(present, true).String()
	if w.Change == "" && !w.validated {
		var err error
		if w.Change, err = w.laggingWriter(); err != nil {
			return false, err
		}
		w.validated, relabeled = w.Change == "", false
	}
	return w.Change != "" || relabeled && len(w.plan.Strings()) > 0, nil
}

// laggingWriter returns a message if the results of an upstream query may still have old enum labels. Otherwise it
// returns "".
func (w *Watch) laggingWriter() (string, error) {
	for _, t := range w.tables {
		if !isRecopiedForLabels(&t.stored) {
			continue
		}
		for _, writer := range w.plan.Reads() {
			// Skip upstream queries that read several databases. The time in their checkpoint may come from another
			// database's clock, so it cannot be compared with this table's times.
			if len(writer.Sources) != 1 || !slices.Contains(writer.Topics, t.topic.Name) {
				continue
			}
			results, err := w.topics.Partition(writer.Topic(), 0)
			if err != nil {
				return "", fmt.Errorf("look at the results of query %q: %w", writer.Name, err)
			}
			saved, _, err := checkpoint.Load(w.docs, results.Shard, writer.ID)
			if err != nil {
				return "", err
			}
			if !saved.Completed && saved.WholeMs != 0 && saved.WholeMs <= t.stored.LeftMs {
				return fmt.Sprintf("query %q does not have the current enum labels of table %s yet",
					writer.Name, t.stored.Name), nil
			}
		}
	}
	return "", nil
}

// isRecopiedForLabels reports whether the source may have excluded t from its cuts to recopy it with new enum labels.
// It returns false if t had no rows to copy.
//
// A job may wait for upstream queries to process the new labels only if the result is true. Otherwise those queries
// might never finish another round, and the job would wait forever.
func isRecopiedForLabels(t *tablestore.Table) bool {
	changed := t.LastStateFits != nil && !*t.LastStateFits
	return t.LabelChanges != nil && changed && (t.State != tablestore.Following || t.Copied > 0)
}

// load reloads the stored schema of a source table, and reports whether its document has changed.
func (w *Watch) load(t *watchedTable) (newer bool, err error) {
	// Ignore a topic that has been replaced: the query that reads it fails anyway.
	if now, _ := w.topics.Topic(t.topic.Name); now.ID != t.topic.ID {
		return false, nil
	}
	p, err := w.topics.Partition(t.topic.Name, 0)
	if err != nil {
		return false, err
	}
	doc, err := w.docs.Doc(p.Shard, tablestore.TableKey(t.topic.Source(), t.topic.ID))
	if err != nil || doc.Version == 0 || doc.Version == t.version && p.Shard == t.shard {
		return false, err
	}
	stored, err := bus.DecodeDoc[tablestore.Table](doc)
	if err != nil {
		return false, err
	}
	t.shard, t.version, t.stored, t.present = p.Shard, doc.Version, stored, sourcetable.Describe(t.topic.Name, &stored)
	return true, nil
}
