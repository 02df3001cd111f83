package tables

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"leat/codecs"
	"leat/codecs/debezium"
	"leat/codecs/jsoncodec"
	"leat/dataflow"
	"leat/log"
	"leat/operators/internal/entry"
	"leat/operators/internal/statetest"
)

// run feeds a Table, and keeps its rows by their first column.
type run struct {
	dataflow.Emitter
	*Table
	rig  *statetest.Rig[*Table]
	t    *testing.T
	next log.Offset
	have map[string]bool
	room int // batches until Emit fails; negative = no limit
}

func newRun(t *testing.T, c Config) *run {
	c.Partitions, c.Rows = 1, func(paths []codecs.Path) (codecs.Decoder, codecs.FramedDecoder) {
		return jsoncodec.New(paths), nil
	}
	r := &run{t: t, next: 10, have: map[string]bool{}, room: -1}
	r.rig = statetest.New(t, func() *Table { r.Table = New(c); return r.Table })
	r.rig.EncodeStateLog = encode03
	return r
}

func (r *run) Used(int)     {}
func (r *run) Filtered(int) {}

func (r *run) Emit(b *dataflow.Batch) error {
	if r.room == 0 {
		return dataflow.ErrFull
	}
	r.room--
	for _, row := range b.Selected {
		name := string(codecs.AppendKeyText(nil, b.Columns.Cols[0].Value(int(row))))
		if r.have[name] != b.Retracted[row] {
			r.t.Errorf("%s comes or goes twice", name)
		}
		r.have[name] = true
		if b.Retracted[row] {
			delete(r.have, name)
		}
	}
	return nil
}

// put processes a record with its columns.
func (r *run) put(key, value string, columns ...codecs.Value) {
	r.next++
	b := &dataflow.Batch{
		Rows: 1, Selected: []int32{0}, Values: [][]byte{[]byte(value)}, RecordKeys: [][]byte{[]byte(key)},
		Offsets: []log.Offset{r.next}, Times: []dataflow.Time{dataflow.Time(r.next)},
	}
	b.Columns.Reset(1, r.Width)
	for c, v := range columns {
		b.Columns.Cols[c].Set(0, v)
	}
	if err := r.Process(0, b, r); err != nil {
		r.t.Fatal(err)
	}
}

// emit emits changes until there are none or there is no room. It returns the most memory that was in use.
func (r *run) emit() (most int64) {
	for done := false; !done; {
		full := r.room == 0
		done, _ = r.OnChanges(r)
		cached, _ := r.Cached()
		most, done = max(most, r.rig.Usage().Memory+cached), done || full
	}
	return most
}

// restore03 restores a row as release 0.3 wrote it, whose first column is its key.
func (r *run) restore03(columns ...codecs.Value) {
	var cells []byte
	for _, v := range columns {
		cells = entry.AppendValue(cells, v)
	}
	value := append(append(entry.AppendTime(nil, 1), 0, 1, byte(len(cells))), cells...)
	if err := r.Restore(dataflow.StateEntry{Key: codecs.AppendKey([]byte{'r'}, columns[0]), Value: value}); err != nil {
		r.t.Fatal(err)
	}
	r.have[string(codecs.AppendKeyText(nil, columns[0]))] = true
}

func (r *run) want(rows ...string) {
	r.t.Helper()
	r.emit()
	if len(r.have) != len(rows) || slices.ContainsFunc(rows, func(name string) bool { return !r.have[name] }) {
		r.t.Errorf("rows %v, want %q", r.have, rows)
	}
}

// TestStateOfRelease03: later records hit the rows that release 0.3 has stored, which had no aliases.
func TestStateOfRelease03(t *testing.T) {
	t.Parallel()
	text := codecs.StringValue
	r := newRun(t, Config{Records: Records{Op: -1}, Keys: []int{0}, Width: 1, FromRecordKey: true, ByRecord: true})
	const int32Key, int64Key = `{"schema":{"type":"int32"},"payload":{"id":1}}`, `{"schema":{"type":"int64"},"payload":{"id":1}}`
	for _, key := range []string{int32Key, int64Key, `{"id": 2}`, `{"id":3}`} {
		r.restore03(text(key))
	}
	r.want(int32Key, int64Key, `{"id": 2}`, `{"id":3}`)
	r.put(int64Key, "{}", text(int64Key))
	r.put(`{"id":2}`, "", text(`{"id":2}`))
	r.put(`Struct{id=3}`, "", text(`Struct{id=3}`))
	r.want(int64Key)

	for field, row := range map[string]codecs.Value{"id": text("1"), "_id": codecs.IntValue(1)} {
		paths := []codecs.Path{codecs.NewPath(codecs.Step{Member: field}), codecs.NewPath(codecs.Step{Member: "v"})}
		r = newRun(t, Config{Records: Records{Op: -1, Paths: paths}, Keys: []int{0}, KeyPaths: paths[:1], Width: 2})
		r.restore03(row, text("__debezium_unavailable_value"))
		r.put(`{"id":"1"}`, "")
		r.want()
		if !strings.Contains(fmt.Sprint(r.Warnings()), "an earlier release has stored") {
			t.Errorf("warnings %q", r.Warnings())
		}
	}
}

// TestManyDeletions: memory grows by no more than a batch while rows are deleted, and a restored table continues.
func TestManyDeletions(t *testing.T) {
	t.Parallel()
	paths := []codecs.Path{codecs.NewPath(codecs.Step{Member: "id"}), debezium.Op}
	insert := func(r *run, id int) { r.put(fmt.Sprint(id), "{}", codecs.IntValue(int64(id)), codecs.StringValue("c")) }
	for name, deleteAllBut7 := range map[string]func(*run){
		"truncation": func(r *run) {
			r.put("", "{}", codecs.Value{}, codecs.StringValue("t"))
			insert(r, 7)
		},
		"reading again": func(r *run) {
			r.ReadAgain(0)
			insert(r, 7)
			r.EndReadAgain(0, int64(r.next)+1)
		},
	} {
		for _, how := range statetest.Origins() {
			r := newRun(t, Config{Records: Records{Op: 1, Paths: paths}, Keys: []int{0}, KeyPaths: paths[:1], Width: 2})
			r.rig.InStateLog = how == statetest.FromStateLog
			for id := range 5 * maxEntries {
				insert(r, id)
			}
			r.OnWatermark(dataflow.Time(r.next)+1, r)
			r.emit()
			limit := r.rig.Usage().Memory + 2*maxEntries*changeBytes
			r.rig.Commit(false)
			deleteAllBut7(r)
			r.room = 2
			if r.emit() > limit || len(r.have) < maxEntries {
				t.Errorf("%s: %d rows in %d bytes, want at most %d bytes", name, len(r.have), r.emit(), limit)
			}
			r.rig.Resume(how)
			r.room = -1
			r.want("7")
		}
	}
}

// TestOutdatedValue: a value is in doubt if records are missing between the two that an earlier job and this one read.
func TestOutdatedValue(t *testing.T) {
	t.Parallel()
	paths := []codecs.Path{codecs.NewPath(codecs.Step{Member: "id"}), codecs.NewPath(codecs.Step{Member: "v"})}
	for _, c := range []struct {
		resumes bool
		removed log.Offset
		lacks   bool
	}{{true, 0, false}, {true, 1, true}, {false, 1, false}} {
		r := newRun(t, Config{Records: Records{Op: -1, Paths: paths}, Keys: []int{0}, KeyPaths: paths[:1], Width: 2})
		r.put("1", "{}", codecs.IntValue(1), codecs.StringValue("long"))
		if c.resumes {
			r.Resume(0, int64(r.next)+1)
		}
		r.next += c.removed
		r.put("1", `{"id":1,"v":"__debezium_unavailable_value"}`, codecs.IntValue(1),
			codecs.StringValue("__debezium_unavailable_value"))
		r.Flush()
		if err := r.Lacks(); (err != nil) != c.lacks {
			t.Errorf("%+v: %v", c, err)
		}
	}
}
