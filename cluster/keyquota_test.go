package cluster

import (
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	"leat/cluster/fsm"
	"leat/cluster/proposal"
	"leat/cluster/shards"
	"leat/cluster/state"
	"leat/internal/fault"
	"leat/internal/feature"
	"leat/internal/testenv"
	"leat/log"
	"leat/log/bus"
)

// keySender sends records with idempotency keys to a node, and controls the node's clock.
type keySender struct {
	*running
	t      *testing.T
	shard  *shards.Shard
	topic  uint64
	passed atomic.Int64 // added to the time
	value  log.Block
}

func newKeySender(t *testing.T, version feature.Version) *keySender {
	t.Helper()
	k, began := &keySender{t: t, value: block("x")}, time.Now()
	k.running = start(t, Config{supported: version, Dir: t.TempDir(), FS: &metered{FS: log.OS()}, Clock: func() time.Time {
		return began.Add(time.Duration(k.passed.Load()))
	}})
	if _, err := k.CreateTopic(within(t, 60*time.Second), "orders", 20); err != nil {
		t.Fatal(err)
	}
	k.shard, k.topic = k.shards.Get(firstDataShard), k.Node.shards.Topic("orders").ID
	return k
}

// fill appends records with n new keys to a partition, in one entry.
func (k *keySender) fill(partition int32, from, n int) {
	k.t.Helper()
	p := proposal.Begin(nil)
	proposal.SetTime(p, k.shard.Clock.NowMs())
	for i := from; i < from+n; i++ {
		c := proposal.Append{
			Partition: state.PartitionID{Topic: k.topic, Partition: partition}, Block: k.value,
			Keyed: true, Key: state.HashKey(fmt.Sprint("k", i)), Body: state.BodyHash(k.value.Bytes),
			Lasting: k.Admin.Version().Has(feature.LastingKeys),
		}
		p = c.Encode(p)
	}
	if _, _, err := k.shard.Propose(within(k.t, 60*time.Second), k.shard.Leader().Term, p, func() {}); err != nil {
		k.t.Fatal(err)
	}
}

func (k *keySender) send(partition int32, key string) (bus.Appended, error) {
	return k.Append(within(k.t, 60*time.Second), bus.Append{Topic: "orders", Partition: partition, Block: k.value, IdempotencyKey: key})
}

func (k *keySender) refuses(partition int32, key string) {
	k.t.Helper()
	_, err := k.send(partition, key)
	wantFault(k.t, err, fault.Exhausted, "quota_exceeded")
}

func (k *keySender) takes(partition int32, key string) {
	k.t.Helper()
	if a, err := k.send(partition, key); err != nil || a.Duplicate {
		k.t.Fatalf("%+v, %v", a, err)
	}
}

// TestKeysLastFiveMinutes: however many keys follow, none is refused or forgotten early. Later they are freed without a
// further write.
func TestKeysLastFiveMinutes(t *testing.T) { virtual(t, testKeysLastFiveMinutes) }
func testKeysLastFiveMinutes(t *testing.T) {
	k := newKeySender(t, feature.Latest)
	k.takes(0, "first")
	k.fill(0, 0, state.KeyWindow+100)
	k.passed.Add(int64((state.KeyLifeMs - 1000) * time.Millisecond))
	k.takes(0, "new")
	if a, err := k.send(0, "first"); err != nil || !a.Duplicate || a.Base != 0 {
		t.Fatalf("the retry gives %+v, %v", a, err)
	}
	k.passed.Add(int64(3 * time.Second))
	testenv.Eventually(t, "the key is forgotten", func() bool {
		return k.shard.Store.Key(state.PartitionID{Topic: k.topic}, state.HashKey("first")).Count == 0
	})
}

// keysWithRoom is one more than the number of recent keys that a partition accepts.
const keysWithRoom = state.KeyWindow - state.KeyWindow/8 + 1

// TestRecentIdempotencyKeysAreKept: an idempotency key is remembered for at least fsm.KeyAge. A new key that would
// evict a more recent one is refused until that one is old enough. Known keys are still accepted.
func TestRecentIdempotencyKeysAreKept(t *testing.T) { virtual(t, testRecentIdempotencyKeysAreKept) }
func testRecentIdempotencyKeysAreKept(t *testing.T) {
	k := newKeySender(t, feature.V08)
	k.fill(0, 0, keysWithRoom)
	if a, err := k.send(0, "k0"); err != nil || !a.Duplicate || a.Base != 0 {
		t.Fatalf("a key that is known: %+v, %v", a, err)
	}
	k.refuses(0, "new")
	k.takes(1, "new")
	k.passed.Add(int64(fsm.KeyAge - time.Second))
	k.refuses(0, "new")
	k.passed.Add(int64(2 * time.Second))
	k.takes(0, "new")
	// The first keys are old, and the following ones are recent.
	k.fill(0, keysWithRoom, keysWithRoom)
	k.refuses(0, "newer")
	// Keys are still remembered after their records have been deleted.
	for _, before := range []log.Offset{1000, 2*keysWithRoom + 1} {
		if _, _, err := k.DeleteBefore(within(t, 60*time.Second), "orders", 0, before); err != nil {
			t.Fatal(err)
		}
		k.refuses(0, "newer")
	}
	k.passed.Add(int64(fsm.KeyAge + time.Second))
	k.takes(0, "newer")
}

// TestRecentKeysOfOtherPartitionsAreKept: the first key in a further partition may halve the key windows of all other
// partitions. It is refused until that would evict no recent key.
func TestRecentKeysOfOtherPartitionsAreKept(t *testing.T) {
	virtual(t, testRecentKeysOfOtherPartitionsAreKept)
}
func testRecentKeysOfOtherPartitionsAreKept(t *testing.T) {
	k := newKeySender(t, feature.V08)
	k.fill(0, 0, keysWithRoom-1)
	for p := range int32(15) {
		k.takes(p+1, "the first one")
	}
	k.refuses(16, "one partition more")
	k.takes(1, "the second one")
	k.passed.Add(int64(fsm.KeyAge + time.Second))
	k.takes(16, "one partition more")
}

// TestKeyQuotaForgetsDeletedTopics: a node's state about the idempotency keys of a topic is removed with the topic.
func TestKeyQuotaForgetsDeletedTopics(t *testing.T) { virtual(t, testKeyQuotaForgetsDeletedTopics) }
func testKeyQuotaForgetsDeletedTopics(t *testing.T) {
	k := newKeySender(t, feature.V08)
	k.fill(0, 0, keysWithRoom)
	k.passed.Add(int64(fsm.KeyAge + time.Second))
	k.takes(0, "new")
	k.takes(bus.AnyPartition, "")
	remembered := func() (n int) {
		k.shared.roundRobins.Range(func(any, any) bool { n++; return true })
		return n + k.shard.Keys.Len()
	}
	if remembered() != 2 {
		t.Fatalf("%d things are remembered of a topic with turns and keys", remembered())
	}
	if err := k.DeleteTopic(within(t, 60*time.Second), "orders"); err != nil {
		t.Fatal(err)
	}
	testenv.Eventually(t, "nothing is remembered of the topic", func() bool { return remembered() == 0 })
}
