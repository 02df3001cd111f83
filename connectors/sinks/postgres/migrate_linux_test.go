package postgres_test

import (
	"context"
	"fmt"
	"strings"
	"testing"

	"leat/codecs"
	"leat/connectors/sinks/postgres"
	"leat/log"
	"leat/queries/output"
	"leat/queries/querytest"
	"leat/queries/querytest/fakebus"
	. "leat/queries/sink"
)

var migrationTests = map[string]func(*testing.T, *schema){
	"types change": testChangedTypes, "the key changes": testChangedKey, "a change is prevented": testPreventedChange,
}

// rebuilds writes the table "out" with one version of a query after the other. Each has one round.
type rebuilds struct {
	*roundRig
	Query
	swept, current []Version // the versions that the next sweep has to consider, and the last one
	number         int
}

func (r *rebuilds) Earlier() []Version                          { return r.swept }
func (r *rebuilds) Due() bool                                   { return r.swept != nil }
func (r *rebuilds) Discarded() []Version                        { return nil }
func (r *rebuilds) Unreachable() error                          { return nil }
func (r *rebuilds) CaughtUp(context.Context) (log.Offset, bool) { return 0, true }
func (r *rebuilds) Whole() (*log.Offset, error)                 { return r.current[0].Whole, nil }

func (r *rebuilds) Versions(context.Context) (Version, []Version, error) {
	return r.current[0], r.swept, nil
}

func (r *rebuilds) Done(context.Context, int64) error {
	r.swept = nil
	return nil
}

// rebuild begins a version over whole rows, and lets its sink catch up.
func (r *rebuilds) rebuild(key string, types map[string]*codecs.Type, rows ...string) error {
	r.number++
	id, end := fmt.Sprint("q", r.number), log.Offset(len(rows))
	r.plan = querytest.Plan(r.t, r.bus, `{"name":"q","source":{"topic":"in","table":{"key":`+key+`}},`+
		`"sink":{"postgres":"warehouse","table":"out","key":`+key+`}}`, postgres.Kind)
	declare(types)(r.t, r.rig)
	for _, of := range []output.Log{output.Results, output.Dead} {
		if err := output.Open(r.t.Context(), r, of.Topic(id), fakebus.DataShard); err != nil {
			r.t.Fatal(err)
		}
	}
	r.addTo(r.t, id, rows)
	r.swept = append(r.swept, r.current...)
	r.current = []Version{(&oneSweep{roundRig: r.roundRig}).version(id, end, end)}
	return r.pump(false)
}

// pump runs the sink of the last version until it has written or skipped all rows, or has an error.
func (r *rebuilds) pump(superseded bool) error {
	c, v := r.config(), r.current[0]
	c.ID, c.Rounds, c.Query, c.Owner, c.Tables, c.End = v.ID, r, r, "q", v.ID, *v.Whole
	c.Superseded = superseded
	if !superseded {
		c.Sweeper = r
	}
	return New(c).Run(r.t.Context())
}

func (r *rebuilds) must(err error) {
	r.t.Helper()
	if err != nil {
		r.t.Fatal(err)
	}
}

// want checks the table, and that the sink has skipped no row.
func (r *rebuilds) want(query, rows string) {
	r.t.Helper()
	gives(query, rows)(r.t, r.rig)
	if p, _, err := LoadProgress(r, nil, fakebus.DataShard, r.current[0].ID, r.plan.Sinks[0]); err != nil || p.Skipped > 0 {
		r.t.Fatalf("the sink has skipped a row: %+v, %v", p.LastSkip, err)
	}
}

// obey runs the statement that an error asks for, and lets the sink go on.
func (r *rebuilds) obey(err error) {
	r.t.Helper()
	r.err = err
	if err == nil {
		r.t.Fatal("the sink has not stopped")
	}
	obey(r.t, r.rig)
	r.must(r.pump(false))
}

// typedValue is a value with its declared type, and what a column of the sink makes of both.
type typedValue struct {
	of                 *codecs.Type
	json, column, text string
}

func testChangedTypes(t *testing.T, s *schema) {
	integer := typedValue{typeOf(codecs.Int, 0), `7`, "bigint", "7"}
	numeric := typedValue{typeOf(codecs.Decimal, 0), `1.50`, "numeric", "1.50"}
	text := typedValue{typeOf(codecs.String, 0), `"call back"`, "text", "call back"}
	jsonb := typedValue{typeOf(0, codecs.LogicalJSON), `"call back"`, "jsonb", `"call back"`}
	const at = `"2026-03-05T09:30:00.000000Z"`
	local := typedValue{typeOf(codecs.String, codecs.LogicalLocalTimestamp), at, "timestamp without time zone", "2026-03-05 09:30:00"}
	zoned := typedValue{typeOf(codecs.String, codecs.LogicalTimestamp), at, "timestamp with time zone", "2026-03-05 09:30:00+00"}
	array := typedValue{&codecs.Type{Kinds: codecs.Kinds(codecs.Array), Items: integer.of}, `[7,8]`, "bigint[]", "{7,8}"}
	r := &rebuilds{roundRig: newRoundRig(t, s, wholeRows)}
	write := func(key string, v typedValue) error {
		return r.rebuild(key, map[string]*codecs.Type{"id": integer.of, "v": v.of}, `{"id":1,"v":`+v.json+`}`)
	}
	const shown = "set timezone = 'UTC'; select pg_typeof(v), v from out"
	for _, key := range []string{`"id"`, `"v"`} {
		for _, v := range []typedValue{integer, numeric, text, jsonb, text, integer, array, integer, local, zoned} {
			r.must(write(key, v))
			r.want(shown, v.column+"|"+v.text)
		}
		s.Query(t, "drop table out")
	}
	for _, c := range []struct {
		from, to typedValue
		stays    bool
	}{
		{integer, numeric, false}, {numeric, text, false}, {jsonb, text, false}, {text, jsonb, false}, {local, zoned, false},
		{integer, array, false}, {text, integer, true}, {numeric, integer, true},
	} {
		r.must(write(`"id"`, c.from))
		s.Query(t, "comment on table out is null") // it is the user's now
		err := write(`"id"`, c.to)
		if c.stays {
			r.must(err)
			c.to.column = c.from.column
		} else {
			gives(shown, c.from.column+"|"+c.from.text)(t, r.rig)
			r.obey(err)
		}
		r.want(shown, c.to.column+"|"+c.to.text)
		s.Query(t, "drop table out")
	}
}

func testChangedKey(t *testing.T, s *schema) {
	r := &rebuilds{roundRig: newRoundRig(t, s, wholeRows)}
	r.must(r.rebuild(`"id"`, nil, `{"id":1,"old":"a"}`, `{"id":2,"old":"b"}`))
	r.must(r.rebuild(`"id"`, nil, `{"id":1,"new":"a"}`, `{"id":2,"new":"b"}`))
	r.want("select * from out order by id", "1||a; 2||b")
	shops := map[string]*codecs.Type{"shop": typeOf(codecs.Int, 0)}
	r.must(r.rebuild(`["shop","id"]`, shops, `{"shop":1,"id":1}`, `{"shop":2,"id":1}`, `{"shop":2,"id":2}`))
	r.want("select shop + 0, id from out order by 1, 2", "1|1; 2|1; 2|2")
	r.must(r.rebuild(`"number"`, nil, `{"number":"x"}`))
	r.want("select number, id from out", "x|")
}

// testPreventedChange: the table keeps its rows if it cannot get the new type. A later version need not wait for that.
func testPreventedChange(t *testing.T, s *schema) {
	r := &rebuilds{roundRig: newRoundRig(t, s, wholeRows)}
	texts := map[string]*codecs.Type{"v": typeOf(codecs.String, 0)}
	numbers := map[string]*codecs.Type{"v": typeOf(codecs.Int, 0)}
	r.must(r.rebuild(`"id"`, texts, `{"id":1,"v":"one"}`, `{"id":2,"v":"two"}`))
	for _, c := range [][3]string{
		{"create view uses as select v from out", "the sink needs this: alter table", "drop view uses"},
		{"insert into out values (9, 'other')", "rows of another writer", "delete from out where id = 9"},
	} {
		s.Query(t, c[0])
		err := r.rebuild(`"id"`, numbers, `{"id":1,"v":1}`, `{"id":2,"v":2}`, `-{"id":2}`)
		if err == nil || !strings.Contains(err.Error(), c[1]) {
			t.Fatalf("after %s: %v", c[0], err)
		}
		s.Query(t, c[2])
		r.must(r.pump(true))
		r.want("select * from out order by id", "1|one; 2|two")
	}
	r.must(r.rebuild(`"id"`, texts, `{"id":1,"v":"uno"}`))
	r.want("select * from out", "1|uno")
}
