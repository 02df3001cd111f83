package postgres_test

import (
	"context"
	"errors"
	"fmt"
	"net"
	"strings"
	"sync"
	"testing"
	"time"

	"leat/codecs"
	"leat/connectors/sinks/postgres"
	"leat/internal/fault"
	"leat/internal/testenv"
	"leat/log/bus"
	"leat/queries/engine"
	"leat/queries/output"
	"leat/queries/plan"
	"leat/queries/querytest"
	"leat/queries/querytest/fakebus"
	"leat/queries/querytest/sinktest"
	. "leat/queries/sink"
)

func warehouse(t *testing.T, p *testenv.Postgres) *postgres.Databases {
	t.Helper()
	d, err := postgres.ParseDatabases("warehouse=" + p.Address)
	if err != nil {
		t.Fatal(err)
	}
	return d
}

// tablePump writes the results of a query, whose rows have to be in its log, to its table.
func tablePump(b *fakebus.Bus, p *plan.Plan, d *postgres.Databases, done context.CancelFunc) *Pump {
	c := sinktest.Config(b, p.Sinks[0], d, done)
	c.OnRefusal = PolicyOf(p.StopOnError, true)
	c.RowType = func(context.Context) (*codecs.Type, error) { return p.Row, nil }
	return New(c)
}

// toTable runs a query over rows, and writes its results to its table.
func toTable(t *testing.T, d *postgres.Databases, query string, rows ...string) *fakebus.Bus {
	t.Helper()
	b := querytest.Bus(t, rows)
	p := querytest.Plan(t, b, query, postgres.Kind)
	sinktest.RunQuery(t, b, p, engine.Options{EpochRows: 1, BatchRows: 1, FixedEpochs: true})
	ctx, done := context.WithCancel(t.Context())
	defer done()
	if err := tablePump(b, p, d, done).Run(ctx); !errors.Is(err, context.Canceled) {
		t.Fatal(err)
	}
	return b
}

// TestSemantics09Postgres: whatever fails on either side, and with several pumps at once, each row is in the table
// once, or is a dead letter once.
func TestSemantics09Postgres(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	database := testenv.StartPostgres(t)
	database.Query(t, "create table events (a bigint check (a % 3000 <> 7), k text)")
	r := testenv.Rand(t)
	const n = 60_000
	rows := make([]string, n)
	for i := range rows {
		rows[i] = fmt.Sprintf(`{"a":%d,"k":"%d"}`, i, i%11)
	}
	b := querytest.Bus(t, rows)
	p := querytest.Plan(t, b, `{"name":"q","source":{"topic":"in","until":"end"},"select":{"a":"a","k":"k"},`+
		`"sink":{"postgres":"warehouse","table":"events"}}`, postgres.Kind)
	sinktest.RunQuery(t, b, p, engine.Options{})
	outcomes := []fakebus.Outcome{
		fakebus.LostUnknown, fakebus.AppliedUnknown, fakebus.DelayedUnknown, fakebus.Refused,
		fakebus.KillBefore, fakebus.KillAfter, fakebus.KillDelayed,
	}
	var mu sync.Mutex
	random := func(n int) int {
		mu.Lock()
		defer mu.Unlock()
		return r.IntN(n)
	}
	b.Interfere(func(int, bus.Txn) fakebus.Outcome {
		if random(3) == 0 {
			return outcomes[random(len(outcomes))]
		}
		return fakebus.Pass
	})
	ctx, done := context.WithCancel(t.Context())
	defer done()
	var all sync.WaitGroup
	for range 2 {
		d := warehouse(t, database)
		all.Go(func() {
			for ctx.Err() == nil {
				err := tablePump(b, p, d, done).Run(ctx)
				if ctx.Err() == nil && !errors.Is(err, fakebus.ErrKilled) && !fault.Retryable(err) && fault.KindOf(err) != fault.Conflict {
					t.Error(err)
					done()
				}
			}
		})
	}
	crashes := 0
	for ; ctx.Err() == nil && crashes < 3; crashes++ {
		time.Sleep(time.Duration(random(200)) * time.Millisecond)
		database.Crash(t)
		database.Start(t)
	}
	all.Wait()
	if crashes == 0 {
		t.Error("everything was written before the first crash")
	}
	if got := database.Query(t, "select count(*), count(distinct a), sum(a) from events"); got != wantedSum(n) {
		t.Errorf("the table has %s, want %s", got, wantedSum(n))
	}
	dead := querytest.Records(t, b, output.Dead.Topic("q1"), 0)
	if len(dead) != n/3000 || !strings.Contains(dead[0], `"operator":"postgres"`) || !strings.Contains(dead[0], "events_a_check") {
		t.Errorf("%d dead letters, want %d: %.300q", len(dead), n/3000, dead)
	}
	if p, _, err := LoadProgress(b, nil, fakebus.DataShard, "q1", p.Sinks[0]); err != nil || p.Done != n || p.Skipped != n/3000 {
		t.Errorf("progress %+v, %v", p, err)
	}
}

// wantedSum returns the number of accepted rows, twice, and the sum of their numbers.
func wantedSum(n int) string {
	count, sum := 0, 0
	for i := range n {
		if i%3000 != 7 {
			count, sum = count+1, sum+i
		}
	}
	return fmt.Sprintf("%d|%d|%d", count, count, sum)
}

// testTypesOfColumns: a table is made with the types of the rows, and has their values exactly.
func testTypesOfColumns(t *testing.T, database *schema) {
	d := database.connections
	toTable(t, d, `{"name":"q","source":{"topic":"in","event_time":"t","until":"end"},"group_by":["city"],"window":{"tumbling":"1h"},
		"aggregate":{"n":"count()","total":"sum(decimal(v))","mean":"avg(v2)","max":"max(v2)","all":"collect(v2)","none":"max(nothing)"},
		"select":{"city":"city","n":"n","total":"total","mean":"mean","max":"max","all":"all","none":"none","many":"n > 1",
		"window_start":"window_start"},"sink":{"postgres":"warehouse","table":"sales","key":["city","window_start"]}}`,
		`{"t":1357034400000,"city":"Zürich \"Ä\"","v":"0.1","v2":1}`,
		`{"t":1357034400001,"city":"Zürich \"Ä\"","v":"12345678901234567890.2","v2":2.5}`)
	const types = "city text,n bigint,total numeric,mean numeric,max numeric,all jsonb,none text,many boolean,window_start timestamp with time zone"
	if got := columnsOf(t, database, "sales"); got != types {
		t.Errorf("the columns are %s", got)
	}
	const row = `Zürich "Ä"|2|12345678901234567890.3|1.75|2.5|[1, 2.5]||t|2013-01-01 10:00:00+00`
	if got := database.Query(t, "select * from sales"); got != row {
		t.Errorf("the row is %s", got)
	}
}

// testJoinedRowsInATable: each side is a column.
func testJoinedRowsInATable(t *testing.T, database *schema) {
	toTable(t, database.connections, `{"name":"q","join":{"on":[["k","k"]],"type":"left","window":{"tumbling":"1s"},
		"left":{"topic":"in","event_time":"t","until":"end","filter":"has(a)"},"right":{"topic":"in","event_time":"t","until":"end","filter":"has(b)"}},
		"sink":{"postgres":"warehouse","table":"pairs"}}`, `{"t":1,"k":1,"a":1}`, `{"t":2,"k":1,"b":2}`, `{"t":2,"k":2,"a":2}`)
	if got, want := columnsOf(t, database, "pairs"), "left jsonb,right jsonb,window_start timestamp with time zone,window_end timestamp with time zone"; got != want {
		t.Errorf("the columns are %s, want %s", got, want)
	}
	if got, want := database.Query(t, `select "left"->'a', "right"->'b' from pairs order by 1`), "1|2\n2|"; got != want {
		t.Errorf("the rows are %s, want %s", got, want)
	}
}

func columnsOf(t *testing.T, p *schema, table string) string {
	t.Helper()
	return p.Query(t, `select string_agg(attname || ' ' || format_type(atttypid, atttypmod), ',' order by attnum) from pg_attribute
		where attrelid = '`+table+`'::regclass and attnum > 0 and not attisdropped`)
}

// testTableOfAUser: rows are converted to the columns that there are. Those that do not fit are dead letters, or end
// the query. A missing column is named.
func testTableOfAUser(t *testing.T, database *schema) {
	d := database.connections
	database.Query(t, `create schema shop; create table shop.events (id serial, day date, at timestamptz, n smallint, tags text[], raw bytea, price numeric(6, 2))`)
	const selects = `"select":{"day":"t","at":"at","n":"n","tags":"tags","raw":"raw","price":"price"}`
	query := `{"name":"q","source":{"topic":"in","until":"end"},` + selects + `,"sink":{"postgres":"warehouse","table":"shop.events"}}`
	rows := []string{
		`{"t":1357034400000,"at":"2013-01-01T12:00:00+02:00","n":1,"tags":["a","b c"],"raw":"aGk=","price":1.10}`,
		`{"t":null,"at":null,"n":70000,"tags":[],"raw":null,"price":null}`,
		`{"n":"nine"}`, `{"n":2,"raw":"\u0000"}`, `{"n":"3","price":"7.005"}`,
	}
	b := toTable(t, d, query, rows...)
	const want = "1|2013-01-01|2013-01-01 10:00:00+00|1|{a,\"b c\"}|\\x6869|1.10"
	if got := database.Query(t, "select * from shop.events order by n"); !strings.HasPrefix(got, want+"\n") || !strings.HasSuffix(got, "|3|||7.01") {
		t.Errorf("the table has %s", got)
	}
	dead := querytest.Records(t, b, output.Dead.Topic("q1"), 0)
	if len(dead) != 3 || !strings.Contains(dead[0], "out of range") || !strings.Contains(dead[1], "nine") {
		t.Errorf("the dead letters are %q", dead)
	}

	b = querytest.Bus(t, rows)
	p := querytest.Plan(t, b, query[:len(query)-1]+`,"on_error":"stop"}`, postgres.Kind)
	sinktest.RunQuery(t, b, p, engine.Options{})
	for range 2 {
		err := tablePump(b, p, d, sinktest.Nothing).Run(t.Context())
		if fault.KindOf(err) != fault.Unprocessable || !strings.Contains(err.Error(), "row 1 of the results: ") {
			t.Errorf("the pump ended with %v", err)
		}
	}
	if got := database.Query(t, "select count(*) from shop.events"); got != "3" {
		t.Errorf("the table has %s rows after the query has failed, want 3", got)
	}

	database.Query(t, "alter table shop.events drop column price")
	err := tablePump(b, p, d, sinktest.Nothing).Run(t.Context())
	if !fault.Retryable(err) || !strings.Contains(err.Error(), `alter table "shop"."events" add column "price" `) {
		t.Errorf("without a column: %v", err)
	}
}

// testWithdrawnFromATable: with a key, a row replaces the one before, and a withdrawal deletes it.
func testWithdrawnFromATable(t *testing.T, database *schema) {
	d := database.connections
	toTable(t, d, `{"name":"q","source":{"topic":"in","event_time":"t","until":"end"},"emit":"changes","having":"n < 3",
		"group_by":["k"],"window":{"tumbling":10},"aggregate":{"n":"count()"},"sink":{"postgres":"warehouse","table":"counts","key":["k"]}}`,
		`{"t":1,"k":"a"}`, `{"t":1,"k":"b"}`, `{"t":1,"k":"a"}`, `{"t":2,"k":"a"}`, `{"t":2,"k":"b"}`)
	if got := database.Query(t, "select k, n from counts"); got != "b|2" {
		t.Errorf("the table has %s", got)
	}
}

// TestSilentPostgres: a server that does not answer holds up the sink for a few seconds, and the error names it.
func TestSilentPostgres(t *testing.T) {
	t.Parallel()
	silent, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer silent.Close()
	d, err := postgres.ParseDatabases("other=postgres://a,b/c,warehouse=postgres://leat:a@s3cret@" + silent.Addr().String() + "/shop")
	if err != nil {
		t.Fatal(err)
	}
	b := querytest.Bus(t, []string{`{"a":1}`})
	p := querytest.Plan(t, b, `{"name":"q","source":{"topic":"in","until":"end"},"select":{"a":"a"},"sink":{"postgres":"warehouse","table":"t"}}`, postgres.Kind)
	sinktest.RunQuery(t, b, p, engine.Options{})
	ctx, done := context.WithTimeout(t.Context(), 20*time.Second)
	defer done()
	err = tablePump(b, p, d, sinktest.Nothing).Run(ctx)
	if ctx.Err() != nil || !fault.Retryable(err) || !strings.Contains(err.Error(), silent.Addr().String()) || strings.Contains(err.Error(), "s3cret") {
		t.Errorf("the pump ended with %v, %v", err, ctx.Err())
	}
	for _, list := range []string{"warehouse", "postgres://a/b", "w=mysql://a/b", "x,w=postgres://a/b", "w=postgres://a:b:c/d"} {
		if _, err := postgres.ParseDatabases(list); err == nil {
			t.Errorf("the list %q is accepted", list)
		}
	}
}
