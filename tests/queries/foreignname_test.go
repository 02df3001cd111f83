package queries

import (
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"leat/internal/fault"
	"leat/queries/querytest"
	"leat/queries/stored/authz"
)

// TestQueryWithAForeignName: a query that release 0.7 let take a name in another schema runs, with a warning.
func TestQueryWithAForeignName(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		m := startManager(t, querytest.Bus(t, nil), "one")
		// This check allows an empty Touched, so Create skips its refusal, but still records that the name is foreign.
		ctx := authz.WithAccess(t.Context(), func(name string, _ authz.Touched) error {
			if strings.HasPrefix(name, "hr.") {
				return fault.New(fault.Forbidden, "forbidden", "not covered")
			}
			return nil
		})
		if _, _, _, err := m.Changes.Create(ctx, []byte(named("hr.q", timedIn))); err != nil {
			t.Fatal(err)
		}
		settle()
		s, err := m.Status.Get(ctx, "hr.q")
		isWarning := func(text string) bool { return strings.Contains(text, "does not cover its name") }
		if err != nil || s.State != "running" || !slices.ContainsFunc(s.Warnings, isWarning) {
			t.Errorf("the query is %s, with the warnings %q: %v", s.State, s.Warnings, err)
		}
		m.create(named("shop.q", timedIn))
		if err := m.Changes.Rename(ctx, "shop.q", "hr.other"); fault.KindOf(err) != fault.Forbidden {
			t.Errorf("renaming a query to a foreign name gives %v", err)
		}
		m.stop()
	})
}
