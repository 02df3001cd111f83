package oracle

import (
	"cmp"
	"context"
	"encoding/binary"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"leat/codecs"
	"leat/dataflow"
	"leat/dataflow/keyed"
	"leat/internal/testenv"
	"leat/log"
	"leat/operators/aggregates"
	"leat/queries/engine"
	"leat/queries/output"
	"leat/queries/plan"
	"leat/queries/querytest/fakebus"
	"leat/queries/stored/checkpoint"
	"leat/queries/stored/keyedlog"
)

// checkAccounted restores the last checkpoint into new operators, and fails unless they count the same bytes of state as
// the job that wrote it. It runs after every job of every case. So the size of a state depends on what the state
// contains, not on the changes that led to it, and a query that was within its limit stays within it after a restart.
//
// A job that was killed may have been in the middle of emitting changes. Its state may then be larger than the restored one.
// A join that has postponed late rows of its table may restore some that it had dropped for newer rows, if those have
// since expired. They can no longer match, and expire in turn.
func (e *caseRun) checkAccounted(killed bool) error {
	saved, version, err := checkpoint.Load(e.Bus, fakebus.DataShard, queryID)
	if err != nil || version == 0 || saved.Completed || saved.Deferred != nil {
		return err
	}
	if !hasActedOnWatermark(&saved, e.plan) {
		return nil // windows were being closed
	}
	if killed && e.plan.PairsOnArrival && (saved.Draining || saved.HoldsChanges()) {
		return nil // a join may have been making pairs, which Advance would finish
	}
	var partitions []plan.Partitions
	for _, s := range saved.Sources {
		partitions = append(partitions, plan.Partitions{Count: len(s.Partitions), Began: cmp.Or(s.Began, len(s.Partitions))})
	}
	advanced := advancedOf(&saved)
	if slices.ContainsFunc(e.plan.Sources, func(s plan.Source) bool { return s.Apart }) {
		return nil // the checkpoint does not say up to which watermark of these sources the state has expired
	}
	built, err := e.plan.Build(partitions, e.held, nil)
	if err != nil {
		return err
	}
	if err := e.restore(built.Graph, saved.StateFrom); err != nil {
		return err
	}
	if built.Graph.UsesStore() && saved.Keyed == nil {
		return nil // no job has saved its state yet
	}
	for done := advanced == dataflow.MinTime; !done; {
		if done, _, err = built.Graph.Advance(advanced, discard{}); err != nil {
			return err
		}
	}
	for done := killed || built.Graph.StateBytes() >= saved.StateBytes; !done; { // large groups sort their values again
		if done, _, err = built.Graph.Changes(discard{}); err != nil {
			return err
		}
	}
	if err := built.Graph.Flush(); err != nil {
		return err
	}
	got := built.Graph.StateBytes()
	if got > saved.StateBytes && !e.postponed || got < saved.StateBytes && !(killed && e.plan.Changes) {
		return fmt.Errorf("epoch %d has %d bytes of state, which are restored as %d", saved.Epoch, saved.StateBytes, got)
	}
	return nil
}

// advancedOf returns the watermark on which the operators had fully acted at a checkpoint.
func advancedOf(saved *checkpoint.Checkpoint) dataflow.Time {
	if saved.Advanced == nil {
		return dataflow.MinTime
	}
	return dataflow.Time(*saved.Advanced)
}

// hasActedOnWatermark reports whether that is the watermark of the sources.
func hasActedOnWatermark(saved *checkpoint.Checkpoint, of *plan.Plan) bool {
	watermark := dataflow.MaxTime
	for i, s := range saved.Sources {
		for _, p := range s.Partitions {
			if !p.Finished() {
				watermark = min(watermark, p.Watermark(of.Sources[i].WatermarkDelay()))
			}
		}
	}
	return advancedOf(saved) == watermark
}

// restore applies the committed entries of the state log from an offset on, and then those of the keyed log.
func (e *caseRun) restore(g *dataflow.Graph, from log.Offset) error {
	store := g.Store()
	logged, err := e.restoreStateLog(g, from)
	if err == nil && logged {
		err = e.restoreKeyedLog(store)
	}
	if err != nil {
		return err
	}
	return g.Open()
}

// restoreStateLog also reports whether the keyed state is in its own log.
func (e *caseRun) restoreStateLog(g *dataflow.Graph, from log.Offset) (logged bool, err error) {
	const epochEnd, keyedMark, epochBegin = "\xff", "\xfe\x00", "\xfe\x01"
	const postponedMark = "\x00p" // the key group and the key, after the number of the join
	var epoch []log.Record
	for {
		frames, err := e.Bus.Read(output.State.Topic(queryID), 0, from, 1<<20, nil)
		if err != nil || frames.Empty() {
			return logged, err
		}
		cursor := frames.Records(from)
		for r, ok := cursor.Next(); ok; r, ok = cursor.Next() {
			if string(r.Key) == epochBegin {
				begin, _ := binary.Uvarint(r.Value[1:])
				epoch = slices.DeleteFunc(epoch, func(r log.Record) bool { return r.Offset < log.Offset(begin) })
				continue
			}
			if string(r.Key) == spilledMark {
				continue
			}
			if string(r.Key) != epochEnd {
				epoch = append(epoch, r)
				continue
			}
			for _, entry := range epoch {
				e.postponed = e.postponed || len(entry.Key) == 3 && string(entry.Key[1:]) == postponedMark
				if string(entry.Key) == keyedMark {
					logged = true
				} else if err := g.Restore(entry.Key, entry.Value); err != nil {
					return false, err
				}
			}
			epoch = nil
		}
		from = frames.Next()
	}
}

// restoreKeyedLog fails unless the entries have the sizes that the job has recorded. A job with part of its state on disk
// only adds up the changes, so this finds an Insert of an entry that existed.
func (e *caseRun) restoreKeyedLog(store *keyed.Store) error {
	p, err := e.Bus.Partition(output.Keyed.Topic(queryID), 0)
	if err != nil {
		return err
	}
	reader := keyedlog.Reader{Topics: e.Bus, ID: queryID}
	last, err := reader.Replay(context.Background(), p.First, p.Next, 0, store.Restore)
	if got := store.Sizes(); err == nil && !maps.Equal(got, last.Sizes) {
		return fmt.Errorf("the spaces of epoch %d have the sizes %v, and are restored with %v", last.Epoch, last.Sizes, got)
	}
	return err
}

// discard is a dataflow.Sink that drops everything.
type discard struct{}

func (discard) Rows(*dataflow.Batch) error                              { return nil }
func (discard) Filtered(int)                                            {}
func (discard) Used(int)                                                {}
func (discard) Unnested(int)                                            {}
func (discard) Waiting(int)                                             {}
func (discard) LateWindows(int64)                                       {}
func (discard) Late(*dataflow.Batch, int, dataflow.Time, dataflow.Time) {}
func (discard) Dead(*dataflow.Batch, int, string, string)               {}
func (discard) Full() bool                                              { return false }
func (discard) Enter(int) int                                           { return 0 }
func (discard) Passed(int, int, int)                                    {}
func (discard) Unmatched(int, [2]int64)                                 {}

// newPlainRun returns a run of a live query over the topic "events", with one partition, default options and no faults.
func newPlainRun(t *testing.T, members string) *caseRun {
	t.Helper()
	c := &Case{Query: &Query{Topic: "events"}, Logs: make([][]Record, 1)}
	e := &caseRun{Bus: fakebus.New(), c: c, s: newSchedule(c), held: &fakebus.Values{}}
	e.s.options, e.s.keyed = engine.Options{}, keyedSchedule{}
	if err := e.CreateTopic("events", 1); err != nil {
		t.Fatal(err)
	}
	compiled, _, problems := plan.Names{Topics: e}.Compile(t.Context(), []byte(`{"name":"q",`+members+"}"))
	if len(problems) > 0 {
		t.Fatal(members, problems)
	}
	e.plan = compiled
	return e
}

// appendRows appends n records with a later append time than all before. A value "" deletes the row of its key.
func (e *caseRun) appendRows(t *testing.T, n int, record func(i int) (key, value string)) {
	t.Helper()
	var block log.Block
	for i := range n {
		key, value := record(i)
		block.Add([]byte(key), []byte(value))
	}
	e.SetTime(int64(len(e.c.Logs[0])))
	if err := e.AppendBlock("events", 0, block); err != nil {
		t.Fatal(err)
	}
	e.c.Logs[0] = append(e.c.Logs[0], make([]Record, n)...)
}

// catchUp runs a new job until it has read everything, and returns the bytes of state in its last checkpoint.
func (e *caseRun) catchUp(t *testing.T) int64 {
	t.Helper()
	e.at = []log.Offset{-1}
	if err := e.run(t.Context(), &feeding{}); err != nil {
		t.Fatal(err)
	}
	saved, _, err := checkpoint.Load(e.Bus, fakebus.DataShard, queryID)
	if err != nil {
		t.Fatal(err)
	}
	return saved.StateBytes
}

// TestStateOfATableOfConstantSize: while the rows of a table are replaced by others of the same size, the state does not
// grow. When all rows have been deleted, nothing is left of it.
func TestStateOfATableOfConstantSize(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	const table = `"source":{"topic":"events","table":true},`
	specs := map[string]string{
		"rows":   table + `"select":{"id":"key()","x":"x"}`,
		"groups": table + `"group_by":["x"],"aggregate":{"n":"count()"},"having":"n > 0"`,
		"top":    table + `"group_by":["x"],"aggregate":{"n":"sum(y)"},"top":{"n":3,"by":"n"}`,
		"lookup": table + `"lookup":{"kv":"names","key":"g","as":"v"},"group_by":["v.name"],"aggregate":{"n":"max(x)"}`,
		"join": `"join":{"left":{"topic":"events","table":true},"right":{"topic":"events","table":true},"on":[["x","x"]]},` +
			`"group_by":["left.g"],"aggregate":{"n":"max(right.y)"}`,
	}
	for _, f := range aggregates.Functions {
		arguments := f.Arguments()
		if s := f.Second; s != nil && s.IsNumber() {
			arguments = fmt.Sprintf("(x, %d)", min(max(3, s.Min), s.Max))
		} else if s != nil && s.IsText {
			arguments = "(string(x), ',')"
		} else if f.Only == codecs.Bool {
			arguments = "(y > 3)"
		}
		if f.FollowsTables() {
			specs[f.Name] = table + `"group_by":["g"],"aggregate":{"a":"` + f.Name + arguments + `"}`
		}
	}
	for name, spec := range specs {
		t.Run(name, func(t *testing.T) {
			const rows = 300
			e := newPlainRun(t, spec)
			e.s.options = engine.Options{BatchRows: rows, EpochRows: rows}
			for g := range 3 {
				e.held.Put("names", fmt.Sprint(g), `{"name":"Ann"}`)
			}
			round := 0
			replace := func(times int) int64 {
				for range times {
					round++
					e.appendRows(t, rows, func(i int) (key, value string) {
						return fmt.Sprint(i), fmt.Sprintf(`{"g":%d,"x":%d,"y":%d}`, i%3, 100_000+round*rows+i, i%7)
					})
				}
				return e.catchUp(t)
			}
			if first, last := replace(2), replace(8); last > first*101/100 {
				t.Errorf("the state has grown from %d to %d bytes", first, last)
			}
			e.appendRows(t, rows, func(i int) (key, value string) { return fmt.Sprint(i), "" })
			// A deletion is remembered until there is a later record, so this one is all that remains. In each table it
			// takes three entries: the row, its place in the index by time, and the counters.
			e.appendRows(t, 1, func(int) (key, value string) { return "none", "" })
			if left := e.catchUp(t); left > 250*int64(len(e.plan.Sources)) {
				t.Errorf("%d bytes of state are left of an empty table", left)
			}
		})
	}
}

// TestRestartWithinTheLimit: a query whose state fits its limit exactly goes on after a restart, although the state log
// has keys that have expired and rows that were replaced.
func TestRestartWithinTheLimit(t *testing.T) {
	t.Parallel()
	const source = `"source":{"topic":"events","event_time":"t"},`
	const side = `{"topic":"events","event_time":"t"}`
	for name, spec := range map[string]string{
		"running groups":  source + `"group_by":["k"],"aggregate":{"n":"count()","s":"sum(t)"},"emit":"changes","max_state_bytes":9000000`,
		"groups that end": source + `"group_by":["k"],"ttl":"2s","aggregate":{"n":"count()"},"emit":"changes"`,
		"sessions":        source + `"group_by":["k"],"window":{"session":"2s"},"aggregate":{"n":"max(k)"}`,
		"windows":         source + `"group_by":["k"],"window":{"tumbling":"1h"},"aggregate":{"n":"collect(t)"}`,
		"lag":             source + `"lag":{"by":["k"],"within":"1s","values":{"before":"t"}}`,
		"distinct":        source + `"distinct":{"by":["k"],"within":"1s"}`,
		"join":            `"join":{"left":` + side + `,"right":` + side + `,"on":[["k","k"]],"window":{"within":"1s"}}`,
	} {
		t.Run(name, func(t *testing.T) {
			e := newPlainRun(t, spec)
			e.s.options = engine.Options{BatchRows: 500, EpochRows: 500}
			e.appendRows(t, 5000, func(i int) (key, value string) { return "", fmt.Sprintf(`{"t":%d,"k":"user %d"}`, i, i%3000) })
			e.appendRows(t, 1, func(int) (key, value string) { return "", `{"t":5900,"k":"last"}` })
			held := e.catchUp(t)
			e.s.options.StateLimit = held
			if again := e.catchUp(t); again != held {
				t.Errorf("%d bytes of state are %d after a restart", held, again)
			}
		})
	}
}

// TestLargeGroupsOfTables: the values of a large group have entries of their own in the state log. Values that were
// retracted are gone after a restart, also if the group has just become large, and if it has no values left.
func TestLargeGroupsOfTables(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	e := newPlainRun(t, `"source":{"topic":"events","table":true},"aggregate":{"least":"min(x)","n":"count_distinct(x)"}`)
	const many = 10_100
	for _, step := range []struct {
		rows  int
		value func(i int) string // "" deletes the row
		full  bool               // a full snapshot is due, because the state log is much larger than the state
		want  string
	}{
		{rows: 10, value: func(i int) string { return fmt.Sprint(i) }, want: `{"least":0,"n":10}`},
		{rows: many, value: func(i int) string { return fmt.Sprint(100 + i) }, want: `{"least":100,"n":10100}`},
		{rows: 1, value: func(int) string { return "101" }, want: `{"least":101,"n":10099}`},
		{rows: many, value: func(i int) string { return map[int]string{0: "null"}[i] }, want: `{"least":null,"n":0}`},
		{rows: 1, value: func(int) string { return "null" }, full: true, want: `{"least":null,"n":0}`},
		{rows: 2, value: func(int) string { return "null" }, want: `{"least":null,"n":0}`},
		{rows: 1, value: func(int) string { return "7" }, want: `{"least":7,"n":1}`},
	} {
		e.s.options = engine.Options{EpochInterval: 1 << 60, StateLogBytes: 1 << 30}
		if step.full {
			e.s.options.StateLogBytes = 1
		}
		e.appendRows(t, step.rows, func(i int) (key, value string) {
			if x := step.value(i); x != "" {
				value = `{"x":` + x + "}"
			}
			return fmt.Sprint(i), value
		})
		e.catchUp(t)
		if got, err := presentRows(e); err != nil || strings.Join(got.rows, " ") != step.want {
			t.Fatalf("%v, rows %s, want %s", err, got.rows, step.want)
		}
	}
}
