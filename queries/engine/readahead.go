package engine

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"

	"leat/internal/fault"
	"leat/internal/tick"
	"leat/log/bus"
	"leat/operators"
	"leat/operators/joins"
	"leat/queries/engine/internal/input"
	"leat/queries/plan"
)

// While a partition has a backlog, idle workers read its next batches and prepare them, see front. The job takes the
// batches in log order, and its scheduler still decides which partition comes next. Reading ahead therefore changes
// neither the results nor their order. A record is read twice only if the job has to free its buffers.

// aheadState is the part of state.Keyed that limits reading ahead.
type aheadState interface {
	RowsOfWideState() int
	IsOnDisk() bool
}

// readAhead manages the partitions of a job that are being read ahead.
type readAhead struct {
	flow   *flow
	state  aheadState // only the job's goroutine calls it
	ctx    context.Context
	cancel context.CancelFunc
	// admitted is true while the budget counts the job as reading ahead. Only the job's goroutine uses it.
	admitted   bool
	smallLease bool // the memory lease has room for only a few batches

	mu        sync.Mutex    // guards the fields below, and those of each aheadQueue
	changed   sync.Cond     // signaled when a read has ended
	active    []*aheadQueue // only the job changes it, so the job may read it without mu
	queued    int           // number of batches in all queues
	lowMemory bool          // memory is short, so few batches are read ahead
	free      []*front
	buffers   [][]byte // free read buffers
}

// aheadQueue holds the batches (fronts) that have been read ahead from one partition.
type aheadQueue struct {
	gaps   bus.Gaps // final for all records that reader can return
	of     *readAhead
	source int
	input  int // index in Plan.Sources
	from   *plan.Source
	rows   int          // maximum number of records in a batch
	fanOut atomic.Int64 // copy of lane.fanOut for the workers

	reader  *input.Prefetcher // positioned after the last batch; owned by the worker that has set reading
	current *readBuffer       // the buffer that reader is using
	reading bool
	ended   bool       // no more batches will be queued
	queue   []*front   // in log order
	rule    timeRule   // watermark settings for the next batch
	last    *timeRelay // delivers the event time after the last queued batch
}

// readBuffer is the buffer of one read. It can be reused when refs is 0.
type readBuffer struct {
	buf  []byte
	refs int
}

const (
	minFronts          = 24 // roughly the number of batches that are prepared while an epoch is committed
	frontsPerWorker    = 3
	frontsPerPartition = 2
	maxAheadPartitions = 64 // with more, they are processed in parallel instead, see workers.run
	// maxAheadMirrored replaces maxAheadPartitions for mirrors. Their frames are as large as a Kafka fetch, and each
	// queued batch keeps one frame in memory.
	maxAheadMirrored = 16
	// frontBytes estimates the memory of a read-ahead batch, including its records and its output.
	frontBytes = 1 << 20
	// retryAfterRows is for how many rows read-ahead is disabled in a partition after a prepared batch proved unusable.
	retryAfterRows = 64 << 10
)

func newReadAhead(ctx context.Context, of *flow, state aheadState) *readAhead {
	s := &readAhead{flow: of, state: state}
	s.changed.L = &s.mu
	s.ctx, s.cancel = context.WithCancel(ctx)
	return s
}

// start begins to read ahead in the partitions with a large backlog. Once any partition is read ahead, a smaller
// backlog is enough for the others, because the job then processes one partition at a time.
func (s *readAhead) start() {
	if s.flow.crew.Len() == 1 || s.hasTooManyPartitions() {
		return
	}
	if slices.ContainsFunc(s.flow.temporal, (*joins.Join).DropsLate) { // the copies of the joins would keep these rows
		return
	}
	if lowMemory := s.smallLease || s.state.IsOnDisk(); lowMemory || s.lowMemory {
		s.setLowMemory(lowMemory)
	}
	for source, r := range s.flow.lanes {
		if r.IsCrowded() { // the processors are busy anyway, and the job would run away from those it could share with
			if r.ahead != nil {
				r.ahead.end()
			}
			continue
		}
		least := max(1, s.flow.options.Backlog/max(1, r.fanOut))
		if len(s.active) > 0 {
			least = max(1, least/8)
		}
		// Skip readers that use a feed: the remaining records of their shared chunk would be read twice.
		if r.ahead == nil && r.Backlog() >= least && r.Next >= r.noAheadUntil && r.maxRecords == 0 &&
			r.Unreadable == nil && !r.UsesFeed() && (r.fanOut > 0 || !s.flow.plan.Unnests) && s.admit() {
			s.add(source, r)
		}
	}
}

func (s *readAhead) hasTooManyPartitions() bool {
	readers := s.flow.lanes
	isMirrored := func(r *lane) bool { return r.Source.Mirrored() }
	return len(readers) > maxAheadPartitions || len(readers) > maxAheadMirrored && slices.ContainsFunc(readers, isMirrored)
}

func (s *readAhead) setLowMemory(lowMemory bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.lowMemory = lowMemory
	if lowMemory {
		n := min(len(s.free), max(0, s.room()-s.queued))
		s.free = slices.Delete(s.free, n, len(s.free))
		s.buffers = slices.Delete(s.buffers, min(len(s.buffers), s.room()), len(s.buffers))
	}
}

// room returns how many read-ahead batches may be queued. The caller holds mu.
func (s *readAhead) room() int { return s.roomFor(len(s.active), s.lowMemory) }

func (s *readAhead) roomFor(partitions int, lowMemory bool) int {
	if lowMemory {
		return max(s.flow.crew.Len(), partitions) + 1
	}
	return max(minFronts, frontsPerWorker*s.flow.crew.Len(), frontsPerPartition*partitions)
}

// admit reports whether the job may read ahead, and adds the memory for the batches to its lease. At most as many jobs
// of a node read ahead as a job has workers. That keeps the processors busy, and further batches would only take
// memory.
func (s *readAhead) admit() bool {
	if s.admitted || !s.flow.account.AdmitReadAhead(s.flow.crew.Len()) {
		return s.admitted
	}
	reserve := func(lowMemory bool) bool {
		return s.flow.lease.TryGrow(int64(s.roomFor(len(s.flow.lanes), lowMemory)) * frontBytes)
	}
	s.admitted, s.smallLease = true, !reserve(false)
	if s.smallLease && !reserve(true) {
		s.leave()
	}
	s.setLowMemory(s.smallLease || s.state.IsOnDisk())
	return s.admitted
}

// leave lets another job read ahead. This job still finishes the partitions that it has started.
func (s *readAhead) leave() {
	if s.admitted {
		s.flow.account.EndReadAhead()
		s.admitted = false
	}
}

func (s *readAhead) add(source int, r *lane) {
	gaps, err := r.GapsBefore(s.flow.topics, r.End)
	if err != nil { // the job reads the partition itself, and reports the error if it recurs
		return
	}
	times, reader := s.flow.sources.Times[source], r.Prefetch()
	a := &aheadQueue{
		of: s, source: source, input: r.Input, rows: min(s.flow.options.BatchRows, max(1, s.state.RowsOfWideState()/2)),
		rule: s.flow.timeRule(source), last: timeRelayOf(times.Progress(source)), gaps: gaps,
		from: r.Source, reader: reader, current: &readBuffer{buf: reader.Buffer(), refs: 1},
	}
	a.fanOut.Store(int64(r.fanOut))
	r.ahead = a
	s.mu.Lock()
	s.active = append(s.active, a)
	s.mu.Unlock()
	s.flow.crew.SetHurry(true)
	s.flow.crew.Wake()
}

// work reads and prepares one batch. It returns false if there is nothing to read, or no room in the queues. Idle
// workers call it.
func (s *readAhead) work() bool { return s.workOn(nil) }

// fillLevel implements crew.Config.FillLevel. It rises from 0 when the queues are half full to 1 when they are full.
func (s *readAhead) fillLevel() float64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	return min(1, max(0, 2*float64(s.queued)/float64(s.room())-1))
}

// workOn is like work, but prefers the given partition if no other has a shorter queue.
func (s *readAhead) workOn(wanted *aheadQueue) bool {
	a, f := s.claim(wanted)
	if a == nil {
		return false
	}
	f = s.read(a, f)
	s.enqueue(a, f)
	s.flow.crew.Wake()
	if f != nil {
		f.prepare(s.ctx, s.flow, a)
	}
	return true
}

// claim reserves the partition with the shortest queue for the caller to read. best is nil if no partition can be read.
// f is a front to reuse, or nil if none is free.
func (s *readAhead) claim(wanted *aheadQueue) (best *aheadQueue, f *front) {
	s.mu.Lock()
	defer s.mu.Unlock()
	room := s.room()
	for _, a := range s.active {
		switch {
		case a.reading || a.ended || s.queued >= room && len(a.queue) > 0:
		case best == nil, len(a.queue) < len(best.queue), a == wanted && len(a.queue) == len(best.queue):
			best = a
		}
	}
	if best == nil {
		return nil, nil
	}
	best.reading = true
	if len(s.free) > 0 {
		last := len(s.free) - 1
		f, s.free = s.free[last], s.free[:last]
	}
	s.queued++
	return best, f
}

// read fills f with the next records of a partition, and creates a front if f is nil. It returns nil at the end, and
// after an error or a panic. The job then reads the partition itself, and reports the failure if it recurs.
func (s *readAhead) read(a *aheadQueue, f *front) *front {
	o := s.flow.options
	defer func() { fault.LogPanic(o.Logger, "reading ahead", recover()) }()
	if f == nil {
		if f = s.newFront(); f == nil {
			return nil
		}
	}
	newBuffer := func() []byte { return s.nextBuffer(a) }
	ok := a.reader.Read(&f.Batch, s.flow.topics, o.ReadBytes, a.batchRows(), o.BatchBytes, newBuffer)
	a.current.buf = a.reader.Buffer()
	if !ok {
		return nil
	}
	return f
}

// batchRows returns the maximum number of records to read ahead in one batch. The rows that unnest expands them to have
// to fit in one batch too, even if their arrays are twice as long as recent ones.
func (a *aheadQueue) batchRows() int {
	return min(a.rows, max(1, operators.MaxElements/2/max(1, int(a.fanOut.Load()))))
}

// newFront returns an empty front with a new copy of the graph, or nil if the plan cannot be built.
func (s *readAhead) newFront() *front {
	built, err := s.flow.plan.Build(s.flow.sources.Partitions, s.flow.values, nil)
	if err != nil {
		return nil
	}
	built.Graph.StopAt(s.ctx.Done())
	f := &front{
		graph: s.flow.graph.NewFront(built.Graph), eventTimes: built.Times,
		output: s.flow.newOutputBuffer(built.Graph), decoders: make([]frontDecoder, len(s.flow.plan.Sources)),
	}
	for _, times := range built.Times {
		times.SetRelay(f)
	}
	return f
}

// nextBuffer returns a buffer that no batch uses, for the next read of a partition.
func (s *readAhead) nextBuffer(a *aheadQueue) []byte {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.release(a.current)
	a.current = &readBuffer{refs: 1}
	if last := len(s.buffers) - 1; last >= 0 {
		a.current.buf, s.buffers = s.buffers[last], s.buffers[:last]
	}
	return a.current.buf
}

func (s *readAhead) release(m *readBuffer) {
	if m.refs--; m.refs == 0 && m.buf != nil {
		s.buffers = append(s.buffers, m.buf)
	}
}

// enqueue appends f to queue a, and lets the next worker read that partition. If f is nil, the partition is not read
// ahead any further.
func (s *readAhead) enqueue(a *aheadQueue, f *front) {
	s.mu.Lock()
	defer s.mu.Unlock()
	defer s.changed.Broadcast()
	a.reading = false
	if f == nil {
		a.ended = true
		s.queued--
		return
	}
	a.current.refs++
	f.memory, f.source, f.rule, f.prepared = a.current, a.source, a.rule, make(chan struct{})
	f.taken, f.timed, f.usable, f.misfits = 0, false, false, f.misfits[:0]
	f.before, f.after = a.last, newTimeRelay()
	a.queue, a.last, a.ended = append(a.queue, f), f.after, a.ended || a.reader.Finished()
}

// head returns the first read-ahead batch of the partition once it is prepared, or nil if the partition is no longer
// read ahead. While it waits, the calling goroutine helps to prepare batches.
func (r *lane) head() *front {
	for a := r.ahead; a != nil; {
		switch f, ended := a.first(); {
		case f != nil:
			a.of.help(f.prepared)
			<-f.prepared
			return f
		case ended:
			a.of.remove(r)
			return nil
		case !a.of.workOn(a):
			a.awaitRead()
		}
	}
	return nil
}

// first returns the first batch in the queue, or nil. ended reports whether the queue will get no more batches.
func (a *aheadQueue) first() (f *front, ended bool) {
	a.of.mu.Lock()
	defer a.of.mu.Unlock()
	if len(a.queue) > 0 {
		f = a.queue[0]
	}
	return f, a.ended && !a.reading
}

// awaitRead waits until the queue has a batch, or no worker is reading the partition.
func (a *aheadQueue) awaitRead() {
	a.of.mu.Lock()
	defer a.of.mu.Unlock()
	for a.reading && len(a.queue) == 0 {
		a.of.changed.Wait()
	}
}

// help prepares batches until done is closed, or there is no room for more.
func (s *readAhead) help(done <-chan struct{}) {
	for len(s.active) > 0 {
		if tick.IsClosed(done) {
			return
		}
		if !s.work() {
			return
		}
	}
}

// consumeFront marks the given number of records in the first queued batch as processed. It frees the batch once all
// its records are processed.
func (r *lane) consumeFront(records int) {
	a, s := r.ahead, r.ahead.of
	a.fanOut.Store(int64(r.fanOut))
	s.mu.Lock()
	f := a.queue[0]
	if f.taken += records; f.taken == len(f.Values) {
		s.release(f.memory)
		a.queue, s.free, s.queued = slices.Delete(a.queue, 0, 1), append(s.free, f), s.queued-1
	}
	a.rule = s.flow.timeRule(a.source)
	over := len(a.queue) == 0 && a.ended && !a.reading
	s.mu.Unlock()
	if over {
		s.remove(r)
	} else {
		s.flow.crew.Wake()
	}
}

// end stops reading the partition ahead, and waits for a read in progress. The queued batches remain.
func (a *aheadQueue) end() {
	a.of.mu.Lock()
	defer a.of.mu.Unlock()
	for a.ended = true; a.reading; {
		a.of.changed.Wait()
	}
}

// remove ends read-ahead for r, whose queued batches must all have been processed. Its reader then takes over again.
func (s *readAhead) remove(r *lane) {
	s.mu.Lock()
	defer s.mu.Unlock()
	a := r.ahead
	s.active = slices.DeleteFunc(s.active, func(other *aheadQueue) bool { return other == a })
	r.Resume(a.reader)
	r.ahead = nil
}

// shrink frees the memory that is not in use. It is called before the job waits.
func (s *readAhead) shrink() {
	s.leave()
	s.mu.Lock()
	defer s.mu.Unlock()
	s.free, s.buffers = nil, nil
}

// queuedBytes estimates the memory of the read-ahead batches that the job has yet to process.
func (s *readAhead) queuedBytes() int64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	return int64(s.queued) * frontBytes
}

// discard drops all read-ahead batches. The readers continue after the last record that the job has processed.
func (s *readAhead) discard() {
	for _, a := range s.active {
		a.end()
	}
	for _, a := range s.active {
		for _, f := range a.queue {
			<-f.prepared
		}
		s.flow.lanes[a.source].ahead = nil
	}
	s.mu.Lock()
	s.active, s.queued = nil, 0
	s.mu.Unlock()
	s.flow.crew.SetHurry(false)
	s.shrink()
}

// stop returns when no worker reads or prepares a batch. The readers must not be used after that.
func (s *readAhead) stop() {
	s.cancel()
	for _, a := range s.active {
		a.end()
	}
	s.flow.crew.Wait()
	s.leave()
}
