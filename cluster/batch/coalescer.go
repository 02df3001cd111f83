// Package batch combines the small requests of a shard into fewer raft requests: writes share proposals, and
// linearizable reads share confirmations.
package batch

import (
	"context"
	"math"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/semaphore"

	"leat/cluster/internal/raftfault"
	"leat/cluster/proposal"
	"leat/internal/arrival"
	"leat/internal/fault"
)

const (
	// maxBytes is the maximum size of a batch with several commands. A single command may be larger.
	maxBytes = 1 << 20
	// pipelinedBytes is the minimum size of a batch that a worker proposes while others are in flight. On a fast
	// network, a smaller batch would gain nothing, but cost an extra raft entry and extra network frames.
	pipelinedBytes = 64 << 10
	// maxCommandBytes is the maximum size of a command. Logs refuse larger records, which after a raft commit would end
	// every replica.
	maxCommandBytes = 1 << 28
	// maxQueuedBytes is the maximum size of the queue. While it is full, Submit and Call block.
	maxQueuedBytes = 64 << 20
	// smallBytes is the size up to which a command passes those that wait for room in the queue. Such commands may exceed
	// the limit of LimitQueue by two batches.
	smallBytes = 4 << 10
)

// Proposer proposes an entry to raft and waits for the results of its commands. It has to be safe for concurrent use.
type Proposer interface {
	// Propose calls ordered once later proposals get behind this one, unless it returns first. It must not use p
	// after that call. It refuses the entry unless this node is the leader in the given raft term.
	Propose(ctx context.Context, term uint64, p []byte, ordered func()) (index uint64, answers []byte, err error)
}

// Coalescer combines the commands of one shard into proposals. While no proposal is in flight, it proposes the queued
// commands at once; otherwise it only proposes batches of at least pipelinedBytes, up to the depth of the pipeline.
// Between distant nodes, batches of any size overlap in addition, see pacer.
// Commands reach raft in the order of their submission, and only in the raft term for which they were submitted.
//
// Clients that wait for each answer may fall into two groups that take turns, with twice as many batches as needed. See
// patience for how a batch brings them together. A single client never waits, unless it has sent a burst.
//
// If nothing is queued or in flight, the goroutine that calls Call proposes its command itself. This saves a single
// client two goroutine switches.
type Coalescer struct {
	target Proposer
	now    func() int64        // log time, ms
	limit  func() int64        // see LimitQueue
	turn   *semaphore.Weighted // held by the first caller of awaitRoom

	mu       sync.Mutex
	wake     sync.Cond // signals that a batch is ready or the Coalescer is closed
	queue    []*batch  // batches to be proposed; commands are added to the last one
	queued   int       // bytes in queue
	waiting  int       // callers of awaitRoom
	dequeued chan struct{}
	closed   bool
	spare    [][]byte
	inFlight int    // batches being proposed
	ordering *batch // the one of them that is not yet ordered, see Proposer; nil = none
	expected int    // commands that the next batch waits for, 0 = none
	inBurst  bool   // the expected commands are a burst; patience ignores that wait
	patience patience
	timer    *time.Timer     // ends the wait for expected commands
	waitFor  uint32          // value of taken when timer was set
	woken    bool            // a worker will check the queue: one has been woken, or all are busy
	life     context.Context // context of Run, nil before Run
	direct   sync.WaitGroup  // proposals in flight that no worker makes
	created  atomic.Uint32   // number of batches ever queued, modulo 2³²
	taken    atomic.Uint32   // number of batches ever taken from the queue, modulo 2³²
	hold     hold
	drain    drain
	overlap  overlap
}

// batch is one proposal and its outcome. The fields below done are written before done is closed, and read only
// afterwards.
type batch struct {
	buf    []byte
	term   uint64 // for which its commands were submitted
	count  int
	waited bool // for expected commands, which came

	overlapBytes int // its share of overlap.bytes

	done     chan struct{}
	err      error
	index    uint64
	answers  [][]byte // one for each command, encoded
	queuedAt time.Time
	sentAt   time.Time
	endedAt  time.Time
}

// ticket identifies a command by its batch and its position there.
type ticket struct {
	batch *batch
	place int
}

// Outcome is the raft index of the entry with a command, and the times that the command waited and took to commit.
type Outcome struct {
	Index    uint64
	QueueUs  int64
	CommitUs int64
}

// Result is the result of a command.
type Result struct {
	Code    proposal.Code
	Body    []byte
	Outcome Outcome
}

// NewCoalescer returns a coalescer. now returns the log time in ms for its proposals.
func NewCoalescer(target Proposer, now func() int64) *Coalescer {
	c := &Coalescer{target: target, now: now, turn: semaphore.NewWeighted(1), dequeued: make(chan struct{})}
	c.limit = func() int64 { return math.MaxInt64 }
	c.wake.L = &c.mu
	c.timer = time.AfterFunc(maxWait, c.stopWaiting)
	c.timer.Stop()
	c.overlap.timer = time.AfterFunc(math.MaxInt64, c.proposeOverlapping)
	c.overlap.timer.Stop()
	return c
}

// LimitQueue makes commands wait while the queue has more bytes than limit returns. It also limits the applied entries
// that raft keeps, see drain. Call it before any other method.
func (c *Coalescer) LimitQueue(limit func() int64) { c.limit = limit }

// isFull reports whether the queue has no room for a command. The caller holds mu.
func (c *Coalescer) isFull(size int) bool {
	counted := int64(c.queued)
	if size <= smallBytes {
		counted -= 2 * maxBytes
	}
	return c.queued > 0 && c.queued+size > maxQueuedBytes || counted > maxBytes && counted > c.limit()
}

// awaitRoom waits in order of arrival until the queue has room for a command or is closed. It returns false if ctx ends
// first. The caller holds mu, which is released meanwhile.
func (c *Coalescer) awaitRoom(ctx context.Context, size int) bool {
	c.waiting++
	defer func() { c.waiting-- }()
	c.mu.Unlock()
	err := c.turn.Acquire(ctx, 1)
	c.mu.Lock()
	if err != nil {
		return false
	}
	defer c.turn.Release(1)
	for !c.closed && c.isFull(size) && ctx.Err() == nil {
		dequeued := c.dequeued
		c.mu.Unlock()
		select {
		case <-dequeued:
		case <-ctx.Done():
		}
		c.mu.Lock()
	}
	return ctx.Err() == nil
}

// Submit queues a command of at most size bytes and does not wait for its result. encode appends the command to a
// proposal; it runs before Submit returns. Submit blocks while the queue is full.
func (c *Coalescer) Submit(ctx context.Context, term uint64, size int, encode func(dst []byte) []byte) error {
	_, _, err := c.enqueue(ctx, term, size, encode, false)
	return err
}

// Call is like Submit, but waits for the result. If ctx ends first, the outcome is unknown.
func (c *Coalescer) Call(ctx context.Context, term uint64, size int, encode func(dst []byte) []byte) (Result, error) {
	t, direct, err := c.enqueue(ctx, term, size, encode, true)
	if err != nil {
		return Result{}, err
	}
	if direct {
		c.proposeOwn(ctx, t.batch)
	}
	return t.wait(ctx)
}

// proposeOwn proposes a batch that has only the caller's command. So, unlike for a shared batch, the caller's ctx may
// cancel the proposal.
func (c *Coalescer) proposeOwn(ctx context.Context, b *batch) {
	defer c.direct.Done()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(c.life, cancel)()
	c.propose(ctx, b)
}

// enqueue adds a command to a batch. If direct is true, the batch has been taken from the queue and the caller has to
// propose it. This only happens if mayPropose is true.
func (c *Coalescer) enqueue(
	ctx context.Context, term uint64, size int, encode func(dst []byte) []byte, mayPropose bool,
) (t ticket, direct bool, err error) {
	if size > maxCommandBytes {
		return ticket{}, false, fault.New(fault.TooLarge, "batch_too_large",
			"a write of %d bytes is over the limit of %d", size, maxCommandBytes)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	waits := c.isFull(size) || c.waiting > 0 && size > smallBytes
	if waits && !c.awaitRoom(ctx, size) {
		return ticket{}, false, fault.New(fault.Unavailable, raftfault.CodeNoQuorum,
			"the shard cannot accept writes right now: %v", context.Cause(ctx))
	}
	if waits && arrival.Abandoned(ctx) {
		return ticket{}, false, raftfault.Abandoned()
	}
	if c.closed {
		return ticket{}, false, raftfault.ShuttingDown()
	}
	b := c.batchFor(term, size)
	before := len(b.buf)
	b.buf = encode(b.buf)
	c.queued += len(b.buf) - before
	b.count++
	t = ticket{batch: b, place: b.count - 1}
	alone := !c.hold.on && c.inFlight == 0 && c.expected == 0 && len(c.queue) == 1 && b.count == 1
	if alone {
		c.expectBurst(ctx)
	}
	if mayPropose && alone && c.expected == 0 && c.life != nil && c.life.Err() == nil {
		c.direct.Add(1)
		c.dequeue()
		return t, true, nil
	}
	c.wakeWorker()
	return t, false, nil
}

// blocked reports whether no batch can be proposed now, whatever its size. The caller holds mu.
func (c *Coalescer) blocked() bool {
	return len(c.queue) == 0 || c.hold.on || c.ordering != nil || c.inFlight > 0 && c.drain.blocks()
}

// ready reports whether a worker should propose the first batch now. The caller holds mu.
func (c *Coalescer) ready() bool {
	if c.blocked() {
		return false
	}
	first := c.queue[0]
	return c.inFlight == 0 && first.count >= c.expected || len(c.queue) > 1 || len(first.buf) >= pipelinedBytes
}

// wakeWorker wakes a worker if a batch is ready, and schedules an overlapping proposal. The caller holds mu.
func (c *Coalescer) wakeWorker() {
	if !c.woken && c.ready() {
		c.woken = true
		c.wake.Signal()
	}
	c.scheduleOverlap()
}

// batchFor returns the batch for a command of this term and size, a new one if necessary. The caller holds mu.
func (c *Coalescer) batchFor(term uint64, size int) *batch {
	if n := len(c.queue); n > 0 && c.queue[n-1].term == term && len(c.queue[n-1].buf)+size <= maxBytes {
		return c.queue[n-1]
	}
	c.created.Add(1)
	b := &batch{term: term, done: make(chan struct{}), queuedAt: time.Now()}
	if n := len(c.spare); n > 0 {
		b.buf, c.spare = c.spare[n-1], c.spare[:n-1]
	}
	b.buf = proposal.Begin(b.buf[:0])
	c.queue = append(c.queue, b)
	return b
}

// NextBatch returns the number of the batch to which a command would be added now, unless the command is too large for
// that batch.
func (c *Coalescer) NextBatch() uint32 {
	created := c.created.Load()
	if created == c.taken.Load() {
		return created + 1
	}
	return created
}

// QueuedBytes returns the size of the queue.
func (c *Coalescer) QueuedBytes() int64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	return int64(c.queued)
}

// MemoryBytes returns the memory of the queue and of the buffers that are kept for reuse.
func (c *Coalescer) MemoryBytes() int64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	return int64(c.queued) + c.spareBytes()
}

// spareBytes returns the memory of c.spare. The caller holds mu.
func (c *Coalescer) spareBytes() (bytes int64) {
	for _, buf := range c.spare {
		bytes += int64(cap(buf))
	}
	return bytes
}

// wait waits for the result of the command.
func (t ticket) wait(ctx context.Context) (Result, error) {
	b := t.batch
	select {
	case <-b.done:
	case <-ctx.Done():
		return Result{}, raftfault.UnknownOutcome(context.Cause(ctx))
	}
	if b.err != nil {
		return Result{}, b.err
	}
	code, body, _, err := proposal.ReadAnswer(b.answers[t.place])
	return Result{Code: code, Body: body, Outcome: Outcome{
		Index:    b.index,
		QueueUs:  max(0, b.sentAt.Sub(b.queuedAt).Microseconds()),
		CommitUs: b.endedAt.Sub(b.sentAt).Microseconds(),
	}}, err
}

// Run proposes batches until ctx ends, with depth workers. Then it fails the commands that are still queued.
func (c *Coalescer) Run(ctx context.Context, depth int) {
	c.mu.Lock()
	c.life = ctx
	c.mu.Unlock()
	var workers sync.WaitGroup
	for range depth {
		workers.Go(func() {
			for b := c.take(ctx); b != nil; b = c.take(ctx) {
				c.propose(ctx, b)
			}
		})
	}
	<-ctx.Done()
	c.mu.Lock()
	c.closed = true
	abandoned := c.queue
	c.queue, c.queued, c.spare = nil, 0, nil
	c.wakeSubmitters()
	c.wake.Broadcast()
	c.mu.Unlock()
	for _, b := range abandoned {
		b.err = raftfault.ShuttingDown()
		close(b.done)
	}
	c.direct.Wait()
	workers.Wait()
}

// wakeSubmitters wakes the callers that wait for space in the queue. The caller holds mu.
func (c *Coalescer) wakeSubmitters() {
	close(c.dequeued)
	c.dequeued = make(chan struct{})
}

// propose proposes a batch that was taken from the queue, and wakes the callers that wait for its results.
func (c *Coalescer) propose(ctx context.Context, b *batch) {
	proposal.SetTime(b.buf, c.now())
	b.sentAt = time.Now()
	var answers []byte
	b.index, answers, b.err = c.target.Propose(ctx, b.term, b.buf, func() { c.ordered(b) })
	b.endedAt = time.Now()
	if b.err == nil {
		b.answers, b.err = proposal.SplitAnswers(answers, b.count)
	}
	// The order matters: a caller that is woken first may submit its next command before finish, which would then
	// count that client twice and make the next batch wait for a command that never comes.
	c.finish(b)
	close(b.done)
}

// take waits for a batch, removes it from the queue and returns it. It returns nil once ctx has ended.
func (c *Coalescer) take(ctx context.Context) *batch {
	c.mu.Lock()
	defer c.mu.Unlock()
	for c.woken = false; !c.ready() && !c.closed; c.woken = false {
		c.wake.Wait()
	}
	if c.closed || ctx.Err() != nil {
		return nil
	}
	return c.dequeue()
}

// ordered lets the next batch be proposed.
func (c *Coalescer) ordered(b *batch) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.ordering == b {
		c.ordering = nil
		c.recycle(b)
		c.wakeWorker()
	}
}

// dequeue removes the first batch from the queue. The caller holds mu.
func (c *Coalescer) dequeue() *batch {
	b := c.queue[0]
	b.waited, c.expected = c.expected > 0 && !c.inBurst, 0
	c.queue = append(c.queue[:0], c.queue[1:]...)
	c.taken.Add(1)
	c.drain.note(len(b.buf), c.limit)
	c.overlap.pacer.start(c.inFlight)
	c.inFlight, c.ordering = c.inFlight+1, b
	c.queued -= len(b.buf) - proposal.HeaderBytes
	c.wakeSubmitters()
	return b
}

// finish does the bookkeeping after a proposal has ended.
func (c *Coalescer) finish(b *batch) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.inFlight--
	if c.ordering == b {
		c.ordering = nil
		c.recycle(b)
	}
	c.overlap.bytes -= b.overlapBytes
	if b.err == nil {
		c.overlap.pacer.succeed(b.sentAt, b.endedAt)
	}
	c.noteIdle()
	c.expectClients(b)
	c.wakeWorker()
}

// recycle takes the buffer of a batch that raft has copied or refused. The caller holds mu.
func (c *Coalescer) recycle(b *batch) {
	const spares = 8
	kept := c.spareBytes()
	if cap(b.buf) <= 2*maxBytes && len(c.spare) < spares && !c.closed && (kept < maxBytes || kept < c.limit()/4) {
		c.spare = append(c.spare, b.buf)
	}
	b.buf = nil
}
