package peer

import (
	"slices"
	"testing"
	"time"

	"github.com/lni/dragonboat/v4/raftio"
	pb "github.com/lni/dragonboat/v4/raftpb"

	"leat/internal/simnet"
	"leat/internal/testenv"
)

// entries are those from first to last, of so many bytes each.
func entries(first, last uint64, size int) pb.Message {
	m := pb.Message{Type: pb.Replicate, ShardID: 1, From: 1, To: 2, Term: 3, LogIndex: first - 1, LogTerm: 2}
	for i := first; i <= last; i++ {
		m.Entries = append(m.Entries, pb.Entry{Index: i, Term: 2, Cmd: make([]byte, size)})
	}
	return m
}

func accepts(index uint64) *pb.Message {
	return &pb.Message{Type: pb.ReplicateResp, ShardID: 1, From: 2, To: 1, Term: 3, LogIndex: index}
}

func refuses(index, end uint64) *pb.Message {
	m := accepts(index)
	m.Reject, m.Hint = true, end
	return m
}

// wantSent checks which entries of a message are sent; without any, whether it is sent at all.
func wantSent(t *testing.T, f *flow, m pb.Message, sent bool, indexes ...uint64) {
	t.Helper()
	got := f.admit(&m)
	var have []uint64
	for _, e := range m.Entries {
		have = append(have, e.Index)
	}
	if got != sent || sent && !slices.Equal(have, indexes) {
		t.Errorf("sent %v, with entries %d, instead of %v, %d", got, have, sent, indexes)
	}
	if sent && len(indexes) > 0 && m.LogIndex != indexes[0]-1 {
		t.Errorf("the entries from %d on follow entry %d", indexes[0], m.LogIndex)
	}
}

// TestFlowSendsOnce: entries that are in flight or have arrived are not sent again, however often raft repeats them. Of
// those that overlap, only the new ones are sent.
func TestFlowSendsOnce(t *testing.T) {
	var f flow
	wantSent(t, &f, entries(1, 3, 10), true, 1, 2, 3)
	for range 3 {
		for range repeatLimit {
			wantSent(t, &f, entries(1, 3, 10), false)
		}
		wantSent(t, &f, entries(1, 3, 10), true) // as a probe
	}
	wantSent(t, &f, entries(2, 5, 10), true, 4, 5)
	f.answered(accepts(3))
	wantSent(t, &f, entries(1, 5, 10), false) // raft has not yet seen the answer
	wantSent(t, &f, entries(4, 5, 10), false)
	f.lost()
	wantSent(t, &f, entries(1, 5, 10), true, 4, 5)
	f.answered(accepts(5))
	wantSent(t, &f, entries(4, 5, 10), false)
	next := entries(4, 5, 10)
	next.Term++
	wantSent(t, &f, next, true, 4, 5)
}

// TestFlowRepairsLosses: if the replica has dropped entries, or raft has dropped the answer to them, a probe finds out.
func TestFlowRepairsLosses(t *testing.T) {
	var f flow
	probe := func() {
		t.Helper()
		for range repeatLimit {
			wantSent(t, &f, entries(1, 3, 10), false)
		}
		if m := entries(1, 3, 10); !f.admit(&m) || m.LogIndex != 3 || len(m.Entries) > 0 {
			t.Fatalf("no probe for entry 3, but %d entries after %d", len(m.Entries), m.LogIndex)
		}
	}
	wantSent(t, &f, entries(1, 3, 10), true, 1, 2, 3)
	probe()
	f.answered(refuses(3, 0))
	wantSent(t, &f, entries(1, 3, 10), true, 1, 2, 3)
	f.answered(accepts(3))
	probe()
}

// TestFlowRepairsLossesInLongerLog: a replica that has entries of an earlier leader refuses the probe although its log
// is long enough. Raft ignores that refusal, because it has not sent the probe, and repeats its own message.
func TestFlowRepairsLossesInLongerLog(t *testing.T) {
	var f flow
	wantSent(t, &f, entries(11, 12, 10), true, 11, 12) // the message or its answer is lost
	for range repeatLimit {
		wantSent(t, &f, entries(11, 12, 10), false)
	}
	wantSent(t, &f, entries(11, 12, 10), true)
	f.answered(refuses(12, 20))
	wantSent(t, &f, entries(11, 12, 10), true, 11, 12)

	wantSent(t, &f, entries(11, 14, 10), true, 13, 14) // new entries can take the place of the probe
	f.answered(refuses(12, 20))
	wantSent(t, &f, entries(11, 14, 10), true, 11, 12, 13, 14)
}

// TestFlowLeavesNoGap: entries that follow withheld ones are not sent, also when nothing is in flight.
func TestFlowLeavesNoGap(t *testing.T) {
	var f flow
	wantSent(t, &f, entries(1, 3, 1<<20), true, 1, 2, 3)
	wantSent(t, &f, entries(4, 5, 1<<20), false)
	f.answered(accepts(3))
	wantSent(t, &f, entries(6, 7, 1<<20), true)
	wantSent(t, &f, entries(8, 9, 1<<20), false)
	f.answered(refuses(5, 3))
	wantSent(t, &f, entries(4, 5, 1<<20), true, 4, 5)
}

// TestFlowIgnoresOldRefusals: the refusal of an earlier message says nothing about the same entries in a later one.
func TestFlowIgnoresOldRefusals(t *testing.T) {
	var f flow
	wantSent(t, &f, entries(11, 12, 10), true, 11, 12)
	wantSent(t, &f, entries(13, 14, 10), true, 13, 14)
	f.answered(refuses(10, 8))
	wantSent(t, &f, entries(9, 12, 10), true, 9, 10, 11, 12)
	wantSent(t, &f, entries(13, 14, 10), true, 13, 14)
	f.answered(refuses(12, 8))
	wantSent(t, &f, entries(9, 14, 10), false)
}

// TestFlowWindow: no more is on its way than the window takes, entries that do not fit or do not
// follow are withheld, and the leader hears when there is room.
func TestFlowWindow(t *testing.T) {
	var f flow
	wantSent(t, &f, entries(1, 3, 1<<20), true, 1, 2, 3)
	wantSent(t, &f, entries(4, 5, 1<<20), false)
	wantSent(t, &f, entries(6, 6, 10), true)
	if f.answered(refuses(5, 3)) {
		t.Error("the leader hears of room when a message was refused")
	}
	if f.bytes == 0 {
		t.Error("what has arrived before a refused message is taken for lost")
	}
	if !f.answered(accepts(3)) {
		t.Error("the leader does not hear that there is room")
	}
	wantSent(t, &f, entries(4, 5, 1<<20), true, 4, 5)
	f.answered(accepts(5))
	if f.bytes != 0 {
		t.Errorf("%d bytes are on their way after the last answer", f.bytes)
	}
}

// TestFlowAfterRefusal: what a replica has refused, and what was sent after it, is sent anew.
func TestFlowAfterRefusal(t *testing.T) {
	var f flow
	wantSent(t, &f, entries(11, 12, 10), true, 11, 12)
	wantSent(t, &f, entries(13, 14, 10), true, 13, 14)
	f.answered(refuses(10, 4))
	wantSent(t, &f, entries(5, 14, 10), true, 5, 6, 7, 8, 9, 10, 11, 12, 13, 14)
	// These were lost on their way to a replica that has just started.
	probe := entries(15, 14, 0)
	wantSent(t, &f, probe, true)
	f.answered(refuses(14, 4))
	wantSent(t, &f, entries(5, 14, 10), true, 5, 6, 7, 8, 9, 10, 11, 12, 13, 14)
}

// narrow is a link on which a MiB takes longer than a test waits.
var narrow = simnet.Link{BytesPerSecond: 10_000}

// TestHeartbeatsPassEntries: a heartbeat arrives while entries in front of it are stuck.
func TestHeartbeatsPassEntries(t *testing.T) { testenv.VirtualTime(t, testHeartbeatsPassEntries) }
func testHeartbeatsPassEntries(t *testing.T) {
	a, b := openPair(t, narrow)
	a.knows("b", b)
	c, err := a.GetConnection(t.Context(), "b")
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	for i := range uint64(3) {
		batch := pb.MessageBatch{SourceAddress: "a", Requests: []pb.Message{entries(i+1, i+1, 1<<20)}}
		if err := c.SendMessageBatch(batch); err != nil {
			t.Fatal(err)
		}
	}
	beat := pb.Message{Type: pb.Heartbeat, ShardID: 1, From: 1, To: 2, Term: 3}
	testenv.Eventually(t, "a heartbeat arrives", func() bool { // it may be dropped while there is no connection yet
		if err := c.SendMessageBatch(pb.MessageBatch{SourceAddress: "a", Requests: []pb.Message{beat}}); err != nil {
			t.Fatal(err)
		}
		select {
		case got := <-b.messages:
			return got.Requests[0].Type == pb.Heartbeat
		default:
			return false
		}
	})
}

// TestCampaignIsInsistedOn: a replica that is to take over is told so until it campaigns.
func TestCampaignIsInsistedOn(t *testing.T) { testenv.VirtualTime(t, testCampaignIsInsistedOn) }
func testCampaignIsInsistedOn(t *testing.T) {
	a, b := openPair(t, simnet.Link{})
	a.knows("b", b)
	b.knows("a", a)
	send := func(from *side, to string, m pb.Message) {
		t.Helper()
		c, err := from.GetConnection(t.Context(), to)
		if err != nil {
			t.Fatal(err)
		}
		defer c.Close()
		if err := c.SendMessageBatch(pb.MessageBatch{SourceAddress: from.self.Node, Requests: []pb.Message{m}}); err != nil {
			t.Fatal(err)
		}
	}
	send(a, "b", pb.Message{Type: pb.TimeoutNow, ShardID: 1, From: 1, To: 2, Term: 3})
	for range 3 {
		if got := <-b.messages; got.Requests[0].Type != pb.TimeoutNow {
			t.Fatalf("%s arrived", got.Requests[0].Type)
		}
	}
	go func() { // receive requests until the replica campaigns
		for t.Context().Err() == nil {
			select {
			case <-b.messages:
			case <-t.Context().Done():
			}
		}
	}()
	send(b, "a", pb.Message{Type: pb.RequestVote, ShardID: 1, From: 2, To: 1, Term: 4})
	if !b.campaigns.begun(1, 3) || b.campaigns.begun(1, 4) {
		t.Error("it is not known in which term the replica has campaigned")
	}
	if got := <-a.messages; got.Requests[0].Type != pb.RequestVote {
		t.Errorf("%s arrived", got.Requests[0].Type)
	}
}

// TestLargeEntryOnSlowLink: the largest entries cross a link of half a megabit a second.
func TestLargeEntryOnSlowLink(t *testing.T) { testenv.VirtualTime(t, testLargeEntryOnSlowLink) }
func testLargeEntryOnSlowLink(t *testing.T) {
	const size = 16 << 20
	a, b := openPair(t, simnet.Link{BytesPerSecond: 500_000 / 8})
	a.knows("b", b)
	c, err := a.GetConnection(t.Context(), "b")
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	if err := c.SendMessageBatch(pb.MessageBatch{SourceAddress: "a", Requests: []pb.Message{entries(1, 1, size)}}); err != nil {
		t.Fatal(err)
	}
	select {
	case got := <-b.messages:
		if n := len(got.Requests[0].Entries[0].Cmd); n != size {
			t.Errorf("%d bytes have crossed", n)
		}
	case <-time.After(5 * time.Minute):
		t.Error("the entry has not crossed")
	}
}

// TestSlowLinkGetsEntriesOnce: entries that are still crossing a slow link are not sent again, however often raft
// repeats them.
func TestSlowLinkGetsEntriesOnce(t *testing.T) { testenv.VirtualTime(t, testSlowLinkGetsEntriesOnce) }
func testSlowLinkGetsEntriesOnce(t *testing.T) {
	a, b := openPair(t, narrow)
	a.knows("b", b)
	c, err := a.GetConnection(t.Context(), "b")
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	m := entries(1, 1, 16<<20)
	for range 3 * repeatLimit {
		if err := c.SendMessageBatch(pb.MessageBatch{SourceAddress: "a", Requests: []pb.Message{m}}); err != nil {
			t.Fatal(err)
		}
	}
	if sent := a.flow(raftio.NodeInfo{ShardID: 1, ReplicaID: 2}).sent; len(sent) != 1 || sent[0].number != 1 {
		t.Errorf("in flight: %+v, instead of the first message", sent)
	}
}
