package queries

import (
	"bytes"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"leat/codecs/formats"
	"leat/codecs/formatstest"
	"leat/internal/fault"
	"leat/internal/loss"
	"leat/log/bus"
	"leat/queries/manage"
	"leat/queries/querytest"
	"leat/queries/results/view"
	"leat/queries/source/store"
	"leat/queries/stored/catalogue"
)

// remedy is a correction that a refusal names: to replaces from in the spec, and the query then has the rows.
type remedy struct{ named, from, to, rows string }

// wantRefusal checks that a spec is refused in each way to run it, and follows the remedies.
func (s *sourceScene) wantRefusal(members string, remedies ...remedy) {
	s.t.Helper()
	ctx, text := s.t.Context(), named("q", members)
	_, _, _, created := s.Changes.Create(ctx, []byte(text))
	_, previewed := s.Previews.Preview(ctx, []byte(text), 10, 10)
	_, _, run := s.Previews.CompileRun(ctx, []byte(text))
	for _, r := range remedies {
		for _, err := range []error{created, previewed, run} {
			s.wantError(err, r.named)
		}
		if got := s.previewed(strings.Replace(members, r.from, r.to, 1)); got != r.rows {
			s.t.Errorf("%s with %s has the rows %s, want %s", members, r.to, got, r.rows)
		}
	}
}

// previewed returns the rows of a spec, separated by spaces, or its error.
func (s *sourceScene) previewed(members string) string {
	p, err := s.Previews.Preview(s.t.Context(), []byte(named("q", members)), 100, 100)
	if err != nil {
		return err.Error()
	}
	var rows [][]byte
	for _, row := range p.Rows {
		rows = append(rows, row)
	}
	return string(bytes.Join(rows, []byte(" ")))
}

// withRecords runs a test with a manager and the topic "in". schema is that of Protobuf, or "".
func withRecords(t *testing.T, schema string, records []string, test func(*sourceScene)) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		registry := formatstest.New()
		for version := range strings.SplitSeq(schema, "\n") {
			if version != "" {
				registry.Put("in-value", "PROTOBUF", `syntax = "proto3";`+version)
			}
		}
		b := querytest.Bus(t, records)
		s := &sourceScene{managed: startManager(t, b, "one", func(c *manage.ManagerConfig) { c.Formats = formats.New(registry) })}
		defer func() { s.stop() }()
		test(s)
	})
}

const (
	totalOfIn = `"source":{"topic":"in"},"aggregate":`
	selfJoin  = `"join":{"type":"semi","left":{"topic":"in"},"right":{"topic":"in"},"window":{"within":"1d"},"on":`
	thenCount = `},"aggregate":{"n":"count()"}`
)

func TestSpecsThatCannotBeMeant(t *testing.T) {
	records := []string{
		`{"ms":1,"text":"1","at":1767603600,"a-b":5,"a":3,"b":1,"t":"2026-01-05T09:00:00Z","log":"31/Jan/2026:09:00:00 +0000"}`,
		`{"ms":100,"text":"100","at":1767607200,"t":"2026-01-05T11:00:00+02:00","log":"01/Feb/2026:09:00:00 +0000"}`,
	}
	withRecords(t, "", records, func(s *sourceScene) {
		s.wantRefusal(`"source":{"topic":"in","event_time":"at"},"window":{"tumbling":"1h"},"aggregate":{"n":"count()"},"select":{"n":"n"}`,
			remedy{`"event_time_unit": "s"`, `"at"`, `"at","event_time_unit":"s"`, `{"n":1} {"n":1}`},
			remedy{`"event_time_unit": "ms"`, `"at"`, `"at","event_time_unit":"ms"`, `{"n":2}`})
		s.wantRefusal(`"sql":"SELECT count(*) AS n FROM tumble(\"in\", at, '1 hour') GROUP BY window_start",`+
			`"tables":{"in":{"event_time":"at"}}`,
			remedy{`event_time_unit`, `"at"}`, `"at","event_time_unit":"s"}`, `{"n":1} {"n":1}`})
		s.wantRefusal(totalOfIn+`{"y":"max(year(at))"}`,
			remedy{"int(at) * 1000", "(at)", "(int(at) * 1000)", `{"y":2026}`},
			remedy{"write int(at)", "(at)", "(int(at))", `{"y":1970}`})
		s.wantRefusal(totalOfIn+`{"p":"percentile(ms, 0.95)"}`,
			remedy{"write 95 ", "0.95", "95", `{"p":100}`}, remedy{`"0.95%"`, "0.95", `\"0.95%\"`, `{"p":1}`})
		s.wantRefusal(totalOfIn+`[{"fn":"approx_percentile","field":"ms","p":0.5,"as":"p"}]`,
			remedy{`"0.5%"`, "0.5", `"0.5%"`, `{"p":1}`})
		s.wantRefusal(totalOfIn+`{"n":"count(ms > 90)"}`,
			remedy{"count(ms > 90 ? 1 : nil)", "90", "90 ? 1 : nil", `{"n":1}`}, remedy{"count()", "ms > 90", "", `{"n":2}`})
		s.wantRefusal(totalOfIn+`{"n":"count(ms > 90 and has(text))"}`, remedy{"? 1 : nil", "text)", "text) ? 1 : nil", `{"n":1}`})
		s.wantRefusal(selfJoin+`[["ms","text"]]`+thenCount, remedy{"string(ms)", `"ms"`, `"string(ms)"`, `{"n":2}`})
		s.wantRefusal(selfJoin+`[["int(ms)","lower(text)"]]`+thenCount,
			remedy{"string(int(ms))", "int(ms)", "string(int(ms))", `{"n":2}`})
		s.wantRefusal(`"filter":"text == 100",`+totalOfIn+`{"n":"count()"}`, remedy{"float(text)", "text", "float(text)", `{"n":1}`})
		s.wantRefusal(`"filter":"ms in ['1', '2']",`+totalOfIn+`{"n":"count()"}`, remedy{"string(ms)", "ms in", "string(ms) in", `{"n":1}`})
		s.wantRefusal(totalOfIn+`{"x":"sum(a-b)"}`,
			remedy{`["a-b"]`, "a-b", `[\"a-b\"]`, `{"x":5}`}, remedy{"spaces", "a-b", "a - b", `{"x":2}`})
		s.wantRefusal(selfJoin+`[["t","t"]]`+thenCount,
			remedy{"epoch_ms(t)", `"t","t"`, `"epoch_ms(t)","epoch_ms(t)"`, `{"n":2}`})
		s.wantRefusal(`"source":{"topic":"in"},"group_by":[{"k":"t"}],"aggregate":{"n":"count()"},"select":{"n":"n"},"ttl":"1d"`,
			remedy{"epoch_ms(t)", `:"t"`, `:"epoch_ms(t)"`, `{"n":2}`}, remedy{"string(t)", `:"t"`, `:"string(t)"`, `{"n":1} {"n":1}`})
		s.wantRefusal(totalOfIn+`{"ms":"max_by(ms, log)"}`,
			remedy{"epoch_ms(log)", "log", "epoch_ms(log)", `{"ms":100}`}, remedy{"string(log)", "log", "string(log)", `{"ms":1}`})

		for members, want := range map[string]string{
			totalOfIn + `{"p":"percentile(ms, 1)","n":"count(nullif(ms > 90, false))","m":"count(ms > 90 or nil)"}`: `{"p":1,"n":1,"m":1}`,
			`"source":{"topic":"in","event_time":"at"},"select":{"ms":"ms"}`:                                        `{"ms":1} {"ms":100}`,
			`"filter":"text == 100 or text == '100'",` + totalOfIn + `{"n":"count()"}`:                              `{"n":1}`,
		} {
			if got := s.previewed(members); got != want {
				s.t.Errorf("%s has the rows %s, want %s", members, got, want)
			}
		}
	})
}

func TestComparisonsThatCannotBeMeant(t *testing.T) {
	records := []string{
		`{"ts":1796083200,"ms":1796083200000,"zip":"10115","paid":true,"said":"true","bit":1,"at":"2026-01-01T10:00:00Z"}`,
		`{"ts":1796083201,"ms":1796083201000,"zip":"01234","paid":false,"said":"no","bit":0,"at":"2026-01-01T10:00:00.000Z"}`,
	}
	withRecords(t, "", records, func(s *sourceScene) {
		const count, none, one, two = totalOfIn + `{"n":"count()"}`, "", `{"n":1}`, `{"n":2}`
		filter := func(condition string) string { return `"filter":"` + condition + `",` + count }
		toMs, asMs := remedy{"int(ts) * 1000", "ts >", "int(ts) * 1000 >", two}, remedy{"write int(ts)", "ts >", "int(ts) >", none}
		s.wantRefusal(filter("ts > now() - duration('365d')"), toMs)
		s.wantRefusal(`"source":{"topic":"in","filter":"ts > now() - duration('365d')"},"aggregate":{"n":"count()"}`, toMs)
		s.wantRefusal(filter("ts > epoch_ms('2026-01-01T00:00:00Z')"), toMs, asMs)
		s.wantRefusal(filter("ts > epoch_ms('2026-01-01T00:00:00Z') - duration('1d')"), toMs, asMs)
		s.wantRefusal(filter("ts > epoch_ms(at)"), toMs, asMs)
		s.wantRefusal(filter("ts > date_trunc('day', at)"), toMs, asMs)
		s.wantRefusal(filter("zip != 10115"), remedy{"in quotes", "10115", "'10115'", one}, remedy{"float(zip)", "zip", "float(zip)", one})
		s.wantRefusal(filter("paid != 'true'"), remedy{"without quotes", "'true'", "true", one},
			remedy{"string(paid)", "paid", "string(paid)", one})
		s.wantRefusal(filter("said != true"), remedy{"string(said)", "said != true", "string(said) != 'true'", one})
		s.wantRefusal(filter("bit != true"), remedy{"string(bit)", "bit != true", "string(bit) != '1'", one})
		s.wantRefusal(totalOfIn+`{"n":"count_distinct(at)"}`,
			remedy{"epoch_ms(at)", "(at)", "(epoch_ms(at))", one}, remedy{"string(at)", "(at)", "(string(at))", two})
		for condition, want := range map[string]string{
			"ms > now() - duration('365d')":                two,
			"ms > epoch_ms('2026-01-01T00:00:00Z')":        two,
			"ts > epoch_ms('2026-01-01T00:00:00Z') / 1000": two,
			"ts < 1767225600000":                           two,
			"ts > epoch_ms(at) - epoch_ms(at)":             two,
			"paid == 'true' or paid == true":               one,
		} {
			if got := s.previewed(filter(condition)); got != want {
				s.t.Errorf("%s has the rows %s, want %s", condition, got, want)
			}
		}
	})
}

func TestEnvelopeThatIsNotNamed(t *testing.T) {
	withRecords(t, "", []string{`{"op":"c","before":null,"after":{"id":7}}`}, func(s *sourceScene) {
		const ids = `"source":{"topic":"in"},"filter":"id > 0","select":{"id":"id"}`
		s.wantRefusal(ids, remedy{`add "envelope": "debezium"`, `"in"`, `"in","envelope":"debezium"`, `{"id":7}`})
		s.wantRefusal(`"sql":"SELECT id FROM \"in\"","tables":{"in":{"columns":{"id":"int"}}}`,
			remedy{`"envelope": "debezium"`, `"int"}`, `"int"},"key":["id"],"envelope":"debezium"`, `{"id":7}`})
		s.produce("in", `{"other":1}`)
		if got := s.previewed(ids); got != "" {
			s.t.Errorf("over a topic that also has plain records, the rows are %s", got)
		}
	})
}

func TestFirstKeysThatAreNeverEqualStopAQuery(t *testing.T) {
	withRecords(t, "", []string{`{"id":7}`}, func(s *sourceScene) {
		const members = `"join":{"left":{"topic":"in","table":{"key":"id"}},"right":{"topic":"names","table":{"key":"id"}},` +
			`"on":[["id","id"]]},"select":{"id":"left.id"}`
		s.fill("names")
		s.create(named("q", members))
		s.wantRunning("q", 0)
		s.produce("names", `{"id":"7"}`)
		s.wantFailure("q", "never equal", "write string(id) on the left")
		_, _, _, err := s.Changes.Replace(s.t.Context(), []byte(named("q", strings.Replace(members, `[["id"`, `[["string(id)"`, 1))))
		s.check(err)
		s.wantTable("q", `{"id":7}`)
	})
}

func TestViewFiltersThatCannotBeMeant(t *testing.T) {
	const schema = `message M { bytes b = 1; double f = 2; }`
	withRecords(t, schema, []string{"\x00\x00\x00\x00\x01\x00\x0a\x01a"}, func(s *sourceScene) {
		s.create(named("q", `"source":{"topic":"in"},"group_by":["b","f"],"window":{"tumbling":"1d"},"emit":"changes",`+
			`"aggregate":{"n":"count()"}`))
		settle()
		for filter, want := range map[string]string{
			`n == "1"`: "is never true", `n in ["1", "2"]`: "is never true", `f != "1"`: "is always true",
			`window_start != "today"`: "window_start is a time", `window_start != "2024-03-05T14:07:00Z"`: "",
			`n == 1`: "", `f != "NaN"`: "", `b != "Yg=="`: "",
		} {
			page, err := s.Views.ViewInOrder(s.t.Context(), "q", view.Order{Filter: filter, Limit: 10})
			if want != "" {
				s.wantError(err, want)
			} else if err != nil || len(page.Rows) != 1 {
				s.t.Errorf("%s has the rows %s, %v", filter, page.Rows, err)
			}
		}
	})
}

func TestFirstRecordsInSecondsStopAQuery(t *testing.T) {
	withRecords(t, "", nil, func(s *sourceScene) {
		const members = `"source":{"topic":"in","event_time":"at"},"window":{"tumbling":"1h"},"aggregate":{"n":"count()"},` +
			`"emit":"changes","select":{"at":"window_start"}`
		s.create(named("q", members))
		s.produce("in", `{"at":1767603600}`)
		settle()
		if got := s.status("q"); got.State != stateFailed || !strings.Contains(got.Error, `"event_time_unit": "s"`) {
			s.t.Fatalf("the query is %s: %s", got.State, got.Error)
		}
		_, _, _, err := s.Changes.Replace(s.t.Context(), []byte(named("q", strings.Replace(members, `"at"`, `"at","event_time_unit":"s"`, 1))))
		s.check(err)
		s.wantTable("q", `{"at":1767603600000}`)
	})
}

func TestMessagesThatWouldBeMixed(t *testing.T) {
	const schema = `enum State { NEW = 0; PAID = 1; } message Order { int64 cents = 1; State state = 2; } message Refund { int64 cents = 1; }`
	records := []string{"\x00\x00\x00\x00\x01\x00\x08\x07\x10\x01", "\x00\x00\x00\x00\x01\x02\x02\x08\x02"}
	withRecords(t, schema, records, func(s *sourceScene) {
		const both = "record_type() in ('Order', 'Refund')"
		s.wantRefusal(totalOfIn+`{"c":"sum(cents)"}`,
			remedy{`"message": "Order"`, `"in"`, `"in","message":"Order"`, `{"c":7}`},
			remedy{both, `"in"`, `"in","filter":"` + both + `"`, `{"c":9}`})
		s.wantRefusal(`"sql":"SELECT sum(cents) AS c FROM \"in\""`, remedy{both, `\"in\"`, `\"in\" WHERE ` + both, `{"c":9}`})
		s.wantRefusal(`"filter":"state == 'paid'","source":{"topic":"in"},"select":{"c":"cents"}`,
			remedy{`"PAID"`, "paid", "PAID", `{"c":7}`}, remedy{"string(state)", "state", "string(state)", ""})
		for _, condition := range []string{"state = 'paid'", "state IN ('NEW', 'paid')", "NOT state <> 'paid'"} {
			s.wantRefusal(`"sql":"SELECT cents AS c FROM (TABLE \"in\") t WHERE `+condition+`"`,
				remedy{`"PAID"`, "paid", "PAID", `{"c":7}`}, remedy{"state || ''", "state", "state || ''", ""})
		}
	})
}

func TestHabitsOfOtherLanguages(t *testing.T) {
	records := []string{`{"t":1735516800000,"s":"2024-12-30 12:05","state":"PAID"}`} // the first day of a week of 2025
	withRecords(t, "", records, func(s *sourceScene) {
		const in = `"source":{"topic":"in"},`
		for _, c := range [][4]string{
			{"YYYY-MM-dd", "yyyy", "yyyy-MM-dd", "2024-12-30"}, {"yyyy-MM-DD", "dd", "yyyy-MM-dd", "2024-12-30"},
			{"yyyy-mm-dd", "MM", "yyyy-MM-dd", "2024-12-30"}, {"HH:MM", "mm", "HH:mm", "00:00"},
			{"%Y-%m-%d", "yyyy-MM-dd", "yyyy-MM-dd", "2024-12-30"},
		} {
			s.wantRefusal(in+`"select":{"d":"format_time(t, '`+c[0]+`')"}`, remedy{c[1], c[0], c[2], `{"d":"` + c[3] + `"}`})
		}
		s.wantRefusal(in+`"select":{"h":"hour(parse_time(s, 'yyyy-MM-dd hh:mm', 'UTC'))"}`, remedy{"HH", "hh", "HH", `{"h":12}`})
		const paid = `,"select":{"s":"state"}`
		s.wantRefusal(in+`"filter":"state == PAID"`+paid,
			remedy{"'PAID'", "PAID", "'PAID'", `{"s":"PAID"}`}, remedy{`["PAID"]`, "PAID", "['PAID']", ""})
		s.wantRefusal(in+`"filter":"'state' == 'PAID'"`+paid, remedy{"write state", "'state'", "state", `{"s":"PAID"}`})
		s.wantRefusal(in+`"window":{"tumbling":3600},"aggregate":{"n":"count()"},"select":{"ms":"window_end - window_start"}`,
			remedy{`"3600s"`, "3600", `"3600s"`, `{"ms":3600000}`}, remedy{`"3600ms"`, "3600", `"3600ms"`, `{"ms":3600}`})
	})
}

func TestCompactedTopicNeedsTable(t *testing.T) {
	withRecords(t, "", nil, func(s *sourceScene) {
		compacted := bus.TopicSettings{Retention: bus.Retention{Cleanup: bus.CleanupCompact}}
		_, err := s.bus.CreateTopicWith(s.t.Context(), "stock", 1, 0, compacted)
		s.check(err)
		s.produce("stock", `{"id":1,"pieces":40}`, `{"id":1,"pieces":5}`)
		s.produce("in", `{"id":1}`)
		const asStream, sum = `"stock","table":false`, `"aggregate":{"n":"sum(pieces)"}`
		for _, source := range []string{
			`"source":{"topic":"stock"},`, `"with":{"a":{"source":{"topic":"stock"}}},"source":{"query":"a"},`,
		} {
			s.wantRefusal(source+sum, remedy{`"table": true`, `"stock"`, `"stock","table":{"key":"id"}`, `{"n":5}`},
				remedy{`"table": false`, `"stock"`, asStream, `{"n":45}`})
		}
		s.wantRefusal(`"join":{"left":{"topic":"in"},"right":{"topic":"stock"},"window":{"within":"1d"},"on":[["id","id"]]`+thenCount,
			remedy{`"table": false`, `"stock"`, asStream, `{"n":2}`})
		if got := s.previewed(`"source":{"topic":"stock"},"select":{"n":"pieces"}`); got != `{"n":40} {"n":5}` {
			s.t.Errorf("a query that combines no rows has %s", got)
		}
	})
}

func TestStoredMistakeStopsAndKeepsTheState(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const corrected = `{"name":"q","source":{"topic":"in"},"aggregate":{"p":"percentile(v, '0.5%')"},"emit":"changes"}`
		r := withOldQueries(t, true, nil, corrected)
		r.alter(func(e *catalogue.Entry, _ *catalogue.IDs) {
			e.Spec, e.Stamp = []byte(strings.Replace(corrected, "'0.5%'", "0.5", 1)), catalogue.NewStamp(e.Semantics())
		})
		s := &sourceScene{managed: r.start()}
		defer s.stop()
		settle()
		if got := s.status("q"); got.State != stateFailed || !strings.Contains(got.Error, `"0.5%"`) {
			t.Fatalf("the query is %s: %v", got.State, got.Error)
		}
		_, _, _, err := s.Changes.Edit(t.Context(), []byte(corrected))
		s.check(err)
		s.produce("in", `{"v":5}`)
		s.wantTable("q", `{"p":1}`)
		if got := s.status("q"); got.State != stateRunning {
			t.Errorf("after the edit, the query is %s: %v", got.State, got.Error)
		}
	})
}

func TestGroupsThatNeverEndEmitChanges(t *testing.T) {
	withRecords(t, "", []string{`{"k":"a","v":1}`}, func(s *sourceScene) {
		const groups = `"group_by":["k"],"max_disk_bytes":"1GiB",` + totalOfIn + `{"v":"sum(v)"}`
		s.create(named("total", totalOfIn+`{"v":"sum(v)"}`))
		s.create(named("groups", groups))
		s.create(named("ended", `"source":{"topic":"in","until":"end"},"aggregate":{"v":"sum(v)"}`))
		s.produce("in", `{"k":"a","v":2}`)
		s.wantRows("total", `{"v":1}`, `{"v":3}`)
		s.wantTable("groups", `{"k":"a","v":3}`)
		s.wantRows("ended", `{"v":1}`)
		_, _, _, err := s.Changes.Create(s.t.Context(), []byte(named("final", groups+`,"emit":"final"`)))
		s.wantError(err, `remove "emit"`)
	})
}

func TestUpgradeEmitsGroupsThatNeverEnd(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const groups = `{"name":"q","source":{"topic":"in"},"aggregate":{"v":"sum(v)"},"max_disk_bytes":"1GiB"}`
		r := withOldQueries(t, false, nil, strings.Replace(groups, `"agg`, `"ttl":"1d","agg`, 1))
		r.alter(func(e *catalogue.Entry, _ *catalogue.IDs) { e.Spec = []byte(groups) })
		s := &sourceScene{managed: r.start()}
		defer s.stop()
		settle()
		s.wantTable("q", `{"v":11}`)
	})
}

func TestJoinedTableThatLacksRows(t *testing.T) {
	withRecords(t, "", []string{`{"k":1}`, `{"k":2}`}, func(s *sourceScene) {
		const table = `{"topic":"in","table":{"key":"k"}}`
		const join = `"join":{"on":[["k","k"]],"left":` + table + `,"right":` + table + `},"select":{"k":"left.k"}`
		ctx := loss.WithConsent(s.t.Context(), false)
		s.create(named("early", join))
		s.check(s.bus.Trim("in", 0, 1))
		_, warnings, _, err := s.Changes.Edit(ctx, []byte(named("early", join+`,"max_disk_bytes":"1GiB"`)))
		if err != nil || len(warnings) > 0 {
			s.t.Errorf("an edit of a query that has all rows gives %q, %v", warnings, err)
		}
		s.bus.SetTime(1_767_603_600_000)
		s.fill("prices", `{"k":1}`)
		for members, want := range map[string]string{
			join: "the table lacks the rows",
			`"sql":"SELECT k FROM \"in\" a JOIN \"in\" b USING (k)","tables":{"in":{"key":["k"]}}`: "the table lacks the rows",
			`"join":{"on":[["k","k"]],"left":{"topic":"in","event_time":"k","max_out_of_orderness":"0s"},` +
				`"right":{"topic":"prices","table":{"ttl":"1d"}}}`: "find no match",
		} {
			_, _, _, err := s.Changes.Create(ctx, []byte(named("q", members)))
			s.wantError(err, want)
			if fault.CodeOf(err) != loss.CodeRows {
				s.t.Errorf("%s: %v", members, err)
			}
			consent := loss.WithConsent(ctx, true)
			if _, warnings, _, err = s.Changes.Create(consent, []byte(named("q", members))); !hasWarning(warnings, want) {
				s.t.Errorf("%s with consent: %q, %v", members, warnings, err)
			}
			err = s.Changes.Delete(consent, "q")
			s.check(err)
		}
	})
}

func TestTimesInJSONCompareByValue(t *testing.T) {
	const first, second, third = "2026-01-05T10:00:00+02:00", "2026-01-05T09:00:00Z", "2026-01-05T09:00:00.5Z"
	var records []string
	for i, at := range []string{first, second, third} {
		records = append(records, `{"id":`+string(rune('1'+i))+`,"k":0,"at":"`+at+`","due":"2026-01-05T08:30:00Z"}`)
	}
	withRecords(t, "", records, func(s *sourceScene) {
		const ids, table = `,"select":{"id":"id"}`, `"source":{"topic":"in","table":{"key":"id"}},`
		filter := func(condition string) string { return `"source":{"topic":"in"},"filter":"` + condition + `"` + ids }
		const extremes = `{"a":"min(at)","b":"max(at)","c":"min_by(id, at)","d":"max_by(id, at)","e":"max_k(at, 2)"}`
		const extreme = `{"a":"` + first + `","b":"` + third + `","c":1,"d":3,"e":["` + third + `","` + second + `"]}`
		for members, want := range map[string]string{
			totalOfIn + extremes:                           extreme,
			table + `"aggregate":` + extremes:              extreme,
			totalOfIn + `{"b":"max(string(at))"}`:          `{"b":"` + first + `"}`,
			filter("at > '2026-01-05T09:00:00Z'"):          `{"id":3}`,
			filter("at < '2026-01-05 08:30'"):              `{"id":1}`,
			filter("at == '2026-01-05T08:00:00.000Z'"):     `{"id":1}`,
			filter("at in ['2026-01-05T08:00:00Z', 'no']"): `{"id":1}`,
			filter("at < due"):                             `{"id":1}`,
			filter("max(at, due) == due"):                  `{"id":1}`,
			filter("sort([at, due])[1] == due"):            `{"id":1}`,
			filter("string(at) > '2026-01-05T09:00:00Z'"):  `{"id":1}`,
			`"source":{"topic":"in","time_zone":"Europe/Berlin"},"filter":"at < '2026-01-05 09:30'"` + ids: `{"id":1}`,
			`"source":{"topic":"in"},"top":{"by":"-at","n":1},"select":{"id":"id","at":"at"}`:              `{"id":3,"at":"` + third + `"}`,
			table + `"top":{"by":"-at","n":1},"select":{"id":"id","at":"string(at)"}`:                      `{"id":1,"at":"` + first + `"}`,
			table + `"over":{"by":"-at","values":{"r":"rank()"},"filter":"r == 1"}` + ids:                  `{"id":3}`,
			`"join":{"type":"anti","left":{` + table[10:len(table)-1] + `,"right":{` + table[10:len(table)-1] + `,"on":[["k","k"]],` +
				`"filter":"right.at > left.at"}` + ids: `{"id":3}`,
		} {
			if got := s.previewed(members); got != want {
				s.t.Errorf("%s has the rows %s, want %s", members, got, want)
			}
		}
	})
}

func TestSpecsCompareTextsOfTablesByTheirTypes(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		code := store.Column{Name: "code", Type: store.Text, Width: 3}
		s := newSourceScene(t, []string{"email"}, append(slices.Clip(staffColumns), code)...)
		s.commit(`"ada"={"email":"ada","id":1,"code":"a  "}`, `"Ben"={"email":"Ben","boss":"ADA","id":2}`,
			`"cy"={"email":"cy","boss":"Ada","id":3}`)
		const staff, count = `{"topic":"shop.t","table":true}`, `,"aggregate":{"n":"count()"}`
		cases := []struct{ members, before, after string }{
			{followed + `,"filter":"boss == 'ada'"` + count, `{"n":2}`, `{"n":1}`},
			{followed + `,"filter":"boss in ['aDa', 'x'] and boss startsWith 'ad'"` + count, `{"n":2}`, `{"n":1}`},
			{followed + `,"filter":"string(boss) == 'ADA'"` + count, `{"n":1}`, `{"n":0}`},
			{followed + `,"filter":"code == 'a'"` + count, `{"n":1}`, `{"n":1}`},
			{followed + `,"filter":"id > 1","group_by":["boss"]` + count, `{"boss":"ADA","n":2}`, `{"boss":"Ada","n":1}`},
			{followed + `,"aggregate":{"a":"min(email)","d":"count_distinct(boss)","s":"collect_set(boss)"}`,
				`{"a":"ada","d":1,"s":["ADA"]}`, `{"a":"ada","d":1,"s":["Ada"]}`},
			{followed + `,"top":{"by":"email","n":1},"select":{"email":"email"}`, `{"email":"ada"}`, `{"email":"ada"}`},
			{`"join":{"left":` + staff + `,"right":` + staff + `,"on":[["boss","email"]]}` + count, `{"n":2}`, `{"n":1}`},
		}
		name := func(i int) string { return string(rune('a' + i)) }
		for i, c := range cases {
			s.create(named(name(i), c.members))
			s.wantTable(name(i), c.before)
		}
		s.restartManager(func(*manage.ManagerConfig) {})
		s.commit(`"Ben"=`)
		for i, c := range cases {
			s.wantTable(name(i), c.after)
		}
		s.wantRefusal(`"source":{"topic":"shop.t"}`+count, remedy{`"table": true`, `"shop.t"`, `"shop.t","table":true`, `{"n":2}`})
	})
}
