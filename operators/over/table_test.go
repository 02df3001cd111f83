package over

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"

	"leat/codecs"
	"leat/dataflow"
	"leat/internal/testenv"
	"leat/operators/aggregates"
	"leat/operators/internal/operatortest"
	"leat/operators/internal/statetest"
)

// output keeps the emitted rows by their IDs, and fails if they are not the changes of a table.
type output struct {
	operatortest.Collector
	t       testing.TB
	random  *rand.Rand // refuses batches; nil = never
	rows    map[int64]string
	added   []int64
	retract int
}

func newOutput(t testing.TB, random *rand.Rand) *output {
	return &output{t: t, random: random, rows: map[int64]string{}}
}

func (o *output) Emit(b *dataflow.Batch) error {
	if o.random != nil && o.random.IntN(4) == 0 {
		return dataflow.ErrFull
	}
	for _, row := range b.Selected {
		var values []codecs.Value
		for c := range b.Columns.Cols {
			values = append(values, b.Columns.Cols[c].Value(int(row)))
		}
		id, text := values[colID].Int(), textOf(values...)
		switch retracted := b.Retracted != nil && b.Retracted[row]; {
		case retracted && o.rows[id] == text:
			delete(o.rows, id)
			o.retract++
		case !retracted && o.rows[id] == "":
			o.rows[id], o.added = text, append(o.added, id)
		default:
			o.t.Fatalf("%s follows %s; retracted: %v", text, o.rows[id], retracted)
		}
	}
	return nil
}

func (o *output) expect(s scenario, rows []testRow) {
	o.t.Helper()
	for id, want := range s.naive(rows) {
		if o.rows[id] != want {
			o.t.Fatalf("%+v:\n got %.300s\nwant %.300s", s, o.rows[id], want)
		}
	}
	if len(o.rows) != len(rows) || o.Reasons != nil {
		o.t.Fatalf("%+v: %d rows instead of %d, dead letters %q", s, len(o.rows), len(rows), o.Reasons)
	}
}

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

// eachCase runs random cases. LEAT_OVER_CASES sets their number.
func eachCase(t *testing.T, usual int, run func(random *rand.Rand)) {
	if n, err := strconv.Atoi(os.Getenv("LEAT_OVER_CASES")); err == nil {
		usual = n
	}
	seed := testenv.Seed(t)
	for i := range usual {
		run(rand.New(rand.NewPCG(seed, uint64(i))))
	}
}

// table is the input of a Table.
type table map[int]testRow

// set replaces the row of an ID, or removes it if there is no next one.
func (rows table) set(op *Table, out dataflow.Emitter, id int, next ...testRow) {
	if old, found := rows[id]; found {
		b := batchOf(old)
		b.Retracted = []bool{true}
		must(0, op.Process(0, b, out))
		delete(rows, id)
	}
	if next != nil {
		rows[id] = next[0]
		must(0, op.Process(0, batchOf(next...), out))
	}
}

// drain emits all changes, and returns the work that this takes.
func drain(op *Table, out dataflow.Emitter) (work int) {
	for !must(op.OnChanges(out)) {
		work += op.work + op.slid
	}
	return work
}

func newTable(calls ...Call) *Table {
	s := scenario{SortKey{Expr: dataflow.Column(colOrder)}, calls}
	return must(NewTable(s.config(true), []SortKey{s.order}, []int{colID}))
}

func TestTableAgreesWithNaiveEvaluation(t *testing.T) {
	eachCase(t, testenv.Count(60, 100), func(random *rand.Rand) {
		s, ids, orders := randomScenario(random, false), pick(random, 6, 40, 90), pick(random, 3, 20, 200)
		rig := statetest.New(t, func() *Table {
			op := must(NewTable(s.config(true), []SortKey{s.order}, []int{colID}))
			op.fanout, op.budget = pick(random, 4, 8), pick(random, 8, 50, stepWork)
			return op
		})
		rows, out := table{}, newOutput(t, random)
		change := func() {
			id, column := random.IntN(ids), random.IntN(width)
			switch old, next := rows[id], randomRow(random, id, orders); {
			case old == testRow{}:
				rows.set(rig.Op, out, id, next)
			case random.IntN(4) == 0:
				rows.set(rig.Op, out, id)
			default:
				old[column] = next[column]
				rows.set(rig.Op, out, id, old)
			}
		}
		for _, changes := range []int{2 * ids, 1, 1, 2, 1, 3, 1, 2, ids / 2, 1} {
			for range changes {
				change()
			}
			onlyAdds, retracted := rig.Op.OnlyAdds(), out.retract
			for interrupts := random.IntN(3); !must(rig.Op.OnChanges(out)); {
				if onlyAdds && out.retract > retracted {
					t.Fatal("a retraction follows OnlyAdds")
				}
				rig.Disturb(random)
				if interrupts > 0 && random.IntN(5) == 0 {
					change()
					interrupts--
				}
				onlyAdds, retracted = rig.Op.OnlyAdds(), out.retract
			}
			out.expect(s, slices.Collect(maps.Values(rows)))
		}
		for id := range ids {
			rows.set(rig.Op, out, id)
		}
		for !must(rig.Op.OnWatermark(dataflow.MaxTime, out)) {
			rig.Disturb(random)
		}
		out.expect(s, nil)
		if rig.Bytes() != 0 {
			t.Fatalf("%+v: %d bytes of state are left without rows", s, rig.Bytes())
		}
	})
}

func over(fn string, f Frame) Call {
	return Call{Aggregate: aggregates.Spec{Fn: fn, Arg: dataflow.Column(colNumber), Text: fn}, Frame: f}
}

func numbered(id, order, number int) testRow {
	return testRow{colID: integer(id), colOrder: integer(order), colNumber: integer(number)}
}

// load gives a Table one partition, whose rows are 10 apart in the order.
func load(op *Table, n int) (work int) {
	var rows []testRow
	for id := range n {
		if rows = append(rows, numbered(id, 10*id, id%100)); len(rows) == 1000 || id == n-1 {
			must(0, op.Process(0, batchOf(rows...), nil))
			rows = rows[:0]
		}
	}
	return drain(op, &operatortest.Collector{})
}

var (
	unbounded = Bound{Unbounded: true}
	soFar     = Frame{Start: unbounded}
	allRows   = Frame{Start: unbounded, End: unbounded}
)

func TestChangeCostsOnlyTheRowsThatItChanges(t *testing.T) {
	const n, middle = 8000, 4050
	value := dataflow.Column(colNumber)
	for name, c := range map[string]struct {
		calls []Call
		row   testRow
	}{
		"append": {[]Call{
			over("sum", soFar), over("count_distinct", soFar), over("max", Frame{Start: Bound{Offset: -5 * n}}),
			{Function: Rank}, {Function: Lag, Value: value, Distance: n / 2}, {Function: Ntile, Distance: 2},
		}, numbered(n, 10*n, 1)},
		"insert": {[]Call{
			over("avg", Frame{Unit: Rows, Start: Bound{Offset: -3}, End: Bound{Offset: 3}}), over("max", soFar),
			over("min", Frame{End: unbounded}), over("count_distinct", allRows), {Function: DenseRank},
			{Function: Lead, Value: value, Distance: 1}, {Function: NthValue, Value: value, Distance: 1, Frame: soFar},
			{Function: LastValue, Value: value, Frame: soFar},
		}, numbered(n, 10*middle, 50)},
		"move": {[]Call{
			over("sum", soFar), over("sum", allRows), {Function: RowNumber}, {Function: Rank}, {Function: CumeDist},
		}, numbered(middle, 10*middle-35, middle%100)},
		"update": {[]Call{over("count", soFar), {Function: Lag, Value: value, Distance: 1}}, numbered(middle, 10*middle, 7)},
	} {
		op, out := newTable(c.calls...), &operatortest.Collector{}
		if work := load(op, n); work > 5*n {
			t.Errorf("%s: the load takes as much work as %d rows", name, work)
		}
		table{middle: numbered(middle, 10*middle, middle%100)}.set(op, out, int(c.row[colID].Int()), c.row)
		if work := drain(op, out); work > n/16 {
			t.Errorf("%s takes as much work as %d rows", name, work)
		}
	}
}

// A job can be stopped between two steps.
func TestStepsAreShort(t *testing.T) {
	op, rows := newTable(over("count_distinct", allRows)), table{}
	op.budget = 50
	for id := range 1000 {
		rows.set(op, nil, id, numbered(id, 0, id))
	}
	for !must(op.OnChanges(&operatortest.Collector{})) {
		if work := op.work + op.slid; work > 3*op.budget {
			t.Fatalf("a step takes as much work as %d rows", work)
		}
	}
}

func TestFailedResultIsDeadLetterUntilItChanges(t *testing.T) {
	op, rows, out := newTable(over("sum", soFar)), table{}, newOutput(t, nil)
	large := codecs.FloatValue(1e308)
	for id, v := range []codecs.Value{large, large, codecs.FloatValue(-1e308), codecs.StringValue("x")} {
		r := numbered(id, id%3, 0)
		r[colNumber] = v
		rows.set(op, out, id, r)
	}
	drain(op, out)
	if fmt.Sprint(out.added) != "[0 2]" || len(out.Reasons) != 2 ||
		!strings.Contains(out.Reasons[0], "not a number") || !strings.Contains(out.Reasons[1], "overflow") {
		t.Fatalf("rows %v, dead letters %q", out.rows, out.Reasons)
	}
	rows.set(op, out, 0)
	drain(op, out)
	if !strings.HasSuffix(out.rows[1], " 1e+308 ") || len(out.rows) != 2 || len(out.Reasons) != 2 {
		t.Fatalf("rows %v, dead letters %q", out.rows, out.Reasons)
	}
}

func BenchmarkMillionRows(b *testing.B) {
	const n = 1_000_000
	for name, c := range map[string]Call{
		"running total":  over("sum", soFar),
		"moving average": over("avg", Frame{Unit: Rows, Start: Bound{Offset: -6}}),
		"lag":            {Function: Lag, Value: dataflow.Column(colNumber), Distance: 1},
	} {
		b.Run(name+"/load", func(b *testing.B) {
			for b.Loop() {
				load(newTable(c), n)
			}
		})
		b.Run(name+"/insert", func(b *testing.B) {
			op := newTable(c)
			load(op, n)
			for id, out := n, (&operatortest.Collector{}); b.Loop(); id++ {
				order := 10 * id
				if !c.Frame.Start.Unbounded {
					order = rand.IntN(order)
				}
				table{}.set(op, out, id, numbered(id, order, 1))
				drain(op, out)
			}
		})
	}
}
