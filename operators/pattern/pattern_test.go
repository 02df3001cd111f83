package pattern

import (
	"cmp"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"leat/codecs"
	"leat/dataflow"
	"leat/internal/testenv"
	"leat/operators/aggregates"
)

// Conditions for the kinds 0 and 1.
var (
	isFail = testCondition{kinds: 1, above: -1}
	isOK   = testCondition{kinds: 2, above: -1}
)

func breakIns(withinMs int64, functions ...string) testPattern {
	return testPattern{withinMs: withinMs, steps: []testStep{
		{when: isFail, rows: 3, repeats: true, functions: functions}, {when: isOK, rows: 1},
	}}
}

func (p testPattern) plainConfig() Config { return p.config(1, kindColumn, numberColumn, textColumn) }

func byPlace(a, b testRow) int {
	return cmp.Or(cmp.Compare(a.t, b.t), cmp.Compare(a.partition, b.partition), cmp.Compare(a.offset, b.offset))
}

// feedRandomly gives a rig random rows and watermarks, and returns the rows in order. The kind of a key's rows often
// stays the same for long, so that the key has many attempts. An edit is made halfway, and gets its time then.
func feedRandomly(r *rig, random *rand.Rand, edit *testEdit) (all []testRow) {
	w, kinds, changes := dataflow.Time(-40), make([]int, 1+random.IntN(3)), 1+random.IntN(3)*10
	for batch := range 25 {
		if batch == 12 && edit != nil {
			r.advance(w)
			r.Commit(false)
			edit.at, r.config.WithinMs, r.pattern.withinMs = w, edit.withinMs, edit.withinMs
			r.Restart(r.random != nil)
		}
		rows, partition := make([]testRow, 1+random.IntN(12)), random.IntN(max(1, r.config.Partitions))
		for i := range rows {
			key := random.IntN(len(kinds))
			if random.IntN(changes) == 0 {
				kinds[key] = random.IntN(testKinds)
			}
			rows[i] = testRow{w + dataflow.Time(random.IntN(8)), partition, len(all) + i, key, kinds[key], random.Int64N(9)}
			if r.config.Partitions == 0 {
				rows[i].t = w
			}
			if random.IntN(30) == 0 {
				rows[i].kind = -1
			}
		}
		all = append(all, rows...)
		r.give(rows...)
		if random.IntN(2) == 0 {
			w += dataflow.Time(random.IntN(8) * (1 + 10*(random.IntN(12)/11)))
			r.advance(w)
		}
		if r.random != nil { // the next restart finds its columns in another order, as after an edit
			order := []int{kindColumn, numberColumn, textColumn}
			r.random.Shuffle(len(order), func(i, k int) { order[i], order[k] = order[k], order[i] })
			r.config = r.pattern.config(r.config.Partitions, order...)
		}
	}
	r.finish()
	slices.SortFunc(all, byPlace)
	return all
}

// TestModel: whatever the partitions, watermarks, room, spills and restarts are, each key has the rows of the model.
// Rows of different keys always come in the same order. In every second round, "within" is edited.
func TestModel(t *testing.T) {
	t.Parallel()
	seed, matches := testenv.Seed(t), 0
	for round := range uint64(testenv.Count(100, 600)) {
		random := rand.New(rand.NewPCG(seed, round))
		p := randomPattern(random)
		c, inputSeed := p.config(random.IntN(4), kindColumn, numberColumn, textColumn), random.Uint64()
		calm, disturbed := newRig(t, c, nil), newRig(t, c, random)
		disturbed.pattern = p
		if round%2 == 1 {
			p.edit = &testEdit{withinMs: max(1, p.forMs) + random.Int64N(1+random.Int64N(80))}
		}
		rows := feedRandomly(calm, rand.New(rand.NewPCG(inputSeed, 0)), p.edit)
		feedRandomly(disturbed, rand.New(rand.NewPCG(inputSeed, 0)), p.edit)
		good := slices.DeleteFunc(slices.Clone(rows), func(r testRow) bool { return r.kind < 0 })
		for key := range 3 {
			want := p.output(slices.DeleteFunc(slices.Clone(good), func(r testRow) bool { return r.key != key }))
			if got := calm.byKey[int64(key)]; !slices.Equal(got, want) {
				t.Fatalf("seed %d/%d: %+v gives\n%s\nwant\n%s", seed, round, p, strings.Join(got, "\n"),
					strings.Join(want, "\n"))
			}
		}
		if !slices.Equal(disturbed.lines, calm.lines) {
			t.Fatalf("seed %d/%d: with restarts, %+v gives\n%s\nwant\n%s", seed, round, p,
				strings.Join(disturbed.lines, "\n"), strings.Join(calm.lines, "\n"))
		}
		if used := min(1, c.Partitions) * len(good); len(disturbed.Reasons) != len(rows)-len(good) ||
			disturbed.UsedRows != used {
			t.Fatalf("seed %d/%d: of %d rows, %d are dead and %d used, want %d and %d", seed, round, len(rows),
				len(disturbed.Reasons), disturbed.UsedRows, len(rows)-len(good), used)
		}
		matches += len(calm.lines)
	}
	if matches < 1000 {
		t.Errorf("seed %d: there are only %d matches", seed, matches)
	}
}

// giveKinds gives a rig rows of one key at consecutive times, and advances the watermark past them.
func (r *rig) giveKinds(from dataflow.Time, n, kind int) {
	r.t.Helper()
	rows := make([]testRow, n)
	for i := range rows {
		rows[i] = testRow{t: from + dataflow.Time(i), offset: int(from) + i, kind: kind, n: int64(from) + int64(i)}
	}
	r.give(rows...)
	r.advance(from + dataflow.Time(n))
}

func (r *rig) expect(want ...string) {
	r.t.Helper()
	if !slices.Equal(r.lines, want) {
		r.t.Fatalf("got %.300q, want %.300q", r.lines, want)
	}
}

// TestHotKey: a key has at most MaxAttempts attempts, so its state stops growing. The first one still takes all rows.
func TestHotKey(t *testing.T) {
	t.Parallel()
	r := newRig(t, breakIns(math.MaxInt32, "count", "first").plainConfig(), nil)
	r.text = func(testRow) string { return "" }
	r.giveKinds(0, MaxAttempts, 0)
	full := r.Bytes()
	r.giveKinds(MaxAttempts, 50_000, 0)
	if r.Bytes() > full*5/4 {
		t.Errorf("the state has grown from %d to %d bytes", full, r.Bytes())
	}
	r.Commit(false)
	r.Restart(true)
	r.giveKinds(60_000, 1, 1)
	r.finish()
	r.expect("[0 51000 0] at 60000")
}

// TestTooManyAttempts: the operator fails only if an attempt beyond MaxAttempts might have won. Each pattern gets 1,500
// failures, a restart, and a row of another kind.
func TestTooManyAttempts(t *testing.T) {
	t.Parallel()
	failures := testStep{when: isFail, rows: 1, repeats: true}
	alarm := testPattern{forMs: 5000, withinMs: 5000, clear: &isOK, steps: []testStep{failures}}
	absence := testPattern{forMs: 5000, steps: []testStep{{when: isFail, rows: 1}, failures}}
	readsValues := breakIns(5000, "first")
	readsValues.steps[1].when.above = 0
	for name, c := range map[string]struct {
		pattern testPattern
		at      dataflow.Time // of the last row
		kind    int
		fails   bool
	}{
		"the first attempt wins":      {breakIns(5000), 2000, 1, false},
		"a row ends all attempts":     {breakIns(5000), 2000, 2, false},
		"a kept attempt wins":         {breakIns(5000), 5500, 1, false},
		"a skipped one would win":     {breakIns(5000), 6200, 1, true},
		"the skipped ones expire":     {breakIns(5000), 6500, 1, false},
		"a row ends the skipped ones": {breakIns(5000), 6200, 2, false},
		"the attempts differ":         {readsValues, 2000, 2, true},
		"an alarm":                    {alarm, 6200, 1, false},
		"an absence after many rows":  {absence, 6200, 1, false},
	} {
		r := newRig(t, c.pattern.plainConfig(), nil)
		r.text = func(testRow) string { return "" }
		rows := make([]testRow, 1500)
		for i := range rows {
			rows[i] = testRow{t: dataflow.Time(i), offset: i}
		}
		r.give(append(rows, testRow{t: c.at, offset: len(rows), kind: c.kind})...)
		var err error
		for _, w := range []dataflow.Time{1500, c.at, dataflow.MaxTime} {
			for done := false; !done && err == nil; {
				done, err = r.Op.OnWatermark(w, r)
			}
			if err == nil {
				r.Commit(false)
				r.Restart(true)
			}
		}
		if (err != nil) != c.fails || c.fails && r.lines != nil {
			t.Errorf("%s: the error is %v, and the rows are %q", name, err, r.lines)
		}
	}
}

// TestPendingAlarm: the state of a key does not grow while it waits for ForMs in a single step.
func TestPendingAlarm(t *testing.T) {
	t.Parallel()
	p := testPattern{forMs: 5000, steps: []testStep{{when: isFail, rows: 3, repeats: true, functions: []string{"count"}}}}
	r := newRig(t, p.plainConfig(), nil)
	r.giveKinds(0, 200, 0)
	if k := r.Op.matcher.keys.load(r.Op.matcher.keyOf(0)); len(k.attempts) > 3 {
		t.Errorf("the key has %d attempts", len(k.attempts))
	}
	r.advance(5000)
	r.expect("[0 200] at 5000")
}

// TestLongState: the state of a key with many long values is split among entries.
func TestLongState(t *testing.T) {
	t.Parallel()
	r := newRig(t, breakIns(100, "last").plainConfig(), nil)
	long := strings.Repeat("x", aggregates.MaxTextBytes)
	r.text = func(testRow) string { return long }
	r.giveKinds(0, 12, 0)
	r.Commit(false)
	if parts := r.Op.matcher.keys.parts.Len(); parts != 4 {
		t.Errorf("the key has %d parts", parts)
	}
	r.Restart(true)
	r.advance(105)
	r.giveKinds(105, 1, 1)
	r.finish()
	r.expect("[0 " + long + "] at 105")
}

// TestManyDeadlines: deadlines come in order although they do not fit in the heap, and no call handles all of them.
func TestManyDeadlines(t *testing.T) {
	t.Parallel()
	const keys = 40_000
	silence := testPattern{forMs: 1000, steps: []testStep{{when: isFail, rows: 1}}}
	r := newRig(t, silence.plainConfig(), nil)
	rows := make([]testRow, keys, keys+1)
	for i := range rows {
		rows[i] = testRow{t: dataflow.Time(i / 100), offset: i, key: keys - i}
	}
	r.give(append(rows, testRow{t: 5000, offset: keys, kind: 1})...)
	for done := false; !done; {
		var err error
		if done, err = r.Op.OnWatermark(6000, r); err != nil || len(r.Op.outbox.rows) > keys/2 {
			t.Fatalf("%d rows are in the outbox, with the error %v", len(r.Op.outbox.rows), err)
		}
	}
	r.finish()
	for i, got := range r.lines {
		if want := fmt.Sprintf("[%d] at %d", keys-i/100*100-99+i%100, 1000+i/100); got != want || len(r.lines) != keys {
			t.Fatalf("row %d of %d is %s, want %s", i, len(r.lines), got, want)
		}
	}
}

// TestLongAlarms: a call reads and writes few keys if their values are long, whether deadlines or rows change them.
func TestLongAlarms(t *testing.T) {
	t.Parallel()
	const keys, valueBytes = 600, 20_000
	p := testPattern{forMs: 1000, withinMs: 5000, clear: &isOK}
	p.steps = []testStep{{when: isFail, rows: 1, functions: []string{"last"}}}
	r := newRig(t, p.plainConfig(), nil)
	long := strings.Repeat("x", valueBytes)
	r.text = func(row testRow) string { return long[:valueBytes*(1-row.kind)] }
	begin, end := make([]testRow, keys), make([]testRow, keys+1)
	for i := range keys {
		begin[i] = testRow{t: dataflow.Time(i), offset: i, key: i}
		end[i+1] = testRow{t: 2000, offset: keys + 1 + i, key: i, kind: 1}
	}
	end[0] = testRow{t: 999, offset: keys, key: keys, kind: 1} // all deadlines are between it and the next row
	r.give(begin...)
	r.advance(keys)
	r.give(end...)
	for done := false; !done; {
		var err error
		if done, err = r.Op.OnWatermark(3000, r); err != nil || r.Op.outbox.bytes > 2*sliceBytes {
			t.Fatalf("%d bytes are in the outbox, with the error %v", r.Op.outbox.bytes, err)
		}
	}
	r.finish()
	if len(r.lines) != 2*keys {
		t.Errorf("there are %d rows, want %d", len(r.lines), 2*keys)
	}
}

// TestLargeKeyStaysDecoded: a row of a key that exceeds maxCachedBytes does not rewrite the key's state.
func TestLargeKeyStaysDecoded(t *testing.T) {
	t.Parallel()
	r := newRig(t, breakIns(1000, "last").plainConfig(), nil)
	long := strings.Repeat("x", aggregates.MaxTextBytes)
	r.text = func(testRow) string { return long }
	const rows = maxCachedBytes/aggregates.MaxTextBytes + 1
	r.giveKinds(0, rows, 0)
	r.Commit(false)
	r.giveKinds(rows, 2, 0)
	if len(r.Op.matcher.keys.order) != 1 {
		t.Error("the key has been encoded again")
	}
}

// TestManyAttemptsOfManyKeys: a key that is not in the cache is loaded without decoding most of its attempts. Each
// row begins an attempt, and in the second half also ends one.
func TestManyAttemptsOfManyKeys(t *testing.T) {
	t.Parallel()
	const keys, attempts = 10, 300
	r := newRig(t, breakIns(attempts, "count", "first").plainConfig(), nil)
	r.text = func(testRow) string { return "" }
	rows := make([]testRow, keys)
	giveAll := func(at, kind int) {
		for key := range rows {
			rows[key] = testRow{t: dataflow.Time(at), offset: at*keys + key, key: key, kind: kind, n: int64(at)}
		}
		r.give(rows...)
		r.advance(dataflow.Time(at + 1))
	}
	for at := range 2 * attempts {
		giveAll(at, 0)
		if at < attempts || at%50 != 0 {
			continue
		}
		r.Commit(false)
		k := &r.Op.matcher.keys
		state := k.load(r.Op.matcher.keyOf(0))
		if state.size() < attempts-1 || len(state.attempts) > manyAttempts {
			t.Fatalf("%d of %d attempts are decoded", len(state.attempts), state.size())
		}
		k.store(r.Op.matcher.keyOf(0), state)
	}
	giveAll(2*attempts, 1)
	r.finish()
	for key := range int64(keys) {
		if want := fmt.Sprintf("[%d 299 301] at 600", key); !slices.Equal(r.byKey[key], []string{want}) {
			t.Fatalf("got %q, want %q", r.byKey[key], want)
		}
	}
}

// TestEditOfStoredRun: the attempts of a stored run go their own ways once their condition reads values.
func TestEditOfStoredRun(t *testing.T) {
	t.Parallel()
	p := testPattern{withinMs: 100, steps: []testStep{
		{when: isFail, rows: 1, functions: []string{"first"}},
		{when: isFail, rows: 1, repeats: true, functions: []string{"count"}},
		{when: testCondition{kinds: 3, above: -1}, rows: 1},
	}}
	r := newRig(t, p.plainConfig(), nil)
	r.giveKinds(0, 20, 0)
	r.Commit(false)
	p.steps[1].when.above = 0
	r.config = p.plainConfig()
	r.Restart(true)
	r.give(testRow{t: 20, offset: 20, n: 5}) // it continues only the attempts that have begun with less than 5
	r.advance(105)
	r.expect("[0 5 14] at 104")
}

// TestOverflow: a match whose sum does not fit becomes a dead letter.
func TestOverflow(t *testing.T) {
	t.Parallel()
	c := breakIns(100, "sum").plainConfig()
	c.Steps[0].Values[0].Arg = largestFloat{}
	r := newRig(t, c, nil)
	r.text = func(testRow) string { return "" }
	for i, kind := range []int{0, 0, 0, 1} {
		r.give(testRow{t: dataflow.Time(i), offset: i, kind: kind})
	}
	r.finish()
	r.expect()
	if len(r.Reasons) != 1 || !strings.Contains(r.Reasons[0], "overflow") {
		t.Errorf("the dead letters have the reasons %q", r.Reasons)
	}
}

// TestEdit: an alarm outlives an edit of its conditions and of ForMs, and so do the rows that wait. An attempt keeps its
// deadline, unless a later attempt of its key is due earlier.
func TestEdit(t *testing.T) {
	t.Parallel()
	p := testPattern{forMs: 50, withinMs: 100, clear: &isOK, steps: []testStep{{when: isFail, rows: 1, repeats: true}}}
	r := newRig(t, p.config(1, textColumn, kindColumn), nil)
	r.give(testRow{t: 0, key: 1}, testRow{t: 40, offset: 1, key: 2}, testRow{t: 70, offset: 2, key: 1, kind: 2},
		testRow{t: 41, offset: 3, key: 4})
	r.advance(60)
	r.Commit(false)
	p.forMs, p.clear = 5, &testCondition{kinds: 4, above: -1}
	r.config = p.config(1, numberColumn, kindColumn)
	r.Restart(false)
	r.give(testRow{t: 61, offset: 4, key: 2}, testRow{t: 62, offset: 5, key: 3})
	r.finish()
	r.expect("[1 firing] at 50", "[2 firing] at 66", "[3 firing] at 67", "[1 cleared] at 70", "[4 firing] at 91",
		"[4 expired] at 141", "[2 expired] at 161", "[3 expired] at 162")
}

// TestEditsOfWithin: a longer WithinMs postpones the expiry of an alarm at once, and a shorter one advances it from the
// next row. A dead letter is not such a row, and no expiry is behind the watermark.
func TestEditsOfWithin(t *testing.T) {
	t.Parallel()
	for _, onDisk := range []bool{false, true} {
		p := testPattern{withinMs: 100, clear: &testCondition{above: 0}}
		p.steps = []testStep{{rows: 2, functions: []string{"count"}}}
		c := p.plainConfig()
		c.Steps[0].When = Condition{} // so a row fails only in "clear", when its key has been loaded
		r, offset := newRig(t, c, nil), 0
		give := func(key, kind int, times ...dataflow.Time) {
			for _, at := range times {
				offset++
				r.give(testRow{t: at, offset: offset, key: key, kind: kind})
			}
		}
		edit := func(at dataflow.Time, withinMs int64) {
			r.advance(at)
			r.Commit(false)
			r.config.WithinMs = withinMs
			r.Restart(onDisk)
		}
		give(1, 0, 0, 1)
		give(2, 0, 0, 2)
		give(3, 0, 0, 3)
		edit(50, 300)
		give(1, 0, 150) // its timer stays at 301
		give(4, 0, 160)
		edit(200, 10)
		give(2, 0, 210)
		give(3, -1, 211)
		give(4, 0, 212)
		r.finish()
		r.expect("[1 2 firing] at 1", "[2 2 firing] at 2", "[3 2 firing] at 3", "[4 2 firing] at 212",
			"[2 2 expired] at 220", "[4 2 expired] at 222", "[3 2 expired] at 303", "[1 2 expired] at 450")
	}
}

// TestShorterWithinForWaitingMatch: a row that fits the first step limits the deadlines of earlier attempts, also if it
// completes a match and so begins no attempt.
func TestShorterWithinForWaitingMatch(t *testing.T) {
	t.Parallel()
	p := testPattern{withinMs: 100, steps: []testStep{
		{when: isFail, rows: 1, functions: []string{"first"}},
		{when: testCondition{kinds: 1, above: 0}, rows: 0, repeats: true},
		{when: isFail, rows: 1},
	}}
	r := newRig(t, p.plainConfig(), nil)
	r.give(testRow{t: 0, n: 1}, testRow{t: 1, offset: 1, n: 5})
	r.advance(2)
	r.Commit(false)
	r.config.WithinMs = 10
	r.Restart(true)
	r.give(testRow{t: 2, offset: 2, n: 3})
	r.finish()
	r.expect("[0 5] at 12")
}

// TestShorterForInStoredRun: a condition that holds for the new ForMs matches, although it ends before the deadlines of
// the earlier attempts.
func TestShorterForInStoredRun(t *testing.T) {
	t.Parallel()
	p := testPattern{forMs: 500, steps: []testStep{
		{when: isFail, rows: 1, functions: []string{"first"}},
		{when: isFail, rows: 1, repeats: true, functions: []string{"count"}},
	}}
	r := newRig(t, p.plainConfig(), nil)
	r.giveKinds(0, 30, 0)
	r.Commit(false)
	p.forMs = 5
	r.config = p.plainConfig()
	r.Restart(true)
	r.giveKinds(30, 7, 0)
	r.giveKinds(37, 1, 1)
	r.finish()
	r.expect("[0 0 34] at 35")
}

// TestStoredState pins the format that docs/internals/formats/patterns.md describes.
func TestStoredState(t *testing.T) {
	t.Parallel()
	r := newRig(t, breakIns(10, "count").plainConfig(), nil)
	r.give(testRow{t: 1, key: 7}, testRow{t: 2, offset: 1, key: 7}, testRow{t: 9, offset: 2, key: 7})
	r.advance(3)
	r.Commit(false)
	key, _ := r.Op.matcher.timers.take(dataflow.MaxTime)
	state, _ := r.Op.matcher.keys.entries.Get(key.key)
	header, _ := r.Op.inbox.header.Get(nil)
	const want = `00800000000000000b11` + `000002000102` + `000201000101` + ` "\x00\x03key\bcolumn 1\bcolumn 2\bcolumn 3"`
	if got := fmt.Sprintf("%x %q", state, header); got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

// TestStoredRun pins the format of a long run.
func TestStoredRun(t *testing.T) {
	t.Parallel()
	r := newRig(t, breakIns(20, "count").plainConfig(), nil)
	r.giveKinds(0, 10, 0)
	r.Commit(false)
	state, _ := r.Op.matcher.keys.entries.Get(r.Op.matcher.keyOf(0))
	const want = `03800000000000001415` + `060030` + // wake, last, and the header of the fold
		`0002030001070100` + `0004030001060100` + `0006030001050100` + `0008030001040100` + `000a030001030101` +
		`000c030001030101` + `0000030001080100` + `000e030001030100` + `001002000102` + `001201000101`
	if got := fmt.Sprintf("%x", state); got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

func TestValuesOfFixedSize(t *testing.T) {
	t.Parallel()
	if _, err := New(breakIns(10, "collect").plainConfig()); err == nil {
		t.Error("collect is accepted")
	}
}

// largestFloat is an expression whose sum overflows.
type largestFloat struct{}

func (largestFloat) Eval(*dataflow.Batch, int) (codecs.Value, error) {
	return codecs.FloatValue(math.MaxFloat64), nil
}
