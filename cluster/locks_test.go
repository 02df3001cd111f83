package cluster

import (
	"context"
	"maps"
	"slices"
	"testing"
	"time"

	"leat/cluster/internal/raftfault"
	"leat/internal/fault"
	"leat/internal/testenv"
	"leat/log"
	"leat/log/bus"
)

// startWithLocks starts a node with the topic "t", whose two partitions are in different shards.
func startWithLocks(t *testing.T) (*running, bus.Topic) {
	r := start(t, Config{Dir: t.TempDir(), DataShards: 2})
	topic, err := r.CreateTopic(t.Context(), "t", 2)
	must(t, err)
	return r, topic
}

// lockAndAppend locks both partitions, and appends a value to each.
func (r *running) lockAndAppend(t *testing.T, topic bus.Topic, value string) bus.Lock {
	t.Helper()
	lock, err := r.Locks.Lock(t.Context(), topic, []int32{0, 1})
	must(t, err)
	t.Cleanup(lock.Abort)
	for p := range int32(2) {
		_, err := lock.Append(t.Context(), p, block(value))
		must(t, err)
	}
	return lock
}

func (r *running) wantCommitted(t *testing.T, want ...string) {
	t.Helper()
	for p := range int32(2) {
		frames, err := r.Read("t", p, 0, 1<<20, nil)
		var got []string
		for from := log.Offset(0); err == nil && frames.Next() > from; frames, err = r.Read("t", p, from, 1<<20, nil) {
			records := frames.Records(from)
			for record, ok := records.Next(); ok; record, ok = records.Next() {
				got = append(got, string(record.Value))
			}
			from = frames.Next()
		}
		if err != nil || !slices.Equal(got, want) {
			t.Fatalf("partition %d has %q, want %q: %v", p, got, want, err)
		}
	}
}

func (r *running) expectEnd(ctx context.Context, end log.Offset) error {
	at, _ := r.Locate("t", 0)
	_, err := r.Transact(ctx, bus.Txn{Shard: at.Shard, Expects: []bus.Expectation{{Topic: "t", End: end}}})
	return err
}

func TestLockCommitsAllShardsOrNone(t *testing.T) { virtual(t, testLockCommitsAllShardsOrNone) }
func testLockCommitsAllShardsOrNone(t *testing.T) {
	r, topic := startWithLocks(t)
	lock := r.lockAndAppend(t, topic, "a")
	r.wantCommitted(t)
	wantFault(t, r.expectEnd(t.Context(), bus.AnyEnd), fault.Conflict, bus.CodePartitionLocked)
	must(t, lock.Commit(t.Context()))
	r.wantCommitted(t, "a")
	wantFault(t, r.expectEnd(t.Context(), 0), fault.Conflict, bus.CodePartitionChanged)
	must(t, r.expectEnd(t.Context(), 1))

	r.lockAndAppend(t, topic, "aborted").Abort()
	lock = r.lockAndAppend(t, topic, "b")
	if want := map[int32]log.Offset{0: 3, 1: 3}; !maps.Equal(lock.Ends(), want) {
		t.Errorf("the ends are %v, want %v", lock.Ends(), want)
	}
	must(t, lock.Commit(t.Context()))
	r.wantCommitted(t, "a", "b")

	if producers, err := r.Producers(t.Context(), "t", 0); err != nil || len(producers) != 1 {
		t.Errorf("three statements have left the producers %+v: %v", producers, err)
	}
	for _, shard := range r.DataShards() {
		if list, err := r.Transactions.ListTransactions(t.Context(), shard, false); err != nil || len(list) > 0 {
			t.Errorf("shard %d lists %+v: %v", shard, list, err)
		}
	}
}

func TestLockSeesOnlyCommittedRecordsOfProducers(t *testing.T) {
	virtual(t, testLockSeesOnlyCommittedRecordsOfProducers)
}
func testLockSeesOnlyCommittedRecordsOfProducers(t *testing.T) {
	r, topic := startWithLocks(t)
	lock := r.lockAndAppend(t, topic, "own")
	aborted, committed := r.beginCoordinated(t, "aborted"), r.beginCoordinated(t, "committed")
	_, err := r.Append(t.Context(), bus.Append{Topic: "t", Block: block("unwanted", "plain")})
	must(t, err)
	others := func(ctx context.Context) (values []string, _ error) {
		records, err := lock.Committed(ctx, 0, bus.OffsetRange{From: 1, To: 5}, func(r *log.Record) bool {
			return string(r.Value) != "unwanted"
		})
		for _, r := range records {
			values = append(values, string(r.Value))
		}
		return values, err
	}
	must(t, r.Transactions.EndTransaction(t.Context(), aborted, false))
	if got, err := others(within(t, 50*time.Millisecond)); err == nil {
		t.Errorf("got %q while a transaction is open", got)
	}
	must(t, r.Transactions.EndTransaction(t.Context(), committed, true))
	if got, err := others(t.Context()); err != nil || !slices.Equal(got, []string{"committed", "plain"}) {
		t.Errorf("got %q: %v", got, err)
	}
}

func TestPassingTransactionIgnoresLocks(t *testing.T) { virtual(t, testPassingTransactionIgnoresLocks) }
func testPassingTransactionIgnoresLocks(t *testing.T) {
	r, topic := startWithLocks(t)
	first := r.lockAndAppend(t, topic, "a")
	passing, err := r.Locks.BeginPassing(t.Context(), topic, []int32{0, 1})
	must(t, err)
	defer passing.Abort()
	for p := range int32(2) {
		_, err := passing.Append(t.Context(), p, block("b"))
		must(t, err)
	}
	must(t, first.Commit(t.Context()))
	must(t, r.lockAndAppend(t, topic, "c").Commit(t.Context()))
	r.wantCommitted(t, "a")
	must(t, passing.Commit(t.Context()))
	r.wantCommitted(t, "a", "b", "c")
}

func TestLockOfADeletedTopic(t *testing.T) { virtual(t, testLockOfADeletedTopic) }
func testLockOfADeletedTopic(t *testing.T) {
	r, topic := startWithLocks(t)
	must(t, r.DeleteTopic(t.Context(), "t"))
	_, err := r.Locks.Lock(t.Context(), topic, []int32{0, 1})
	wantFault(t, err, fault.NotFound, raftfault.CodeUnknownTopic)
}

// TestLockMovesWithItsPartitions: after its partitions have moved, a lock still excludes other statements, and commits
// in the new shards.
func TestLockMovesWithItsPartitions(t *testing.T) { virtual(t, testLockMovesWithItsPartitions) }
func testLockMovesWithItsPartitions(t *testing.T) {
	const partitions = 6
	g := startGroup(t, 3, func(c *Config) { c.DataShards = 1 })
	g.createTopic("t", partitions)
	r := g.nodes[0]
	var lock bus.Lock
	testenv.Succeeds(t, "the lock has its records", func() (err error) {
		topic, _ := r.Topic("t")
		if lock, err = r.Locks.Lock(t.Context(), topic, []int32{0, 1, 2, 3, 4, 5}); err != nil {
			return err
		}
		for p := range int32(partitions) {
			if _, err := lock.Append(t.Context(), p, block("a")); err != nil {
				lock.Abort()
				return err
			}
		}
		return nil
	})
	defer lock.Abort()
	g.addShards(3)
	var moved int
	testenv.Eventually(t, "a partition has moved", func() bool {
		moved = slices.IndexFunc(r.shardsOf(t, "t"), func(shard uint64) bool { return shard != firstDataShard })
		return moved >= 0
	})
	testenv.Eventually(t, "another statement is refused", func() bool {
		topic, _ := r.Topic("t")
		other, err := r.Locks.Lock(t.Context(), topic, []int32{int32(moved)})
		if err == nil {
			other.Abort()
			t.Fatal("the partition has two locks")
		}
		return fault.CodeOf(err) == bus.CodePartitionLocked
	})
	testenv.Succeeds(t, "the lock commits", func() error { return lock.Commit(t.Context()) })
	for p := range int32(partitions) {
		testenv.Eventually(t, "readers get the record", func() bool {
			at, err := r.Partition("t", p)
			return err == nil && at.Withheld == 0 && int64(at.Next)-at.Hidden == 1
		})
	}
}

// TestEarlyPrepareCommitsAfterAllAppends: a moment between two appends of a statement does not include just the first
// of them.
func TestEarlyPrepareCommitsAfterAllAppends(t *testing.T) {
	virtual(t, testEarlyPrepareCommitsAfterAllAppends)
}
func testEarlyPrepareCommitsAfterAllAppends(t *testing.T) {
	r, topic := startWithLocks(t)
	lock, err := r.Locks.Lock(t.Context(), topic, []int32{0, 1})
	must(t, err)
	defer lock.Abort()
	lock.(interface{ PrepareEarly(context.Context) }).PrepareEarly(t.Context())
	_, err = lock.Append(t.Context(), 0, block("a"))
	must(t, err)
	between := bus.MomentAfter(r.Moments.ClockMs() + bus.MomentMs)
	testenv.Eventually(t, "the moment has passed", func() bool { return r.Moments.ClockMs() > between+bus.MomentMs })
	_, err = lock.Append(t.Context(), 1, block("a"))
	must(t, err)
	must(t, lock.Commit(t.Context()))
	r.wantCommitted(t, "a")
	ends, err := r.Moments.Ends(t.Context(), []string{"t"}, between)
	if err != nil || ends.Awaited != nil || !slices.Equal(ends.Offsets["t"], []log.Offset{0, 0}) {
		t.Errorf("the moment between the appends has %+v: %v", ends, err)
	}
}
