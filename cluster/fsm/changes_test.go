package fsm

import (
	"fmt"
	"math/rand/v2"
	"reflect"
	"testing"

	sm "github.com/lni/dragonboat/v4/statemachine"

	"leat/cluster/proposal"
	"leat/cluster/state"
	"leat/log/crashfs"
)

// TestRecentChangesAreBounded: the last changes are kept for watchers, bounded in number and bytes, however often a
// large value is replaced.
func TestRecentChangesAreBounded(t *testing.T) {
	t.Parallel()
	for _, size := range []int{0, 1 << 10, 1 << 20, changesKeptBytes + 1} {
		var r changeLog
		r.reset(7)
		value := make([]byte, size)
		const changes = 3 * changesKept
		for version := uint64(8); version < 8+changes; version++ {
			r.add([]state.Change{{Key: fmt.Sprint(version % 2), Version: version, Value: value}})
		}
		held := 0
		for i := range r.kept {
			held += changeBytes(&r.kept[i])
		}
		if len(r.kept) > changesKept || held != r.bytes || held > changesKeptBytes && len(r.kept) > 1 {
			t.Errorf("of values of %d bytes %d are kept with %d bytes, counted as %d", size, len(r.kept), held, r.bytes)
		}
		want := min(changesKept, max(1, changesKeptBytes/(size+1)))
		if _, ok := r.after(7+changes-uint64(want)-1, ""); ok {
			t.Errorf("of values of %d bytes more than %d are kept", size, want)
		}
		got, ok := r.after(7+changes-uint64(want), "")
		if !ok || len(got) != want || got[want-1].Version != 7+changes {
			t.Errorf("of values of %d bytes %d of the last %d are kept: %t", size, len(got), want, ok)
		}
	}
}

// TestChangesAfterRestart: a machine that is opened again still has the changes of documents since its last image.
func TestChangesAfterRestart(t *testing.T) {
	t.Parallel()
	disk := crashfs.New(1)
	m, _ := openMachine(t, disk)
	_, err := m.Update((&script{rng: rand.New(rand.NewPCG(1, 1))}).entries(200))
	must(t, err)
	want, _, known := m.store.DocChanges(0, "")
	if !known || len(want) == 0 {
		t.Fatalf("%d changes, %t", len(want), known)
	}
	must(t, m.Sync())
	must(t, m.Close())
	m, _ = openMachine(t, disk)
	if got, _, known := m.store.DocChanges(0, ""); !known || !reflect.DeepEqual(got, want) {
		t.Errorf("%t, %v\nwant %v", known, got, want)
	}
}

// TestChangesDuringUpdate: a watcher that asks for changes while an Update is in progress gets each of them in the end.
func TestChangesDuringUpdate(t *testing.T) {
	t.Parallel()
	m, _ := openMachine(t, crashfs.New(1))
	put := proposal.Txn{Puts: []proposal.Put{{Key: "k", Value: []byte("v")}}}
	_, err := m.apply.entry(&sm.Entry{Index: 5, Cmd: put.Encode(header(1))})
	must(t, err)
	early, next, _ := m.store.DocChanges(0, "")
	m.store.publish(5)
	late, next, _ := m.store.DocChanges(next, "")
	if len(early)+len(late) != 1 || next != m.store.DocVersion() {
		t.Errorf("during the update %v, after it %v, to be continued from %d", early, late, next)
	}
}
