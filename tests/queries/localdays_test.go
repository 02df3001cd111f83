package queries

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"

	"leat/queries/plan"
	"leat/queries/querytest"
)

// aroundMidnight has the first and the last hour of a day of 23 hours in Berlin, and the first hour of the next one.
var aroundMidnight = []string{
	`{"k":1,"at":"2024-03-30T23:30:00Z","ms":1711841400000}`, `{"k":1,"at":"2024-03-31T21:30:00Z","ms":1711920600000}`,
	`{"k":1,"at":"2024-03-31T22:30:00Z","ms":1711924200000}`,
}

// TestWindowsOfLocalDays: windows of days begin at midnight in the time zone of their source, unless they name one.
func TestWindowsOfLocalDays(t *testing.T) {
	t.Parallel()
	const (
		berlin, tokyo = `{"topic":"in","event_time":"at","time_zone":"Europe/Berlin"}`, `{"topic":"in","time_zone":"Asia/Tokyo"}`
		count         = `"aggregate":{"n":"count()"},"select":{"n":"n"},`
		daily, inUTC  = count + `"window":{"tumbling":"1d"}`, count + `"window":{"tumbling":"1d","time_zone":"UTC"}`
		local, utc    = `{"n":2} {"n":1}`, `{"n":1} {"n":2}`
		days          = "SELECT count(*) AS n FROM tumble(t, at, '1 day') GROUP BY window_start"
	)
	sql := func(zone, column, text string) string {
		return fmt.Sprintf(`"tables":{"t":{"topic":"in","event_time":%q,"time_zone":%q,"columns":{"k":"int","ms":"bigint",`+
			`"at":"timestamptz"}}},"sql":%q`, column, zone, strings.ReplaceAll(text, ", at,", ", "+column+","))
	}
	const starts = "SELECT extract(epoch FROM window_start)::bigint / 3600 % 24 AS n FROM tumble(t, at, '1 day') WHERE k = 1"
	synctest.Test(t, func(t *testing.T) {
		m := startManager(t, querytest.Bus(t, aroundMidnight), "one")
		defer m.stop()
		for _, c := range []struct {
			members, want string
			inherits      bool // stored state is in other windows
		}{
			{`"source":` + berlin + `,` + daily, local, true},
			{`"source":` + berlin + `,` + inUTC, utc, false},
			{`"source":{"topic":"in","event_time":"at"},` + daily, utc, false},
			{`"source":` + berlin + `,` + count + `"window":{"tumbling":"12h"}`, utc, false},
			{`"source":` + berlin + `,` + count + `"window":{"tumbling":"1mo"}`, local, true},
			{`"source":` + berlin + `,` + count + `"window":{"hopping":"2d","every":"1d"}`, `{"n":2} {"n":3} {"n":1}`, true},
			{`"with":{"s":{"source":` + berlin + `}},"source":{"query":"s"},` + daily, local, true},
			{`"with":{"s":{"source":` + berlin + `,` + inUTC + `}},"source":{"query":"s"},` + daily, `{"n":1} {"n":1}`, false},
			{`"join":{"left":` + berlin + `,"right":` + berlin + `,"on":[["k","k"]],"window":{"tumbling":"1d"}},` + daily,
				`{"n":4} {"n":1}`, true},
			{`"source":[` + berlin + `,` + tokyo + `],` + daily, `by adding "time_zone": "Asia/Tokyo"`, false},

			{sql("Europe/Berlin", "at", days), local, true},
			{sql("Europe/Berlin", "ms", days), local, true},
			{sql("Europe/Berlin", "at", strings.Replace(days, "day'", "day', 'UTC'", 1)), utc, false},
			{sql("Europe/Berlin", "at", starts), `{"n":23} {"n":23} {"n":22}`, false},
			{sql("+01:00", "at", starts), `{"n":23} {"n":23} {"n":23}`, false},
			{sql("Europe/Berlin", "ms", "SELECT window_end / 3600000 % 24 AS n FROM hop(t, at, '1 day', '1 day')"),
				`{"n":22} {"n":22} {"n":22}`, false},
			{sql("Europe/Berlin", "at", "SELECT count(*) AS n FROM tumble(t, at, '1 day') a JOIN tumble(t, at, '1 day') b "+
				"USING (k, window_start) GROUP BY window_start"), `{"n":4} {"n":1}`, true},
			{sql("Europe/Berlin", "at", "SELECT ms / 3600000 % 24 AS n FROM (SELECT ms, row_number() OVER (PARTITION BY "+
				"window_start ORDER BY ms) AS r FROM tumble(t, at, '1 day')) WHERE r = 1"), `{"n":23} {"n":22}`, true},
		} {
			got, _ := m.previewText(c.members)
			if !strings.HasPrefix(c.want, "{") && strings.Contains(got, c.want) {
				continue
			}
			if got != c.want {
				t.Errorf("%s\ngives %s\nwant  %s", c.members, got, c.want)
			} else if !strings.Contains(c.members, `"sql"`) || c.inherits {
				q, _ := plan.Names{}.Parse([]byte(`{"name":"q",` + c.members + `}`))
				if plan.IsAffected(q, 1) != c.inherits {
					t.Errorf("%s: a stored query is computed again: %t", c.members, !c.inherits)
				}
			}
		}
	})
}
