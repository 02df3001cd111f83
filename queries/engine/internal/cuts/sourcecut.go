package cuts

import (
	"fmt"
	"maps"
	"strings"

	"leat/log"
	"leat/log/bus"
	"leat/queries/engine/activity"
	tablestore "leat/queries/source/store"
	"leat/queries/stored/moments"
)

// The topics of a database source form a consistent snapshot of the database only at the source's cut. A job emits
// results at a cut only if each of its input tables is fully copied at that cut, and has the schema that the plan
// expects.
//
// Until then, the job reads a table that is still being copied to the end of its topic. That is safe, because the first
// cut that includes the table will include those records.

// sourceCut is the part of a job's cut that belongs to one database source.
type sourceCut struct {
	name    string
	members []*cutMember

	// shard and version identify the document that stores the cut. version is 0 if there is no such document.
	shard, version uint64
	cut            bus.Cut
	wait           activity.CutWait // why the job cannot use the cut yet; zero if it can
	// mustReload forces a reload of the cut and the cached table schemas. It is set when a cached schema has a different
	// version than the one that the cut records.
	mustReload bool
}

// sourceOf returns the sourceCut for the database source that writes topic, creating it if necessary.
func (c *Follower) sourceOf(topic string) *sourceCut {
	name := (&bus.Topic{Name: topic, Owned: true}).Source()
	for _, s := range c.sources {
		if s.name == name {
			return s
		}
	}
	c.sources = append(c.sources, &sourceCut{name: name})
	return c.sources[len(c.sources)-1]
}

// load makes the given cut the current one of source s. It checks that the source's tables are fully copied, and have
// the schemas that the plan expects.
func (c *Follower) load(s *sourceCut, next moments.SourceCut) error {
	if next.Version == s.version && next.Shard == s.shard && next.Version > 0 && !s.mustReload {
		return nil
	}
	if next.Shard != s.shard {
		s.forgetTables()
	}
	s.shard, s.version, s.cut, s.wait = next.Shard, next.Version, next.Cut, activity.CutWait{}
	s.leaveOutPendingColumns()
	if err := c.findWait(s); err != nil {
		return err
	}
	return c.checkTables(s)
}

// leaveOutPendingColumns excludes a table from the job's cut if the job reads a pending column of that table. A column
// is pending if it has been added, dropped or renamed, and some rows do not reflect that yet.
func (s *sourceCut) leaveOutPendingColumns() {
	for _, m := range s.members {
		if at := s.cut.Topics[m.topicID]; m.Source.ReadsAny(at.PendingColumns) {
			at.Whole = false
			s.cut.Topics = maps.Clone(s.cut.Topics) // copy the map before changing it, because other jobs share it
			s.cut.Topics[m.topicID] = at
		}
	}
}

// findWait looks for a table that the cut does not include yet, and records it in s.wait as the reason for waiting. It
// prefers a table whose replication has stopped, because that needs action by the user.
func (c *Follower) findWait(s *sourceCut) error {
	for _, m := range s.members {
		if m.Finished() || s.cut.Topics[m.topicID].Whole {
			continue
		}
		table, _, err := tablestore.LoadTable(c.docs, s.shard, bus.Topic{ID: m.topicID, Name: m.Topic, Owned: true})
		if err != nil {
			return fmt.Errorf("read the state of the table of %s: %w", m, err)
		}
		pending := strings.Join(s.cut.Topics[m.topicID].PendingColumns, ", ")
		// Report the table as being copied until the cut includes it, even if the copy has finished.
		if table.State != tablestore.Stopped && pending == "" {
			table.State = tablestore.Copying
		}
		if s.wait.Source == "" || table.State == tablestore.Stopped && s.wait.State != tablestore.Stopped {
			s.wait = activity.CutWait{
				Source: s.name, Topic: m.Topic, Table: table.Name, State: table.State, Reason: table.Reason,
				PendingColumns: pending,
			}
		}
	}
	return nil
}

// limitOf returns the offset at which partition reader m must stop.
func (s *sourceCut) limitOf(m *cutMember) log.Offset {
	switch at := s.cut.Topics[m.topicID]; {
	case m.table.held:
		return m.Next
	case !at.Whole && s.version > 0:
		// A future cut will include all records before m.End, because m.End was fetched before this cut was loaded.
		return m.End
	default:
		return at.End
	}
}

// isWhole reports whether the table that m reads is fully copied at the cut, and has the schema that the plan expects.
func (s *sourceCut) isWhole(m *cutMember) bool { return s.cut.Topics[m.topicID].Whole && !m.table.held }

// partWait returns the wait reason to report when the topic that m reads ends partway through a database transaction.
func (s *sourceCut) partWait(m *cutMember) activity.CutWait {
	return activity.CutWait{Source: s.name, Topic: m.Topic, State: tablestore.Following, End: m.Limit}
}
