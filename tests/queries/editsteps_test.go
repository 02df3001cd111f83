package queries

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"leat/codecs"
	"leat/internal/fault"
	"leat/queries/manage/change"
	"leat/queries/querytest"
)

// TestEditsOfAggregatesBeforeOtherSteps: the steps that store the rows of the groups follow the edit.
func TestEditsOfAggregatesBeforeOtherSteps(t *testing.T) {
	const (
		list       = `«sum(v) AS s, count(*) AS n, sum(w) AS x|sum(w) AS ws, max(v) AS most, sum(v) AS s»`
		aggregates = `,"aggregate":{«"s":"sum(v)","n":"count()","x":"sum(w)"|"ws":"sum(w)","most":"max(v)","s":"sum(v)"»}`
		selected   = `,"select":{"k":"k",«"s":"s"|"ws":"ws","most":"most","s":"s"»}`
		a, b       = `{"k":"a","ws":5,"most":30,"s":40}`, `{"k":"b","ws":5,"most":null,"s":25}`
		openA      = `{"k":"a","ws":5,"most":null,"s":40}`
	)
	runEditCases(t, map[string]editCase{
		"total": {
			sql: `SELECT ` + list + ` FROM "in"`, before: earlySales(), after: laterSales(),
			view: []string{`{"ws":15,"most":30,"s":66}`},
		},
		"total without further rows": {
			sql: `SELECT avg(v)::int AS «mean|average», sum(v) AS s FROM "in"`, before: earlySales(),
			view: []string{`{"average":12,"s":35}`},
		},
		"total without any rows": {
			sql:  `SELECT sum(v) AS s«|, count(*) AS n, min(k) AS least, array_agg(v) AS vs» FROM "in"`,
			view: []string{`{"s":null,"n":0,"least":null,"vs":null}`},
		},
		"total with having": {
			sql: `SELECT ` + list + ` FROM "in" HAVING count(*) < 9`, before: earlySales(), after: laterSales(),
			view: []string{`{"ws":15,"most":30,"s":66}`},
		},
		"total with another having": {
			sql: `SELECT sum(v) AS s FROM "in" HAVING sum(v) > «50|30»`, before: earlySales(), view: []string{`{"s":35}`},
		},
		"total with a having that holds without rows": {
			sql: `SELECT sum(v) AS s FROM "in" HAVING count(*) < «9|8»`, before: earlySales(), after: laterSales(),
			replaces: [2]string{1: "changes a computation over tables"}, view: []string{`{"s":66}`},
		},
		"limit": {
			members: totalsByKey + aggregates + `,"top":{"by":"-s","n":2}`,
			sql:     `SELECT k, ` + list + ` FROM "in" GROUP BY k ORDER BY s DESC LIMIT 2`,
			before:  earlySales(), after: laterSales(), view: []string{a, b},
		},
		"limit without further rows": {
			members: totalsByKey + `,"aggregate":{"«s|total»":"sum(v)"},"top":{"by":"-«s|total»","n":1}`,
			sql:     `SELECT k, sum(v) AS «s|total» FROM "in" GROUP BY k ORDER BY 2 DESC LIMIT 1`,
			before:  earlySales(), view: []string{`{"k":"b","total":25}`},
		},
		"limit by a new aggregate": {
			members: totalsByKey + `,"aggregate":{«"s":"sum(v)"|"n":"count()"»},"top":{"by":"-«s|n»","n":1}`,
			sql:     `SELECT k, «sum(v) AS s|count(*) AS n» FROM "in" GROUP BY k ORDER BY 2 DESC LIMIT 1`,
			before:  earlySales(), after: laterSales(`{"t":6,"k":"c"}`), view: []string{`{"k":"c","n":2}`},
		},
		"limit with a key that was not selected": {
			sql:    `SELECT «|k, »sum(v) AS s FROM "in" GROUP BY k ORDER BY s DESC LIMIT 1`,
			before: earlySales(), after: laterSales(), view: []string{`{"k":"a","s":40}`},
		},
		"top of final windows": {
			members: windowsByKey + aggregates + selected + `,"top":{"by":"-s","n":2}`,
			sql: `SELECT k, «s, n, x|ws, most, s» FROM (SELECT k, ` + list + `, row_number() OVER ` +
				`(PARTITION BY window_start ORDER BY sum(v) DESC) AS rank` + tumbleByKey + `) AS ranked WHERE rank <= 2`,
			before: earlySales(), after: laterSales(endOfTime), results: []string{openA, b},
		},
		"top of open windows": {
			members: windowsByKey + aggregates + selected + `,"top":{"by":"-s","n":1},"emit":"changes"`,
			before:  earlySales(), after: laterSales(), view: []string{openA},
		},
		"top of sessions": {
			members: timedIn + `,"group_by":["k"],"window":{"session":100},"emit":"changes","top":{"by":"-s","n":2}` +
				aggregates + selected,
			before: earlySales(), after: laterSales(), view: []string{openA, b},
		},
		"top of sessions by a new aggregate": {
			members: timedIn + `,"group_by":["k"],"window":{"session":100},"emit":"changes","top":{"by":"-s","n":1},` +
				`"aggregate":{"s":"«sum(v)|count()»"},"select":{"k":"k","s":"s"}`,
			before: earlySales(), replaces: [2]string{"tests a value that is null"},
			view: []string{`{"k":"b","s":2}`},
		},
		"stage with changes": {
			members: `"with":{"s":{` + totalsByKey + aggregates + `}},"source":{"query":"s"},"filter":"s > 20"`,
			before:  earlySales(), after: laterSales(), view: []string{a, b},
		},
		"windows of windows": {
			sql: `SELECT «sum(n) AS n, max(s) AS s|min(s) AS least, max(s) AS s» FROM (SELECT window_start, ` +
				`count(*) AS n, sum(v) AS s` + tumbleByKey + `) AS inner_rows GROUP BY window_start`,
			before: earlySales(), after: laterSales(endOfTime), results: []string{`{"least":1,"s":40}`},
		},
		"windows of windows whose inner aggregate is altered": {
			members: `"with":{"s":{` + timedIn + `,"group_by":["k"],"window":{"tumbling":100},` +
				`"aggregate":{"s":"«count()|sum(v)»"}}},"source":{"query":"s"},"window":{"tumbling":1000},` +
				`"aggregate":{"x":"sum(s)"},"select":{"x":"x"}`,
			before: earlySales(), after: laterSales(endOfTime), replaces: [2]string{"would give partial windows"},
			results: []string{`{"x":66}`},
		},
		"windows of windows with a new value": {
			sql: `SELECT sum(«n|s») AS x FROM (SELECT window_start, count(*) AS n, sum(v) AS s` + tumbleByKey +
				`) AS inner_rows GROUP BY window_start`,
			before: earlySales(), after: laterSales(endOfTime), replaces: [2]string{1: "would give partial windows"},
			results: []string{`{"x":66}`},
		},
	})
}

// TestEditsOfJoins: each join of each stage keeps its waiting rows.
func TestEditsOfJoins(t *testing.T) {
	const (
		three = `"join":[{"on":[["l","r"]],"window":{"within":5},"left":` + timedSide + `,"right":` + timedSide + `},` +
			`{"as":"third","on":[["left.l","v"]],"window":{"within":50},"right":` + timedSide + `}]`
		windows = `,"window":{"tumbling":100},"group_by":[{"k":"left.k"}]`
		tumbled = ` FROM tumble(l, t, '100ms') AS l JOIN tumble(r, t, '100ms') AS r ON l.l = r.r AND ` +
			`l.window_start = r.window_start`
	)
	late := append(partners()[:3:3], `{"t":6,"v":1,"w":7}`, endOfTime)
	runEditCases(t, map[string]editCase{
		"several joins": {
			members: three + `,"select":{"a":"left.«v|w»","b":"right.v"«|,"c":"third.w"»}`,
			sql: `SELECT l.«v|w» AS a, r.v AS b«|, third.w AS c»` + tumbled + ` JOIN tumble(third, t, '100ms') ` +
				`AS third ON third.v = l.l AND third.window_start = l.window_start`,
			before: append(waitingRows(), `{"t":2,"v":2,"w":9}`), after: late,
			results: []string{`{"a":2,"b":200,"c":null}`, `{"a":3,"b":3,"c":3}`, `{"a":null,"b":100,"c":7}`},
		},
		"join in a stage": {
			members: `"with":{"s":{` + joinLR + `,"select":{"a":"left.v"«|,"b":"right.w"»}}},"source":{"query":"s"}`,
			before:  waitingRows(), after: partners(),
			results: []string{`{"a":10,"b":10}`, `{"a":20,"b":null}`, `{"a":3,"b":3}`},
		},
		"join of stages": {
			members: `"with":{"s":{"source":` + timedSide + `,"filter":"v > 0"}},"select":{"a":"left.v"«|,"b":"right.w"»},` +
				strings.Replace(joinLR, `"right":`+timedSide, `"right":{"query":"s"}`, 1),
			sql:    `SELECT l.v AS a«|, r.w AS b»` + fromLR + ` WHERE r.v > 0 AND l.v > 0`,
			before: waitingRows(), after: partners(),
			results: []string{`{"a":10,"b":10}`, `{"a":20,"b":null}`, `{"a":3,"b":3}`},
		},
		"fields with the same name": {
			sql: `SELECT l.k, sum(«l.v - r.v) AS d|r.v - l.v) AS e», sum(«l|r».v) AS s, sum(«r|l».v) AS x` + fromLR +
				` GROUP BY l.k`,
			before: append(waitingRows(), partners()[0], `{"t":4}`), after: []string{`{"t":5,"r":1,"v":11}`, endOfTime},
			view: []string{`{"k":"a","e":1,"s":111,"x":20}`},
		},
		"running groups over a new field": {
			members: joinLR + `,"group_by":[{"k":"left.k"}],"emit":"changes","aggregate":{«|"w":"max(right.w)",»"n":"count()"}`,
			sql:     `SELECT l.k, «|max(r.w) AS w, »count(*) AS n` + fromLR + ` GROUP BY l.k`,
			before:  waitingRows(), after: partners(),
			view: []string{`{"k":"a","w":10,"n":1}`, `{"k":"b","w":null,"n":1}`, `{"k":"c","w":3,"n":1}`},
		},
		"windows over a new field": {
			members: joinLR + windows + `,"aggregate":{"n":"count()"«|,"w":"count(right.w)","x":"count(left.k)"»},` +
				`"select":{"n":"n"«|,"w":"w","x":"x"»}`,
			sql:    `SELECT count(*) AS n«|, count(r.w) AS w, count(l.k) AS x»` + tumbled + ` GROUP BY l.k, l.window_start`,
			before: waitingRows(), after: slices.Insert(partners(), 2, `{"t":4,"r":2,"w":1}`),
			results: []string{`{"n":1,"w":1,"x":1}`, `{"n":2,"w":null,"x":2}`, `{"n":1,"w":1,"x":1}`},
		},
		"windows over a new field of an outer join": {
			members: strings.Replace(joinLR, `"on"`, `"type":"left","on"`, 1) + windows + `,"filter":"left.l != nil",` +
				`"aggregate":{"n":"count()"«|,"w":"count(right.w)"»},"select":{"n":"n"«|,"w":"w"»}`,
			before: waitingRows(), after: partners()[1:],
			results: []string{`{"n":1,"w":0}`, `{"n":1,"w":null}`, `{"n":1,"w":1}`},
		},
		"windows over a new field of an earlier stage": {
			members: `"with":{"s":{` + joinLR + `,"select":{"a":"left.v"«|,"b":"right.w"»}}},"source":{"query":"s"},` +
				`"window":{"tumbling":100},"aggregate":{"s":"sum(«a|b»)"},"select":{"s":"s"}`,
			before: waitingRows(), after: partners(), replaces: [2]string{"would give partial windows"},
			results: []string{`{"s":33}`},
		},
		"join of windows": {
			sql: `SELECT x.k, «|x.most, »x.s, y.n FROM (SELECT k, window_start, max(v) AS most, sum(v) AS s ` +
				`FROM tumble(l, t, '10ms') GROUP BY k, window_start) AS x JOIN (SELECT k, window_start, count(*) AS n ` +
				`FROM tumble(r, t, '10ms') GROUP BY k, window_start) AS y USING (k, window_start)`,
			before: earlySales(), after: laterSales(endOfTime),
			results: []string{
				`{"k":"a","most":null,"s":40,"n":2}`, `{"k":"b","most":null,"s":25,"n":2}`, `{"k":"c","most":1,"s":1,"n":1}`,
			},
		},
	})
}

// TestTotalEditedRepeatedly: the rows of each edit are retracted as they were stored, and the status names the fields.
func TestTotalEditedRepeatedly(t *testing.T) {
	withSales(t, func(t *testing.T, m *managed) {
		total := func(list string) string { return sqlSpec("q", `SELECT `+list+` FROM "in"`) }
		m.create(total(`sum(v) AS s, max(w) AS most`))
		settle()
		for i, c := range []struct{ list, want string }{
			{`count(*) AS n, sum(v) AS s`, `{"n":1,"s":301}`},
			{`sum(v) AS s`, `{"s":302}`},
			{`sum(v) AS total, max(w) AS most, count(*) AS n`, `{"total":303,"most":1,"n":1}`},
			{`count(*) AS n, sum(v) * 2 AS twice`, `{"n":2,"twice":608}`},
		} {
			m.mustEdit(total(c.list))
			querytest.Append(t, m.bus, 0, `{"v":1,"w":1}`)
			m.wantTable("q", c.want)
			if since := m.status("q").CountsSince; len(since) != []int{1, 0, 2, 1}[i] || i == 3 && since["n"] == 0 {
				t.Errorf("%s: the query counts since %v", c.list, since)
			}
		}
	})
}

// TestHavingComesAndGoes: each group is withdrawn once, and a reader follows.
func TestHavingComesAndGoes(t *testing.T) {
	t.Parallel()
	for name, window := range map[string]string{
		"running": "", "ttl": `,"ttl":"1h"`, "tumbling": `,"window":{"tumbling":100}`, "session": `,"window":{"session":100}`,
		"hopping": `,"window":{"hopping":100,"every":100}`,
	} {
		inVirtualTime(t, name, func(t *testing.T) {
			text := named("q", totalsByKey+window+`,"aggregate":{"n":"count()"},"select":{"k":"k","n":"n"},`+
				`"max_disk_bytes":"1GiB"«|,"having":"n < 2"»`)
			b := querytest.Bus(t, earlySales())
			m := startManager(t, b, "one")
			defer func() { m.stop() }()
			m.create(version(text, 0))
			m.create(named("r", `"source":{"query":"q"},"aggregate":{"all":"sum(n)"},"max_disk_bytes":"1GiB"`))
			settle()
			for round := 1; round <= 2; round++ {
				m.mustEdit(version(text, 1))
				m.wantTable("q", `{"k":"a","n":1}`)
				m.stop()
				m = startManager(t, b, fmt.Sprint("node ", round))
				querytest.Append(t, b, 0, `{"t":4,"k":"b"}`)
				m.wantTable("r", `{"all":1}`)
				if n := strings.Count(fmt.Sprint(m.rowsOf("q")), "withdrawn"); n != round {
					t.Errorf("%d withdrawals in round %d", n, round)
				}
				m.mustEdit(version(text, 0))
				m.wantTable("q", `{"k":"a","n":1}`, fmt.Sprintf(`{"k":"b","n":%d}`, 2+round))
			}
		})
	}
}

// TestAddedHavingShowsEarlierWindows: a group whose open window is withdrawn has the row of the window before it.
func TestAddedHavingShowsEarlierWindows(t *testing.T) {
	withSales(t, func(t *testing.T, m *managed) {
		text := named("q", windowsByKey+`,"emit":"changes","aggregate":{"s":"sum(v)"},"select":{"k":"k","s":"s"}`+
			`«|,"having":"s > 1"»`)
		m.create(version(text, 0))
		querytest.Append(t, m.bus, 0, `{"t":11,"k":"a","v":1}`)
		m.wantTable("q", `{"k":"a","s":1}`, `{"k":"b","s":200}`)
		m.mustEdit(version(text, 1))
		m.wantTable("q", `{"k":"a","s":100}`, `{"k":"b","s":200}`)
	})
}

// TestAddedHavingBeforeASchema: the schema of a sink without a key has no room for withdrawals.
func TestAddedHavingBeforeASchema(t *testing.T) {
	t.Parallel()
	inVirtualTime(t, "avro", func(t *testing.T) {
		s := newPassScene(t, codecs.FormatAvro, avroRecordOf(`{"name":"k","type":"string"}`))
		text := named("q", wholeRows+`,"group_by":["k"],"aggregate":{"n":"count()"},"emit":"changes",`+
			`"max_disk_bytes":"1GiB","sink":{"topic":"out","format":"avro"}«|,"having":"n > 1"»`)
		s.create(version(text, 0))
		s.wantRebuild(version(text, 1), "/having")
	})
}

// TestReaderOfWholeRows: a reader that stores whole rows keeps its fields until it is computed again.
func TestReaderOfWholeRows(t *testing.T) {
	withSales(t, func(t *testing.T, m *managed) {
		m.create(totalsOf(`"s":"sum(v)"`))
		m.create(named("r", `"source":{"query":"q"},"filter":"s > 100","max_disk_bytes":"1GiB"`))
		settle()
		m.mustEdit(totalsOf(`"n":"count()","s":"sum(v)"`))
		m.mustEdit(totalsOf(`"n":"count()","s":"sum(v)","most":"max(v)"`))
		querytest.Append(t, m.bus, 0, `{"k":"a","v":50}`)
		m.wantTable("q", `{"k":"a","n":1,"s":150,"most":50}`, `{"k":"b","n":0,"s":200,"most":null}`)
		m.wantTable("r", `{"k":"a","s":150}`, `{"k":"b","s":200}`)
		if err := m.Changes.Restart(t.Context(), "r"); err != nil {
			t.Fatal(err)
		}
		m.wantTable("r", `{"k":"a","n":1,"s":150,"most":50}`, `{"k":"b","n":0,"s":200,"most":null}`)
		_, err := m.edit(totalsOf(`"s":"sum(v)","most":"max(v)"`))
		if fault.CodeOf(err) != codeHasReaders || !strings.Contains(err.Error(), `it stores rows with the field "n"`) {
			t.Errorf("removing a field that the reader stores: %v", err)
		}
	})
}

// TestRedefinitionWithAnOldName: an edit from now on may use a name that the newest schema has replaced.
func TestRedefinitionWithAnOldName(t *testing.T) {
	t.Parallel()
	for format, versions := range orderVersions {
		for language, members := range map[string]string{
			"spec": wholeRows + `,"group_by":["who"],"emit":"changes","aggregate":{"n":"count()"«|,"m":"count(who)"»}`,
			"SQL":  `"sql":"SELECT who, count(*) AS n«|, count(who) AS m» FROM \"in\" GROUP BY who"`,
		} {
			inVirtualTime(t, format+"/"+language, func(t *testing.T) {
				text := named("q", members+`,"max_disk_bytes":"1GiB"`)
				s := newPassScene(t, format, versions[0])
				s.create(version(text, 0))
				s.send(firstOrder)
				s.register("in", versions[1])
				settle()
				redefinition := change.Redefinition{Name: "q", Spec: []byte(version(text, 1))}
				if _, err := s.Changes.Redefine(t.Context(), redefinition); err == nil {
					t.Error("a rebuild has accepted the old name")
				}
				redefinition.FromNow = true
				if result, err := s.Changes.Redefine(t.Context(), redefinition); err != nil || result.Rebuilt != nil {
					t.Fatalf("%+v, %v", result, err)
				}
				settle()
				s.send(secondOrder)
				s.wantTable("q", `{"who":"ann","n":2,"m":1}`)
			})
		}
	}
}

// TestTwoEditsGiveNoPartialWindow: what one edit must not do is also refused in two steps.
func TestTwoEditsGiveNoPartialWindow(t *testing.T) {
	t.Parallel()
	inVirtualTime(t, "windows", func(t *testing.T) {
		spec := func(inner, outer string) string {
			return named("q", `"with":{"s":{`+timedIn+`,"window":{"tumbling":100},"aggregate":{"n":"count()"`+inner+`}}},`+
				`"source":{"query":"s"},"window":{"tumbling":1000},"aggregate":{"n":"sum(n)"`+outer+`}`)
		}
		s := newPassScene(t, codecs.FormatAvro, avroRecordOf(`{"name":"t","type":"long"},{"name":"v","type":"long"}`))
		s.create(spec("", ""))
		s.send(`{"t":1,"v":1}`)
		s.mustEdit(spec(`,"s":"sum(v)"`, ""))
		if _, err := s.edit(spec(`,"s":"sum(v)"`, `,"s":"sum(s)"`)); err == nil ||
			!strings.Contains(err.Error(), "would give partial windows") {
			t.Errorf("the second edit: %v", err)
		}
	})
}

// TestRefusalNamesOnlyTheObstacle: a filter that could be edited is not blamed for another key of the groups.
func TestRefusalNamesOnlyTheObstacle(t *testing.T) {
	t.Parallel()
	inVirtualTime(t, "groups", func(t *testing.T) {
		spec := func(filter, keys string) string {
			return named("q", wholeRows+`,"filter":"`+filter+`","group_by":[`+keys+`],"aggregate":{"n":"count()"},`+
				`"max_state_bytes":1000000`)
		}
		s := newPassScene(t, codecs.FormatAvro, avroRecordOf(`{"name":"a","type":"long"},{"name":"b","type":"long"}`))
		s.create(spec("a > 1", `"a"`))
		s.wantRebuild(spec("a > 0", `"a","b"`), "/group_by")
	})
}
