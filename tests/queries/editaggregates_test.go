package queries

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"leat/codecs"
	"leat/internal/fault"
	"leat/queries/manage"
	"leat/queries/querytest"
	"leat/queries/source/store"
)

func (m *managed) wantTable(name string, want ...string) {
	m.t.Helper()
	querytest.WantRows(m.t, "the view of "+name, m.tableOf(name), want...)
}

// withSales runs a test with a manager and two records.
func withSales(t *testing.T, test func(t *testing.T, m *managed), options ...func(*manage.ManagerConfig)) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		b := querytest.Bus(t, []string{`{"t":1,"k":"a","v":100,"w":1}`, `{"t":2,"k":"b","v":200,"w":2}`})
		m := startManager(t, b, "one", options...)
		defer m.stop()
		test(t, m)
	})
}

func totalsOf(aggregates string) string {
	return named("q", `"source":{"topic":"in"},"group_by":["k"],"emit":"changes","max_disk_bytes":"1GiB",`+
		`"aggregate":{`+aggregates+`}`)
}

// TestAggregateAddedToTotals: it counts from the edit on, and the status says so until the query is computed again.
func TestAggregateAddedToTotals(t *testing.T) {
	withSales(t, func(t *testing.T, m *managed) {
		m.create(totalsOf(`"cents":"sum(v)"`))
		m.create(named("r", `"source":{"query":"q"},"aggregate":{"all":"sum(cents)"},"max_disk_bytes":"1GiB"`))
		settle()
		want := fmt.Sprint(map[string]int64{"sales": time.Now().UnixMilli()})
		m.mustEdit(totalsOf(`"cents":"sum(v)","n":"count()"`))
		m.wantTable("q", `{"k":"a","cents":100,"n":0}`, `{"k":"b","cents":200,"n":0}`)
		querytest.Append(t, m.bus, 0, `{"k":"a","v":50}`)
		settle()
		m.mustEdit(totalsOf(`"sales":"count()","cents":"sum(v)"`))
		m.wantTable("q", `{"k":"a","sales":1,"cents":150}`, `{"k":"b","sales":0,"cents":200}`)
		m.wantTable("r", `{"all":350}`)
		if got := fmt.Sprint(m.status("q").CountsSince); got != want {
			t.Errorf("the query counts since %s, want %s", got, want)
		}
		if _, err := m.edit(totalsOf(`"sales":"count()"`)); fault.CodeOf(err) != codeHasReaders {
			t.Errorf("removing an aggregate that another query reads: %v", err)
		}
		m.must(m.restartAnyway)
		m.wantTable("q", `{"k":"a","sales":2,"cents":150}`, `{"k":"b","sales":1,"cents":200}`)
		if since := m.status("q").CountsSince; since != nil {
			t.Errorf("after a restart, the query counts since %v", since)
		}
		m.mustEdit(totalsOf(`"cents":"sum(v)","least":"min(v)"`))
		if _, err := m.rebuild(totalsOf(`"least":"min(v)","cents":"sum(v)"`)); err != nil {
			t.Fatal(err)
		}
		m.wantTable("q", `{"k":"a","least":50,"cents":150}`, `{"k":"b","least":200,"cents":200}`)
	})
}

// TestAverageAddedInSQL: an average does not divide the sum that the query has by a count that is new.
func TestAverageAddedInSQL(t *testing.T) {
	withSales(t, func(t *testing.T, m *managed) {
		statement := func(list string) string {
			return sqlSpec("q", `SELECT `+list+` FROM "in" GROUP BY k`, `"max_disk_bytes":"1GiB"`)
		}
		m.create(statement(`k, sum(v) AS s, sum(w) AS x`))
		settle()
		want := fmt.Sprint(map[string]int64{"mean": time.Now().UnixMilli()})
		m.mustEdit(statement(`k, sum(w) AS x, avg(v)::int AS mean, sum(v) AS s`))
		querytest.Append(t, m.bus, 0, `{"k":"a","v":10,"w":1}`, `{"k":"a","v":20,"w":1}`)
		m.wantTable("q", `{"k":"a","x":3,"mean":15,"s":130}`, `{"k":"b","x":2,"mean":null,"s":200}`)
		if got := fmt.Sprint(m.status("q").CountsSince); got != want {
			t.Errorf("the query counts since %s, want %s", got, want)
		}
		m.mustEdit(statement(`k AS key, var_pop(v)::int AS spread, avg(v)::int AS mean, sum(v) AS s`))
		querytest.Append(t, m.bus, 0, `{"k":"a","v":40}`, `{"k":"a","v":50}`)
		m.wantTable("q", `{"key":"a","spread":25,"mean":30,"s":220}`, `{"key":"b","spread":null,"mean":null,"s":200}`)
		m.wantRebuild(sqlSpec("q", `SELECT w, sum(v) AS s FROM "in" GROUP BY w`, `"max_disk_bytes":"1GiB"`), "/sql")
		m.must(m.restartAnyway)
		m.wantTable("q", `{"key":"a","spread":984,"mean":44,"s":220}`, `{"key":"b","spread":0,"mean":200,"s":200}`)
	})
}

// TestAggregatesAddedToWindowsInSQL: each kind of aggregate is null for a group that has rows, and the hidden one for
// the key follows the others.
func TestAggregatesAddedToWindowsInSQL(t *testing.T) {
	withSales(t, func(t *testing.T, m *managed) {
		statement := func(list, size string) string {
			return sqlSpec("q", `SELECT `+list+` FROM tumble("in", t, interval '`+size+`') GROUP BY window_start, v * 1.0`,
				`"tables":{"in":{"event_time":"t"}}`)
		}
		const kept = `v * 1.0 AS key, sum(w) AS s`
		m.create(statement(kept, "1 second"))
		settle()
		m.wantRebuild(statement(kept+", count(*)", "2 seconds"), "/sql")
		added := []string{
			"count(*)", "avg(w)::int", "stddev_pop(w)::int", "regr_count(w, w)", "count(DISTINCT w)", "string_agg(k, '')",
			"mode() WITHIN GROUP (ORDER BY w * 1.0)::int", "percentile_cont(ARRAY[0, 1]) WITHIN GROUP (ORDER BY w)",
			"array_agg(w ORDER BY t)", "bool_and(w > 0)",
		}
		values := []string{"1", "7", "0", "1", "1", `"c"`, "7", "[7,7]", "[7]", "true"}
		var list, nulls, row string
		for i, call := range added {
			list += fmt.Sprintf("%s AS a%d, ", call, i)
			nulls += fmt.Sprintf(`"a%d":null,`, i)
			row += fmt.Sprintf(`"a%d":%s,`, i, values[i])
		}
		m.mustEdit(statement(list+kept, "1 second"))
		querytest.Append(t, m.bus, 0, `{"t":3,"k":"a","v":100,"w":4}`, `{"t":4,"k":"c","v":300,"w":7}`, `{"t":5000,"v":1}`)
		m.wantResults(`{`+nulls+`"key":100.0,"s":5}`, `{`+nulls+`"key":200.0,"s":2}`, `{`+row+`"key":300.0,"s":7}`)
	})
}

// TestAddingAnAggregateRewritesNoState: the edit appends nothing to the logs of the state, in memory or on disk.
func TestAddingAnAggregateRewritesNoState(t *testing.T) {
	t.Parallel()
	const keys = 1000
	for _, window := range []string{`{"tumbling":"1h"}`, `{"session":"1h"}`} {
		for _, memory := range []int64{0, 20_000} {
			synctest.Test(t, func(t *testing.T) {
				b := querytest.Bus(t, nil)
				m := startManager(t, b, "one", withCopies(b), func(c *manage.ManagerConfig) { c.Options.KeyedMemory = memory })
				defer m.stop()
				text := countsByKey + `"window":` + window + `}`
				m.create(text)
				appendKeys(t, b, 0, keys)
				settle()
				before := m.status("q").Checkpoint
				m.mustEdit(strings.Replace(text, `"n":`, `"spread":"stddev(t)","n":`, 1))
				settle()
				if after := m.status("q").Checkpoint; before.StateLogBytes == 0 || after.Generation == before.Generation ||
					after.StateLogBytes != before.StateLogBytes || after.StateFrom != before.StateFrom {
					t.Errorf("%s, memory %d: the edit has changed %+v to %+v", window, memory, before, after)
				}
				appendKeys(t, b, keys-100, keys+100)
				open, err := m.Previews.OpenWindows(t.Context(), "q", 2*keys)
				all := fmt.Sprintf("%s", open.Rows)
				if s := m.status("q"); err != nil || s.StateSpilled != (memory > 0) || len(open.Rows) != keys+100 ||
					strings.Count(all, `"spread":null,"n":2`) != 100 {
					t.Errorf("%s, memory %d: %d rows, %v; %+v", window, memory, len(open.Rows), err, s.StateSize)
				}
			})
		}
	}
}

// TestAggregateAddedAfterACrash: the records whose state was not saved are replayed with the places of their time.
func TestAggregateAddedAfterACrash(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		m, restart := crashedInBacklog(t)
		for _, added := range []string{`"s":"min(t)",`, `"s":"max(t)",`} {
			edited := strings.Replace(liveSpec, `"n":`, added+`"n":`, 1)
			if _, _, _, err := m.Changes.Edit(t.Context(), []byte(edited)); err != nil {
				t.Fatal(err)
			}
		}
		m = restart()
		defer m.stop()
		m.wantResults(windowRow(0, 10), windowRow(10, 10), windowRow(20, 10),
			`{"k":"a","s":null,"n":10,"window_start":30,"window_end":40}`,
			`{"k":"a","s":49,"n":10,"window_start":40,"window_end":50}`)
	})
}

// TestAggregateAddedToAStage: later stages and readers learn that an added count can be null in a window.
func TestAggregateAddedToAStage(t *testing.T) {
	withSales(t, func(t *testing.T, m *managed) {
		text := named("q", `"with":{"s":{`+timedIn+`,"group_by":["k"],"window":{"tumbling":10},`+
			`"aggregate":{"n":"count()","x":"count(w)"}}},"source":{"query":"s"},"select":{"k":"k","n":"n","x":"x + 1"}`)
		m.create(text)
		m.mustEdit(strings.Replace(text, `"n":"count()","x":"count(w)"`, `"x":"count(v)","n":"count()"`, 1))
		querytest.Append(t, m.bus, 0, `{"t":3,"k":"c","v":1}`, `{"t":11,"k":"a"}`)
		m.wantResults(`{"k":"a","n":1,"x":null}`, `{"k":"b","n":1,"x":null}`, `{"k":"c","n":1,"x":2}`)
		q, err := m.catalogue.Find("q")
		if err != nil {
			t.Fatal(err)
		}
		row, err := m.catalogue.PlannedRow(t.Context(), q)
		if err != nil || row.Fields[1].Type.Kinds.Nullable() || !row.Fields[2].Type.Kinds.Nullable() {
			t.Errorf("the rows are %v, %v", row, err)
		}
		if _, listed := m.status("q").CountsSince["s.x"]; !listed {
			t.Errorf("the query counts since %v", m.status("q").CountsSince)
		}
	})
}

// TestAggregatesEditedBeforeASchema: the sink gets a schema that allows null for an altered count and for a new one.
func TestAggregatesEditedBeforeASchema(t *testing.T) {
	t.Parallel()
	inVirtualTime(t, "avro", func(t *testing.T) {
		s := newPassScene(t, codecs.FormatAvro, avroRecordOf(`{"name":"t","type":"long"}`))
		counting := func(aggregates string) string {
			return named("q", timedIn+`,"window":{"tumbling":10},"aggregate":{`+aggregates+`},`+
				`"sink":{"topic":"out","format":"avro"}`)
		}
		s.create(counting(`"n":"count()"`))
		s.send(`{"t":1}`, `{"t":11}`)
		s.mustEdit(counting(`"n":"count(t)","all":"collect(t)"`))
		s.send(`{"t":21}`, `{"t":31}`)
		querytest.WantRows(t, "the sink", s.sinkRows(), `{"n":1,"window_start":0,"window_end":10}`,
			`{"n":null,"all":null,"window_start":10,"window_end":20}`, `{"n":1,"all":[21],"window_start":20,"window_end":30}`)
	})
}

// TestAggregateAddedAfterAJoin: the rows that wait in the join count for the new aggregate too.
func TestAggregateAddedAfterAJoin(t *testing.T) {
	withSales(t, func(t *testing.T, m *managed) {
		const side = `{"topic":"in","event_time":"t"}`
		text := named("q", `"join":{"on":[["k","k"]],"window":{"tumbling":10},"left":`+side+`,"right":`+side+`},`+
			`"window":{"tumbling":10},"aggregate":{"v":"sum(left.v)","w":"sum(right.w)"},"select":{"v":"v","w":"w"}`)
		m.create(text)
		m.mustEdit(strings.Replace(text, `"v":"sum(left.v)","w":"sum(right.w)"`, `"w":"sum(right.w)","v":"avg(left.v)"`, 1))
		querytest.Append(t, m.bus, 0, `{"t":11,"k":"a"}`)
		m.wantResults(`{"v":150,"w":3}`)
	})
}

// TestEditedSumOfAWidenedColumn: SQL has another sum for bigint, but a place keeps the one that it began with.
func TestEditedSumOfAWidenedColumn(t *testing.T) {
	t.Parallel()
	for _, editsFirst := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			v := store.Column{Name: "v", Type: store.Int, Declared: "integer"}
			s := newSourceScene(t, idKey, idColumn, v)
			s.commit(`1={"id":1,"v":7}`)
			statement := func(list string) string {
				return sqlSpec("q", `SELECT `+list+` FROM shop.t GROUP BY id`, `"tables":{"shop.t":{"table":false}}`)
			}
			s.create(statement("id, sum(v) AS s"))
			settle()
			if editsFirst {
				s.mustEdit(statement("id, count(*) AS n, sum(v) AS s"))
			}
			v.Declared = "bigint"
			s.describe(idKey, idColumn, v)
			s.commit(`1={"id":1,"v":6000000000}`)
			settle()
			s.mustEdit(statement("id, max(v) AS most, sum(v) AS s"))
			s.commit(`1={"id":1,"v":1}`)
			s.wantTable("q", `{"id":1,"most":1,"s":6000000008}`)
		})
	}
}

// TestEditedGroupsOfIntervals: the hidden accumulators for the spellings of keys and values keep their places.
func TestEditedGroupsOfIntervals(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := newSpansScene(t)
		s.commit(spanRow(1, "P30D"))
		grouping := func(key, aggregates string) string {
			return named("q", `"source":{"topic":"shop.t","table":false},"group_by":[{"`+key+`":"span"}],"emit":"changes",`+
				`"max_disk_bytes":"1GiB","aggregate":{`+aggregates+`}`)
		}
		s.create(grouping("k", `"set":"collect_set(span)","m":"mode(span)"`))
		settle()
		s.mustEdit(grouping("key", `"all":"top_k(span, 1)","m":"mode(span)"`))
		s.commit(spanRow(2, "PT720H"))
		s.wantTable("q", `{"key":"P30D","all":[{"value":"PT720H","count":1}],"m":"P30D"}`)
	})
}

// TestAggregatesThatNeedARebuild: each of these queries has state that could not give the right values.
func TestAggregatesThatNeedARebuild(t *testing.T) {
	withSales(t, func(t *testing.T, m *managed) {
		const side, sum = `{"topic":"in","event_time":"t"}`, `"aggregate":{"s":"sum(v)"`
		for _, c := range []struct{ members, added string }{
			{`"source":{"topic":"in","table":{"key":"k"}},"max_disk_bytes":"1GiB",` + sum + `}`, `"count()"`},
			{`"join":{"on":[["k","k"]],"window":{"tumbling":10},"left":` + side + `,"right":` + side + `},` +
				`"window":{"tumbling":10},"aggregate":{"s":"sum(left.v)"}`, `"first(left.v)"`},
		} {
			m.create(named("q", c.members))
			m.wantRebuild(named("q", strings.TrimSuffix(c.members, "}")+`,"x":`+c.added+`}`), "/aggregate")
			m.must(m.Changes.Delete)
		}
		m.create(totalsOf(`"s":"sum(v)"`))
		m.wantRebuild(strings.Replace(totalsOf(`"s":"sum(v)"`), `["k"]`, `[{"k":"w"}]`, 1), "/group_by")
	})
}

// TestLimitsOfPlaces: a query takes 127 edits that add aggregates, and 256 aggregates in all. It can still remove some.
func TestLimitsOfPlaces(t *testing.T) {
	withSales(t, func(t *testing.T, m *managed) {
		sums := func(from, n int) string {
			list := `"s":"sum(v)"`
			for i := from; i < from+n; i++ {
				list += fmt.Sprintf(`,"x%d":"sum(v + %[1]d)"`, i)
			}
			return totalsOf(list)
		}
		m.create(sums(0, 0))
		for i := range 127 {
			m.mustEdit(sums(i, 1))
		}
		querytest.Append(t, m.bus, 0, `{"k":"a","v":1}`)
		settle()
		m.wantRebuild(sums(127, 1), "/aggregate")
		m.mustEdit(strings.Replace(sums(126, 1), `"s":"sum(v)",`, "", 1))
		m.wantTable("q", `{"k":"a","x126":127}`, `{"k":"b","x126":null}`)
		m.must(m.restartAnyway)
		for i := range 5 {
			m.mustEdit(strings.Replace(sums(1000+51*i, 51), `"s":"sum(v)",`, "", 1))
		}
		m.wantRebuild(sums(0, 0), "/aggregate")
	})
}
