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

// A plan is compiled for a particular key and set of columns of each table. A cut is usable only if the table schemas
// at that cut are compatible with the plan. Otherwise the job stops reading the tables and emits nothing. It resumes at
// the next compatible cut, or when the query gets a new plan.

// describedTable is a job's cached copy of the schema and the replication state of a source table.
type describedTable struct {
	version       uint64 // version of the document that describes the table
	schemaVersion uint64 // counts the changes of the table's columns and key
	stopped       bool
	// changed is true if the table's current schema is incompatible with the plan.
	changed bool
	present *spec.SourceTable
	// held is true if the job must stop reading the table: its schema at the current cut may be incompatible with the
	// plan.
	held bool
}

// checkTables checks that the table schemas of a source, as of the job's cut, are compatible with the plan. If one is
// not, it records in s.wait why the job is blocked.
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
		// The cached schema may be newer than the cut, or older if it was read from a lagging replica.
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

// describe refreshes the cached schema in m.table if it is stale, and checks that it is compatible with the plan. It
// rechecks an incompatible schema at every call, because the plan's requirements can change. For example, deleting a
// downstream query removes the requirements of that query's sink.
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

// forgetTables drops the cached table schemas. It is called when the source has moved to another shard, because
// document versions cannot be compared across shards.
func (s *sourceCut) forgetTables() {
	for _, m := range s.members {
		m.table = describedTable{}
	}
}
