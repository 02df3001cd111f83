package queries

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"

	"leat/internal/fault"
	"leat/queries/querytest"
)

func (m *managed) view(windowStart int64, keys ...string) string {
	m.t.Helper()
	var start *int64
	if windowStart >= 0 {
		start = &windowStart
	}
	row, err := m.Views.View(context.Background(), "q", keys, start)
	if f := fault.As(err); f != nil {
		return f.Code
	}
	if err != nil {
		m.t.Fatal(err)
	}
	return string(row)
}

// TestViewOfARunningQuery reads a view by key and by window, beside a sink, and across restarts of the process and of
// the query.
func TestViewOfARunningQuery(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		b := querytest.Bus(t, []string{`{"t":1,"k":"a"}`, `{"t":2,"k":"b"}`, `{"t":12,"k":"a"}`, `{"t":31,"k":"b"}`})
		m := sinkManager(t, b, b.Sinks(), "one")
		if got := m.view(-1, "a"); got != "unknown_query" {
			t.Errorf("without the query: %s", got)
		}
		m.create(strings.Replace(liveSpec, `"group_by"`, `"sink":{"topic":"out","key":"k"},"group_by"`, 1))
		row := func(k string, start int) string {
			return fmt.Sprintf(`{"k":%q,"n":1,"window_start":%d,"window_end":%d}`, k, start, start+10)
		}
		check := func(m *managed) {
			t.Helper()
			synctest.Wait()
			for _, c := range []struct {
				start int64
				keys  []string
				want  string
			}{
				{-1, []string{"a"}, row("a", 10)}, {0, []string{"a"}, row("a", 0)}, {10, []string{"a"}, row("a", 10)},
				{-1, []string{"b"}, row("b", 0)}, {10, []string{"b"}, "not_found"}, {-1, []string{"c"}, "not_found"},
				{5, []string{"a"}, "not_found"}, {-1, []string{`"a"`}, row("a", 10)},
				{-1, nil, "invalid_parameter"}, {-1, []string{"a", "b"}, "invalid_parameter"},
			} {
				if got := m.view(c.start, c.keys...); got != c.want {
					t.Errorf("%v, window %d: %s, want %s", c.keys, c.start, got, c.want)
				}
			}
		}
		check(m)
		m.stop()
		m = sinkManager(t, b, b.Sinks(), "two")
		check(m)
		m.must(m.restartAnyway)
		check(m)
		querytest.Append(t, b, 0, `{"t":45,"k":"b"}`)
		synctest.Wait()
		if got := m.view(-1, "b"); got != row("b", 30) {
			t.Errorf("after more rows: %s", got)
		}
		querytest.WantRows(t, "out", querytest.Records(t, b, "out", 0)[:1], "a="+row("a", 0))
		m.must(m.Changes.Delete)
		if m.Views.Forget(t.Context(), "2") {
			t.Error("the index of a deleted query is kept")
		}
		m.stop()
	})
}

// TestViewKeys checks how the text of a key in a URL is interpreted.
func TestViewKeys(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		b := querytest.Bus(t, []string{
			`{"t":1,"k":5,"j":"x"}`, `{"t":1,"k":"5","j":"x"}`, `{"t":1,"k":"6","j":"x"}`, `{"t":1,"k":null,"j":true}`,
			`{"t":1,"k":"null","j":"x"}`, `{"t":1,"k":{"b":1,"a":2},"j":"x"}`, `{"t":1,"k":"","j":"a b/c"}`, `{"t":1,"k":7.5,"j":"8"}`, `{"t":99}`,
		})
		m := startManager(t, b, "one")
		m.create(strings.Replace(liveSpec, `["k"]`, `["k","j"]`, 1))
		for _, c := range []struct{ k, j, want string }{
			{"5", "x", `"k":5,`}, {`"5"`, "x", `"k":"5",`}, {"6", "x", `"k":"6",`}, {"5.0", `"x"`, `"k":5,`},
			{"null", "true", `"k":null,`}, {"null", "x", `"k":"null",`}, {`{"a":2,"b":1.0}`, "x", `"k":{"a":2,"b":1},`},
			{"", "a b/c", `"k":"",`}, {"7.50", "8", `"k":7.5,`}, {"6", `"true"`, "not_found"},
		} {
			if got := m.view(-1, c.k, c.j); !strings.Contains(got, c.want) {
				t.Errorf("%s, %s: %s, want %s", c.k, c.j, got, c.want)
			}
		}
		m.must(m.Changes.Delete)
		m.create(`{"name":"q","source":{"topic":"in"},"filter":"t > 0"}`)
		if got := m.view(-1); got != "not_grouped" {
			t.Errorf("without groups: %s", got)
		}
		m.must(m.Changes.Delete)
		m.create(strings.Replace(liveSpec, `"group_by":["k"],`, "", 1))
		if got := m.view(0); got != `{"n":8,"window_start":0,"window_end":10}` {
			t.Errorf("of all rows: %s", got)
		}
		m.must(m.Changes.Delete)
		m.create(strings.Replace(liveSpec, `"tumbling"`, `"session"`, 1))
		if got := m.view(1, "6"); got != `{"k":"6","n":1,"window_start":1,"window_end":11}` {
			t.Errorf("of a session: %s", got)
		}
		m.stop()
	})
}
