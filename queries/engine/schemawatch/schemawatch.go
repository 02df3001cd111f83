// Package schemawatch notices when the tables of a source no longer fit the plan of a running job.
package schemawatch

import (
	"fmt"
	"slices"

	"leat/log/bus"
	"leat/queries/engine/checkpoint"
	"leat/queries/moments"
	"leat/queries/plan"
	"leat/queries/plan/sourcetable"
	tablestore "leat/queries/source/store"
	"leat/queries/spec"
)

// Cuts do not protect a job from every schema change. A job may read a table as a stream, which has no cuts. Or its
// query may mention an enum label in a column that it reads through an upstream query.
//
// A source stores the new description of a table no later than the first record that needs it. The job can therefore
// read without checks, and compare the descriptions before each commit. If they do not fit the plan, it aborts the
// epoch, and waits until the query gets another plan or the change is undone.
//
// An enum label may be renamed and renamed back while the job reads the records in between. Every change of a label
// therefore ends the job. The next job begins at a newer cut, and waits until its upstream queries have processed the
// change.

// Watch compares a plan with the descriptions of its tables. The zero value has no tables.
type Watch struct {
	plan   *plan.Plan
	topics moments.Topics
	docs   moments.Documents
	tables []watchedTable
	Change string // describes the mismatch that the last Check found; "" if there was none
	// fitted is true once a Check has found that the tables fit the plan, and that the upstream queries have the
	// current enum labels.
	fitted bool
}

type watchedTable struct {
	topic          bus.Topic
	shard, version uint64 // locate the document that describes the table
	stored         tablestore.Table
	present        *spec.SourceTable // nil if the table has no columns yet
}

func New(p *plan.Plan, topics moments.Topics, docs moments.Documents) Watch {
	w := Watch{plan: p, topics: topics, docs: docs}
	for _, name := range p.TopicsToWatch(true) {
		if topic, ok := topics.Topic(name); ok && topic.Owned {
			w.tables = append(w.tables, watchedTable{topic: topic})
		}
	}
	return w
}

// Check reports whether the job has to abort its epoch because a table has changed. A table that does not fit the plan
// is compared again at every call, even if its description is the same: the mismatch may be caused by a sink that has
// been deleted since.
func (w *Watch) Check() (changed bool, _ error) {
	compare, relabeled := !w.fitted || w.Change != "", false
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
	if w.Change == "" && !w.fitted {
		var err error
		if w.Change, err = w.laggingWriter(); err != nil {
			return false, err
		}
		w.fitted, relabeled = w.Change == "", false
	}
	return w.Change != "" || relabeled && len(w.plan.Strings()) > 0, nil
}

// laggingWriter returns a message if the results of an upstream query may still have old enum labels. Otherwise it
// returns "".
func (w *Watch) laggingWriter() (string, error) {
	for _, t := range w.tables {
		if !leftForLabels(&t.stored) {
			continue
		}
		for _, writer := range w.plan.Reads() {
			// Skip queries over several sources: their Checkpoint.WholeMs may come from another database's clock.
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
				return fmt.Sprintf("query %q does not have the present labels of table %s yet", writer.Name, t.stored.Name), nil
			}
		}
	}
	return "", nil
}

// leftForLabels reports whether table t may have been taken out of its source's cut because its enum labels changed,
// and has rows to copy again. Only then are the queries over t certain to finish a round after t.LeftMs.
func leftForLabels(t *tablestore.Table) bool {
	changed := t.LastStateFits != nil && !*t.LastStateFits
	return t.LabelChanges != nil && changed && (t.State != tablestore.Following || t.Copied > 0)
}

// load reloads the description of a table, and reports whether it has changed.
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
