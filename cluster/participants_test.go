package cluster

import (
	"context"
	"slices"
	"strings"
	"testing"
	"time"

	"leat/cluster/participants"
	"leat/cluster/state"
	"leat/internal/fault"
	"leat/internal/testenv"
	"leat/log"
	"leat/log/bus"
)

// uncoordinated is a transaction in all partitions of a topic. No coordinator knows it, so it never times out.
type uncoordinated struct {
	state.TxnRef
	topic string
	ids   []state.PartitionID
}

func (r *running) asCoordinator() *participants.Partitions {
	return r.participants
}

// beginUncoordinated appends a record with the key "k" to each partition, and stores the number of the producer as the
// offset of the group "pending".
func (r *running) beginUncoordinated(t testing.TB, topic string, producer int64, value string) uncoordinated {
	t.Helper()
	ctx, found := within(t, testenv.Patience), r.shards.Topic(topic)
	u := uncoordinated{TxnRef: state.TxnRef{Transactor: bus.Transactor{ID: value, Producer: producer}, Number: 1}, topic: topic}
	u.StartedMs = time.Now().Add(time.Hour).UnixMilli() // too recent to count as an orphan
	var offsets []bus.PendingCommit
	for p := range int32(len(found.Shards)) {
		u.ids = append(u.ids, state.PartitionID{Topic: found.ID, Partition: p})
		offsets = append(offsets, bus.PendingCommit{Place: u.group(p), Commit: bus.Commit{Offset: log.Offset(producer)}})
	}
	must(t, r.asCoordinator().Open(ctx, u.TxnRef, u.ids))
	for p, err := range r.asCoordinator().StoreOffsets(ctx, u.TxnRef, u.ids, offsets) {
		must(t, err)
		a := bus.Append{Topic: topic, Partition: int32(p), Producer: &bus.Producer{ID: producer, Transactional: true}}
		a.Block.Add([]byte("k"), []byte(value))
		_, err = r.Forwarding().Append(ctx, a)
		must(t, err)
	}
	return u
}

func (u uncoordinated) group(p int32) bus.GroupOffset {
	return bus.GroupOffset{Group: "pending", Topic: u.topic, Partition: p}
}

func (u uncoordinated) end(t testing.TB, r *running, commit bool) {
	t.Helper()
	must(t, r.asCoordinator().End(within(t, testenv.Patience), u.TxnRef, commit, 0, u.ids))
}

// inFiles describes the records in the files of a partition. Hidden ones get a "-", and withheld ones a "?".
func (r *running) inFiles(t testing.TB, topic string, id state.PartitionID) string {
	t.Helper()
	p, s, err := r.shards.Partition(topic, id.Partition)
	must(t, err)
	var all []string
	for v, from := s.Store.Visibility(id, p), p.First(); from < v.End; {
		frames, err := p.Read(from, 1<<20, nil)
		must(t, err)
		c := frames.Records(from)
		for record, ok := c.Next(); ok; record, ok = c.Next() {
			text := string(record.Value)
			if v.CountHidden(record.Offset, record.Offset+1) > 0 {
				text = "-" + text
			} else if record.Offset >= v.Stable {
				text = "?" + text
			}
			all = append(all, text)
		}
		from = frames.Next()
	}
	return strings.Join(all, " ")
}

// commitsWhole commits a transaction "open" that follows a transaction "aborted". It checks all partitions before and
// after the commit.
func (u uncoordinated) commitsWhole(t testing.TB, r *running) {
	t.Helper()
	check := func(want string, open bool) {
		for _, id := range u.ids {
			commits, pending, err := r.Commits(within(t, testenv.Patience), []bus.GroupOffset{u.group(id.Partition)})
			must(t, err)
			if c := commits[0]; pending[0] != open || (c == nil) != open || c != nil && c.Offset != log.Offset(u.Producer) {
				t.Errorf("partition %d has the offset %+v, and a pending one: %t", id.Partition, c, pending[0])
			}
			testenv.Eventually(t, "the partition has "+want, func() bool { return r.inFiles(t, u.topic, id) == want })
		}
	}
	check("-aborted - ?open", true)
	u.end(t, r, true)
	check("-aborted - open", false)
}

// endWhileMoving opens and ends transactions of another producer until ctx ends. No step may miss a partition.
func (u uncoordinated) endWhileMoving(ctx context.Context, t testing.TB, r *running) {
	for u.Producer++; ctx.Err() == nil; u.Number++ {
		must(t, r.asCoordinator().Open(within(t, testenv.Patience), u.TxnRef, u.ids))
		u.end(t, r, false)
		for _, id := range u.ids {
			err := r.asCoordinator().Open(within(t, testenv.Patience), u.TxnRef, []state.PartitionID{id})
			if f := fault.As(err); f == nil || f.Code != bus.CodeTransactionState {
				t.Errorf("partition %d opens a transaction that has ended: %v", id.Partition, err)
			}
		}
	}
}

// TestTransactionsInBackups: an incremental backup hides aborted records that were still undecided in its base.
func TestTransactionsInBackups(t *testing.T) { virtual(t, testTransactionsInBackups) }
func testTransactionsInBackups(t *testing.T) {
	r := start(t, Config{Dir: t.TempDir(), DataShards: 2})
	_, err := r.CreateTopic(t.Context(), "t", 2)
	must(t, err)
	aborted := r.beginUncoordinated(t, "t", 1, "aborted")
	full := r.backUp(t)
	aborted.end(t, r, false)
	open := r.beginUncoordinated(t, "t", 2, "open")
	r.continueBackup(t, full+"-continued", full)
	open.commitsWhole(t, start(t, Config{Dir: t.TempDir(), Restore: full + "-continued"}))
}

func TestTransactionsEndOnAFullDiskAndInDeletedTopics(t *testing.T) {
	virtual(t, testTransactionsEndOnAFullDiskAndInDeletedTopics)
}
func testTransactionsEndOnAFullDiskAndInDeletedTopics(t *testing.T) {
	disk, ctx := newTightDisk(60<<20), within(t, testenv.Patience)
	r := start(t, Config{Dir: t.TempDir(), FS: disk})
	_, err := r.CreateTopic(ctx, "t", 1)
	must(t, err)
	deleted := r.beginUncoordinated(t, "t", 1, "deleted")
	must(t, r.DeleteTopic(ctx, "t"))
	_, err = r.CreateTopic(ctx, "t", 1)
	must(t, err)
	trimmed := r.beginUncoordinated(t, "t", 3, "trimmed")
	a, b := r.beginUncoordinated(t, "t", 1, "a"), r.beginUncoordinated(t, "t", 2, "b")
	wantFault(t, r.asCoordinator().Open(ctx, deleted.TxnRef, deleted.ids), fault.NotFound, "unknown_topic")
	deleted.end(t, r, true)

	disk.set(reserve - 1)
	testenv.Eventually(t, "the disk is full", func() bool {
		return fault.KindOf(r.asCoordinator().Open(ctx, a.TxnRef, a.ids)) == fault.DiskFull
	})
	_, _, err = r.DeleteBefore(ctx, "t", 0, 1) // beyond the stable offset
	must(t, err)
	trimmed.end(t, r, true)
	a.end(t, r, false)
	b.end(t, r, true)
	if got := r.inFiles(t, "t", a.ids[0]); got != "-a b -" {
		t.Errorf("the partition has %q", got)
	}
	all, err := r.Producers(ctx, "t", 0)
	if err != nil || len(all) != 3 || slices.ContainsFunc(all, func(p bus.ProducerState) bool { return p.OpenFrom >= 0 }) {
		t.Errorf("the producers are %+v, %v", all, err)
	}
}

// TestTransactionsInCompactedTopics: neither an undecided nor an aborted record replaces a committed one. Aborted
// records and markers are removed, except for the last record of the partition.
func TestTransactionsInCompactedTopics(t *testing.T) { virtual(t, testTransactionsInCompactedTopics) }
func testTransactionsInCompactedTopics(t *testing.T) {
	r, ctx := start(t, Config{Dir: t.TempDir(), CheckpointEvery: time.Hour}), within(t, testenv.Patience)
	_, err := r.CreateTopic(ctx, "t", 1)
	must(t, err)
	must(t, r.ChangeSettings(ctx, "t", bus.AnyPartition, func(s *bus.TopicSettings) error {
		s.Retention.Cleanup, s.Named[bus.MaxCompactionLag] = bus.CleanupCompact, "1"
		return nil
	}))
	p, s, err := r.shards.Partition("t", 0)
	must(t, err)
	id := state.PartitionID{Topic: r.shards.Topic("t").ID}
	compactsTo := func(want string) {
		t.Helper()
		must(t, p.Seal())
		must(t, s.Local().Machine.Sync())
		time.Sleep(10 * time.Millisecond) // the records are then overdue
		must(t, r.NewCompactor().CompactAll(ctx))
		if got := r.inFiles(t, "t", id); got != want {
			t.Fatalf("the partition has %q, want %q", got, want)
		}
	}
	r.beginUncoordinated(t, "t", 1, "a").end(t, r, true)
	b := r.beginUncoordinated(t, "t", 2, "b")
	compactsTo("a ?b")
	b.end(t, r, false)
	compactsTo("a -")
	r.beginUncoordinated(t, "t", 3, "c").end(t, r, true)
	compactsTo("c")

	_, _, kept := r.Node.Admin.Records(s.ID)
	_, _, err = r.DeleteBefore(ctx, "t", 0, p.Next())
	if _, _, left := r.Node.Admin.Records(s.ID); err != nil || kept["t"] != 1 || len(left) > 0 {
		t.Errorf("the ranges are %v after compaction, and %v after a deletion: %v", kept, left, err)
	}
}
