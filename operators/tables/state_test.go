package tables

import (
	"errors"
	"slices"
	"testing"

	"leat/codecs"
	"leat/dataflow"
	"leat/operators/internal/entry"
	"leat/operators/internal/operatortest"
)

func newKeyedRun(t *testing.T) *run {
	paths := []codecs.Path{codecs.NewPath(codecs.Step{Member: "id"})}
	return newRun(t, Config{Records: Records{Op: -1, Paths: paths}, Keys: []int{0}, KeyPaths: paths, Width: 1})
}

func (r *run) insert(ids ...string) {
	for _, id := range ids {
		r.put(`"`+id+`"`, `{"id":"`+id+`"}`, codecs.StringValue(id))
	}
}

func restoreAll(t *testing.T, to dataflow.Stateful, log []dataflow.StateEntry) {
	t.Helper()
	for _, e := range log {
		if err := to.Restore(e); err != nil {
			t.Fatal(err)
		}
	}
}

// TestReadAgain checks that a row is deleted if its record is missing when the partition is read again, unless the
// record lies beyond the part that was read again.
func TestReadAgain(t *testing.T) {
	t.Parallel()
	r := newKeyedRun(t)
	start := r.next
	r.insert("a", "b", "c", "d")
	r.want("a", "b", "c", "d")
	r.ReadAgain(0)
	r.next = start
	r.insert("a")
	r.next++ // compaction has removed b and its deletion
	r.insert("c")
	r.want("a", "b", "c", "d")
	r.EndReadAgain(0, int64(r.next)+1)
	r.want("a", "c", "d")
}

// TestRestoreWithPendingChanges checks that a restored table emits exactly the changes that were still due.
func TestRestoreWithPendingChanges(t *testing.T) {
	t.Parallel()
	for _, full := range []bool{false, true} {
		r := newKeyedRun(t)
		r.insert("a", "b")
		r.want("a", "b")
		log := operatortest.Snapshot(t, r.Table, nil, false)
		r.insert("c")
		r.put(`"a"`, "")
		log = operatortest.Snapshot(t, r.Table, log, full)
		restored := newKeyedRun(t)
		restored.have = r.have
		restoreAll(t, restored.Table, log)
		restored.want("b", "c")
		for _, e := range log {
			for _, value := range [][]byte{e.Value[:3], append(slices.Clip(e.Value), 0xff)} {
				if err := newKeyedRun(t).Restore(dataflow.StateEntry{Key: e.Key, Value: value}); !errors.Is(err, entry.ErrDamaged) {
					t.Errorf("entry %q with the value %x: %v", e.Key, value, err)
				}
			}
		}
	}
}
