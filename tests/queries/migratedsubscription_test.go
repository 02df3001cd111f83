package queries

import (
	"testing"
	"testing/synctest"

	"leat/queries/results/view"
)

// TestSubscriptionsAfterAMigration: a subscription ends if a column of its view is gone, whether it was open during the
// migration or is resumed afterwards.
func TestSubscriptionsAfterAMigration(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		change, members string
		after           tableState
		ends            bool
	}{
		{"rename", followed, ordersRenamed, true},
		{"drop", followed, ordersDropped, true},
		{"rename of another column", followed + `,"select":{"id":"id","v":"v"}`, ordersRenamed, false},
	} {
		synctest.Test(t, func(t *testing.T) {
			s := sceneOf(t, ordersAtFirst)
			s.create(named("q", c.members))
			settle()
			ignore := func(view.Change) error { return nil }
			open, err := s.Views.FollowView(t.Context(), "q", view.Order{}, "")
			s.check(err)
			defer open.Close()
			s.check(open.Next(t.Context(), ignore))
			offset := open.Offset()
			s.copyTable(ordersAtFirst, c.after)
			settle()
			resumed, resumedErr := s.Views.FollowView(t.Context(), "q", view.Order{}, offset)
			if resumedErr == nil {
				defer resumed.Close()
				resumedErr = resumed.Next(t.Context(), ignore)
			}
			for kind, err := range map[string]error{"open": open.Next(t.Context(), ignore), "resumed": resumedErr} {
				if view.IsGone(err) != c.ends || !c.ends && err != nil {
					t.Errorf("after a %s, the %s subscription has the error %v", c.change, kind, err)
				}
			}
		})
	}
}
