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
	"leat/internal/memory"
	"leat/internal/taskgroup"
	"leat/internal/tick"
	"leat/log"
)

const (
	// timeout limits a read at another node.
	timeout = 5 * time.Second
	// arrivalTimeout is how long one long poll waits at the other node.
	arrivalTimeout = time.Second
	// catchUpTime is how long a read waits for a replica that is nearly current.
	catchUpTime = 20 * time.Millisecond
	// retryEvery is the pause between two attempts to reach a leader.
	retryEvery = 10 * time.Millisecond
)

// Request is a read of a shard for a node whose own replica is missing or behind.
type Request struct {
	Shard     uint64
	Index     uint64 // raft index that has to be applied first
	Seen      uint64 // raft index of earlier answers, which has to be applied too
	Confirm   bool   // also wait for everything that was acknowledged before the call
	TimeoutMs int64
	Question  Question   // nil for a confirmation alone
	Prefetch  []Question // see prefetcher
}

// scarceBytes is the size of a read of records for which there is no memory.
const scarceBytes = 64 << 10

// Reserve counts the records that the request asks for in a pool, and returns the bytes to release. It reduces the
// request to half of the free memory. It never waits, because slow clients may hold the memory.
func (r *Request) Reserve(pool *memory.Pool) int64 {
	q, ok := r.Question.(question[[]byte, Records])
	if !ok {
		return 0
	}
	bytes := min(int64(max(0, q.Read.MaxBytes)), max(scarceBytes, (pool.Limit()-pool.Used())/2))
	q.Read.MaxBytes = int(bytes)
	r.Question = q
	pool.Add(bytes)
	return bytes
}

// Result is the answer to a Request.
type Result struct {
	Answer any
	Index  uint64 // raft index of the last entry that the answer may include
	LogMs  int64  // log time after the read
	Fenced bool   // partitions have moved from the shard, or are about to

	Prefetched map[int]any // by position in Request.Prefetch
	// Serial orders the results of a replica. Index is not enough, because compaction changes partitions without raft.
	Serial uint64
}

// ErrDown is the cause of a NoQuorum error for a shard that has had no leader for some time and has no replica that
// could answer instead. Reads do not wait for such a shard.
var ErrDown = errors.New("it has no leader, and no replica with its data answers")

// Leader sends a Request to the leader of its shard or, if the shard is down, to another replica. It fails with
// NoQuorum if nobody has answered.
type Leader func(ctx context.Context, r *Request) (Result, error)

// Reader reads a shard. It uses the replica of this node, or the leader while that replica is missing or behind.
type Reader struct {
	replica *Replica
	leader  Leader
	// scope owns the goroutines that wait for changes on other nodes. Callers share these, so none of them can.
	scope *taskgroup.Group

	lacking  atomic.Bool    // the replica of this node has no contents
	promised *atomic.Uint64 // raft index that clients of this node may have seen
	seen     *atomic.Uint64 // highest raft index of an answer from another node
	fenced   atomic.Bool    // Result.Fenced of the last confirmation
	docs     atomic.Uint64  // last version of the documents that DocsChanged has reported

	prefetcher prefetcher

	mu      sync.Mutex
	watches map[any]chan struct{} // the calls of Watch that are in progress
}

// NewReader returns the Reader of a shard. earlier is the Reader that it replaces when the node gets a replica or gives
// one up, otherwise nil. The two share their promises, so a caller that has confirmed a read with the old one can read
// with the new one.
func NewReader(scope *taskgroup.Group, replica *Replica, leader Leader, earlier *Reader) *Reader {
	r := &Reader{
		replica: replica, leader: leader, scope: scope, promised: new(atomic.Uint64), seen: new(atomic.Uint64),
		watches: make(map[any]chan struct{}),
	}
	if earlier != nil {
		r.promised, r.seen = earlier.promised, earlier.seen
	}
	return r
}

// Replica returns the replica of this node.
func (r *Reader) Replica() *Replica { return r.replica }

// SetLacking records whether the replica of this node is missing or still empty.
func (r *Reader) SetLacking(is bool) { r.lacking.Store(is) }

// IsLacking reports whether the replica of this node is missing or still empty.
func (r *Reader) IsLacking() bool { return r.lacking.Load() }

// Promise makes reads include the entry at a raft index.
func (r *Reader) Promise(index uint64) { raise(r.promised, index) }

// raise sets a value to index unless it is higher already.
func raise(value *atomic.Uint64, index uint64) {
	for old := value.Load(); old < index && !value.CompareAndSwap(old, index); old = value.Load() {
	}
}

// IsCurrent reports whether the replica of this node has everything that its clients may have seen.
func (r *Reader) IsCurrent() bool { return r.serves(r.needed()) }

// needed returns the raft index that a read has to include.
func (r *Reader) needed() uint64 { return max(r.promised.Load(), r.seen.Load()) }

func (r *Reader) serves(index uint64) bool { return !r.lacking.Load() && r.replica.Store.Serves(index) }

// catchesUp waits briefly for a replica that only lacks what earlier answers of other nodes had, and reports whether it
// is current then. Without that, each further answer could be ahead of the replica again.
func (r *Reader) catchesUp(ctx context.Context) bool {
	if !r.serves(r.promised.Load()) {
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, catchUpTime)
	defer cancel()
	return r.replica.Store.AwaitApplied(ctx, r.seen.Load()) && r.IsCurrent()
}

// HasFenced reports whether partitions have moved from the shard, or are about to.
func (r *Reader) HasFenced() bool { return r.replica.Store.Moves().HasFenced() || r.fenced.Load() }

// Confirm makes reads include everything that was acknowledged before the call, without the replica of this node.
func (r *Reader) Confirm(ctx context.Context) error {
	a, err := r.ask(ctx, &Request{Shard: r.replica.Shard, Confirm: true})
	if err == nil {
		r.Promise(a.Index)
		r.fenced.Store(a.Fenced)
	}
	return err
}

// Do reads the shard. If the replica of this node is current, Do reads it and does not wait. Otherwise it asks the
// leader, and retries while there is none until ctx ends, for five seconds at most.
func Do[A any, R Read[A]](ctx context.Context, r *Reader, read R) (A, error) {
	if r.IsCurrent() || r.catchesUp(ctx) {
		return local[A](r.replica, read)
	}
	attempt := remote[A, R]
	if key := prefetchKey(read); key != nil && r.IsLacking() {
		if a, ok := r.prefetcher.lookUp(key, question[A, R]{read}, r.needed()).(answer[A, R]); ok {
			return a.Value, nil
		}
		attempt = remoteOrPrefetched[A, R]
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	for {
		value, err := attempt(ctx, r, read)
		if !r.mayRetry(err) || tick.Sleep(ctx, retryEvery) != nil {
			return value, err
		}
		if r.IsCurrent() {
			return local[A](r.replica, read)
		}
	}
}

// mayRetry reports whether a read that has failed at another node can succeed in another attempt.
func (r *Reader) mayRetry(err error) bool {
	// The store is also closed if the node has no replica. If it has one, the node is stopping or giving it up.
	closing := r.replica.Store.Closed() && !r.IsLacking()
	f := fault.As(err)
	return f != nil && f.Code == raftfault.CodeNoQuorum && !closing && !errors.Is(err, ErrDown)
}

// remote makes one attempt to read at another node.
func remote[A any, R Read[A]](ctx context.Context, r *Reader, read R) (A, error) {
	result, err := r.ask(ctx, &Request{
		Shard: r.replica.Shard, Index: r.promised.Load(), Seen: r.seen.Load(), Question: question[A, R]{read},
	})
	a, _ := result.Answer.(answer[A, R]) // there is none after an error
	return a.Value, err
}

// remoteOrPrefetched is like remote, but returns early if another request prefetches the answer. That is common: a
// statement starts the confirmations of all shards together, and may read a shard before its confirmation has returned.
func remoteOrPrefetched[A any, R Read[A]](ctx context.Context, r *Reader, read R) (A, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	pending := &pendingRead{key: prefetchKey(read), index: r.needed(), cancel: cancel}
	r.prefetcher.addPending(pending)
	value, err := remote[A](ctx, r, read)
	if a, ok := r.prefetcher.removePending(pending).(answer[A, R]); ok && err != nil {
		return a.Value, nil
	}
	return value, err
}

// ask sends a request to another node.
func (r *Reader) ask(ctx context.Context, request *Request) (Result, error) {
	sent := time.Now()
	keys := r.prefetcher.extend(request, sent)
	result, err := r.leader(ctx, request)
	raise(r.seen, result.Index)
	r.prefetcher.keep(request, keys, sent, &result)
	return result, err
}

// Arrival returns a channel that is closed once a partition can be read beyond the offset after. It may be closed
// earlier, so the caller has to check.
func (r *Reader) Arrival(id state.PartitionID, after log.Offset, i Isolation) <-chan struct{} {
	read := Arrival{ID: id, After: after, ForMs: arrivalTimeout.Milliseconds(), Isolation: i}
	return r.Watch(read, func(ctx context.Context) error {
		_, err := remote[bool](ctx, r, read)
		return err
	})
}

// DocsChanged returns a channel that is closed at the next change of any document. It may be closed earlier.
func (r *Reader) DocsChanged() <-chan struct{} {
	if r.IsCurrent() {
		return r.replica.Store.DocsChanged()
	}
	return r.Watch(DocArrival{}, func(ctx context.Context) error {
		last, err := remote[uint64](ctx, r, DocArrival{After: r.docs.Load(), ForMs: arrivalTimeout.Milliseconds()})
		if err == nil {
			r.docs.Store(last)
		}
		return err
	})
}

// Watch calls poll in a goroutine of the scope, and returns a channel that is closed when poll has returned. Callers
// with the same key share one call.
//
// If poll fails or the scope is closed, the channel is closed after a pause, so that callers do not spin. They get the
// error from the read that they make next.
func (r *Reader) Watch(key any, poll func(context.Context) error) <-chan struct{} {
	r.mu.Lock()
	defer r.mu.Unlock()
	if done := r.watches[key]; done != nil {
		return done
	}
	done := make(chan struct{})
	started := r.scope.Go(func(ctx context.Context) {
		call, cancel := context.WithTimeout(ctx, timeout)
		defer cancel()
		if poll(call) != nil {
			_ = tick.Sleep(ctx, retryEvery)
		}
		r.mu.Lock()
		delete(r.watches, key)
		r.mu.Unlock()
		close(done)
	})
	if started {
		r.watches[key] = done
	} else {
		time.AfterFunc(retryEvery, func() { close(done) })
	}
	return done
}
