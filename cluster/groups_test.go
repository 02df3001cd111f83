package cluster

import (
	"testing"
	"time"

	"leat/internal/fault"
	"leat/log"
	"leat/log/bus"
)

// TestResetAndDeleteGroup: resetting and deleting a group both survive a restart.
func TestResetAndDeleteGroup(t *testing.T) { virtual(t, testResetAndDeleteGroup) }
func testResetAndDeleteGroup(t *testing.T) {
	c := Config{Dir: t.TempDir()}
	r := start(t, c)
	ctx := within(t, 60*time.Second)
	if _, err := r.CreateTopic(ctx, "orders", 3); err != nil {
		t.Fatal(err)
	}
	group := func(name string, p int32) bus.GroupOffset {
		return bus.GroupOffset{Group: name, Topic: "orders", Partition: p}
	}
	for _, name := range []string{"back", "first", "gone"} {
		for p := range int32(3) {
			if _, err := r.CommitGroup(ctx, group(name, p), 7); err != nil {
				t.Fatal(err)
			}
		}
	}
	for name, offset := range map[string]log.Offset{"back": 2, "first": -1} {
		if err := r.ResetGroup(ctx, group(name, 1), offset, nil); err != nil {
			t.Fatal(err)
		}
	}
	wantFault(t, r.ResetGroup(ctx, bus.GroupOffset{Group: "back", Topic: "nothing"}, 1, nil), fault.NotFound, "unknown_topic")
	for _, want := range []bool{true, false} {
		if known, err := r.DeleteGroup(ctx, "orders", "gone"); err != nil || known != want {
			t.Fatalf("deleted %v, %v; want %v", known, err, want)
		}
	}
	check := func(r *running) {
		t.Helper()
		for place, want := range map[bus.GroupOffset]log.Offset{group("back", 0): 7, group("back", 1): 2, group("first", 1): -1, group("first", 2): 7} {
			if got, ok := r.committed(place); !ok || got != want {
				t.Errorf("%+v: %d, %v; want %d", place, got, ok, want)
			}
		}
		for p := range int32(3) {
			if got, ok := r.committed(group("gone", p)); ok {
				t.Errorf("the deleted group has committed %d in %d", got, p)
			}
		}
	}
	check(r)
	if err := r.stop(); err != nil {
		t.Fatal(err)
	}
	r = start(t, c)
	check(r)
	if got, err := r.CommitGroup(within(t, 60*time.Second), group("first", 1), 0); err != nil || got != 0 {
		t.Errorf("a commit after the reset: %d, %v", got, err)
	}
}
