package reads

import (
	"bytes"
	"context"
	"encoding/gob"
	"errors"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	sm "github.com/lni/dragonboat/v4/statemachine"

	"leat/cluster/fsm"
	"leat/cluster/internal/raftfault"
	"leat/cluster/proposal"
	"leat/cluster/state"
	"leat/internal/fault"
	"leat/internal/memory"
	"leat/internal/taskgroup"
	"leat/log/crashfs"
)

// shard is a replica without raft.
type shard struct {
	Replica
	t       *testing.T
	machine *fsm.Machine
}

func newShard(t *testing.T) *shard { return newShardWithin(t, nil) }

func newShardWithin(t *testing.T, budget *memory.Budget) *shard {
	m := fsm.New(fsm.Config{Shard: 2, Dir: "shard", FS: crashfs.New(1).FS(), Memory: budget})
	if _, err := m.Open(nil); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = m.Close() })
	return &shard{Replica{Store: m.Store(), Shard: 2}, t, m}
}

func (s *shard) apply(encode func([]byte) []byte) {
	s.t.Helper()
	index, entry := s.Store.Applied()+1, proposal.Begin(nil)
	proposal.SetTime(entry, int64(index))
	if _, err := s.machine.Update([]sm.Entry{{Index: index, Cmd: encode(entry)}}); err != nil {
		s.t.Fatal(err)
	}
}

func (s *shard) put(key, value string) {
	s.apply((&proposal.Txn{Puts: []proposal.Put{{Key: key, Value: []byte(value)}}}).Encode)
}

// answer is a Leader. The request and the result pass through gob, as they do between nodes.
func (s *shard) answer(_ context.Context, sent *Request) (result Result, err error) {
	r := throughGob(s.t, *sent)
	if r.Question != nil {
		result.Answer, err = r.Question.Answer(&s.Replica)
	}
	s.Complete(&r, &result)
	return throughGob(s.t, result), err
}

func throughGob[T any](t *testing.T, sent T) (received T) {
	Register()
	var wire bytes.Buffer
	if err := errors.Join(gob.NewEncoder(&wire).Encode(sent), gob.NewDecoder(&wire).Decode(&received)); err != nil {
		t.Error(err)
	}
	return received
}

// absent returns the Reader of a node without a replica.
func absent(t *testing.T, leader Leader) *Reader {
	r := NewReader(taskgroup.New(context.Background()), &Replica{Store: fsm.EmptyStore(), Shard: 2}, leader, nil)
	r.SetLacking(true)
	t.Cleanup(r.scope.Close)
	return r
}

var errNoLeader = raftfault.NoQuorum(errors.New("no leader"))

// TestReadsNeverGoBack checks that a node reads at the leader until its own replica has what it has confirmed or read,
// even if the Reader was replaced in between.
func TestReadsNeverGoBack(t *testing.T) {
	t.Parallel()
	leader, own := newShard(t), newShard(t)
	own.put("k", "old")
	leader.put("k", "old")
	leader.put("k", "new")
	r := NewReader(nil, &own.Replica, leader.answer, nil)
	want := func(value string) {
		t.Helper()
		if doc, err := Do(t.Context(), r, Doc{Key: "k"}); err != nil || string(doc.Value) != value {
			t.Errorf("read %q, %v, want %q", doc.Value, err, value)
		}
	}
	want("old")
	if err := r.Confirm(t.Context()); err != nil {
		t.Fatal(err)
	}
	want("new")
	r = NewReader(nil, &own.Replica, leader.answer, r)
	want("new")
	leader.put("k", "newer")
	want("newer")
	own.put("k", "new") // it has what was confirmed, but not what has been read since
	want("newer")
	own.put("k", "caught up")
	want("caught up")
}

func TestRequestsCarryWhatWasSeen(t *testing.T) {
	t.Parallel()
	var last Request
	indexes := []uint64{7, 5, 9}
	r := absent(t, func(_ context.Context, request *Request) (result Result, _ error) {
		last, result.Index, indexes = *request, indexes[0], indexes[1:]
		return result, nil
	})
	r.Promise(3)
	for _, seen := range []uint64{0, 7, 7} {
		if _, err := Do(t.Context(), r, DocVersion(0)); err != nil || last.Index != 3 || last.Seen != seen {
			t.Errorf("request %+v, %v, want the index 3 and seen %d", last, err, seen)
		}
	}
}

func TestHowLongReadsWait(t *testing.T) {
	t.Parallel()
	refused := fault.New(fault.NotFound, CodeNotOpen, "not open")
	for name, c := range map[string]struct {
		failure  error
		until    time.Duration // for which the leader fails
		patience time.Duration // of the caller
		took     time.Duration
		want     error
	}{
		"an election":          {errNoLeader, time.Second, time.Hour, time.Second, nil},
		"no leader":            {errNoLeader, time.Hour, time.Hour, timeout, errNoLeader},
		"the caller gives up":  {errNoLeader, time.Hour, 15 * time.Millisecond, 15 * time.Millisecond, errNoLeader},
		"a shard that is down": {raftfault.NoQuorum(ErrDown), time.Hour, time.Hour, 0, ErrDown},
		"a refusal":            {refused, time.Hour, time.Hour, 0, refused},
	} {
		synctest.Test(t, func(t *testing.T) {
			began := time.Now()
			r := absent(t, func(context.Context, *Request) (Result, error) {
				if time.Since(began) < c.until {
					return Result{}, c.failure
				}
				return Result{}, nil
			})
			ctx, cancel := context.WithTimeout(t.Context(), c.patience)
			defer cancel()
			if _, err := Do(ctx, r, DocVersion(0)); !errors.Is(err, c.want) || time.Since(began) != c.took {
				t.Errorf("%s: %v after %v, want %v after %v", name, err, time.Since(began), c.want, c.took)
			}
		})
	}
}

func TestReplicaCatchesUpDuringRead(t *testing.T) {
	t.Parallel()
	own := newShard(t)
	r := NewReader(nil, &own.Replica, func(context.Context, *Request) (Result, error) {
		own.put("k", "v")
		return Result{}, errNoLeader
	}, nil)
	r.Promise(1)
	if doc, err := Do(t.Context(), r, Doc{Key: "k"}); err != nil || string(doc.Value) != "v" {
		t.Errorf("read %q, %v", doc.Value, err)
	}
}

func isClosed(c <-chan struct{}) bool {
	synctest.Wait()
	select {
	case <-c:
		return true
	default:
		return false
	}
}

func TestDocsChangedAtLeader(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		leader := newShard(t)
		r := absent(t, leader.answer)
		for range 2 { // the first change does not end the second wait
			changed := r.DocsChanged()
			if isClosed(changed) {
				t.Fatal("the wait has ended without a change")
			}
			leader.put("k", "v")
			if !isClosed(changed) {
				t.Fatal("the wait goes on after a change")
			}
		}
	})
}

// TestWatches checks that callers share a call to the leader, and that closing the scope ends it.
func TestWatches(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var calls atomic.Int32
		r := absent(t, func(ctx context.Context, _ *Request) (Result, error) {
			calls.Add(1)
			defer calls.Add(-1)
			<-ctx.Done()
			time.Sleep(time.Millisecond)
			return Result{}, errNoLeader
		})
		id := state.PartitionID{Topic: 1}
		first, same, other := r.Arrival(id, 5, ReadCommitted), r.Arrival(id, 5, ReadCommitted), r.Arrival(id, 6, ReadCommitted)
		if first != same || isClosed(other) || calls.Load() != 2 {
			t.Errorf("%d calls for two different offsets", calls.Load())
		}
		began := time.Now()
		r.scope.Close()
		if calls.Load() != 0 || time.Since(began) != time.Millisecond || !isClosed(first) {
			t.Errorf("Close took %v and left %d calls", time.Since(began), calls.Load())
		}
		late := r.Arrival(id, 7, ReadCommitted)
		if isClosed(late) || calls.Load() != 0 {
			t.Error("after Close, a watch has started, or lets its caller spin")
		}
		<-late
	})
}

// TestMovedNamespace checks that a watcher gets the last changes of a namespace before it is sent to the new shard.
func TestMovedNamespace(t *testing.T) {
	t.Parallel()
	const prefix = state.NamespacePrefix + "n\x00"
	s := newShard(t)
	s.put(prefix+"k", "v")
	for _, to := range []state.MoveState{state.Copying, state.Fenced} {
		s.apply(func(dst []byte) []byte {
			return proposal.EncodeSetSlots(dst, state.SetSlots{Count: 1, Numbers: []int{0}, To: state.Slot{MoveState: to}})
		})
	}
	s.put("elsewhere", "v")
	moving := fault.As(raftfault.Moving()).Code
	if _, err := (Doc{Key: prefix + "k"}).In(&s.Replica); fault.As(err) == nil || fault.As(err).Code != moving {
		t.Errorf("read of a key that has moved: %v", err)
	}
	last, err := Changes{Prefix: prefix}.In(&s.Replica)
	if err != nil || len(last.Changes) != 1 {
		t.Fatalf("changes %+v, %v", last, err)
	}
	if _, err := (Changes{Since: last.Next, Prefix: prefix}).In(&s.Replica); fault.As(err) == nil || fault.As(err).Code != moving {
		t.Errorf("changes after the move: %v", err)
	}
}

// TestProgress checks that only the partitions that the topic table places in the shard count.
func TestProgress(t *testing.T) {
	t.Parallel()
	s, places := newShard(t), make(map[state.PartitionID]uint64)
	s.Places = func() map[state.PartitionID]uint64 { return places }
	s.apply(func(dst []byte) []byte { return proposal.EncodeOpen(dst, 1, []int32{0, 1, 2}) })
	for p, in := range []uint64{2, 2, 3} {
		a := proposal.Append{Partition: state.PartitionID{Topic: 1, Partition: int32(p)}}
		for range 5 {
			a.Block.Add(nil, []byte("v"))
		}
		places[a.Partition] = in
		s.apply(a.Encode)
		s.apply(func(dst []byte) []byte {
			return proposal.EncodeCommit(dst, state.GroupID{PartitionID: a.Partition, Group: "g"}, 1)
		})
	}
	got, err := Do(t.Context(), absent(t, s.answer), Progress(0))
	if err != nil || got.Topics[1] != 10 || len(got.Groups) != 1 || got.Groups[0] != (GroupProgress{Topic: 1, Group: "g", Records: 4}) {
		t.Errorf("progress %+v, %v", got, err)
	}
}

// TestMovedPartition checks that a replica does not answer with the part of a partition that it has received so far.
func TestMovedPartition(t *testing.T) {
	t.Parallel()
	leader, own, id := newShard(t), newShard(t), state.PartitionID{Topic: 7}
	own.Added = true
	steps := []func([]byte) []byte{
		func(dst []byte) []byte { return proposal.EncodeOpenImport(dst, []state.Trim{{ID: id, First: 1}}) },
		func(dst []byte) []byte { return proposal.EncodeOpenImport(dst, []state.Trim{{ID: id, First: 5}}) },
		func(dst []byte) []byte {
			return proposal.EncodeSetMoveState(dst, state.Settled, []state.PartitionID{id})
		},
	}
	for _, step := range steps {
		leader.apply(step)
	}
	for applied, step := range steps {
		r := NewReader(nil, &own.Replica, leader.answer, nil)
		if err := r.ExpectPartition(t.Context(), id); err != nil {
			t.Fatal(err)
		}
		if p, err := Do(t.Context(), r, Partition{ID: id}); err != nil || p.Next != 5 {
			t.Errorf("after %d steps the partition ends at %d: %v", applied, p.Next, err)
		}
		own.apply(step)
	}
	if NewReader(nil, &own.Replica, nil, nil).MayLack(id) {
		t.Error("the replica is not used after the move")
	}
}

// TestReadsWhileALargeStateIsRestored: a replica frees its values before it reads a snapshot, and nobody sees that they
// are missing.
func TestReadsWhileALargeStateIsRestored(t *testing.T) {
	t.Parallel()
	leader, own := newShard(t), newShardWithin(t, memory.NewBudget(1<<20))
	read := Doc{Key: state.PrefixOf("pages") + "k"}
	own.put(read.Key, string(make([]byte, 100_000)))
	leader.put(read.Key, "new")
	cut, err := leader.machine.Cut()
	if err != nil {
		t.Fatal(err)
	}
	defer cut.Release()
	var stream bytes.Buffer
	if err := cut.SaveState(&stream); err != nil {
		t.Fatal(err)
	}
	restoration, err := own.machine.Restore(&stream, func(*state.State) {})
	if err != nil {
		t.Fatal(err)
	}
	if _, kept := own.Store.Doc(read.Key); kept {
		t.Error("the old value is in memory together with the new one")
	}
	r := NewReader(nil, &own.Replica, leader.answer, nil)
	if doc, err := Do(t.Context(), r, read); err != nil || string(doc.Value) != "new" {
		t.Errorf("read %d bytes, %v", len(doc.Value), err)
	}
	if _, err := Do(t.Context(), absent(t, own.answer), read); err == nil {
		t.Error("the replica has answered another node without its values")
	}
	if err := restoration.Finish(); err != nil {
		t.Fatal(err)
	}
	if doc, err := Do(t.Context(), r, read); err != nil || string(doc.Value) != "new" || !r.IsCurrent() {
		t.Errorf("after the restore: read %d bytes, %v; current: %t", len(doc.Value), err, r.IsCurrent())
	}
}

func TestReadsForOthersShrink(t *testing.T) {
	t.Parallel()
	pool, held := memory.NewBudget(24<<20).Pool(memory.Responses), int64(0)
	for _, want := range []int{1 << 20, 1 << 20, 512 << 10, 256 << 10, 128 << 10, scarceBytes, scarceBytes} {
		r := throughGob(t, Request{Question: question[[]byte, Records]{Records{MaxBytes: 1 << 20}}})
		held += r.Reserve(pool)
		if got := r.Question.(question[[]byte, Records]).Read.MaxBytes; got != want || pool.Used() != held {
			t.Errorf("a read of %d bytes, want %d; the pool has %d of %d", got, want, pool.Used(), held)
		}
	}
}
