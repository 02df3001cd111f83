package tables

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"leat/codecs"
	"leat/codecs/debezium"
	"leat/codecs/jsoncodec"
	"leat/dataflow"
	"leat/internal/testenv"
	"leat/log"
	"leat/operators/internal/statetest"
)

// follower feeds a Table records of Debezium with the columns id, email and text, and follows its output.
type follower struct {
	dataflow.Emitter
	*Table
	rig     *statetest.Rig[*Table]
	t       *testing.T
	random  *rand.Rand // nil = it is not disturbed
	decoder codecs.Decoder
	reached dataflow.Time
	offsets [2]log.Offset
	rows    map[string]string // by key
	order   []string          // the changes since the last call of emit
}

const (
	byID = iota
	byEmail
)

func newFollower(t *testing.T, key, partitions int, random *rand.Rand) *follower {
	var paths []codecs.Path
	for _, name := range []string{"id", "email", "text"} {
		paths = append(paths, codecs.NewPath(codecs.Step{Member: name}))
	}
	paths = append(paths, debezium.Op, codecs.NewPath(debezium.Before, paths[key].Steps()[0]))
	envelopes := func(paths []codecs.Path) (codecs.Decoder, codecs.FramedDecoder) { return jsoncodec.New(paths), nil }
	rows := func(paths []codecs.Path) (codecs.Decoder, codecs.FramedDecoder) {
		return debezium.New(paths, debezium.Options{}, envelopes), nil
	}
	c := Config{
		Records: Records{Paths: paths, Op: 3, Rows: rows, Envelopes: envelopes, SkipsDeletions: true},
		Keys:    []int{key}, KeyPaths: paths[key : key+1], Before: []int{4}, Width: 5, Partitions: partitions,
	}
	f := &follower{t: t, random: random, rows: map[string]string{}, reached: dataflow.MinTime}
	f.decoder, _ = rows(paths)
	f.rig = statetest.New(t, func() *Table { f.Table = New(c); return f.Table })
	f.rig.EncodeStateLog = encode03
	return f
}

func (f *follower) Used(int)                          {}
func (f *follower) Filtered(int)                      {}
func (f *follower) Dead(*dataflow.Batch, int, string) {}

func textOf(values []codecs.Value) string {
	if len(values) == 0 {
		return ""
	}
	return fmt.Sprint(values[0].Int(), " ", values[1].Str, " ", values[2].Str)
}

func (f *follower) Emit(b *dataflow.Batch) error {
	if f.random != nil && len(b.Selected) > f.random.IntN(12) {
		return dataflow.ErrFull
	}
	f.checkEmitted()
	for _, row := range b.Selected {
		cell := func(c int) codecs.Value { return b.Columns.Cols[c].Value(int(row)) }
		key, text := string(f.AppendKey(nil, &b.Columns, int(row))), textOf([]codecs.Value{cell(0), cell(1), cell(2)})
		if had := f.rows[key]; b.Retracted[row] && had != text || !b.Retracted[row] && had != "" {
			f.t.Fatalf("%q follows %q, retracted: %v", text, had, b.Retracted[row])
		}
		f.rows[key] = text
		if b.Retracted[row] {
			delete(f.rows, key)
		}
		f.order = append(f.order, text)
	}
	return nil
}

func (f *follower) checkEmitted() {
	for id := range int64(8) {
		for _, v := range []codecs.Value{codecs.IntValue(id), codecs.StringValue(fmt.Sprint("e", id))} {
			key := codecs.AppendKey(nil, v)
			if got := textOf(valuesOf(f.Emitted(key))); got != f.rows[string(key)] {
				f.t.Fatalf("Emitted returns %q, want %q", got, f.rows[string(key)])
			}
		}
	}
}

func (f *follower) disturb() {
	if f.random == nil {
		return
	}
	before := f.Table
	f.rig.Disturb(f.random)
	if f.Table != before {
		f.advance(f.reached)
	}
}

func (f *follower) advance(w dataflow.Time) {
	f.reached = w
	for done := false; !done; {
		done, _ = f.OnWatermark(w, f)
	}
}

func (f *follower) emit() {
	f.order = nil
	for done := false; !done; f.disturb() {
		done, _ = f.OnChanges(f)
	}
}

// event is a record of Debezium.
type event struct {
	partition  int
	t          dataflow.Time
	key, value string
	headers    log.Headers
}

func (f *follower) apply(e event) {
	f.offsets[e.partition]++
	b := &dataflow.Batch{
		Source: e.partition, Rows: 1, Selected: []int32{0}, Values: [][]byte{[]byte(e.value)},
		RecordKeys: [][]byte{[]byte(e.key)}, Headers: []log.Headers{e.headers},
		Offsets: []log.Offset{f.offsets[e.partition]}, Times: []dataflow.Time{e.t},
	}
	f.decoder.Decode(b.Values, &b.Columns)
	if err := f.Process(0, b, f); err != nil {
		f.t.Fatal(err)
	}
	f.disturb()
}

func keyOf(id int) string { return fmt.Sprintf(`{"id":%d}`, id) }

func envelope(op, before, after string, lsn int) string {
	return fmt.Sprintf(`{"op":%q,"before":%s,"after":%s,"ts_ms":%d,"source":{"lsn":%[4]d}}`, op, before, after, lsn)
}

func rowOf(id, email int, text string) string {
	return fmt.Sprintf(`{"id":%d,"email":"e%d","text":%q}`, id, email, text)
}

// TestAgainstModel: whatever happens to its state, a table emits the newest row of each key, in the order of their first
// changes, and forgets the deleted rows.
func TestAgainstModel(t *testing.T) {
	t.Parallel()
	for seed := range testenv.Seeds(t, 12) {
		random := rand.New(rand.NewPCG(seed, 1))
		f := newFollower(t, byID, 2, random)
		f.rig.InStateLog = seed%3 == 0
		var newest [8]dataflow.Time
		var rows, emitted [8]string
		var changed []int
		for step := 1; step <= 400; step++ {
			id, text := random.IntN(8), fmt.Sprint(random.IntN(2))
			e := event{partition: step % 2, t: dataflow.Time(10*step + 15*(step%2)), key: keyOf(id)}
			e.value, text = envelope("u", "null", rowOf(id, 0, text), step), fmt.Sprint(id, " e0 ", text)
			if random.IntN(3) == 0 {
				e.value, text = envelope("d", keyOf(id), "null", step), ""
			}
			f.apply(e)
			if e.t > newest[id] {
				newest[id], rows[id] = e.t, text
				if !slices.Contains(changed, id) {
					changed = append(changed, id)
				}
			}
			if random.IntN(4) == 0 {
				f.advance(dataflow.Time(10 * step))
			}
			if random.IntN(10) > 0 && step < 400 {
				continue
			}
			var want []string
			for _, id := range changed {
				if emitted[id] != rows[id] {
					want = append(want, emitted[id], rows[id])
				}
			}
			want, emitted, changed = slices.DeleteFunc(want, func(s string) bool { return s == "" }), rows, nil
			f.emit()
			if seed%3 == 0 { // the state log does not have the exact order
				slices.Sort(f.order)
				slices.Sort(want)
			}
			if !slices.Equal(f.order, want) {
				t.Fatalf("seed %d, step %d: changes %q, want %q", seed, step, f.order, want)
			}
		}
		f.advance(1 << 20)
		f.rig.Commit(false)
		if f.rig.Usage().Bytes != f.Table.rows.Bytes()+f.summary.Bytes() ||
			f.Table.rows.Len() != int64(len(f.rows)) {
			t.Errorf("seed %d: %d rows in %+v", seed, len(f.rows), f.rig.Usage())
		}
	}
}

// randomEvents returns the records of one change, whether or not it makes sense. Some have placeholders.
func randomEvents(random *rand.Rand, step, partitions int) []event {
	id, other, text := random.IntN(8), random.IntN(8), fmt.Sprint("text ", step)
	if random.IntN(2) == 0 {
		text = "__debezium_unavailable_value"
	}
	at := func(id int, value string, headers log.Headers) event {
		return event{id % partitions, dataflow.Time(step*30_000 + random.IntN(60_000)), keyOf(id), value, headers}
	}
	header := func(name string, id int) log.Headers { return log.Headers(nil).Append([]byte(name), []byte(keyOf(id))) }
	deletion := envelope("d", keyOf(id), "null", step)
	switch n := random.IntN(40); {
	case n == 0:
		return []event{at(id, envelope("t", "null", "null", step), nil)}
	case n < 6:
		return []event{at(id, deletion, nil), at(id, "", nil)}[n%2:]
	case n < 14:
		move := []event{
			at(id, deletion, header(debezium.NewKeyHeader, other)),
			at(other, envelope("c", "null", rowOf(other, random.IntN(8), text), step), header(debezium.OldKeyHeader, id)),
		}
		if n%2 == 0 {
			slices.Reverse(move)
		}
		return move
	default:
		return []event{at(id, envelope([]string{"c", "u"}[n%2], "null", rowOf(id, other, text), step), nil)}
	}
}

// TestDisturbed: aliases, carryovers and truncations have the same effects when the state is evicted and restored.
func TestDisturbed(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	for seed := range testenv.Seeds(t, 24) {
		random := rand.New(rand.NewPCG(seed, 2))
		key, partitions := int(seed%2), int(1+seed/2%2)
		calm, f := newFollower(t, key, partitions, nil), newFollower(t, key, partitions, random)
		f.rig.InStateLog = seed%3 == 0
		for step := 1; step <= 200; step++ {
			emits := random.IntN(5) == 0
			for _, e := range randomEvents(random, step, partitions) {
				calm.apply(e)
				f.apply(e)
				// The state log has no truncated rows, whose values a move can still take until they are purged.
				emits = emits || f.rig.InStateLog && strings.Contains(e.value, `"op":"t"`)
			}
			calm.advance(dataflow.Time(step * 30_000))
			f.advance(calm.reached)
			if !emits {
				continue
			}
			calm.emit()
			f.emit()
			if !maps.Equal(f.rows, calm.rows) {
				t.Fatalf("seed %d, step %d: rows %q, want %q", seed, step, f.rows, calm.rows)
			}
			calm.Flush()
			f.Flush()
			if (f.unknown == nil) != (calm.unknown == nil) || f.existing != uint64(len(f.rows)) {
				t.Fatalf("seed %d, step %d: %d rows, unknown %v, want %v", seed, step, f.existing, f.unknown, calm.unknown)
			}
		}
	}
}
