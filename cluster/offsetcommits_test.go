package cluster

import (
	"math"
	"reflect"
	"testing"

	"leat/internal/fault"
	"leat/internal/testenv"
	"leat/log/bus"
)

// TestOffsetCommits changes the committed offset of one partition with every method. Each commit reads back as written,
// also after a restart, and the offset of the other partition is unaffected.
func TestOffsetCommits(t *testing.T) { virtual(t, testOffsetCommits) }
func testOffsetCommits(t *testing.T) {
	c := Config{Dir: t.TempDir()}
	r, ctx := start(t, c), within(t, testenv.Patience)
	_, err := r.CreateTopic(ctx, "orders", 2)
	must(t, err)
	set := func(to bus.Commit) func(bus.GroupOffset) error {
		return func(g bus.GroupOffset) error { return r.SetCommit(ctx, g, to, nil) }
	}
	first, text := bus.Commit{Offset: 4, Metadata: "first"}, bus.Commit{Offset: 2, Metadata: "second"}
	negative := bus.Commit{Offset: -1, Negative: math.MinInt64}
	cases := map[string]struct {
		change func(bus.GroupOffset) error
		want   *bus.Commit
	}{
		"other metadata": {set(text), &text},
		"no metadata":    {set(bus.Commit{Offset: 4}), &bus.Commit{Offset: 4}},
		"negative":       {set(negative), &negative},
		"deleted":        {func(g bus.GroupOffset) error { return r.DeleteCommit(ctx, g) }, nil},
		"over HTTP":      {func(g bus.GroupOffset) error { _, err := r.CommitGroup(ctx, g, 9); return err }, &bus.Commit{Offset: 9}},
		"fenced": {func(g bus.GroupOffset) error {
			wantFault(t, r.SetCommit(ctx, g, text, &bus.Fence{Key: "missing", Version: 1}), fault.Conflict, "fenced")
			return nil
		}, &first},
	}
	places := func(group string) []bus.GroupOffset {
		return []bus.GroupOffset{{Group: group, Topic: "orders"}, {Group: group, Topic: "orders", Partition: 1},
			{Group: group, Topic: "orders", Partition: 2}, {Group: group, Topic: "missing"}}
	}
	for group, c := range cases {
		for _, g := range places(group)[:2] {
			must(t, set(first)(g))
		}
		must(t, c.change(places(group)[0]))
	}
	check := func() {
		t.Helper()
		for group, c := range cases {
			got, _, err := r.Commits(ctx, places(group))
			if want := []*bus.Commit{c.want, &first, nil, nil}; err != nil || !reflect.DeepEqual(got, want) {
				t.Errorf("%s: %s, want %s: %v", group, bus.EncodeDoc(got), bus.EncodeDoc(want), err)
			}
		}
	}
	check()
	must(t, r.stop())
	r = start(t, c)
	check()
}
