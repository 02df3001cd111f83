package cluster

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"leat/cluster/membership"
	"leat/cluster/proposal"
	"leat/cluster/state"
	"leat/internal/fault"
	"leat/internal/testenv"
	"leat/log"
	"leat/log/bus"
)

// wantFault fails the test unless an error has this kind and code.
func wantFault(t *testing.T, err error, want fault.Kind, code string) {
	t.Helper()
	f := fault.As(err)
	if f == nil || f.Kind != want || f.Code != code {
		t.Fatalf("got %v, want kind %d %q", err, want, code)
	}
}

func TestIdempotencyKeys(t *testing.T) { virtual(t, testIdempotencyKeys) }
func testIdempotencyKeys(t *testing.T) {
	c := Config{Dir: t.TempDir()}
	r := start(t, c)
	ctx := within(t, 60*time.Second)
	if _, err := r.CreateTopic(ctx, "orders", 4); err != nil {
		t.Fatal(err)
	}
	keyed := bus.Append{Topic: "orders", Partition: bus.AnyPartition, Block: block("a", "b"), IdempotencyKey: "k1"}
	first, err := r.Append(ctx, keyed)
	if err != nil || first.Duplicate || first.Count != 2 {
		t.Fatalf("first: %+v, %v", first, err)
	}
	other := keyed
	other.Block = block("something else")
	for round := range 3 {
		again, err := r.Append(ctx, keyed)
		if err != nil || !again.Duplicate || again.Base != first.Base || again.Partition != first.Partition || again.Count != 2 {
			t.Fatalf("round %d: %+v, %v; the first was %+v", round, again, err, first)
		}
		_, err = r.Append(ctx, other)
		wantFault(t, err, fault.Unprocessable, "idempotency_conflict")
		if got := r.values(t, "orders", first.Partition); !slices.Equal(got, []string{"a", "b"}) {
			t.Fatalf("round %d: stored %v", round, got)
		}
		if err := r.stop(); err != nil {
			t.Fatal(err)
		}
		r = start(t, c)
	}
}

func TestTopics(t *testing.T) { virtual(t, testTopics) }
func testTopics(t *testing.T) {
	c := Config{Dir: t.TempDir(), DataShards: 2}
	r := start(t, c)
	ctx := within(t, 60*time.Second)
	made, err := r.CreateTopic(ctx, "orders", 3)
	if err != nil || made.Partitions != 3 {
		t.Fatalf("create: %+v, %v", made, err)
	}
	if again, err := r.CreateTopic(ctx, "orders", 3); err != nil || again != made {
		t.Fatalf("the same again: %+v, %v", again, err)
	}
	_, err = r.CreateTopic(ctx, "orders", 4)
	wantFault(t, err, fault.Conflict, "topic_exists")
	for p := range int32(3) {
		if _, err := r.Append(ctx, bus.Append{Topic: "orders", Partition: p, Block: block("x")}); err != nil {
			t.Fatal(err)
		}
	}
	_, err = r.Append(ctx, bus.Append{Topic: "orders", Partition: 3, Block: block("x")})
	wantFault(t, err, fault.Invalid, "invalid_partition")
	_, err = r.Append(ctx, bus.Append{Topic: "nothing", Block: block("x")})
	wantFault(t, err, fault.NotFound, "unknown_topic")
	if err := r.DeleteTopic(ctx, "orders"); err != nil {
		t.Fatal(err)
	}
	wantFault(t, r.DeleteTopic(ctx, "orders"), fault.NotFound, "unknown_topic")
	if len(r.ListTopics()) != 0 {
		t.Fatalf("topics: %v", r.ListTopics())
	}
	fresh, err := r.CreateTopic(ctx, "orders", 2)
	if err != nil || fresh.ID == made.ID {
		t.Fatalf("created again: %+v, %v", fresh, err)
	}
	if got := r.values(t, "orders", 0); len(got) != 0 {
		t.Fatalf("a new topic holds %v", got)
	}
	if err := r.stop(); err != nil {
		t.Fatal(err)
	}
	dirs, err := filepath.Glob(filepath.Join(c.Dir, "shards", "*", "p", fmt.Sprint(made.ID, "-*")))
	if err != nil || len(dirs) != 0 {
		t.Fatalf("the deleted topic's files are still there: %v, %v", dirs, err)
	}
}

// TestDeleteTopicByID repeats a deletion after the topic has been created again, as a delayed command would.
func TestDeleteTopicByID(t *testing.T) { virtual(t, testDeleteTopicByID) }
func testDeleteTopicByID(t *testing.T) {
	r, ctx := start(t, Config{Dir: t.TempDir()}), within(t, 60*time.Second)
	first, err := r.CreateTopic(ctx, "t", 1)
	if err == nil {
		err = r.DeleteTopicByID(ctx, first.ID)
	}
	if _, exists := r.Topic("t"); err != nil || exists {
		t.Fatalf("the topic exists: %t, %v", exists, err)
	}
	if _, err := r.CreateTopic(ctx, "t", 1); err != nil {
		t.Fatal(err)
	}
	answer, err := r.shards.Meta().Call(ctx, 64, func(b []byte) []byte { return proposal.EncodeDeleteTopicByID(b, first.ID) })
	if _, exists := r.Topic("t"); err != nil || answer.Code != proposal.NoTopic || !exists {
		t.Errorf("the new topic exists: %t; the answer is %v, %v", exists, answer.Code, err)
	}
}

// TestTopicChangesAreFinished: the next start finishes a creation or deletion that a crash has interrupted between
// the topic table and the data shards.
func TestTopicChangesAreFinished(t *testing.T) { virtual(t, testTopicChangesAreFinished) }
func testTopicChangesAreFinished(t *testing.T) {
	c := Config{Dir: t.TempDir()}
	r := start(t, c)
	ctx := within(t, 60*time.Second)
	gone, err := r.CreateTopic(ctx, "gone", 1)
	if err != nil {
		t.Fatal(err)
	}
	meta := r.shards.Get(bus.MetaShard)
	if _, err := meta.Call(ctx, 64, func(b []byte) []byte { return proposal.EncodeDeleteTopic(b, "gone") }); err != nil {
		t.Fatal(err)
	}
	for _, name := range []string{"early", "late"} {
		_, err := meta.Call(ctx, 64, func(b []byte) []byte {
			return proposal.EncodeCreateTopic(b, state.Topic{Name: name, Shards: []uint64{firstDataShard}})
		})
		if err != nil {
			t.Fatal(err)
		}
	}
	if _, err := r.Append(ctx, bus.Append{Topic: "early", Block: block("x")}); err != nil {
		t.Fatalf("append before the restart: %v", err)
	}
	if err := r.stop(); err != nil {
		t.Fatal(err)
	}
	r = start(t, c)
	if _, err := r.Partition("late", 0); err != nil {
		t.Fatalf("a topic half made is not finished: %v", err)
	}
	if slices.Contains(r.shards.Data()[0].Store.TopicIDs(), gone.ID) {
		t.Fatal("a topic half deleted is still there")
	}
}

// TestInterruptedDeletionIsFinished: a deletion whose caller stopped waiting after the topic was deleted from the table
// is finished, and the disk space is freed, without a restart.
func TestInterruptedDeletionIsFinished(t *testing.T) { virtual(t, testInterruptedDeletionIsFinished) }
func testInterruptedDeletionIsFinished(t *testing.T) {
	r := start(t, Config{Dir: t.TempDir(), CompareEvery: 10 * time.Millisecond})
	ctx := within(t, 60*time.Second)
	gone, err := r.CreateTopic(ctx, "gone", 1)
	must(t, err)
	orphan := bus.Doc{Key: "retention/1000/0", Value: []byte("{}")} // of a topic whose partitions are dropped
	_, err = r.Transact(ctx, bus.Txn{Shard: bus.MetaShard, Puts: []bus.Doc{orphan}})
	must(t, err)
	_, err = r.shards.Meta().Call(ctx, 64, func(b []byte) []byte { return proposal.EncodeDeleteTopic(b, "gone") })
	must(t, err)
	testenv.Eventually(t, "the partitions are gone", func() bool {
		return !slices.Contains(r.shards.Store(firstDataShard).TopicIDs(), gone.ID)
	})
	testenv.Eventually(t, "the retention policies are gone", func() bool {
		return len(r.docs(bus.MetaShard, "retention/")) == 0
	})
}

// TestTopicChangeRespectsDeadline: a change of topics waits no longer than its deadline for another change that is in
// progress.
func TestTopicChangeRespectsDeadline(t *testing.T) { virtual(t, testTopicChangeRespectsDeadline) }
func testTopicChangeRespectsDeadline(t *testing.T) {
	r := start(t, Config{Dir: t.TempDir()})
	ctx := within(t, 60*time.Second)
	if _, err := r.CreateTopic(ctx, "there", 1); err != nil {
		t.Fatal(err)
	}
	if err := r.shared.changes.lock(ctx, allChanges); err != nil {
		t.Fatal(err)
	}
	short, cancel := context.WithCancel(ctx)
	changes := map[string]func() error{
		"create": func() error { _, err := r.CreateTopic(short, "new", 1); return err },
		"intern": func() error { _, err := r.CreateInternal(short, "$new", r.DataShard("")); return err },
		"delete": func() error { return r.DeleteTopic(short, "there") },
		"open":   func() error { return r.finishCreation(short, "there") },
		"tidy":   func() error { return r.reconcile(short) },
	}
	failed := make(chan error)
	for _, change := range changes {
		go func() { failed <- change() }()
	}
	cancel()
	for range changes {
		wantFault(t, <-failed, fault.Unavailable, "no_quorum")
	}
	r.shared.changes.slots.Release(allChanges)
	if _, err := r.CreateTopic(ctx, "new", 1); err != nil {
		t.Error(err)
	}
}

func TestGroupCommits(t *testing.T) { virtual(t, testGroupCommits) }
func testGroupCommits(t *testing.T) {
	r := start(t, Config{Dir: t.TempDir()})
	ctx := within(t, 60*time.Second)
	if _, err := r.CreateTopic(ctx, "orders", 1); err != nil {
		t.Fatal(err)
	}
	g := bus.GroupOffset{Group: "g", Topic: "orders"}
	if _, ok := r.committed(g); ok {
		t.Fatal("a group that never committed has an offset")
	}
	for _, step := range []struct{ commit, want log.Offset }{{0, 0}, {7, 7}, {3, 7}, {99, 99}} {
		if got, err := r.CommitGroup(ctx, g, step.commit); err != nil || got != step.want {
			t.Fatalf("commit %d: %d, %v; want %d", step.commit, got, err, step.want)
		}
		if got, ok := r.committed(g); !ok || got != step.want {
			t.Fatalf("committed %d, want %d", got, step.want)
		}
	}
}

func TestQuotas(t *testing.T) { virtual(t, testQuotas) }
func testQuotas(t *testing.T) {
	r := start(t, Config{Dir: t.TempDir(), MaxPartitions: 5, MaxGroups: 2})
	ctx := within(t, 60*time.Second)
	if _, err := r.CreateTopic(ctx, "orders", 4); err != nil {
		t.Fatal(err)
	}
	_, err := r.CreateTopic(ctx, "more", 2)
	wantFault(t, err, fault.Exhausted, "quota_exceeded")
	if _, err := r.CreateTopic(ctx, "orders", 4); err != nil {
		t.Fatalf("the same topic again: %v", err)
	}
	for i, want := range []bool{true, true, false} {
		g := bus.GroupOffset{Group: fmt.Sprint("g", i), Topic: "orders"}
		if _, err := r.CommitGroup(ctx, g, 1); (err == nil) != want {
			t.Fatalf("group %d: %v", i, err)
		}
	}
	if _, err := r.CommitGroup(ctx, bus.GroupOffset{Group: "g1", Topic: "orders"}, 2); err != nil {
		t.Fatalf("a group that is known: %v", err)
	}
	if names := r.groups("orders", "", 5); !slices.Equal(names, []string{"g0", "g1"}) || len(r.groups("orders", "g0", 5)) != 1 || r.groups("nothing", "", 5) != nil {
		t.Errorf("groups %v", names)
	}
}

func TestGroupLags(t *testing.T) { virtual(t, testGroupLags) }
func testGroupLags(t *testing.T) {
	r := start(t, Config{Dir: t.TempDir()})
	ctx := within(t, 60*time.Second)
	for _, topic := range []string{"a", "b"} {
		if _, err := r.CreateTopic(ctx, topic, 3); err != nil {
			t.Fatal(err)
		}
		for p := range int32(3) {
			for range 5 {
				if _, err := r.Append(ctx, bus.Append{Topic: topic, Partition: p, Block: block("x")}); err != nil {
					t.Fatal(err)
				}
			}
		}
	}
	if _, _, err := r.DeleteBefore(ctx, "a", 0, 2); err != nil { // this leaves 13 records
		t.Fatal(err)
	}
	for _, c := range []struct {
		topic, group string
		partition    int32
		offset       log.Offset
	}{
		{"a", "behind", 0, 0}, {"a", "some", 0, 2}, {"a", "some", 1, 4}, {"a", "ahead", 0, 99}, {"a", "ahead", 1, 99},
		{"a", "ahead", 2, 99}, {"b", "some", 2, 3},
	} {
		g := bus.GroupOffset{Group: c.group, Topic: c.topic, Partition: c.partition}
		if _, err := r.CommitGroup(ctx, g, c.offset); err != nil {
			t.Fatal(err)
		}
	}
	want := []bus.GroupLag{{Topic: "a", Group: "behind", Records: 13}, {Topic: "b", Group: "some", Records: 11},
		{Topic: "a", Group: "some", Records: 7}, {Topic: "a", Group: "ahead", Records: 0}}
	if got := r.groupLags(9, nil); !slices.Equal(got, want) {
		t.Errorf("%+v, want %+v", got, want)
	}
	if got := r.groupLags(2, nil); !slices.Equal(got, want[:2]) {
		t.Errorf("%+v, want the first two of %+v", got, want)
	}
	some := func(topic, group string) bool { return topic == "a" && group == "some" }
	if got := r.groupLags(1, some); !slices.Equal(got, want[2:3]) {
		t.Errorf("%+v, want %+v", got, want[2:3])
	}
}

func TestTransactionsAreFencedAndAtomic(t *testing.T) { virtual(t, testTransactionsAreFencedAndAtomic) }
func testTransactionsAreFencedAndAtomic(t *testing.T) {
	r := start(t, Config{Dir: t.TempDir()})
	ctx := within(t, 60*time.Second)
	shard := r.DataShard("q")
	if _, err := r.CreateInternal(ctx, "$results/1", shard); err != nil {
		t.Fatal(err)
	}
	changed := r.DocsChanged(shard)
	txn := bus.Txn{
		Shard:   shard,
		Fence:   &bus.Fence{Key: "checkpoint", Version: 0},
		Appends: []bus.Append{{Topic: "$results/1", Block: block("r0", "r1")}, {Topic: "$results/1", Block: block("r2")}},
		Puts:    []bus.Doc{{Key: "checkpoint", Value: []byte("epoch 1")}},
	}
	done, err := r.Transact(ctx, txn)
	if err != nil || !slices.Equal(done.Bases, []log.Offset{0, 2}) || len(done.Versions) != 1 {
		t.Fatalf("%+v, %v", done, err)
	}
	<-changed
	_, err = r.Transact(ctx, txn)
	wantFault(t, err, fault.Conflict, "fenced")
	txn.Fence.Version = done.Versions[0]
	txn.Trims = []bus.Trim{{Topic: "$results/1", Before: 2}}
	if _, err := r.Transact(ctx, txn); err != nil {
		t.Fatal(err)
	}
	if got := r.values(t, "$results/1", 0); !slices.Equal(got, []string{"r2", "r0", "r1", "r2"}) {
		t.Fatalf("results %v", got)
	}
	_, err = r.Read("$results/1", 0, 1, 100, nil)
	wantFault(t, err, fault.OutOfRange, "offset_out_of_range")
	txn.Fence, txn.Appends = nil, []bus.Append{{Topic: "$results/1", Block: block("x")}, {Topic: "$missing", Block: block("x")}}
	_, err = r.Transact(ctx, txn)
	wantFault(t, err, fault.NotFound, "unknown_topic")
	if p, err := r.Partition("$results/1", 0); err != nil || p.Next != 6 {
		t.Fatalf("a refused transaction left %+v, %v", p, err)
	}
	if len(r.ListTopics()) != 0 {
		t.Fatal("internal topics are listed")
	}
}

// TestRaftLogIsCompacted: the raft log stays short, and a node whose log was compacted starts again.
func TestRaftLogIsCompacted(t *testing.T) { virtual(t, testRaftLogIsCompacted) }
func testRaftLogIsCompacted(t *testing.T) {
	testenv.Slow(t)
	c := Config{Dir: t.TempDir(), RaftLogBytes: 1 << 20, CheckpointEvery: 10 * time.Millisecond}
	r := start(t, c)
	ctx := within(t, 120*time.Second)
	if _, err := r.CreateTopic(ctx, "orders", 1); err != nil {
		t.Fatal(err)
	}
	var big log.Block
	big.Add(nil, make([]byte, 1<<20))
	const writes = 300
	for range writes {
		if _, err := r.Append(ctx, bus.Append{Topic: "orders", Block: big}); err != nil {
			t.Fatal(err)
		}
		time.Sleep(c.CheckpointEvery / 2)
	}
	if size := r.raftLog.SizeBytes(); size >= writes<<20 {
		t.Fatalf("the raft log holds %d bytes of %d written", size, writes<<20)
	}
	testenv.Eventually(t, "few of the large entries are kept", func() bool {
		reader, err := r.host.GetLogReader(firstDataShard)
		must(t, err)
		first, last := reader.GetRange()
		return last-first < 20
	})
	if err := r.stop(); err != nil {
		t.Fatal(err)
	}
	r = start(t, c)
	if p, err := r.Partition("orders", 0); err != nil || p.Next != writes {
		t.Fatalf("after the restart: %+v, %v", p, err)
	}
}

func TestDataDirectoryIsLocked(t *testing.T) { virtual(t, testDataDirectoryIsLocked) }
func testDataDirectoryIsLocked(t *testing.T) {
	c := Config{Dir: t.TempDir()}
	start(t, c)
	_, err := Open(t.Context(), c)
	wantFault(t, err, fault.Conflict, "data_dir_in_use")
}

// TestDataDirectoryMoves: a data directory can be used on a machine with another name.
func TestDataDirectoryMoves(t *testing.T) { virtual(t, testDataDirectoryMoves) }
func testDataDirectoryMoves(t *testing.T) {
	c := Config{Dir: t.TempDir()}
	r := start(t, c)
	ctx := within(t, 60*time.Second)
	if _, err := r.CreateTopic(ctx, "orders", 1); err != nil {
		t.Fatal(err)
	}
	if err := r.stop(); err != nil {
		t.Fatal(err)
	}
	name := filepath.Join(c.Dir, "identity.json")
	data, err := os.ReadFile(name)
	if err != nil {
		t.Fatal(err)
	}
	var id membership.Identity
	if err := json.Unmarshal(data, &id); err != nil {
		t.Fatal(err)
	}
	if err := os.Rename(filepath.Join(c.Dir, "nodehost", id.Hostname), filepath.Join(c.Dir, "nodehost", "elsewhere")); err != nil {
		t.Fatal(err)
	}
	id.Hostname = "elsewhere"
	c = c.withDefaults()
	if err := id.Save(c.settings()); err != nil {
		t.Fatal(err)
	}
	if _, ok := start(t, c).Topic("orders"); !ok {
		t.Fatal("the topic did not come along")
	}
}

// TestFencedCommit: a fenced offset commit is refused once the document of its fence has changed.
func TestFencedCommit(t *testing.T) { virtual(t, testFencedCommit) }
func testFencedCommit(t *testing.T) {
	g := startGroup(t, 3)
	ctx := within(t, 60*time.Second)
	forwarding := func(n int) services { return g.nodes[n].Forwarding() }
	if _, err := forwarding(0).CreateTopic(ctx, "orders", 1); err != nil {
		t.Fatal(err)
	}
	p, err := g.nodes[1].AwaitPartition(ctx, "orders", 0)
	if err != nil {
		t.Fatal(err)
	}
	own := bus.Txn{Shard: p.Shard, Puts: []bus.Doc{{Key: "owner", Value: []byte("a")}}}
	first, err := forwarding(0).Transact(ctx, own)
	if err != nil {
		t.Fatal(err)
	}
	where, fence := bus.GroupOffset{Group: "g", Topic: "orders"}, bus.Fence{Key: "owner", Version: first.Versions[0]}
	var committed log.Offset
	testenv.Succeeds(t, "all nodes know the command", func() error {
		committed, err = forwarding(1).CommitFenced(ctx, where, 4, fence)
		return err
	})
	if committed != 4 {
		t.Errorf("committed %d instead of 4", committed)
	}
	if _, err := forwarding(2).Transact(ctx, own); err != nil {
		t.Fatal(err)
	}
	_, err = forwarding(1).CommitFenced(ctx, where, 9, fence)
	wantFault(t, err, fault.Conflict, "fenced")
	if err := g.nodes[2].Confirm(ctx, p.Shard); err != nil {
		t.Fatal(err)
	}
	if at, ok := g.nodes[2].committed(where); !ok || at != 4 {
		t.Errorf("the group has committed %d, %t instead of 4", at, ok)
	}
}
