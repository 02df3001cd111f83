package running

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"leat/codecs"
	"leat/codecs/codecstest"
	"leat/dataflow"
	"leat/dataflow/crew"
	"leat/dataflow/keyed"
	"leat/dataflow/keyed/keyedtest"
	"leat/operators/aggregates"
	"leat/operators/internal/operatortest"
)

// row is an input row. Its columns are the key, x and y.
type row struct {
	key          int64
	x, y         codecs.Value
	t, watermark dataflow.Time
	retracted    bool
}

func batchOf(source int, rows []row) *dataflow.Batch {
	b := &dataflow.Batch{Source: source, Rows: len(rows)}
	b.Columns.Reset(len(rows), 3)
	for i, r := range rows {
		for c, v := range []codecs.Value{codecs.IntValue(r.key), r.x, r.y} {
			b.Columns.Cols[c].Set(i, v)
		}
		b.Selected, b.Retracted = append(b.Selected, int32(i)), append(b.Retracted, r.retracted)
		b.Times, b.Watermarks = append(b.Times, r.t), append(b.Watermarks, r.watermark)
	}
	return b
}

// calls returns count(), and a call of each function.
func calls(fns ...string) []aggregates.Spec {
	specs := []aggregates.Spec{{Fn: "count", Text: "count()"}}
	for _, fn := range fns {
		s := aggregates.Spec{Fn: fn, Arg: dataflow.Column(1), Text: fn}
		if kind := aggregates.Named(fn).Only; kind != codecs.Missing {
			s.Arg = asKind(kind)
		}
		switch second := aggregates.Named(fn).Second; {
		case second == nil:
		case second.IsText:
			s.Separator = ", "
		case second.Digits > 0:
			s.Param = 37_000
		case second.IsNumber():
			s.Param = 3
		default:
			s.By = dataflow.Column(2)
		}
		specs = append(specs, s)
	}
	return specs
}

// asKind is the column x, converted for a function that takes only one kind.
type asKind codecs.Kind

func (k asKind) Eval(b *dataflow.Batch, row int) (codecs.Value, error) {
	return codecstest.AsKind(b.Columns.Cols[1].Value(row), codecs.Kind(k)), nil
}

// oddCount is true for grouped rows whose first aggregate is odd.
type oddCount struct{}

func (oddCount) Eval(b *dataflow.Batch, row int) (codecs.Value, error) {
	return codecs.BoolValue(b.Columns.Cols[1].Value(row).Int()%2 == 1), nil
}

// result is an emitted row.
type result struct {
	key, count, start int64
	text              string // the key and the aggregates
	op                dataflow.UpsertOp
	final             bool
}

// results is an Emitter for grouped rows with width columns before those of the window.
type results struct {
	operatortest.Collector
	width int
	rows  []result
}

func (r *results) Emit(b *dataflow.Batch) error {
	if err := r.Collector.Emit(b); err != nil {
		return err
	}
	for _, row := range b.Selected {
		cell := func(c int) codecs.Value { return b.Columns.Cols[c].Value(int(row)) }
		x := result{key: cell(0).Int(), final: b.Final}
		if b.UpsertOps != nil {
			x.op = b.UpsertOps[row]
		}
		if len(b.Columns.Cols) > r.width {
			x.start = cell(r.width).Int()
		}
		if x.op != dataflow.Withdraw {
			var cells []string
			for c := range r.width {
				cells = append(cells, string(codecs.AppendJSON(nil, cell(c))))
			}
			x.count, x.text = cell(1).Int(), strings.Join(cells, " ")
		}
		r.rows = append(r.rows, x)
	}
	return nil
}

// view returns the last row of each key that has not been withdrawn.
func (r *results) view() map[int64]string {
	view := map[int64]string{}
	for _, x := range r.rows {
		switch x.op {
		case dataflow.OnlyTry:
		case dataflow.Withdraw:
			delete(view, x.key)
		default:
			view[x.key] = x.text
		}
	}
	return view
}

// rig drives an Aggregate as a job does. With rand, it commits, evicts and restarts at random between the calls.
type rig struct {
	testing.TB
	config  Config
	rand    *rand.Rand
	workers int // of the next restart; with rand it is chosen at random
	// onRound, if set, is called before each round of a random run.
	onRound func(round int)

	a     *Aggregate
	store *keyed.Store
	disk  keyedtest.Disk
	out   results
}

func newRig(t testing.TB, c Config, r *rand.Rand) *rig {
	c.Keys = []int{0}
	x := &rig{TB: t, config: c, rand: r, out: results{width: 1 + len(c.Aggregates)}}
	x.build()
	return x
}

func (r *rig) must(err error) {
	r.Helper()
	if err != nil {
		r.Fatal(err)
	}
}

// inTurn are workers whose tasks the caller runs itself, which takes less processor time than a crew.
type inTurn struct {
	dataflow.Alone
	workers int
}

func (w inTurn) Len() int { return w.workers }

func (r *rig) build() {
	var err error
	r.a, err = New(r.config)
	r.must(err)
	if r.rand != nil && r.rand.IntN(3) == 0 {
		r.a.limit = int64(r.rand.IntN(20_000))
	}
	if r.rand != nil {
		r.workers = []int{1, 2, 7}[r.rand.IntN(3)]
	}
	if r.workers > 1 && r.rand != nil {
		r.a.Divide(inTurn{workers: r.workers})
	} else if r.workers > 1 {
		r.a.Divide(crew.New(crew.Config{Size: r.workers}))
	}
	r.store = &keyed.Store{}
	r.store.Add(1, r.a.Spaces()...)
}

func (r *rig) commit() {
	r.a.Flush()
	r.store.Snapshot(&r.disk, false)
}

func (r *rig) evict() {
	r.commit()
	r.a.Release()
	r.store.Evict(&r.disk, 0)
}

func (r *rig) restart(attach bool) {
	r.commit()
	sizes := r.store.Sizes()
	r.build()
	if attach {
		r.store.Attach(&r.disk, sizes)
	} else {
		r.must(r.disk.Restore(r.store))
	}
	r.must(r.a.Open())
}

func (r *rig) beginRound(round int) {
	if r.onRound != nil {
		r.onRound(round)
	}
}

func (r *rig) disturb() {
	if r.rand == nil {
		return
	}
	r.out.Room = r.rand.IntN(4)
	switch r.rand.IntN(24) {
	case 0, 1, 2, 3:
		r.commit()
	case 4, 5:
		r.evict()
	case 6:
		r.restart(r.rand.IntN(2) == 0)
	}
}

// toOwners passes the rows for its only owner on to all owners of an Aggregate, as an exchange does.
type toOwners struct{ *Aggregate }

func (x toOwners) Receive(_, input int, b *dataflow.Batch, r *dataflow.Routes, out dataflow.Emitter) error {
	receipts := make([]operatortest.Collector, len(x.owners))
	err := x.Workers().Each(len(receipts), 0, func(owner int) error {
		own := *b
		own.Selected = slices.DeleteFunc(slices.Clone(b.Selected), func(row int32) bool {
			return dataflow.OwnerOf(r.Hashes[row], len(receipts)) != owner
		})
		if len(own.Selected) == 0 {
			return nil
		}
		return x.Aggregate.Receive(owner, input, &own, r, &receipts[owner])
	})
	var late []int
	for _, c := range receipts {
		out.Used(c.UsedRows)
		late = append(late, c.LateRows...)
	}
	slices.Sort(late)
	for _, row := range late {
		out.Late(b, row, 0, 0)
	}
	return err
}

func (r *rig) process(source int, rows []row) {
	r.must(dataflow.ProcessAlone(toOwners{r.a}, 0, batchOf(source, rows), &dataflow.Routes{}, &r.out))
	r.disturb()
}

func (r *rig) drain(call func() (bool, error)) {
	for calls := 0; ; calls++ {
		done, err := call()
		r.must(err)
		if done {
			return
		}
		r.disturb()
		if calls > 100_000 {
			r.Fatal("the operator makes no progress")
		}
	}
}

func (r *rig) advance(w dataflow.Time) {
	r.drain(func() (bool, error) { return r.a.OnWatermark(w, &r.out) })
}

func (r *rig) emitChanges() { r.drain(func() (bool, error) { return r.a.OnChanges(&r.out) }) }

// finish passes the final watermark, and checks that no state is left.
func (r *rig) finish() {
	r.advance(dataflow.MaxTime)
	r.commit()
	if r.store.Usage().Bytes != 0 || r.disk.Len() != 0 {
		r.Fatalf("state is left: %v", r.store.Sizes())
	}
}

func (r *rig) wantView(want map[int64]string) {
	r.Helper()
	if got := r.out.view(); fmt.Sprint(got) != fmt.Sprint(want) {
		r.Fatalf("the results are\n%v\nwant\n%v", got, want)
	}
}

// someFunctions returns a few of the functions. Each is among those of several consecutive seeds.
func someFunctions(r *rand.Rand, seed uint64, table bool) (fns []string) {
	var all []string
	for _, f := range aggregates.Functions {
		if !table || f.FollowsTables() {
			all = append(all, f.Name)
		}
	}
	return []string{all[int(seed)%len(all)], all[r.IntN(len(all))], all[r.IntN(len(all))]}[:1+r.IntN(3)]
}

// someValue returns one of about n numbers, or null. The keys of some of them begin with those of others.
func someValue(r *rand.Rand, n int) codecs.Value {
	i := int64(r.IntN(n) - n/3)
	switch r.IntN(12) {
	case 0:
		return codecs.NullValue()
	case 1, 2:
		return codecs.FloatValue(float64(i) / 7)
	case 3:
		return codecs.Value{Kind: codecs.Decimal, Str: fmt.Sprintf("%d.00000000000000000000001", i)}
	default:
		return codecs.IntValue(i)
	}
}
