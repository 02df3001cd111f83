package cuts

import (
	"fmt"
	"maps"
	"strings"

	"leat/log"
	"leat/log/bus"
	"leat/queries/engine/activity"
	"leat/queries/moments"
	tablestore "leat/queries/source/store"
)

// The topics of a source show a state that its database had only at the offsets of its bus.Cut. That counts for a job
// only if each table that it reads is whole there, and fits the plan: see tablechange.go.
//
// A table that is being copied is read as far as it has records, because any cut that it joins will include these.

// sourceCut is the part of a job's cut that one source has.
type sourceCut struct {
	name    string
	members []*cutMember

	shard, version uint64 // of the document with the cut; version is 0 if there is none
	cut            bus.Cut
	wait           activity.CutWait // why the cut is not whole; zero if it is
	mustReload     bool             // the description of a table was not that of the cut, so both have to be read again
}

// sourceOf returns the source that owns a topic, and adds it if it is new.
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

// load gives a source another cut, and checks its tables.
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

// leaveOutPendingColumns takes the tables out of the job's cut of which it reads a pending column, see bus.TopicCut.
func (s *sourceCut) leaveOutPendingColumns() {
	for _, m := range s.members {
		if at := s.cut.Topics[m.topicID]; m.Source.ReadsAny(at.PendingColumns) {
			at.Whole = false
			s.cut.Topics = maps.Clone(s.cut.Topics) // other jobs share it
			s.cut.Topics[m.topicID] = at
		}
	}
}

// findWait sets s.wait to a table that is not whole. It prefers one that has stopped, which needs help.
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
		if table.State != tablestore.Stopped && pending == "" { // also if it is just joining the cut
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

// limitOf returns how far a reader may go.
func (s *sourceCut) limitOf(m *cutMember) log.Offset {
	switch at := s.cut.Topics[m.topicID]; {
	case m.table.held:
		return m.Next
	case !at.Whole && s.version > 0:
		return m.End // the partition had these records before the cut was loaded
	default:
		return at.End
	}
}

// isWhole reports whether the table of a reader belongs to the cut.
func (s *sourceCut) isWhole(m *cutMember) bool { return s.cut.Topics[m.topicID].Whole && !m.table.held }

// partWait describes a reader whose topic has a part of a transaction.
func (s *sourceCut) partWait(m *cutMember) activity.CutWait {
	return activity.CutWait{Source: s.name, Topic: m.Topic, State: tablestore.Following, End: m.Limit}
}
