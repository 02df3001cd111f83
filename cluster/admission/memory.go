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
//  1. Each node reports its limits and the sizes of its replicas, see members.MemoryReport. If the leader's own replica
//     is further ahead than a reported one, the leader uses its own size. So the report of a node that lags or is down
//     remains usable.
//  2. The leaders of different shards do not know each other's writes in flight. So each leader keeps its writes within
//     an equal share of a node's free memory, except that one write is always allowed. A node can therefore exceed its
//     limit by one write per shard.
//  3. Overwritten values stay in memory while an image, a snapshot or a backup refers to them. If they take too much,
//     writes to namespaces wait.

const (
	// memoryWait is how long a write waits for memory to be freed. It is below the default timeout of a request.
	memoryWait = 4 * time.Second
	// memoryRetryEvery is the interval at which the first waiting write checks the memory again.
	memoryRetryEvery = 10 * time.Millisecond
	// minReportAge is the minimum age of a memory report before a new one is requested, however full the node is.
	minReportAge = 20 * time.Millisecond
	// Overwritten values that are still in memory may use 1/retainedShare of a node's memory budget, on top of the
	// limit for live values.
	retainedShare = 16
)

// GrowthInFlight tracks the memory reserved for the commands of a shard that have been admitted but not yet applied.
type GrowthInFlight struct {
	shard uint64
	mu    sync.Mutex // held from checking a command until its growth is added to bytes
	bytes state.Usage

	waiting [state.Parts]atomic.Int32        // the number of callers in reserveInTurn
	turns   [state.Parts]*semaphore.Weighted // held by the caller that has waited longest
}

// NewGrowthInFlight returns an empty GrowthInFlight for a shard.
func NewGrowthInFlight(shard uint64) *GrowthInFlight {
	f := &GrowthInFlight{shard: shard}
	for part := range f.turns {
		f.turns[part] = semaphore.NewWeighted(1)
	}
	return f
}

// Release cancels the reservation g, after its command has been applied or has failed.
func (f *GrowthInFlight) Release(g fsm.Growth) {
	if g.Added == 0 {
		return
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	f.bytes[g.Cause.Part()] -= g.Added
}

// Reserve reserves memory for a command, by adding its estimated growth g to f. It waits up to memoryWait until all
// replicas have that much memory free. The error is Exhausted "quota_exceeded" if a replica is full, and Unavailable
// "overloaded" if memory was not freed in time.
func (a *Admitter) Reserve(ctx context.Context, f *GrowthInFlight, g fsm.Growth) error {
	if g.Added == 0 {
		return nil
	}
	err := a.ReserveUnlessQueued(ctx, f, g)
	if err != nil && (errors.Is(err, errQueued) || fault.KindOf(err) == fault.Unavailable) {
		err = a.reserveInTurn(ctx, f, g)
	}
	if err != nil && !errors.As(err, new(peerShortage)) {
		_ = fsm.PoolOf(a.memory, g.Cause.Part()).Refuse("this write") // called only to count the refusal in the pool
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
	for { // a write that timed out in the queue still makes one attempt, so that its error names the node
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

// reserveByReports adds g to f if all replicas have memory for it, judging other nodes by their last memory reports. If
// wantsFresh is true, it returns errStaleReport instead of relying on a stale report.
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
	node               string // "" for a node without a cluster
	total, limit, used int64
	retained           int64 // overwritten values that a snapshot or backup still refers to
	shards             int64 // the number of replicas on the node
	down               bool
	report             *members.MemoryReport // nil for this node
}

// headroomFor returns by how many bytes a write with the given cause may exceed the limit of its memory pool, on a node
// whose budget is total bytes. Writes of new key-value data get no headroom. So when such data and the state of queries
// have reached their limits, there is still memory for producers, consumers and administration.
func headroomFor(cause fsm.Cause, total int64) int64 {
	switch cause {
	case fsm.NewValues:
		return 0
	case fsm.MovedValues: // the old shard frees them after the move
		return total / 8
	case fsm.NewIdempotencyKey:
		return total / 64
	}
	return total / 32
}

// margin returns how many more bytes the node can accept from writes like g. The result does not count on any memory
// that these writes free.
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

// retainable returns how many bytes of new values fit, given that overwritten values still occupy r.retained bytes.
func (r *memoryRoom) retainable() int64 {
	return max(0, r.limit-r.used) + r.total/retainedShare - r.retained
}

// share returns the part of r.margin that one shard may use without coordinating with the node's other shards.
func (r *memoryRoom) share(g fsm.Growth) int64 { return r.margin(g) / max(1, r.shards) }

// needsNewReport reports whether the other node should be polled for a new memory report before g is admitted. That is
// the case if g, plus the bytes admitted since the last report, would exceed one shard's share of its free memory.
func (r *memoryRoom) needsNewReport(g fsm.Growth) bool {
	return !r.down && r.report.AdmittedBytes()+g.Added > r.share(g) && r.report.Age() > minReportAge
}

// check returns an error unless the node has memory for g in addition to the inFlight bytes of the same shard.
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
		what, remedy = "idempotency keys and producers", "delete topics or keys"
	case state.Metadata:
		what, remedy = "partitions, groups and definitions", "delete topics, groups or keys"
	}
	return fault.New(fault.Exhausted, "quota_exceeded", "%s has no memory for more %s: they take %s, and may take %s of "+
		"its budget of %s; %s, or give the node more memory",
		r.subject(), what, usertext.Size(r.used), usertext.Size(r.limit), usertext.Size(r.total), remedy).
		With("limit_bytes", r.limit)
}
