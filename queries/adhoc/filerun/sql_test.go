package filerun

import (
	"errors"
	"io"
	"strings"
	"testing"
	"testing/synctest"

	"leat/queries/plan"
	"leat/queries/querytest"
)

// TestCSVFormatOverFiles: the header of a file is not a row, and says where the columns are.
func TestCSVFormatOverFiles(t *testing.T) {
	t.Parallel()
	for _, members := range []string{
		`"source":{"topic":"t","format":"csv","columns":["city","n"]},"select":{"city":"city","n":"n"}`,
		`"sql":"TABLE t","tables":{"t":{"format":"csv","columns":{"city":"text","n":"integer"}}}`,
	} {
		got, err := runOver(t.Context(), `{"name":"q",`+members+`}`, 1, input("t", "n;city\n1;Oslo\n"))
		if err != nil {
			t.Fatal(members, err)
		}
		querytest.WantRows(t, members, got.rows, `{"city":"Oslo","n":1}`)
	}
}

func TestSQLOverFiles(t *testing.T) {
	t.Parallel()
	orders := input("Orders", strings.Repeat(`{"zip":"10115","v":2}`+"\n", 1500))
	cities := input("", "zip,city\n10115,Berlin\n20095,Hamburg\n")
	for _, c := range []struct {
		members, want string
		inputs        []Input
	}{
		{`"sql":"SELECT max(zip) + 1 AS n FROM anything"`, `{"n":20096}`, []Input{cities}},
		{`"sql":"SELECT city, sum(v) AS v FROM orders JOIN c USING (zip) GROUP BY 1",` +
			`"tables":{"c":{"columns":{"zip":"text","city":"text"},"key":"zip"}}`, `{"city":"Berlin","v":3000}`,
			[]Input{cities, orders}},
		{`"sql":"SELECT sum(x) AS x FROM (TABLE s UNION ALL SELECT v FROM orders) u",` +
			`"with":{"s":{"source":{"topic":"Orders"},"select":{"x":"v"}}}`, `{"x":6000}`, []Input{orders}},
		{`"sql":"SELECT 1 AS one"`, `{"one":1}`, nil},
	} {
		got, err := runOver(t.Context(), `{"name":"q",`+c.members+`}`, 2, c.inputs...)
		if err != nil {
			t.Fatal(c.members, err)
		}
		querytest.WantRows(t, c.members, got.rows, c.want)
	}
	_, err := runOver(t.Context(), `{"name":"q","sql":"SELECT 1 FROM a, b"}`, 1, cities)
	if err == nil || !strings.Contains(err.Error(), "--input b=FILE") {
		t.Errorf("a table without an input gives %v", err)
	}
}

// TestSQLOverAPipe: the columns are those of the records that have come when the pipe pauses. A later field
// fails the run, because * would leave it out.
func TestSQLOverAPipe(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		r, w := io.Pipe()
		open := func() (io.ReadCloser, error) {
			return io.NopCloser(io.MultiReader(strings.NewReader("{\"a\":1}\n{\"b\":2}\n"), r)), nil
		}
		var got collected
		_, err := Run(t.Context(), Config{
			Spec: []byte(`{"name":"q","sql":"TABLE t"}`), Inputs: []Input{{Open: open}}, Clock: stillClock{}, Output: got.output(),
			Planned: func(*plan.Plan) error {
				_, err := io.WriteString(w, `{"a":3,"c":4}`)
				return errors.Join(err, w.Close())
			},
		})
		if err == nil || !strings.Contains(err.Error(), `offset 2: decode: SQLSTATE 22000: * leaves out the field "c"`) {
			t.Errorf("the rows are %s, %v", got.rows, err)
		}
	})
}
