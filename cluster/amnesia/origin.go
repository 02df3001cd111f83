package amnesia

import (
	"slices"

	pb "github.com/lni/dragonboat/v4/raftpb"

	"leat/cluster/raftlog"
)

// origin is what a replica knew at its start. It outlasts the probation, which a leader with a shorter log can end
// before it has sent any entry.
type origin struct {
	replica, term uint64
	committed     raftlog.Position
}

// isContradicted reports whether a Replicate message shows that its leader lacks the committed entry. Terms never fall
// within a log, so a log with that entry has no later term before it. Only a leader of an earlier term may lack it.
func (o origin) isContradicted(m *pb.Message) bool {
	if m.To != o.replica || m.Term < o.term || m.LogIndex > o.committed.Index {
		return false
	}
	conflicts := func(e pb.Entry) bool { return e.Term > o.committed.Term && e.Index <= o.committed.Index }
	return m.LogTerm > o.committed.Term || slices.ContainsFunc(m.Entries, conflicts)
}
