package commands

import "testing"

// TestProduceToTablesOfLines checks that a CSV file with a byte order mark, CRLF and blank lines, as a spreadsheet
// saves it, gives the same rows as a clean one.
func TestProduceToTablesOfLines(t *testing.T) {
	t.Parallel()
	d := newDeployment(t)
	d.write("a.csv", "\ufeffZip Code;n\r\n007;1\r\n\"a;b\";2\r\n\r\n", "b.csv", "007;4\n", "c.log", "[1, 2]\nzip_code,n\n")
	d.want(0, "", "sql", "CREATE TABLE t (zip_code text, n int) WITH (format = 'csv', delimiter = ';'); CREATE TABLE log () WITH (format = 'text')")
	d.want(0, "3 records", "produce", "t", "-f", "DIR/a.csv", "-f", "DIR/b.csv")
	d.want(0, "007,5\na;b,2\n", "sql", "-o", "csv", "SELECT zip_code, sum(n) FROM t GROUP BY 1 ORDER BY 1")
	d.write("swapped.csv", "n,zip_code\n1,\"x\ny\"\n", "broken.csv", "a;0\nb;x\n")
	d.want(0, "1 record", "produce", "t", "-f", "DIR/swapped.csv")
	d.want(1, "add --skip-line 2", "produce", "t", "-f", "DIR/broken.csv")
	d.want(0, "\"x\ny\"\n", "sql", "-o", "csv", "SELECT zip_code FROM t WHERE n < 2 AND zip_code > 'a'")
	d.want(0, "2 records", "produce", "log", "-f", "DIR/c.log")
	d.want(0, "line\n\"[1, 2]\"\n\"zip_code,n\"\n", "sql", "-o", "csv", "TABLE log")
	d.write("q.json", `{"name": "q", "source": {"topic": "t", "format": "csv", "columns": ["zip", "n"], "delimiter": ";"},
		"filter": "n > 1"}`)
	d.want(0, "", "query", "create", "-f", "DIR/q.json")
	d.await("SELECT zip, n + 1 FROM q ORDER BY 2", "a;b,3\n007,5\n")
}
