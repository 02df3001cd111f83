package queries

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"

	"leat/dataflow"
	"leat/queries/manage"
)

// withSubqueries returns a view with subqueries that can fail, each of which needs several steps with state.
func withSubqueries(count int) string {
	var sums []string
	for i := range count {
		sums = append(sums, fmt.Sprintf("CASE WHEN v > 0 THEN (SELECT sum(%d / v) FROM shop.t WHERE id = a.id) END", i))
	}
	return sqlSpec("q", "SELECT id, greatest("+strings.Join(sums, ", ")+") AS most FROM shop.t a")
}

// TestStateNumbersBeyondOneByte retracts rows after a restart, which needs the state of all operators.
func TestStateNumbersBeyondOneByte(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := newSourceScene(t, idKey, idColumn, integerV)
		s.commit(`1={"id":1,"v":1}`, `2={"id":2,"v":0}`, `3={"id":3,"v":9}`)
		s.restartManager(inRelease08)
		_, _, _, err := s.Changes.Create(t.Context(), []byte(withSubqueries(82)))
		s.wantError(err, "finish the upgrade")

		s.restartManager(func(*manage.ManagerConfig) {})
		s.create(withSubqueries(82))
		if steps := len(s.stored("q").StatefulNodes); steps <= dataflow.NarrowNumbers {
			t.Fatalf("the view has only %d steps with state", steps)
		}
		s.wantTable("q", `{"id":1,"most":81}`, `{"id":2,"most":null}`, `{"id":3,"most":9}`)
		s.restartManager(func(*manage.ManagerConfig) {})
		s.commit(`1={"id":1,"v":3}`, `2={"id":2,"v":81}`, `3=`)
		s.wantTable("q", `{"id":1,"most":27}`, `{"id":2,"most":1}`)
	})
}

func TestTooManyStepsWithState(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := newSourceScene(t, idKey, idColumn, integerV)
		_, _, _, err := s.Changes.Create(t.Context(), []byte(withSubqueries(170)))
		s.wantError(err, "materialized view")
	})
}
