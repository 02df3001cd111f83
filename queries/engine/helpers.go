package engine

import (
	"context"
	"runtime"
	"slices"
	"time"

	"leat/internal/fault"
	"leat/log"
)

// helpers starts and stops the pool of a job, and merges its results into the job.
type helpers struct {
	job       *Job
	pool      *pool // nil while the job works alone
	rowsAlone int   // rows to process before another pool may start

	until time.Time // when the pool stops reading; zero = never
}

// useful reports whether a pool can process the batches, and there are enough of them.
func (h *helpers) useful() bool {
	j, readers := h.job, h.job.sources.readers
	return !j.once && h.rowsAlone <= 0 && len(readers) <= maxAheadPartitions &&
		len(j.plan.Sources) == 1 && j.plan.Lookups == nil && !j.plan.Unnests && j.graph.Divides() &&
		!h.large() && !h.tooFar() && !j.sources.sequential() &&
		slices.ContainsFunc(readers, func(r *partitionReader) bool { return r.backlog() >= j.options.Backlog }) &&
		!h.shared() && (j.options.Workers > 1 || len(j.borrowers()) > 0)
}

// maxPoolState is the size of a state over which a pool ends. Each portion then has nearly as many groups as rows: its
// partial results take much memory and save little work.
const maxPoolState = 32 << 20

func (h *helpers) large() bool { return h.job.graph.StateBytes() > maxPoolState }

// tooFar reports whether the state is so large that only sources at the watermark may be read, see Job.pick.
func (h *helpers) tooFar() bool {
	return len(h.job.sources.readers) > 1 && h.job.graph.StateBytes() > h.job.options.LeadBytes
}

// shared reports whether other queries need the same records. Then it is better to decode them once for all.
func (h *helpers) shared() bool {
	return slices.ContainsFunc(h.job.sources.readers, func(r *partitionReader) bool {
		return r.feed != nil && r.feed.Shared()
	})
}

// start starts a pool.
func (h *helpers) start(ctx context.Context) {
	h.job.stopReadingAhead()
	for _, r := range h.job.sources.readers {
		r.releaseChunk()
	}
	p, borrowers := newPool(ctx, h.job), h.job.borrowers()
	if len(borrowers) > 0 {
		p.room = maxSharedPortions
	}
	for _, b := range borrowers {
		b.start(p)
	}
	for _, w := range p.workers[1:] {
		p.running.Go(func() {
			for w.next(true) {
				w.process()
				runtime.Gosched() // for the commit of the epoch before
			}
		})
	}
	h.pool = p
}

// take adds the next portion of the pool to the epoch. It returns false if there is none.
func (h *helpers) take(ctx context.Context) (taken bool, err error) {
	if h.pool == nil {
		return false, nil
	}
	p := h.await()
	if p == nil {
		h.end(h.pool.ctx.Err() != nil || h.pool.lost.Load()) // the next pool would lend the same sources at once
		return false, context.Cause(ctx)
	}
	blocks, bytes := p.blocks()
	if p.failed || bytes > maxEpochBytes {
		h.end(true)
		return false, context.Cause(ctx)
	}
	if e := &h.job.epoch; !e.empty() && e.bytes()+bytes > maxEpochBytes {
		if err := h.job.commit(ctx, false); err != nil {
			return false, err
		}
	}
	if err := h.merge(p, blocks); err != nil {
		return false, err
	}
	if h.large() || h.tooFar() || h.shared() {
		h.stop()
	}
	return true, nil
}

// await returns the next portion, nil if there is none. Until it is complete, the job processes batches, too.
func (h *helpers) await() *portion {
	behind := h.job.sources.behind()
	p := h.pool.due(behind, false)
	for p == nil && h.work() {
		p = h.pool.due(behind, false)
	}
	if p == nil {
		p = h.pool.due(behind, true)
	}
	return p
}

// work processes a batch; false if there is none, or no room for it.
func (h *helpers) work() bool {
	self := h.pool.workers[0]
	if !self.next(false) {
		return false
	}
	self.process()
	if !h.until.IsZero() && h.job.clock.Now().After(h.until) {
		h.pool.finish()
	}
	runtime.Gosched()
	return true
}

// merge adds the results of all workers for a portion to the operators and the epoch. blocks are its output.
func (h *helpers) merge(p *portion, blocks []batchBlocks) error {
	j, readers := h.job, h.job.sources.readers
	if r := p.remote; r != nil {
		if err := j.graph.Import(r.State); err != nil { // another job continues from the checkpoint
			return fault.New(fault.Unavailable, "not_ready", "take the results of another node: %w", err)
		}
		output := outputBuffer{rows: r.Rows, steps: newStepWork(len(r.Passed)), atOnce: 1}
		copy(output.steps.passed, r.Passed)
		h.count(&output, r.Misfits)
	}
	for _, of := range p.parts {
		if of == nil {
			continue
		}
		j.graph.Merge(of.graph)
		h.count(&of.output, of.misfits)
		clear(of.blocks)
		of.blocks, of.misfits = of.blocks[:0], of.misfits[:0]
	}
	for i, r := range readers {
		if !p.has(i) {
			continue
		}
		if p.remote != nil {
			j.sources.times[i].SetHighest(i, p.remote.Highest[i])
		}
		r.next = p.next[i]
		r.covered, r.highest = r.next, j.sources.times[i].Highest(i)
		if r.feed != nil {
			r.feed.SetPosition(r.next)
		}
	}
	for i := range blocks {
		of := &blocks[i].blocks
		j.epoch.add([3]*log.Block{&of[0], &of[1], &of[2]})
	}
	h.pool.taken(p)
	return nil
}

// count moves the counters of a worker to the epoch, and notes the warnings of its decoder.
func (h *helpers) count(output *outputBuffer, misfits []string) {
	j := h.job
	j.changes.pending = j.changes.pending || output.rows.Used > 0
	j.epoch.take(output)
	j.sources.readers[0].noteMisfits(misfits)
}

// help processes batches until done is closed or there is no room for more.
func (h *helpers) help(done <-chan struct{}) {
	for h.pool != nil {
		select {
		case <-done:
			return
		default:
		}
		if !h.work() {
			return
		}
	}
}

// end stops the pool. After a failure, the job works alone for a while.
func (h *helpers) end(failed bool) {
	h.stop()
	if failed {
		h.rowsAlone = retryAfterRows
	}
}

// stop stops the pool and waits for its workers. Portions that the job has not taken will be processed again.
func (h *helpers) stop() {
	if h.pool == nil {
		return
	}
	h.pool.stop()
	h.pool.finish()
	h.pool.running.Wait()
	h.pool = nil
}
