package tables

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"leat/codecs"
	"leat/codecs/debezium"
	"leat/codecs/jsoncodec"
	"leat/dataflow"
	"leat/dataflow/crew"
	"leat/dataflow/keyed/keyedtest"
	"leat/internal/testenv"
	"leat/log"
)

// shape is a kind of table, whose rows have the fields id and text.
type shape struct {
	name   string
	config func(c *Config)
	key    string // format of the key of a record
}

func shapes() []shape {
	id := codecs.NewPath(codecs.Step{Member: "id"})
	enveloped := func(c *Config) {
		c.Paths = append(c.Paths, debezium.Op, codecs.NewPath(debezium.Before, id.Steps()[0]))
		c.Op, c.Before, c.Width = 2, []int{3}, 4
		c.Rows = func(paths []codecs.Path) (codecs.Decoder, codecs.FramedDecoder) {
			return debezium.New(paths, debezium.Options{}, c.Envelopes), nil
		}
	}
	return []shape{
		{"Debezium", enveloped, `{"id":%d}`},
		{"Debezium with plain keys", enveloped, "%d"},
		{"flat", func(c *Config) { c.Flat, c.Rewritten, c.Withdrawable = true, true, true }, `{"id":%d}`},
		{"source", func(c *Config) { c.OfSource = true }, "%d"},
		{"by record", func(c *Config) {
			c.Keys, c.KeyPaths, c.Width, c.ByRecord, c.FromRecordKey = []int{2}, nil, 3, true, true
		}, `{"id":%d}`},
	}
}

// divided runs a Table with some workers in a graph, and writes down all that can be observed.
type divided struct {
	dataflow.Sink
	t      *testing.T
	config Config
	table  *Table
	graph  *dataflow.Graph
	disk   keyedtest.Disk
	room   int // rows

	seen           []string
	used, filtered int
	plain, batches int // that were applied by the owners, and all
}

func newDivided(t *testing.T, s shape, partitions, workers int) *divided {
	paths := []codecs.Path{codecs.NewPath(codecs.Step{Member: "id"}), codecs.NewPath(codecs.Step{Member: "text"})}
	decoders := func(paths []codecs.Path) (codecs.Decoder, codecs.FramedDecoder) { return jsoncodec.New(paths), nil }
	d := &divided{t: t, config: Config{Records: Records{Paths: paths, Op: -1, Rows: decoders, Envelopes: decoders},
		Keys: []int{0}, KeyPaths: paths[:1], Width: 2, Partitions: partitions}}
	s.config(&d.config)
	d.start(workers)
	return d
}

func (d *divided) start(workers int) {
	d.table, d.graph = New(d.config), dataflow.NewGraph(dataflow.Input{Partitions: d.config.Partitions})
	d.graph.Add("table", "", d.table, 0)
	w := crew.New(crew.Config{Size: workers})
	d.graph.Divide(w, dataflow.NewLocalExchange(w))
}

func (d *divided) check(err error) {
	if err != nil {
		d.t.Helper()
		d.t.Fatal(err)
	}
}

func (d *divided) note(what ...any)        { d.seen = append(d.seen, fmt.Sprintln(what...)) }
func (d *divided) Used(rows int)           { d.used += rows }
func (d *divided) Filtered(rows int)       { d.filtered += rows }
func (d *divided) Unnested(int)            {}
func (d *divided) Waiting(int)             {}
func (d *divided) LateWindows(int64)       {}
func (d *divided) Passed(int, int, int)    {}
func (d *divided) Unmatched(int, [2]int64) {}
func (d *divided) Full() bool              { return false }
func (d *divided) Enter(int) int           { return 0 }

func (d *divided) Dead(b *dataflow.Batch, row int, _, reason string) { d.note(b.Offsets[row], reason) }

func (d *divided) Rows(b *dataflow.Batch) error {
	if len(b.Selected) > d.room {
		return dataflow.ErrFull
	}
	d.room -= len(b.Selected)
	d.note("a batch")
	for _, row := range b.Selected {
		d.note(b.Retracted[row], b.Columns.Cols[0].Value(int(row)), b.Columns.Cols[1].Value(int(row)))
	}
	return nil
}

// feed processes the records of a partition.
func (d *divided) feed(partition int, first log.Offset, events []event) {
	b := &dataflow.Batch{Source: partition, Rows: len(events)}
	for i, e := range events {
		var key []byte
		if e.key != "" {
			key = []byte(e.key)
		}
		b.Values, b.RecordKeys = append(b.Values, []byte(e.value)), append(b.RecordKeys, key)
		b.Headers, b.Times = append(b.Headers, e.headers), append(b.Times, e.t)
		b.Selected, b.Offsets = append(b.Selected, int32(i)), append(b.Offsets, first+log.Offset(i))
	}
	decoder, _ := d.config.Rows(d.config.Paths)
	decoder.Decode(b.Values, &b.Columns)
	b.Columns.Widen(d.config.Width)
	for i, e := range events {
		if d.config.ByRecord && e.key != "" {
			b.Columns.Cols[2].Set(i, codecs.StringValue(e.key))
		}
	}
	d.table.key, d.table.before = nil, nil // only Table.Process uses these buffers
	d.check(d.graph.Process(b, d))
	d.batches++
	if d.table.key == nil && d.table.before == nil {
		d.plain++
	}
	memory, unflushed := d.graph.Cached()
	lasting := d.graph.Warnings()
	d.note(d.used, d.filtered, memory, unflushed, d.graph.StateBytes(), d.table.OnlyAdds(), d.table.oddKeys, lasting)
}

// emit emits changes until the room is used up.
func (d *divided) emit(room int) {
	d.room = room
	for done, moved := false, true; !done && moved; {
		var err error
		done, moved, err = d.graph.Changes(d)
		d.check(err)
	}
}

func (d *divided) advance(w dataflow.Time) {
	for done := false; !done; {
		var err error
		done, _, err = d.graph.Advance(w, d)
		d.check(err)
	}
}

// commit takes a snapshot, and notes all its entries.
func (d *divided) commit() {
	d.check(d.graph.Flush())
	d.graph.Store().Snapshot(&d.disk, false)
	c, _ := d.disk.NewCursor()
	for more := c.SeekGE(nil); more; more = c.Next() {
		d.seen = append(d.seen, fmt.Sprintf("%q %q", c.Key(), c.Value()))
	}
}

func (d *divided) restart(workers int, onDisk bool) {
	d.commit()
	sizes := d.graph.Store().Sizes()
	d.start(workers)
	if onDisk {
		d.graph.Store().Attach(&d.disk, sizes)
	} else {
		d.check(d.disk.Restore(d.graph.Store()))
	}
	d.check(d.graph.Open())
}

func (d *divided) compare(want *divided, what string) {
	d.t.Helper()
	for i := range max(len(d.seen), len(want.seen)) {
		if i >= len(d.seen) || i >= len(want.seen) || d.seen[i] != want.seen[i] {
			d.t.Fatalf("%s: got %q, want %q", what, d.seen[min(i, len(d.seen)):min(i+3, len(d.seen))],
				want.seen[min(i, len(want.seen)):min(i+3, len(want.seen))])
		}
	}
}

// writer makes the records of a table in a database.
type writer struct {
	shape
	enveloped bool
	random    *rand.Rand
	exists    map[int]bool
	step      int
}

func (w *writer) record(id int, op, before, after string) event {
	e := event{key: fmt.Sprintf(w.key, id), value: after}
	w.step++
	if w.enveloped {
		e.value = envelope(op, before, after, w.step)
	}
	return e
}

// usual returns the records that insert, update or delete a row.
func (w *writer) usual(id int) []event {
	row := fmt.Sprintf(`{"id":%d,"text":"%d"}`, id, w.random.IntN(3))
	switch {
	case !w.exists[id]:
		w.exists[id] = true
		return []event{w.record(id, "c", "null", row)}
	case w.random.IntN(3) > 0:
		return []event{w.record(id, "u", []string{"null", row}[w.random.IntN(2)], row)}
	}
	w.exists[id] = false
	tombstoneRecord := event{key: fmt.Sprintf(w.key, id)}
	if w.enveloped {
		return []event{w.record(id, "d", keyOf(id), "null"), tombstoneRecord}[:1+w.random.IntN(2)]
	}
	return []event{tombstoneRecord}
}

// unusual returns a record that may concern more than the row of its key.
func (w *writer) unusual(id, other int, truncates bool) event {
	row := fmt.Sprintf(`{"id":%d,"text":"odd"}`, id)
	e := w.record(id, "c", "null", row)
	header := func(name string) log.Headers {
		return log.Headers(nil).Append([]byte(name), fmt.Appendf(nil, w.key, other))
	}
	switch w.random.IntN(15) {
	case 0:
		e.key = fmt.Sprintf(w.key, other)
	case 1:
		e.key = fmt.Sprintf(`{"id": %d}`, id)
	case 2:
		e = w.record(id, "u", keyOf(other), row)
	case 3:
		e = w.record(id, "u", "null", fmt.Sprintf(`{"id":%d,"text":"__debezium_unavailable_value"}`, id))
	case 4:
		e.headers = header(debezium.OldKeyHeader)
	case 5:
		e = w.record(id, "d", keyOf(id), "null")
		e.headers = header(debezium.NewKeyHeader)
	case 6:
		e = w.record(id, "d", keyOf(other), "null")
	case 7, 8:
		e.value = ""
	case 9: // a row whose key is the text of a number, and its tombstone record may mean either
		e = w.record(id, "c", "null", fmt.Sprintf(`{"id":"%d","text":"text"}`, id))
	case 10:
		e = w.record(id, "c", "null", fmt.Sprintf(`{"id":%d,"withdrawn":true}`, id))
		e.key = ""
	case 11:
		e = w.record(id, "c", "null", `{"text":"no key"}`)
	case 12:
		e = w.record(id, "m", "null", fmt.Sprintf(`{"id":%d,"__deleted":"true"}`, id))
	case 13:
		e = event{}
	default:
		if truncates {
			e = w.record(id, "t", "null", "null")
		}
	}
	return e
}

// follow feeds random records, of which one in so many is unusual. It restarts the table with each of some numbers of
// workers in turn.
func follow(t *testing.T, s shape, seed uint64, unusual int, workers ...int) *divided {
	random := rand.New(rand.NewPCG(seed, 3))
	// A truncation of rows on disk has no certain order.
	partitions, evicts, keys := 1+int(seed%2), seed/2%2 == 0, 4+random.IntN(12)
	d := newDivided(t, s, partitions, workers[0])
	w := writer{shape: s, enveloped: d.config.Op >= 0, random: random, exists: map[int]bool{}}
	var next [2]log.Offset
	for round := 1; round <= 40; round++ {
		var events []event
		for range random.IntN(12) {
			id := random.IntN(keys)
			if unusual > 0 && random.IntN(unusual) == 0 {
				events = append(events, w.unusual(id, random.IntN(keys), !evicts))
			} else {
				events = append(events, w.usual(id)...)
			}
		}
		for i := range events {
			events[i].t = dataflow.Time(round*100_000 + i + min(1, unusual)*random.IntN(2)*150_000)
		}
		p := random.IntN(partitions)
		d.feed(p, next[p], events)
		next[p] += log.Offset(len(events))
		if random.IntN(2) == 0 {
			d.advance(dataflow.Time((round + 1) * 100_000))
		}
		if random.IntN(2) == 0 {
			d.emit(random.IntN(30))
		}
		switch n := random.IntN(12); {
		case n == 0:
			d.restart(workers[round%len(workers)], evicts && round%2 == 0)
		case n <= 2:
			d.commit()
			if n == 1 && evicts {
				d.graph.Release()
				d.graph.Store().Evict(&d.disk, 0)
			}
		case n == 3 && unusual > 0 && !evicts && random.IntN(3) == 0:
			d.table.ReadAgain(p)
			d.feed(p, next[p]-log.Offset(len(events)), events)
			d.table.EndReadAgain(p, int64(next[p]))
		}
	}
	d.emit(1 << 20)
	d.commit()
	return d
}

// TestWorkers: the batches, the rejects, the counts and the stored entries do not depend on the number of workers, and
// the owners apply all usual records.
func TestWorkers(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	for _, s := range shapes() {
		for seed := range testenv.Seeds(t, 24) {
			unusual := []int{0, 10, 40}[seed%3]
			want := follow(t, s, seed, unusual, 1)
			for _, workers := range [][]int{{2, 7}, {7, 1, 2}} {
				got := follow(t, s, seed, unusual, workers...)
				got.compare(want, fmt.Sprintf("%s, seed %d, workers %v", s.name, seed, workers))
				if unusual == 0 && !slices.Contains(workers, 1) && got.plain != got.batches {
					t.Errorf("%s, seed %d: the owners have applied %d of %d batches", s.name, seed, got.plain, got.batches)
				}
			}
		}
	}
}

// TestWorkersAndLargeBatches: batches end at the same changes, by their number or by their size, and a truncation that
// takes several walks deletes the rows in the order of their last changes.
func TestWorkersAndLargeBatches(t *testing.T) {
	t.Parallel()
	var want *divided
	for _, workers := range []int{1, 2, 7} {
		d := newDivided(t, shapes()[0], 1, workers)
		w := writer{shape: shapes()[0], enveloped: true}
		for round, rows := range []int{2500, 300} {
			var events []event
			for id := range rows {
				events = append(events, w.record(id, "u", "null", fmt.Sprintf(`{"id":%d,"text":"%0*d"}`, id, round*2000, id)))
			}
			d.feed(0, log.Offset(round*2500), events)
			if round == 0 {
				d.commit()
			}
			d.emit(1 << 20)
		}
		from := len(d.seen)
		d.feed(0, 5000, []event{w.record(0, "t", "null", "null")})
		d.emit(1 << 20)
		if workers > 1 {
			d.compare(want, fmt.Sprint(workers, " workers"))
			continue
		}
		want = d
		deleted := slices.DeleteFunc(slices.Clone(d.seen[from+1:]), func(s string) bool { return s == "a batch\n" })
		if first := fmt.Sprintln(true, codecs.IntValue(300), codecs.StringValue("300")); len(deleted) != 2500 ||
			deleted[0] != first {
			t.Errorf("%d rows are deleted, beginning with %q; want 2500 and %q", len(deleted), deleted[0], first)
		}
	}
}
