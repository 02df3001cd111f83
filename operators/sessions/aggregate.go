// Package sessions aggregates rows in session windows.
package sessions

import (
	"bytes"
	"fmt"
	"slices"

	"leat/codecs"
	"leat/dataflow"
	"leat/operators"
	"leat/operators/aggregates"
	"leat/operators/internal/grouping"
	"leat/operators/internal/sorted"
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
	// Output identifies what later operators make of the grouped rows. If sessions have spilled with another one,
	// OnChanges emits them again.
	Output uint64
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
// The keys are divided among owners, see owner.go. Those that do not fit in memory continue on disk, see spill.go.
type Aggregate struct {
	grouping.Grouper
	gap     int64
	compute *operators.Compute
	hasKeys bool
	sources int
	owners  []*owner        // nil until they get a row
	routes  dataflow.Routes // for Process

	closing  []closedSession // of all owners, by end and key; those before at have been emitted
	at       int
	gone     []grouping.Row // rows to withdraw first, see withdrawStarts
	ownerOf  []uint8        // by row of a chunk
	progress sessionProgress
	// rewriting means that some sessions have not been written since BeginRewrite.
	rewriting bool

	disk disk
}

// sessionProgress has the end and the key of the session that was emitted last.
type sessionProgress struct {
	end     dataflow.Time
	key     []byte
	changed bool // since the last snapshot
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
		compute: operators.NewCompute(c.Computed), sources: max(1, c.Partitions),
		hasKeys: len(c.Keys) > 0, owners: make([]*owner, 1)}
	a.disk.init(c.Output)
	a.disk.values = aggregates.NewSpilledValues(list)
	if a.Changes = c.Changes; a.Changes {
		list.Repeat()
		a.Shown = grouping.NewShown()
	}
	return a, nil
}

// Divide implements dataflow.Divider.
func (a *Aggregate) Divide(w dataflow.Workers) (owners int) {
	if a.hasKeys {
		a.UseWorkers(w)
		a.owners = make([]*owner, w.Len())
		a.disk.divide(w.Len())
	}
	return len(a.owners)
}

// Shares implements dataflow.Sharer.
func (a *Aggregate) Shares() bool { return len(a.owners) == 1 }

// Process implements dataflow.Operator.
func (a *Aggregate) Process(input int, b *dataflow.Batch, out dataflow.Emitter) error {
	return dataflow.ProcessAlone(a, input, b, &a.routes, out)
}

// Route implements dataflow.Receiver.
func (a *Aggregate) Route(_ int, b *dataflow.Batch, r *dataflow.Routes, _ dataflow.Emitter) error {
	if b.Lane() >= a.sources {
		return fmt.Errorf("source %d of %d", b.Lane(), a.sources)
	}
	a.Grouper.Route(a.compute, b, r)
	return nil
}

// Receive implements dataflow.Receiver.
func (a *Aggregate) Receive(owner, _ int, b *dataflow.Batch, r *dataflow.Routes, out dataflow.Emitter) error {
	o := a.owner(owner)
	s, in := o.store(max(b.Lane(), 0)), &o.scratch.Input
	defer o.recount(s, s.totals())
	spilled := a.disk.keys.Part(owner).Len() > 0
	if spilled {
		a.readBackAll(o, s, b, r)
	}
	used, meter := 0, grouping.NewMeter(s.bytes(), s.capacity())
	for i, row := range b.Selected {
		if i%prefetchedRows == 0 {
			s.prefetch(r.Hashes, b.Selected[i:])
		}
		t, hash := b.Times[row], r.Hashes[row]
		key, reason := a.KeyOf(a.compute, in, b, r, row)
		if spilled && reason == "" && len(r.Key(row)) == 0 { // the routes lack a long key
			a.readBack(o, key)
		}
		if t < b.Watermarks[row] && (reason != "" || !s.isWithin(hash, key, t, b.Watermarks[row])) {
			out.Late(b, int(row), t, t.Plus(a.gap))
			continue
		}
		if reason == "" {
			reason = a.EvaluateOperands(in, b, int(row))
		}
		if reason != "" {
			out.Dead(b, int(row), reason)
			continue
		}
		slot := s.take(hash, key, t)
		s.list.Add(s.cells, slot, in.Operands)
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
	in.Release()
	if b.Source >= 0 {
		out.Used(used)
	}
	return meter.Charge(b, s.bytes())
}

// OnWatermark implements dataflow.WatermarkHandler: each call emits at most one batch.
func (a *Aggregate) OnWatermark(w dataflow.Time, out dataflow.Emitter) (done bool, err error) {
	for {
		if a.at == len(a.closing) {
			listed := a.at > 0
			a.tidy()
			if listed && a.disk.hasTimers() { // the job may have to commit and evict
				dataflow.Worked(out)
				return false, nil
			}
			next, more := a.readBackDue(w)
			a.collect(next.t)
			if more {
				a.postponeFrom(next)
			}
			a.withdrawStarts()
			if len(a.closing) == 0 {
				a.tidy()
				more = more || a.moveChangesToMemory() || a.disk.values.Tidy(w)
				if more {
					dataflow.Worked(out)
				}
				return !more, nil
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

// tidy is called when all listed sessions have been emitted. It frees their memory.
func (a *Aggregate) tidy() {
	if len(a.closing) > 0 || len(a.disk.postponed) > 0 {
		a.spillPostponed()
		a.each(len(a.closing)/8, (*owner).tidy) // it usually takes much less than a row for each session
		a.closing, a.at = nil, 0
	}
}

// collect lists the sessions that end at w or before.
func (a *Aggregate) collect(w dataflow.Time) {
	due := 0
	for _, o := range a.owners {
		if o != nil && o.totals().due <= w {
			for _, s := range o.used {
				due += s.timers.dueAt(w) * len(o.used) // each is looked for in all partitions
			}
		}
	}
	if due > 0 {
		a.list(due, func(o *owner) { o.collect(w) })
	}
}

// list lets each owner list about so many sessions together, and sets closing to all of them.
func (a *Aggregate) list(sessions int, collect func(*owner)) {
	a.each(sessions, func(o *owner) {
		collect(o)
		slices.SortFunc(o.closing, func(x, y closedSession) int { return x.compare(&y) })
	})
	var lists [][]closedSession
	for _, o := range a.owners {
		if o != nil && len(o.closing) > 0 {
			lists = append(lists, o.closing)
		}
	}
	a.closing = sorted.Merge(a.Workers(), lists, (*closedSession).compare)
}

// fill fills the next chunk with at most limit rows, and returns the index of the first session after it.
func (a *Aggregate) fill(limit int) (next int) {
	chunk := a.closing[a.at:min(a.at+limit, len(a.closing))]
	if a.Changes { // a result then changes its group, so only the owner may compute it
		a.ownerOf = codecs.Resize(a.ownerOf, len(chunk))
		for row := range chunk {
			a.ownerOf[row] = chunk[row].owner
		}
	}
	return a.at + a.FillChunk(len(chunk), a.ownerOf, func(s *grouping.Scratch, row int) {
		c := &chunk[row]
		s.FillRow(c.key, a.owners[c.owner].partials[c.from:c.to], c.start, c.end)
	})
}

// advance removes the sessions before next, which have been emitted.
func (a *Aggregate) advance(next int) {
	emitted, last := a.closing[a.at:next], &a.closing[next-1]
	a.progress.end, a.progress.changed = last.end, true
	a.progress.key = append(a.progress.key[:0], last.key...)
	if a.disk.values.Space().Len() > 0 {
		for _, c := range emitted {
			a.disk.values.Discard(a.owners[c.owner].partials[c.from:c.to])
		}
	}
	a.each(len(emitted), func(o *owner) {
		for ; o.at < len(o.closing) && o.closing[o.at].compare(last) <= 0; o.at++ {
			o.forget(&o.closing[o.at], a.rewriting)
		}
	})
	a.at = next
}

// covers reports whether a session that ends at p.end or before has been emitted.
func (p *sessionProgress) covers(end dataflow.Time, key []byte) bool {
	return end < p.end || bytes.Compare(key, p.key) <= 0
}

// StateBytes implements dataflow.Stateful.
func (a *Aggregate) StateBytes() int64 { return a.Shown.Bytes() + a.totals().bytes }

// ChangedBytes implements dataflow.Stateful.
func (a *Aggregate) ChangedBytes() int64 { return a.Shown.ChangedBytes() + a.totals().written }

// NextWatermark implements dataflow.Waiter.
func (a *Aggregate) NextWatermark() dataflow.Time {
	next := a.totals().due
	if a.disk.hasTimers() {
		first, _ := a.disk.firstTimer()
		next = min(next, first.t)
	}
	return next
}
