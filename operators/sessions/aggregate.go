// Package sessions aggregates rows in session windows.
package sessions

import (
	"bytes"
	"cmp"
	"fmt"
	"slices"

	"leat/codecs"
	"leat/dataflow"
	"leat/operators"
	"leat/operators/aggregates"
	"leat/operators/internal/grouping"
)

// Config configures an Aggregate. Rows of a session are less than the gap apart.
type Config struct {
	GapMs      int64                // 1 to MaxGapMs
	Keys       []int                // columns that form the group key
	Computed   []operators.Computed // those of Keys that are computed here
	Types      []*codecs.Type       // by key, for codecs.Type.Decimals; nil = no decimals
	Aggregates []aggregates.Spec
	Having     dataflow.Expr // condition on the grouped row; nil = every row is emitted
	Partitions int           // number of source partitions, 0 after an exchange
	Changes    bool          // also emit the current rows of open sessions, see OnChanges
	// Strict makes every row late that is older than its watermark, also one within an open session.
	Strict bool
}

// MaxGapMs bounds the gap of sessions, so that an event time plus a gap never overflows.
const MaxGapMs = dataflow.MaxEventTime

// Aggregate aggregates by session windows. A session has the rows of a key, from all source partitions, that are less
// than the gap apart. It begins with the first event time and ends the gap after the last one. When the watermark has
// reached its end, its row is emitted, in the same form as those of windows.Aggregate. The order of the rows is always
// that of (end, canonical key).
//
// Each source partition has partial sessions of its own rows. A row is added to the one that is less
// than the gap away. If there are two of these, they are joined first. Partial sessions of different
// partitions are merged only when the session is emitted, in the order of the partitions and, in a
// partition, of time. So the result depends on the logs of the partitions alone, even for floats.
//
// A row is late if its event time is below the watermark that the row itself carries, unless it lies within a partial
// session of its partition that ends after this watermark: such a row does not change the bounds of any session, so it
// cannot belong to one that has been emitted. Checking only the end of the row's own session, its event time plus the
// gap, would not be enough.
//
// Process may be called for several source partitions at the same time.
type Aggregate struct {
	grouping.Grouper
	gap     int64
	compute *operators.Compute
	strict  bool
	stores  []*store // by source partition

	closing  []closedSession // by end and key; those before at have been emitted
	at       int
	gone     []grouping.Row       // rows to withdraw first, see withdrawStarts
	partials []aggregates.Partial // partials of the sessions in closing
	cursors  []cursor
	progress sessionProgress
	// rewriting means that some sessions have not been written since BeginRewrite.
	rewriting bool
}

// closedSession is a session whose end the watermark has reached, or one that has changed.
type closedSession struct {
	start, end dataflow.Time
	from, to   int // in Aggregate.partials
}

// sessionProgress has the end and the key of the session that was emitted last.
type sessionProgress struct {
	end     dataflow.Time
	key     []byte
	changed bool // since the last snapshot
}

// cursor goes through the sessions of a key in a source partition, from the oldest.
type cursor struct {
	*store
	source     int
	at, newest uint32
}

// New makes an Aggregate without state. It fails if the gap is out of range, or if
// an aggregate has an unknown function or lacks an argument.
func New(c Config) (*Aggregate, error) {
	if c.GapMs < 1 || c.GapMs > MaxGapMs {
		return nil, fmt.Errorf("a session gap of %d ms", c.GapMs)
	}
	list, err := aggregates.Compile(c.Aggregates)
	if err != nil {
		return nil, err
	}
	a := &Aggregate{Grouper: grouping.New(c.Keys, c.Types, list, c.Having), gap: c.GapMs,
		compute: operators.NewCompute(c.Computed), strict: c.Strict}
	if a.Changes = c.Changes; a.Changes {
		list.Repeat()
		a.Shown = grouping.NewShown()
	}
	for source := range max(1, c.Partitions) {
		a.stores = append(a.stores, newStore(source, c.GapMs, list))
	}
	return a, nil
}

// Process implements dataflow.Operator.
func (a *Aggregate) Process(_ int, b *dataflow.Batch, out dataflow.Emitter) error {
	if b.Lane() >= len(a.stores) {
		return fmt.Errorf("source %d of %d", b.Lane(), len(a.stores))
	}
	s := a.stores[max(b.Lane(), 0)]
	a.compute.Widen(b)
	used, meter := 0, grouping.NewMeter(s.bytes(), s.capacity())
	for _, row := range b.Selected {
		t := b.Times[row]
		reason := a.ComputeKey(a.compute, &s.input, b, int(row))
		if t < b.Watermarks[row] && (a.strict || reason != "" || !s.isWithin(s.input.Key, t, b.Watermarks[row])) {
			out.Late(b, int(row), t, t.Plus(a.gap))
			continue
		}
		if reason == "" {
			reason = a.EvaluateOperands(&s.input, b, int(row))
		}
		if reason != "" {
			out.Dead(b, int(row), reason)
			continue
		}
		slot := s.take(s.input.Key, t)
		a.List.Add(s.cells, slot, s.input.Operands)
		s.touch(slot)
		if a.Changes {
			s.cells.Dirty.Add(slot)
		}
		if used++; used%grouping.MeterRows == 0 && meter.Due(s.capacity()) {
			s.settle()
			if err := meter.Charge(b, s.bytes()); err != nil {
				return err
			}
		}
	}
	s.settle()
	s.input.Release()
	if b.Source >= 0 {
		out.Used(used)
	}
	return meter.Charge(b, s.bytes())
}

// OnWatermark implements dataflow.WatermarkHandler: each call emits at most one batch.
func (a *Aggregate) OnWatermark(w dataflow.Time, out dataflow.Emitter) (done bool, err error) {
	for {
		if a.at == len(a.closing) {
			a.tidy()
			if a.collect(w); len(a.closing) == 0 {
				return true, nil
			}
		}
		if stop, err := a.emitChunk(out, true); stop {
			return false, err
		}
	}
}

// emitChunk emits the next chunk of final rows or of changes. stop is true if nothing more may be emitted in this call,
// because a batch has been emitted or the sink is full.
func (a *Aggregate) emitChunk(out dataflow.Emitter, final bool) (stop bool, err error) {
	for limit := grouping.ChunkRows; ; {
		var next int
		withdrawn := len(a.gone) > 0
		if withdrawn {
			a.fillGone(limit)
		} else {
			next = a.fill(limit)
			a.Out.Final = final
		}
		if !final { // a row that fails is reported when its session ends
			a.Dead = a.Dead[:0]
		}
		passed := func() {
			switch {
			case withdrawn:
				a.withdrawn()
			case final:
				a.Note(true)
				a.advance(next)
			default:
				a.Note(false)
				a.at = next
			}
		}
		if len(a.Out.Selected) == 0 && len(a.Dead) == 0 {
			passed()
			return false, nil
		}
		sent, fewer, err := dataflow.TryEmit(out, &a.Out)
		if fewer > 0 {
			limit = fewer
			continue
		}
		if !sent {
			return true, err
		}
		operators.Report(a.Dead, &a.Out, out)
		passed()
		return true, nil
	}
}

// maxSpareClosed is the largest capacity of a list whose memory is reused, in sessions.
const maxSpareClosed = 1 << 14

// tidy is called when all listed sessions have been emitted. It frees their memory.
func (a *Aggregate) tidy() {
	if len(a.closing) == 0 {
		return
	}
	clear(a.partials)
	a.closing, a.partials, a.at = a.closing[:0], a.partials[:0], 0
	if cap(a.closing) > maxSpareClosed || cap(a.partials) > maxSpareClosed {
		a.closing, a.partials = nil, nil
	}
	for _, s := range a.stores {
		s.reset()
		s.shrink()
		s.settle()
	}
}

// collect lists the sessions that end at w or before. Invariant: if a session ends later, its partial session with the
// latest end has a timer. Partial sessions that have ended never change again.
func (a *Aggregate) collect(w dataflow.Time) {
	for _, s := range a.stores {
		for slot, ok := s.nextEnded(w); ok; slot, ok = s.nextEnded(w) {
			if !s.slots[slot].leaving {
				a.seek(s.cells.Hash(slot), s.groupKey(slot))
				if !a.continues(s.end(slot)) {
					a.collectGroup(w)
				}
			}
		}
	}
	a.sort()
	a.withdrawStarts()
}

func (a *Aggregate) sort() {
	slices.SortFunc(a.closing, func(x, y closedSession) int {
		if c := cmp.Compare(x.end, y.end); c != 0 {
			return c
		}
		return bytes.Compare(a.groupKey(x), a.groupKey(y))
	})
}

func (a *Aggregate) groupKey(c closedSession) []byte {
	p := a.partials[c.from]
	return a.stores[p.Order].groupKey(p.Slot)
}

// continues reports whether the key of the cursors has a partial session that goes on past the end of another one. The
// timer of that session then finds the end of both.
func (a *Aggregate) continues(end dataflow.Time) bool {
	return len(a.cursors) > 1 && slices.ContainsFunc(a.cursors, func(c cursor) bool {
		return c.first() < end && c.end(c.before(c.newest, end)) > end
	})
}

// collectGroup lists the sessions at the cursors that end at w or before.
func (a *Aggregate) collectGroup(w dataflow.Time) {
	for c, found := a.nextSession(); found; c, found = a.nextSession() {
		if c.end > w {
			a.discard(c)
			return
		}
		for _, p := range a.partials[c.from:c.to] {
			a.stores[p.Order].slots[p.Slot].leaving = true
		}
		a.closing = append(a.closing, c)
	}
}

// seek sets the cursors to the oldest sessions of a key.
func (a *Aggregate) seek(hash uint64, key []byte) {
	a.cursors = a.cursors[:0]
	for source, s := range a.stores {
		if newest, found := s.find(hash, key); found {
			a.cursors = append(a.cursors, cursor{s, source, s.slots[newest].newer, newest})
		}
	}
}

// nextSession returns the session at the cursors, with its partials, and moves the cursors past it.
func (a *Aggregate) nextSession() (c closedSession, found bool) {
	oldest := a.oldest()
	if oldest < 0 {
		return c, false
	}
	c = closedSession{start: a.cursors[oldest].first(), from: len(a.partials)}
	for c.end = c.start + 1; oldest >= 0 && a.cursors[oldest].first() < c.end; oldest = a.oldest() {
		at := &a.cursors[oldest]
		c.end = max(c.end, at.end(at.at))
		a.partials = append(a.partials, at.cells.Partial(at.at, int32(at.source)))
		a.skip(oldest)
	}
	c.to = len(a.partials)
	slices.SortStableFunc(a.partials[c.from:], func(x, y aggregates.Partial) int { return int(x.Order - y.Order) })
	return c, true
}

// discard removes the partials of session c, which must be the last one listed.
func (a *Aggregate) discard(c closedSession) {
	clear(a.partials[c.from:])
	a.partials = a.partials[:c.from]
}

// oldest returns the cursor whose session begins first; -1 if all are at the end.
func (a *Aggregate) oldest() int {
	best := -1
	for i := range a.cursors {
		for c := &a.cursors[i]; c.store != nil && c.slots[c.at].leaving; {
			a.skip(i)
		}
		if c := &a.cursors[i]; c.store != nil && (best < 0 || c.first() < a.cursors[best].first()) {
			best = i
		}
	}
	return best
}

// skip moves a cursor to the next session.
func (a *Aggregate) skip(i int) {
	if c := &a.cursors[i]; c.at == c.newest {
		c.store = nil
	} else {
		c.at = c.slots[c.at].newer
	}
}

func (c *cursor) first() dataflow.Time { return c.slots[c.at].first }

// fill fills the next chunk with at most limit rows, and returns the index of the first session after it.
func (a *Aggregate) fill(limit int) (next int) {
	a.BeginChunk(limit)
	row, size := 0, 0
	for next = a.at; row < limit && size < grouping.ChunkBytes && next < len(a.closing); row++ {
		c := a.closing[next]
		key := a.groupKey(c)
		size += len(key) + a.FillRow(row, key, a.partials[c.from:c.to], c.start, c.end)
		next++
	}
	a.EndChunk(row)
	return next
}

// advance removes the sessions before next, which have been emitted.
func (a *Aggregate) advance(next int) {
	last := a.closing[next-1]
	a.progress.end, a.progress.changed = last.end, true
	a.progress.key = append(a.progress.key[:0], a.groupKey(last)...)
	for ; a.at < next; a.at++ {
		a.forget(a.closing[a.at])
	}
}

func (a *Aggregate) forget(c closedSession) {
	for _, p := range a.partials[c.from:c.to] {
		if a.rewriting {
			a.stores[p.Order].dropEntry(p.Slot)
		}
		a.stores[p.Order].release(p.Slot)
	}
}

// covers reports whether a session that ends at p.end or before has been emitted.
func (p *sessionProgress) covers(end dataflow.Time, key []byte) bool {
	return end < p.end || bytes.Compare(key, p.key) <= 0
}

// StateBytes implements dataflow.Stateful.
func (a *Aggregate) StateBytes() int64 {
	total := a.Shown.Bytes()
	for _, s := range a.stores {
		total += s.bytes()
	}
	return total
}

// ChangedBytes implements dataflow.Stateful.
func (a *Aggregate) ChangedBytes() int64 {
	total := a.Shown.ChangedBytes()
	for _, s := range a.stores {
		total += s.written
	}
	return total
}
