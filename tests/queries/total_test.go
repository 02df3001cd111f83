package queries

import (
	"testing"

	"leat/codecs/formatstest"
)

// TestTotalOfTable: an aggregate without groups has a row also if the table has none.
func TestTotalOfTable(t *testing.T) {
	t.Parallel()
	const (
		total = `,"filter":"open","aggregate":{"n":"count()","sum":"sum(id)","low":"min(id)","ids":"collect_set(id)"}`
		empty = `{"n":0,"sum":null,"low":null,"ids":[]}`
	)
	open, closed, deleted := rec("1", `{"id":1,"open":true}`), rec("1", `{"id":1,"open":false}`), rec("1", "")
	checkTables(t, formatstest.New(), []tableCase{
		{"no records", byID, total, nil, empty, ""},
		{"no row passes", byID, total, []keyed{closed}, empty, ""},
		{"the last row changes", byID, total, []keyed{open, closed}, empty, ""},
		{"the last row is deleted", byID, total, []keyed{open, deleted}, empty, ""},
		{"a row comes back", byID, total, []keyed{open, deleted, open}, `{"n":1,"sum":1,"low":1,"ids":[1]}`, ""},
		{"having drops it", byID, total + `,"having":"n > 0"`, []keyed{open, deleted}, "", ""},
		{"having keeps it", byID, total + `,"having":"n == 0"`, []keyed{open, deleted}, empty, ""},
		{"with top", byID, total + `,"top":{"by":"n","n":1}`, []keyed{open, deleted}, empty, ""},
		{"with groups", byID, total + `,"group_by":["id"]`, []keyed{open, deleted}, "", ""},
	})
}
