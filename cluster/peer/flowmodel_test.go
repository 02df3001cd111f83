package peer

import (
	"math/rand/v2"
	"testing"

	pb "github.com/lni/dragonboat/v4/raftpb"

	"leat/internal/testenv"
)

// remoteState is the state that dragonboat's leader has for a replica.
type remoteState int

const (
	retrying    remoteState = iota // it sends one message
	awaiting                       // and then waits for its answer, or for that of a heartbeat
	replicating                    // it sends without waiting
)

// replication is a model of dragonboat's leader and one replica, with a flow between them.
type replication struct {
	flow              flow
	leader            []pb.Entry // by index; the first is a placeholder
	replica           []uint64   // the terms of its entries, likewise
	match, next       uint64
	state             remoteState
	messages, answers []pb.Message // in flight
}

const modelTerm = 3

func (m *replication) propose(term uint64, command []byte) {
	m.leader = append(m.leader, pb.Entry{Index: uint64(len(m.leader)), Term: term, Cmd: command})
}

func (m *replication) isBehind() bool { return m.match < uint64(len(m.leader)-1) }

func (m *replication) send() {
	if m.state == awaiting {
		return
	}
	rest := m.leader[m.next:]
	out := pb.Message{Term: modelTerm, LogIndex: m.next - 1, LogTerm: m.leader[m.next-1].Term}
	out.Entries = rest[:min(len(rest), 3)]
	if m.state == replicating {
		m.next += uint64(len(out.Entries))
	} else if len(rest) > 0 {
		m.state = awaiting
	}
	if m.flow.admit(&out) {
		m.messages = append(m.messages, out)
	}
}

// heartbeat lets the leader get the answer to a heartbeat.
func (m *replication) heartbeat() {
	if m.state == awaiting {
		m.state = retrying
	}
	if m.isBehind() {
		m.send()
	}
}

// receive lets the replica process a message.
func (m *replication) receive(in *pb.Message) {
	answer := pb.Message{Term: modelTerm, LogIndex: in.LogIndex}
	if end := uint64(len(m.replica) - 1); in.LogIndex > end || m.replica[in.LogIndex] != in.LogTerm {
		answer.Reject, answer.Hint, in.Entries = true, end, nil
	}
	for _, e := range in.Entries {
		if e.Index == uint64(len(m.replica)) || m.replica[e.Index] != e.Term {
			m.replica = append(m.replica[:e.Index], e.Term)
		}
		answer.LogIndex = e.Index
	}
	m.answers = append(m.answers, answer)
}

// hear lets the flow and the leader process an answer.
func (m *replication) hear(in *pb.Message) {
	more := m.flow.answered(in)
	if !in.Reject { // even without progress, because an overtaken refusal may have moved next below match
		m.next = max(m.next, in.LogIndex+1)
	}
	switch was := m.state; {
	case !in.Reject && in.LogIndex > m.match:
		m.match, m.state = in.LogIndex, replicating
		if was != replicating {
			m.next = m.match + 1
		}
		if was == awaiting {
			m.send()
		}
	case in.Reject && was == replicating && in.LogIndex > m.match:
		m.next, m.state = m.match+1, retrying
		m.send()
	case in.Reject && was != replicating && in.LogIndex == m.next-1:
		m.next, m.state = max(1, min(in.LogIndex, in.Hint+1)), retrying
		m.send()
	}
	if more {
		m.heartbeat()
	}
}

// step passes the oldest message of a queue to a function, unless it is lost.
func step(queue *[]pb.Message, lost bool, to func(*pb.Message)) {
	if len(*queue) > 0 {
		oldest := (*queue)[0]
		*queue = (*queue)[1:]
		if !lost {
			to(&oldest)
		}
	}
}

// disturb runs for a while with messages that are lost or overtaken, and with connections that break.
func (m *replication) disturb(r *rand.Rand, command func() []byte) {
	loss := []float64{0.05, 0.3, 0.9}[r.IntN(3)]
	for range r.IntN(400) {
		switch choice, lost := r.IntN(100), r.Float64() < loss; {
		case choice < 10:
			m.propose(modelTerm, command())
			m.send()
		case choice < 45:
			m.heartbeat()
		case choice < 70:
			step(&m.messages, lost, m.receive)
		case choice < 93:
			step(&m.answers, lost, m.hear)
		case choice < 95:
			step(&m.answers, lost, func(in *pb.Message) { m.flow.answered(in) }) // raft drops it
		case choice < 96:
			m.flow.lost()
		case choice < 98 && len(m.messages) > 1:
			m.messages[0], m.messages[1] = m.messages[1], m.messages[0]
		case len(m.answers) > 1:
			m.answers[0], m.answers[1] = m.answers[1], m.answers[0]
		}
	}
}

// TestFlowNeverStalls: whatever was lost or overtaken, a replica catches up once the network works. It begins behind the
// new leader, or with entries of an earlier leader that have to be replaced.
func TestFlowNeverStalls(t *testing.T) {
	t.Parallel()
	zeros := make([]byte, windowBytes/2)
	for seed := range testenv.Seeds(t, 1000) {
		r := rand.New(rand.NewPCG(seed, 0))
		command := func() []byte { return zeros[:[]int{10, 10, backlogBytes, len(zeros)}[r.IntN(4)]] }
		m := &replication{leader: make([]pb.Entry, 1), replica: make([]uint64, 1)}
		for range r.IntN(5) {
			m.propose(1, command())
		}
		for range r.IntN(20) {
			m.replica = append(m.replica, 1)
		}
		for range r.IntN(10) {
			m.propose(2, command())
		}
		m.next = uint64(len(m.leader))
		m.propose(modelTerm, nil)
		m.disturb(r, command)
		for heartbeats := 0; m.isBehind(); heartbeats++ {
			if heartbeats > 50*repeatLimit {
				t.Fatalf("seed %d: the replica stays at entry %d, with %v in flight", seed, m.match, m.flow.sent)
			}
			for m.heartbeat(); len(m.messages)+len(m.answers) > 0; {
				step(&m.messages, false, m.receive)
				step(&m.answers, false, m.hear)
			}
		}
	}
}
