package queries

import (
	"testing"
	"testing/synctest"
	"time"

	"leat/queries/manage"
	"leat/queries/querytest"
)

func TestQueryWithoutATopic(t *testing.T) {
	t.Parallel()
	for _, members := range []string{`"source":{"values":[{"a":1}]}`, `"sql":"SELECT 1 AS a"`} {
		synctest.Test(t, func(t *testing.T) {
			b := querytest.Bus(t, nil)
			m := startManager(t, b, "node", func(c *manage.ManagerConfig) { c.Sinks = b.Sinks() })
			defer m.stop()
			m.create(`{"name":"q",` + members + `,"sink":{"topic":"in"}}`)
			m.create(`{"name":"windows","source":{"topic":"in","event_time":"a"},"window":{"tumbling":"1s"},"group_by":["a"]}`)
			m.create(`{"name":"reader","source":[{"query":"q"},{"topic":"in","table":{"key":"a"}}],"filter":"a - 9 < now()"}`)
			time.Sleep(time.Minute)
			m.wantResults(`{"a":1}`)
			if row, state := m.view(-1), m.status("q").State; row != `{"a":1}` || state != "completed" {
				t.Errorf("the query is %s, and its view has %s", state, row)
			}
			if s := m.status("reader"); s.Rows.Out != 2 || m.status("windows").Rows.In != 1 {
				t.Errorf("its reader has the status %+v", s)
			}
		})
	}
}
