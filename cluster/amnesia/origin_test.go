package amnesia

import (
	"testing"

	pb "github.com/lni/dragonboat/v4/raftpb"

	"leat/cluster/raftlog"
)

func TestContradictingLeader(t *testing.T) {
	entry := func(term, index uint64) []pb.Entry { return []pb.Entry{{Term: term, Index: index}} }
	for name, c := range map[string]struct {
		m    pb.Message
		want bool
	}{
		"it repeats a committed entry":        {pb.Message{Term: 5, LogTerm: 2, LogIndex: 7, Entries: entry(3, 8)}, false},
		"it replaces an uncommitted entry":    {pb.Message{Term: 5, LogTerm: 3, LogIndex: 8, Entries: entry(5, 9)}, false},
		"it replaces a committed entry":       {pb.Message{Term: 5, LogTerm: 3, LogIndex: 7, Entries: entry(5, 8)}, true},
		"it continues after a replaced entry": {pb.Message{Term: 5, LogTerm: 5, LogIndex: 8}, true},
		"it sends an older entry instead":     {pb.Message{Term: 5, LogTerm: 2, LogIndex: 7, Entries: entry(2, 8)}, true},
		"it continues after an older entry":   {pb.Message{Term: 5, LogTerm: 2, LogIndex: 8, Entries: entry(5, 9)}, true},
	} {
		if got := (origin{term: 4, committed: at(3, 8)}).isContradicted(&c.m); got != c.want {
			t.Errorf("%s: %v", name, got)
		}
	}
	// An entry of term 1 can be committed in term 4, although the leader of term 2 had another one in its place.
	o := origin{term: 4, committed: at(1, 8)}
	if o.isContradicted(&pb.Message{Term: 2, LogTerm: 1, LogIndex: 7, Entries: entry(2, 8)}) {
		t.Error("a delayed message of an earlier leader counts")
	}
}

func TestConflictingEntries(t *testing.T) {
	for name, c := range map[string]struct {
		a, b raftlog.Position
		want bool
	}{
		"the same entry":                {at(3, 8), at(3, 8), false},
		"an empty log":                  {at(3, 8), at(0, 0), false},
		"a later entry of the term":     {at(3, 8), at(3, 9), false},
		"a later entry of a later term": {at(3, 8), at(4, 9), false},
		"two terms at one index":        {at(3, 8), at(4, 8), true},
		"the term falls":                {at(3, 8), at(2, 9), true},
	} {
		if inConflict(c.a, c.b) != c.want || inConflict(c.b, c.a) != c.want {
			t.Errorf("%s: want %v", name, c.want)
		}
	}
}
