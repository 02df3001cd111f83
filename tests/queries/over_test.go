package queries

import (
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"leat/internal/testenv"
	"leat/queries/querytest"
)

// overBids runs a query with a restart after each of the bids.
func overBids(t *testing.T, spec string, check func(m *managed)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		b := querytest.Bus(t, nil)
		m := startManager(t, b, "one")
		m.create(spec)
		for _, record := range bids {
			querytest.Append(t, b, 0, record)
			synctest.Wait()
			m.stop()
			m = startManager(t, b, "one")
		}
		defer m.stop()
		synctest.Wait()
		check(m)
	})
}

// rowsOfX returns one row for each value in a text. Each row has only the field x.
func rowsOfX(values string) (rows []string) {
	for _, v := range strings.Fields(values) {
		rows = append(rows, `{"x":`+v+`}`)
	}
	return rows
}

func TestOverTables(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	const byID, byKey = `,"select":{"x":"[id, s]"}}`, `,"select":{"x":"[k, s]"}}`
	for _, c := range [][2]string{
		{bidTable + `,"over":{"per":"k","by":"t","values":{"s":"sum(v)"}}` + byID, `[1,5] [2,1] [3,11] [4,6] [5,8]`},
		{bidTable + `,"over":{"by":"t","rows":2,"values":{"s":"max(v)"}}` + byID, `[1,5] [2,6] [3,6] [4,6] [5,6]`},
		{bidTable + `,"over":{"by":"-rfc3339(t)","range":"2ms","exclude":"row","values":{"s":"collect(id)"}}` + byID,
			`[1,[3]] [2,[5,4]] [3,[]] [4,[5]] [5,[]]`},
		{bidTable + `,"over":{"by":"t","range":[0,"2ms"],"values":{"s":"count()"}}` + byID, `[1,2] [2,3] [3,1] [4,2] [5,1]`},
		{bidTable + `,"over":{"by":"v","range":1.5,"values":{"s":"count()"}}` + byID, `[1,1] [2,1] [3,3] [4,3] [5,2]`},
		{bidTable + `,"over":[{"by":"-v","values":{"r":"rank()"},"filter":"r <= 3"},` +
			`{"by":"id","values":{"s":"lead(r, 1, 0)"}}]` + byID, `[1,1] [3,1] [4,0]`},
		{bidTable + bidSums + `,"having":"v > 1","over":{"values":{"s":"sum(v)"}}` + byKey, `["a",19] ["c",19]`},
		{bidStream + bidSums + `,"window":{"tumbling":"10ms"},"emit":"changes",` +
			`"over":{"per":"window_start","by":"-v","values":{"s":"rank()"}}` + byKey, `["a",1] ["b",2] ["b",2] ["c",1]`},
		{`{"name":"q","with":{"a":{"source":{"topic":"in","table":{"key":"id"}},` +
			`"over":{"by":"t","values":{"n":"row_number()"}}}},` +
			`"join":{"left":{"query":"a"},"right":{"query":"a"},"on":[["n","id"]]},` +
			`"over":{"by":"left.n","values":{"s":"sum(right.v)"}},"select":{"x":"[left.id, s]"}}`,
			`[1,5] [2,12] [3,6] [4,18] [5,20]`},
		{bidTable + `,"select":{"x":"v"},"top":{"by":"x","n":2,"offset":2,"ties":true}}`, `5 6 6`},
		{bidTable + bidSums + `,"select":{"x":"v"},"top":{"by":"x","n":1,"offset":1,"ties":true}}`, `8`},
	} {
		overBids(t, c[0], func(m *managed) {
			rows, _ := m.inOrder("", 100, nil)
			slices.Sort(rows)
			if !slices.Equal(rows, rowsOfX(c[1])) {
				t.Errorf("%s: the view has %s, want %s", c[0], rows, c[1])
			}
		})
	}
}

func TestOverStreams(t *testing.T) {
	t.Parallel()
	const windows, onlyX = bidStream + bidSums + `,"window":{"tumbling":"10ms"}`, `,"select":{"x":"x"}}`
	for _, c := range [][2]string{
		{bidStream + `,"max_disk_bytes":"1GiB","over":{"per":"k","values":{"x":"sum(v)"}}` + onlyX, `5 7 11 8 6`},
		{bidStream + `,"filter":"v > 1","over":{"values":{"x":"lag(v, 2)"}}` + onlyX, `null null 5 7`},
		{bidStream + `,"over":{"range":["-1ms","1ms"],"values":{"x":"sum(v)"}}` + onlyX, `12 18 13 7`},
		{windows + `,"over":{"range":0,"values":{"x":"sum(v)"}}` + onlyX, `18 18`},
		{windows + `,"select":{"x":"v"},"top":{"by":"-x","n":1,"offset":1}}`, `7`},
	} {
		overBids(t, c[0], func(m *managed) { m.wantResults(rowsOfX(c[1])...) })
	}
}

// A month before March 31 at 01:00 is earlier than a month before March 30 at 23:00. The start of the frame stays at
// the later time, as in Postgres.
func TestOverRangeOfMonths(t *testing.T) {
	withOrders(t, func(_ *testing.T, s *sourceScene) {
		s.fill("times", `{"at":"2023-02-28 12:00"}`, `{"at":"2023-03-31 01:00"}`, `{"at":null}`)
		s.create(sqlSpec("q", "SELECT count(*) OVER (ORDER BY at::timestamp RANGE '1 month' PRECEDING) AS x FROM times"))
		s.wantRows("q", rowsOfX("1 2 1")...)
		s.produce("times", `{"at":"2023-03-30 23:00"}`)
		s.wantRows("q", rowsOfX("1 2 1 1")...)
	})
}
