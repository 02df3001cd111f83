package top

import (
	"bytes"
	"cmp"
	"fmt"
	"maps"
	"math"
	"math/rand/v2"
	"slices"
	"testing"

	"leat/codecs"
	"leat/dataflow"
	"leat/internal/testenv"
	"leat/operators/internal/entry"
	"leat/operators/internal/statetest"
)

// results are the rows that a Table has put out and not withdrawn, by group.
type results struct {
	t     *testing.T
	room  int
	rows  map[int64]int64
	count int // of all rows and withdrawals
}

// unwritable is a value for which the row of a group cannot be computed.
const unwritable = 7

func (r *results) Emit(b *dataflow.Batch) error {
	if len(b.Selected) > r.room {
		return dataflow.ErrFull
	}
	for _, row := range b.Selected {
		key, value := b.Columns.Cols[0].Value(int(row)).Int(), b.Columns.Cols[1].Value(int(row)).Int()
		_, known := r.rows[key]
		if known != (b.UpsertOps[row] != dataflow.Upsert) {
			r.t.Fatalf("group %d: operation %d", key, b.UpsertOps[row])
		}
		if value == unwritable {
			b.UpsertOps[row] = map[bool]dataflow.UpsertOp{true: dataflow.Withdraw, false: dataflow.OnlyTry}[known]
		}
		r.rows[key] = value
		if b.UpsertOps[row] == dataflow.Withdraw || b.UpsertOps[row] == dataflow.OnlyTry {
			delete(r.rows, key)
		}
		r.count++
	}
	return nil
}

func (r *results) Filtered(int)                                            {}
func (r *results) Used(int)                                                {}
func (r *results) Waiting(int)                                             {}
func (r *results) LateWindows(int64)                                       {}
func (r *results) Unnested(int)                                            {}
func (r *results) Full() bool                                              { return false }
func (r *results) Late(*dataflow.Batch, int, dataflow.Time, dataflow.Time) {}
func (r *results) Dead(*dataflow.Batch, int, string)                       { r.t.Error("a dead letter") }

// TestTable changes groups at random. The rows in the results are the first ones of each ranking, also if the state is
// evicted or restored in between, and if the query is edited at a restart.
func TestTable(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	for seed := range testenv.Seeds(t, 150) {
		random := rand.New(rand.NewPCG(seed, 1))
		var config Config
		rig := statetest.New(t, func() *Table {
			if config.N == 0 || config.IsPlain() && random.IntN(4) == 0 {
				config = Config{By: by(1, random.IntN(2) == 0), N: 1 + random.IntN(5), Keys: 1}
				config.Per = []dataflow.Expr{dataflow.Column(2)}[:random.IntN(2)]
				if seed%150 >= 100 {
					config.Offset, config.Ties = int(seed%4), seed%4 == 0 || random.IntN(2) == 0
					config.N = []int{config.N, config.N, math.MaxInt}[seed%3]
				}
			}
			return NewTable(config, byFirstColumn, fmt.Sprint(config))
		})
		rig.InStateLog, rig.EncodeStateLog = random.IntN(2) == 0 && config.IsPlain(), encode03
		out, groups := &results{t: t, rows: map[int64]int64{}}, map[int64]int64{}
		for round := range 31 {
			for range random.IntN(20) {
				key := random.Int64N(40)
				delete(groups, key)
				if random.IntN(3) > 0 {
					groups[key] = random.Int64N(map[bool]int64{false: 100, true: 12}[config.Ties])
				}
				change(t, rig.Op, out, key, groups)
			}
			for key := int64(0); round == 30 && key < 40; key++ {
				delete(groups, key)
				change(t, rig.Op, out, key, groups)
			}
			for done := false; !done; {
				rig.Disturb(random)
				out.room = random.IntN(5)
				done = step(t, rig.Op, out)
			}
			if want := firstOf(groups, config); !maps.Equal(out.rows, want) {
				t.Fatalf("seed %d: the first groups are %v, want %v", seed, out.rows, want)
			}
		}
		if left := rig.Bytes(); left != 0 {
			t.Fatalf("seed %d: %d bytes are left without groups", seed, left)
		}
	}
}

func step(t *testing.T, table *Table, out *results) (done bool) {
	t.Helper()
	done, err := table.OnChanges(out)
	if err != nil {
		t.Fatal(err)
	}
	return done
}

func drain(t *testing.T, table *Table, out *results) {
	t.Helper()
	for out.room = maxRows; !step(t, table, out); {
	}
}

// change tells a table the value of a group, or that it is gone. Column 2 is the parity of the value.
func change(t *testing.T, table *Table, out *results, key int64, groups map[int64]int64) {
	t.Helper()
	b := &dataflow.Batch{Source: -1, Rows: 1, Selected: []int32{0}, UpsertOps: []dataflow.UpsertOp{dataflow.Upsert}}
	value, found := groups[key]
	if !found {
		b.UpsertOps[0] = dataflow.Withdraw
	}
	b.Columns.Reset(1, 3)
	for c, v := range []int64{key, value, value % 2} {
		b.Columns.Cols[c].Set(0, codecs.IntValue(v))
	}
	if err := table.Process(0, b, out); err != nil {
		t.Fatal(err)
	}
}

func firstOf(groups map[int64]int64, c Config) map[int64]int64 {
	keys := slices.SortedFunc(maps.Keys(groups), func(a, b int64) int {
		return cmp.Or(compareRanked(codecs.IntValue(groups[a]), codecs.IntValue(groups[b]), c.By[0].Descending), cmp.Compare(a, b))
	})
	first, taken, last := map[int64]int64{}, map[int64]int{}, map[int64]int64{}
	for _, key := range keys {
		per := groups[key] % 2 * int64(len(c.Per))
		taken[per]++
		place := taken[per] - c.Offset
		if place <= c.N {
			last[per] = groups[key]
		}
		if place > 0 && (place <= c.N || c.Ties && groups[key] == last[per]) && groups[key] != unwritable {
			first[key] = groups[key]
		}
	}
	return first
}

// TestTableOnDisk: after a restart, the replacement of a leader reads and writes a few entries, however many groups
// there are. Nothing is emitted again.
func TestTableOnDisk(t *testing.T) {
	t.Parallel()
	config := Config{By: by(1, false), N: 3, Keys: 1}
	rig := statetest.New(t, func() *Table { return NewTable(config, byFirstColumn, "") })
	out, groups := &results{t: t, rows: map[int64]int64{}}, map[int64]int64{}
	for key := range int64(5000) {
		groups[key] = 100 + key
		change(t, rig.Op, out, key, groups)
	}
	drain(t, rig.Op, out)
	rig.Commit(false)
	rig.Restart(true)
	rig.Disk.Written, out.count = 0, 0
	delete(groups, 1)
	change(t, rig.Op, out, 1, groups)
	drain(t, rig.Op, out)
	rig.Commit(false)
	if want := firstOf(groups, config); !maps.Equal(out.rows, want) || out.count != 2 {
		t.Errorf("after %d rows the first groups are %v, want %v", out.count, out.rows, want)
	}
	if u := rig.Usage(); u.Misses > 10 || u.Memory > 10_000 || rig.Disk.Written > 500 {
		t.Errorf("%d bytes were written, and the store has %+v", rig.Disk.Written, u)
	}
}

// TestTableWithdrawsMany: an edit merges more rankings than are decided on in one go.
func TestTableWithdrawsMany(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	config := Config{By: by(1, false), N: 1, Keys: 1, Per: []dataflow.Expr{dataflow.Column(0)}}
	rig := statetest.New(t, func() *Table { return NewTable(config, byFirstColumn, fmt.Sprint(config)) })
	out, groups := &results{t: t, rows: map[int64]int64{}}, map[int64]int64{}
	for key := range int64(maxDecided + 10) {
		groups[key] = 100 + key
		change(t, rig.Op, out, key, groups)
	}
	drain(t, rig.Op, out)
	if len(out.rows) != len(groups) {
		t.Fatalf("%d of %d groups were emitted", len(out.rows), len(groups))
	}
	rig.Commit(false)
	config.Per = nil
	rig.Restart(false)
	drain(t, rig.Op, out)
	if len(out.rows) != 1 || out.rows[0] != 100 {
		t.Errorf("%d rows are left", len(out.rows))
	}
}

// TestRanks: the bytes of ranks sort as the values do, whatever follows them.
func TestRanks(t *testing.T) {
	t.Parallel()
	values := []codecs.Value{
		codecs.NullValue(), {}, codecs.BoolValue(false), codecs.IntValue(-1), codecs.IntValue(1), codecs.FloatValue(1),
		{Kind: codecs.Decimal, Str: "1.00000000000000000000001"}, codecs.IntValue(1 << 60), codecs.IntValue(1<<60 + 1),
		codecs.StringValue(""), codecs.StringValue("a"), codecs.StringValue("a\x00"), codecs.ObjectValue("{}"),
	}
	for _, descending := range []bool{false, true} {
		for _, a := range values {
			for _, b := range values {
				x, y := entry.AppendRank(nil, a, descending, false), entry.AppendRank(nil, b, descending, false)
				want := compareRanked(a, b, descending)
				if bytes.Compare(x, y) != want || want != 0 && bytes.HasPrefix(x, y) {
					t.Errorf("%v and %v have the ranks %x and %x", a, b, x, y)
				}
			}
		}
	}
}

// TestTableOfRelease03 continues with three groups. The first two are in the results, and the first one is gone.
func TestTableOfRelease03(t *testing.T) {
	t.Parallel()
	rig := statetest.New(t, func() *Table { return NewTable(Config{By: by(1, false), N: 2, Keys: 1}, byFirstColumn, "") })
	rig.EncodeStateLog = encode03
	rig.RestoreStateLog(
		"0d6704bff0000000000000 0103030100000000000000030a00000000000000030000000000000000",
		"9c6704c000000000000000 0101030200000000000000031400000000000000030000000000000000",
		"1e6704c008000000000000 0100030300000000000000031e00000000000000030000000000000000",
	)
	rig.Migrate()
	out := &results{t: t, rows: map[int64]int64{1: 10, 2: 20}}
	drain(t, rig.Op, out)
	if !maps.Equal(out.rows, map[int64]int64{2: 20, 3: 30}) {
		t.Errorf("the first groups are %v", out.rows)
	}
}

// encode03 is statetest.Rig.EncodeStateLog for a Table.
func encode03(t *Table, w *dataflow.StateWriter) {
	for e := range t.groups.Changes(w.Full) {
		number, key := byte(codecs.KeyHash(e.Key)), append([]byte{groupEntry}, e.Key...)
		if e.Deleted {
			w.Delete(number, key)
		} else {
			g := decodeGroup(e.Value)
			w.Put(number, key, append([]byte{byte(g.flags)}, g.cells...))
		}
	}
}

var byFirstColumn = Rows{Identity: []int{0}}

func by(column int, descending bool) []Order {
	return []Order{{Expr: dataflow.Column(column), Descending: descending}}
}

// compareRanked compares values for the ranking: null comes last in both directions.
func compareRanked(a, b codecs.Value, descending bool) int {
	switch {
	case a.IsNull() && b.IsNull():
		return 0
	case a.IsNull():
		return 1
	case b.IsNull():
		return -1
	case descending:
		return codecs.Compare(b, a)
	}
	return codecs.Compare(a, b)
}
