package sqltxn_test

import (
	"errors"
	"testing"
	"time"

	"leat/cluster"
	"leat/cluster/clustertest"
	"leat/cluster/sqltxn"
	"leat/cluster/state"
	"leat/internal/fault"
	"leat/internal/testenv"
	"leat/log"
	"leat/log/bus"
)

func virtual(t *testing.T, test func(*testing.T)) {
	t.Helper()
	t.Parallel()
	testenv.VirtualTime(t, test)
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// startWithLocks starts a node with the topic "t", whose two partitions are in different shards.
func startWithLocks(t *testing.T) (*cluster.Node, bus.Topic) {
	node := clustertest.Start(t, cluster.Config{DataShards: 2})
	topic, err := node.Topics.CreateTopic(t.Context(), "t", 2)
	must(t, err)
	return node, topic
}

func block(value string) (b log.Block) {
	b.Add(nil, []byte(value))
	return b
}

func wantLost(t *testing.T, err error) {
	t.Helper()
	if fault.KindOf(err) != fault.Conflict || fault.CodeOf(err) != bus.CodeLockLost {
		t.Fatalf("the error is %v, want %s", err, bus.CodeLockLost)
	}
}

// wantNoRecords checks that the topic "t" has no committed records.
func wantNoRecords(t *testing.T, node *cluster.Node) {
	t.Helper()
	for p := range int32(2) {
		for from := log.Offset(0); ; {
			frames, err := node.Topics.Read("t", p, from, 1<<20, nil)
			must(t, err)
			records := frames.Records(from)
			if record, ok := records.Next(); ok {
				t.Fatalf("partition %d has %q", p, record.Value)
			}
			if frames.Next() <= from {
				break
			}
			from = frames.Next()
		}
	}
}

// TestLockTimesOut: a lock that is not renewed times out. Another statement can then take it, and the first
// cannot commit.
func TestLockTimesOut(t *testing.T) { virtual(t, testLockTimesOut) }
func testLockTimesOut(t *testing.T) {
	r, topic := startWithLocks(t)
	lock, err := r.Locks.Lock(t.Context(), topic, []int32{0, 1})
	must(t, err)
	sqltxn.StopRenewing(lock)
	_, err = lock.Append(t.Context(), 0, block("lost"))
	must(t, err)
	testenv.Succeeds(t, "the next statement gets the lock", func() error {
		next, err := r.Locks.Lock(t.Context(), topic, []int32{0, 1})
		if err == nil {
			next.Abort()
		}
		return err
	})
	_, err = lock.Append(t.Context(), 1, block("late"))
	wantLost(t, err)
	wantLost(t, lock.Commit(t.Context()))
	wantNoRecords(t, r)
}

func TestLockIsRenewed(t *testing.T) { virtual(t, testLockIsRenewed) }
func testLockIsRenewed(t *testing.T) {
	r, topic := startWithLocks(t)
	txn, err := r.Transactions.BeginStatement(t.Context(), bus.LockPrefix, nil, nil, bus.MaxTransactionMs)
	must(t, err)
	timerVersion := func() uint64 {
		d, err := r.Documents.Doc(r.Documents.DataShard(txn.Ref.ID), "txn-timer/"+txn.Ref.ID)
		must(t, err)
		return d.Version
	}
	first := timerVersion()
	defer r.Locks.Hold(topic, txn, 10*time.Millisecond).Abort()
	testenv.Eventually(t, "the timer is set again", func() bool { return timerVersion() > first })
}

// TestLockWaitsWithoutHigherShards: a statement that fails to lock the lowest shard does not wait for it while holding
// a higher one.
func TestLockWaitsWithoutHigherShards(t *testing.T) { virtual(t, testLockWaitsWithoutHigherShards) }
func testLockWaitsWithoutHigherShards(t *testing.T) {
	r, topic := startWithLocks(t)
	ids := []state.PartitionID{{Topic: topic.ID}, {Topic: topic.ID, Partition: 1}}
	lowest := r.Locks.Lowest(ids)
	other, err := r.Locks.Lock(t.Context(), topic, []int32{lowest.Partition})
	must(t, err)
	defer other.Abort()
	txn, err := r.Transactions.BeginStatement(t.Context(), bus.LockPrefix, ids, nil, bus.MaxTransactionMs)
	must(t, err)
	defer txn.Release()
	if err := r.Locks.OpenInParallel(t.Context(), txn.Ref, ids); !errors.Is(err, sqltxn.ErrLockOrder) {
		t.Errorf("the error is %v, want %v", err, sqltxn.ErrLockOrder)
	}
}
