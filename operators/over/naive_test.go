package over

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"

	"leat/codecs"
	"leat/dataflow"
	"leat/operators/aggregates"
)

// The columns of the rows in tests. In a stream, colOrder is also the event time.
const (
	colID = iota
	colPer
	colOrder
	colNumber
	colText
	colN
	width
)

type testRow [width]codecs.Value

func integer(n int) codecs.Value { return codecs.IntValue(int64(n)) }

func pick[T any](random *rand.Rand, of ...T) T { return of[random.IntN(len(of))] }

func textOf(values ...codecs.Value) string {
	var text []byte
	for _, v := range values {
		text = append(codecs.AppendElement(text, v), ' ')
	}
	return string(text)
}

func batchOf(rows ...testRow) *dataflow.Batch {
	b := &dataflow.Batch{Source: -1, Rows: len(rows)}
	b.Columns.Reset(len(rows), width)
	for i, r := range rows {
		for c, v := range r {
			b.Columns.Cols[c].Set(i, v)
		}
		b.Selected, b.Times = append(b.Selected, int32(i)), append(b.Times, dataflow.Time(r[colOrder].Int()))
	}
	return b
}

type evalFunc func(b *dataflow.Batch, row int) codecs.Value

func (f evalFunc) Eval(b *dataflow.Batch, row int) (codecs.Value, error) { return f(b, row), nil }

// scenario is a window with some calls. The offsets of its ranges are in Bound.Offset, also over a table.
type scenario struct {
	order SortKey
	calls []Call
}

func (s scenario) direction() int64 {
	if s.order.Descending {
		return -1
	}
	return 1
}

func (s scenario) config(table bool) Config {
	c := Config{
		Partition: []dataflow.Expr{dataflow.Column(colPer)}, Calls: slices.Clone(s.calls),
		Names: make([]string, width+len(s.calls)),
	}
	for i := range c.Calls {
		f := &c.Calls[i].Frame
		for _, bound := range []*Bound{&f.Start, &f.End} {
			if offset := bound.Offset * s.direction(); table && f.Unit == Range && offset != 0 {
				*bound = Bound{Value: evalFunc(func(b *dataflow.Batch, row int) codecs.Value {
					v := b.Columns.Cols[colOrder].Value(row)
					v.Num += uint64(offset)
					return v
				})}
			}
		}
	}
	return c
}

func randomScenario(random *rand.Rand, stream bool) scenario {
	s := scenario{order: SortKey{dataflow.Column(colOrder), !stream && random.IntN(2) == 0, random.IntN(2) == 0}}
	for range pick(random, 1, 1, 1, 3) { // a review jumps only if all calls allow it
		s.calls = append(s.calls, randomCall(random, stream))
	}
	return s
}

func randomCall(random *rand.Rand, stream bool) Call {
	bound := func() Bound {
		return pick(random, Bound{Unbounded: true}, Bound{}, Bound{Offset: pick[int64](random, -40, -9, -2, -1, 1, 3, 12)})
	}
	c := Call{
		Function: pick(random, Aggregate, Function(random.IntN(int(Ntile)+1))), Value: dataflow.Column(colNumber),
		Distance: pick[int64](random, 1, 2, 7), Default: pick[dataflow.Expr](random, nil, dataflow.Column(colText)),
		Frame: Frame{Unit(random.IntN(3)), bound(), bound(), pick(random, NoRows, NoRows, Exclusion(random.IntN(4)))},
	}
	switch f := c.Frame; {
	case stream && (c.Function == Lead || c.Function > DenseRank || f.End.Unbounded || f.End.Offset > 0 && f.Unit != Range):
		return randomCall(random, stream)
	case c.Function == Aggregate:
		c.Aggregate = randomAggregate(random)
	case !stream && slices.Contains([]Function{Ntile, Lag, Lead, NthValue}, c.Function) && random.IntN(4) == 0:
		c.N = dataflow.Column(colN)
	}
	return c
}

func randomAggregate(random *rand.Rand) aggregates.Spec {
	common := pick(random, "sum", "max", "avg", "numeric_sum", "float_sum", "comoment", "min_all", "count_all")
	fn := pick(random, aggregates.Named(common), pick(random, aggregates.Functions...))
	positive := evalFunc(func(b *dataflow.Batch, row int) codecs.Value {
		return codecs.BoolValue(b.Columns.Cols[colNumber].Value(row).Int() > 0)
	})
	s := aggregates.Spec{
		Fn: fn.Name, Arg: dataflow.Column(colNumber), Separator: ",", Filter: pick[dataflow.Expr](random, nil, nil, positive),
	}
	if fn.Only == codecs.Bool {
		s.Arg = positive
	} else if fn.Only == codecs.String || !fn.Numbers && random.IntN(2) == 0 {
		s.Arg = dataflow.Column(colText)
	}
	if fn.Second != nil && fn.Second.IsExpr() {
		s.By = dataflow.Column(colN)
	} else if fn.Second != nil && fn.Second.IsNumber() {
		s.Param, _ = fn.Second.Param(integer(int(min(fn.Second.Max, 30))))
	}
	return s
}

func randomRow(random *rand.Rand, id, orders int) testRow {
	r := testRow{
		integer(id), integer(random.IntN(8) / 7), integer(random.IntN(orders)), integer(random.IntN(5) - 2),
		codecs.StringValue(fmt.Sprint(random.IntN(200), strings.Repeat("x", random.IntN(100)/99*3000))),
		integer(1 + random.IntN(5)),
	}
	if random.IntN(3) == 0 {
		r[colOrder+random.IntN(width-colOrder)] = codecs.NullValue()
	}
	return r
}

// place returns a number that grows along the order.
func (s scenario) place(r testRow) int64 {
	switch v := r[colOrder]; {
	case !v.IsNull():
		return v.Int() * s.direction()
	case s.order.NullsFirst:
		return -1 << 40
	}
	return 1 << 40
}

// naive returns the output rows by their IDs. It follows the definitions, and tests each row for each frame.
func (s scenario) naive(all []testRow) map[int64]string {
	partitions, output := map[int64][]testRow{}, map[int64]string{}
	for _, r := range all {
		partitions[r[colPer].Int()] = append(partitions[r[colPer].Int()], r)
	}
	for _, rows := range partitions {
		slices.SortFunc(rows, func(a, b testRow) int {
			return cmp.Or(cmp.Compare(s.place(a), s.place(b)), cmp.Compare(a[colID].Int(), b[colID].Int()))
		})
		p, group := naivePartition{rows: rows, batch: batchOf(rows...)}, int64(0)
		clear(p.batch.Times)
		for i, r := range rows {
			if i == 0 || s.place(r) != s.place(rows[i-1]) {
				group++
			}
			p.places = append(p.places, [3]int64{Range: s.place(r), Rows: int64(i), Groups: group})
		}
		for i, r := range rows {
			values := r[:]
			for _, c := range s.calls {
				values = append(values, p.result(c, i))
			}
			output[r[colID].Int()] = textOf(values...)
		}
	}
	return output
}

type naivePartition struct {
	rows   []testRow
	places [][3]int64 // by row and unit
	batch  *dataflow.Batch
}

func (p naivePartition) frame(f Frame, of int) (rows []int) {
	if f.Unit == Range && p.rows[of][colOrder].IsNull() {
		f.Start.Offset, f.End.Offset = 0, 0
	}
	for i, place := range p.places {
		distance, peer := place[f.Unit]-p.places[of][f.Unit], place[Groups] == p.places[of][Groups]
		excluded := [...]bool{CurrentRow: i == of, Group: peer, Ties: peer && i != of}[f.Exclude]
		if (f.Start.Unbounded || distance >= f.Start.Offset) && (f.End.Unbounded || distance <= f.End.Offset) && !excluded {
			rows = append(rows, i)
		}
	}
	return rows
}

func (p naivePartition) result(c Call, of int) (v codecs.Value) {
	upTo := func(groups int64) int {
		return len(p.frame(Frame{Unit: Groups, Start: Bound{Unbounded: true}, End: Bound{Offset: groups}}, of))
	}
	n, all, frame := int(c.Distance), len(p.rows), p.frame(c.Frame, of)
	given := p.rows[of][colN]
	if c.N != nil {
		if c.Function == Ntile {
			given = p.rows[0][colN]
		}
		n = int(given.Int())
		if given.IsNull() {
			return v
		}
	}
	switch c.Function {
	case Aggregate:
		return p.aggregate(c.Aggregate, frame)
	case RowNumber:
		return integer(of + 1)
	case Rank:
		return integer(upTo(-1) + 1)
	case DenseRank:
		return codecs.IntValue(p.places[of][Groups])
	case PercentRank:
		return codecs.FloatValue(float64(upTo(-1)) / float64(max(1, all-1)))
	case CumeDist:
		return codecs.FloatValue(float64(upTo(0)) / float64(all))
	case Ntile:
		var dealt []int
		for i := range all {
			dealt = append(dealt, i%n+1)
		}
		slices.Sort(dealt)
		return integer(dealt[of])
	case Lag, Lead:
		other := Bound{Offset: int64(n)}
		if c.Function == Lag {
			other.Offset = -other.Offset
		}
		n, frame = 1, p.frame(Frame{Unit: Rows, Start: other, End: other}, of)
		if c.Default != nil {
			v = p.rows[of][colText]
		}
	case LastValue:
		n = max(1, len(frame))
	}
	if n <= len(frame) {
		return p.rows[frame[n-1]][colNumber]
	}
	return v
}

// aggregate computes an aggregate as a group does whose rows come in the order of the frame.
func (p naivePartition) aggregate(s aggregates.Spec, frame []int) codecs.Value {
	compile := aggregates.Compile
	if aggregates.Named(s.Fn).Numbers || s.Fn == "approx_count_distinct" { // these are exact over tables
		compile = aggregates.CompileTable
	}
	l, _ := compile([]aggregates.Spec{s})
	groups, in := l.NewGroups(), l.NewOperands()
	slot := groups.AddSlot(0)
	for _, i := range frame {
		l.Evaluate(in, p.batch, i)
		l.Add(groups, slot, in)
	}
	v, _ := l.Result(0, []aggregates.Partial{groups.Partial(slot, 0)})
	return v
}
