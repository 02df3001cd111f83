package cluster

import (
	"context"
	"fmt"
	"reflect"
	"sync"
	"testing"

	"leat/internal/testenv"
	"leat/log"
	"leat/log/bus"
)

// partitionState is the expected state of the partitions of the topic "moving", apart from their records.
type partitionState struct {
	g      *group
	topic  bus.Topic
	owners []uint64 // version of a document about each partition
}

const movingPartitions = 6

func (k *partitionState) append(a bus.Append) (done bus.Appended) {
	k.g.t.Helper()
	a.Topic = "moving"
	done, err := k.g.nodes[0].Forwarding().Topics.Append(within(k.g.t, testenv.Patience), a)
	must(k.g.t, err)
	return done
}

func (k *partitionState) keyed(p int32) bus.Append {
	return bus.Append{Partition: p, Block: block("keyed"), IdempotencyKey: "key"}
}

func (k *partitionState) numbered(p int32) bus.Append {
	return bus.Append{Partition: p, Block: block("numbered"), Producer: &bus.Producer{ID: 7}}
}

func (k *partitionState) owner(p int32) string { return fmt.Sprintf("owner/%d/%d/g", k.topic.ID, p) }

func group0(p int32, name string) bus.GroupOffset {
	return bus.GroupOffset{Group: name, Topic: "moving", Partition: p}
}

var noted = bus.Commit{Offset: -1, Metadata: "text", Negative: -2}

// begin gives each partition records, idempotency keys, producers, groups, a queue and a document. It deletes all
// records of the last partition.
func (k *partitionState) begin() {
	k.g.t.Helper()
	ctx, services := within(k.g.t, testenv.Patience), k.g.nodes[0].Forwarding()
	for p := range int32(movingPartitions) {
		k.append(k.keyed(p))
		k.append(k.numbered(p))
		k.append(bus.Append{Partition: p, Block: block("third")})
		_, err := services.Consumers.CommitGroup(ctx, group0(p, "g"), 1)
		must(k.g.t, err)
		must(k.g.t, services.Consumers.SetCommit(ctx, group0(p, "noted"), noted, nil))
		leased, err := services.lease(ctx, group0(p, "queue"), 2, 3_600_000)
		if err != nil || len(leased) != 2 {
			k.g.t.Fatal(leased, err)
		}
		done, err := services.Documents.Transact(ctx, bus.Txn{
			Shard: firstDataShard, Puts: []bus.Doc{{Key: k.owner(p), Value: []byte("me")}, {Key: "other", Value: []byte{1}}},
		})
		must(k.g.t, err)
		k.owners = append(k.owners, done.Versions[0])
	}
	_, _, err := services.Storage.DeleteBefore(ctx, "moving", movingPartitions-1, 3)
	must(k.g.t, err)
}

// check compares the state of the partitions, in their current shards, with what was written at the beginning.
func (k *partitionState) check(next []log.Offset) {
	t := k.g.t
	t.Helper()
	ctx, r := within(t, testenv.Patience), k.g.nodes[0]
	must(t, r.Barrier(ctx, bus.MetaShard))
	for p := range int32(movingPartitions) {
		at, err := r.Partition("moving", p)
		must(t, err)
		if done := k.append(k.keyed(p)); !done.Duplicate || done.Base != 0 {
			t.Errorf("partition %d stores a key again: %+v", p, done)
		}
		if done := k.append(k.numbered(p)); !done.Duplicate || done.Base != 1 {
			t.Errorf("partition %d stores the records of a producer again: %+v", p, done)
		}
		if done := k.append(bus.Append{Partition: p, Block: block("next")}); done.Base != next[p] {
			t.Errorf("partition %d continues at %d, want %d", p, done.Base, next[p])
		}
		next[p]++
		if offset, ok := r.committed(group0(p, "g")); !ok || offset != 1 {
			t.Errorf("partition %d: the group is at %d, %t", p, offset, ok)
		}
		if got, _, err := r.Commits(ctx, []bus.GroupOffset{group0(p, "noted")}); err != nil || got[0] == nil || *got[0] != noted {
			t.Errorf("partition %d: the commit with metadata is %+v, %v", p, got, err)
		}
		if leased, _ := r.leased(group0(p, "queue")); leased != 2 && p < movingPartitions-1 {
			t.Errorf("partition %d: %d records are leased", p, leased)
		}
		if d, _ := r.doc(at.Shard, k.owner(p)); d.Version != k.owners[p] {
			t.Errorf("partition %d: the document in shard %d has version %d, want %d", p, at.Shard, d.Version, k.owners[p])
		}
		if _, moved := r.doc(at.Shard, "other"); moved != (at.Shard == firstDataShard) {
			t.Errorf("shard %d has the document of another topic: %t", at.Shard, moved)
		}
	}
}

// awaitNext returns the end offsets of the partitions, once another node has all records up to them.
func (k *partitionState) awaitNext() (ends [movingPartitions]log.Offset) {
	k.g.t.Helper()
	for p := range ends {
		at, err := k.g.nodes[0].Partition("moving", int32(p))
		must(k.g.t, err)
		ends[p] = at.Next
	}
	testenv.Eventually(k.g.t, "readers see what was written", func() bool {
		for p, next := range ends {
			if at, err := k.g.nodes[1].Partition("moving", int32(p)); err != nil || at.Next < next {
				return false
			}
		}
		return true
	})
	return ends
}

// restore makes an incremental backup, restores it, and compares its contents.
func (k *partitionState) restore(older string) {
	t, r := k.g.t, k.g.nodes[0]
	t.Helper()
	newer := older + "-continued"
	r.continueBackup(t, newer, older)
	restored := startGroup(t, 3, func(c *Config) { c.Restore = newer })
	if got, want := restored.nodes[0].content(t), r.content(t); !reflect.DeepEqual(got, want) {
		t.Error("the restored cluster has other records")
	}
}

// TestMovedPartitions: when shards are added, partitions move to them with all their state. A client that writes and
// one that waits for the next record do not notice the move.
func TestMovedPartitions(t *testing.T) { virtual(t, testMovedPartitions) }
func testMovedPartitions(t *testing.T) {
	testenv.Slow(t)
	alone := start(t, Config{Dir: t.TempDir()})
	_, err := alone.CreateTopic(within(t, testenv.Patience), "moving", movingPartitions)
	must(t, err)
	_, err = alone.CreateTopic(within(t, testenv.Patience), "undecided", 3)
	must(t, err)
	alone.beginUncoordinated(t, "undecided", 1, "aborted").end(t, alone, false)
	open := alone.beginUncoordinated(t, "undecided", 2, "open")
	file := alone.backUp(t)
	must(t, alone.stop())
	k := &partitionState{g: startGroup(t, 3, func(c *Config) { c.Restore = file })}
	r := k.g.nodes[0]
	k.topic, _ = r.Topic("moving")
	k.begin()

	ctx, stop := context.WithCancel(t.Context())
	var clients sync.WaitGroup
	written, seen := make([]log.Offset, movingPartitions), make([]log.Offset, movingPartitions)
	for p := range int32(movingPartitions) {
		written[p] = 3
		clients.Go(func() {
			for ctx.Err() == nil {
				if done := k.append(bus.Append{Partition: p, Block: block("more")}); done.Base != written[p] {
					t.Errorf("partition %d continues at %d, want %d", p, done.Base, written[p])
				}
				written[p]++
			}
		})
		clients.Go(func() { seen[p] = k.g.nodes[1].follow(ctx, t, p) })
	}
	clients.Go(func() { open.endWhileMoving(ctx, t, k.g.nodes[2]) })
	older := ""
	clients.Go(func() { // the last of these backups may coincide with the move
		for older == "" || ctx.Err() == nil && countDistinct(r.shardsOf(t, "moving")) == 1 {
			older = r.backUp(t)
		}
	})
	k.g.addShards(3)
	after := k.awaitNext()
	stop()
	clients.Wait()
	for p := range seen {
		if seen[p] < after[p] {
			t.Errorf("partition %d: the reader waits at %d, %d were written", p, seen[p], after[p])
		}
	}
	if shards := r.shardsOf(t, "moving"); countDistinct(shards) != 3 {
		t.Errorf("the partitions are in %v", shards)
	}
	k.check(written)
	k.restore(older)
	testenv.Eventually(t, "the old shard has removed them", func() bool { return !r.shards.Store(firstDataShard).Moves().HasFenced() })
	for i := range k.g.nodes {
		k.g.stop(i)
		k.g.restart(i)
	}
	k.check(written)
	if shards := k.g.nodes[0].shardsOf(t, "undecided"); countDistinct(shards) == 1 {
		t.Errorf("the partitions of the transaction are in %v", shards)
	}
	open.commitsWhole(t, k.g.nodes[0])
}

// TestOutdatedTopicOpensNothing: a caller that has looked up a topic before its partitions left a shard does not open
// them there again.
func TestOutdatedTopicOpensNothing(t *testing.T) { virtual(t, testOutdatedTopicOpensNothing) }
func testOutdatedTopicOpensNothing(t *testing.T) {
	alone := start(t, Config{Dir: t.TempDir()})
	_, err := alone.CreateTopic(within(t, testenv.Patience), "moving", movingPartitions)
	must(t, err)
	file := alone.backUp(t)
	must(t, alone.stop())
	g := startGroup(t, 3, func(c *Config) { c.Restore = file })
	r := g.nodes[0]
	outdated := *r.shards.Topic("moving")
	g.addShards(3)
	old := r.shards.Store(firstDataShard)
	testenv.Eventually(t, "the old shard has removed them", func() bool { return len(old.Partitions()) == 2 })
	openAll := func() {
		t.Helper()
		ctx, want := within(t, testenv.Patience), old.Partitions()
		for count := range movingPartitions { // only the last partition is read
			some := outdated
			some.Shards = outdated.Shards[:count+1]
			must(t, r.Forwarding().Topics.openPartitions(ctx, &some))
		}
		must(t, r.Barrier(ctx, firstDataShard))
		if got := old.Partitions(); !reflect.DeepEqual(got, want) {
			t.Fatalf("the old shard has the partitions %v, want %v", got, want)
		}
	}
	openAll()
	must(t, r.Forwarding().Topics.DeleteTopic(within(t, testenv.Patience), "moving"))
	testenv.Eventually(t, "the old shard has dropped them", func() bool { return len(old.Partitions()) == 0 })
	openAll()
}

// follow reads a partition until ctx ends, by waiting for each next record. It returns the next offset.
func (r *running) follow(ctx context.Context, t *testing.T, partition int32) (next log.Offset) {
	for {
		at, err := r.Partition("moving", partition)
		if err != nil {
			t.Error(err)
			return next
		}
		if next = max(next, at.First); next < at.Next {
			frames, err := r.Read("moving", partition, next, 1<<20, nil)
			if err != nil {
				t.Error(err)
				return next
			}
			next = frames.Next()
			continue
		}
		more, err := r.Wait("moving", partition, next)
		if err != nil {
			t.Error(err)
			return next
		}
		select {
		case <-more:
		case <-ctx.Done():
			return next
		}
	}
}
