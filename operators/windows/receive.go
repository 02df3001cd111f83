package windows

import (
	"fmt"

	"leat/dataflow"
	"leat/operators/aggregates"
	"leat/operators/internal/grouping"
)

// Process implements dataflow.Operator.
func (a *Aggregate) Process(input int, b *dataflow.Batch, out dataflow.Emitter) error {
	err := dataflow.ProcessAlone(a, input, b, &a.routes, out)
	if operands, ok := a.routes.Prepared.(*aggregates.Prepared); ok {
		operands.Release()
	}
	if b.Rows > keptRows {
		a.routes = dataflow.Routes{}
	}
	return err
}

// keptRows is the size of the largest batch whose routes are reused.
const keptRows = 16 << 10

// Route implements dataflow.Receiver. It prepares the operands of the aggregates.
func (a *Aggregate) Route(_ int, b *dataflow.Batch, r *dataflow.Routes, _ dataflow.Emitter) error {
	if b.Lane() >= a.sources {
		return fmt.Errorf("source %d of %d", b.Lane(), a.sources)
	}
	operands, ok := r.Prepared.(*aggregates.Prepared)
	if !ok {
		operands = &aggregates.Prepared{}
		r.Prepared = operands
	}
	a.Grouper.Route(nil, b, r)
	a.List.Prepare(operands, b)
	return nil
}

// blockRows is about how many prepared rows are added at once. Their groups stay in the cache of the processor
// while one aggregate after the other visits them.
const blockRows = 512

// receiving is a call of Receive.
type receiving struct {
	*Aggregate
	owner    *owner
	scratch  *grouping.Scratch
	batch    *dataflow.Batch
	operands *aggregates.Prepared
	meter    grouping.Meter
	source   int

	// The parts for the previous row, which are the same unless there are commonBags, and what has chosen them.
	words, bags *part
	start       dataflow.Time
	slice       slice
	late        int64 // number of windows that the row is late for
	readsBack   bool  // see hasGroupsToReadBack

	unmeasured int // rows since the meter was asked
}

// Receive implements dataflow.Receiver.
func (a *Aggregate) Receive(number, _ int, b *dataflow.Batch, r *dataflow.Routes, out dataflow.Emitter) error {
	o := a.owner(number)
	in := receiving{Aggregate: a, owner: o, scratch: a.Scratch(number), batch: b,
		operands: r.Prepared.(*aggregates.Prepared), meter: grouping.NewMeter(o.bytes, o.bytes)}
	if !a.shared {
		in.source = max(b.Lane(), 0)
	}
	used, missed, input, prepared := 0, int64(0), &in.scratch.Input, in.operands.Ready()
	fetched := false
	for i := 0; i < len(b.Selected); i++ {
		row := b.Selected[i]
		key, reason := r.Key(row), ""
		long := len(key) == 0 && a.keyed
		if long {
			key, reason = a.KeyOf(nil, input, b, r, row)
		}
		if reason == "" && prepared {
			reason = in.operands.Reason(row)
		} else if reason == "" {
			reason = a.EvaluateOperands(input, b, int(row))
		}
		if reason != "" {
			out.Dead(b, int(row), reason)
			continue
		}
		if in.words == nil || b.Windows[row] != in.start || a.every != a.size && !in.inSlice(row) {
			in.turnTo(row)
		}
		if in.readsBack && !fetched { // the other rows are probably in the same pane
			in.fetchGroups(r, b.Selected[i:])
			fetched = true
		}
		if i%prefetchRows == 0 { // the next rows are probably in the same pane
			in.words.PrefetchKeys(r.Hashes, b.Selected[i:min(i+prefetchRows, len(b.Selected))])
		}
		in.add(row, r.Hashes[row], key, prepared)
		added := 1
		if prepared && !long && !in.readsBack {
			prefetched := min(i-i%prefetchRows+prefetchRows, len(b.Selected))
			added += in.addFollowing(r, b.Selected[i+1:prefetched])
			i += added - 1
		}
		used, missed = used+added, missed+int64(added)*in.late
		in.unmeasured += added
		if in.unmeasured >= blockRows || (long || !prepared) && in.unmeasured >= grouping.MeterRows {
			if err := in.measure(); err != nil {
				return err
			}
		}
	}
	in.settle()
	input.Release()
	if b.Source >= 0 {
		out.Used(used)
		out.LateWindows(missed)
	}
	return in.meter.Charge(b, o.bytes)
}

// prefetchRows is the number of groups that are fetched from memory at once.
const prefetchRows = 64

func (in *receiving) inSlice(row int32) bool {
	t := in.calendar.At(in.batch.Times[row])
	return t >= in.slice.from && t < in.slice.to
}

// turnTo chooses the pane of a row, which belongs to the window from Batch.Windows on and to all later windows that
// contain its time.
func (in *receiving) turnTo(row int32) {
	in.start = in.batch.Windows[row]
	end := in.start.Plus(in.size)
	of := pane{end, end}
	if in.every != in.size {
		in.slice.moveTo(in.calendar.At(in.batch.Times[row]), in.size, in.every)
		of.last, in.late = in.slice.latest.Plus(in.size), int64(in.start-in.slice.earliest)/in.every
	}
	if in.words != nil && in.words.pane == of {
		return
	}
	in.settle()
	in.words = in.use(in.owner, place{of, in.source})
	in.bags, in.readsBack = in.words, in.hasGroupsToReadBack(of)
	if in.commonBags && in.source > 0 {
		in.bags = in.use(in.owner, place{of, 0})
	}
}

// add finds the group of a row. It adds the row if its operands are in the scratch memory, and otherwise leaves that to
// flush.
func (in *receiving) add(row int32, hash uint64, key []byte, prepared bool) {
	o := in.owner
	if in.readsBack {
		if _, found := in.words.Lookup(hash, key); !found {
			in.readBack(o, &in.scratch.Encoder, in.words.pane, hash, key)
		}
	}
	slot := o.find(in.words, hash, key)
	if in.Changes {
		in.words.Dirty.Add(slot)
	}
	bags := slot
	if in.bags != in.words {
		bags = o.findBags(in.words, slot, in.bags, key)
		o.bags = append(o.bags, bags)
	}
	if prepared {
		o.rows, o.slots = append(o.rows, row), append(o.slots, slot)
		return
	}
	in.scratch.List.AddApart(in.words.Partial(slot, 0), in.bags.Partial(bags, 0), in.scratch.Input.Operands)
}

// addFollowing is a faster add for the prepared rows after one that has just been added. It stops at the first row that
// belongs to another pane, has a long key or has failed, and returns the number of rows before that one.
func (in *receiving) addFollowing(r *dataflow.Routes, rows []int32) (n int) {
	windows, hopping := in.batch.Windows, in.every != in.size
	for _, row := range rows {
		if windows[row] != in.start || hopping && !in.inSlice(row) || in.operands.Reason(row) != "" {
			break
		}
		n++
	}
	o, p, from := in.owner, in.words, len(in.owner.slots)
	if in.keyed {
		o.slots = p.FindAll(o.slots, r, rows[:n])
		n = len(o.slots) - from
	} else {
		for range n {
			o.slots = append(o.slots, o.slots[from-1])
		}
	}
	o.rows = append(o.rows, rows[:n]...)
	for _, slot := range o.slots[from:] {
		if !p.Changed.Has(slot) {
			o.mark(p, slot, p.Key(slot))
		}
		if in.Changes {
			p.Dirty.Add(slot)
		}
		if in.bags != p {
			o.bags = append(o.bags, o.findBags(p, slot, in.bags, p.Key(slot)))
		}
	}
	return n
}

// flush adds the rows that have been collected.
func (in *receiving) flush() {
	o := in.owner
	if len(o.rows) > 0 {
		words := aggregates.Target{Groups: in.words.Groups, Slots: o.slots}
		bags := words
		if in.bags != in.words {
			bags = aggregates.Target{Groups: in.bags.Groups, Slots: o.bags}
		}
		in.scratch.List.AddRows(in.operands, in.batch, o.rows, words, bags)
	}
	o.rows, o.slots, o.bags = o.rows[:0], o.slots[:0], o.bags[:0]
}

// settle completes the work on the current parts.
func (in *receiving) settle() {
	in.flush()
	if in.words == nil {
		return
	}
	in.owner.settle(in.List, in.words)
	if in.bags != in.words {
		in.owner.settle(in.List, in.bags)
	}
}

// measure charges the growth of the state if that is large.
func (in *receiving) measure() error {
	in.flush()
	in.unmeasured = 0
	allocated := in.owner.bytes - in.words.settled + in.words.Capacity()
	if in.bags != in.words {
		allocated += in.bags.Capacity() - in.bags.settled
	}
	if !in.meter.Due(allocated) {
		return nil
	}
	in.settle()
	return in.meter.Charge(in.batch, in.owner.bytes)
}
