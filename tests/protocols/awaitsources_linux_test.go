package protocols

import (
	"fmt"
	"net/http"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"

	"github.com/jackc/pgx/v5/pgconn"

	"leat/internal/testenv"
	"leat/tests/nodetest"
)

// followers are three nodes with a connection to a database, whose user is no superuser.
type followers struct {
	database *testenv.Postgres
	sqlPort  int // of the first node
	urls     []string
}

func startFollowers(t *testing.T) followers {
	database := testenv.StartPostgres(t, "wal_level=logical", "fsync=off", "synchronous_commit=off",
		"wal_writer_delay=10s")
	database.Query(t, `CREATE ROLE app LOGIN REPLICATION; GRANT CREATE ON DATABASE postgres TO app;
		CREATE TABLE orders (id serial PRIMARY KEY); ALTER TABLE orders OWNER TO app; CREATE TABLE other (a int)`)
	first, dir := testenv.Ports(t, 9), t.TempDir()
	var list, urls []string
	var ready []func(testing.TB) string
	for i := range 3 {
		list = append(list, fmt.Sprintf("n%d:127.0.0.1:%d:%d:%d", i, first+3+i, 3-i, first+6+i))
	}
	for i := range 3 {
		id := fmt.Sprint("n", i)
		ready = append(ready, launch(t, filepath.Join(dir, id), "--node-id", id, "--nodes", strings.Join(list, ","),
			"--port", strconv.Itoa(first+6+i), "--sql-port", strconv.Itoa(first+i),
			"--postgres=db="+strings.Replace(database.Address, "leat@", "app@", 1)).Ready)
	}
	for _, await := range ready {
		urls = append(urls, await(t))
	}
	return followers{database, first, urls}
}

// ask runs a script with leat.await_sources.
func (c followers) ask(t *testing.T, node int, script string) string {
	return strings.Trim(askSQLPort(t, c.sqlPort+node%3, "leat.await_sources=yes", script), "[]")
}

// want checks the one value of an answer, or a part of its error.
func (c followers) want(t *testing.T, node int, script, want string) {
	t.Helper()
	if got := c.ask(t, node, script); got != want && (!strings.Contains(want, "SQLSTATE") || !strings.Contains(got, want)) {
		t.Errorf("%s on node %d: got %s, want %s", script, node%3, got, want)
	}
}

// TestAwaitSources writes to Postgres, and at once reads through each node of a cluster. Postgres flushes these commits
// only after ten seconds by itself, so no source has them by chance.
func TestAwaitSources(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	c := startFollowers(t)
	admin := nodetest.Dial(t, c.urls[0])
	admin.MustPost(t, "/sources", map[string]any{"name": "shop", "postgres": "db", "tables": []string{"orders"}})
	testenv.Eventually(t, "the views have their row", func() bool {
		return c.ask(t, 0, `CREATE MATERIALIZED VIEW IF NOT EXISTS ids AS SELECT id FROM shop.orders;
			CREATE MATERIALIZED VIEW IF NOT EXISTS total AS SELECT count(*) FROM ids; TABLE total`) == "0"
	})

	for i, script := range []string{"SELECT count(*) FROM shop.orders", "TABLE total", "SELECT max(id) FROM ids",
		"CREATE TABLE copied (id int); INSERT INTO copied TABLE shop.orders; SELECT count(*) FROM copied"} {
		c.database.Query(t, "INSERT INTO orders DEFAULT VALUES; COMMIT; INSERT INTO other VALUES (1)")
		c.want(t, i, script, strconv.Itoa(i+1))
	}
	c.database.Query(t, "INSERT INTO orders DEFAULT VALUES")
	answer, err := http.Post(c.urls[1]+"/sql?await_sources=true&format=csv", "text/plain", strings.NewReader("TABLE total"))
	if err != nil {
		t.Fatal(err)
	}
	defer answer.Body.Close()
	var count int
	if _, err := fmt.Fscanf(answer.Body, "count\n%d", &count); err != nil || count != 5 {
		t.Errorf("POST /sql gives %d, %v", count, err)
	}

	var clients sync.WaitGroup
	for i := range 12 {
		clients.Go(func() {
			id := strconv.Itoa(100 + i)
			if text, err := c.database.TryQuery("INSERT INTO orders VALUES (" + id + ")"); err != nil {
				t.Error(text)
			}
			c.want(t, i, "SELECT id FROM shop.orders WHERE id = "+id, id)
		})
	}
	clients.Wait()
	const askers = "FROM pg_stat_activity WHERE usename = 'app' AND query LIKE '%CASE WHEN pg_current_wal_insert_lsn%'"
	if n, _ := strconv.Atoi(c.database.Query(t, "SELECT count(pg_terminate_backend(pid)) "+askers)); n > 3 {
		t.Errorf("three nodes have asked on %d connections", n)
	}
	c.want(t, 0, "TABLE total", "17") // on a new connection
	c.checkFailures(t, admin)
}

// checkFailures continues TestAwaitSources with a source that is behind, paused, and without its database.
func (c followers) checkFailures(t *testing.T, admin *nodetest.Client) {
	sender, err := strconv.Atoi(c.database.Query(t, "SELECT active_pid FROM pg_replication_slots"))
	if err != nil || syscall.Kill(sender, syscall.SIGSTOP) != nil {
		t.Fatalf("cannot stop the sender of the changes: %v", err)
	}
	late, _ := c.database.TryQuery("INSERT INTO other VALUES (2)")
	late += c.ask(t, 0, "SET statement_timeout = '1s'; TABLE total")
	if err := syscall.Kill(sender, syscall.SIGCONT); err != nil || !strings.Contains(late, "57014") {
		t.Errorf("a source that is behind gives %s, %v", late, err)
	}

	admin.MustPost(t, "/sources/shop/pause", map[string]any{})
	c.want(t, 1, "TABLE total", `source "shop" is paused (SQLSTATE 55000)`)
	c.want(t, 1, "SELECT count(*) FROM copied", "4")
	c.want(t, 1, "SET leat.await_sources = off; TABLE total", "17")
	c.want(t, 1, "SET leat.await_sources = soon", "SQLSTATE 22023")
	admin.MustPost(t, "/sources/shop/resume", map[string]any{})
	c.want(t, 2, "TABLE total", "17")
	c.database.Crash(t)
	c.want(t, 2, "TABLE total", "SQLSTATE 55000")
}

// TestAwaitMigrations changes tables in Postgres, and at once reads them in sessions that are already open.
func TestAwaitMigrations(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	c := startFollowers(t)
	c.database.Query(t, `GRANT CREATE ON SCHEMA public TO app; SET ROLE app; CREATE TABLE t (id int PRIMARY KEY);
		INSERT INTO t SELECT generate_series(1, 5000)`)
	admin := nodetest.Dial(t, c.urls[0])
	admin.MustPost(t, "/sources", map[string]any{
		"name": "shop", "postgres": "db", "schemas": []string{"public"}, "except": []string{"other"},
	})
	c.want(t, 0, "SELECT count(*) FROM shop.t", "5000")
	admin.MustPost(t, "/queries", map[string]any{
		"name": "passed", "source": map[string]any{"topic": "shop.t", "table": true},
	})
	var sessions [3]*pgconn.PgConn
	for i := range sessions {
		address := fmt.Sprintf("host=127.0.0.1 port=%d user=ann sslmode=disable leat.await_sources=yes", c.sqlPort+i)
		session, err := pgconn.Connect(nodetest.Deadline(t), address)
		if err != nil {
			t.Fatal(err)
		}
		defer session.Close(t.Context())
		sessions[i] = session
	}
	const all, repeatable = "SELECT * FROM shop.t WHERE id = 1", "BEGIN ISOLATION LEVEL REPEATABLE READ; "
	for i, step := range [][3]string{
		{"ALTER TABLE t ADD a int DEFAULT 7", all, "[[1 7]]"},
		{"ALTER TABLE t RENAME a TO b", "SELECT b FROM shop.t WHERE id = 1", "[[7]]"},
		{"ALTER TABLE t ALTER b TYPE text USING b || 'x'", all, "[[1 7x]]"},
		{"ALTER TABLE t DROP b", all, "[[1]]"},
		{"ALTER TABLE t ADD c int DEFAULT 8", repeatable + all, "[[1 8]]"},
		{"ALTER TABLE t RENAME c TO d", repeatable + "SELECT max(d) FROM shop.t", "[[8]]"},
		{"ALTER TABLE t ADD e int DEFAULT 9", "CREATE MATERIALIZED VIEW m AS SELECT max(e) FROM shop.t; TABLE m", "[[9]]"},
		{"ALTER TABLE t DROP d", "PREPARE p AS " + all + "; EXECUTE p; EXECUTE p; EXECUTE p", "[[1 9]]"},
		{"SELECT 1", "TABLE shop.missing", "SQLSTATE 42P01"},
		{"SET ROLE app; CREATE TABLE u (id int PRIMARY KEY); INSERT INTO u VALUES (3)", "TABLE shop.u", "[[3]]"},
		{"ALTER TABLE t ADD f int DEFAULT 2", "EXECUTE p", "[[1 9 2]]"},
		{"SELECT 1", "SELECT * FROM passed WHERE id = 1", "[[1 9 2]]"},
		{"ALTER TABLE t RENAME f TO g", "SELECT g FROM passed WHERE id = 1", "[[2]]"},
		{"ALTER TABLE t ADD h int DEFAULT 5", "SELECT * FROM passed WHERE id = 1", "[[1 9 2 5]]"},
		{"ALTER TABLE t ALTER e TYPE bigint USING e + 1", "TABLE m", "[[10]]"},
	} {
		c.database.Query(t, step[0])
		session := sessions[i%3]
		results, err := session.Exec(nodetest.Deadline(t), step[1]).ReadAll()
		got := fmt.Sprint(err)
		if err == nil {
			got = fmt.Sprintf("%s", results[len(results)-1].Rows)
		}
		if !strings.Contains(got, step[2]) {
			t.Errorf("after %s, %s gives %s, want %s", step[0], step[1], got, step[2])
		}
		if _, err := session.Exec(nodetest.Deadline(t), "ROLLBACK").ReadAll(); err != nil {
			t.Fatal(err)
		}
	}
	// With the extended protocol, the columns and the types of the parameters are fixed before the execution.
	c.database.Query(t, "ALTER TABLE u ALTER id TYPE text USING 'k' || id, ADD n int DEFAULT 4")
	r := sessions[0].ExecParams(nodetest.Deadline(t), "SELECT * FROM shop.u WHERE id = $1", [][]byte{[]byte("k3")},
		nil, nil, nil).Read()
	if got := fmt.Sprintf("%s", r.Rows); r.Err != nil || got != "[[k3 4]]" {
		t.Errorf("a statement with a parameter gives %s, %v", got, r.Err)
	}
}
