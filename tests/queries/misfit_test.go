package queries

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"

	"leat/log/bus"
	"leat/queries/manage"
	"leat/queries/source/store"
	"leat/queries/stored/catalogue"
)

var integerV = store.Column{Name: "v", Type: store.Int, Declared: "integer"}

func (s *sourceScene) stored(name string) *catalogue.Query {
	q, err := s.catalogue.Find(name)
	s.check(err)
	return q
}

// restartManager replaces the manager by a new one with the same configuration, which plans all queries again.
func (s *sourceScene) restartManager(change func(*manage.ManagerConfig)) {
	settle()
	before := s.config
	s.stop()
	s.managed = startManager(s.t, s.bus, before.Owner+"+", func(c *manage.ManagerConfig) {
		c.Spaces, c.SourceProgress = before.Spaces, before.SourceProgress
		change(c)
	})
}

// rewriteEntry changes the stored definition of q without telling its job, and then restarts the manager.
func (s *sourceScene) rewriteEntry(change func(*catalogue.Entry)) {
	settle()
	e := s.stored("q").Entry
	e.SQL = new(*e.SQL)
	change(&e)
	s.check(s.catalogue.Change(s.t.Context(), func(t *bus.Txn, _ *catalogue.IDs) (bool, error) {
		return false, catalogue.Put(t, e)
	}))
	s.restartManager(func(*manage.ManagerConfig) {})
}

// TestDigitsInJSONBOfSource has two numbers with the same nearest float.
func TestDigitsInJSONBOfSource(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const statement = "SELECT count(DISTINCT j) AS n FROM shop.t"
		s := newSourceScene(t, idKey, idColumn, store.Column{Name: "j", Type: store.JSON, Declared: "jsonb"})
		s.create(sqlSpec("q", statement))
		s.commit(`1={"id":1,"j":[0.33333333333333333333]}`, `2={"id":2,"j":[0.33333333333333333334]}`)
		s.wantTable("q", `{"n":2}`)
	})
}

// TestStateThatDoesNotFitItsPlan changes the plans of views without raising their revision.
func TestStateThatDoesNotFitItsPlan(t *testing.T) {
	const misfit = "does not match its plan (%s"
	const advice = "PUT /queries/q?state=replace"
	wantMisfit := func(s *sourceScene, cause string) {
		s.t.Helper()
		settle()
		status := s.status("q")
		if status.State != "failed" || !strings.Contains(status.Error, fmt.Sprintf(misfit, cause)) ||
			!strings.Contains(status.Error, advice) {
			s.t.Errorf("the query is %s: %s", status.State, status.Error)
		}
		s.check(s.send(s.Changes.Replace, string(s.stored("q").Spec)))
	}
	t.Run("comparison", func(t *testing.T) {
		t.Parallel()
		synctest.Test(t, func(t *testing.T) {
			s := newSourceScene(t, idKey, idColumn, integerV)
			s.commit(`1={"id":1,"v":2}`, `2={"id":2,"v":4}`)
			s.create(sqlSpec("q", "SELECT id FROM shop.t WHERE v > (SELECT min(v) FROM shop.t)"))
			s.rewriteEntry(func(e *catalogue.Entry) { e.Choices.UnrankedComparisons = true })
			wantMisfit(s, "the saved state ")
			s.wantTable("q", `{"id":2}`)
		})
	})
	for from, cause := range map[string]string{
		"others JOIN orders USING (id)": `source 1 is topic "orders" in the state, and "others" in the plan`,
		"others":                        "the saved state has 2 sources, but the plan has 1",
	} {
		t.Run(from, func(t *testing.T) {
			withOrders(t, func(t *testing.T, s *sourceScene) {
				s.fill("others", `{"id":1}`)
				s.create(sqlSpec("q", "SELECT count(*) AS n FROM orders JOIN others USING (id)"))
				s.rewriteEntry(func(e *catalogue.Entry) { e.Spec = []byte(sqlSpec("q", "SELECT count(*) AS n FROM "+from)) })
				wantMisfit(s, cause)
				s.wantTable("q", `{"n":1}`)
			})
		})
	}
}
