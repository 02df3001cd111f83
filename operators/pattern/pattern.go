// Package pattern finds sequences of rows with the same key, their absence, and alarms.
//
// Each row may begin an attempt. An attempt is in one step at a time and keeps aggregates instead of rows, so it never
// branches or backtracks. Rows and deadlines are handled in the order of event time, and a deadline comes before the
// rows of its own time. The output therefore depends only on the rows, and not on batches, watermarks or restarts.
//
// The operator has these parts:
//
//	inbox    holds rows until the watermark has passed them
//	matcher  applies rows and deadlines to the attempts of their keys
//	keys     stores the attempts
//	timers   lists the keys by their deadlines
//	outbox   has the matches that the output has not taken yet
//
// Because of the outbox, a refused batch never has to be undone. docs/internals/formats/patterns.md describes the
// stored state.
package pattern

import (
	"leat/dataflow"
	"leat/dataflow/keyed"
	"leat/internal/fault"
	"leat/log/bus"
	"leat/operators/held"
)

// sliceWork is roughly the number of rows and deadlines after which OnWatermark returns, so that the job can commit and
// evict keys.
const sliceWork = 4096

// If the states of the keys are large, a slice does less work: it reads about sliceBytes of them, but at least
// minSliceWork keys.
const (
	sliceBytes   = 2 << 20
	minSliceWork = 16
)

// Pattern is the operator. Its output is a stream in the order of event time.
type Pattern struct {
	config  Config
	inbox   inbox
	matcher *matcher
	outbox  outbox

	corrections []Correction // pending alarm rows from Correct
	fallback    dataflow.Time
}

// New returns a Pattern without state. It fails if a value is not a valid aggregate of fixed size.
func New(c Config) (*Pattern, error) {
	p := &Pattern{config: c}
	p.inbox.init(&p.config)
	p.outbox.config = &p.config
	var err error
	p.matcher, err = newMatcher(&p.config, &p.outbox)
	return p, err
}

// Divide implements dataflow.Divider. The workers only encode and decode the rows that are held back.
func (p *Pattern) Divide(w dataflow.Workers) (owners int) {
	p.inbox.rows.Divide(w)
	return 1
}

// StopAt makes expressions fail soon after done is closed, see dataflow.Graph.StopAt.
func (p *Pattern) StopAt(done <-chan struct{}) { p.matcher.tester.batch.StopAt(done) }

// SetOutages sets the spans of event time in which no rows could be stored, or producers may still repeat their writes.
// An attempt whose deadline is in one lasts until its end. The lists have to be final up to the next watermark.
func (p *Pattern) SetOutages(outages []bus.Gaps) { p.matcher.outages = outages }

// Process implements dataflow.Operator.
func (p *Pattern) Process(_ int, b *dataflow.Batch, out dataflow.Emitter) error {
	return p.inbox.hold(b, out)
}

// OnWatermark implements dataflow.WatermarkHandler: each call emits at most one batch.
func (p *Pattern) OnWatermark(w dataflow.Time, out dataflow.Emitter) (done bool, err error) {
	if p.outbox.isEmpty() && len(p.corrections) > 0 {
		p.addCorrections(w)
	}
	if p.outbox.isEmpty() {
		if done, err = p.advance(w, out); err != nil {
			return false, err
		}
		p.matcher.keys.tidy()
	}
	if p.matcher.hasLost {
		return false, fault.New(fault.Unprocessable, "row_failed", `a key in step %q had more than %d attempts at once, `+
			`and one that was not kept may match: make the "when" of the first step stricter, add a field to "by", or `+
			`shorten "within" or "for"`, p.config.Step, MaxAttempts)
	}
	if p.outbox.isEmpty() {
		return done, nil
	}
	return false, p.outbox.send(out)
}

// advance handles some of the rows before w, and of the deadlines up to w.
func (p *Pattern) advance(w dataflow.Time, out dataflow.Emitter) (done bool, err error) {
	m, most := p.matcher, p.workOfSlice()
	var rows dataflow.Emitter = released{p.inbox.emitter(out), p, most}
	for m.work = 0; m.work < most && !p.outbox.isFull(); {
		// A batch handles all deadlines between its rows, so it must not reach past too many of them.
		limit := m.timers.reach(w)
		if most < sliceWork {
			limit = min(limit, m.timers.firstTime())
		}
		allReleased, err := p.inbox.rows.Release(limit, held.All{}, rows)
		if err != nil {
			return false, err
		}
		if allReleased && m.wake(limit, most) && limit == w {
			return true, nil
		}
		m.work++
		if out.Full() { // of dead letters
			break
		}
	}
	dataflow.Worked(out)
	return false, nil
}

// workOfSlice returns the number of rows and deadlines for the next slice, by the average size of a key's state.
func (p *Pattern) workOfSlice() int {
	keys := &p.matcher.keys
	n, bytes := keys.entries.Len(), keys.entries.Bytes()+keys.parts.Bytes()
	if n <= minSliceWork || bytes <= sliceBytes {
		return sliceWork
	}
	return int(max(minSliceWork, min(sliceWork, sliceBytes*n/bytes)))
}

// released passes the rows that the inbox releases to the matcher.
type released struct {
	inboxEmitter
	pattern *Pattern
	maxRows int
}

// Emit implements dataflow.Emitter. It refuses only a batch with more than maxRows rows.
func (r released) Emit(b *dataflow.Batch) error {
	if b.Rows > r.maxRows {
		return dataflow.ErrFull
	}
	p := r.pattern
	dead := p.matcher.match(b, p.inbox.columnsOf(b))
	for _, d := range dead {
		r.Dead(b, d.Row, d.Reason)
	}
	r.Used(len(b.Selected) - len(dead))
	return nil
}

// NextWatermark implements dataflow.Waiter.
func (p *Pattern) NextWatermark() dataflow.Time {
	next := min(p.inbox.rows.NextWatermark(), p.outbox.firstTime())
	if p.config.emitsAtDeadlines() {
		next = min(next, p.matcher.timers.firstTime())
	}
	return next
}

// Spaces implements dataflow.Keyed.
func (p *Pattern) Spaces() []*keyed.Space {
	m := p.matcher
	return []*keyed.Space{
		&m.keys.entries.Space, &m.keys.parts.Space, &m.timers.blocks.Space, &p.outbox.stored.Space, &p.inbox.header.Space,
	}
}

// Open implements dataflow.Opener.
func (p *Pattern) Open() error {
	p.outbox.open()
	return p.inbox.open()
}

// Flush implements dataflow.Cacher.
func (p *Pattern) Flush() {
	p.matcher.keys.flush()
	p.matcher.timers.flush()
	p.outbox.flush()
	p.inbox.flush()
}

// Release implements dataflow.Cacher.
func (p *Pattern) Release() {
	p.matcher.keys.release()
	p.matcher.timers.release()
}

// Cached implements dataflow.Cacher.
func (p *Pattern) Cached() (memory, unflushed int64) {
	m := p.matcher
	unflushed = m.keys.cachedBytes + m.timers.bytes
	memory = unflushed + m.keys.slotBytes() + p.outbox.bytes
	if p.outbox.changed {
		unflushed += p.outbox.bytes
	}
	return memory, unflushed
}

// StateBytes implements dataflow.Stateful.
func (p *Pattern) StateBytes() int64 { return p.inbox.rows.StateBytes() }

// ChangedBytes implements dataflow.Stateful.
func (p *Pattern) ChangedBytes() int64 { return p.inbox.rows.ChangedBytes() }

// Snapshot implements dataflow.Stateful.
func (p *Pattern) Snapshot(w *dataflow.StateWriter) { p.inbox.rows.Snapshot(w) }

// BeginRewrite implements dataflow.Stateful.
func (p *Pattern) BeginRewrite() { p.inbox.rows.BeginRewrite() }

// Rewrite implements dataflow.Stateful.
func (p *Pattern) Rewrite(w *dataflow.StateWriter) (done bool) { return p.inbox.rows.Rewrite(w) }

// Restore implements dataflow.Stateful and dataflow.Keyed.
func (p *Pattern) Restore(e dataflow.StateEntry) error { return p.inbox.rows.Restore(e) }

// SpillSpaces implements dataflow.Spiller.
func (p *Pattern) SpillSpaces() []*keyed.Space { return p.inbox.rows.SpillSpaces() }

// Spillable implements dataflow.Spiller.
func (p *Pattern) Spillable() (bytes int64, ready bool) { return p.inbox.rows.Spillable() }

// Spill implements dataflow.Spiller.
func (p *Pattern) Spill() { p.inbox.rows.Spill() }
