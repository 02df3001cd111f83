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
// only if each replica has memory for it:
//
//  1. Nodes report their limits and the size of their replicas, see MemoryReport. Where the leader's own replica is
//     newer, it uses that size instead. So the report of a node that lags or is down remains valid.
//  2. The leaders of a node's shards do not know each other's writes in flight. So each keeps them within its share of
//     the free memory, but may always have one. A node can therefore exceed its limit by one write for each shard.
//  3. Replaced values stay in memory while an image, a snapshot or a backup has them. If these are too many, writes to
//     namespaces wait.

const (
	// memoryWait is how long a write waits for memory that will be freed. It is below the default timeout of a request.
	memoryWait = 4 * time.Second
	// memoryRetryEvery is the interval at which the first waiting write checks the memory again.
	memoryRetryEvery = 10 * time.Millisecond
	// minReportAge is how long a MemoryReport is not requested again, however full the node is.
	minReportAge = 20 * time.Millisecond
	// retainedShare is a node's budget divided by the size of the replaced values that it may keep beyond its limit.
	retainedShare = 16
)

// GrowthInFlight is the memory that the admitted commands of a shard will take when they are applied.
type GrowthInFlight struct {
	shard uint64
	mu    sync.Mutex // is held from the check of a command until it is counted
	bytes state.Usage

	waiting [state.Parts]atomic.Int32        // callers of reserveInTurn
	turns   [state.Parts]*semaphore.Weighted // held by the first of them
}

// NewGrowthInFlight returns an empty GrowthInFlight for a shard.
func NewGrowthInFlight(shard uint64) *GrowthInFlight {
	f := &GrowthInFlight{shard: shard}
	for part := range f.turns {
		f.turns[part] = semaphore.NewWeighted(1)
	}
	return f
}

// Release undoes the admission of a command.
func (f *GrowthInFlight) Release(g fsm.Growth) {
	if g.Added == 0 {
		return
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	f.bytes[g.Cause.Part()] -= g.Added
}

// Reserve counts growth as in flight. The error is Exhausted "quota_exceeded" if a replica is full, and Unavailable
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
		_ = fsm.PoolOf(a.memory, g.Cause.Part()).Refuse("this write") // only counts it
	}
	return err
}

// peerShortage marks a refusal for which another node lacks the memory, so that this one is not reported as short.
type peerShortage struct{ error }

func (e peerShortage) Unwrap() error { return e.error }

var (
	errStaleReport = errors.New("the report of a node's memory is too old")
	errQueued      = errors.New("earlier writes wait for memory")
)

// ReserveUnlessQueued is like tryReserve, but does not pass waiting writes.
func (a *Admitter) ReserveUnlessQueued(ctx context.Context, f *GrowthInFlight, g fsm.Growth) error {
	if f.waiting[g.Cause.Part()].Load() > 0 {
		return errQueued
	}
	return a.tryReserve(ctx, f, g)
}

// reserveInTurn waits for memory in order of arrival, for memoryWait at most.
func (a *Admitter) reserveInTurn(ctx context.Context, f *GrowthInFlight, g fsm.Growth) error {
	part := g.Cause.Part()
	f.waiting[part].Add(1)
	defer f.waiting[part].Add(-1)
	ctx, cancel := context.WithTimeout(ctx, memoryWait)
	defer cancel()
	if f.turns[part].Acquire(ctx, 1) == nil {
		defer f.turns[part].Release(1)
	}
	for { // a write that has not got its turn makes one attempt, whose error names the node
		err := a.tryReserve(ctx, f, g)
		if fault.KindOf(err) != fault.Unavailable || tick.Sleep(ctx, memoryRetryEvery) != nil {
			return err
		}
	}
}

// tryReserve is like reserve, but only waits for new reports.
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

// reserveByReports checks all replicas, and counts the growth as in flight. With wantsFresh, it may return
// errStaleReport.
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

// memoryRoom is the memory of one node for one fsm.Cause. Sizes are in bytes.
type memoryRoom struct {
	node               string // "" for a node without a cluster
	total, limit, used int64
	retained           int64 // see state.State.Retained
	shards             int64 // the number of its replicas
	down               bool
	report             *members.MemoryReport // nil for this node
}

// headroomFor returns how far growth may exceed the limit of its pool on a node with total bytes. So keys, values and
// the state of queries, which stop at their limits, leave memory for producers, consumers and administration.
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

// margin returns how many bytes writes like g may add now, including those that replace others.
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

// retainable returns the memory that is left for new values while the replaced ones are still there.
func (r *memoryRoom) retainable() int64 {
	return max(0, r.limit-r.used) + r.total/retainedShare - r.retained
}

// share returns the part of the margin that one shard may use without knowing what the others do.
func (r *memoryRoom) share(g fsm.Growth) int64 { return r.margin(g) / max(1, r.shards) }

// needsNewReport reports whether this node has used up its share since the last report of another one.
func (r *memoryRoom) needsNewReport(g fsm.Growth) bool {
	return !r.down && r.report.AdmittedBytes()+g.Added > r.share(g) && r.report.Age() > minReportAge
}

// check returns an error unless the node has memory for g besides the bytes that its shard has in flight.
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
