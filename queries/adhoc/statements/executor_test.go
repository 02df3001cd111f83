package statements

import (
	"context"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"leat/connectors"
	"leat/log"
	"leat/log/bus"
	"leat/queries/manage"
	"leat/queries/querytest"
	"leat/queries/querytest/fakebus"
	"leat/queries/sql/sqlstate"
)

// node is an executor with its manager.
type node struct {
	*Executor
	t       testing.TB
	bus     *watchedBus
	manager *manage.Manager
}

type clock struct{}

func (clock) Now() time.Time                         { return time.Now() }
func (clock) After(d time.Duration) <-chan time.Time { return time.After(d) }

// watchedBus calls a function before each read, and can delay transactions.
type watchedBus struct {
	*fakebus.Bus
	before     atomic.Pointer[func(topic string)]
	first      atomic.Pointer[atomic.Bool] // is set by a scan from the first record
	commitTime atomic.Int64
	held       atomic.Pointer[chan struct{}] // transactions outside the catalogue wait until it is closed
	cutOff     atomic.Bool                   // barriers wait for ever
}

func (b *watchedBus) Barrier(ctx context.Context, shard uint64, topics ...string) error {
	if b.cutOff.Load() {
		<-ctx.Done()
		return ctx.Err()
	}
	return b.Bus.Barrier(ctx, shard, topics...)
}

func (b *watchedBus) Transact(ctx context.Context, t bus.Txn) (bus.TxnResult, error) {
	time.Sleep(time.Duration(b.commitTime.Load())) // of a bubble
	if held := b.held.Load(); held != nil && t.Shard != bus.MetaShard {
		<-*held
	}
	return b.Bus.Transact(ctx, t)
}

func (b *watchedBus) Read(topic string, p int32, from log.Offset, maxBytes int, buf []byte) (log.Frames, error) {
	if before := b.before.Load(); before != nil && maxBytes > 1 {
		(*before)(topic)
	}
	if first := b.first.Load(); first != nil && from == 0 && maxBytes > 1 {
		first.Store(true)
	}
	return b.Bus.Read(topic, p, from, maxBytes, buf)
}

// start starts a node that has the empty topic "in".
func start(t testing.TB, limits Limits) *node {
	n := newNode(t, querytest.Bus(t, nil), limits)
	n.run()
	return n
}

// run runs the continuous queries until the test ends.
func (n *node) run() {
	done := make(chan error)
	go func() { done <- n.manager.Run(n.t.Context()) }()
	n.t.Cleanup(func() { <-done })
}

// newNode returns a node that runs no continuous queries.
func newNode(t testing.TB, over *fakebus.Bus, limits Limits, adjust ...func(*manage.ManagerConfig)) *node {
	b := &watchedBus{Bus: over}
	config := manage.ManagerConfig{
		Topics: b, Docs: b, Sinks: b.Sinks(), Spaces: &fakebus.Spaces{}, Clock: clock{}, Owner: "test",
		SinkKinds: connectors.SinkKinds(), Moments: b,
		StateBytes: 256 << 20,
	}
	for _, f := range adjust {
		f(&config)
	}
	m := manage.NewManager(config)
	return &node{New(Config{Queries: m, Log: b.SQL(), Records: b.SQL(), Limits: limits}), t, b, m}
}

// outcome describes the last statement of a request: its rows or its tag and then its notices, or else the code of the
// error and the word at its position.
func (n *node) outcome(ctx context.Context, r Request) (text string, _ error) {
	results, err := n.Run(ctx, r)
	if e := sqlstate.As(err); e != nil && e.Position > 0 {
		word, _, _ := strings.Cut(r.SQL[e.Position-1:], " ")
		return e.Code + " at " + word, err
	} else if err != nil {
		return e.Code, err
	}
	last := results[len(results)-1]
	var rows []string
	for _, row := range last.Rows {
		cells := make([]string, len(row))
		for i, v := range row {
			cells[i] = "NULL"
			if !v.IsNull() {
				cells[i] = last.Columns[i].Type.Format(v)
			}
		}
		rows = append(rows, strings.Join(cells, "|"))
	}
	if rows == nil {
		rows = append(rows, last.Tag)
	}
	return strings.Join(append(rows, last.Notices...), "; "), nil
}

// want runs a script, and compares its outcome. A … at the end stands for any text.
func (n *node) want(script, want string) {
	n.t.Helper()
	n.wantOf(Request{SQL: script}, want)
}

func (n *node) wantOf(r Request, want string) {
	n.t.Helper()
	got, err := n.outcome(n.t.Context(), r)
	if prefix, open := strings.CutSuffix(want, "…"); got != want && (!open || !strings.HasPrefix(got, prefix)) {
		n.t.Errorf("%.300s\n got %s (%v)\nwant %s", r.SQL, got, err, want)
	}
}

// produce appends a record as another client would.
func (n *node) produce(topic string, key []byte, value string) {
	n.t.Helper()
	var block log.Block
	block.Add(key, []byte(value))
	if err := n.bus.AppendBlock(topic, 0, block); err != nil {
		n.t.Fatal(err)
	}
}

func TestScriptsStopAtTheFirstError(t *testing.T) {
	t.Parallel()
	n := start(t, Limits{})
	n.want(`CREATE TABLE t (a int); SELEC 1`, "42601 at SELEC")
	n.want(`TABLE t`, "42P01 at t")
	n.want(`CREATE TABLE t (a int); INSERT INTO t VALUES (1); SELECT b FROM t; INSERT INTO t VALUES (2)`, "42703 at b")
	n.want(`TABLE t; SELECT a / 0 FROM t`, "22012 at SELECT")
	n.want(`TABLE t`, "1")
}

func TestParameters(t *testing.T) {
	t.Parallel()
	params, err := ParamsOfJSON([]byte(`["'; --", -2.50, null, true, ["a\"", null, 1], {"a": 1}, "2026-01-05"]`))
	if err != nil {
		t.Fatal(err)
	}
	n := start(t, Limits{})
	n.wantOf(Request{SQL: `SELECT $1, $2, $3 + 1, NOT $4, $5::text[], $6::jsonb -> 'a', date '2026-01-07' - $7`, Params: params},
		`'; --|-2.50|NULL|f|{"a\"",NULL,1}|1|2`)
	n.wantOf(Request{SQL: `SELECT $8`, Params: params}, "42P02 at $8")
	n.wantOf(Request{SQL: `CREATE VIEW v AS SELECT $1`, Params: params}, "42P02 at $1")
}

// TestValuesKeepTheirTypes sends a value through a record, a lookup by it, a plan and a view.
func TestValuesKeepTheirTypes(t *testing.T) {
	t.Parallel()
	n := start(t, Limits{})
	for i, c := range [][2]string{
		{"bigint", "-9223372036854775808"}, {"numeric(30,2)", "12345678901234567890123.50"}, {"numeric(3,2)", "0.10"},
		{"float8", "NaN"}, {"float8", "0.1"}, {"real", "0.1"}, {"text", ""}, {"text", "17"}, {"text", `{"a":1}`},
		{"char(3)", "a  "}, {"bytea", `\x00ff`}, {"bool", "f"}, {"date", "2026-01-05"}, {"time", "09:00:00.5"},
		{"timestamp", "2026-01-05 09:00:00"}, {"timestamptz", "2026-01-05 09:00:00.000001+00"}, {"interval", "01:30:00"},
		{"uuid", "a0eebc99-9c0b-4ef8-bb6d-6bb9bd380a11"}, {"int[]", "{1,NULL}"}, {"jsonb", `{"a": [1, null]}`},
		{"int[]", "{{1,2},{3,4}}"}, {"real[]", "{0.1}"}, {"bytea[]", `{"\\x00ff"}`}, {"jsonb[]", `{"[1, 2]",3}`},
	} {
		sql := strings.NewReplacer("#", fmt.Sprint(i), "TYPE", c[0], "?", "'"+c[1]+"'").Replace
		n.want(sql(`CREATE TABLE t# (k TYPE PRIMARY KEY); INSERT INTO t# VALUES (?); TABLE t#`), c[1])
		for range 2 { // the second time with a kept plan
			n.want(sql(`SELECT k FROM t# WHERE k = ?`), c[1])
		}
		n.want(sql(`CREATE MATERIALIZED VIEW v# AS SELECT k, count(*) FROM t# GROUP BY k; SELECT k FROM v# WHERE k = ?`), c[1])
		n.want(sql(`DELETE FROM t# WHERE k = ?; SELECT k FROM v# UNION ALL TABLE t#`), "SELECT 0")
	}
}

func TestTimeoutBeforeAdmissionIsNoOverload(t *testing.T) {
	t.Parallel()
	n := start(t, Limits{})
	for range 20 { // select picks any case that is ready
		n.wantOf(Request{SQL: "SELECT 1" + strings.Repeat(" ", longTextBytes), Timeout: time.Nanosecond}, "57014")
	}
}
