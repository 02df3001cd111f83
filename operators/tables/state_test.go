package tables

import (
	"encoding/hex"
	"errors"
	"fmt"
	"slices"
	"testing"

	"leat/codecs"
	"leat/dataflow"
	"leat/operators/internal/entry"
	"leat/operators/internal/statetest"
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

// TestReadAgainTwice: a row that came again in an interrupted pass is deleted if it is missing in the next one. A record
// that is older than its row counts too.
func TestReadAgainTwice(t *testing.T) {
	t.Parallel()
	for _, how := range statetest.Origins() {
		r := newKeyedRun(t)
		r.rig.InStateLog = how == statetest.FromStateLog
		start := r.next
		r.insert("a", "b", "c", "b")
		until := int64(r.next) + 1
		r.ReadAgain(0)
		r.next = start
		r.insert("a", "b", "c")
		r.rig.Resume(how)
		r.ReadAgain(0)
		r.next = start + 1
		r.insert("b", "c")
		r.EndReadAgain(0, until)
		r.rig.Resume(how)
		r.want("b", "c")
	}
}

// TestEntriesForARow: a change that is emitted in its epoch writes its row, and the summary.
func TestEntriesForARow(t *testing.T) {
	t.Parallel()
	r := newKeyedRun(t)
	r.insert("a", "b", "c")
	r.want("a", "b", "c")
	r.rig.Commit(false)
	if r.rig.Disk.Len() != 3+1 {
		t.Errorf("%d entries for 3 rows", r.rig.Disk.Len())
	}
	for _, id := range []string{"a", "b", "c"} {
		r.put(`"`+id+`"`, "")
	}
	r.OnWatermark(dataflow.Time(r.next)+1, r)
	r.want()
	r.rig.Commit(false)
	if r.rig.Disk.Len() != 0 {
		t.Errorf("%d entries without rows", r.rig.Disk.Len())
	}
}

// TestDeletedAgainAndAgain: while the watermark stands still, a key has one tombstone.
func TestDeletedAgainAndAgain(t *testing.T) {
	t.Parallel()
	r := newKeyedRun(t)
	for range 10 {
		r.insert("a")
		r.put(`"a"`, "")
		r.want()
	}
	r.rig.Commit(false)
	if r.rig.Disk.Len() != 3 {
		t.Errorf("%d entries, want the tombstone, its index and the summary", r.rig.Disk.Len())
	}
}

// TestManyTombstones: the watermark removes tombstones in several calls, each of which counts as progress.
func TestManyTombstones(t *testing.T) {
	t.Parallel()
	r := newKeyedRun(t)
	for id := range 2*maxEntries + 10 {
		r.insert(fmt.Sprint(id))
		r.put(fmt.Sprintf(`"%d"`, id), "")
	}
	r.want()
	r.rig.Resume(statetest.FromDisk)
	g := dataflow.NewGraph(dataflow.Input{})
	g.Add("table", "", r.Table, 0)
	for call, want := range []int64{maxEntries + 10, 10, 1} {
		done, moved, err := g.Advance(dataflow.Time(r.next), noSteps{})
		if done != (want == 1) || !moved || err != nil || r.rows.Len() != want {
			t.Errorf("call %d: done %v, moved %v, %v, and %d tombstones, want %d", call, done, moved, err, r.rows.Len(), want)
		}
	}
}

type noSteps struct{ dataflow.Sink }

func (noSteps) Enter(int) int { return 0 }

// TestStateLogOfRelease03 restores what the release wrote when a and b were inserted and emitted, and then c was
// inserted and a deleted.
func TestStateLogOfRelease03(t *testing.T) {
	t.Parallel()
	r := newKeyedRun(t)
	r.have, r.next = map[string]bool{"a": true, "b": true}, 20
	for _, text := range [][2]string{
		{"7205610001", "800000000000000b000b030501610100"},
		{"7205620001", "800000000000000c000c030501620100"},
		{"7205610001", "800000000000000b000b03050161"},
		{"7205620001", "800000000000000c000c03050162"},
		{"7205630001", "800000000000000d000d030501630100"},
		{"7205610001", "800000000000000e000e000103050161"},
	} {
		key, _ := hex.DecodeString(text[0])
		value, _ := hex.DecodeString(text[1])
		if err := r.Restore(dataflow.StateEntry{Key: key, Value: value}); err != nil {
			t.Fatal(err)
		}
		for _, value := range [][]byte{value[:3], append(slices.Clip(value), 0xff)} {
			if err := newKeyedRun(t).Restore(dataflow.StateEntry{Key: key, Value: value}); !errors.Is(err, entry.ErrDamaged) {
				t.Errorf("entry %q with the value %x: %v", key, value, err)
			}
		}
	}
	r.insert("d")
	r.want("b", "c", "d")
}
