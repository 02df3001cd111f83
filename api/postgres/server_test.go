package postgres

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"net"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgproto3"

	"leat/api/gate"
	"leat/internal/memory"
	"leat/internal/testenv"
	"leat/log/bus"
	"leat/queries/querytest"
)

func startupMessage(params ...string) []byte {
	return frame(0, "\x00\x03\x00\x00user\x00ann\x00"+strings.Join(append(params, "\x00"), "\x00"))[1:]
}

// await reads up to a message that contains a text.
func (c client) await(text string) {
	c.t.Helper()
	for {
		m, err := c.Frontend().Receive()
		if err != nil {
			c.t.Fatalf("no message has %q: %v", text, err)
		}
		if bytes.Contains(must(m.Encode(nil)), []byte(text)) {
			return
		}
	}
}

// subscribe begins a subscription to the view totals, and reads its present rows.
func (c client) subscribe() client {
	must(c.Conn().Write(encode(`COPY (SELECT * FROM subscribe(totals)) TO STDOUT`)))
	c.await("consistent")
	return c
}

func TestLogin(t *testing.T) {
	t.Parallel()
	n := start(t, "boss:clerk@query=shop.:scraper@metrics")
	for url, want := range map[string]string{
		n.url("guess"): "28P01", n.url(""): "28P01", n.url("scraper"): "42501", n.url("boss") + "&DateStyle=German": "22023",
	} {
		if _, err := pgconn.Connect(t.Context(), url); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%s: %v, want %s", url, err, want)
		}
	}
	early := must(net.Dial("tcp", n.address))
	defer early.Close()
	must(early.Write(append(startupMessage(), encode("SELEC")...)))
	if answer, _ := io.ReadAll(early); !bytes.Contains(answer, []byte("expected a password")) {
		t.Errorf("a statement before the login gets %q", answer)
	}
	boss := connect(t, n.url("boss")+`&max_protocol_version=3.2&options=-c%20app.a%3Db%5C%20c%20--timezone%3DAsia/Tokyo`)
	boss.want(`RESET ALL; SELECT current_setting('app.a'), to_timestamp(0)`, "[[b c 1970-01-01 09:00:00+09]]")
	boss.want(createTotals+`; CREATE TABLE shop.items (a int)`, "[]")
	clerk := connect(t, n.url("clerk"))
	clerk.want(`SELECT count(*) FROM shop.items`, "[[0]]")
	for _, refused := range []string{
		`TABLE totals`, `PREPARE p AS TABLE orders`, `SELECT * FROM subscribe(totals)`, `COPY shop.items FROM STDIN`,
		`DECLARE c CURSOR WITH HOLD FOR TABLE orders`, `COPY orders TO STDOUT`, `DROP TABLE shop.items`,
	} {
		clerk.want(refused, "42501")
	}
	for _, want := range []string{`"refused call" token=unknown`, `"refused call" token=2`, "table=shop.items user=ann"} {
		if log := n.log.String(); !strings.Contains(log, want) || strings.Contains(log, "guess") {
			t.Errorf("the audit log lacks %s, or has a password:\n%s", want, log)
		}
	}
}

func TestWhatEndsAStatement(t *testing.T) {
	t.Parallel()
	n := start(t, "boss:reader@query")
	boss := connect(t, n.url("boss"))
	boss.want(createTotals, "[]")
	const endless = `SELECT count(*) FROM generate_series(1, 100000) a, generate_series(a, 100000) b WHERE b % 7 = a`
	boss.want(`SET statement_timeout = 20; `+endless, "statement timeout")
	boss.want(`SET statement_timeout = 20; DECLARE c CURSOR FOR `+endless, "statement timeout")

	c := connect(t, n.url("boss")).subscribe()
	stranger := must(net.Dial("tcp", n.address))
	defer stranger.Close()
	must(stranger.Write(must((&pgproto3.CancelRequest{ProcessID: c.PID(), SecretKey: []byte("1234")}).Encode(nil))))
	must(io.ReadAll(stranger))
	boss.want(`INSERT INTO orders VALUES (3, 'north', 1)`, "[]")
	c.await("north")
	must(0, c.CancelRequest(t.Context()))
	c.await("57014")
	c.await("Z")
	must(0, c.CancelRequest(t.Context())) // too late, so it has no effect
	c.want(`SELECT 1`, "[[1]]")

	must(0, c.subscribe().Conn().Close())
	testenv.Eventually(t, "the node notices that the client has left", func() bool {
		return n.config.Gate.Connections.Used() == 1
	})
	reader := connect(t, n.url("reader")).subscribe()
	must(0, n.config.Gate.SetTokens(tokensOf("boss:reader@query=other.")))
	reader.await("its token was removed or changed")
	boss.want(`SELECT 1`, "[[1]]")
	n.stop()
	boss.await("57P01")
}

func TestWhatASessionKeepsIsBounded(t *testing.T) {
	t.Parallel()
	n := start(t, "")
	c := connect(t, n.url(""))
	long := fmt.Sprintf("SELECT '%s'", strings.Repeat("x", testBudget/16))
	var err error
	for i := 0; i < 16 && err == nil; i++ {
		_, err = c.Prepare(t.Context(), fmt.Sprint(i), long, nil)
	}
	c.want(`DEALLOCATE ALL; CREATE TABLE t (a text)`, "[]")
	must(c.Prepare(t.Context(), "again", long, nil))
	c.want(long, "53200")
	_, copying := c.CopyFrom(t.Context(), strings.NewReader(strings.Repeat("row\n", testBudget/4)), `COPY t FROM STDIN`)
	if strings.Count(fmt.Sprint(err, copying), "53200") != 2 {
		t.Errorf("too many statements: %v; too much data: %v", err, copying)
	}
	// Cursors that wait do not take the one place for a scan.
	for _, name := range []string{"a", "b", "c"} {
		c.want(`DECLARE `+name+` CURSOR WITH HOLD FOR SELECT * FROM generate_series(1, 10000)`, "[]")
	}
	c.want(`SELECT count(*) FROM t`, "[[0]]")
	c.want(`MOVE ALL c`, "[]")
	c.want(`MOVE 9999 a; FETCH ALL a`, "[[10000]]")
}

func TestUnreadRowsGiveWayUnderPressure(t *testing.T) {
	t.Parallel()
	const rows = `SELECT i || repeat('x', 4000), count(*) FROM generate_series(1, 5000) i GROUP BY 1`
	for _, statement := range []string{rows, `COPY (` + rows + `) TO STDOUT`, `DECLARE c CURSOR WITH HOLD FOR ` + rows} {
		n := start(t, "", func(s *Server) { s.config.Limits.Timeout = time.Hour })
		unread, pool := connect(t, n.url("")).Conn(), n.config.Memory
		must(unread.Write(must((&pgproto3.Query{String: statement}).Encode(nil))))
		must(unread.Read(make([]byte, 1)))
		other := connect(t, n.url(""))
		other.want(`SELECT count(*) FROM generate_series(1, 10)`, "[[10]]")
		if pool.Used() < 18<<20 {
			t.Errorf("%s counts with %d bytes", statement, pool.Used())
		}
		n.budget.Pool(memory.Keys).Add(256 << 20)
		n.budget.Balance()
		testenv.Eventually(t, "the statement frees its memory", func() bool { return pool.Used() < 1<<20 })
		other.want(`SELECT count(*) FROM generate_series(1, 10)`, "[[10]]")
	}
}

func TestLogHasNeitherRowsNorClosedCursors(t *testing.T) {
	t.Parallel()
	n := start(t, "")
	c := connect(t, n.url(""))
	c.want(`CREATE TABLE t (who text, n int); INSERT INTO t VALUES (current_user, 'private')`, "22P02")
	c.want(`DECLARE c CURSOR FOR SELECT current_user FROM generate_series(1, 10000); CLOSE c`, "[]")
	if log := n.log.String(); strings.Contains(log, "statement=") {
		t.Error(log)
	}
}

func TestPreparedLookupFollowsItsView(t *testing.T) {
	t.Parallel()
	n := start(t, "")
	c, other := connect(t, n.url("")), connect(t, n.url(""))
	c.want(createTotals+`; PREPARE p AS SELECT sum FROM totals WHERE region = $1;
		PREPARE clock AS SELECT now() FROM totals WHERE region = 'east';
		PREPARE few AS SELECT 1 FROM totals WHERE region = 'east' LIMIT $1;
		PREPARE own AS SELECT sum FROM totals WHERE region = current_setting('application_name')`, "[]")
	c.want(`EXECUTE p('east'); EXECUTE p('east'); EXECUTE p('west')`, "[[7]]")
	c.want(`EXECUTE few(1); EXECUTE few(1); EXECUTE few(0)`, "[]")
	c.want(`EXECUTE own; EXECUTE own; SET application_name = west; EXECUTE own`, "[[7]]")
	if before := c.ask(`EXECUTE clock; EXECUTE clock`); c.ask(`EXECUTE clock`) == before {
		t.Errorf("now() stays %s", before)
	}
	other.want(`UPDATE orders SET amount = 8 WHERE id = 2`, "[]")
	c.want(strings.Repeat(`EXECUTE p('west');`, 4), "[[8]]")
	var hash bus.KeyHash
	must(n.bus.CreateTopicWith(t.Context(), "totals", 1, hash, bus.TopicSettings{})) // the view is older, and keeps the name
	c.want(`EXECUTE p('west')`, "[[8]]")
	other.want(`CREATE TABLE totals (n int)`, "[]") // which comes before the view
	c.want(`EXECUTE p('west')`, "42703")
	other.want(`DROP TABLE totals`, "[]")
	must(0, n.bus.DeleteTopic(t.Context(), "totals"))
	c.want(strings.Repeat(`EXECUTE p('west');`, 4), "[[8]]")
	other.want(`DROP MATERIALIZED VIEW totals; CREATE VIEW totals AS SELECT 'west' AS region, 'text' AS sum`, "[]")
	r := c.ExecPrepared(t.Context(), "p", [][]byte{[]byte("west")}, nil, nil).Read()
	if !strings.Contains(fmt.Sprint(r.Err), "cached plan must not change result type") {
		t.Errorf("with another type, the answer is %s, %v", r.Rows, r.Err)
	}
}

// TestDescribedColumnsStay: a field before the sample becomes a column only if the client does not have them yet.
func TestDescribedColumnsStay(t *testing.T) {
	t.Parallel()
	n := start(t, "")
	querytest.Append(t, n.bus, 0, append([]string{`{"id":0,"old":7}`}, slices.Repeat([]string{`{"id":1}`}, 1000)...)...)
	const statement = `SELECT * FROM "in" WHERE id = 0`
	c := connect(t, n.url(""))
	if r := c.ExecParams(t.Context(), statement, nil, nil, nil, nil).Read(); fmt.Sprintf("%s", r.Rows) != "[[0]]" {
		t.Errorf("the prepared statement has the rows %s, %v", r.Rows, r.Err)
	}
	c.want(statement, "[[0 7]]")
}

func usedMemory() int64 {
	var m runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&m)
	return int64(m.HeapAlloc + m.StackInuse)
}

// TestIdleConnections is not parallel, because it measures the process. The collector may double what is in use.
func TestIdleConnections(t *testing.T) {
	testenv.Slow(t)
	n := start(t, "")
	before := usedMemory()
	for range 1000 {
		socket := must(net.Dial("tcp", n.address))
		defer socket.Close()
		must(socket.Write(append(startupMessage(), encode(`SELECT repeat('x', 60000)`)...)))
		must(io.CopyN(io.Discard, socket, 60_000))
	}
	used := usedMemory() - before
	t.Logf("1,000 idle connections use %d MiB", used>>20)
	if 2*used > 100<<20 {
		t.Error("with their garbage, that may be more than 100 MiB")
	}
	extra := must(net.Dial("tcp", n.address))
	defer extra.Close()
	if answer, _ := io.ReadAll(extra); !bytes.Contains(answer, []byte("53300")) {
		t.Errorf("a connection over the limit gets %q", answer)
	}
}

func BenchmarkPreparedLookup(b *testing.B) {
	c, key := connect(b, start(b, "").url("")), [][]byte{[]byte("west")}
	c.want(createTotals+`; PREPARE p AS SELECT sum FROM totals WHERE region = $1; EXECUTE p('west')`, "[[7]]")
	b.ReportAllocs()
	for b.Loop() {
		must(c.ExecPrepared(context.Background(), "p", key, nil, nil).Close())
	}
}

func TestLocalLiteralIsNotStored(t *testing.T) {
	t.Parallel()
	c := connect(t, start(t, "").url(""))
	c.want(`SET TIME ZONE 'Asia/Tokyo'`, "[]")
	c.want(`CREATE VIEW v AS SELECT now() > '2026-01-01'`, "needs an offset")
	c.want(`CREATE TABLE t (a timestamptz DEFAULT '2026-01-01')`, "needs an offset")
}

func TestCopyStoresNoMisreadRows(t *testing.T) {
	t.Parallel()
	n := start(t, "")
	c, copying := connect(t, n.url("")), connect(t, n.url(""))
	c.want(`CREATE TABLE t (a text, b text)`, "[]")
	_, err := c.CopyFrom(t.Context(), strings.NewReader("x\n\\.\ny\n"), `COPY t (a) FROM STDIN`)
	if err == nil || !strings.Contains(err.Error(), "22P04") {
		t.Errorf("rows after the end mark: %v", err)
	}
	tag, err := c.CopyFrom(t.Context(), strings.NewReader("x\ry\r\\.\r"), `COPY t (a) FROM STDIN (FORMAT csv)`)
	if err != nil || tag.RowsAffected() != 2 {
		t.Errorf("lines that end in CR: %v, %v", tag, err)
	}
	must(copying.Conn().Write(encode(`COPY t FROM STDIN`)))
	must(copying.Frontend().Receive())
	c.want(`DROP TABLE t; CREATE TABLE t (b text, a text)`, "[]")
	must(copying.Conn().Write(encode(`d a\tb\n`, "c")))
	copying.await("55000")
	c.want(`SELECT count(*) FROM t`, "[[0]]")
}

func TestCursorOverReplacedTable(t *testing.T) {
	t.Parallel()
	c := connect(t, start(t, "").url(""))
	const create = `CREATE TABLE t (a text); INSERT INTO t SELECT repeat('x', 5000) FROM generate_series(1, 1000)`
	c.want(create, "[]")
	c.want(`DECLARE c CURSOR WITH HOLD FOR TABLE t; DROP TABLE t;`+create, "[]")
	c.want(`MOVE ALL c`, "deleted while it was being read")
	c.want(`DECLARE d CURSOR FOR TABLE t; DROP TABLE t; MOVE ALL d`, "deleted while it was being read")
}

func TestLoginTimeout(t *testing.T) {
	t.Parallel()
	n := start(t, "root", func(s *Server) { s.config.Gate.Connections = gate.NewConnections(10, testenv.LoginTimeout) })
	known := must(pgconn.Connect(t.Context(), n.url("root")))
	defer known.Close(t.Context())
	testenv.AwaitDisconnects(t, n.address, map[string]testenv.Stall{
		"silent":           {},
		"endless startup":  {First: "\x00\x00\x10\x00", Again: "\x00"},
		"no password":      {First: string(startupMessage())},
		"endless password": {First: string(startupMessage()) + "p\x00\x00\x10\x00", Again: "x"},
	})
	if err := known.Ping(t.Context()); err != nil {
		t.Error(err)
	}
}

// psycopg looks for a cursor in pg_cursors before it closes one that it has not declared itself.
func TestCursorsAreListed(t *testing.T) {
	t.Parallel()
	url := start(t, "").url("")
	c := connect(t, url)
	const list = `SELECT name, statement, is_holdable, creation_time <= now() FROM pg_catalog.pg_cursors`
	c.want(`BEGIN; DECLARE a CURSOR FOR SELECT 1;DECLARE b CURSOR WITH HOLD FOR SELECT 2;`+list,
		"[[a DECLARE a CURSOR FOR SELECT 1 f t] [b DECLARE b CURSOR WITH HOLD FOR SELECT 2 t t]]")
	connect(t, url).want(`SELECT count(*) FROM pg_cursors`, "[[0]]")
	c.want(`COMMIT; SELECT name FROM pg_cursors`, "[[b]]")
	c.want(`CLOSE b; SELECT count(*) FROM pg_cursors`, "[[0]]")
}

func TestMisspeltSettingGetsAWarning(t *testing.T) {
	t.Parallel()
	config, warnings := must(pgconn.ParseConfig(start(t, "").url(""))), 0
	config.OnNotice = func(*pgconn.PgConn, *pgconn.Notice) { warnings++ }
	c := client{must(pgconn.ConnectConfig(t.Context(), config)), t}
	defer c.Conn().Close()
	c.want(`SET leat.await_sources = on; SET app.name = x; SET Leat.await_source = on;
		SELECT set_config('leat.other', 'on', false); SHOW leat.await_source`, "[[on]]")
	if warnings != 2 {
		t.Errorf("there are %d warnings, want 2", warnings)
	}
}
