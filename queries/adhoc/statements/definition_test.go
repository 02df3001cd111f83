package statements

import (
	"fmt"
	"strings"
	"testing"
)

func TestSavedViewsAreLoadedWithTheSameColumns(t *testing.T) {
	t.Parallel()
	n := start(t, Limits{})
	n.want(`CREATE TABLE trips (start text, stop text); INSERT INTO trips VALUES ('Hull', 'York')`, "INSERT 0 1")
	n.want(`CREATE TABLE t (b int) WITH (topic = 'other')`, "CREATE TABLE")
	for _, topic := range []string{"in", "other"} {
		n.produce(topic, nil, `{"b": 1, "c": 2}`)
	}
	create := func(members string) {
		if _, _, _, err := n.manager.Changes.Create(t.Context(), []byte(`{"name": "v", `+members+`}`)); err != nil {
			t.Fatal(err)
		}
	}
	const swapped = `stop|start: Hull|York`
	cases := []struct{ kind, rest, want string }{
		{"VIEW", `(stop, start) AS SELECT start, stop FROM trips ORDER BY start`, swapped},
		{"VIEW", `(stop, start) AS WITH t AS (TABLE trips) TABLE t -- all`, swapped},
		{"VIEW", `("a ""B""") AS SELECT * FROM trips`, `a "B"|stop: Hull|York`},
		{"VIEW", `(a, b) AS SELECT start, start FROM trips`, `a|b: Hull|Hull`},
		{"VIEW", `(column2, column1) AS VALUES (1, 2)`, `column2|column1: 1|2`},
		{"VIEW", `(n) AS VALUES (1), (3), (2) ORDER BY column1 DESC`, `n: 3; 2; 1`},
		{"VIEW", `AS SELECT start AS stop, stop AS start FROM trips`, swapped},
		{"MATERIALIZED VIEW", `(stop, start) AS SELECT DISTINCT start, stop FROM trips WITH DATA`, swapped},
		{"", `"sql": "SELECT DISTINCT start AS stop, stop AS start FROM trips -- back"`, swapped},
		{"", `"sql": ["SELECT DISTINCT start AS stop, -- back", "stop AS start FROM trips; -- all"]`, swapped},
		{"MATERIALIZED VIEW", `AS SELECT DISTINCT * FROM "in" WHERE b = 1`, `b|c: 1|2`},
		{"MATERIALIZED VIEW", `(x, y, z) AS SELECT DISTINCT * FROM other JOIN trips ON b = 1`, `x|y|z|stop: 1|2|Hull|York`},
	}
	for _, c := range cases {
		kind, listing := "MATERIALIZED VIEW", `SELECT definition FROM pg_matviews WHERE matviewname = 'v'`
		if c.kind == "VIEW" {
			kind, listing = c.kind, `SELECT definition FROM pg_views WHERE viewname = 'v'`
		}
		if c.kind == "" {
			create(c.rest)
		} else {
			n.want("CREATE "+c.kind+" v "+c.rest, "CREATE…")
		}
		if _, rest, ok := strings.Cut(c.rest, "DISTINCT * FROM "); ok { // * then stands for another column too
			n.produce(strings.Trim(strings.Fields(rest)[0], `"`), nil, `{"a": null, "b": 5, "c": 6}`)
		}
		saved, _ := n.outcome(t.Context(), Request{SQL: `SELECT pg_get_viewdef('v'::regclass, true)`})
		n.want(listing, saved)
		n.want(`SELECT view_definition FROM information_schema.views WHERE table_name = 'v'`, saved)
		columns, values, _ := strings.Cut(c.want, ": ")
		for _, script := range []string{"", fmt.Sprintf("DROP %s v; CREATE %[1]s v AS %s", kind, saved)} {
			n.want(script+` SELECT string_agg(attname, '|' ORDER BY attnum) FROM pg_attribute WHERE attrelid = 'v'::regclass`,
				columns)
			n.want(`TABLE v`, values)
		}
		n.want("DROP "+kind+" v", "DROP…")
	}

	// By itself, this statement would read another topic.
	create(`"sql": "SELECT DISTINCT * FROM trips", "tables": {"trips": {"topic": "in"}}`)
	n.want(`SELECT pg_get_viewdef('v')`,
		` /* needs "tables" or "with" from the spec of its query */ SELECT DISTINCT * FROM trips;`)
}
