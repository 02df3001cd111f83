package groups

import (
	"context"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"leat/internal/fault"
	"leat/internal/testenv"
	"leat/log"
	"leat/log/bus"
	"leat/log/bus/work"
	"leat/queries/querytest/fakebus"
)

// fakeLetters is a node whose transactions and commits can fail, whether they are applied or not.
type fakeLetters struct {
	*fakebus.Bus
	committed map[bus.GroupOffset]log.Offset
	seen      map[string]bool // idempotency keys
	settled   int
	random    *rand.Rand // nil: nothing fails
}

func (f *fakeLetters) AwaitPartition(_ context.Context, topic string, p int32) (bus.Partition, error) {
	return f.Partition(topic, p)
}

func (f *fakeLetters) Confirm(context.Context, uint64) error                   { return nil }
func (f *fakeLetters) Settle(context.Context, uint64)                          {}
func (f *fakeLetters) DocsPage(uint64, string, string, int) ([]bus.Doc, error) { return nil, nil }
func (f *fakeLetters) Shards() []bus.Shard                                     { return nil }
func (f *fakeLetters) KeyPartition(key []byte, _ bus.KeyHash, partitions int32) int32 {
	return int32(key[0]) % partitions
}
func (f *fakeLetters) Committed(g bus.GroupOffset) (offset log.Offset, ok bool, err error) {
	offset, ok = f.committed[g]
	return offset, ok, nil
}

func (f *fakeLetters) CommitFenced(context.Context, bus.GroupOffset, log.Offset, bus.Fence) (log.Offset, error) {
	return 0, nil
}

func (f *fakeLetters) CommitGroup(_ context.Context, g bus.GroupOffset, offset log.Offset) (log.Offset, error) {
	if f.random != nil && f.random.IntN(3) == 0 {
		return 0, fault.New(fault.Unavailable, "no_quorum", "no quorum")
	}
	f.committed[g] = offset
	return offset, nil
}

func (f *fakeLetters) CreateTopic(_ context.Context, name string, partitions int32) (bus.Topic, error) {
	err := f.Bus.CreateTopicIn(3, name, partitions)
	t, _ := f.Topic(name)
	return t, err
}

func (f *fakeLetters) Append(_ context.Context, a bus.Append) (bus.Appended, error) {
	if f.seen[a.IdempotencyKey] {
		return bus.Appended{Duplicate: true}, nil
	}
	f.seen[a.IdempotencyKey] = true
	return bus.Appended{}, f.AppendBlock(a.Topic, 0, a.Block)
}

func (f *fakeLetters) Exchange(_ context.Context, x work.Exchange) (work.Exchanged, error) {
	f.settled += len(x.Ended)
	return work.Exchanged{Settled: len(x.Ended)}, nil
}

// Requeue appends the records that a worker would get, so that the transaction covers them.
func (f *fakeLetters) Requeue(ctx context.Context, q work.Queue, p int32, shard uint64, letters []work.Entry, doc bus.Doc) error {
	var block log.Block
	for _, e := range letters {
		frames, err := f.Read(q.Topic+".g.dead", e.Letter.Partition, e.Letter.Offset, 1, nil)
		if err != nil {
			return err
		}
		cursor := frames.Records(e.Letter.Offset)
		letter, _ := cursor.Next()
		block.AddRecord(new(Restored(letter, e.Offset)))
	}
	_, err := f.Transact(ctx, bus.Txn{
		Shard: shard, Fence: &bus.Fence{Key: doc.Key, Version: doc.Version}, Puts: []bus.Doc{doc},
		Appends: []bus.Append{{Topic: q.Topic, Partition: p, Block: block}},
	})
	return err
}

// contents returns the records of all partitions of a topic, each with its partition, key, value and headers, sorted.
func (f *fakeLetters) contents(t *testing.T, topic string) (all []string) {
	t.Helper()
	about, _ := f.Topic(topic)
	for p := range about.Partitions {
		end, err := f.Partition(topic, p)
		if err != nil {
			t.Fatal(err)
		}
		for next := log.Offset(0); next < end.Next; {
			frames, err := f.Read(topic, p, next, 1<<20, nil)
			if err != nil {
				t.Fatal(err)
			}
			cursor := frames.Records(next)
			for r, ok := cursor.Next(); ok; r, ok = cursor.Next() {
				headers := map[string]string{}
				for name, value := range r.Headers.All() {
					headers[string(name)] = string(value)
				}
				all, next = append(all, fmt.Sprintf("%d %s %s %v", p, r.Key, r.Value, headers)), r.Offset+1
			}
		}
	}
	slices.Sort(all)
	return all
}

// TestDeadLetters: a record that fails becomes one dead letter, and another one if it fails again after a reset. However
// often putting them back is interrupted and repeated, each comes back once, as it was.
func TestDeadLetters(t *testing.T) {
	t.Parallel()
	r := testenv.Rand(t)
	for range 30 {
		node := &fakeLetters{Bus: fakebus.New(), committed: map[bus.GroupOffset]log.Offset{}, seen: map[string]bool{}}
		dead := NewDeadLetters(node)
		if err := node.CreateTopicIn(2, "t", 3); err != nil {
			t.Fatal(err)
		}
		topic, _ := node.Topic("t")
		bury := func(failed []Failed) {
			t.Helper()
			if err := dead.Bury(t.Context(), topic, "g", "t.g.dead", failed); err != nil {
				t.Fatal(err)
			}
		}
		var want, letters []string
		for p := range topic.Partitions {
			var failed []Failed
			for offset := range log.Offset(1 + r.IntN(20)) {
				f := Failed{Record: log.Record{Offset: offset, Key: []byte("k"), Value: fmt.Append(nil, offset)}, Attempts: 1 + r.IntN(3)}
				f.Job = work.Job{Partition: p, Offset: offset}
				headers := map[string]string{}
				if r.IntN(2) == 0 {
					f.Record.Headers, headers["source"] = f.Record.Headers.Set([]byte("source"), []byte("web")), "web"
				}
				failed = append(failed, f)
				want = append(want, fmt.Sprintf("%d k %d %v", p, offset, headers))
				headers = maps.Clone(headers)
				headers["leat-partition"], headers["leat-offset"] = fmt.Sprint(p), fmt.Sprint(offset)
				headers["leat-attempts"] = fmt.Sprint(f.Attempts)
				letters = append(letters, fmt.Sprintf("0 k %d %v", offset, headers))
			}
			bury(failed)
			bury(failed) // the leases were not ended
			if r.IntN(2) == 0 {
				if err := dead.EndRuns(t.Context(), topic, "g", 0, 1, 2); err != nil {
					t.Fatal(err)
				}
				bury(failed[:1])
				want, letters = append(want, want[len(want)-len(failed)]), append(letters, letters[len(letters)-len(failed)])
			}
		}
		slices.Sort(want)
		slices.Sort(letters)
		if got := node.contents(t, "t.g.dead"); !slices.Equal(got, letters) {
			t.Fatalf("the dead letters are\n%q, not\n%q", got, letters)
		}
		node.interfere(r)
		node.retry(t, dead, topic)
		if got := node.contents(t, "t"); !slices.Equal(got, want) {
			t.Fatalf("back are\n%q, not\n%q", got, want)
		}
		node.retry(t, dead, topic)
		if got := node.contents(t, "t"); !slices.Equal(got, want) {
			t.Fatalf("after another call there are\n%q, not\n%q", got, want)
		}
		buried, _ := node.Topic("t.g.dead")
		node.Interfere(nil)
		if err := dead.EndRuns(t.Context(), buried, "g", 0); err != nil {
			t.Fatal(err)
		}
		clear(node.committed)
		node.retry(t, dead, topic)
		if got := node.contents(t, "t"); len(got) != 2*len(want) {
			t.Fatalf("after a reset there are %d records, not twice %d", len(got), len(want))
		}
	}
}

// TestRepeatedHeaders: Kafka's clients can give a record several headers with one name. They come back with it.
func TestRepeatedHeaders(t *testing.T) {
	t.Parallel()
	own := log.Headers(nil).Append([]byte("h"), []byte("1")).Append([]byte("h"), []byte("2"))
	letter := slices.Clone(own).Set([]byte(partitionHeader), []byte("0"))
	if back := Restored(log.Record{Headers: letter}, 0).Headers; !slices.Equal(back, own) {
		t.Errorf("the headers %q became %q", own, back)
	}
}

// TestAttributesOfLetters: a record keeps what Kafka's producer said of it when it becomes a dead letter and comes back.
// Otherwise an empty value would become null, and delete its key in a table.
func TestAttributesOfLetters(t *testing.T) {
	t.Parallel()
	f := &fakeLetters{Bus: fakebus.New(), committed: map[bus.GroupOffset]log.Offset{}, seen: map[string]bool{}}
	if err := f.CreateTopicIn(3, "t", 1); err != nil {
		t.Fatal(err)
	}
	topic, _ := f.Topic("t")
	said := log.AppendAttributes(nil, log.Origin{TimestampMs: 7, EmptyValue: true, NullHeaders: []int{0}})
	sent := log.Record{Key: []byte("k"), Headers: log.Headers(nil).Append([]byte("h"), nil), Attributes: said}
	dead := NewDeadLetters(f)
	if err := dead.Bury(t.Context(), topic, "g", "t.g.dead", []Failed{{Record: sent, Attempts: 1}}); err != nil {
		t.Fatal(err)
	}
	f.retry(t, dead, topic)
	for _, name := range []string{"t.g.dead", "t"} {
		frames, err := f.Read(name, 0, 0, 1<<20, nil)
		if err != nil {
			t.Fatal(err)
		}
		cursor := frames.Records(0)
		if r, ok := cursor.Next(); !ok || !slices.Equal(r.Attributes, said) || r.Null() {
			t.Errorf("in %s: %+v, want the attributes % x", name, r, said)
		}
	}
}

// interfere makes transactions and commits fail at random.
func (f *fakeLetters) interfere(r *rand.Rand) {
	f.random = r
	f.Interfere(func(int, bus.Txn) fakebus.Outcome {
		outcomes := []fakebus.Outcome{fakebus.Pass, fakebus.LostUnknown, fakebus.AppliedUnknown, fakebus.DelayedUnknown, fakebus.Refused}
		return outcomes[r.IntN(len(outcomes))]
	})
}

// retry calls Retry until no dead letters are left.
func (f *fakeLetters) retry(t *testing.T, dead *DeadLetters, topic bus.Topic) {
	t.Helper()
	for range 1000 {
		buried, _ := f.Topic("t.g.dead")
		if _, left, err := dead.Retry(t.Context(), topic, buried, "g"); err == nil && left == 0 {
			return
		}
	}
	t.Fatal("dead letters are left after 1000 calls")
}

func TestRetryOmitsAbortedLetters(t *testing.T) {
	t.Parallel()
	node := &fakeLetters{Bus: fakebus.New(), committed: map[bus.GroupOffset]log.Offset{}}
	topic, _ := node.CreateTopic(t.Context(), "t", 1)
	dead, _ := node.CreateTopic(t.Context(), "t.g.dead", 1)
	for _, commit := range []bool{true, false} {
		end, err := node.Begin("id", dead.Name, 0, slices.Repeat([][]byte{{'x'}}, retryRecords+1)...)
		if err != nil {
			t.Fatal(err)
		}
		end(commit)
	}
	if n, left, err := NewDeadLetters(node).Retry(t.Context(), topic, dead, "g"); n != retryRecords || left != 1 {
		t.Errorf("%d are put back and %d are left, want 1 left; error: %v", n, left, err)
	}
}

// slowLetters confirms appends only when lettersInFlight are queued, and refuses all after those.
type slowLetters struct {
	*fakeLetters
	queued int
	synced chan struct{}
}

func (s *slowLetters) Append(ctx context.Context, a bus.Append) (bus.Appended, error) {
	if s.queued++; s.queued > lettersInFlight {
		return bus.Appended{}, fault.New(fault.Unavailable, "no_quorum", "no quorum")
	}
	if s.queued == lettersInFlight {
		close(s.synced)
	}
	a.Queued()
	select {
	case <-s.synced:
		return bus.Appended{}, nil
	case <-ctx.Done():
		return bus.Appended{}, ctx.Err()
	}
}

// TestBuryMany: dead letters share a sync, and a call that fails keeps its progress, so that repeating it comes to an end.
func TestBuryMany(t *testing.T) {
	t.Parallel()
	node := &slowLetters{fakeLetters: &fakeLetters{Bus: fakebus.New()}, synced: make(chan struct{})}
	topic, _ := node.CreateTopic(t.Context(), "t", 1)
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	err := NewDeadLetters(node).Bury(ctx, topic, "g", "t.g.dead", make([]Failed, 2*lettersInFlight))
	if fault.CodeOf(err) != "no_quorum" || node.settled != lettersInFlight {
		t.Errorf("%d jobs have ended, want %d; error: %v", node.settled, lettersInFlight, err)
	}
}
