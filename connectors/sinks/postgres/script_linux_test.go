package postgres_test

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5/pgconn"

	"leat/codecs"
	"leat/connectors/sinks/postgres"
	"leat/internal/fault"
	"leat/internal/testenv"
	"leat/log"
	"leat/operators"
	"leat/queries/output"
	"leat/queries/plan"
	"leat/queries/querytest"
	"leat/queries/querytest/fakebus"
	. "leat/queries/sink"
)

// TestPostgresTables runs all tests that can share a server, each in a schema of its own.
func TestPostgresTables(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	server := testenv.StartPostgres(t)
	tests := map[string]func(*testing.T, *schema){
		"types of columns": testTypesOfColumns, "joined rows": testJoinedRowsInATable, "table of a user": testTableOfAUser,
		"withdrawn": testWithdrawnFromATable, "every type": testEveryType, "random swaps": testRandomSwaps,
		"details": testDetails,
		"pooler":  func(t *testing.T, s *schema) { testPooler(t, s, server.StartPooler(t)) },
	}
	for _, s := range slices.Concat(ownTables, tablesOfUsers, keyScripts, conflictScripts, conditionScripts, roundScripts,
		refusalScripts) {
		tests[s.name] = s.run
	}
	maps.Copy(tests, roundTests)
	maps.Copy(tests, migrationTests)
	maps.Copy(tests, restoreTests)
	number := 0
	for name, test := range tests {
		number++
		id := fmt.Sprint("s", number)
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			test(t, newSchema(t, server.Address, id))
		})
	}
}

// refusalScripts: without "on_error", the sink waits at a row that Postgres refuses.
var refusalScripts = []script{
	{"waits at a refused row", keyed("id", "v"), []step{
		withoutOnError, sql("create table out (id bigint primary key, v bigint constraint small check (v < 5))"),
		waits("row 1 of", `{"id":1,"v":1}`, `{"id":2,"v":9}`, `{"id":3,"v":3}`), has("1|1"),
		sql("alter table out drop constraint small"), write(), has("1|1; 2|9; 3|3"),
	}},
	{"waits with a whole round", keyed("id", "v"), []step{
		withoutOnError, inRounds, sql("create table out (id bigint primary key, v smallint)"),
		waits("row 1 of", `{"id":1,"v":1}`, `{"id":2,"v":99999}`), has(""),
		sql("alter table out alter v type bigint"), write(), has("1|1; 2|99999"),
	}},
	{"waits until a later row frees a unique value", keyed("id", "v"), []step{
		withoutOnError, sql("create table out (id bigint primary key, v bigint unique)"), write(`{"id":1,"v":1}`),
		waits("already exists", `{"id":2,"v":1}`), has("1|1"),
		write(append(numbered(5000, func(int) string { return `{"id":3,"v":3}` }), `{"id":1,"v":2}`)...),
		has("1|2; 2|1; 3|3"),
	}},
}

// schema is the part of a database that one test uses.
type schema struct {
	name, address string
	session       *pgconn.PgConn
	connections   *postgres.Databases
}

func newSchema(t *testing.T, address, name string) *schema {
	t.Helper()
	address += "&search_path=" + name
	s := session(t, address)
	s.name, s.address = name, address
	s.Query(t, "create schema "+name)
	s.connect(t, address)
	return s
}

// session returns a schema that can only be queried.
func session(t *testing.T, address string) *schema {
	t.Helper()
	c, err := pgconn.Connect(t.Context(), address+"&timezone=UTC&client_encoding=UTF8")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = c.Close(context.Background()) })
	return &schema{session: c}
}

// connect sets the address that sinks use.
func (s *schema) connect(t *testing.T, address string) {
	t.Helper()
	var err error
	if s.connections, err = postgres.ParseDatabases("warehouse=" + address); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(s.connections.Close)
}

// Query is like testenv.Postgres.Query. SCHEMA stands for the name of the schema, which also serves as that of a role.
func (s *schema) Query(t *testing.T, sql string) string {
	t.Helper()
	results, err := s.session.Exec(t.Context(), strings.ReplaceAll(sql, "SCHEMA", s.name)).ReadAll()
	if err != nil {
		t.Fatalf("%s: %v", sql, err)
	}
	var lines []string
	for _, row := range results[len(results)-1].Rows {
		cells := make([]string, len(row))
		for i := range row {
			cells[i] = string(row[i])
		}
		lines = append(lines, strings.Join(cells, "|"))
	}
	return strings.Join(lines, "\n")
}

// script is a test in which a sink writes the table "out" while the database changes.
type script struct {
	name  string
	query string // the members of the query, except for its name
	steps []step
}

type step func(t *testing.T, r *rig)

// rig has a writer that lives as long as it has no error, and the log of results that it copies.
type rig struct {
	*schema
	bus     *fakebus.Bus
	plan    *plan.Plan
	row     *codecs.Type
	widest  *codecs.Type // nil = row
	writer  Writer
	err     error // of the last attempt to write
	rounds  bool  // each step that writes is one round
	letters int   // dead letters that a step has expected

	lacksOnError bool // otherwise refused rows become dead letters, unless the query stops
}

func newRig(t *testing.T, s *schema, query string) *rig {
	t.Helper()
	r := &rig{schema: s, bus: querytest.Bus(t, nil)}
	r.plan = querytest.Plan(t, r.bus, `{"name":"q",`+query+`}`, postgres.Kind)
	r.row = r.plan.Row
	for _, of := range []output.Log{output.Results, output.Dead} {
		if err := output.Open(t.Context(), r.bus, of.Topic("q1"), fakebus.DataShard); err != nil {
			t.Fatal(err)
		}
	}
	return r
}

func (s script) run(t *testing.T, in *schema) {
	r := newRig(t, in, s.query)
	for _, step := range s.steps {
		step(t, r)
	}
	skips()(t, r)
}

// keyed returns a query over a table whose rows have the members. The first one is the key.
func keyed(members ...string) string {
	list := make([]string, len(members))
	for i, name := range members {
		list[i] = fmt.Sprintf(`%q:"m%d"`, name, i)
	}
	return `"source":{"topic":"in","table":{"key":"m0"}},"select":{` + strings.Join(list, ",") + `},` +
		`"sink":{"postgres":"warehouse","table":"out","key":"` + members[0] + `"}`
}

// wholeRows is a query over a table that has no "select".
const wholeRows = `"source":{"topic":"in","table":{"key":"id"}},"sink":{"postgres":"warehouse","table":"out","key":"id"}`

// add appends rows to the results. One that begins with "-" is a withdrawal.
func (r *rig) add(t *testing.T, rows []string) { r.addTo(t, "q1", rows) }

func (r *rig) addTo(t *testing.T, id string, rows []string) {
	t.Helper()
	for chunk := range slices.Chunk(rows, 500) {
		var block log.Block
		for _, row := range chunk {
			key := []byte{0}
			if row[0] == '-' {
				key, row = append(key, operators.WithdrawnKey), row[1:]
			}
			block.Add(key, []byte(row))
		}
		if err := r.bus.AppendBlock(output.Results.Topic(id), 0, block); err != nil {
			t.Fatal(err)
		}
	}
}

// catchUp writes until the sink has all rows, or has to wait.
func (r *rig) catchUp(t *testing.T) {
	t.Helper()
	results, _ := r.bus.Partition(output.Results.Topic("q1"), 0)
	r.err = nil
	if r.writer == nil {
		r.writer = Config{
			ID: "q1", Name: "q", Shard: fakebus.DataShard, Sources: []string{"in"}, Sink: r.plan.Sinks[0], Logs: r.bus,
			Docs: r.bus, Driver: r.connections, OnRefusal: PolicyOf(r.plan.StopOnError, !r.lacksOnError),
			RowType:       func(context.Context) (*codecs.Type, error) { return r.row, nil },
			WidestRowType: func(context.Context) (*codecs.Type, error) { return cmp.Or(r.widest, r.row), nil },
		}.NewWriter()
		r.err = r.writer.Open(t.Context())
	}
	if r.err == nil && r.rounds {
		_, r.err = r.writer.(RoundWriter).WriteRound(t.Context(), results.Next, nil)
	}
	for r.err == nil && r.writer.Next() < results.Next {
		r.err = r.writer.Write(t.Context(), results.Next)
	}
	if r.err != nil {
		r.writer = nil
	}
}

// write adds rows, and lets the sink write them and those that it has waited with.
func write(rows ...string) step {
	return func(t *testing.T, r *rig) {
		r.add(t, rows)
		r.catchUp(t)
		if r.err != nil {
			t.Fatalf("write %.200q: %v", rows, r.err)
		}
	}
}

// waits adds rows, with which the sink has to wait for a reason.
func waits(reason string, rows ...string) step {
	return func(t *testing.T, r *rig) {
		r.add(t, rows)
		r.catchUp(t)
		if !fault.Retryable(r.err) || !strings.Contains(r.err.Error(), reason) {
			t.Fatalf("write %q: %v, want to wait for %q", rows, r.err, reason)
		}
	}
}

// obey runs the statement that the sink has asked for.
func obey(t *testing.T, r *rig) {
	_, statement, found := strings.Cut(r.err.Error(), "the sink needs this: ")
	if !found {
		t.Fatalf("no advice in %v", r.err)
	}
	r.Query(t, statement)
}

func withoutOnError(_ *testing.T, r *rig) { r.lacksOnError = true }

// reopen replaces the writer, as a restart of the node does.
func reopen(_ *testing.T, r *rig) { r.writer = nil }

func sql(statement string) step { return func(t *testing.T, r *rig) { r.Query(t, statement) } }

// address adds parameters to the address of the sink.
func address(parameters string) step {
	return func(t *testing.T, r *rig) {
		r.connect(t, r.address+"&"+strings.ReplaceAll(parameters, "SCHEMA", r.name))
		r.writer = nil
	}
}

// gives checks the rows of a query, which are separated by "; ".
func gives(query, want string) step {
	return func(t *testing.T, r *rig) {
		if got := strings.ReplaceAll(r.Query(t, query), "\n", "; "); got != want {
			t.Fatalf("%s gives\n%s, want\n%s", query, got, want)
		}
	}
}

func has(rows string) step { return gives("select * from out order by 1", rows) }

func columns(want string) step {
	return func(t *testing.T, r *rig) {
		if got := columnsOf(t, r.schema, "out"); got != want {
			t.Fatalf("the columns are\n%s, want\n%s", got, want)
		}
	}
}

// skips checks the dead letters since the last such step: there is one for each reason.
func skips(reasons ...string) step {
	return func(t *testing.T, r *rig) {
		all := querytest.Records(t, r.bus, output.Dead.Topic("q1"), 0)
		letters := all[r.letters:]
		r.letters = len(all)
		if !slices.EqualFunc(letters, reasons, strings.Contains) {
			t.Fatalf("the dead letters are %.1000q, want %q", letters, reasons)
		}
		if p, _, err := LoadProgress(r.bus, nil, fakebus.DataShard, "q1", r.plan.Sinks[0]); p.Skipped != int64(len(all)) {
			t.Fatalf("%d rows count as skipped, want %d (%v)", p.Skipped, len(all), err)
		}
	}
}

// declare sets the types that the source of the query gives to members.
func declare(types map[string]*codecs.Type) step {
	return func(_ *testing.T, r *rig) {
		r.row = &codecs.Type{Kinds: codecs.Kinds(codecs.Object)}
		for name, t := range types {
			r.row.Fields = append(r.row.Fields, codecs.TypeField{Name: name, Type: t})
		}
	}
}

// declareLater is like declare for the types that other versions of the source's schema add.
func declareLater(types map[string]*codecs.Type) step {
	return func(t *testing.T, r *rig) {
		own := r.row
		declare(types)(t, r)
		r.row, r.widest = own, r.row
	}
}

func typeOf(kind codecs.Kind, logical codecs.Logical) *codecs.Type {
	if logical == codecs.LogicalJSON {
		return &codecs.Type{Kinds: codecs.AnyKind, Logical: logical}
	}
	return &codecs.Type{Kinds: codecs.Kinds(kind, codecs.Null), Logical: logical}
}

// numbered returns n rows, made from the numbers from 0.
func numbered(n int, row func(i int) string) (rows []string) {
	for i := range n {
		rows = append(rows, row(i))
	}
	return rows
}
