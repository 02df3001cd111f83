package input

import (
	"slices"

	"leat/dataflow/keyed"
	"leat/internal/fault"
	"leat/log"
	"leat/log/bus"
	"leat/queries/plan"
	"leat/queries/stored/checkpoint"
)

// A query keeps the rows of an input table in its state. If compaction removes a tombstone record before the query has
// read it, the deleted row would stay there forever. The query therefore rereads the partition from its first record,
// and drops the rows that do not appear again.

// table is the part of tables.Table that is needed to reread a partition and drop the rows that are no longer in it.
type table interface {
	ReadAgain(source int)
	EndReadAgain(source int, until int64)
}

// PlanRereads finds the partitions of input tables that must be reread from the start, and rewinds their offsets in c.
// A reread is necessary if compaction may have removed unread tombstone records, or if the previous job left a reread
// unfinished. The result holds, for each partition, the offset below which tombstone records may be missing.
func PlanRereads(
	c *checkpoint.Checkpoint, queryPlan *plan.Plan, topics bus.Topics,
) (deletions []log.Offset, err error) {
	if !slices.ContainsFunc(queryPlan.Sources, func(s plan.Source) bool { return s.Table }) {
		return nil, nil
	}
	for i := range c.Sources {
		list := slices.Clone(c.Sources[i].Partitions)
		for number := range list {
			at := &list[number]
			p, err := topics.Partition(queryPlan.Sources[i].Topic, int32(number))
			if err != nil {
				return nil, err
			}
			deletions = append(deletions, p.Deletions)
			missed := queryPlan.Sources[i].Table && p.Deletions > at.Offset && !at.Finished()
			if until := at.Offset; at.Again == nil && missed && until > 0 {
				at.Again = &until
			}
			if at.Again != nil {
				at.Offset = p.First
			}
		}
		c.Sources[i].Partitions = list
	}
	return deletions, nil
}

// ResumeTables tells each table operator the offset at which its partition reader resumes. The deletions argument must
// be the slice that PlanRereads returned.
func (s *Sources) ResumeTables(built *plan.Pipeline, deletions []log.Offset) {
	for source, t := range built.Tables {
		r := s.Readers[source]
		s.tables = append(s.tables, t)
		if t == nil {
			continue
		}
		r.deletions = deletions[source]
		t.Resume(source, int64(r.Next))
		if r.RereadUntil > 0 {
			t.ReadAgain(source)
		}
	}
}

// checkDeletions returns an error if compaction may have removed tombstone records that the query has not read. The
// parameter committed is the partition's offset in the previous checkpoint.
func (r *Reader) checkDeletions(topics bus.Topics, committed log.Offset) error {
	p, err := topics.Partition(r.Topic, r.Partition)
	if err != nil {
		return err
	}
	if p.Deletions > r.deletions && p.Deletions > committed && (r.Stop < 0 || committed < r.Stop) {
		return fault.New(fault.Unavailable, "deletions_removed", "compaction has removed deletions of %s up to offset %d "+
			"before the query has read them: it reads the partition again", r, p.Deletions)
	}
	r.deletions = max(r.deletions, p.Deletions)
	return nil
}

// EndReread ends the reread of a table's partition (see PlanRereads) once the partition reader has caught up to
// RereadUntil. The table operator then drops the rows that the reread did not find. EndReread reports whether it ended
// a reread.
func (s *Sources) EndReread(source int) (ended bool, err error) {
	r := s.Readers[source]
	if r.RereadUntil == 0 || r.Next < r.RereadUntil {
		return false, nil
	}
	defer keyed.Recover(&err)
	s.tables[source].EndReadAgain(source, int64(r.RereadUntil))
	r.RereadUntil = 0
	return true, nil
}
