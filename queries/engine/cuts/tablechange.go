package cuts

import (
	"fmt"

	"leat/log/bus"
	"leat/queries/engine/activity"
	"leat/queries/plan/sourcetable"
	"leat/queries/plan/tablechange"
	tablestore "leat/queries/source/store"
	"leat/queries/spec"
)

// A plan is compiled for a particular key and set of columns of each table. A cut is usable only if the tables still
// fit the plan there. Otherwise the job stops reading them and emits nothing, until a later cut fits again or the query
// gets a new plan.

// describedTable is what a job knows about the table of a cutMember.
type describedTable struct {
	version       uint64 // version of the document that describes the table
	schemaVersion uint64 // counts the changes of the table's columns and key
	stopped       bool
	changed       bool // the table's current definition does not fit the plan
	present       *spec.SourceTable
	// held stops the reader. It is set if the table does not fit the plan at the job's cut, or might not.
	held bool
}

// checkTables compares the plan with the tables of a source as of the job's cut, and sets s.wait if they differ.
func (c *Follower) checkTables(s *sourceCut) error {
	var change tablechange.Change
	s.mustReload = false
	for _, m := range s.members {
		m.table.held = false
		if m.Finished() {
			continue
		}
		if err := c.describe(s, m); err != nil {
			return fmt.Errorf("read the columns of the table of %s: %w", m, err)
		}
		// The table's description may be newer than the cut, or older if it was read from a lagging replica.
		at := s.cut.Topics[m.topicID]
		unsure := at.Whole && at.SchemaVersion != 0 && at.SchemaVersion != m.table.schemaVersion
		m.table.held, s.mustReload = unsure || m.table.changed, unsure || s.mustReload
		if m.table.changed && !m.table.stopped {
			change.Compare(m.Source.Expects(), m.table.present)
			s.wait = activity.CutWait{Source: s.name, Topic: m.Topic, Table: m.table.present.Name, Change: change.String()}
		}
	}
	return nil
}

// describe reloads m.table if its document has changed. A table that does not fit the plan is compared again at every
// call: the mismatch may be caused by the sink of a downstream query, which may have been deleted since.
func (c *Follower) describe(s *sourceCut, m *cutMember) error {
	doc, err := c.docs.Doc(s.shard, tablestore.TableKey(s.name, m.topicID))
	if err != nil || doc.Version == 0 || doc.Version == m.table.version && !m.table.changed {
		return err
	}
	t, err := bus.DecodeDoc[tablestore.Table](doc)
	if err != nil {
		return err
	}
	m.table = describedTable{
		version: doc.Version, schemaVersion: t.SchemaVersion, stopped: t.State == tablestore.Stopped,
		present: sourcetable.Describe(m.Topic, &t),
	}
	var change tablechange.Change
	change.Compare(m.Source.Expects(), m.table.present)
	m.table.changed = change.Effect != tablechange.Unaffected
	return nil
}

// forgetTables drops the cached descriptions. It is called when the source has moved to another shard, whose document
// versions are unrelated.
func (s *sourceCut) forgetTables() {
	for _, m := range s.members {
		m.table = describedTable{}
	}
}
