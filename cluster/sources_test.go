package cluster

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"reflect"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"leat/cluster/proposal"
	"leat/cluster/split"
	"leat/internal/fault"
	"leat/internal/testenv"
	"leat/log"
	"leat/log/bus"
)

// fakeSource writes like a source. Its position is the number of its transactions.
type fakeSource struct {
	name    string
	node    services
	tables  []string
	cut     bus.Cut
	written int
	version uint64 // of the position
}

func newFakeSource(t *testing.T, node services, name string, tables ...string) *fakeSource {
	s := &fakeSource{name: name, node: node, cut: bus.Cut{Topics: map[uint64]bus.TopicCut{}}}
	for _, table := range tables {
		s.addTable(t, table)
	}
	return s
}

func (s *fakeSource) addTable(t *testing.T, table string) {
	t.Helper()
	s.tables = append(s.tables, bus.SourceTopic(s.name, table))
	testenv.Succeeds(t, "a topic is created", func() error {
		_, err := s.node.CreateOwned(within(t, testenv.Patience), bus.SourceTopic(s.name, table), firstDataShard)
		return err
	})
}

func (s *fakeSource) positionKey() string { return bus.SourcePrefix(s.name) + "position" }

func (s *fakeSource) shard() uint64 {
	at, _ := s.node.Locate(s.tables[0], 0)
	return at.Shard
}

// write appends a block to the given topics in a shard. If whole is true, it moves their cut.
func (s *fakeSource) write(ctx context.Context, shard uint64, topics []string, b log.Block, whole bool) error {
	txn := bus.Txn{Shard: shard, Fence: &bus.Fence{Key: s.positionKey(), Version: s.version}}
	cut, _ := bus.DecodeDoc[bus.Cut](bus.Doc{Value: bus.EncodeDoc(s.cut)})
	for _, name := range topics {
		p, err := s.node.AwaitPartition(ctx, name, 0)
		if err != nil {
			return err
		}
		topic, _ := s.node.Topic(name)
		txn.Appends = append(txn.Appends, bus.Append{Topic: name, Block: b})
		cut.Topics[topic.ID] = bus.TopicCut{End: cut.Topics[topic.ID].End}
		if whole {
			cut.Topics[topic.ID] = bus.TopicCut{End: p.Next + log.Offset(b.Count), Whole: true}
		}
	}
	txn.Puts = []bus.Doc{
		{Key: s.positionKey(), Value: []byte(strconv.Itoa(s.written + 1))},
		{Key: bus.CutKey(s.name), Value: bus.EncodeDoc(cut)},
	}
	done, err := s.node.Transact(ctx, txn)
	if err == nil {
		s.cut, s.written, s.version = cut, s.written+1, done.Versions[0]
		if len(done.Bases) != len(topics) {
			return fmt.Errorf("%d offsets for %d appends", len(done.Bases), len(topics))
		}
	}
	return err
}

// commit appends a record to each topic, in the topics' current shard.
func (s *fakeSource) commit(t *testing.T, key, value string, whole bool) {
	t.Helper()
	ctx := within(t, testenv.Patience)
	_, err := bus.RetryMoving(ctx, func() (any, error) {
		return nil, s.write(ctx, s.shard(), s.tables, keyed(key, value), whole)
	})
	if err != nil {
		t.Error(err)
	}
}

// stored checks that the cut of a source is at the end of its topics on a node, and returns the position and the shard.
func (s *fakeSource) stored(t *testing.T, r *running) (position int, shard uint64) {
	t.Helper()
	must(t, r.Barrier(within(t, testenv.Patience), bus.MetaShard))
	shard = r.shardsOf(t, s.tables[0])[0]
	doc, _ := r.doc(shard, bus.CutKey(s.name))
	cut, err := bus.DecodeDoc[bus.Cut](doc)
	must(t, err)
	for _, topic := range r.shards.Meta().Store.SourceTopics(s.name) {
		p, err := r.Partition(topic.Name, 0)
		if err != nil || p.Shard != shard || p.Next != cut.Topics[topic.ID].End {
			t.Errorf("%s: %+v, %v; the cut in shard %d is %+v", topic.Name, p, err, shard, cut)
		}
	}
	doc, _ = r.doc(shard, s.positionKey())
	position, _ = strconv.Atoi(string(doc.Value))
	return position, shard
}

// remaining returns the values in the first partition of a compacted topic, and its status.
func (r *running) remaining(t *testing.T, topic string) (values []string, p bus.Partition) {
	p, err := r.Partition(topic, 0)
	must(t, err)
	for from := p.First; from < p.Next; {
		frames, err := r.Read(topic, 0, from, 1<<20, nil)
		must(t, err)
		records := frames.Records(from)
		for record, ok := records.Next(); ok; record, ok = records.Next() {
			values = append(values, string(record.Value))
		}
		from = frames.Next()
	}
	return values, p
}

// segments returns the names and times of the files of all partitions.
func (r *running) segments(t *testing.T) map[string]time.Time {
	names, err := filepath.Glob(filepath.Join(r.config.Dir, "shards/*/p/*/*"))
	must(t, err)
	all := make(map[string]time.Time)
	for _, name := range names {
		if info, err := os.Stat(name); err == nil {
			all[name] = info.ModTime()
		}
	}
	return all
}

// TestCompactionStopsAtTheCut: compaction does not remove records after the source's cut, and these do not replace
// earlier ones. That also holds after a restart and before the first cut. While the cut does not advance, nothing is
// rewritten and no tombstone expires.
func TestCompactionStopsAtTheCut(t *testing.T) { virtual(t, testCompactionStopsAtTheCut) }
func testCompactionStopsAtTheCut(t *testing.T) {
	clock := newWallClock()
	config := Config{Dir: t.TempDir(), DataShards: 1, Clock: clock.now, CheckpointEvery: time.Hour}
	r, ctx := start(t, config), within(t, testenv.Patience)
	s := newFakeSource(t, r.services, "shop", "orders")
	must(t, r.ChangeSettings(ctx, "shop.orders", bus.AnyPartition, func(own *bus.TopicSettings) error {
		own.Retention.DeletionsMs, own.Named[bus.MaxCompactionLag] = 1000, "1"
		return nil
	}))
	compactor := r.NewCompactor()
	want := func(what string, wantDeletions log.Offset, values ...string) {
		t.Helper()
		for range 4 {
			clock.advance(time.Minute)
			must(t, compactor.CompactAll(ctx))
		}
		if got, p := r.remaining(t, "shop.orders"); !reflect.DeepEqual(got, values) || p.Deletions != wantDeletions {
			t.Fatalf("%s: %q with deletions up to %d, want %q and %d", what, got, p.Deletions, values, wantDeletions)
		}
	}
	s.commit(t, "a", "a1", false)
	s.commit(t, "a", "a2", false)
	want("before the first cut", 0, "a1", "a2")
	s.commit(t, "b", "b1", true)
	want("at the first cut", 3, "a2", "b1")

	s.commit(t, "c", "c1", true)
	s.commit(t, "c", "c2", false)
	s.commit(t, "a", "", false)
	s.commit(t, "b", "b2", false)
	want("during a copy", 3, "a2", "b1", "c1", "c2", "", "b2")
	must(t, r.stop())
	r = start(t, config)
	s.node, compactor = r.services, r.NewCompactor()
	s.commit(t, "b", "b3", false)
	before := r.segments(t)
	want("after a restart", 3, "a2", "b1", "c1", "c2", "", "b2", "b3")
	if after := r.segments(t); !reflect.DeepEqual(before, after) {
		t.Errorf("the files were %v, and are %v", before, after)
	}
	s.commit(t, "d", "d1", true)
	want("after the copy", 9, "c2", "b3", "d1")
}

// interrupting calls a function before each command of a move. If that returns an error, the command fails with it.
type interrupting struct {
	split.Shards
	before func(proposal.Kind) error
}

func (i interrupting) Call(
	ctx context.Context, shard uint64, size int, grows bool, encode func([]byte) []byte,
) (proposal.Code, error) {
	if err := i.before(proposal.Kind(encode(nil)[0])); err != nil {
		return 0, err
	}
	return i.Shards.Call(ctx, shard, size, grows, encode)
}

// TestSourceChangesDuringItsMove adds a table to a source, writes to it and makes a backup before each command of a
// move. The move is interrupted once. Afterwards, and in each backup, all topics and documents of the source are in one
// shard.
func TestSourceChangesDuringItsMove(t *testing.T) { virtual(t, testSourceChangesDuringItsMove) }
func testSourceChangesDuringItsMove(t *testing.T) {
	r, ctx := start(t, Config{Dir: t.TempDir(), DataShards: 2}), within(t, testenv.Patience)
	const from, to = firstDataShard, firstDataShard + 1
	sources := []*fakeSource{newFakeSource(t, r.services, "a", "t", "u"), newFakeSource(t, r.services, "b", "t", "u")}
	for _, s := range sources {
		s.commit(t, "k", "first", true)
	}
	cluster, seen := r.Admin.filler.cluster(to), map[proposal.Kind]int{}
	backups, progress := map[string][2]int{}, new(split.Progress)
	cluster.Shards = interrupting{cluster.Shards, func(kind proposal.Kind) error {
		if seen[kind]++; seen[kind] == 1 {
			backups[r.backUp(t)] = [2]int{sources[0].written, sources[1].written}
		}
		if left := progress.Left(); left.Partitions != 0 || left.Sources != 1 {
			t.Errorf("still to arrive: %+v", left)
		}
		for _, s := range sources {
			if seen[kind] <= 2 {
				s.addTable(t, fmt.Sprint(kind, "-", seen[kind]))
			}
			// Neither the newest topic nor a position without records may get ahead of the fenced topics.
			fenced := r.shards.IsFenced(s.tables[0], 0)
			for _, topics := range [][]string{s.tables[len(s.tables)-1:], nil} {
				if err := s.write(ctx, s.shard(), topics, keyed("k", "v"), true); (err != nil) != fenced {
					t.Errorf("source %s is fenced: %t, but writes %q: %v", s.name, fenced, topics, err)
				}
			}
		}
		if kind == proposal.KindReassign && seen[kind] == 1 {
			return context.Canceled
		}
		return nil
	}}
	if cluster.Fill(ctx, to, 2, progress) == nil {
		t.Fatal("the move was not interrupted")
	}
	must(t, cluster.Fill(ctx, to, 2, progress))
	moved := sources[0]
	if moved.shard() == from {
		moved = sources[1]
	}
	if position, shard := moved.stored(t, r); position != moved.written || shard != to {
		t.Errorf("position %d in shard %d, want %d in shard %d", position, shard, moved.written, to)
	}
	moved.commit(t, "k", "last", true)
	must(t, r.Admin.filler.cluster(from).RemoveMoved(ctx, from, func() error { return nil }))
	must(t, r.dropDeleted(ctx))
	if left := r.docs(from, bus.SourceDocs); len(left) != 2 || strings.HasPrefix(left[0].Key, bus.SourcePrefix(moved.name)) {
		t.Errorf("the old shard has %v", left)
	}
	stale := fakeSource{name: moved.name, node: r.services}
	if err := stale.write(ctx, from, nil, log.Block{}, false); !bus.IsMoving(err) {
		t.Errorf("a writer begins again in the old shard: %v", err)
	}
	for file, positions := range backups {
		checkUnmoved(t, file, sources, positions[:])
	}
}

// checkUnmoved restores a backup, and checks that the sources are only in the first data shard, at these positions.
func checkUnmoved(t *testing.T, backup string, sources []*fakeSource, positions []int) {
	restored := start(t, Config{Dir: t.TempDir(), Restore: backup})
	for i, s := range sources {
		if position, shard := s.stored(t, restored); position != positions[i] || shard != firstDataShard {
			t.Errorf("restored: position %d in shard %d, want %d", position, shard, positions[i])
		}
	}
	if strays := restored.docs(firstDataShard+1, bus.SourceDocs); len(strays) > 0 {
		t.Errorf("restored: the new shard has %d documents of sources", len(strays))
	}
	must(t, restored.stop())
}

// TestDocumentsOfDeletedSources: a source does not find the documents of an earlier one with its name.
func TestDocumentsOfDeletedSources(t *testing.T) { virtual(t, testDocumentsOfDeletedSources) }
func testDocumentsOfDeletedSources(t *testing.T) {
	r, ctx := start(t, Config{Dir: t.TempDir()}), within(t, testenv.Patience)
	for _, name := range []string{"a", "a-b", "a", "b"} {
		s := newFakeSource(t, r.services, name, "t")
		s.commit(t, "k", "v", true) // fenced if there is a position
		if name != "a-b" {
			must(t, r.DeleteOwned(ctx, s.tables[0]))
		}
	}
	must(t, r.dropDeleted(ctx))
	if left := r.docs(firstDataShard, bus.SourceDocs); len(left) != 2 || left[0].Key != bus.CutKey("a-b") {
		t.Errorf("the shard has %v", left)
	}
}

// TestSourcesInAGrowingCluster: a node joins while sources write, so the sources move and some nodes have no replica of
// their shard. No node shows a cut without its records, and an incremental backup has the same data as the cluster.
func TestSourcesInAGrowingCluster(t *testing.T) { virtual(t, testSourcesInAGrowingCluster) }
func testSourcesInAGrowingCluster(t *testing.T) {
	testenv.Slow(t)
	g := startGroup(t, 3, func(c *Config) { c.DataShards = 1 })
	var sources []*fakeSource
	for _, name := range []string{"a", "b", "c", "d"} {
		s := newFakeSource(t, g.nodes[0].Forwarding(), name, "t", "u")
		s.commit(t, "first", "v", true)
		sources = append(sources, s)
	}
	older := g.nodes[1].backUp(t)
	ctx, stop := context.WithCancel(t.Context())
	var clients sync.WaitGroup
	reader := g.nodes[1]
	clients.Go(func() {
		for i := 0; ctx.Err() == nil; i++ {
			s := sources[i%len(sources)]
			s.commitAgain(t, strconv.Itoa(i))
			s.checkCut(t, reader)
		}
	})
	g.add("d")
	g.awaitMembers("a", "b", "c", "d")
	g.placed(4, "a", "b", "c", "d")
	stop()
	clients.Wait()
	newer := older + "-continued"
	g.nodes[3].continueBackup(t, newer, older)
	restored := start(t, Config{Dir: t.TempDir(), Restore: newer})
	var shards []uint64
	for _, s := range sources {
		for _, r := range append(g.nodes[:4:4], restored) {
			position, shard := s.stored(t, r)
			shards = append(shards, shard)
			if position != s.written {
				t.Errorf("source %s is at %d, want %d", s.name, position, s.written)
			}
		}
	}
	if countDistinct(shards) == 1 {
		t.Errorf("the sources are in the shards %v", shards)
	}
	if !reflect.DeepEqual(restored.content(t), g.nodes[0].content(t)) {
		t.Error("the restored cluster has other records")
	}
	_, err := restored.Append(t.Context(), bus.Append{Topic: "a.t", Block: keyed("k", "v")})
	wantFault(t, err, fault.Conflict, bus.CodeOwned)
}

// commitAgain is like commit, but retries after a change of leader. It reads the stored position before each attempt.
func (s *fakeSource) commitAgain(t *testing.T, key string) {
	ctx, want := within(t, testenv.Patience), s.written+1
	for s.written < want && !t.Failed() {
		shard := s.shard()
		err := s.node.Barrier(ctx, shard)
		if doc, ok := s.node.doc(shard, s.positionKey()); err == nil && ok {
			s.version = doc.Version
			if s.written, _ = strconv.Atoi(string(doc.Value)); s.written < want {
				err = s.write(ctx, shard, s.tables, keyed(key, "v"), true)
			}
		}
		if ctx.Err() != nil {
			t.Errorf("source %s cannot write: %v", s.name, err)
		}
	}
}

// checkCut checks that a node has the records up to the cut that it shows.
func (s *fakeSource) checkCut(t *testing.T, r *running) {
	at, _ := r.Locate(s.tables[0], 0)
	doc, ok := r.doc(at.Shard, bus.CutKey(s.name))
	cut, _ := bus.DecodeDoc[bus.Cut](doc)
	for _, name := range s.tables {
		topic, _ := r.Topic(name)
		p, err := r.Partition(name, 0)
		if now, _ := r.Locate(name, 0); ok && err == nil && now == at && p.Next < cut.Topics[topic.ID].End {
			t.Errorf("%s ends at %d, its cut is %+v", name, p.Next, cut)
		}
	}
}
