package admission

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/semaphore"

	"leat/cluster/fsm"
	"leat/cluster/members"
	"leat/cluster/state"
	"leat/internal/fault"
	"leat/internal/tick"
	"leat/internal/usertext"
)

// A replica has to apply every committed entry, and keeps its state in memory. So the leader of a shard admits a write
// only if every replica has memory for it:
//
//  1. Each node reports its memory limits and the sizes of its replicas in a members.MemoryReport. For a replica that
//     lags behind, the leader assumes the size of its own replica, which the other will reach when it catches up. So
//     even an old report remains usable.
//  2. The leaders of different shards do not know each other's writes in flight. So each leader keeps its writes within
//     an equal share of a node's free memory, except that one write is always allowed. A node can therefore exceed its
//     limit by one write per shard.
//  3. An overwritten value stays in memory while an image, a snapshot or a backup refers to it. While such values take
//     too much memory, key-value writes have to wait.

const (
	// memoryWait is how long a write waits for memory to be freed. It is below the default timeout of a request.
	memoryWait = 4 * time.Second
	// memoryRetryEvery is the interval at which the write at the head of the wait queue checks for free memory.
	memoryRetryEvery = 10 * time.Millisecond
	// minReportAge rate-limits polls: a node is not asked for its memory usage if its last report is newer than this.
	minReportAge = 20 * time.Millisecond
	// Overwritten values stay in memory while a snapshot or backup refers to them. They may use 1/retainedShare of a
	// node's memory budget, on top of the limit for live values.
	retainedShare = 16
)

// GrowthInFlight tracks the memory reserved for the commands of a shard that have been admitted but not yet applied.
type GrowthInFlight struct {
	shard uint64
	mu    sync.Mutex // guards bytes; makes checking for free memory and reserving it atomic
	bytes state.Usage

	waiting [state.Parts]atomic.Int32 // the number of writes that wait for memory, by memory pool
	// turns has one semaphore for each memory pool. The write at the head of the pool's wait queue holds it.
	turns [state.Parts]*semaphore.Weighted
}

// NewGrowthInFlight returns an empty GrowthInFlight for a shard.
func NewGrowthInFlight(shard uint64) *GrowthInFlight {
	f := &GrowthInFlight{shard: shard}
	for part := range f.turns {
		f.turns[part] = semaphore.NewWeighted(1)
	}
	return f
}

// Release gives back the memory that Reserve reserved for a command with the estimated growth g. Call it after the
// command has been applied or has failed.
func (f *GrowthInFlight) Release(g fsm.Growth) {
	if g.Added == 0 {
		return
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	f.bytes[g.Cause.Part()] -= g.Added
}

// Reserve reserves memory for a command. g estimates how much the command adds to a replica, and f tracks the
// reservations of its shard. Reserve waits up to memoryWait until all replicas have that much memory free. The error is
// Exhausted "quota_exceeded" if a replica is full, and Unavailable "overloaded" if memory was not freed in time.
func (a *Admitter) Reserve(ctx context.Context, f *GrowthInFlight, g fsm.Growth) error {
	if g.Added == 0 {
		return nil
	}
	err := a.ReserveUnlessQueued(ctx, f, g)
	if err != nil && (errors.Is(err, errQueued) || fault.KindOf(err) == fault.Unavailable) {
		err = a.reserveInTurn(ctx, f, g)
	}
	if err != nil && !errors.As(err, new(peerShortage)) {
		// Refuse is called only to increment the memory pool's count of refusals.
		_ = fsm.PoolOf(a.memory, g.Cause.Part()).Refuse("this write")
	}
	return err
}

// peerShortage wraps the error for a write that was refused because another node lacks memory. Such a refusal is not
// counted in this node's statistics.
type peerShortage struct{ error }

func (e peerShortage) Unwrap() error { return e.error }

var (
	errStaleReport = errors.New("the report of a node's memory is too old")
	errQueued      = errors.New("earlier writes wait for memory")
)

// ReserveUnlessQueued is like Reserve, but does not wait for memory. It fails if earlier writes are waiting, so that it
// does not overtake them.
func (a *Admitter) ReserveUnlessQueued(ctx context.Context, f *GrowthInFlight, g fsm.Growth) error {
	if f.waiting[g.Cause.Part()].Load() > 0 {
		return errQueued
	}
	return a.tryReserve(ctx, f, g)
}

// reserveInTurn waits up to memoryWait for memory. Waiting writes are served in order of arrival.
func (a *Admitter) reserveInTurn(ctx context.Context, f *GrowthInFlight, g fsm.Growth) error {
	part := g.Cause.Part()
	f.waiting[part].Add(1)
	defer f.waiting[part].Add(-1)
	ctx, cancel := context.WithTimeout(ctx, memoryWait)
	defer cancel()
	if f.turns[part].Acquire(ctx, 1) == nil {
		defer f.turns[part].Release(1)
	}
	// Make at least one attempt, even after a timeout in the queue, so that the error names the node that lacks memory.
	for {
		err := a.tryReserve(ctx, f, g)
		if fault.KindOf(err) != fault.Unavailable || tick.Sleep(ctx, memoryRetryEvery) != nil {
			return err
		}
	}
}

// tryReserve makes one attempt to reserve memory. It first polls the nodes whose memory reports are stale.
func (a *Admitter) tryReserve(ctx context.Context, f *GrowthInFlight, g fsm.Growth) error {
	err := a.reserveByReports(f, g, true)
	if !errors.Is(err, errStaleReport) {
		return err
	}
	for _, other := range a.peers.Members().OthersIn(f.shard) {
		if room, known := a.peerRoom(other, g.Cause); known && room.needsNewReport(g) {
			a.peers.PollNow(ctx, other)
		}
	}
	return a.reserveByReports(f, g, false)
}

// reserveByReports reserves memory for the growth g if all replicas have enough, judging other nodes by their last
// memory reports. If wantsFresh is true, it returns errStaleReport instead of relying on a stale report.
func (a *Admitter) reserveByReports(f *GrowthInFlight, g fsm.Growth, wantsFresh bool) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	inFlight := &f.bytes[g.Cause.Part()]
	own := a.localRoom(g.Cause)
	if err := own.check(g, *inFlight); err != nil {
		return err
	}
	for _, other := range a.peers.Members().OthersIn(f.shard) {
		room, known := a.peerRoom(other, g.Cause)
		if !known {
			continue
		}
		if wantsFresh && room.needsNewReport(g) {
			return errStaleReport
		}
		if err := room.check(g, *inFlight); err != nil {
			return peerShortage{err}
		}
		room.report.AddAdmitted(g.Added)
	}
	*inFlight += g.Added
	return nil
}

// memoryRoom describes how much memory one node has available for one kind of write (an fsm.Cause). Sizes are in bytes.
type memoryRoom struct {
	node               string // the node's ID; "" for a node without a cluster
	total, limit, used int64
	retained           int64 // memory of overwritten values that a snapshot or backup still refers to
	shards             int64 // the number of replicas on the node
	down               bool
	report             *members.MemoryReport // the last memory report of a remote node; nil for the local node
}

// headroomFor returns by how many bytes a write of the given kind may exceed the limit of its memory pool, on a node
// whose memory budget is total bytes. Writes of new key-value data get no headroom. The others do, so that producers,
// consumers and administration keep working when key-value data and query state have filled their pools.
func headroomFor(cause fsm.Cause, total int64) int64 {
	switch cause {
	case fsm.NewValues:
		return 0
	case fsm.MovedValues:
		// Key-value data that moves between shards needs the memory only until the old shard frees its copy.
		return total / 8
	case fsm.NewIdempotencyKey:
		return total / 64
	}
	return total / 32
}

// margin returns the node's free memory, in bytes, for writes of the same kind as g. It does not count memory that such
// writes will free.
func (r *memoryRoom) margin(g fsm.Growth) int64 {
	free := r.limit - r.used
	switch {
	case g.Cause.Part() != state.Values:
		return free
	case g.Added > g.Freed:
		return min(free, r.retainable())
	}
	return r.retainable()
}

// retainable returns how many more bytes of key-value data, live or overwritten, the node can hold. Overwritten values
// take up memory for as long as a snapshot or backup refers to them.
func (r *memoryRoom) retainable() int64 {
	return max(0, r.limit-r.used) + r.total/retainedShare - r.retained
}

// share returns one shard's equal share of the node's free memory for writes like g. A shard may use that much without
// coordinating with the node's other shards.
func (r *memoryRoom) share(g fsm.Growth) int64 { return r.margin(g) / max(1, r.shards) }

// needsNewReport reports whether the other node should be polled for its memory usage before the write g is admitted.
// That is the case if g, plus the bytes admitted since the node's last report, would exceed one shard's share of the
// node's free memory.
func (r *memoryRoom) needsNewReport(g fsm.Growth) bool {
	return !r.down && r.report.AdmittedBytes()+g.Added > r.share(g) && r.report.Age() > minReportAge
}

// check returns an error unless the node has memory for the write g. inFlight is the number of bytes reserved for
// writes to the same shard that have not been applied yet.
func (r *memoryRoom) check(g fsm.Growth, inFlight int64) error {
	switch part := g.Cause.Part(); {
	case g.Added-g.Freed > max(0, r.limit-r.used):
		return r.errFull(part)
	case part == state.Values && r.retained > 0 && g.Added > r.retainable():
		return fault.New(fault.Unavailable, "overloaded", "%s keeps %s of old values in memory until it has written a "+
			"copy of its keys, such as a backup: try again, or give the node more memory",
			r.subject(), usertext.Size(r.retained))
	case inFlight > 0 && inFlight+g.Added > r.share(g):
		return fault.New(fault.Unavailable, "overloaded",
			"%s has too little memory for so many writes at once: try again, or give the node more memory", r.subject())
	}
	return nil
}

func (r *memoryRoom) subject() string {
	switch {
	case r.node == "":
		return "The node"
	case r.down:
		return fmt.Sprintf("Node %q, which is down but still a member,", r.node)
	}
	return fmt.Sprintf("Node %q", r.node)
}

func (r *memoryRoom) errFull(part state.Part) error {
	what, remedy := "keys and values", "delete keys"
	switch part {
	case state.Idempotency:
		what, remedy = "idempotency keys and producers", "wait for keys to expire, delete topics or keys"
	case state.Metadata:
		what, remedy = "partitions, groups and definitions", "delete topics, groups or keys"
	}
	return fault.New(fault.Exhausted, "quota_exceeded", "%s has no memory for more %s: they use %s, and their limit "+
		"is %s of its budget of %s; %s, or give the node more memory",
		r.subject(), what, usertext.Size(r.used), usertext.Size(r.limit), usertext.Size(r.total), remedy).
		With("limit_bytes", r.limit)
}
