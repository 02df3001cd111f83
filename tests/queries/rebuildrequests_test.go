package queries

import (
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"leat/queries/querytest"
)

// TestRebuildWithUnchangedSpec: a rebuild corrects the rows that were computed before an edit.
func TestRebuildWithUnchangedSpec(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		m := startManager(t, querytest.Bus(t, []string{`{"v":1}`, `{"v":10}`}), "one")
		defer m.stop()
		text := named("q", `"source":{"topic":"in"},"filter":"v > 0","aggregate":{"t":"sum(v)"},"emit":"changes",`+
			`"max_state_bytes":1000000`)
		m.create(text)
		edited := strings.Replace(text, "v > 0", "v > 5", 1)
		settle()
		if _, err := m.edit(edited); err != nil {
			t.Fatal(err)
		}
		before := m.tableOf("q")
		if _, err := m.rebuild(edited); err != nil {
			t.Fatal(err)
		}
		if got := slices.Concat(before, m.tableOf("q")); !slices.Equal(got, []string{`{"t":11}`, `{"t":10}`}) {
			t.Errorf("the rows before and after the rebuild are %s", got)
		}
	})
}

// TestRequestsDuringRebuild checks the effect of each request on a rebuild in progress, and its response.
func TestRequestsDuringRebuild(t *testing.T) {
	t.Parallel()
	failing := strings.Replace(liveSpec, `"group_by"`, `"on_error":"stop","filter":"1 / (t - 2) != 5","group_by"`, 1)
	for name, c := range map[string]struct {
		first, second string
		edits         bool // the second request is an edit
		want          string
	}{
		"the unchanged spec twice":    {first: liveSpec, second: liveSpec, want: "continues"},
		"a new spec twice":            {first: rebuiltSpec, second: rebuiltSpec, want: "continues"},
		"the old spec":                {first: rebuiltSpec, second: liveSpec, want: "ended"},
		"an edit with the old spec":   {first: liveSpec, second: liveSpec, edits: true, want: "ended"},
		"a new spec after the old":    {first: liveSpec, second: rebuiltSpec, want: "replaced"},
		"the spec of one that failed": {first: failing, second: failing, want: "replaced"},
	} {
		synctest.Test(t, func(t *testing.T) {
			m := startManager(t, querytest.Bus(t, []string{`{"t":1,"k":"a"}`, `{"t":2,"k":"a"}`}), "one")
			defer m.stop()
			m.create(liveSpec)
			if c.first != failing {
				m.must(m.Changes.Pause) // so that the rebuild stays in progress
			}
			if _, err := m.rebuild(c.first); err != nil {
				t.Fatal(err)
			}
			before, _ := m.catalogue.Find("q")
			send := m.Changes.Rebuild
			if c.edits {
				send = m.Changes.Edit
			}
			_, warnings, _, err := send(t.Context(), []byte(c.second))
			if err != nil || before.Rebuild == nil {
				t.Fatalf("%s: rebuild %v, error %v", name, before.Rebuild, err)
			}
			got := "replaced"
			if after, _ := m.catalogue.Find("q"); after.Rebuild == nil {
				got = "ended"
			} else if after.Rebuild.ID == before.Rebuild.ID {
				got = "continues"
			}
			says := slices.ContainsFunc(warnings, saysNotRebuilt) || strings.Contains(strings.Join(warnings, ""), "has cancelled")
			if got != c.want || says != (got == "ended") {
				t.Errorf("%s: the rebuild is %q, want %q; warnings %q", name, got, c.want, warnings)
			}
		})
	}
}
