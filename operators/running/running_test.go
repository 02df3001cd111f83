package running

import (
	"cmp"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"

	"leat/codecs"
	"leat/dataflow"
	"leat/internal/testenv"
	"leat/operators/aggregates"
	"leat/operators/internal/grouping"
	"leat/operators/internal/operatortest"
	"leat/operators/sessions"
)

const testSources = 3

// streamRun gives the same random rows to running groups and to session windows.
type streamRun struct {
	*rig
	input    *rand.Rand
	moreKeys int64
	model    *sessions.Aggregate
	modelOut results
	settled  func() // if set, it is called whenever all changes have been emitted
}

func newSessions(t testing.TB, c Config) *sessions.Aggregate {
	model, err := sessions.New(sessions.Config{GapMs: cmp.Or(c.TTLMs, sessions.MaxGapMs), Keys: []int{0},
		Aggregates: c.Aggregates, Partitions: c.Partitions, Changes: c.Changes})
	if err != nil {
		t.Fatal(err)
	}
	return model
}

// newStreamRun returns a random run. If fns are given, they take the place of its random functions.
func newStreamRun(t testing.TB, seed uint64, fns ...string) *streamRun {
	r := rand.New(rand.NewPCG(seed, 1))
	c := Config{TTLMs: []int64{0, 3, 12, 40}[r.IntN(4)], Aggregates: calls(someFunctions(r, seed, false)...),
		Partitions: testSources, Changes: r.IntN(3) > 0, Starts: true}
	r.IntN(5) // the logs of TestContinuesFromTheStateLog were recorded with this draw
	if r.IntN(2) == 0 {
		c.Having = oddCount{}
	}
	if fns != nil {
		c.Aggregates = calls(fns...)
	}
	s := &streamRun{rig: newRig(t, c, rand.New(rand.NewPCG(seed, 2))), input: r, model: newSessions(t, c)}
	s.modelOut.width = s.out.width
	return s
}

func (s *streamRun) drainModel(call func() (bool, error)) {
	for done := false; !done; {
		var err error
		done, err = call()
		s.must(err)
	}
}

func (s *streamRun) run() {
	r := s.input
	keys, values, delay, step := 1+r.Int64N(6)+s.moreKeys, []int{9, 80, 2000}[r.IntN(3)], dataflow.Time(r.IntN(50)), 1+r.IntN(4)
	var highest [testSources]dataflow.Time
	for round := range 25 {
		s.beginRound(round)
		source, rows := r.IntN(testSources), make([]row, r.IntN(60))
		for i := range rows {
			w := highest[source] - delay
			highest[source] += dataflow.Time(r.IntN(step) * r.IntN(2))
			rows[i] = row{key: r.Int64N(keys), x: someValue(r, values), y: someValue(r, 5), watermark: w,
				t: highest[source] - dataflow.Time(r.IntN(int(delay)+3)*r.IntN(2))}
			if rows[i].t == highest[source] && r.IntN(40) == 0 {
				highest[source] += 30
			}
			if s.config.TTLMs == 0 {
				rows[i].watermark = dataflow.MinTime
			}
		}
		s.process(source, rows)
		s.must(s.model.Process(0, batchOf(source, rows), &s.modelOut))
		w := slices.Min(highest[:]) - delay
		if r.IntN(2) == 0 {
			s.advance(w)
			s.drainModel(func() (bool, error) { return s.model.OnWatermark(w, &s.modelOut) })
		}
		if r.IntN(3) == 0 {
			s.compareOpenGroups()
			if s.settled != nil {
				s.settled()
			}
		}
	}
	s.finish()
	s.drainModel(func() (bool, error) { return s.model.OnWatermark(dataflow.MaxTime, &s.modelOut) })
	if !slices.Equal(s.out.LateRows, s.modelOut.LateRows) || s.out.UsedRows != s.modelOut.UsedRows {
		s.Fatalf("late rows %v, want %v", s.out.LateRows, s.modelOut.LateRows)
	}
	if got, want := s.finalRows(&s.out), s.finalRows(&s.modelOut); got != want {
		s.Fatalf("the final rows are\n%s\nwant\n%s", got, want)
	}
}

// compareOpenGroups checks that the results have the newest session of each key.
func (s *streamRun) compareOpenGroups() {
	s.commit()
	if s.config.TTLMs > 0 && s.a.OldestStart() != s.model.OldestStart() {
		s.Fatalf("the oldest start is %d, want %d", s.a.OldestStart(), s.model.OldestStart())
	}
	if !s.config.Changes {
		return
	}
	s.emitChanges()
	s.drainModel(func() (bool, error) { return s.model.OnChanges(&s.modelOut) })
	open := map[[2]int64]result{}
	for _, x := range s.modelOut.rows {
		open[[2]int64{x.key, x.start}] = x
		if x.op == dataflow.Withdraw {
			delete(open, [2]int64{x.key, x.start})
		}
	}
	want := map[int64]string{}
	for _, x := range slices.SortedFunc(maps.Values(open), func(x, y result) int { return cmp.Compare(x.start, y.start) }) {
		want[x.key] = x.text
		if s.config.Having != nil && x.count%2 == 0 {
			delete(want, x.key)
		}
	}
	s.wantView(want)
}

func (s *streamRun) finalRows(of *results) string {
	rows := slices.DeleteFunc(slices.Clone(of.rows), func(x result) bool {
		return !x.final || x.op == dataflow.Withdraw || s.config.Having != nil && x.count%2 == 0
	})
	if of == &s.modelOut && s.config.TTLMs == 0 {
		slices.SortFunc(rows, func(x, y result) int { return cmp.Compare(x.key, y.key) })
	}
	var lines []string
	for _, x := range rows {
		lines = append(lines, x.text)
	}
	return strings.Join(lines, "\n")
}

// TestGroupsAreSessions: running groups have the results of session windows, bit by bit and in the same order, whatever
// is in memory or on disk.
func TestGroupsAreSessions(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	for seed := range testenv.Seeds(t, 4*len(aggregates.Functions)) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) { newStreamRun(t, seed).run() })
	}
}

// runTable changes the rows of a table at random, and compares the results with those over the remaining rows.
// fns are as in newStreamRun.
func runTable(t testing.TB, seed uint64, prepare func(*rig), fns ...string) {
	r := rand.New(rand.NewPCG(seed, 3))
	c := Config{Aggregates: calls(someFunctions(r, seed, true)...), Changes: true, Table: true}
	if fns != nil {
		c.Aggregates = calls(fns...)
	}
	x := newRig(t, c, rand.New(rand.NewPCG(seed, 4)))
	prepare(x)
	keys, values := 1+r.Int64N(3), []int{50, 300}[r.IntN(2)]
	var table []row
	for round := range 24 {
		x.beginRound(round)
		var rows []row
		for range r.IntN(70) {
			if shrinks := round%12 >= 6; len(table) == 0 || shrinks == (r.IntN(10) == 0) {
				table = append(table, row{key: r.Int64N(keys), x: someValue(r, values), y: someValue(r, 9)})
				rows = append(rows, table[len(table)-1])
				continue
			}
			i := r.IntN(len(table))
			table[i].retracted = true
			rows, table = append(rows, table[i]), slices.Delete(table, i, i+1)
		}
		x.process(-1, rows)
		if r.IntN(3) > 0 {
			x.emitChanges()
			x.wantView(plainResults(t, c.Aggregates, table))
		}
	}
	x.finish()
	x.wantView(plainResults(t, c.Aggregates, table))
}

// plainResults aggregates the rows of a table in memory.
func plainResults(t testing.TB, specs []aggregates.Spec, table []row) map[int64]string {
	list, err := aggregates.CompileTable(specs)
	if err != nil {
		t.Fatal(err)
	}
	groups, slots, in, b := list.NewGroups(), map[int64]uint32{}, list.NewOperands(), batchOf(-1, table)
	for i, r := range table {
		if _, found := slots[r.key]; !found {
			slots[r.key] = groups.AddSlot(0)
		}
		if reason := list.Evaluate(in, b, i); reason != "" {
			t.Fatal(reason)
		}
		list.Add(groups, slots[r.key], in)
	}
	want := map[int64]string{}
	for key, slot := range slots {
		want[key] = fmt.Sprint(key)
		for i := range specs {
			v, _ := list.Result(i, []aggregates.Partial{groups.Partial(slot, 0)})
			want[key] += " " + string(codecs.AppendJSON(nil, v))
		}
	}
	return want
}

// TestGroupsOfTables: the groups grow beyond the size of an entry, and shrink to nothing.
func TestGroupsOfTables(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	for seed := range testenv.Seeds(t, 2*len(aggregates.Functions)) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) { runTable(t, seed, func(*rig) {}) })
	}
}

// numbered returns n rows. f makes each from its number.
func numbered(n int, f func(i int64) row) []row {
	rows := make([]row, n)
	for i := range rows {
		rows[i] = f(int64(i))
	}
	return rows
}

// TestCostOfAChange: a change of a group on disk reads and writes little, whatever the size of the group.
func TestCostOfAChange(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	for _, f := range aggregates.Functions {
		for _, c := range []Config{{}, {TTLMs: 1000}, {Table: true}} {
			c.Aggregates = calls(f.Name)
			if c.Table && !f.FollowsTables() {
				continue
			}
			c.Changes = !strings.HasPrefix(f.Name, "collect") && f.Name != "string_agg" // their results have all values
			x, size := newRig(t, c, nil), int64(0)
			value := func(i int64) row { return row{x: codecs.IntValue(i * 7919 % 100_003), y: codecs.IntValue(i)} }
			for _, next := range []int64{30, 250, 2100} {
				x.process(0, numbered(int(next-size), func(i int64) row { return value(size + i) }))
				x.emitChanges()
				x.evict()
				for size = next; size < next+12; size++ {
					written, misses := x.disk.Written, x.store.Usage().Misses
					rows := []row{value(size)}
					if c.Table {
						rows = append(rows, value(size-next/2))
						rows[1].retracted = true
					}
					x.process(0, rows)
					x.emitChanges()
					x.commit()
					u := x.store.Usage()
					if limit := 2000 + 2000*min(1, 2000/int(size)); x.disk.Written-written > limit || u.Misses-misses > 12 ||
						u.Memory > 12_000 {
						t.Errorf("%s of %d values, ttl %d, table %v: %d bytes written, %d reads, %d bytes in memory", f.Name, size,
							c.TTLMs, c.Table, x.disk.Written-written, u.Misses-misses, u.Memory)
					}
					x.evict()
				}
			}
		}
	}
}

// TestOnlyChangesAreEmittedAfterARestart: all groups are emitted again only if their output has changed.
func TestOnlyChangesAreEmittedAfterARestart(t *testing.T) {
	t.Parallel()
	const groups = 2*grouping.ChunkRows + 10
	x := newRig(t, Config{Aggregates: calls(), Changes: true}, nil)
	emitted := func(what string, want int) {
		x.out.rows = nil
		x.emitChanges()
		if len(x.out.view()) != want {
			t.Errorf("%s: rows of %d groups, want %d", what, len(x.out.view()), want)
		}
	}
	x.process(0, numbered(groups, func(i int64) row { return row{key: i} }))
	emitted("at first", groups)
	x.restart(true)
	emitted("after a restart", 0)
	if x.store.Usage().Misses > 1 {
		t.Errorf("%d reads after a restart", x.store.Usage().Misses)
	}
	x.process(0, []row{{key: 5}, {key: 7}})
	x.restart(true)
	emitted("changes before a restart", 2)

	x.config.Output = 1
	x.restart(true)
	if _, err := x.a.OnChanges(&x.out); err != nil || len(x.a.owner(0).groups) > grouping.ChunkRows {
		t.Errorf("the first step after an edit has loaded %d groups, %v", len(x.a.owner(0).groups), err)
	}
	x.config.Output = 0
	x.restart(true)
	emitted("after an edit that was undone", groups)
	x.restart(false)
	emitted("after the next restart", 0)
}

// TestManyGroupsEndInOrder: also if they are on disk, and more than one chunk.
func TestManyGroupsEndInOrder(t *testing.T) {
	t.Parallel()
	const groups = 2*grouping.ChunkRows + 10
	for _, ttl := range []int64{0, groups * 3} {
		x := newRig(t, Config{TTLMs: ttl, Aggregates: calls()}, nil)
		x.process(0, numbered(groups, func(i int64) row { return row{key: groups - 1 - i, t: dataflow.Time(i)} }))
		x.process(0, numbered(groups, func(i int64) row { return row{key: i, t: dataflow.Time(groups + i)} }))
		x.drain(func() (bool, error) {
			x.evict()
			return x.a.OnWatermark(dataflow.MaxTime, &x.out)
		})
		byKey := func(x, y result) int { return cmp.Compare(x.key, y.key) }
		x.finish()
		if len(x.out.rows) != groups || !slices.IsSortedFunc(x.out.rows, byKey) {
			t.Errorf("ttl %d: %d rows, sorted: %v", ttl, len(x.out.rows), slices.IsSortedFunc(x.out.rows, byKey))
		}
	}
}

// TestEntriesOfLongSessionsStaySmall: one partition keeps a session open, in which another one has many gaps. And a
// group has many sessions while the watermark stands still.
func TestEntriesOfLongSessionsStaySmall(t *testing.T) {
	t.Parallel()
	x := newRig(t, Config{TTLMs: 10, Aggregates: calls("last"), Partitions: 2}, nil)
	for i := range dataflow.Time(200) {
		written, at := x.disk.Written, 14*i
		x.process(0, []row{{t: at, watermark: at}, {t: at + 7, watermark: at}})
		x.process(1, []row{{t: at, watermark: at}, {key: 1, t: at, watermark: at}})
		x.evict()
		if x.disk.Written-written > 300 {
			t.Fatalf("round %d has written %d bytes", i, x.disk.Written-written)
		}
	}
	x.finish()
	if len(x.out.rows) != 201 {
		t.Errorf("%d rows", len(x.out.rows))
	}
}

// TestPartitionsInParallel processes partitions at the same time.
func TestPartitionsInParallel(t *testing.T) {
	t.Parallel()
	x := newRig(t, Config{Aggregates: calls("count_distinct", "max"), Partitions: testSources}, nil)
	var all sync.WaitGroup
	for source := range int64(testSources) {
		all.Go(func() {
			rows := numbered(2048, func(i int64) row { return row{key: i % 2, x: codecs.IntValue(source + i)} })
			if err := x.a.Process(0, batchOf(int(source), rows), &operatortest.Collector{}); err != nil {
				t.Error(err)
			}
		})
	}
	all.Wait()
	x.finish()
	x.wantView(map[int64]string{0: "0 3072 2049 2048", 1: "1 3072 2049 2049"})
}

// failingSelect is an Emitter that cannot write the rows, as operators.Project says it.
type failingSelect struct{ operatortest.Collector }

func (*failingSelect) Emit(b *dataflow.Batch) error {
	for _, row := range b.Selected {
		b.UpsertOps[row] = dataflow.OnlyTry
	}
	return nil
}

// TestUnwrittenRowsAreNotWithdrawn: the group has no row in the results if a later operator could not write it.
func TestUnwrittenRowsAreNotWithdrawn(t *testing.T) {
	t.Parallel()
	x := newRig(t, Config{Aggregates: calls(), Table: true, Changes: true}, nil)
	x.process(-1, []row{{}})
	x.drain(func() (bool, error) { return x.a.OnChanges(&failingSelect{}) })
	x.process(-1, []row{{retracted: true}})
	x.emitChanges()
	if len(x.out.rows) > 0 {
		t.Errorf("emitted %v", x.out.rows)
	}
}

// TestCacheGrowsOnlyForGroupsThatReturn: groups that get a single row do not stay decoded.
func TestCacheGrowsOnlyForGroupsThatReturn(t *testing.T) {
	t.Parallel()
	const groups, epoch = 40_000, 4000
	x := newRig(t, Config{Aggregates: calls()}, nil)
	for pass := range 2 {
		for first := int64(0); first < groups; first += epoch {
			x.process(0, numbered(epoch, func(i int64) row { return row{key: first + i} }))
			x.commit()
		}
		if cached := len(x.a.owner(0).groups); pass == 0 && cached > groups/2 || pass == 1 && cached != groups {
			t.Errorf("%d of %d groups are cached after pass %d", cached, groups, pass)
		}
	}
}

// TestRowsThatContinueASession: in a batch whose rows are deferred, a session ends after exactly the time to live, and
// a row that follows a commit is saved by the next one.
func TestRowsThatContinueASession(t *testing.T) {
	t.Parallel()
	r := newRig(t, Config{TTLMs: 10, Aggregates: calls("max"), Partitions: 1}, nil)
	for _, times := range [][]dataflow.Time{{0, 1, 10, 20, 21}, {22, 23, 24, 25}} {
		r.process(0, numbered(len(times), func(i int64) row { return row{x: codecs.IntValue(int64(times[i])), t: times[i]} }))
		r.commit()
	}
	r.restart(false)
	r.finish()
	var got []string
	for _, result := range r.out.rows {
		got = append(got, result.text)
	}
	if want := []string{"0 3 10", "0 6 25"}; !slices.Equal(got, want) {
		t.Errorf("the sessions are %q, want %q", got, want)
	}
}
