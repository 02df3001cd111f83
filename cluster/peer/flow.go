package peer

import (
	"slices"
	"sync"

	"github.com/lni/dragonboat/v4/raftio"
	pb "github.com/lni/dragonboat/v4/raftpb"
)

// Dragonboat sends a follower that is behind the same entries again at every heartbeat, and more entries at
// every commit, even if many are still in flight. Flow control sends each entry once, unless it is lost, and limits the
// entries in flight.
//
// It only drops Replicate messages, or removes entries from them: the first ones or all. Raft tolerates both.
// A lost message is sent again, and a Replicate message only says that its entries follow the one at LogIndex.
//
// A message without entries is a probe. Messages arrive and are answered in order, so the answer to a probe says
// whether the entries before it have arrived. Entries are never taken for lost because they are slow.

const (
	// windowBytes of entries may be in flight to a replica: more than the size of all proposals that can be
	// in flight.
	windowBytes = 4 << 20
	// repeatLimit is how many messages with nothing new are dropped before the next one is sent as a probe. Raft repeats
	// a message after each answered heartbeat.
	repeatLimit = 10
	// backlogBytes of entries in one message show that the replica is behind: new proposals are
	// smaller.
	backlogBytes = 512 << 10
	// maxProbes is how many unanswered probes are remembered. Forgetting one can only make entries cross twice.
	maxProbes = 1024
)

// flow has the messages in flight to one replica of a shard.
type flow struct {
	mu       sync.Mutex
	term     uint64    // of the leader that sends
	acked    uint64    // the highest index that the replica has confirmed in this term; 0 = not known
	sent     []transit // messages with entries, oldest first; each follows the one before it
	bytes    int       // of all of them
	probes   []transit // other messages that may still be refused: probes, and those that follow lost entries
	number   uint64    // of messages sent
	repeats  int       // messages dropped since the last progress or probe
	withheld bool      // entries were taken from a message that were not in flight
}

// transit is a message in flight.
type transit struct {
	number       uint64
	before, last uint64 // raft indexes: of the entry before its entries, and of its last one
	bytes        int
}

// admit removes the entries of a Replicate message that must not be sent now, and reports whether to send the rest.
func (f *flow) admit(m *pb.Message) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	if m.Term != f.term {
		f.clear()
		f.term, f.acked = m.Term, 0
	}
	if !f.trim(m) {
		if f.repeats++; f.repeats <= repeatLimit {
			return false
		}
		f.repeats = 0
	}
	f.number++
	s := transit{f.number, m.LogIndex, m.LogIndex + uint64(len(m.Entries)), sizeOf(m.Entries)}
	if len(m.Entries) > 0 {
		f.sent, f.bytes = append(f.sent, s), f.bytes+s.bytes
	} else if s.before > f.acked {
		f.probes = append(f.probes[max(0, len(f.probes)+1-maxProbes):], s)
	}
	return true
}

// trim removes from a message the entries that the replica has or that are in flight, and those that it cannot take
// now. It reports whether the rest tells the replica or asks it something new. It needs mu.
func (f *flow) trim(m *pb.Message) (news bool) {
	if len(f.sent) > 0 && len(m.Entries) > 0 && max(m.LogIndex, f.acked) < f.sent[0].before {
		f.abandon(0) // the replica lacks more than the leader thought
	}
	end := f.acked // where the log of the replica ends once the entries in flight have arrived
	if len(f.sent) > 0 {
		end = f.sent[len(f.sent)-1].last
	}
	if end > 0 && m.LogIndex > end {
		// The replica would refuse the entries. One refused probe makes raft go back.
		f.withheld, m.Entries = true, nil
		return !slices.ContainsFunc(f.probes, func(p transit) bool { return p.before > end })
	}
	if len(m.Entries) == 0 {
		return true // it has the commit index
	}
	if m.LogIndex < end {
		have := min(end-m.LogIndex, uint64(len(m.Entries)))
		m.LogIndex, m.LogTerm, m.Entries = m.LogIndex+have, m.Entries[have-1].Term, m.Entries[have:]
	}
	if len(f.sent) > 0 && len(m.Entries) > 0 && f.bytes+sizeOf(m.Entries) > windowBytes {
		f.withheld, m.Entries = true, nil
	}
	return len(m.Entries) > 0
}

func sizeOf(entries []pb.Entry) (bytes int) {
	for i := range entries {
		bytes += entries[i].SizeUpperLimit()
	}
	return bytes
}

// answered processes the answer to a Replicate message, and reports whether the leader has more entries
// that the replica can take now.
func (f *flow) answered(m *pb.Message) (more bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if m.Term != f.term {
		return false
	}
	if m.Reject {
		f.refused(m.LogIndex, m.Hint)
		return false
	}
	if m.LogIndex <= f.acked {
		return false
	}
	more = f.withheld
	f.acked, f.repeats, f.withheld = m.LogIndex, 0, false
	f.probes = slices.DeleteFunc(f.probes, func(p transit) bool { return p.before <= f.acked })
	f.sent = slices.DeleteFunc(f.sent, func(s transit) bool {
		if s.last > f.acked {
			return false
		}
		more = more || s.bytes >= backlogBytes
		f.bytes -= s.bytes
		return true
	})
	return more
}

// refused processes a refusal: the replica, whose log ends at end, has refused a message whose entries follow index.
// If several such messages are in flight, it is the oldest, and says nothing about those sent after it. It needs mu.
func (f *flow) refused(index, end uint64) {
	f.acked = min(f.acked, end)
	number := f.number + 1
	for _, list := range [][]transit{f.probes, f.sent} {
		for _, s := range list {
			if s.before == index {
				number = min(number, s.number)
			}
		}
	}
	if number > f.number {
		return
	}
	if end >= index {
		end = 0 // the log has entries of an earlier leader, so its length does not show which messages have arrived
	}
	missing := func(s transit) bool { return s.number == number || s.number < number && s.last > end }
	if i := slices.IndexFunc(f.sent, missing); i >= 0 {
		f.abandon(i)
	}
	f.probes = slices.DeleteFunc(f.probes, func(p transit) bool { return p.number <= number })
}

// abandon gives up the entries of sent[from:], which are lost or will be refused. It needs mu.
func (f *flow) abandon(from int) {
	for _, s := range f.sent[from:] {
		f.bytes -= s.bytes
	}
	f.sent, f.probes = f.sent[:from], append(f.probes, f.sent[from:]...)
}

// clear forgets all messages in flight. It needs mu.
func (f *flow) clear() { f.sent, f.probes, f.bytes, f.repeats = f.sent[:0], f.probes[:0], 0, 0 }

// lost is called when the connection with the entries has broken.
func (f *flow) lost() {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.clear()
}

// flow returns the flow to a replica of a shard.
func (n *Network) flow(id raftio.NodeInfo) *flow {
	f, ok := n.flows.Load(id)
	if !ok {
		f, _ = n.flows.LoadOrStore(id, new(flow))
	}
	return f.(*flow)
}

// noteAnswers passes the answers in a batch to their flows. If a replica can take more entries, raft gets an
// additional answer to a heartbeat, without a read to confirm, so that it continues at once and not only at
// the next heartbeat. This is correct: the answer shows that the replica is alive in this term.
func (n *Network) noteAnswers(batch *pb.MessageBatch) {
	for i := range batch.Requests {
		m := &batch.Requests[i]
		if m.Type == pb.ReplicateResp && n.flow(raftio.NodeInfo{ShardID: m.ShardID, ReplicaID: m.From}).answered(m) {
			batch.Requests = append(batch.Requests, pb.Message{
				Type: pb.HeartbeatResp, ShardID: m.ShardID, From: m.From, To: m.To, Term: m.Term,
			})
		}
	}
}

// Resume makes the leader on this node continue to replicate to a replica, as if that had answered a heartbeat. The
// answer confirms no read and acknowledges no entry.
func (n *Network) Resume(shard, term, leader, replica uint64) {
	n.messages(n.localBatch(pb.Message{Type: pb.HeartbeatResp, ShardID: shard, Term: term, From: replica, To: leader}))
}
