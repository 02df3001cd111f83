package aggregates

import (
	"errors"
	"fmt"

	"leat/codecs"
	"leat/dataflow"
	"leat/operators/internal/entry"
)

// Frames has the sets of all aggregates that one operator computes over the frames of window functions.
type Frames struct{ *Stored }

// NewFrames returns Frames without sets.
func NewFrames() Frames { return Frames{NewStored(&List{})} }

// Frame is one aggregate over rows that come in the order of a window, with some slots for partial results. Its
// operands are encoded, so that they can be stored with the rows.
//
// If the aggregate has a fixed size, its partial results can be joined. Otherwise it Slides.
type Frame struct {
	list   *List
	stored *Stored // nil unless it slides
	slots  *Groups // the last one is for JoinEncoded
	in     Operands
	parts  [1]Partial
	lists  bool // see inRowOrder
}

// Compile returns a Frame with so many empty slots.
func (fs Frames) Compile(s Spec, slots int) (*Frame, error) {
	fn := Named(s.Fn)
	if fn == nil {
		return nil, fmt.Errorf("unknown aggregate %q", s.Fn)
	}
	slides := fn.ofTables == nil && (fn.words == nil || fn.rounds)
	l, err := compile([]Spec{s}, slides || fn.ofTables != nil) // the words of tables are exact
	if err != nil {
		return nil, err
	}
	if l.table { // the number of rows would make the encodings of equal partial results differ
		l.all, l.table = l.all[:len(l.all)-1], false
	}
	f := &Frame{list: l, slots: l.NewGroups(), in: l.NewOperands()}
	if slides {
		f.stored = &Stored{l, fs.sets}
		for i := range l.all {
			l.all[i].sets, l.all[i].common = fs.sets, true
		}
	}
	if _, f.lists = fn.bag.(items); f.lists {
		l.all[0].bag = inRowOrder()
	}
	for range slots + 1 {
		f.slots.AddSlot(0)
	}
	return f, nil
}

// inRowOrder is the bag of a function that lists all values. Its second argument is the sort key of the row.
func inRowOrder() tallies {
	return tallies{by: true, arranged: ascending, lists: allValues, of: func(a *accumulator, r *reading) codecs.Value {
		slots := r.sorted().slots()
		values := make([]codecs.Value, len(slots))
		for i, slot := range slots {
			_, value, _ := codecs.DecodeKey(r.total.Key(slot))
			values[i] = a.keyValue(value)
		}
		return a.listed(len(values), func(i int) codecs.Value { return values[i] })
	}}
}

// Slides reports whether the aggregate keeps the values of its rows. Rows can then be retracted, but partial results
// cannot be joined. Each encoding of a slot makes the earlier ones invalid.
func (f *Frame) Slides() bool { return f.stored != nil }

// AppendOperands appends what Add needs of a row. The error is the reason for a dead letter.
func (f *Frame) AppendOperands(dst []byte, b *dataflow.Batch, row int) ([]byte, error) {
	clear(f.in)
	if reason := f.list.Evaluate(f.in, b, row); reason != "" {
		return dst, errors.New(reason)
	}
	for i := range f.in {
		a, in := &f.list.all[i], &f.in[i]
		if a.skips(in) {
			dst = append(dst, 0)
			continue
		}
		if _, onlyCounts := a.words.(counts); onlyCounts { // a change of the value then changes no operand
			in.v = codecs.StringValue("")
		}
		dst = entry.AppendValue(entry.AppendValue(append(dst, 1), in.v), in.by)
	}
	return dst, nil
}

// read decodes operands. All rows get the same event time, so the order in which they are added decides.
func (f *Frame) read(operands, sortKey []byte) Operands {
	r := entry.Reader{Src: operands}
	for i := range f.in {
		in := &f.in[i]
		in.t, in.without = 0, r.Byte() == 0
		if !in.without {
			in.v, in.by = r.Value(), r.Value()
		}
	}
	if f.lists {
		f.in[0].by = codecs.BytesValue(view(sortKey))
	}
	return f.in
}

// Add adds a row to a slot. Unless the aggregate Slides, the row has to follow those that the slot has.
func (f *Frame) Add(slot uint32, operands, sortKey []byte) {
	f.list.Add(f.slots, slot, f.read(operands, sortKey))
}

// Retract undoes Add.
func (f *Frame) Retract(slot uint32, operands, sortKey []byte) {
	f.list.Retract(f.slots, slot, f.read(operands, sortKey))
}

// Join adds the rows of a slot to another one, whose rows they follow.
func (f *Frame) Join(into, from uint32) { f.list.Join(f.slots, into, f.slots.Partial(from, 0)) }

// JoinEncoded is like Join for a result of Encode.
func (f *Frame) JoinEncoded(into uint32, encoded []byte) error {
	spare := uint32(f.slots.Len() - 1)
	if err := f.Decode(spare, encoded); err != nil {
		return err
	}
	f.Join(into, spare)
	return nil
}

// Clear empties a slot. A set that it has stays in the spaces.
func (f *Frame) Clear(slot uint32) {
	f.list.Reset(f.slots, slot)
	f.list.Compact(f.slots)
}

// Discard is like Clear for an aggregate that Slides, and leaves the set to Frames.Reclaim.
func (f *Frame) Discard(slot uint32) {
	f.stored.Discard(f.slots.Partial(slot, 0))
	f.Clear(slot)
}

// Encode appends the partial result in a slot.
func (f *Frame) Encode(dst []byte, slot uint32) []byte {
	if f.Slides() {
		return f.stored.Encode(dst, f.slots.Partial(slot, 0), true)
	}
	return f.list.Append(dst, f.slots, slot)
}

// Decode replaces a slot by a result of Encode. An empty text stands for no rows.
func (f *Frame) Decode(slot uint32, encoded []byte) (err error) {
	f.Clear(slot)
	switch {
	case len(encoded) == 0:
	case f.Slides():
		_, err = f.stored.Decode(encoded, f.slots.Partial(slot, 0), true, 0)
	default:
		err = f.list.Restore(encoded, f.slots, slot)
	}
	return err
}

// maxFrameListBytes limits the values of a list with their sort keys. It is far below maxListedBytes, because each row
// has a list of its own.
const maxFrameListBytes = 8 << 20

// Result returns the result over the rows in a slot. It is valid until the next call of a method.
func (f *Frame) Result(slot uint32) (codecs.Value, error) {
	f.parts[0] = f.slots.Partial(slot, 0)
	a := &f.list.all[0]
	if f.Slides() {
		a.settle(f.parts[0])
		if s := f.parts[0].bag(a).set; s != nil && s.bytes > maxFrameListBytes {
			return codecs.NullValue(), fmt.Errorf("%s: the values of the frame take more than 8 MiB", a.text)
		}
	}
	return f.list.Result(0, f.parts[:])
}
