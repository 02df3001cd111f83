package engine

import (
	"testing"

	"leat/queries/engine/activity"
	tablestore "leat/queries/source/store"
)

func TestOnlyReadersOfAPendingColumnWait(t *testing.T) {
	t.Parallel()
	withBank(t, func(r *bankRig) {
		r.copied(1)
		other := r.query("other", `"source":`+tableA+`,"aggregate":{"n":"count()"}`)
		column := r.query("column", `"source":`+tableA+`,"aggregate":{"v":"sum(v)"}`)
		row := r.query("row", `"source":`+tableA)

		r.a.Describe(tablestore.Table{Name: "public.a", State: tablestore.Following, PendingColumns: []string{"v"}})
		r.mark() // the rows of the last cut do not fit the new description
		later := r.query("later", `"source":`+tableA+`,"aggregate":{"v":"sum(v)"}`)
		r.put(r.a, 1, 7)
		r.commit()
		other.want(`{"n":1}`, `{"n":2}`)
		other.wantWait(activity.CutWait{})
		column.want(`{"v":100}`)
		row.want(`{"id":0,"v":100}`)
		later.want()
		for _, q := range []*bankQuery{column, row, later} {
			q.wantWait(activity.CutWait{
				Source: "bank", Topic: "bank.a", Table: "public.a", State: tablestore.Following, PendingColumns: "v",
			})
		}

		r.describe(tablestore.Following, r.a)
		r.mark() // the last cut still has the pending column
		column.want(`{"v":100}`)
		r.put(r.a, 0, 7)
		r.commit()
		column.want(`{"v":100}`, `{"v":14}`)
		row.want(`{"id":0,"v":100}`, `{"id":0,"v":7} {"id":1,"v":7}`)
		later.want(`{"v":14}`)
	})
}
