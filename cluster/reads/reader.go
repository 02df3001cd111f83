package reads

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"leat/cluster/internal/raftfault"
	"leat/cluster/state"
	"leat/internal/fault"
	"leat/log"
)

const (
	// timeout limits a read at another node.
	timeout = 5 * time.Second
	// arrivalTimeout is how long another node waits for an arrival before it is asked again.
	arrivalTimeout = time.Second
	// retryEvery is the pause between two attempts to reach a leader.
	retryEvery = 10 * time.Millisecond
)

// Request is a read of a shard for a node whose own replica lacks something.
type Request struct {
	Shard     uint64
	Index     uint64 // raft index that has to be applied first
	Seen      uint64 // raft index of earlier answers; a replica that is behind it is not asked
	Confirm   bool   // as well as everything that was acknowledged before the call
	TimeoutMs int64
	Question  Question // nil for a confirmation alone
}

// Result is the answer to a Request.
type Result struct {
	Answer any
	Index  uint64 // raft index that was applied after the read
	Fenced bool   // partitions have moved from the shard, or are about to
}

// ErrDown is the cause of a NoQuorum error for a shard that has had no leader for some time and has no replica that
// could answer instead. Reads do not wait for such a shard.
var ErrDown = errors.New("it has no leader, and no replica with its data answers")

// Leader sends a Request to the leader of its shard or, if the shard is down, to another replica. It fails with
// NoQuorum if nobody has answered.
type Leader func(ctx context.Context, r *Request) (Result, error)

// Reader reads a shard: the replica of this node or, while that lacks something, the leader's.
type Reader struct {
	replica *Replica
	leader  Leader

	lacking  atomic.Bool    // the replica of this node has no contents
	promised *atomic.Uint64 // raft index that clients of this node may have seen
	seen     atomic.Uint64  // highest raft index of an answer from another node
	fenced   atomic.Bool    // as the leader said last
	docs     atomic.Uint64  // version up to which changes of documents were reported to those who wait

	mu       sync.Mutex
	arrivals map[any]chan struct{} // closed when the leader has answered
}

// NewReader returns the Reader of a shard. earlier is the Reader that it replaces when the node gets a replica or gives
// one up, otherwise nil: whoever has confirmed a read with that one may go on with the new one.
func NewReader(replica *Replica, leader Leader, earlier *Reader) *Reader {
	r := &Reader{replica: replica, leader: leader, promised: new(atomic.Uint64)}
	if earlier != nil {
		r.promised = earlier.promised
	}
	return r
}

// Replica returns the replica of this node.
func (r *Reader) Replica() *Replica { return r.replica }

// SetLacking says whether the node has no replica of the shard, or one without contents.
func (r *Reader) SetLacking(is bool) { r.lacking.Store(is) }

// IsLacking is what SetLacking has said.
func (r *Reader) IsLacking() bool { return r.lacking.Load() }

// Promise makes reads include the entry at a raft index.
func (r *Reader) Promise(index uint64) { raise(r.promised, index) }

// raise sets a value to index unless it is higher already.
func raise(value *atomic.Uint64, index uint64) {
	for old := value.Load(); old < index && !value.CompareAndSwap(old, index); old = value.Load() {
	}
}

// IsCurrent reports whether the replica of this node has everything that its clients may have seen.
func (r *Reader) IsCurrent() bool {
	return !r.lacking.Load() && r.replica.Store.Serves(r.promised.Load())
}

// HasFenced reports whether partitions have moved from the shard, or are about to.
func (r *Reader) HasFenced() bool { return r.replica.Store.Moves().HasFenced() || r.fenced.Load() }

// Confirm makes reads include everything that was acknowledged before the call, without the replica of this node.
func (r *Reader) Confirm(ctx context.Context) error {
	a, err := r.leader(ctx, &Request{Shard: r.replica.Shard, Confirm: true})
	if err == nil {
		r.Promise(a.Index)
		r.fenced.Store(a.Fenced)
	}
	return err
}

// Do reads the shard. It waits for a leader for some seconds if it needs one.
func Do[A any, R Read[A]](r *Reader, read R) (A, error) {
	if r.IsCurrent() {
		return read.In(r.replica)
	}
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	q, value := ask[A](read)
	for {
		a, err := r.send(ctx, q)
		f := fault.As(err)
		ending := r.replica.Store.Closed() && !r.IsLacking() // or the replica was just removed from the shard
		if f == nil || f.Code != raftfault.CodeNoQuorum || ctx.Err() != nil || ending || errors.Is(err, ErrDown) {
			return value(a.Answer), err
		}
		time.Sleep(retryEvery)
		if r.IsCurrent() {
			return read.In(r.replica)
		}
	}
}

// Arrival returns a channel that is closed once the next offset of a partition is above after, or earlier.
func (r *Reader) Arrival(id state.PartitionID, after log.Offset) <-chan struct{} {
	read := Arrival{ID: id, After: after, ForMs: arrivalTimeout.Milliseconds()}
	return r.await(read, func() error {
		_, err := once[bool](r, read)
		return err
	})
}

// DocsChanged returns a channel that is closed at the next change of any document, or earlier.
func (r *Reader) DocsChanged() <-chan struct{} {
	if r.IsCurrent() {
		return r.replica.Store.DocsChanged()
	}
	return r.await(DocArrival{}, func() error {
		last, err := once[uint64](r, DocArrival{After: r.docs.Load(), ForMs: arrivalTimeout.Milliseconds()})
		if err == nil {
			r.docs.Store(last)
		}
		return err
	})
}

// once asks the leader once.
func once[A any, R Read[A]](r *Reader, read R) (A, error) {
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	q, value := ask[A](read)
	a, err := r.send(ctx, q)
	return value(a.Answer), err
}

// send asks another node.
func (r *Reader) send(ctx context.Context, q Question) (Result, error) {
	a, err := r.leader(ctx, &Request{Shard: r.replica.Shard, Index: r.promised.Load(), Seen: r.seen.Load(), Question: q})
	raise(&r.seen, a.Index)
	return a, err
}

// await returns a channel that is closed when the leader has answered a question. Those who wait for the same thing
// share one call.
func (r *Reader) await(what any, ask func() error) <-chan struct{} {
	r.mu.Lock()
	defer r.mu.Unlock()
	if open := r.arrivals[what]; open != nil {
		return open
	}
	if r.arrivals == nil {
		r.arrivals = make(map[any]chan struct{})
	}
	arrived := make(chan struct{})
	r.arrivals[what] = arrived
	go func() {
		if ask() != nil {
			time.Sleep(retryEvery)
		}
		r.mu.Lock()
		delete(r.arrivals, what)
		r.mu.Unlock()
		close(arrived)
	}()
	return arrived
}
