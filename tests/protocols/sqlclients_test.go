package protocols

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"leat/internal/testenv"
	"leat/tests/nodetest"
)

// The clients of Postgres run with their default settings. What each program in testdata/sqlclients prints is compared
// with the file *.out beside it. For Postgres 15 they print the same, apart from its database template1, its owner of the
// schema public, and the index for the key of a view.

// startForSQLClient starts a node with the tables that the clients read. It returns its URL and a connection.
func startForSQLClient(t *testing.T) (url string, conn *pgx.Conn) {
	t.Helper()
	_, url, conn = startWithSQLTables(t)
	return url, conn
}

// startWithSQLTables is startForSQLClient for tests that also call the node over HTTP.
func startWithSQLTables(t *testing.T) (node *nodetest.Node, url string, conn *pgx.Conn) {
	t.Helper()
	port := strconv.Itoa(testenv.Ports(t, 1))
	node = start(t, t.TempDir(), "--sql-port", port)
	url = "postgresql://127.0.0.1:" + port + "/postgres?user=postgres"
	tables, err := os.ReadFile("testdata/sqlclients/tables.sql")
	if err == nil {
		conn, err = pgx.Connect(nodetest.Deadline(t), url)
	}
	if err == nil {
		t.Cleanup(func() { _ = conn.Close(t.Context()) })
		_, err = conn.Exec(nodetest.Deadline(t), string(tables))
	}
	if err != nil {
		t.Fatal(err)
	}
	return node, url, conn
}

// wantOutput runs a command in the folder of the file with its output.
func (c *kafkaClients) wantOutput(t *testing.T, file, program string, args ...string) {
	t.Helper()
	testenv.Golden(t, filepath.Join("testdata/sqlclients", file), c.run(t, filepath.Dir(file), "", program, args...))
}

func TestSQLClientPsql(t *testing.T) {
	c, psql := downloadKafkaClients(t, "sqlclients"), testenv.Tool(t, "psql")
	url, conn := startForSQLClient(t)
	titles := regexp.MustCompile(` *List of .*\n`) // they depend on the version of psql
	printed := c.run(t, "", "", psql, "--no-psqlrc", "--file", "session.psql", url)
	testenv.Golden(t, "testdata/sqlclients/session.out", titles.ReplaceAllString(printed, ""))

	watch := exec.Command(psql, "--no-psqlrc", "--output", "/dev/stderr", url)
	watch.Stdin = strings.NewReader(`SELECT 'sold for ' || total FROM totals WHERE region = 'south' \watch 0.1`)
	watching := testenv.Start(t, watch)
	for i, want := range []string{"sold for 7.00", "sold for 9.50"} {
		testenv.Succeeds(t, "psql shows "+want, func() error {
			if strings.Contains(watching.Logs.String(), want) {
				return nil
			}
			return fmt.Errorf("it prints\n%s", watching.Logs)
		})
		if _, err := conn.Exec(nodetest.Deadline(t), `INSERT INTO orders VALUES ('south', $1, 2.5)`, 4+i); err != nil {
			t.Fatal(err)
		}
	}
}

func TestSQLClientPython(t *testing.T) {
	packages := pip("python")
	packages.command = append(packages.command, "--no-compile") // most of pandas is never imported
	c := downloadKafkaClients(t, "sqlclients", packages)
	for _, name := range []string{"with_psycopg", "with_asyncpg", "with_sqlalchemy", "with_pandas", "with_adbc", "with_pgcli"} {
		t.Run(name, func(t *testing.T) {
			url, _ := startForSQLClient(t)
			c.wantOutput(t, "python/"+name+".out", "python3", name+".py", url)
		})
	}
}

func TestSQLClientJDBC(t *testing.T) {
	c := downloadKafkaClients(t, "sqlclients", maven("jdbc"))
	url, _ := startForSQLClient(t)
	c.wantOutput(t, "jdbc/Client.out", "java", append(jvm(256, "jars"), "Client.java", "jdbc:"+url)...)
}

func TestSQLClientNode(t *testing.T) {
	c := downloadKafkaClients(t, "sqlclients", npm("node"))
	url, _ := startForSQLClient(t)
	c.wantOutput(t, "node/client.out", "node", "client.js", url)
}

func TestSQLClientPgx(t *testing.T) {
	t.Parallel()
	_, conn := startForSQLClient(t)
	ctx, day := nodetest.Deadline(t), time.Date(2026, 1, 5, 0, 0, 0, 0, time.UTC)
	err := pgx.BeginFunc(ctx, conn, func(tx pgx.Tx) error {
		var batch pgx.Batch
		batch.Queue(`INSERT INTO shop.visits VALUES ($1, $2, $3)`, "a", 1.5, day)
		batch.Queue(`UPDATE orders SET amount = amount + $1 WHERE id = $2`, 0.25, 2)
		return tx.SendBatch(ctx, &batch).Close()
	})
	if err == nil {
		_, err = conn.CopyFrom(ctx, pgx.Identifier{"shop", "visits"}, []string{"Page", "day"},
			pgx.CopyFromRows([][]any{{"b", day}}))
	}
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		sql   string
		param any
		want  string
	}{
		{`SELECT n, total::float8 FROM totals WHERE region = $1`, "north", "[[2 15]]"},
		{`SELECT "Page", seconds FROM shop.visits WHERE day = $1 ORDER BY 1`, day, "[[a 1.5] [b <nil>]]"},
		{`SELECT tags, sizes, detail, paid FROM orders WHERE id = ANY($1)`, []int{1}, "[[[new gift] [1 2] map[a:1] true]]"},
		{`SELECT attname, atttypid FROM pg_attribute WHERE attrelid = $1::regclass ORDER BY attnum`, "paid",
			"[[id 20] [amount 1700]]"},
	} {
		rows, _ := conn.Query(ctx, c.sql, c.param) // CollectRows returns the error
		got, err := pgx.CollectRows(rows, pgx.CollectableRow.Values)
		if err != nil || fmt.Sprint(got) != c.want {
			t.Errorf("%s gives %v (%v), want %s", c.sql, got, err, c.want)
		}
	}
}
