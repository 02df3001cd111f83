// Package windows aggregates rows in tumbling and hopping windows. Tumbling or Hopping assigns each row to its windows
// and drops late rows. Aggregate follows it in the graph, and emits a row for each group when a window closes.
package windows

import (
	"container/heap"
	"fmt"

	"leat/codecs"
	"leat/dataflow"
	"leat/operators/aggregates"
	"leat/operators/internal/grouping"
	"leat/operators/internal/journal"
)

// Config configures an Aggregate. EveryMs must be positive and SizeMs a multiple of it; this is not checked.
type Config struct {
	SizeMs, EveryMs int64              // windows [k*EveryMs, k*EveryMs+SizeMs); equal for tumbling ones
	Calendar        *dataflow.Calendar // aligns the windows; nil = windows are in event time
	Keys            []int              // columns that form the group key
	Types           []*codecs.Type     // by key, for codecs.Type.Decimals; nil = no decimals
	Aggregates      []aggregates.Spec
	Having          dataflow.Expr // condition on the grouped row; nil = every row is emitted
	Partitions      int           // number of source partitions, 0 after an exchange
	Changes         bool          // also emit the current rows of open windows, see OnChanges
}

// Aggregate keeps a partial result per pane and group key, and emits the windows that the watermark has passed, in
// order of their ends, with the groups of a window in order of their canonical keys. If an aggregate depends on the
// order of rows, each source partition has partials of its own. They are merged in order of partition, and within a
// partition in order of pane. A grouped row has a column per key, one per aggregate, window_start and window_end. If a
// result cannot be represented (an integer overflow), or having fails, the row becomes a dead letter.
//
// A pane has the rows that belong to the same windows. For tumbling windows it is the window. For hopping windows it
// has the rows between two neighbouring window bounds; rows that were late for some of these windows are in a pane of
// their own. Panes are ordered by the last window that they belong to, and then by the first. The result of a window is
// merged from its panes; nothing is ever subtracted from a partial.
//
// All keys and arguments of a row are evaluated before any partial is changed, so a row that becomes a dead letter has
// no effect.
type Aggregate struct {
	grouping.Grouper
	size, every int64
	calendar    *dataflow.Calendar // windows and panes are in its time; nil = event time

	inputs   []grouping.Input // by source partition
	shares   []*share         // by source partition; if shared is set, the first one serves all partitions
	shared   bool             // no aggregate depends on the order of rows
	segments map[pane]*segment
	order    paneHeap   // segments none of whose windows has been emitted
	open     []*segment // segments some of whose windows have been emitted
	progress progress
	closing  *closing
	changed  []*segment // since the last snapshot
	dropped  []pane
	roomy    oversized
	listed   journal.List[segment, *segment] // all segments, for rewrites
	rewrite  rewrite

	emitting   bool                 // changes are being emitted, see OnChanges
	changesEnd dataflow.Time        // end of the window whose changes are being emitted, or of the last closed window
	changing   sweep                // segments with changed groups
	around     sweep                // all segments, for hopping windows
	pending    [][]byte             // keys of its changed groups that are not yet emitted, views
	ranked     []ranked             // reused by sorted
	partials   []aggregates.Partial // reused for closing.partials
}

// pane is identified by the ends of the first and the last window that its rows belong to.
type pane struct{ first, last dataflow.Time }

// panes has the groups of one pane from one source partition, or from all.
type panes struct {
	pane
	*aggregates.Groups
	settled int64 // memory that is included in share.bytes
}

// segment holds the groups of one pane.
type segment struct {
	journal.Link[segment]
	pane
	bySource  []*panes // by share; nil if the share has no rows in the pane
	open      bool     // listed in Aggregate.open
	changed   bool     // listed in Aggregate.changed
	persisted bool     // the state log has entries of it
}

// progress records which results have been emitted.
type progress struct {
	closed  dataflow.Time // windows up to this end have been emitted
	end     dataflow.Time // end of the window that is being emitted
	emitted []byte        // groups of that window up to this key have been emitted; nil = none
	changed bool          // since the last snapshot
}

// New returns an Aggregate without state. It returns an error if an aggregate has an unknown function or lacks
// an argument.
func New(c Config) (*Aggregate, error) {
	list, err := aggregates.Compile(c.Aggregates)
	if err != nil {
		return nil, err
	}
	a := &Aggregate{
		Grouper: grouping.New(c.Keys, c.Types, list, c.Having),
		size:    c.SizeMs, every: c.EveryMs, calendar: c.Calendar,
		segments: map[pane]*segment{}, roomy: oversized{},
		progress: progress{closed: dataflow.MinTime, end: dataflow.MinTime},
	}
	if a.Changes = c.Changes; a.Changes && c.Having != nil {
		a.Shown = grouping.NewShown()
	}
	if a.Changes && a.every == a.size {
		list.Repeat()
	} else if a.Changes {
		list.Overlap(a.size / a.every)
	}
	a.shared = list.InAnyOrder()
	spares := &spares{}
	for range max(1, c.Partitions) {
		a.shares = append(a.shares, &share{panes: map[pane]*panes{}, spares: spares})
		a.inputs = append(a.inputs, grouping.Input{Operands: list.NewOperands()})
	}
	return a, nil
}

// Shares implements dataflow.Sharer.
func (a *Aggregate) Shares() bool { return a.shared && len(a.shares) > 1 }

// Process implements dataflow.Operator.
func (a *Aggregate) Process(_ int, b *dataflow.Batch, out dataflow.Emitter) error {
	if b.Lane() >= len(a.shares) {
		return fmt.Errorf("source %d of %d", b.Lane(), len(a.shares))
	}
	in, s := &a.inputs[max(b.Lane(), 0)], a.shares[0]
	if !a.shared {
		s = a.shares[max(b.Lane(), 0)]
	}
	used, missed, meter := 0, int64(0), grouping.NewMeter(s.bytes, s.bytes)
	columns := a.List.TakesColumns(b)
	for _, row := range b.Selected {
		reason := a.EvaluateKey(in, b, int(row))
		if reason == "" && !columns {
			reason = a.EvaluateOperands(in, b, int(row))
		}
		if reason != "" {
			out.Dead(b, int(row), reason)
			continue
		}
		of, late := a.paneOf(b.Windows[row], b.Times[row])
		p := s.last
		if p == nil || p.pane != of {
			a.addColumns(in, s, b)
			p = a.use(s, of)
		}
		slot := p.Find(codecs.KeyHash(in.Key), in.Key)
		if columns {
			in.Rows, in.Slots = append(in.Rows, row), append(in.Slots, slot)
		} else {
			a.List.Add(p.Groups, slot, in.Operands)
		}
		s.markChanged(p, slot)
		if a.Changes {
			s.markDirty(p, slot)
		}
		missed += late
		if used++; used%grouping.MeterRows == 0 && meter.Due(s.bytes-p.settled+p.Capacity()) {
			a.addColumns(in, s, b)
			a.settle(s)
			if err := meter.Charge(b, s.bytes); err != nil {
				return err
			}
		}
	}
	a.addColumns(in, s, b)
	a.settle(s)
	in.Release()
	if b.Source >= 0 {
		out.Used(used)
		out.LateWindows(missed)
	}
	return meter.Charge(b, s.bytes)
}

// addColumns adds the rows that were collected in in.Rows to the groups of the last used pane.
func (a *Aggregate) addColumns(in *grouping.Input, s *share, b *dataflow.Batch) {
	if len(in.Rows) > 0 {
		a.List.AddColumns(s.last.Groups, in.Slots, b, in.Rows, in.Operands)
		in.Rows, in.Slots = in.Rows[:0], in.Slots[:0]
	}
}

// paneOf returns the pane of a row that belongs to the window from start on and to all later windows that contain t.
// late is the number of earlier windows that contain t, for which the row is late.
func (a *Aggregate) paneOf(start, t dataflow.Time) (of pane, late int64) {
	end := start.Plus(a.size)
	if a.every == a.size {
		return pane{end, end}, 0
	}
	earliest, latest := hoppingWindows(a.calendar.At(t), a.size, a.every)
	return pane{end, latest.Plus(a.size)}, int64(start-earliest) / a.every
}

// bounds returns the start and the end of a window in event time.
func (a *Aggregate) bounds(end dataflow.Time) (from, to dataflow.Time) {
	return a.calendar.Begin(end.Minus(a.size)), a.calendar.Begin(end)
}

// segment returns the segment of a pane, and creates it if necessary.
func (a *Aggregate) segment(of pane) *segment {
	s := a.segments[of]
	if s == nil {
		s = &segment{pane: of, bySource: make([]*panes, len(a.shares))}
		a.segments[of] = s
		a.listed.Add(s, true)
		heap.Push(&a.order, of)
	}
	return s
}

// drop removes a segment.
func (a *Aggregate) drop(s *segment) {
	delete(a.segments, s.pane)
	a.listed.Remove(s)
	for source, p := range s.bySource {
		if p != nil {
			delete(a.roomy, p)
			a.shares[source].drop(p)
		}
	}
	if s.persisted {
		a.dropped = append(a.dropped, s.pane)
	}
	s.bySource = nil // if listed in changed, there is nothing left to write
}

// paneHeap orders panes by their first window.
type paneHeap []pane

func (h paneHeap) Len() int           { return len(h) }
func (h paneHeap) Less(i, j int) bool { return h[i].first < h[j].first }
func (h paneHeap) Swap(i, j int)      { h[i], h[j] = h[j], h[i] }
func (h *paneHeap) Push(x any)        { *h = append(*h, x.(pane)) }
func (h *paneHeap) Pop() any {
	old := *h
	x := old[len(old)-1]
	*h = old[:len(old)-1]
	return x
}
