package statements

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"

	"leat/codecs"
	"leat/queries/sql/sqlstate"
)

// storedValues has types with a literal, which is not always written as it is stored.
var storedValues = [][2]string{
	{"bigint", "-9223372036854775808"}, {"numeric(30,2)", "12345678901234567890123.499"}, {"numeric", "1.50"},
	{"float8", "NaN"}, {"float8", "1e300"}, {"real", "0.1"}, {"text", ""}, {"char(3)", "a"}, {"bytea", `\x00ff`},
	{"date", "2026-1-5"}, {"timestamptz", "2026-01-05 09:00:00.000001+01"}, {"timestamp(0)", "2026-01-05 09:00:00.6"},
	{"interval", "90 min"}, {"timetz", "12:00-03:30"}, {"uuid", "A0EEBC99-9c0b-4ef8-bb6d-6bb9bd380a11"},
	{"jsonb", `{"b": 1.50, "a": [12345678901234567890.123456789, null]}`}, {"jsonb", "0.12345678901234567890"},
	{"real[]", "{0.1,NULL}"}, {"jsonb[]", `{"[1, 2]",3}`},
}

func TestReturningEqualsSelect(t *testing.T) {
	t.Parallel()
	n := start(t, Limits{})
	for i, c := range storedValues {
		sql := strings.NewReplacer("#", fmt.Sprint(i), "TYPE", c[0], "?", "'"+c[1]+"'").Replace
		want, err := n.outcome(t.Context(), Request{SQL: sql(`CREATE TABLE t# (k int PRIMARY KEY, v TYPE DEFAULT ?);
			INSERT INTO t# VALUES (1); SELECT v, v::text FROM t#`)})
		if err != nil {
			t.Fatal(err)
		}
		for _, write := range []string{`DELETE FROM t#; INSERT INTO t# VALUES (1)`, `UPDATE t# SET k = 2`, `DELETE FROM t#`} {
			n.want(sql(write+` RETURNING v, v::text`), want)
		}
	}
}

func TestReturningOfOtherTables(t *testing.T) {
	t.Parallel()
	n := start(t, Limits{})
	n.want(`CREATE TABLE lines (a int, b text) WITH (format = 'csv'); INSERT INTO lines VALUES (1, 'x,y') RETURNING *`, "1|x,y")
	n.want(`CREATE TABLE timed (at timestamptz) WITH (event_time = 'at'); INSERT INTO timed VALUES ('2026-01-05') RETURNING *`,
		"2026-01-05 00:00:00+00")
	n.produce("in", nil, `{"Name":"a"}`)
	n.want(`INSERT INTO "in" VALUES ('b') RETURNING name`, "b")
	n.want(`CREATE TABLE s.o (o bigint GENERATED ALWAYS AS (record_offset()), k int PRIMARY KEY);
		INSERT INTO s.o (k) VALUES (7) RETURNING *`, "0A000 at INSERT")
	n.want(`INSERT INTO s.o (k) VALUES (7) RETURNING k`, "7")
	n.want(`DELETE FROM s.o RETURNING s.o.*`, "0|7")
}

// Two executors share no queue, so their statements overtake each other and run again.
func TestReturningHasTheRowsOfTheLastAttempt(t *testing.T) {
	t.Parallel()
	const each = 20
	n := start(t, Limits{})
	n.want(`CREATE TABLE c (k int PRIMARY KEY, n int); INSERT INTO c VALUES (1, 0)`, "INSERT 0 1")
	var clients sync.WaitGroup
	buffers := [2]smallBuffer{{most: 1}, {most: 1}}
	for i := range buffers {
		x := New(n.config)
		clients.Go(func() {
			for range each {
				if err := x.Execute(t.Context(), Request{SQL: `UPDATE c SET n = n + 1 RETURNING n`}, &buffers[i]); err != nil {
					t.Error(err)
				}
			}
		})
	}
	clients.Wait()
	var got []int64
	for _, result := range slices.Concat(buffers[0].done, buffers[1].done) {
		got = append(got, result.Rows[0][0].Int())
	}
	slices.Sort(got)
	if len(slices.Compact(got)) != 2*each {
		t.Errorf("the statements return %v", got)
	}
}

// smallBuffer is a Buffer for some rows of each statement.
type smallBuffer struct {
	collector
	most int
}

func (b *smallBuffer) Size() int                     { return 0 }
func (b *smallBuffer) DropRows()                     { b.current.Rows = nil }
func (b *smallBuffer) Reserve(context.Context) error { return nil }

func (b *smallBuffer) Row(values []codecs.Value) error {
	if len(b.current.Rows) == b.most {
		return sqlstate.Errorf(sqlstate.ProgramLimitExceeded, "too many rows")
	}
	return b.collector.Row(values)
}

func TestRefusedRowsOfReturning(t *testing.T) {
	t.Parallel()
	n, r := start(t, Limits{}), Request{SQL: `INSERT INTO t VALUES (1), (2) RETURNING a`}
	n.want(`CREATE TABLE t (a int)`, "CREATE TABLE")
	for _, c := range []struct {
		to           Receiver
		code, stored string
	}{
		{&smallBuffer{most: 1}, sqlstate.ProgramLimitExceeded, "0"},
		{struct{ Receiver }{&smallBuffer{most: 1}}, sqlstate.StatementCompletionUnknown, "2"}, // a stream
	} {
		if err := n.Execute(t.Context(), r, c.to); !hasState(err, c.code) {
			t.Errorf("got %v, want %s", err, c.code)
		}
		n.want(`SELECT count(*) FROM t`, c.stored)
	}
}
