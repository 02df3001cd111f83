package engine

import (
	"context"
	"slices"
	"sync"

	"leat/internal/fault"
	"leat/log"
	"leat/operators"
)

// Other nodes take part in a backlog if the aggregates of the plan give the same result in any order of rows. The job
// lends them whole partitions, and they return portions: the partial results of consecutive records. The rows of a
// partition are still judged in the order of the log, so the same ones are late.
//
// A node computes the next records of its partitions while the job takes their earlier portions. It takes a portion
// only when one of its partitions is behind in event time, because any other would open more windows, whose state would
// have to be saved. The nodes store nothing. If a task fails, the job reads those records itself.

// loans has the partitions that other nodes compute. Only the job uses it.
type loans struct {
	job       *Job
	borrowers []*borrower // nil unless there is a backlog to share
	portions  []*portion  // that the job has not taken; those of a partition are in the order of the log
	results   chan *task  // has room for a task of each borrower
	running   int         // tasks
	ctx       context.Context
	cancel    context.CancelFunc
	tasks     sync.WaitGroup
}

// lending is what a reader knows about its loans.
type lending struct {
	loans    int        // portions and tasks that have records of the partition
	lentFrom log.Offset // where the first of them begins, if there are any
	lentTo   log.Offset // where the last portion ends
	timeTo   *handover  // the progress of event time there
	borrower *borrower  // that has had it last
	inTask   bool
}

// isAway reports whether the next record of the partition is in a portion or a task.
func (r *partitionReader) isAway() bool { return r.loans > 0 && r.next >= r.lentFrom }

// portion is a remotePortion with the offsets at which it begins.
type portion struct {
	*remotePortion
	from map[int]log.Offset // by source, for those of which it has records
}

const (
	// maxSharedState is the size of a state over which nothing is lent. A portion then has nearly as many groups as
	// rows, so it takes much memory and saves little work.
	maxSharedState = 32 << 20
	// portionsPerNode is how many portions may wait before their nodes get no further tasks.
	portionsPerNode = 12
)

// update takes the results of tasks, and gives tasks to the nodes that have none.
func (l *loans) update(ctx context.Context) {
	for l.running > 0 && len(l.results) > 0 {
		l.receive(<-l.results)
	}
	if !l.areUseful() {
		return
	}
	if l.borrowers == nil {
		l.stop()
		l.borrowers = l.job.borrowers()
		l.results = make(chan *task, len(l.borrowers))
		l.ctx, l.cancel = context.WithCancel(ctx)
	}
	for _, b := range l.borrowers {
		if len(l.portions) >= portionsPerNode*len(l.borrowers) || !b.isFree() {
			continue
		}
		if sources := b.choose(l.job); len(sources) > 0 {
			l.lend(b, sources)
		}
	}
}

// areUseful reports whether other nodes can compute portions, and there are enough records for that.
func (l *loans) areUseful() bool {
	j, readers := l.job, l.job.sources.readers
	if j.peers == nil {
		return false
	}
	if !j.hasBacklog() {
		if !l.exist() {
			l.borrowers = nil // the partitions may have other keepers by the next backlog
		}
		return false
	}
	if l.borrowers != nil && len(l.borrowers) == 0 {
		return false
	}
	return !j.once && len(readers) <= maxAheadPartitions && len(j.plan.Sources) == 1 && j.plan.Lookups == nil &&
		!j.plan.Unnests && j.graph.Divides() && j.graph.StateBytes() <= maxSharedState && !j.large() &&
		!slices.ContainsFunc(readers, func(r *partitionReader) bool { return r.guided || r.limit >= 0 || r.isShared() })
}

// exist reports whether a partition is lent.
func (l *loans) exist() bool { return l.running > 0 || len(l.portions) > 0 }

// lend starts a task with the next records of some sources.
func (l *loans) lend(b *borrower, sources []int) {
	j := l.job
	t := &task{by: b, topic: j.store.saved.Sources[0]}
	for _, source := range sources {
		r, times := j.sources.readers[source], j.sources.times[source]
		if r.loans == 0 {
			if r.lentTo, r.timeTo = r.next, handoverOf(times.Progress(source)); r.ahead != nil {
				r.lentTo, r.timeTo = r.ahead.end()
			}
			r.lentFrom = r.lentTo
		}
		r.loans, r.inTask, r.borrower = r.loans+1, true, b
		t.loans = append(t.loans, loan{source: source, from: r.lentTo, before: r.timeTo, mark: times.Mark(source),
			to: r.lentTo + log.Offset(min(r.unlent(), max(1, b.records/len(sources))))})
	}
	b.busy, b.records = true, min(2*b.records, 1<<30)
	l.running++
	ctx, results := l.ctx, l.results
	l.tasks.Go(func() {
		defer func() { results <- t }()
		defer func() { fault.LogPanic(j.options.Logger, "asking another node", recover()) }()
		t.compute(ctx, j)
	})
}

// unlent returns the number of records in the backlog that nobody has begun to read.
func (r *partitionReader) unlent() int {
	if r.loans == 0 {
		return r.backlog()
	}
	return max(0, r.backlog()-int(r.lentTo-r.next))
}

// receive queues the portions of a task that has ended.
func (l *loans) receive(t *task) {
	readers := l.job.sources.readers
	for i := range t.result {
		p := &portion{remotePortion: &t.result[i], from: map[int]log.Offset{}}
		for _, of := range t.loans {
			if r := readers[of.source]; p.Next[of.source] > r.lentTo {
				p.from[of.source], r.loans = r.lentTo, r.loans+1
				r.lentTo, r.timeTo = p.Next[of.source], handoverOf(p.Times[of.source])
			}
		}
		if len(p.from) > 0 {
			l.portions = append(l.portions, p)
		}
	}
	for _, of := range t.loans {
		readers[of.source].loans--
		readers[of.source].inTask = false
	}
	l.running--
	t.by.ended(t, l.job.clock)
}

// follow is called when the job wants the next records of a source. If they are lent, it adds a portion to the epoch or
// waits for one. It returns the source that the job has to read itself, which may be another one of that portion, or
// false if there is none.
func (l *loans) follow(ctx context.Context, source int) (read int, ok bool, err error) {
	readers := l.job.sources.readers
	for readers[source].isAway() {
		at := slices.IndexFunc(l.portions, func(p *portion) bool { _, has := p.from[source]; return has })
		if at < 0 {
			return 0, false, l.await(ctx, readers[source].borrower)
		}
		p, behind := l.portions[at], -1
		for other, r := range readers {
			if from, has := p.from[other]; has && r.next < from {
				behind = other
			}
		}
		if source = behind; behind < 0 {
			l.portions = slices.Delete(l.portions, at, at+1)
			return 0, false, l.take(ctx, p)
		}
	}
	return source, true, nil
}

// await waits for the result of any task, because the job needs that of a borrower.
func (l *loans) await(ctx context.Context, needed *borrower) error {
	clock := l.job.clock
	began := clock.Now()
	select {
	case t := <-l.results:
		needed.awaited += clock.Now().Sub(began)
		l.receive(t)
		return nil
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

// take adds a portion to the operators and the epoch.
func (l *loans) take(ctx context.Context, p *portion) error {
	j := l.job
	output := outputBuffer{results: p.Blocks[0], late: p.Blocks[1], dead: p.Blocks[2], rows: p.Rows,
		steps: newStepWork(len(p.Passed)), atOnce: 1}
	copy(output.steps.passed, p.Passed)
	if !j.epoch.empty() && j.epoch.bytes()+output.bytes() > maxEpochBytes {
		if err := j.commit(ctx, false); err != nil {
			return err
		}
	}
	if err := j.graph.Import(p.State); err != nil { // another job continues from the checkpoint
		return fault.New(fault.Unavailable, "not_ready", "take the results of another node: %w", err)
	}
	j.changes.pending = j.changes.pending || output.rows.Used > 0
	j.epoch.take(&output)
	j.sources.readers[0].noteMisfits(p.Misfits)
	for source := range p.from {
		j.schedule.took(source, int(p.Next[source]-p.from[source])/j.options.BatchRows)
		j.sources.skip(source, p.Next[source], p.Times[source])
	}
	return nil
}

// skip moves a source past the records of a portion.
func (s *sources) skip(source int, next log.Offset, after operators.TimeProgress) {
	r, times := s.readers[source], s.times[source]
	if r.ahead != nil { // it had no fronts when it was lent
		r.ahead.of.remove(r)
	}
	if before := times.Progress(source); after.Misread == 0 {
		after.Misread, after.Days = before.Misread, before.Days
	}
	times.SetProgress(source, after)
	r.next, r.cursor, r.loans = next, log.Cursor{}, r.loans-1
	if s.cover(source); r.feed != nil {
		r.feed.SetPosition(next)
	}
}

// stop ends the tasks and waits for them.
func (l *loans) stop() {
	if l.cancel != nil {
		l.cancel()
		l.tasks.Wait()
	}
}
