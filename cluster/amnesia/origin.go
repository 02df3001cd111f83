package amnesia

import (
	"slices"

	pb "github.com/lni/dragonboat/v4/raftpb"

	"leat/cluster/raftlog"
)

// origin is what a replica knew at its start, or when its latest leader sent the first entries. It outlasts the
// probation, which a leader with a shorter log can end before it has sent any entry.
type origin struct {
	replica, term uint64
	committed     raftlog.Position
}

// isContradicted reports whether a Replicate message shows that its leader lacks the committed entry. Only a leader of
// an earlier term may lack it.
func (o origin) isContradicted(m *pb.Message) bool {
	if m.To != o.replica || m.Term < o.term || m.LogIndex > o.committed.Index {
		return false
	}
	return o.conflicts(m.LogTerm, m.LogIndex) ||
		slices.ContainsFunc(m.Entries, func(e pb.Entry) bool { return o.conflicts(e.Term, e.Index) })
}

// conflicts reports whether a log with the given entry cannot have the committed one. It ignores later entries.
func (o origin) conflicts(term, index uint64) bool {
	return index <= o.committed.Index && inConflict(raftlog.Position{Term: term, Index: index}, o.committed)
}

// inConflict reports whether no log can have both entries. Terms never fall within a log.
func inConflict(a, b raftlog.Position) bool {
	return a.Index <= b.Index && a.Term > b.Term || b.Index <= a.Index && b.Term > a.Term
}
