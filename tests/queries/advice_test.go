package queries

import (
	"encoding/json"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"leat/internal/loss"
	"leat/internal/testenv"
	"leat/log"
	"leat/queries/querytest"
	"leat/queries/querytest/fetchtest"
	"leat/queries/source/store"
)

// The tests in this file make a mistake, take the remedy from the message, and check the rows that follow from it.

// diagnostics returns the error or the warnings for a spec. It checks that a preview has the same warnings.
func (m *managed) diagnostics(text string) string {
	m.t.Helper()
	warnings, err := m.Changes.Validate(m.t.Context(), []byte(text))
	if err != nil {
		return err.Error()
	}
	if len(warnings) > 0 {
		if p, err := m.Previews.Preview(m.t.Context(), []byte(text), 10, 10); err != nil || !slices.Equal(p.Mistakes, warnings) {
			m.t.Errorf("%s has the warnings %q, and its preview %q, %v", text, warnings, p.Mistakes, err)
		}
	}
	return strings.Join(warnings, "\n")
}

// remedyIn returns the submatches of a regular expression in a message.
func remedyIn(t *testing.T, message, pattern string) []string {
	t.Helper()
	found := regexp.MustCompile(pattern).FindStringSubmatch(message)
	if found == nil {
		t.Fatalf("the message %q lacks %s", message, pattern)
	}
	return found[1:]
}

// wantRowsWithoutWarnings creates the query q, and checks its rows and that it has no warnings.
func (m *managed) wantRowsWithoutWarnings(members string, want ...string) {
	m.t.Helper()
	text := named("q", members)
	if diagnostics := m.diagnostics(text); diagnostics != "" {
		m.t.Errorf("%s gets %q", members, diagnostics)
	}
	m.create(text)
	got := m.rowsOf("q")
	if q, _ := m.catalogue.Find("q"); q.Parsed.Changes {
		got = m.tableOf("q")
	}
	if warnings := m.status("q").Warnings; !slices.Equal(got, want) || len(warnings) > 0 {
		m.t.Errorf("%s has the rows %s and the warnings %q, want %s", members, got, warnings, want)
	}
	m.must(m.Changes.Delete)
}

// fill creates a topic with some records.
func (m *managed) fill(topic string, records ...string) {
	m.t.Helper()
	err := m.bus.CreateTopic(topic, 1)
	for _, r := range records {
		if err == nil {
			err = m.bus.Append(topic, 0, []byte(r))
		}
	}
	if err != nil {
		m.t.Fatal(err)
	}
}

func TestAdviceForFormulasInAggregates(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		m := startManager(t, querytest.Bus(t, []string{`{"x":1,"y":4,"z":null}`, `{"x":2,"y":6}`}), "one")
		defer m.stop()
		const groups = `"source":{"topic":"in","until":"end"},"window":{"tumbling":"1d"},"aggregate":`
		for formula, want := range map[string]string{
			"round(avg(x), 2)": "1.5", "ROUND(AVG(x))": "2", "sum(y) / count(*)": "5", "-sum(x)": "-3", "sum(z) ?? 0": "0",
			"coalesce(sum(z), 7)": "7", "max(avg(x), 2)": "2", "count() > 1 ? max(y) - min(y) : 0": "2",
			"len(collect(x))": "2", "sum(x * y) / sum(x + 1) + sum(x * y)": "19.2", "int(percentile(y, 100))": "6",
		} {
			parts := remedyIn(t, m.diagnostics(named("q", groups+`{"v":"`+formula+`"}`)), `write (.*) in "aggregate", and (.*) in "select"`)
			m.wantRowsWithoutWarnings(groups+parts[0]+`,"select":{"v":`+parts[1]+`}`, `{"v":`+want+`}`)
		}
		for _, aggregate := range []string{`{"v":"round(x)"}`, `[{"fn":"round","field":"x"}]`} {
			remedyIn(t, m.diagnostics(named("q", groups+aggregate)), `round\(\) is a function .* "select"`)
		}
		m.wantRowsWithoutWarnings(groups+`{"v":"(sum(round(x)))","w":"max(min(x, y))"},"select":{"v":"v + w"}`, `{"v":5}`)
	})
}

func TestAdviceForTimesInText(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		m := startManager(t, querytest.Bus(t, []string{`{"a":"1970-01-01T00:00:01Z","b":"1970-01-01T00:01:31Z",` +
			`"local":"1970-01-01 00:00:03","price":"2.50"}`}), "one")
		defer m.stop()
		const in = `{"topic":"in","until":"end"}`
		selects := func(e string) string { return `"source":` + in + `,"select":{"v":"` + e + `"}` }
		groups := func(aggregates, e string) string {
			return selects(e) + `,"window":{"tumbling":"1d"},"aggregate":{` + aggregates + `}`
		}
		// The operands in <> are those that the remedy converts.
		for members, want := range map[string]string{
			selects("<b> - <a>"): "90000", selects("<b> / <a>"): "91", selects("<b> % 1000"): "0", selects("-<a>"): "-1000",
			selects("abs(<a>)"): "1000", selects("int(<a>)"): "1000", selects("float(<a>)"): "1000",
			selects("decimal(<a>)"): "1000", selects("sum([<a>, <b>])"): "92000", selects("<local> - <a>"): "2000",
			selects("<price> * <price>"): "6.2500", groups(`"v":"avg(<b> - <a>)"`, "v"): "90000",
			groups(`"v":"avg(<a>)"`, "v"): "1000", groups(`"v":"sum(<price>)"`, "v"): "2.50",
			groups(`"x":"max(b)","y":"min(a)"`, "<x> - <y>"):                                                        "90000",
			`"with":{"w":{"source":` + in + `,"select":{"x":"rfc3339(b)"}}},` + fromW + `,"select":{"v":"<x> - 1"}`: "90999",
			`"join":{"on":[["a","a"]],"window":{"within":"1s"},"left":` + in + `,"right":` + in + `},` +
				`"select":{"v":"<left.b> - <right.a>"}`: "90000",
		} {
			text := named("q", strings.NewReplacer("<", "", ">", "").Replace(members))
			message := m.diagnostics(text)
			if message == "" {
				m.create(text)
				settle()
				if message = m.status("q").Error; message == "" { // otherwise a group has failed
					message = m.firstFailure()
				}
				m.must(m.Changes.Delete)
			}
			members = strings.NewReplacer("<", remedyIn(t, message, `; (\w+\()x\) converts`)[0], ">", ")").Replace(members)
			if strings.Contains(message, `"time_zone"`) {
				members = strings.Replace(members, `"until"`, `"time_zone":"UTC","until"`, 1)
			}
			m.wantRowsWithoutWarnings(members, `{"v":`+want+`}`)
		}
		instead := remedyIn(t, m.diagnostics(named("q", selects("date(b) - 1"))), `; (.*) is the day`)[0]
		m.wantRowsWithoutWarnings(selects(strings.ReplaceAll(instead, `"`, "'")+" - 1"), `{"v":-1}`)
	})
}

func TestAdviceForChangesWithoutTable(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := newSourceScene(t, idKey, idColumn, store.Column{Name: "v", Type: store.Int})
		s.commit(`1={"id":1,"v":1}`, `2={"id":2,"v":2}`, `1={"id":1,"v":9}`, `1={"id":1,"v":3}`)
		s.fill("events", `{"id":1}`)
		var changes log.Block
		changes.Add([]byte("1"), []byte(`{"op":"c","after":{"id":1}}`))
		changes.Add([]byte("1"), []byte(`{"op":"u","after":{"id":1}}`))
		s.fill("changes")
		s.check(s.bus.AppendBlock("changes", 0, changes))
		// The remedy replaces the @, and the text in <> is removed with it.
		const (
			table   = `{"topic":"shop.t","until":"end"@}`
			events  = `{"topic":"events","until":"end"}`
			count   = `,"aggregate":{"n":"count()"}`
			limited = count + `,"max_disk_bytes":"1GB","emit":"changes"`
			within  = `<,"window":{"within":"1s"}>`
			on      = `"join":{"on":[["id","id"]],"left":`
		)
		for members, want := range map[string]string{
			`"source":` + table + count: "2", `"source":` + table + limited: "2",
			`"source":` + table + count + `<,"window":{"tumbling":"1h"}>`:                "2",
			`"source":` + table + count + `<,"ttl":"1h">`:                                "2",
			`"source":` + table + `,"select":{"n":"v"},"top":{"by":"-n","n":1}`:          "3",
			`"source":[` + table + `,` + table + `]` + count:                             "4",
			`"with":{"w":{"source":` + table + `,"filter":"v != 0"}},` + fromW + limited: "2",
			on + table + `,"right":` + table + `}` + count:                               "2",
			on + table + `,"right":` + table + within + `}` + limited:                    "2",
			on + events + `,"right":` + table + within + `},"select":{"n":"right.v"}`:    "3",
			`"source":{"topic":"changes","envelope":"debezium"@}` + count:                "1",
			`"source":{"topic":"changes","envelope":"debezium"@}` + limited:              "1",
		} {
			message := s.diagnostics(named("q", strings.NewReplacer("@", "", "<", "", ">", "").Replace(members)))
			remedy := remedyIn(t, message, `present rows .*? ("table": (?:true|\{.*?\}))`)[0]
			members = regexp.MustCompile("<.*?>").ReplaceAllString(strings.ReplaceAll(members, "@", ","+remedy), "")
			s.wantRowsWithoutWarnings(members, `{"n":`+want+`}`)
		}
		stream := strings.Replace(table, "@", "", 1)
		s.wantRowsWithoutWarnings(`"source":`+strings.Replace(table, "@", `,"table":false`, 1)+limited, `{"n":4}`)
		s.wantRowsWithoutWarnings(`"source":`+stream+`,"filter":"header('op') != 'copy' or true"`+limited, `{"n":4}`)
		s.wantRowsWithoutWarnings(`"source":`+stream+`,"distinct":{"by":["id"],"within":"1d"}`+limited, `{"n":2}`)
		s.wantRowsWithoutWarnings(`"source":`+stream+`,"filter":"v > 3"`, `{"id":1,"v":9}`)
		s.wantRowsWithoutWarnings(`"source":{"topic":"changes","envelope":"debezium"},"filter":"operation() == 'u'"`+limited, `{"n":1}`)
	})
}

func TestAdviceForTablesAtOtherTimes(t *testing.T) {
	t.Parallel()
	const (
		day    = 86_400_000
		copied = 20_000 * day
		clicks = `{"topic":"clicks","event_time":"at","until":"end"}`
		on     = `"join":{"on":[["id","id"]],"left":`
		v      = `},"select":{"v":"right.v"}`
	)
	// @ marks the fields of "table" that the remedy replaces.
	table := func(topic string) string { return `,"right":{"topic":"` + topic + `","until":"end",@}` }
	for _, c := range []struct {
		members, ttl string
		days         []int64 // of the clicks, from the copy on
	}{
		{on + clicks + table("shop.t") + v, "365d", []int64{-2, -1}},
		{on + clicks + table("shop.t") + v, "365d", []int64{-1, 1}},
		{on + clicks + table("shop.t") + `,"type":"left"` + v, "365d", []int64{-2, -1}},
		{on + clicks + table("plain") + v, "365d", []int64{-2, -1}},
		{on + `{"topic":"clicks","event_time":"at + 1","until":"end"}` + table("shop.t") + v, "365d", []int64{-2, -1}},
		{on + `[` + clicks + `]` + table("shop.t") + v, "365d", []int64{-2, -1}},
		{on + `{"query":"earlier"}` + table("shop.t") + v, "365d", []int64{-2, -1}},
		{`"with":{"w":{"source":` + clicks + `}},` + on + `{"query":"w"}` + table("shop.t") + v, "365d", []int64{-2, -1}},
		{`"join":[{"on":[["at","at"]],"window":{"within":"1s"},"left":` + clicks + `,"right":` + clicks + `},` +
			`{"as":"p","on":[["left.id","id"]]` + table("shop.t") + `}],"select":{"v":"p.v"}`, "365d", []int64{-2, -1}},
		{on + clicks + table("shop.t") + v, "1d", []int64{2, 3}},
		{on + clicks + table("shop.t") + v, "2d", []int64{1, 3}},
		{on + clicks + table("plain") + v, "1d", []int64{2, 3}},
	} {
		synctest.Test(t, func(t *testing.T) {
			s := newSourceScene(t, idKey, idColumn, store.Column{Name: "v", Type: store.Int})
			s.bus.SetTime(copied)
			s.writer.Tables()[0].Put(log.Headers(nil).Append([]byte("op"), []byte(store.OpCopy)), []byte("1"), []byte(`{"id":1,"v":6}`))
			s.commit(`1={"id":1,"v":7}`, `2={"id":2,"v":0}`, `2=`)
			s.fill("plain", `{"id":1,"v":7}`)
			click := func(days int64) string { return fmt.Sprintf(`{"id":1,"at":%d}`, copied+days*day) }
			s.fill("clicks", click(c.days[0]), click(c.days[1]))
			s.fill("later", click(1))
			s.create(named("earlier", `"source":`+clicks))

			with := func(members string) string { return strings.Replace(c.members, "@", members, 1) }
			text := named("q", with(`"table":{"ttl":"`+c.ttl+`"}`))
			warning := s.diagnostics(text)
			parts := remedyIn(t, warning, `(?:("event_time": ".*?") and )?("table": (?:true|\{.*?\}))`)
			_, _, _, err := s.Changes.Create(loss.WithConsent(t.Context(), true), []byte(text))
			s.check(err)
			s.wantWarnings("q", warning)
			if w := s.Status.WhyNoRows(t.Context(), "q"); len(s.rowsOf("q")) == 0 && !strings.Contains(w.Advice, parts[1]) {
				t.Errorf("%s: a reader is told %+v", text, w)
			}
			s.must(s.Changes.Delete)
			s.wantRowsWithoutWarnings(with(strings.Trim(parts[0]+","+parts[1], ",")), `{"v":7}`, `{"v":7}`)
			s.wantRowsWithoutWarnings(strings.Replace(on+clicks, "clicks", "later", 1)+
				strings.Replace(table("shop.t"), "@", `"table":{"ttl":"2d"}`, 1)+v, `{"v":7}`)
		})
	}
}

func TestAdviceForPlainRowsInAnEnvelope(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	const change = `{"op":"c","after":{"id":2}}`
	for record, plain := range map[string]bool{
		`{"id":1,"status":"open"}`: true, `{"id":1,"status":3}`: true, `{"id":1,"ts_ms":5}`: true, `{"id":1,"op":"add"}`: true,
		`{"id":1,"job":"a","status":"END"}`: true, `{"id":1,"payload":{"status":"open"}}`: true,

		`{"ts_ms":5}`: false, `{"schema":{"type":"struct"},"payload":{"ts_ms":5}}`: false,
		`{"status":"BEGIN","id":"5","ts_ms":1}`: false, `{"status":"END","id":"5","event_count":1,"data_collections":[]}`: false,
		`{"op":"m","message":{}}`: false, `{"source":{},"ts_ms":5,"ddl":"create table"}`: false,
	} {
		synctest.Test(t, func(t *testing.T) {
			m := startManager(t, querytest.Bus(t, nil), "one")
			defer m.stop()
			const envelope, table = `,"envelope":"debezium"`, `{"topic":"in","table":{"key":"id"}`
			specs := []string{
				`"source":` + table + envelope + `}`, `"source":{"topic":"in"` + envelope + `}`,
				`"join":{"type":"semi","on":[["id","id"]],"left":` + table + `},"right":` + table + envelope + `}}`,
			}
			for i, members := range specs {
				if plain || i < 2 {
					m.create(named(fmt.Sprint("q", i), members))
				}
			}
			querytest.Append(t, m.bus, 0, record)
			if !plain {
				querytest.Append(t, m.bus, 0, change)
				m.wantRowsWithoutWarnings(specs[0], `{"id":2}`)
				m.wantRowsWithoutWarnings(specs[1], `{"id":2}`)
				return
			}
			for i, members := range specs {
				settle()
				letters, err := fetchtest.DeadLetters(m.Logs, fmt.Sprint("q", i), 0, 10)
				if err != nil || len(letters.Rows) != 1 {
					t.Fatalf("%s, %s: the dead letters are %s, %v", record, members, letters.Rows, err)
				}
				remedyIn(t, string(letters.Rows[0]), `for plain rows remove \\"envelope`)
				m.wantRowsWithoutWarnings(strings.Replace(members, envelope, "", 1), record)
			}
		})
	}
}

// TestNoNeedlessWarnings: the records of a topic cause no warnings about comparisons of typed times, or about fields
// that steps add.
func TestNoNeedlessWarnings(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := newSourceScene(t, idKey, idColumn, store.Column{Name: "at", Type: store.Timestamp},
			store.Column{Name: "day", Type: store.Date}, store.Column{Name: "note", Type: store.Text},
			store.Column{Name: "ms", Type: store.Int})
		s.commit(`1={"id":1,"at":"2026-03-05T10:00:00.000000Z","day":"2026-03-05","note":"2026-03-05T10:00:00.000000Z",` +
			`"ms":1772704800000}`)
		const side, count = `{"topic":"shop.t","table":true}`, `,"aggregate":{"n":"count()"}`
		for _, filter := range []string{
			"@at > '2026-03-05 09:00'", "'2026-03-05 11:00+01:00' == @at", "@day == '2026-03-05T00:00'", "@at > 1772700000000",
			"@at in [1772704800000, 5]", "@day in ['2026-03-05', '2026-03-06']", "@at == @ms",
		} {
			plain, joined := strings.ReplaceAll(filter, "@", ""), strings.ReplaceAll(filter, "@", "right.")
			s.wantRowsWithoutWarnings(followed+`,"filter":"`+plain+`"`+count, `{"n":1}`)
			s.wantRowsWithoutWarnings(`"source":{"topic":"shop.t","table":true,"filter":"`+plain+`"}`+count, `{"n":1}`)
			s.wantRowsWithoutWarnings(`"join":{"on":[["id","id"]],"left":`+side+`,"right":`+side+`,"filter":"`+joined+`"}`+count, `{"n":1}`)
		}
		remedyIn(t, s.diagnostics(named("q", followed+`,"filter":"note > '2026-03-05 09:00'"`)), "compares texts")

		s.fill("in", `{"k":"a","list":["b"]}`, `{"k":"a","list":["a"]}`)
		const in = `"source":{"topic":"in","until":"end"},"select":{"k":"k"},`
		s.wantRowsWithoutWarnings(in+`"unnest":{"path":"list","as":"e"},"filter":"k == e"`, `{"k":"a"}`)
		s.wantRowsWithoutWarnings(in+`"lag":{"by":["k"],"values":{"previous":"k"},"within":"1d"},"filter":"k == previous"`, `{"k":"a"}`)
		remedyIn(t, s.diagnostics(named("q", in+`"filter":"k == a"`)), "for a text, write 'a'")
	})
}

// TestOnlyTheCauseIsReported: an unknown stage may be a stream or a table, so its readers get no follow-up errors that
// depend on which it is.
func TestOnlyTheCauseIsReported(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		m := startManager(t, querytest.Bus(t, []string{`{"id":1}`}), "one")
		defer m.stop()
		const table = `{"topic":"in","table":{"key":"id"}}`
		join := func(left, right string) string {
			return `"join":{"on":[["id","id"]],"left":` + left + `,"right":` + right + `},"select":{"id":"left.id"}`
		}
		wantOnly := func(text, cause string) {
			t.Helper()
			_, _, problems := m.Changes.CompileSpec(t.Context(), []byte(text))
			if len(problems) != 1 || !strings.Contains(problems[0].Message, cause) {
				t.Errorf("%.300s has the problems\n%.1000swant only %q", text, problems, cause)
			}
		}
		for _, reader := range []string{
			join("@", table), join(table, "@"), join("[@,"+table+"]", table), `"source":[` + table + `,@]`,
			`"source":@,"aggregate":{"n":"count()"},"emit":"changes"`, `"source":@,"top":{"by":"id","n":1,"per":["id"]}`,
			`"join":{"left":` + table + `,"right":@}`,
		} {
			for _, read := range []string{`{"query":"firsst"}`, `{"query":"second"}`} {
				with := func(name string) string {
					return `"with":{"first":{"source":` + table + `},"second":{"source":{"query":"` + name + `"}}},`
				}
				text := with("firsst") + strings.Replace(reader, "@", read, 1)
				if strings.Contains(read, "firsst") {
					text = with("first") + strings.Replace(reader, "@", read, 1)
				}
				wantOnly(named("q", text), `did you mean "first"`)
			}
		}

		chain := func(first string, stages int) string {
			with := `"with":{"s0":{"source":` + first + `}`
			for i := 1; i < stages; i++ {
				with += fmt.Sprintf(`,"s%d":{%s}`, i, join(fmt.Sprintf(`{"query":"s%d"}`, i-1), table))
			}
			return with + fmt.Sprintf(`},"source":{"query":"s%d"}`, stages-1)
		}
		wantOnly(named("q", chain(table, 66)), "more than 64: move some of them to a separate query")
		m.create(named("w", chain(table, 3)))
		m.wantRowsWithoutWarnings(chain(`{"query":"w"}`, 64), `{"id":1}`)
	})
}

func TestAdviceForSQL(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		m := startManager(t, querytest.Bus(t, nil), "one")
		defer m.stop()
		m.fill("orders", `{"customer":"ada","amount":20}`, `{"customer":"ada","amount":5}`)
		const statement = `"select count(*) from orders"`
		var example string
		for _, text := range []string{
			"select count(*) as n from orders", "-- totals\n/* all */ SELECT\n*\nFROM orders;", "(select 1) union (select 2)",
			"with big as (select 1) select * from big", "CREATE MATERIALIZED VIEW v AS SELECT 1", "show tables", statement,
			`{"sql":` + statement + `}`, named("q", `"query":`+statement), named("q", `"source":`+statement),
			named("q", `"source":{"query":`+statement+`}`), named("q", `"with":{"w":`+statement+`},`+fromW),
		} {
			example = remedyIn(t, m.diagnostics(text), `SQL once, .*? like (\{.*)`)[0]
		}
		if !json.Valid([]byte(example)) {
			t.Fatalf("the example is %s", example)
		}
		preview, err := m.Previews.Preview(t.Context(), []byte(example), 10, 10)
		if err != nil {
			t.Fatal(err)
		}
		querytest.WantRows(t, "the example", preview.Rows, `{"customer":"ada","total":25}`)
		for _, text := range []string{"selection", "name: q", `{"name":`, "without"} {
			if diagnostics := m.diagnostics(text); strings.Contains(diagnostics, "SQL") {
				t.Errorf("%s gets %s", text, diagnostics)
			}
		}
	})
}
