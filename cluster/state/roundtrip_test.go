package state

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"leat/cluster/state/statetest"
	"leat/log"
	"leat/log/bus"
	"leat/log/bus/work"
)

// everyOp returns operations of all kinds. They leave something in each part of a State, and several entries in each list.
func everyOp() []Op {
	const nowMs = 5000
	a, b, gone := PartitionID{1, 0}, PartitionID{1, 1}, PartitionID{2, 0}
	group := func(name string) GroupID { return GroupID{a, name} }
	txn := func(producer int64) TxnRef {
		return TxnRef{bus.Transactor{ID: fmt.Sprint("id", producer), Producer: producer, Epoch: 2}, 3, 4000, 9000}
	}
	ops := []Op{
		CreateTopic{Topic{ID: 1, Name: "orders", CreatedMs: 1, Shards: []uint64{2, 2}, KeyHash: 1, Packs: true, Mirrored: true}},
		CreateTopic{Topic{ID: 3, Name: "$internal", Internal: true, Shards: []uint64{3}}},
		CreateTopic{Topic{ID: 4, Name: "db.owned", Owned: true, Shards: []uint64{3}}},
		CreateTopic{Topic{ID: 5, Name: "deleted"}}, DeleteTopic{"deleted"},
		Open{a}, Open{b}, Open{gone}, RemovePartition{gone}, Open{gone}, Drop{gone.Topic},
		ListObject{a, Object{"p", 1, 0, 1, 30, 10, 50, 7, 8}}, ListObject{a, Object{"p", 2, 1, 3, 31, 11, 51, 9, 10}},
		ListObject{a, Object{"q", 3, 3, 4, 32, 12, 52, 11, 12}},
		Trim{a, 2}, SetMoveState{b, Fenced, 30},
		SetGaps{Gaps: gapsOf(10, 300)}, SetGaps{b, gapsOf(20, 400)}, Outage{1000, 2000, true},
		Compact{a, Compaction{Through: 9, SinceMs: 10, Deletions: 4}}, Compact{b, Compaction{SinceMs: 20, Ended: true}},
		Remember{a, HashKey("k1"), KeyEntry{3, 2, [8]byte{1}, 0}}, Remember{a, HashKey("k2"), KeyEntry{5, 1, [8]byte{2}, 300_000}},

		Commit{group("plain"), 4, nil}, Commit{group("noted"), 5, &Note{"metadata", -2}},
		Commit{group("x"), 1, nil}, DeleteCommit{group("x")}, Commit{group("y"), 1, nil}, DeleteGroup{a.Topic, "y"},
		Lease{group("plain"), Record{5, 2, 7000}}, Lease{group("plain"), Record{6, 1, Acknowledged}},
		Lease{group("queue"), Record{3, 1, 6000}},
		Lease{group("jobs"), Record{3, 1, 6000}}, Lease{group("jobs"), Record{4, 1, Acknowledged}},
		SetCursor{group("jobs"), Cursor{Next: 9, Copies: 1, Skipped: 3, Unreported: 2}},
		SetJob{group("jobs"), Job{Offset: 5, DueMs: 7000, Key: 1 << 63, Attempt: 2, Lease: 17, Last: true, Dead: true}},
		SetJob{group("jobs"), Job{Offset: 6, Key: 1 << 63, State: Waiting}},
		SetJob{group("jobs"), Job{Offset: 7, Key: 8}}, SetJob{group("jobs"), Job{Offset: 8, Key: 8, State: Waiting}},
		SetJob{group("jobs"), Job{Offset: 1, Copy: 1, State: Scheduled, Letter: work.Letter{Topic: 9, Offset: 4, Partition: 2}}},
		RemoveJob{group("jobs"), JobID{Offset: 7}},

		Put{"kept", Doc{[]byte("1"), 1, 10, 20, 0}}, Put{"expiring", Doc{[]byte("2"), 2, 10, 20, nowMs + 1}},
		Put{"expired", Doc{Version: 3, ExpiresMs: 100}}, Expired{"imported", 200},
		Put{"deleted", Doc{Version: 4}}, Delete{"deleted", 5},
		Import{Put{PrefixOf("n") + "k", Doc{Version: 6}}.Append(nil)},
		SetSlots{Count: 8, Numbers: []int{1, 2}, To: Slot{Importing, 1, 2, 3}},

		BeginTxn{a, txn(10)}, AddToTxn(a, 10, 10, 2), AddToTxn(a, 10, 14, 1), PrepareTxn{a, 10, 3, 4500},
		BeginTxn{a, txn(11)}, AddToTxn(a, 11, 12, 2), EndTxn{a, 11, false, 15}, hide{b, []span{{1, 3, true}}},
		BeginTxn{a, txn(12)}, PendingCommit{12, Commit{group("plain"), 8, nil}},
		PendingCommit{10, Commit{group("plain"), 9, &Note{Metadata: "pending"}}},
		PendingCommit{10, Commit{group("z"), 1, nil}}, DropPending{group("z")},
		FenceProducer{a, 12, 2, 4000, 3}, FenceProducer{b, 13, 1, 4000, 0}, ForgetProducer{b, 13},
	}
	for producer := range int64(ProducerBatches + 1) { // they have from one batch up to more than are remembered
		ops = append(ops, FenceProducer{a, producer, 1, 1000, uint64(producer % 2)})
		for i := range int32(producer + 1) {
			ops = append(ops, Produced{a, producer, 1, 2000 + int64(i), ProducedBatch{2 * i, 2, log.Offset(20*producer) + log.Offset(2*i)}})
		}
	}
	return append(ops, Clock{nowMs})
}

// expectSameFields compares the fields whose paths begin with one of the prefixes.
func expectSameFields(t *testing.T, got, want *State, prefixes ...string) {
	t.Helper()
	have, wanted := statetest.Describe(got), statetest.Describe(want)
	for problem, lines := range map[string][]string{
		"unexpected": statetest.Surplus(have, wanted), "missing": statetest.Surplus(wanted, have),
	} {
		for _, line := range lines {
			if slices.ContainsFunc(prefixes, func(prefix string) bool { return strings.HasPrefix(line, prefix) }) {
				t.Errorf("%s: State%s", problem, line)
			}
		}
	}
}

// TestRoundTrips checks that the state log, an image and an export each restore every field.
func TestRoundTrips(t *testing.T) {
	t.Parallel()
	s := New()
	var stateLog []byte
	for _, op := range everyOp() {
		op.Apply(s)
		stateLog = op.Append(stateLog)
	}
	t.Run("state log", func(t *testing.T) {
		replayed := New()
		if err := replayed.Replay(stateLog); err != nil {
			t.Fatal(err)
		}
		expectSameFields(t, replayed, s, "")
	})
	t.Run("image", func(t *testing.T) {
		read, err := FromImage(s.AppendImage(nil))
		if err != nil {
			t.Fatal(err)
		}
		expectSameFields(t, read, s, "")
	})
	t.Run("export", func(t *testing.T) {
		imported := New()
		for _, id := range s.Partitions() {
			p := s.Partition(id)
			Open{id}.Apply(imported)
			SetMoveState{id, p.MoveState, p.ArrivedMs}.Apply(imported)
		}
		for range 2 { // the pieces may be applied more than once
			if err := s.Freeze().Export(s.Partitions(), 1, imported.Replay); err != nil {
				t.Fatal(err)
			}
			expectSameFields(t, imported, s, ".partitions", ".Producers", ".groups", ".queues", ".pending", ".txnRanges")
		}
	})
}

func TestRoundTripsHaveEveryOperation(t *testing.T) {
	t.Parallel()
	var tags []byte
	for _, op := range everyOp() {
		tags = append(tags, op.Append(nil)[0])
	}
	for tag := range 256 {
		_, _, err := decodeOp([]byte{byte(tag)})
		if !slices.Contains(tags, byte(tag)) && !strings.Contains(fmt.Sprint(err), "unknown operation") {
			t.Errorf("everyOp lacks operation %d", tag)
		}
	}
}
