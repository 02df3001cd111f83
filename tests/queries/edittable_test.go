package queries

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"leat/codecs"
	"leat/queries/querytest"
)

// editCase is a query with an edit, and the rows that it has at the end.
type editCase struct {
	// members is a spec without its name, and sql the same in SQL if that can say it. «a|b» is a before the edit and b
	// after it. Statements read "in" as a stream in event time, also under the names l, r and third.
	members, sql string
	options      string // further members of the spec in SQL
	table        string // further options of "in"
	before       []string
	after        []string
	// replaces is the reason why the edit is refused, in the spec and in SQL. The query is then replaced instead.
	replaces [2]string
	results  []string // checked unless view is set
	view     []string
}

// version returns a text with «a|b» as it is before (0) or after (1) the edit.
func version(text string, n int) (chosen string) {
	for {
		head, rest, found := strings.Cut(text, "«")
		chosen += head
		if !found {
			return chosen
		}
		both, tail, _ := strings.Cut(rest, "»")
		chosen, text = chosen+strings.Split(both, "|")[n], tail
	}
}

func (c editCase) spec(inSQL bool, n int) string {
	const limit = `"max_disk_bytes":"1GiB"`
	if !inSQL {
		return named("q", version(c.members, n)+","+limit)
	}
	const columns = `"event_time":"t","columns":{"t":"bigint","k":"text","v":"int","w":"int","l":"int","r":"int"}`
	var tables []string
	for _, name := range []string{`"in"`, "l", "r", "third"} {
		if strings.Contains(c.sql, "FROM "+name) || strings.Contains(c.sql, "JOIN "+name) ||
			strings.Contains(c.sql, "("+name+",") {
			tables = append(tables, fmt.Sprintf(`%q:{"topic":"in",%s%s}`, strings.Trim(name, `"`), columns, c.table))
		}
	}
	return sqlSpec("q", version(c.sql, n), limit, version(`"tables":{`+strings.Join(tables, ",")+`}`+c.options, n))
}

// run edits the query between its records. Another node continues it.
func (c editCase) run(t *testing.T, name string) {
	for i, language := range []string{"spec", "SQL"} {
		if [...]string{c.members, c.sql}[i] == "" {
			continue
		}
		inVirtualTime(t, name+"/"+language, func(t *testing.T) {
			b := querytest.Bus(t, c.before)
			m := startManager(t, b, "one")
			defer func() { m.stop() }()
			m.create(c.spec(i == 1, 0))
			settle()
			_, err := m.edit(c.spec(i == 1, 1))
			if reason := c.replaces[i]; reason == "" && err != nil ||
				reason != "" && !strings.Contains(fmt.Sprint(err), "(the edit "+reason) {
				t.Fatalf("the edit returns %v, want the reason %q", err, reason)
			} else if reason != "" {
				m.replace(t.Context(), c.spec(i == 1, 1))
			}
			settle()
			m.stop()
			m = startManager(t, b, "two")
			for _, record := range c.after {
				querytest.Append(t, b, 0, record)
				settle()
			}
			if c.view != nil {
				m.wantTable("q", c.view...)
			} else {
				querytest.WantRows(t, "the results", m.rowsOf("q"), c.results...)
			}
			if s := m.status("q"); s.State != stateRunning || s.Rows.DeadLettered > 0 {
				t.Errorf("status %+v", s)
			}
		})
	}
}

func runEditCases(t *testing.T, cases map[string]editCase) {
	t.Parallel()
	for name, c := range cases {
		c.run(t, name)
	}
}

const (
	totalsByKey  = timedIn + `,"group_by":["k"],"emit":"changes"`
	windowsByKey = timedIn + `,"group_by":["k"],"window":{"tumbling":10}`
	tumbleByKey  = ` FROM tumble("in", t, '10ms') GROUP BY k, window_start`
	timedSide    = `{"topic":"in","event_time":"t"}`
	joinLR       = `"join":{"on":[["l","r"]],"window":{"within":5},"left":` + timedSide + `,"right":` + timedSide + `}`
	inReach      = ` r.t BETWEEN l.t - 5 AND l.t + 5`
	fromLR       = ` FROM l JOIN r ON l.l = r.r AND` + inReach
	endOfTime    = `{"t":1000}`
)

// earlySales and laterSales are the records before and after an edit. The group "a" gets rows from both.
func earlySales() []string {
	return []string{`{"t":1,"k":"a","v":10,"w":1}`, `{"t":2,"k":"b","v":20,"w":2}`, `{"t":3,"k":"b","v":5,"w":3}`}
}

func laterSales(more ...string) []string {
	return append([]string{`{"t":4,"k":"a","v":30,"w":4}`, `{"t":5,"k":"c","v":1,"w":5}`}, more...)
}

// waitingRows and their partners give the pairs 1 and 2, with a row from before the edit, and the later pair 3.
func waitingRows() []string {
	return []string{`{"t":1,"l":1,"k":"a","v":10,"w":1}`, `{"t":2,"r":2,"k":"b","v":200,"w":20}`}
}

func partners() []string {
	return []string{
		`{"t":3,"r":1,"k":"a","v":100,"w":10}`, `{"t":4,"l":2,"k":"b","v":20,"w":2}`,
		`{"t":5,"l":3,"r":3,"k":"c","v":3,"w":3}`, endOfTime,
	}
}

// TestKindsOfEdits has each kind of edit that the manual lists, except for those of sinks and schemas.
func TestKindsOfEdits(t *testing.T) {
	runEditCases(t, map[string]editCase{
		"filter": {
			members: totalsByKey + `,"filter":"v > «0|5»","aggregate":{"s":"sum(v)"}`,
			sql:     `SELECT k, sum(v) AS s FROM "in" WHERE v > «0|5» GROUP BY k`,
			before:  earlySales(), after: laterSales(), view: []string{`{"k":"a","s":40}`, `{"k":"b","s":25}`},
		},
		"select": {
			members: totalsByKey + `,"aggregate":{"s":"sum(v)"},"select":{"k":"k",«"s":"s"|"twice":"s * 2"»}`,
			sql:     `SELECT k, «sum(v) AS s|sum(v) * 2 AS twice» FROM "in" GROUP BY k`,
			before:  earlySales(), after: laterSales(),
			view: []string{`{"k":"a","twice":80}`, `{"k":"b","twice":50}`, `{"k":"c","twice":2}`},
		},
		"having of final rows": {
			members: windowsByKey + `,"aggregate":{"s":"sum(v)"}«|,"having":"s > 30"»,"select":{"k":"k","s":"s"}`,
			sql:     `SELECT k, sum(v) AS s` + tumbleByKey + `«| HAVING sum(v) > 30»`,
			before:  earlySales(), after: laterSales(endOfTime), results: []string{`{"k":"a","s":40}`},
		},
		"filter of a source": {
			members: `"source":{"topic":"in"«|,"filter":"v > 5"»},"group_by":["k"],"emit":"changes","aggregate":{"s":"sum(v)"}`,
			before:  earlySales(), after: laterSales(), view: []string{`{"k":"a","s":40}`, `{"k":"b","s":25}`},
		},
		"on_error": {
			members: totalsByKey + `,"aggregate":{"s":"sum(v)"}«|,"on_error":"stop"»`,
			sql:     `SELECT k, sum(v) AS s FROM "in" GROUP BY k`, options: `«|,"on_error":"stop"»`,
			before: earlySales(), after: laterSales(), view: []string{`{"k":"a","s":40}`, `{"k":"b","s":25}`, `{"k":"c","s":1}`},
		},
		"having of changes": {
			members: totalsByKey + `,"aggregate":{"s":"sum(v)"},"having":"s «> 20|< 20»"`,
			sql:     `SELECT k, sum(v) AS s FROM "in" GROUP BY k HAVING sum(v) «> 20|< 20»`,
			before:  earlySales(), view: []string{`{"k":"a","s":10}`},
		},
		"added having of changes": {
			members: totalsByKey + `,"aggregate":{"s":"sum(v)"}«|,"having":"s < 20"»`,
			sql:     `SELECT k, sum(v) AS s FROM "in" GROUP BY k«| HAVING sum(v) < 20»`,
			before:  earlySales(), after: laterSales(), view: []string{`{"k":"c","s":1}`},
		},
		"removed having of changes": {
			members: totalsByKey + `,"aggregate":{"s":"sum(v)"}«,"having":"s > 20"|»`,
			sql:     `SELECT k, sum(v) AS s FROM "in" GROUP BY k« HAVING sum(v) > 20|»`,
			before:  earlySales(), view: []string{`{"k":"a","s":10}`, `{"k":"b","s":25}`},
		},
		"renamed, reordered and removed aggregates, and a renamed key": {
			members: timedIn + `,"emit":"changes","group_by":[«"k"|{"key":"k"}»],` +
				`"aggregate":{«"n":"count()","s":"sum(v)","x":"sum(w)"|"ws":"sum(w)","s":"sum(v)"»}`,
			sql: `SELECT «k, count(*) AS n, sum(v) AS s, sum(w) AS x|k AS key, sum(w) AS ws, sum(v) AS s» ` +
				`FROM "in" GROUP BY k`,
			before: earlySales(), after: laterSales(),
			view: []string{`{"key":"a","ws":5,"s":40}`, `{"key":"b","ws":5,"s":25}`, `{"key":"c","ws":5,"s":1}`},
		},
		"added and altered aggregates of running groups": {
			members: totalsByKey + `,"aggregate":{"s":"sum(v)",«"x":"min(w)"|"y":"max(w)","n":"count()"»}`,
			sql:     `SELECT k, sum(v) AS s, «min(w) AS x|max(w) AS y, count(*) AS n» FROM "in" GROUP BY k`,
			before:  earlySales(), after: laterSales(),
			view: []string{`{"k":"a","s":40,"y":4,"n":1}`, `{"k":"b","s":25,"y":null,"n":0}`, `{"k":"c","s":1,"y":5,"n":1}`},
		},
		"filter before a window": {
			members: windowsByKey + `,"filter":"v > «0|5»","aggregate":{"s":"sum(v)"},"select":{"k":"k","s":"s"}`,
			sql:     `SELECT k, sum(v) AS s FROM tumble("in", t, '10ms') WHERE v > «0|5» GROUP BY k, window_start`,
			before:  earlySales(), after: laterSales(`{"t":6,"k":"d","v":6}`, `{"t":1000,"v":9}`),
			results: []string{`{"k":"a","s":null}`, `{"k":"b","s":null}`, `{"k":"d","s":6}`},
		},
		"added aggregate of a window": {
			members: windowsByKey + `,"aggregate":{"s":"sum(v)"«|,"n":"count()"»},"select":{"s":"s"«|,"n":"n"»}`,
			sql:     `SELECT sum(v) AS s«|, count(*) AS n»` + tumbleByKey,
			before:  earlySales(), after: laterSales(endOfTime),
			results: []string{`{"s":40,"n":null}`, `{"s":25,"n":null}`, `{"s":1,"n":1}`},
		},
		"another field of a stream join": {
			members: joinLR + `,"select":{"a":"left.v","b":"right.«v|w»"«|,"c":"left.w"»}`,
			sql:     `SELECT l.v AS a, r.«v|w» AS b«|, l.w AS c»` + fromLR,
			before:  waitingRows(), after: partners(),
			results: []string{`{"a":10,"b":10,"c":null}`, `{"a":20,"b":null,"c":2}`, `{"a":3,"b":3,"c":3}`},
		},
	})
}

// TestKindsOfEditsOfDelays: the record at 4 is late in spite of the longer delay, and that at 14 only without it.
func TestKindsOfEditsOfDelays(t *testing.T) {
	cases := map[string]editCase{}
	for name, option := range map[string][3]string{
		"max_out_of_orderness": {`«|,"max_out_of_orderness":20»`},
		"allowed_lateness":     {"", `«|,"allowed_lateness":20»`},
	} {
		cases[name] = editCase{
			members: `"source":{"topic":"in","event_time":"t"` + option[0] + `},"window":{"tumbling":10},` +
				`"aggregate":{"n":"count(k)"},"select":{"n":"n"}` + option[1],
			sql:   `SELECT count(k) AS n FROM tumble("in", t, '10ms') GROUP BY window_start`,
			table: option[0], options: option[1],
			before: recordsAt(1, 2, 12), after: append(recordsAt(4, 25, 14), endOfTime),
			results: []string{`{"n":2}`, `{"n":2}`, `{"n":1}`},
		}
	}
	runEditCases(t, cases)
}

// TestKindsOfReplacements has each kind of edit that changes the identity of a step.
func TestKindsOfReplacements(t *testing.T) {
	const means, count = "changes what the state means", `,"aggregate":{"n":"count(k)"},"select":{"n":"n"}`
	spaced := func() []string { return recordsAt(1, 4, 12) }
	runEditCases(t, map[string]editCase{
		"group key": {
			members: timedIn + `,"emit":"changes","group_by":[{"k":"«k|v > 5»"}],"aggregate":{"n":"count()"}`,
			sql:     `SELECT «k|v > 5» AS k, count(*) AS n FROM "in" GROUP BY 1`,
			before:  earlySales(), after: laterSales(), replaces: [2]string{"changes the keys", "changes the keys"},
			view: []string{`{"k":false,"n":2}`, `{"k":true,"n":3}`},
		},
		"window size": {
			members: timedIn + `,"window":{"tumbling":«100|20»}` + count,
			sql:     `SELECT count(k) AS n FROM tumble("in", t, '«100|20»ms') GROUP BY window_start`,
			before:  spaced(), after: append(recordsAt(25), endOfTime), replaces: [2]string{means, "changes the window"},
			results: []string{`{"n":3}`, `{"n":1}`},
		},
		"gap": {
			members: timedIn + `,"window":{"session":«100|10»}` + count,
			sql:     `SELECT count(k) AS n FROM session("in", t, '«100|10»ms') GROUP BY window_start, window_end`,
			before:  spaced(), after: append(recordsAt(25), endOfTime), replaces: [2]string{means, "changes the window"},
			results: []string{`{"n":3}`, `{"n":1}`},
		},
		"ttl": {
			members: timedIn + `,"group_by":["k"],"ttl":«100|10»` + count,
			before:  spaced(), after: append(recordsAt(25), endOfTime), replaces: [2]string{means},
			results: []string{`{"n":3}`, `{"n":1}`},
		},
		"emit": {
			members: timedIn + `,"window":{"tumbling":100}` + count + `«|,"emit":"changes"»`,
			sql:     `SELECT count(k) AS n FROM tumble("in", t, '100ms') GROUP BY window_start`,
			options: `«|,"emit":"changes"»`, before: spaced(), after: recordsAt(25),
			replaces: [2]string{"changes when rows", "changes when rows"}, view: []string{`{"n":4}`},
		},
		"join reach": {
			members: strings.Replace(joinLR, ":5", ":«5|1»", 1) + `,"select":{"v":"left.v"}`,
			sql:     `SELECT l.v` + strings.ReplaceAll(fromLR, "5", "«5|1»"),
			before:  waitingRows(), after: partners(), replaces: [2]string{means, "changes a join"},
			results: []string{`{"v":3}`},
		},
		"join type": {
			members: strings.Replace(joinLR, `"on"`, `"type":"«inner|left»","on"`, 1) +
				`,"filter":"left.l != nil","select":{"v":"left.v","w":"right.w"}`,
			sql:    `SELECT l.v, r.w` + strings.Replace(fromLR, " JOIN", "«| LEFT» JOIN", 1) + ` WHERE l.l IS NOT NULL`,
			before: waitingRows(), after: []string{endOfTime}, replaces: [2]string{means, "changes a join"},
			results: []string{`{"v":10,"w":null}`},
		},
		"computation over tables": {
			members: `"source":{"topic":"in","table":{"key":"k"}},"aggregate":{"s":"sum(v)"«|,"n":"count()"»}`,
			sql: `SELECT sum(v) AS s«|, count(*) AS n» FROM ` +
				`(SELECT DISTINCT ON (k) k, v FROM "in" ORDER BY k, t DESC) AS newest`,
			before: earlySales(), after: laterSales(), view: []string{`{"s":36,"n":3}`},
			replaces: [2]string{"changes a computation over tables", "changes a computation over tables"},
		},
	})
}

// TestKindsOfEditsWithSchemas: an edit names a field of a new version, and adds it to a sink in Avro.
func TestKindsOfEditsWithSchemas(t *testing.T) {
	t.Parallel()
	const first = `{"name":"k","type":"string"},{"name":"v","type":"int"}`
	for language, members := range map[string]string{
		"spec": wholeRows + `,"group_by":["k"],"emit":"changes","aggregate":{"s":"max(v)"«|,"tip":"max(tip)"»},` +
			`"select":{"s":"s"«|,"tip":"tip"»}`,
		"SQL": `"sql":"SELECT max(v) AS s«|, max(tip) AS tip» FROM \"in\" GROUP BY k"`,
	} {
		inVirtualTime(t, language, func(t *testing.T) {
			text := named("q", members+`,"max_disk_bytes":"1GiB","sink":{"topic":"out","format":"avro"}`)
			s := newPassScene(t, codecs.FormatAvro, avroRecordOf(first))
			s.create(version(text, 0))
			s.send(`{"k":"a","v":9}`)
			settle()
			s.register("in", avroRecordOf(first+`,{"name":"tip","type":"int","default":0}`))
			s.mustEdit(version(text, 1))
			settle()
			s.send(`{"k":"a","v":1,"tip":3}`)
			settle()
			querytest.WantRows(t, "the sink", s.sinkRows(), `{"s":9}`, `{"s":9,"tip":null}`, `{"s":9,"tip":3}`)
		})
	}
}

// TestRaisedMaxDelayReachesReaders: the watermark stands still for the longer delay, also in a query that reads the
// edited one and follows it with the clock.
func TestRaisedMaxDelayReachesReaders(t *testing.T) {
	t.Parallel()
	const window = `,"window":{"tumbling":"1s"},"aggregate":{"n":"count()"},"select":{"n":"n"}`
	for language, members := range map[string]string{
		"spec": `"source":{"topic":"in","event_time":"t","max_delay":"«1s|1m»"},"select":{"t":"t"}`,
		"SQL":  `"sql":"SELECT t FROM \"in\"","tables":{"in":{"columns":{"t":"bigint"},"event_time":"t","max_delay":"«1s|1m»"}}`,
	} {
		inVirtualTime(t, language, func(t *testing.T) {
			b := querytest.Bus(t, nil)
			m := startManager(t, b, "one")
			defer m.stop()
			send := func(eventMs int64) {
				b.SetTime(time.Now().UnixMilli())
				querytest.Append(t, b, 0, recordsAt(eventMs)...)
			}
			pass := func(seconds int) {
				for range seconds {
					time.Sleep(time.Second)
					b.SetTime(time.Now().UnixMilli())
				}
			}
			m.create(named("q", version(members, 0)))
			m.create(named("r", `"source":{"query":"q"}`+window))
			send(time.Now().UnixMilli())
			pass(10)
			m.mustEdit(named("q", version(members, 1)))
			at := time.Now().UnixMilli()
			send(at)
			pass(30)
			send(at)
			pass(60)
			querytest.WantRows(t, "the reader", m.rowsOf("r"), `{"n":1}`, `{"n":2}`)
		})
	}
}
