package engine

import (
	"cmp"
	"slices"
	"time"

	"leat/dataflow"
	"leat/log"
)

// borrower lets another node take part in a pool. Again and again it takes some sources away from the workers, has the
// node process their next records, and returns the sources together with portions. The rows of a source are still
// judged in the order of the log, so the same ones are late.
//
// The node stores nothing, and only the job commits. If a task fails, the sources come back where they were.
type borrower struct {
	node  string
	keeps []bool // by source: the node keeps the partition
	here  []bool // by source: this node keeps it
	nodes int    // that take part, with this one
	last  []int  // the sources of the last task
}

// borrowPause is the time after a failed task in which a node gets no other one.
const borrowPause = time.Second

// borrowers returns one for each node that can be of use.
func (j *Job) borrowers() (all []*borrower) {
	if j.peers == nil {
		return nil
	}
	readers := j.sources.readers
	here := make([]bool, len(readers))
	for source, r := range readers {
		var others []string
		if others, here[source] = j.peers.Keepers(r.topic, r.partition); here[source] && len(readers) == 1 {
			return nil
		}
		for _, node := range others {
			at := slices.IndexFunc(all, func(b *borrower) bool { return b.node == node })
			if at < 0 {
				at, all = len(all), append(all, &borrower{node: node, keeps: make([]bool, len(readers)), here: here})
			}
			all[at].keeps[source] = true
		}
	}
	for _, b := range all {
		b.nodes = len(all) + 1
	}
	return all
}

// loan is a source that a borrower has.
type loan struct {
	source  int
	next    log.Offset
	before  chan dataflow.Time // provides highest
	highest dataflow.Time      // event time before next
}

// start gives tasks to the node until the pool ends. The first one has its sources when start returns.
func (b *borrower) start(p *pool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	loans := b.borrow(p)
	p.running.Go(func() {
		for loans = b.await(p, loans); loans != nil; loans = b.await(p, nil) {
			result := b.compute(p, loans)
			if result == nil {
				p.lost.Store(true)
			}
			if p.giveBack(loans, result); result != nil {
				continue
			}
			select {
			case <-p.ctx.Done():
				return
			case <-p.job.clock.After(borrowPause):
			}
		}
	})
}

// await returns loans or, if there are none, waits until borrow succeeds. It returns nil if the pool ends first.
func (b *borrower) await(p *pool, loans []loan) []loan {
	p.mu.Lock()
	defer p.mu.Unlock()
	for loans == nil && !p.ended {
		if loans = b.borrow(p); loans == nil {
			p.changed.Wait()
		}
	}
	return loans
}

// borrow takes sources for a task. It returns nil if there are none, or no room for a portion. The caller holds p.mu.
func (b *borrower) borrow(p *pool) (loans []loan) {
	chosen := b.choose(p)
	if len(chosen) == 0 || p.remote >= p.room*(b.nodes-1) {
		return nil
	}
	for _, source := range chosen {
		r := p.readers[source]
		loans = append(loans, loan{source: source, next: r.next, before: r.highest})
		r.lent, r.highest, r.cursor = true, nil, log.Cursor{}
	}
	p.closePortion() // a portion must not contain both borrowed and returned sources
	b.last = chosen
	p.loans++
	return loans
}

// choose returns the sources for the node's next task, or none if their backlog is small. It prefers those that are
// behind in event time. Sources of the last task come last if this node keeps them: so they alternate between the
// nodes, and a slow node holds back no watermark for long. The workers are left one source that they can read here.
func (b *borrower) choose(p *pool) (chosen []int) {
	open, local := 0, 0
	for source, r := range p.readers {
		if r.finished() {
			continue
		}
		open++
		if !r.lent && b.here[source] {
			local++
		}
		if !r.lent && b.keeps[source] {
			chosen = append(chosen, source)
		}
	}
	turn := func(source int) int {
		if b.here[source] && slices.Contains(b.last, source) {
			return 1
		}
		return 0
	}
	reached := make([]int64, len(p.readers)) // a copy, because the workers change these
	for _, source := range chosen {
		reached[source] = p.readers[source].moved.highest.Load()
	}
	slices.SortStableFunc(chosen, func(x, y int) int {
		return cmp.Or(turn(x)-turn(y), cmp.Compare(reached[x], reached[y]))
	})
	left, records := (open+b.nodes-1)/b.nodes, 0
	chosen = slices.DeleteFunc(chosen, func(source int) bool {
		if left == 0 || b.here[source] && local == 1 {
			return true
		}
		if left--; b.here[source] {
			local--
		}
		records += int(p.readers[source].stop - p.readers[source].next)
		return false
	})
	if records < p.job.options.Backlog {
		return nil
	}
	return chosen
}

// compute has the node process records of the sources. It returns nil if that fails for any reason: if the cause is in
// the records, the job gets the same error when it reads them.
func (b *borrower) compute(p *pool, loans []loan) []remotePortion {
	task := p.topic
	task.Partitions = slices.Repeat([]PartitionProgress{{Stop: new(log.Offset(0))}}, len(p.readers))
	for i := range loans {
		l := &loans[i]
		select {
		case l.highest = <-l.before: // a worker may still have the batch before
		case <-p.ctx.Done():
			return nil
		}
		task.Partitions[l.source] = PartitionProgress{
			Offset: l.next, Stop: new(p.readers[l.source].stop), Highest: new(int64(l.highest)),
			Idle: &IdleMarker{Watermark: p.readers[l.source].mark},
		}
	}
	result, err := computeAt(p.ctx, p.job.peers, b.node, &task)
	if err != nil { // not a warning: a node also refuses tasks when it is busy, and the job then computes them itself
		p.job.options.Logger.Debug("another node did not compute a task", "node", b.node, "error", err)
		return nil
	}
	return result
}

// giveBack returns borrowed sources to the workers, with the portions that lie between their old and new
// positions.
func (p *pool) giveBack(loans []loan, result []remotePortion) {
	p.mu.Lock()
	defer p.mu.Unlock()
	defer p.changed.Broadcast()
	p.loans--
	for _, l := range loans {
		p.readers[l.source].lent = false // also if the pool has been stopped, because the job waits for lent sources
	}
	if p.ctx.Err() != nil { // the loans may lack their event times
		p.end()
		return
	}
	p.closePortion()
	for i := range result {
		made := &portion{remote: &result[i], full: true, next: make([]log.Offset, len(p.readers))}
		for k := range loans {
			if l := &loans[k]; made.remote.Next[l.source] > l.next {
				l.next, l.highest = made.remote.Next[l.source], made.remote.Highest[l.source]
				made.extend(l.source, l.next)
			}
		}
		p.portions = append(p.portions, made)
		p.remote++
	}
	for _, l := range loans {
		r := p.readers[l.source]
		r.next, r.highest = l.next, make(chan dataflow.Time, 1)
		r.highest <- l.highest
		r.moved.highest.Store(int64(l.highest))
	}
}
