package over

import (
	"fmt"

	"leat/codecs"
	"leat/dataflow"
	"leat/operators"
	"leat/operators/aggregates"
	"leat/operators/internal/entry"
)

// Call is a call of a window function.
type Call struct {
	Function Function
	Text     string // for dead letters
	// Value is what Lag, Lead, NthValue and LastValue take from another row. Default is the result of Lag and Lead if
	// there is no such row; nil = null.
	Value, Default dataflow.Expr
	// N is the distance of Lag and Lead, the position of NthValue from 1, or the number of buckets of Ntile. If it is nil,
	// Distance is that number for all rows.
	N         dataflow.Expr
	Distance  int64
	Aggregate aggregates.Spec
	Frame     Frame // of Aggregate, NthValue and LastValue
}

// Function is a window function.
type Function uint8

// The functions, which are those of Postgres. Ntile takes N from the first row of the partition.
const (
	Aggregate Function = iota
	NthValue
	LastValue
	Lag
	Lead
	RowNumber
	Rank
	DenseRank
	PercentRank
	CumeDist
	Ntile
)

// call is a compiled Call, with what it knows of the current partition. Each function has a Frame here, which has the
// rows that it depends on.
type call struct {
	Call
	w          *window
	index      int
	readsPeers bool
	aggregate  *aggregator // nil for other functions

	// dropped is what the call needs of the rows that a stream has dropped: the partial result of an aggregate, or the
	// arguments of the row that NthValue takes.
	dropped []byte

	boundsAt   int // the row that lastBounds is for; -1 = none
	lastBounds span
	result     result
}

// result is the result of a call for a row.
type result struct {
	value []byte // as package entry writes it, or the byte failed and the reason for a dead letter
	// witness has what else the results of other rows follow from, see call.carries.
	witness []byte
}

const failed = 0xFF // no value begins with it

func newCall(w *window, spec Call, index int) (c *call, err error) {
	c = &call{Call: spec, w: w, index: index}
	unbounded := Bound{Unbounded: true}
	switch f := c.Function; {
	case f == Aggregate:
		c.aggregate, err = newAggregator(c)
	case f == NthValue, f == LastValue:
	case (f == Lag || f == Lead) && c.N == nil:
		other := Bound{Offset: int64(c.toward(clamped(c.Distance)))}
		c.Frame = Frame{Unit: Rows, Start: other, End: other}
	case f == RowNumber, f == Rank, f == DenseRank:
		c.Frame = Frame{Unit: Rows, Start: unbounded}
	default:
		c.Frame = Frame{Unit: Rows, Start: unbounded, End: unbounded}
	}
	c.readsPeers = c.Frame.Exclude >= Group || c.Function == Rank || c.Function == PercentRank || c.Function == CumeDist
	return c, err
}

// toward turns the distance of Lag or Lead into an offset.
func (c *call) toward(distance int) int {
	if c.Function == Lag {
		return -distance
	}
	return distance
}

// appendOperands appends what the call needs of a row: for each bound a text with its length, which is the key at
// which a range begins or ends, and then the arguments. These are the operands of an aggregate, or Value, N and
// Default.
func (c *call) appendOperands(dst []byte, b *dataflow.Batch, row int) ([]byte, error) {
	w := c.w
	for side, bound := range [...]dataflow.Expr{c.Frame.Start.Value, c.Frame.End.Value} {
		w.text = w.text[:0]
		if bound != nil {
			v, err := bound.Eval(b, row)
			if err != nil {
				return dst, fmt.Errorf("the frame of %s: %w", c.Text, err)
			}
			w.text = w.order[0].append(w.text, v)
			if side == 1 {
				w.text = append(w.text, 0xFF) // what follows the rank in a key begins with a lower byte
			}
		}
		dst = entry.AppendSized(dst, w.text)
	}
	if c.aggregate != nil {
		return c.aggregate.AppendOperands(dst, b, row)
	}
	for i, e := range [...]dataflow.Expr{c.Value, c.N, c.Default} {
		v, err := codecs.NullValue(), error(nil)
		if e != nil {
			v, err = e.Eval(b, row)
		}
		if err == nil && i == 1 {
			v, err = c.checkNumber(v)
		}
		if err != nil {
			return dst, fmt.Errorf("%s: %w", c.Text, err)
		}
		dst = entry.AppendValue(dst, v)
	}
	return dst, nil
}

// checkNumber returns a value of N as an Int or as null.
func (c *call) checkNumber(v codecs.Value) (codecs.Value, error) {
	if v.IsNumber() && v.Kind != codecs.Int {
		if whole := codecs.IntValue(int64(v.AsFloat())); codecs.Compare(whole, v) == 0 {
			v = whole
		}
	}
	switch {
	case v.IsNull():
	case v.Kind != codecs.Int:
		return v, fmt.Errorf("%s is not an integer", v.Kind)
	case v.Int() < 1 && c.Function != Lag && c.Function != Lead:
		return v, fmt.Errorf("%d is not greater than zero", v.Int())
	}
	return v, nil
}

// arguments returns the part of a row's operands that follows the bounds.
func (c *call) arguments(r *row) []byte {
	in := entry.Reader{Src: nth(r.operands, c.index)}
	in.Sized()
	in.Sized()
	return in.Src
}

// valueAt returns Value for a row.
func (c *call) valueAt(at int) codecs.Value {
	in := entry.Reader{Src: c.dropped}
	if at >= c.w.first {
		in.Src = c.arguments(c.w.row(at))
	}
	return in.Value()
}

// numberAt returns N and Default for a row. ok is false if N is null.
func (c *call) numberAt(at int) (n int, otherwise codecs.Value, ok bool) {
	in := entry.Reader{Src: c.arguments(c.w.row(at))}
	_, number, otherwise := in.Value(), in.Value(), in.Value()
	if c.N == nil {
		return clamped(c.Distance), otherwise, true
	}
	return clamped(number.Int()), otherwise, !number.IsNull()
}

// evaluate sets c.result for a row. If it returns false, the step has to end, and the next one has to call it again.
func (c *call) evaluate(at int) (done bool) {
	if c.aggregate != nil {
		return c.aggregate.evaluate(c.pieces(at))
	}
	v, witness := c.compute(at)
	c.setResult(v, nil)
	c.result.witness = appendInts(c.result.witness[:0], witness)
	return true
}

func (c *call) setResult(v codecs.Value, err error) {
	if most := min(operators.MaxRowBytes, maxResultsBytes/len(c.w.calls)); err == nil && len(v.Str) > most {
		c.w.work += workOf(len(v.Str))
		err = fmt.Errorf("the result of %s has more than %d bytes", c.Text, most)
	}
	r := &c.result
	switch {
	case err != nil:
		r.value = append(append(r.value[:0], failed), err.Error()...)
	case v.IsNull():
		r.value = entry.AppendValue(r.value[:0], codecs.NullValue())
	default:
		r.value = entry.AppendValue(r.value[:0], v)
	}
}

// compute returns the result of a function that is no aggregate.
func (c *call) compute(at int) (v codecs.Value, witness int) {
	w := c.w
	switch c.Function {
	case RowNumber:
		return codecs.IntValue(int64(at + 1)), 0
	case Rank:
		return codecs.IntValue(int64(w.peers(at).lo + 1)), 0
	case DenseRank:
		return codecs.IntValue(int64(w.groupOf(at) + 1)), 0
	case PercentRank:
		return codecs.FloatValue(float64(w.peers(at).lo) / float64(max(1, w.end-1))), w.end
	case CumeDist:
		return codecs.FloatValue(float64(w.peers(at).hi) / float64(w.end)), w.end
	case Ntile:
		if buckets, _, ok := c.numberAt(0); ok {
			v = codecs.IntValue(int64(bucketOf(at, w.end, buckets) + 1))
		}
	case Lag, Lead:
		distance, otherwise, ok := c.numberAt(at)
		if other := at + c.toward(distance); ok && other >= 0 && other < w.end {
			v = c.valueAt(other)
		} else if ok {
			v = otherwise
		}
	case NthValue:
		frame := c.pieces(at)
		n, _, ok := c.numberAt(at)
		witness = min(n, frame.size())
		if ok && n <= frame.size() {
			v = c.valueAt(frame.position(n - 1))
		}
	case LastValue:
		if frame := c.pieces(at); frame.size() > 0 {
			return c.valueAt(frame.position(frame.size() - 1)), 1
		}
	}
	return v, witness
}

// bucketOf divides rows into buckets, of which the first ones have one row more than the others.
func bucketOf(at, rows, buckets int) int {
	size, larger := rows/buckets, rows%buckets
	if at < larger*(size+1) {
		return at / (size + 1)
	}
	return (at - larger) / size
}

// open begins the work on a partition. state is a result of appendState, or empty for a new partition.
func (c *call) open(state []byte) {
	c.boundsAt, c.dropped = -1, state
	if c.aggregate != nil {
		c.aggregate.open(state)
	}
}

func (c *call) slides() bool { return c.aggregate != nil && c.aggregate.Slides() }

func (c *call) appendState(dst []byte) []byte {
	if c.slides() {
		return c.aggregate.appendHeld(dst)
	}
	return append(dst, c.dropped...)
}

// discard forgets the rows that an aggregate holds.
func (c *call) discard() {
	if c.slides() {
		c.aggregate.Discard(totalSlot)
		c.aggregate.held = pieces{}
	}
}

// drop is called before a stream drops its rows before a position.
func (c *call) drop(before int) {
	switch a, taken := c.aggregate, clamped(c.Distance)-1; {
	case !c.Frame.Start.Unbounded || c.slides():
	case a != nil:
		a.Clear(totalSlot)
		a.fold(totalSlot, span{0, before})
		c.dropped = a.Encode(nil, totalSlot)
	case c.Function == NthValue && span{c.w.first, before}.has(taken):
		c.dropped = c.arguments(c.w.row(taken))
	}
}
