package protocols

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"leat/client"
	"leat/internal/testenv"
	"leat/tests/nodetest"
)

// TestViewKnowsTypes: the view of a source's table filters and sorts as Postgres does.
func TestViewKnowsTypes(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	database := testenv.StartPostgres(t, "wal_level=logical")
	database.Query(t, `create table t (id int primary key, n numeric, f float8, at timestamptz, note text);
		insert into t values (1, 0.1, 'NaN', '2026-03-05 08:00Z', '2026-03-05 09:00'),
			(2, 12345678901234567890.12, 0.5, '2026-03-05 09:00Z', '2026-03-05T09:00:00Z'),
			(3, 12345678901234567890.11, '-Infinity', '2026-03-05 09:00:00.25Z', 'NaN'),
			(4, '-Infinity', 'Infinity', 'infinity', '-Infinity'), (5, null, -2, null, '1'), (6, -3, null, '-infinity', null)`)
	c := nodetest.Dial(t, start(t, t.TempDir(), "--postgres=shop="+database.Address).URL)
	c.MustPost(t, "/sources", map[string]any{"name": "shop", "postgres": "shop", "tables": []string{"t"}})
	c.MustStart(t, []byte(`{"name":"q","source":{"topic":"shop.t","table":true}}`))
	ids := func(order client.ViewOrder) (list []string) {
		for order.Limit = 1; list == nil || order.After != ""; {
			page, err := c.Queries().ViewInOrder(t.Context(), "q", order)
			var row struct{ ID int }
			if err != nil || len(page.Rows) == 0 || json.Unmarshal(page.Rows[0], &row) != nil {
				return append(list, fmt.Sprint(err))
			}
			list, order.After = append(list, fmt.Sprint(row.ID)), page.Next
		}
		return list
	}
	testenv.Eventually(t, "the view has its rows", func() bool { return len(ids(client.ViewOrder{})) == 6 })
	for sql, order := range map[string]client.ViewOrder{
		"order by n":                             {By: "n"},
		"order by f desc nulls last":             {By: "-f"},
		"order by at, f":                         {By: "at,f"},
		`order by note collate "C"`:              {By: "note"},
		"where at > '2026-03-05 09:00Z'":         {Filter: "at > '2026-03-05 09:00'"},
		"where at = '2026-03-05 10:00:00+01:00'": {Filter: "at == '2026-03-05 10:00:00+01:00'"},
		"where note = '2026-03-05 09:00'":        {Filter: "note == '2026-03-05 09:00'"},
		"where n * 3 = 0.3":                      {Filter: "try(n * 3 == 0.3, false)"},
		"where n = 12345678901234567890.12":      {Filter: "n == decimal('12345678901234567890.12')"},
	} {
		want := database.Query(t, "select string_agg(id::text, ' ') from (select id from t "+sql+") rows")
		if got := strings.Join(ids(order), " "); got != want {
			t.Errorf("%s: got %s, want %s", sql, got, want)
		}
	}
	var scraped strings.Builder
	_, err := c.Queries().ExportView(t.Context(), "q", client.ViewOrder{}, "prometheus", &scraped)
	for _, want := range []string{`f{query="q",id="1"} NaN`, `f{query="q",id="3"} -Inf`, `f{query="q",id="4"} +Inf`} {
		if got := scraped.String(); !strings.Contains(got, want) || strings.Contains(got, "note") || err != nil {
			t.Errorf("got %s, %v, want %s and no gauge for text", got, err, want)
		}
	}
}
