package queries

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"leat/internal/fault"
	"leat/internal/testenv"
	"leat/queries/querytest"
	"leat/queries/querytest/fetchtest"
)

// TestOpenWindows: the rows are those that the windows later emit if no records are added, and the call changes
// nothing.
func TestOpenWindows(t *testing.T) {
	t.Parallel()
	for name, window := range map[string]string{
		"tumbling": `{"tumbling":10}`, "hopping": `{"hopping":20,"every":10}`, "session": `{"session":5}`,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				r := testenv.Rand(t)
				records := make([]string, 400)
				for i := range records {
					records[i] = fmt.Sprintf(`{"t":%d,"k":"k%d","v":%d}`, i/10+r.IntN(30), r.IntN(4), r.IntN(100))
				}
				b := querytest.Bus(t, records[:200], records[200:])
				m := startManager(t, b, "one")
				spec := strings.NewReplacer(`{"tumbling":10}`, window, `"event_time":"t"`,
					`"event_time":"t","max_out_of_orderness":25`, `"n":"count()"`, `"n":"count()","s":"sum(v)"`).Replace(liveSpec)
				m.create(spec)
				synctest.Wait()
				closed, err := fetchtest.Results(m.Logs, "q", 0, 1000)
				if err != nil {
					t.Fatal(err)
				}
				open, err := m.Previews.OpenWindows(t.Context(), "q", 1000)
				if err != nil || len(open.Rows) == 0 || open.Truncated || open.Watermark == nil {
					t.Fatalf("%d rows, watermark %v, truncated %v: %v", len(open.Rows), open.Watermark, open.Truncated, err)
				}
				if first, err := m.Previews.OpenWindows(t.Context(), "q", 1); err != nil || len(first.Rows) != 1 || !first.Truncated ||
					string(first.Rows[0]) != string(open.Rows[0]) {
					t.Errorf("with limit 1: %s, truncated %v: %v", first.Rows, first.Truncated, err)
				}
				querytest.Append(t, b, 0, `{"t":1000,"k":"end"}`)
				querytest.Append(t, b, 1, `{"t":1000,"k":"end"}`)
				synctest.Wait()
				all, err := fetchtest.Results(m.Logs, "q", closed.Next, 1000)
				if err != nil {
					t.Fatal(err)
				}
				var want []string
				for _, row := range all.Rows {
					want = append(want, string(row))
				}
				var got []string
				for _, row := range open.Rows {
					got = append(got, string(row))
				}
				slices.Sort(want)
				slices.Sort(got)
				if !slices.Equal(got, want) {
					t.Errorf("open:\n%s\nlater:\n%s", strings.Join(got, "\n"), strings.Join(want, "\n"))
				}
				m.stop()
			})
		})
	}
}

// TestOpenWindowsRefused: the call fails for a query without windows.
func TestOpenWindowsRefused(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		m := startManager(t, querytest.Bus(t, []string{`{"t":1,"k":"a"}`}), "one")
		m.create(`{"name":"rows","source":{"topic":"in"}}`)
		m.create(`{"name":"groups","source":{"topic":"in"},"group_by":["k"],"aggregate":{"n":"count()"},"ttl":"1d"}`)
		for name, code := range map[string]string{"rows": "not_grouped", "groups": "not_grouped", "none": "unknown_query"} {
			if _, err := m.Previews.OpenWindows(t.Context(), name, 10); fault.As(err) == nil || fault.As(err).Code != code {
				t.Errorf("%s: %v, not %s", name, err, code)
			}
		}
		m.stop()
	})
}
