package sessions

import (
	"cmp"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"leat/codecs"
	"leat/dataflow"
	"leat/internal/testenv"
	"leat/operators"
	"leat/operators/aggregates"
	"leat/operators/internal/entry"
	"leat/operators/internal/operatortest"
)

// TestSessionLateness: a row below its watermark is late unless it is within an open session of its partition.
func TestSessionLateness(t *testing.T) {
	t.Parallel()
	const none = dataflow.MinTime
	type row struct {
		key, t, watermark dataflow.Time
		late              bool
	}
	for _, c := range []struct {
		name string
		rows []row
	}{
		{"at the watermark", []row{{1, 5, 5, false}}},
		{"below it", []row{{1, 4, 5, true}}},
		{"within a session", []row{{1, 5, none, false}, {1, 12, none, false}, {1, 7, 12, false}, {1, 5, 12, false}, {1, 12, 13, false}}},
		{"before its first row", []row{{1, 5, none, false}, {1, 12, none, false}, {1, 4, 12, true}}},
		{"behind its last row", []row{{1, 5, none, false}, {1, 12, none, false}, {1, 13, 14, true}}},
		{"within a session that has ended", []row{{1, 5, none, false}, {1, 12, none, false}, {1, 7, 22, true}}},
		{"between two sessions", []row{{1, 5, none, false}, {1, 30, none, false}, {1, 14, 30, true}}},
		{"within the older of two", []row{{1, 5, none, false}, {1, 9, none, false}, {1, 30, none, false}, {1, 6, 10, false}}},
		{"within a session of another key", []row{{1, 5, none, false}, {1, 12, none, false}, {2, 7, 12, true}}},
	} {
		b := operatortest.Column(make([]codecs.Value, len(c.rows))...)
		b.Times, b.Watermarks = nil, nil
		var late []int
		for i, r := range c.rows {
			b.Columns.Cols[0].Set(i, codecs.IntValue(int64(r.key)))
			b.Times, b.Watermarks = append(b.Times, r.t), append(b.Watermarks, r.watermark)
			if r.late {
				late = append(late, i)
			}
		}
		a, err := New(Config{GapMs: testGap, Keys: []int{0}, Partitions: 1})
		if err != nil {
			t.Fatal(err)
		}
		var out operatortest.Collector
		if err := a.Process(0, b, &out); err != nil || !slices.Equal(out.LateRows, late) {
			t.Errorf("%s: late %v, want %v, %v", c.name, out.LateRows, late, err)
		}
	}
}

type failing struct{}

func (failing) Eval(*dataflow.Batch, int) (codecs.Value, error) {
	return codecs.Value{}, errors.New("failed")
}

// TestLateSessionRowWithoutKey: a row whose key cannot be computed is late below the watermark, else a dead letter.
func TestLateSessionRowWithoutKey(t *testing.T) {
	t.Parallel()
	b := operatortest.Column(codecs.IntValue(1), codecs.IntValue(1))
	b.Times, b.Watermarks = []dataflow.Time{5, 5}, []dataflow.Time{5, 6}
	a, err := New(Config{GapMs: testGap, Keys: []int{1}, Partitions: 1,
		Computed: []operators.Computed{{Column: 1, Expr: failing{}}}})
	if err != nil {
		t.Fatal(err)
	}
	var out operatortest.Collector
	if err := a.Process(0, b, &out); err != nil || !slices.Equal(out.LateRows, []int{1}) || len(out.Reasons) != 1 {
		t.Errorf("late %v, dead letters %v, %v", out.LateRows, out.Reasons, err)
	}
}

const (
	testGap     = 10
	testSources = 3
)

// newSessionAggregate groups by column 0 and aggregates column 1.
func newSessionAggregate(t testing.TB, having dataflow.Expr, fns ...string) *Aggregate {
	t.Helper()
	var specs []aggregates.Spec
	for _, fn := range fns {
		x := dataflow.Column(1)
		specs = append(specs, aggregates.Spec{Fn: fn, Arg: x, By: x, Param: 3, Text: fn + "(x)"})
	}
	a, err := New(Config{GapMs: testGap, Keys: []int{0}, Aggregates: specs, Having: having, Partitions: testSources})
	if err != nil {
		t.Fatal(err)
	}
	return a
}

// sessionRow is a row of a source partition.
type sessionRow struct {
	key   int64
	t     dataflow.Time
	value codecs.Value
}

// batchOfSessions is a batch of rows, in which none is late.
func batchOfSessions(source int, rows []sessionRow) *dataflow.Batch {
	b := &dataflow.Batch{Source: source, Rows: len(rows)}
	b.Columns.Reset(len(rows), 2)
	for i, r := range rows {
		b.Columns.Cols[0].Set(i, codecs.IntValue(r.key))
		b.Columns.Cols[1].Set(i, r.value)
		b.Selected = append(b.Selected, int32(i))
		b.Times, b.Watermarks = append(b.Times, r.t), append(b.Watermarks, dataflow.MinTime)
	}
	return b
}

// sessionRun runs logs of several source partitions in some order.
type sessionRun struct {
	*testing.T
	*rand.Rand
	make     func() *Aggregate
	logs     [][]sessionRow
	delay    dataflow.Time
	restores bool
	watch    func() // called after each batch; nil = none

	workers []int // each start has the next of these; nil = one

	a     *Aggregate
	in    dataflow.Operator // takes the batches of a
	state []dataflow.StateEntry
	out   operatortest.Collector
}

func (s *sessionRun) start() {
	s.a = s.make()
	s.in = s.a
	if s.workers != nil {
		s.in, s.workers = operatortest.Divide(s.a, s.workers[0], testSources), append(s.workers[1:], s.workers[0])
	}
}

func (s *sessionRun) rows() []string {
	s.start()
	next, highest := make([]int, len(s.logs)), make([]dataflow.Time, len(s.logs))
	for {
		w := dataflow.MaxTime
		var left []int
		for source, log := range s.logs {
			if next[source] == len(log) {
				continue
			}
			left = append(left, source)
			if next[source] == 0 {
				w = dataflow.MinTime
			} else {
				w = min(w, highest[source]-s.delay)
			}
		}
		s.advance(w)
		if len(left) == 0 {
			return s.out.Rows
		}
		source := left[s.IntN(len(left))]
		from := next[source]
		next[source] = min(len(s.logs[source]), from+1+s.IntN(20))
		batch := s.logs[source][from:next[source]]
		if from == 0 {
			highest[source] = batch[0].t
		}
		for _, r := range batch {
			highest[source] = max(highest[source], r.t)
		}
		if err := s.in.Process(0, batchOfSessions(source, batch), &s.out); err != nil {
			s.Fatal(err)
		}
		s.check()
		if s.watch != nil {
			s.watch()
		}
	}
}

// advance has the operator act on w in chunks, and perhaps restores it between them.
func (s *sessionRun) advance(w dataflow.Time) {
	for {
		done, err := s.a.OnWatermark(w, s.selecting())
		if err != nil {
			s.Fatal(err)
		}
		if s.restores && s.IntN(2) == 0 {
			s.state = operatortest.Snapshot(s, s.a, s.state, s.IntN(5) == 0)
			if n := s.a.ChangedBytes(); n != 0 {
				s.Fatalf("%d bytes have changed since the snapshot", n)
			}
			if s.IntN(3) == 0 {
				s.start()
				for _, e := range s.state {
					if err := s.a.Restore(e); err != nil {
						s.Fatal(err)
					}
				}
			}
		}
		s.check()
		if done {
			return
		}
	}
}

// check holds what sessions say of themselves.
func (s *sessionRun) check() {
	var sum totals
	for store := range s.a.stores {
		sum.add(store.totals())
	}
	if got := s.a.totals(); got.bytes != sum.bytes || got.written != sum.written {
		s.Fatalf("the totals are %v, want %v", got, sum)
	}
	for store := range s.a.stores {
		seen := 0
		for newest := range uint32(len(store.slots)) {
			if x := &store.slots[newest]; !x.live || !store.isNewest(x) {
				continue
			}
			if slot, ok := store.find(store.cells.Hash(newest), store.groupKey(newest)); !ok || slot != newest {
				s.Fatalf("the newest session of a key is not found: %d", newest)
			}
			for slot := newest; ; slot = store.slots[slot].older {
				x := store.slots[slot]
				if seen++; !x.live || seen > store.len() {
					s.Fatalf("session %d is out of its ring", slot)
				}
				if x.older == newest {
					break
				}
				if o := store.slots[x.older]; o.last+testGap > x.first || store.slots[x.older].newer != slot {
					s.Fatalf("session [%d, %d] is behind [%d, %d]", x.first, x.last, o.first, o.last)
				}
			}
			slot := newest
			for _, next := range slices.Concat(store.indexes[string(store.groupKey(newest))]...) {
				if slot = store.slots[slot].newer; slot != next || !store.slots[slot].indexed {
					s.Fatalf("the index has session %d in place of %d", next, slot)
				}
			}
			if slot != newest {
				s.Fatalf("the index ends with session %d, not with %d", slot, newest)
			}
		}
		if seen != store.len() {
			s.Fatalf("%d sessions of %d are in rings", seen, store.len())
		}
	}
}

// randomSessionLogs makes logs without late rows of delay.
func randomSessionLogs(r *rand.Rand, delay dataflow.Time, value func() codecs.Value) [][]sessionRow {
	logs := make([][]sessionRow, testSources)
	keys := 1 + r.Int64N(5)
	step := 1 + r.Int64N(8)
	for source := range logs {
		highest := dataflow.Time(-20)
		for range r.IntN(120) {
			t := max(highest-delay, highest+dataflow.Time(r.Int64N(step)+1)-dataflow.Time(r.Int64N(int64(delay)+1)))
			highest = max(highest, t)
			logs[source] = append(logs[source], sessionRow{r.Int64N(keys), t, value()})
		}
	}
	return logs
}

// naiveSessions counts, sums and collects integers by the definition.
func naiveSessions(logs [][]sessionRow) (rows []string) {
	byKey := map[int64][]sessionRow{}
	for _, log := range logs {
		for _, r := range log {
			byKey[r.key] = append(byKey[r.key], r)
		}
	}
	type session struct {
		end dataflow.Time
		key int64
		row string
	}
	var all []session
	for key, list := range byKey {
		slices.SortStableFunc(list, func(x, y sessionRow) int { return cmp.Compare(x.t, y.t) })
		for from := 0; from < len(list); {
			sum, items := int64(0), []string{}
			to := from
			for ; to == from || to < len(list) && list[to].t-list[to-1].t < testGap; to++ {
				sum += list[to].value.Int()
				items = append(items, fmt.Sprint(list[to].value.Int()))
			}
			end := list[to-1].t + testGap
			all = append(all, session{end, key, fmt.Sprintf(`{"c0":%d,"c1":%d,"c2":%d,"c3":[%s],"c4":%d,"c5":%d}`,
				key, to-from, sum, strings.Join(items, ","), list[from].t, end)})
			from = to
		}
	}
	slices.SortFunc(all, func(x, y session) int { return cmp.Or(cmp.Compare(x.end, y.end), cmp.Compare(x.key, y.key)) })
	for _, s := range all {
		rows = append(rows, s.row)
	}
	return rows
}

// TestSessionsAreThoseOfTheDefinition: whatever the batches, the order of partitions,
// the steps of the watermark, the chunks and the restarts.
func TestSessionsAreThoseOfTheDefinition(t *testing.T) {
	t.Parallel()
	for seed := range testenv.Seeds(t, 400) {
		r := rand.New(rand.NewPCG(seed, 77))
		n := int64(0)
		delay := dataflow.Time(r.IntN(60))
		logs := randomSessionLogs(r, delay, func() codecs.Value { n++; return codecs.IntValue(n) })
		run := sessionRun{T: t, Rand: r, logs: logs, delay: delay, restores: seed%2 == 0,
			make: func() *Aggregate { return newSessionAggregate(t, nil, "count", "sum", "collect") }}
		got, want := run.rows(), naiveSessions(logs)
		if !slices.Equal(got, want) {
			t.Fatalf("seed %d: %d rows\n%s\nwant %d\n%s", seed, len(got), strings.Join(got, "\n"), len(want), strings.Join(want, "\n"))
		}
		if run.a.StateBytes() != 0 {
			t.Fatalf("seed %d: %d bytes of state are left", seed, run.a.StateBytes())
		}
	}
}

// TestManySessionsOfAKey: the rows of a key come in random order, and most of them begin a session.
func TestManySessionsOfAKey(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	r := testenv.Rand(t)
	const delay = 60_000
	logs := make([][]sessionRow, 2)
	n := int64(0)
	for source := range logs {
		for i := range dataflow.Time(1500) {
			n++
			logs[source] = append(logs[source], sessionRow{r.Int64N(40) / 39, 40*i + dataflow.Time(r.Int64N(delay)), codecs.IntValue(n)})
		}
	}
	indexed := 0
	for _, restores := range []bool{false, true} {
		run := sessionRun{T: t, Rand: r, logs: logs, delay: delay, restores: restores, make: func() *Aggregate {
			return newSessionAggregate(t, nil, "count", "sum", "collect")
		}}
		run.watch = func() {
			for _, x := range run.a.owner(0).store(0).indexes {
				indexed = max(indexed, len(slices.Concat(x...)))
			}
		}
		if got, want := run.rows(), naiveSessions(logs); !slices.Equal(got, want) {
			t.Fatalf("%d rows, want %d", len(got), len(want))
		}
		if run.a.StateBytes() != 0 || len(run.a.owner(0).store(0).indexes) != 0 {
			t.Errorf("%d bytes of state and %d indexes are left", run.a.StateBytes(), len(run.a.owner(0).store(0).indexes))
		}
	}
	if indexed <= indexBlock {
		t.Errorf("only %d sessions had an index", indexed)
	}
}

// TestSemantics07SessionsRepeat: all aggregates are equal bit by bit, also where floats
// are folded and partial sessions joined.
func TestSemantics07SessionsRepeat(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	for seed := range testenv.Seeds(t, 150) {
		r := rand.New(rand.NewPCG(seed, 78))
		delay := dataflow.Time(r.IntN(60))
		logs := randomSessionLogs(r, delay, func() codecs.Value {
			switch r.IntN(3) {
			case 0:
				return codecs.IntValue(r.Int64N(9))
			case 1:
				return codecs.NullValue()
			}
			return codecs.FloatValue(r.NormFloat64() * 1e3)
		})
		var first []string
		for i := range 3 {
			run := sessionRun{T: t, Rand: rand.New(rand.NewPCG(seed, uint64(i))), logs: logs, delay: delay, restores: i > 0,
				make: func() *Aggregate {
					return newSessionAggregate(t, operatortest.MoreThan(int64(seed%3)), "count", "sum", "avg", "stddev", "min", "max", "first", "last",
						"min_by", "max_by", "count_distinct", "approx_count_distinct", "percentile", "top_k", "collect")
				}}
			switch got := run.rows(); {
			case i == 0:
				first = got
			case !slices.Equal(got, first):
				t.Fatalf("seed %d: run %d has\n%s\nthe first\n%s", seed, i, strings.Join(got, "\n"), strings.Join(first, "\n"))
			}
		}
	}
}

// TestSemantics04SessionsGiveMemoryBack: with ever new keys, state is as large as what
// is open, after a crowd of them too.
func TestSemantics04SessionsGiveMemoryBack(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	a := newSessionAggregate(t, nil, "count", "min", "collect")
	out := &operatortest.Collector{}
	now, key := dataflow.Time(0), int64(0)
	step := func(rows int) {
		list := make([]sessionRow, rows)
		for i := range list {
			key++
			list[i] = sessionRow{key, now, codecs.StringValue(fmt.Sprintf("%050d", key))}
		}
		if err := a.Process(0, batchOfSessions(0, list), out); err != nil {
			t.Fatal(err)
		}
		for done := false; !done; {
			var err error
			if done, err = a.OnWatermark(now, out); err != nil {
				t.Fatal(err)
			}
		}
		now += testGap / 2
	}
	for range 20 {
		step(100)
	}
	low := a.StateBytes()
	step(50_000)
	high := a.StateBytes()
	for range 20 {
		step(100)
	}
	if n := a.StateBytes(); high < 20*low || n > 6*low {
		t.Errorf("%d bytes of state, then %d, then %d", low, high, n)
	}
	if s := a.owner(0).store(0); s.len() > 300 || len(s.timers) > 2*minSlots {
		t.Errorf("%d sessions with %d timers", s.len(), len(s.timers))
	}
	operatortest.Snapshot(t, a, nil, false)
}

func TestTimers(t *testing.T) {
	t.Parallel()
	const seed = 9
	r := rand.New(rand.NewPCG(seed, seed))
	var h timers
	var want []dataflow.Time
	for range 5000 {
		if r.IntN(3) > 0 || len(want) == 0 {
			at := dataflow.Time(r.IntN(100))
			h.push(timer{at, uint32(at)})
			want = append(want, at)
			continue
		}
		slices.Sort(want)
		if got := h.pop(); got.at != want[0] || got.slot != uint32(want[0]) {
			t.Fatalf("seed %d: %v goes off before %d", seed, got, want[0])
		}
		want = want[1:]
	}
}

// sessionEntryOf is a state entry of a session of key 1 in source 1.
func sessionEntryOf(born, first, last dataflow.Time, words ...byte) dataflow.StateEntry {
	key := codecs.AppendKey(entry.AppendTime([]byte{sessionEntry, 0, 0, 0, 1}, born), codecs.IntValue(1))
	return dataflow.StateEntry{Key: key, Value: append(entry.AppendTime(entry.AppendTime(nil, first), last), words...)}
}

// TestSessionRestoreRefuses: what no rows can have left is not taken for state.
func TestSessionRestoreRefuses(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		name    string
		entries []dataflow.StateEntry
		fits    bool
	}{
		{"two sessions", []dataflow.StateEntry{sessionEntryOf(0, 0, 5, 1), sessionEntryOf(15, 15, 15, 1)}, true},
		{"a session twice", []dataflow.StateEntry{sessionEntryOf(3, 3, 5, 1), sessionEntryOf(3, 0, 9, 1)}, true},
		{"that overlap", []dataflow.StateEntry{sessionEntryOf(0, 0, 5, 1), sessionEntryOf(14, 14, 14, 1)}, false},
		{"that grow into each other", []dataflow.StateEntry{sessionEntryOf(0, 0, 5, 1), sessionEntryOf(15, 14, 15, 1)}, false},
		{"from the other side", []dataflow.StateEntry{sessionEntryOf(15, 15, 15, 1), sessionEntryOf(0, 0, 6, 1)}, false},
		{"born before its first row", []dataflow.StateEntry{sessionEntryOf(0, 1, 5, 1)}, false},
		{"born after its last row", []dataflow.StateEntry{sessionEntryOf(6, 1, 5, 1)}, false},
		{"out of time", []dataflow.StateEntry{sessionEntryOf(0, dataflow.MinTime, dataflow.MaxTime, 1)}, false},
		{"without accumulators", []dataflow.StateEntry{sessionEntryOf(0, 0, 0)}, false},
	} {
		a := newSessionAggregate(t, nil, "count")
		var err error
		for _, e := range c.entries {
			if err = a.Restore(e); err != nil {
				break
			}
		}
		if (err == nil) != c.fits {
			t.Errorf("%s: %v", c.name, err)
		}
	}
}

// FuzzRestoreSessions: any two entries are refused, or are state that can be used.
func FuzzRestoreSessions(f *testing.F) {
	one, two := sessionEntryOf(3, 0, 5, 2, 0, 3), sessionEntryOf(20, 15, 30, 1, 0, 2)
	f.Add(one.Key, one.Value, two.Key, two.Value, false)
	f.Add(one.Key, one.Value, one.Key, []byte(nil), true)
	f.Add(one.Key, one.Value, []byte("w"), codecs.AppendKey(entry.AppendTime(nil, 15), codecs.IntValue(1)), false)
	f.Fuzz(func(t *testing.T, key1, value1, key2, value2 []byte, deleted bool) {
		a := newSessionAggregate(t, nil, "count", "collect")
		if a.Restore(dataflow.StateEntry{Key: key1, Value: value1}) != nil ||
			a.Restore(dataflow.StateEntry{Key: key2, Value: value2, Deleted: deleted}) != nil {
			return
		}
		state := operatortest.Snapshot(t, a, nil, true)
		b := newSessionAggregate(t, nil, "count", "collect")
		for _, e := range state {
			if err := b.Restore(e); err != nil {
				t.Fatal(err)
			}
		}
		r := rand.New(rand.NewPCG(1, 1))
		x, y := sessionRun{T: t, Rand: r, a: a}, sessionRun{T: t, Rand: r, a: b}
		x.advance(dataflow.MaxTime)
		y.advance(dataflow.MaxTime)
		if !slices.Equal(x.out.Rows, y.out.Rows) || a.StateBytes() != 0 {
			t.Fatalf("rows %q, restored %q", x.out.Rows, y.out.Rows)
		}
		if again := operatortest.Snapshot(t, b, nil, true); len(again) != 0 {
			t.Fatalf("state is left: %v", again)
		}
	})
}

func BenchmarkSessions(b *testing.B) {
	for _, c := range []struct {
		name      string
		span, out int64 // ms of a batch; by how much rows are out of order
		keys, gap int64
	}{
		{"growing", 1000, 0, 1000, 10_000}, {"churning", 60_000, 0, 1000, 10_000}, {"out_of_order", 10_000, 30_000, 1000, 10_000},
		{"many_of_a_key", 1_000_000, 10_000_000, 1, 10},
	} {
		b.Run(c.name, func(b *testing.B) {
			const rows = 4096
			a, err := New(Config{GapMs: c.gap, Keys: []int{0}, Partitions: 1, Aggregates: []aggregates.Spec{
				{Fn: "count", Text: "count()"}, {Fn: "sum", Arg: dataflow.Column(0), Text: "sum(x)"},
			}})
			if err != nil {
				b.Fatal(err)
			}
			r := rand.New(rand.NewPCG(1, 1))
			values, at := make([]codecs.Value, rows), make([]dataflow.Time, rows)
			for i := range values {
				values[i] = codecs.IntValue(r.Int64N(c.keys))
				at[i] = dataflow.Time(int64(i)*c.span/rows - r.Int64N(c.out+1))
			}
			batch := operatortest.Column(values...)
			batch.Watermarks = slices.Repeat([]dataflow.Time{dataflow.MinTime}, rows)
			now := dataflow.Time(0)
			out := &operatortest.Collector{}
			b.ReportAllocs()
			for b.Loop() {
				for i := range at {
					batch.Times[i] = now + at[i]
				}
				if err := a.Process(0, batch, out); err != nil {
					b.Fatal(err)
				}
				for done := false; !done; {
					if done, err = a.OnWatermark(now-dataflow.Time(c.out), out); err != nil {
						b.Fatal(err)
					}
				}
				now += dataflow.Time(c.span)
			}
			b.ReportMetric(float64(b.N)*rows/b.Elapsed().Seconds()/1e6, "Mrows/s")
		})
	}
}
