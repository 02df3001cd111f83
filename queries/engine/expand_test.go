package engine

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"leat/internal/testenv"
	"leat/queries/querytest"
)

// overSQL returns the fields of a query that reads the topic "in" as the table t, as the stream s, or as the stream e
// with event times.
func overSQL(statement string) string {
	const columns = `"topic":"in","columns":{"id":"int","n":"bigint","list":"int[]"}`
	return fmt.Sprintf(`"tables":{"t":{%s,"key":["id"]},"s":{%[1]s},"e":{%[1]s,"event_time":"n"}},"sql":%q`, columns, statement)
}

func TestExpandFollowsChangesAcrossRestarts(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	const most = 15_000 // more than one run of the queue has
	record := func(n int) string {
		return fmt.Sprintf(`{"id":1,"n":%d,"list":[%s]}`, n, strings.Join(eachNumber("%d", n), ","))
	}
	for _, statement := range []string{
		`SELECT v FROM t, generate_series(0, n - 1) v`,
		`SELECT v FROM t, unnest(list) WITH ORDINALITY u(v, i) WHERE v + 1 = i`,
	} {
		withStream(t, func(r *bankRig) {
			r.options = Options{EpochBytes: 60_000}
			querytest.Append(t, r.Bus, 0, record(most), `{"id":2}`, `{"id":3,"n":-1,"list":[]}`)
			r.killOften()
			q := r.query("q", overSQL(statement))
			q.wantPresent(most, eachNumber(`{"v":%d}`, most)...)
			querytest.Append(t, r.Bus, 0, record(2))
			q.wantPresent(2*most-2, `{"v":0}`, `{"v":1}`)
			if q.jobs < 3 {
				t.Errorf("only %d jobs have run", q.jobs)
			}
		})
	}
}

func TestExpandOfAStream(t *testing.T) {
	t.Parallel()
	withStream(t, func(r *bankRig) {
		querytest.Append(t, r.Bus, 0, `{"n":2,"list":[7,null]}`, `{"n":0}`, `{"n":10001,"list":[1]}`)
		q := r.query("q", overSQL(`SELECT i, v, k FROM e, generate_series(1, n) i, unnest(list) WITH ORDINALITY u(v, k)`))
		written, err := querytest.WrittenBy(r.Bus, q.name)
		r.check(err)
		querytest.WantRows(t, "rows", written.Results,
			`{"i":1,"v":7,"k":1}`, `{"i":1,"v":null,"k":2}`, `{"i":2,"v":7,"k":1}`, `{"i":2,"v":null,"k":2}`)
		if len(written.DeadLetters) != 1 {
			t.Errorf("the dead letters are %s, want that of the long series", written.DeadLetters)
		}
		r.query("untimed", overSQL(`SELECT count(*) AS n FROM s, generate_series(1, n)`)).wantPresent(1, `{"n":10003}`)
	})
}

func TestLongSeriesTakesLittleMemory(t *testing.T) {
	t.Parallel()
	b := querytest.Bus(t, nil)
	for statement, want := range map[string]string{
		`SELECT count(*) AS v FROM generate_series(1, 300) a, generate_series(1, a)`:           `{"v":45150}`,
		`SELECT max(i) + sum(1) AS v FROM generate_series(1, 50000) i`:                         `{"v":100000}`,
		`SELECT v FROM generate_series(1, 50000) v ORDER BY v % 1000, v DESC LIMIT 1 OFFSET 1`: `{"v":49000}`,
	} {
		rows, err := runOnce(t.Context(), b, planOnce(t, b, overSQL(statement)), Options{StateLimit: 100 << 10})
		if err != nil || !slices.Equal(rows, []string{want}) {
			t.Errorf("%s gives %s and %v, want %s", statement, rows, err, want)
		}
	}
}

func TestRowsWithoutColumns(t *testing.T) {
	t.Parallel()
	const one = `(SELECT FROM s HAVING count(*) > 1)`
	withStream(t, func(r *bankRig) {
		q := r.query("q", overSQL(`SELECT count(*) AS n FROM (SELECT) a, (SELECT FROM s UNION ALL SELECT FROM t) b, `+
			one+` c FULL JOIN (SELECT WHERE false) d ON true WHERE EXISTS `+one))
		q.wantPresent(1, `{"n":0}`)
		q.stop()
		querytest.Append(t, r.Bus, 0, `{"id":1}`, `{"id":1}`, `{"id":2}`)
		q.start()
		q.wantPresent(2, `{"n":5}`)
		rows, err := runOnce(r.t.Context(), r.Bus, q.plan.Once(), Options{})
		r.check(err)
		querytest.WantRows(t, "once", rows, `{"n":5}`)
	})
}
