package statements

import (
	"testing"
	"testing/synctest"
	"time"

	"leat/queries/source/store"
)

// While shop.t is copied again, shop.u and the views over it go on. Their sums were never 30 and 35 together.
func TestCopiedTableIsNotComparedWithViewsOverOtherTables(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := startShop(t)
		s.fill("v")
		s.want(`CREATE MATERIALIZED VIEW of_t AS SELECT sum(v) AS v FROM shop.t;
			CREATE MATERIALIZED VIEW of_u AS SELECT sum(v) AS v FROM shop.u;
			CREATE MATERIALIZED VIEW of_view AS SELECT sum(v) AS v FROM of_u;
			SELECT * FROM of_t, of_view`, "30|30")
		s.describe(tableT, store.Copying, "v")
		s.put(tableU, 1, "v", 15)
		s.commit()
		s.want(`SELECT * FROM of_t, of_u`, `30|35; the tables may show different moments, because view "of_t"…`)
		const table = `(SELECT sum(v) FROM shop.t) t`
		s.wantAfter(5*time.Second, 6*time.Second, `SELECT * FROM of_u, `+table, "55000")
		s.wantAfter(5*time.Second, 6*time.Second, `SELECT * FROM of_view, `+table, "55000")
		s.wantAtOnce(`SELECT * FROM of_t, `+table, `30|30…`)

		s.put(tableT, 1, "v", 15)
		s.describe(tableT, store.Following, "v")
		s.commit()
		time.Sleep(time.Minute) // until the node no longer takes the view for stale
		s.want(`SELECT * FROM of_t, of_view, `+table, "35|35|35")
	})
}
