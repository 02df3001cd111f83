package queries

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"

	"leat/queries/results/view"
	"leat/queries/source/store"
)

// The results in this file are those of Postgres, in the notation of a source.

const (
	timesTable  = `{"topic":"shop.t","table":true}`
	berlinTable = `{"topic":"shop.t","table":true,"time_zone":"Europe/Berlin"}`
)

// newTimesScene returns a scene whose table has a column of each type of times.
func newTimesScene(t *testing.T) *sourceScene {
	s := newSourceScene(t, idKey, idColumn,
		store.Column{Name: "day", Type: store.Date},
		store.Column{Name: "at", Type: store.Timestamp},
		store.Column{Name: "local", Type: store.Timestamp, Meaning: store.LocalTimestamp},
		store.Column{Name: "opens", Type: store.Text, Meaning: store.Time},
		store.Column{Name: "zoned", Type: store.Text, Meaning: store.ZonedTime},
		store.Column{Name: "span", Type: store.Text, Meaning: store.Interval},
		store.Column{Name: "spans", Type: store.Text, Meaning: store.Interval, Array: true})
	s.commit(
		`1={"id":1,"day":"2026-01-31","at":"2026-03-28T12:00:00.000001Z","local":"2026-01-31T00:00:00.000000Z",`+
			`"opens":"23:30:00","zoned":"09:00:00+02","span":"P1M1DT2H","spans":["P10D","PT2H","PT240H"]}`,
		`2={"id":2,"day":"0044-03-15 BC","at":"10000-01-01 00:00:00+00","zoned":"08:00:00+00","span":"PT24H"}`,
		`3={"id":3,"day":"0100-03-15 BC","at":"2026-01-31T00:00:00.000000Z","span":"P1D"}`,
		`4={"id":4,"span":"PT2H"}`)
	return s
}

// TestOperationsOnTimes: an operation is chosen by the types of its operands, even if they have passed through a
// stage, a group or another query.
func TestOperationsOnTimes(t *testing.T) {
	t.Parallel()
	cases := [][2]string{
		{`at + span`, `"2026-04-29T14:00:00.000001Z"`},
		{`span + at`, `"2026-04-29T14:00:00.000001Z"`},
		{`local - span`, `"2025-12-29T22:00:00.000000Z"`},
		{`day + span`, `"2026-03-01T02:00:00.000000Z"`},
		{`day + "1 month"`, `"2026-02-28T00:00:00.000000Z"`},
		{`day + opens`, `"2026-01-31T23:30:00.000000Z"`},
		{`day + zoned`, `"2026-01-31T07:00:00.000000Z"`},
		{`opens + span`, `"01:30:00"`},
		{`zoned - span`, `"07:00:00+02"`},
		{`opens - (opens + span)`, `"PT22H"`},
		{`span - spans[0]`, `"P1M-9DT2H"`},
		{`-span`, `"P-1M-1DT-2H"`},
		{`1.5 * span`, `"P1M16DT15H"`},
		{`span / 7`, `"P4DT10H34M17.118172S"`},
		{`local + opens`, `"2026-01-31T23:30:00.000000Z"`},
		{`day - opens`, `"2026-01-30T00:30:00.000000Z"`},
		{`[day + "09:30", at - "02:00:00"]`, `["2026-01-31T09:30:00.000000Z","2026-03-28T10:00:00.000001Z"]`},
		{`[opens + "0:45", opens - "09:00", span + "00:30"]`, `["00:15:00","PT14H30M","P1M1DT2H30M"]`},
		{`day + (id == 1 ? "1mo" : "1 day")`, `"2026-02-28T00:00:00.000000Z"`},
		{`[at - "2026-03-28", at - day > "56 days", "57 days" < at - day]`, `[43200000,true,false]`},
		{`[epoch_ms(opens), hour(opens), minute(opens), hour(zoned)]`, `[84600000,23,30,9]`},
		{`opens + "+02:00"`, `"23:30:00+02:00"`},
		{`at + (span ?? 0)`, `"2026-04-29T14:00:00.000001Z"`},
		{`at + (spans[5] ?? "1 hour")`, `"2026-03-28T13:00:00.000001Z"`},
		{`day + duration("1d") + "1 month"`, `"2026-03-01T00:00:00.000000Z"`},
		{`date_trunc("day", at) + spans[1]`, `"2026-03-28T02:00:00.000000Z"`},
		{`"2026-01-01" + spans[1]`, `"2026-01-01T02:00:00.000000Z"`},
		{`fromJSON(toJSON(local)) + spans[1]`, `"2026-01-31T02:00:00.000000Z"`},
		{`hour(at + span)`, `14`},
		{`at + spans[1] - at`, `7200000`},
		{`spans[1] + 1000`, `7201000`},
		{`epoch_ms(spans[1])`, `7200000`},
		{`"for " + span`, `"for P1M1DT2H"`},
		{`day + " 09:30"`, `"2026-01-31 09:30"`},
		{`day ?? at`, `"2026-01-31T00:00:00.000000Z"`},
		{`id == 1 ? day : local`, `"2026-01-31T00:00:00.000000Z"`},
		{`max(spans[0], spans[1])`, `"P10D"`},
		{`sort(spans)`, `["PT2H","P10D","PT240H"]`},
		{`sum(spans)`, `"P10DT242H"`},
		{`[sum(spans, # / 2), sum(filter(spans, false)), sum(spans) > "20 days"]`, `["P5DT121H","PT0S",true]`},
		{`uniq(spans)`, `["P10D","PT2H"]`},
		{`[spans[0] > spans[1], spans[0] == spans[2], span > "31 days", span > duration("32d")]`, `[true,true,true,false]`},
		{`[at - local > span, span in ["31 days 2 hours", "1 day"], spans[1] * 120 in filter(spans, # < "P10DT1S")]`,
			`[true,true,true]`},
		{`[day == local, opens == "23:30", opens > "9:30", zoned < "08:00+00", at > "2026-03-28 12:00"]`,
			`[true,true,true,true,true]`},
		{`[day >= "2026-01", date(at) == "2026-03-28"]`, `[true,true]`}, // as texts
	}
	members := map[string]string{}
	for i, c := range cases {
		members[fmt.Sprint("c", i)] = c[0]
	}
	selects, _ := json.Marshal(members)
	const first = `"source":` + timesTable + `,"filter":"id == 1"`
	synctest.Test(t, func(t *testing.T) {
		s := newTimesScene(t)
		s.create(named("w", first))
		for name, rows := range map[string]string{
			"table":  first,
			"stage":  `"with":{"a":{` + first + `}},"source":{"query":"a"}`,
			"reader": `"source":{"query":"w"}`,
			"groups": first + `,"group_by":["id","day","opens","spans"],` +
				`"aggregate":{"at":"max(at)","local":"min(local)","zoned":"max(zoned)","span":"sum(span)"}`,
		} {
			s.create(named(name, rows+`,"select":`+string(selects)))
			var row map[string]json.RawMessage
			if err := json.Unmarshal([]byte(strings.Join(s.tableOf(name), "")), &row); err != nil {
				t.Fatalf("%s: %v: %q", name, err, s.outcome(name))
			}
			for i, c := range cases {
				if got := string(row[fmt.Sprint("c", i)]); got != c[1] {
					t.Errorf("%s: %s is %s, want %s", name, c[0], got, c[1])
				}
			}
		}
	})
}

// TestStepsOverTimes: each step that compares values compares times by value.
func TestStepsOverTimes(t *testing.T) {
	t.Parallel()
	const from, count = `"source":` + timesTable + `,`, `,"aggregate":{"n":"count()"}`
	const stream = `"source":{"topic":"shop.t","until":"end","table":false},`
	join := func(left, right string) string {
		return fmt.Sprintf(`"join":{"left":%s,"right":%[1]s,"on":[[%q,%q]]}`, timesTable, left, right) + count
	}
	aggregate := func(call string) string { return from + `"aggregate":{"x":"` + call + `"}` }
	synctest.Test(t, func(t *testing.T) {
		s := newTimesScene(t)
		cases := [][2]string{
			{aggregate("max(span)"), `{"x":"P1M1DT2H"}`},
			{aggregate("min(span)"), `{"x":"PT2H"}`},
			{aggregate("min(day)"), `{"x":"0100-03-15 BC"}`},
			{aggregate("max(at)"), `{"x":"10000-01-01 00:00:00+00"}`},
			{aggregate("max(zoned)"), `{"x":"08:00:00+00"}`},
			{aggregate("min_k(span, 2)"), `{"x":["PT2H","P1D"]}`},
			{aggregate("max_k(span, 1)"), `{"x":["P1M1DT2H"]}`},
			{aggregate("min_by(id, span)"), `{"x":4}`},
			{aggregate("sum(span)"), `{"x":"P1M2DT28H"}`},
			{aggregate("avg(span)"), `{"x":"P8DT7H"}`},
			{aggregate("percentile(span, 50)"), `{"x":"P1D"}`},
			{aggregate("count_distinct(span)"), `{"x":3}`},
			{aggregate("approx_count_distinct(span)"), `{"x":3}`},
			{aggregate("mode(span)"), `{"x":"P1D"}`},
			{aggregate("top_k(span, 1)"), `{"x":[{"value":"P1D","count":2}]}`},
			{aggregate("collect(span)"), `{"x":["PT2H","P1D","PT24H","P1M1DT2H"]}`},
			{aggregate("collect_set(span)"), `{"x":["PT2H","P1D","P1M1DT2H"]}`},
			{from + `"group_by":["span"]` + count, `{"span":"P1D","n":2}{"span":"P1M1DT2H","n":1}{"span":"PT2H","n":1}`},
			{from + `"group_by":[{"x":"span * 2"}],"having":"n > 1"` + count, `{"x":"P2D","n":2}`},
			{from + `"select":{"id":"id","span":"span"},"top":{"by":["span","-id"],"n":2}`,
				`{"id":3,"span":"P1D"}{"id":4,"span":"PT2H"}`},
			{from + `"group_by":["id"],"aggregate":{"x":"max(span)"},"top":{"by":"-x","n":1}`, `{"id":1,"x":"P1M1DT2H"}`},
			{from + `"filter":"id in [2, 3]","select":{"id":"id","x":"span"},"top":{"by":"id","n":1,"per":["x"]}`,
				`{"id":2,"x":"PT24H"}`},
			{stream + `"distinct":{"by":["span"],"within":"1h"},"max_state_bytes":1000000,"emit":"changes"` + count, `{"n":3}`},
			{join("span", "span"), `{"n":6}`},
			{join("day", "at"), `{"n":1}`},
			{join("local", "day"), `{"n":1}`},
			{join("span * 12", "span"), `{"n":2}`},
			{join(`date_trunc("day", local)`, "day"), `{"n":1}`},
			{`"with":{"a":{` + from + `"select":{"x":"day"}},"b":{` + from + `"select":{"x":"at"}}},` +
				`"source":[{"query":"a"},{"query":"b"}],"group_by":["x"],"having":"n > 1 and x != nil"` + count,
				`{"x":"2026-01-31T00:00:00.000000Z","n":2}`},
			{join(`day + duration("1d")`, `local + "1 day"`), `{"n":1}`},
			{from + `"filter":"at + span > now()"` + count, `{"n":3}`},
			{from + `"filter":"day + opens + span > now()"` + count, `{"n":1}`},
			{from + `"filter":"at > now() + '100 years'"` + count, `{"n":1}`},
			{`"source":` + berlinTable + `,"filter":"id == 1",` +
				`"select":{"x":"at - day - duration('56d')"}`, `{"x":46800000}`},
		}
		for i, c := range cases {
			name := fmt.Sprint("q", i)
			s.create(named(name, c[0]))
			if strings.Join(s.tableOf(name), "") != c[1] {
				t.Errorf("%s\nhas %s, want %s", c[0], s.tableOf(name), c[1])
			}
		}
		s.commit(`1=`)
		s.wantTable("q0", `{"x":"PT24H"}`)
		s.wantTable("q8", `{"x":"P1DT26H"}`)

		s.create(named("all", from+`"select":{"id":"id","span":"span"}`))
		settle()
		page, err := s.Views.ViewInOrder(t.Context(), "all", view.Order{By: "span,-id", Filter: `span < "25 hours"`, Limit: 2})
		if got := fmt.Sprintf("%s", page.Rows); err != nil || got != `[{"id":4,"span":"PT2H"} {"id":3,"span":"P1D"}]` {
			t.Errorf("the view in order has %s, error %v", got, err)
		}
	})
}

// TestTimesAsKeysOfTables: equal times are one key of a table, so a join on that key finds all rows.
func TestTimesAsKeysOfTables(t *testing.T) {
	t.Parallel()
	const bySpan = `"table":{"key":"span"}}`
	const rows = `"source":{"topic":"shop.t","until":"end","table":false},"select":{"id":"id","span":"span"}`
	synctest.Test(t, func(t *testing.T) {
		s := newTimesScene(t)
		s.create(named("w", rows))
		sources := map[string][2]string{
			"topic":  {"", `{"topic":"shop.t",` + bySpan},
			"stage":  {`"with":{"a":{` + rows + `}},`, `{"query":"a",` + bySpan},
			"reader": {"", `{"query":"w",` + bySpan},
		}
		for name, c := range sources {
			s.create(named(name, c[0]+`"source":`+c[1]+`,"filter":"span == '1 day'","select":{"id":"id","span":"span"}`))
			s.create(named(name+"_read", `"source":{"query":"`+name+`"}`))
			s.create(named(name+"_join", c[0]+`"join":{"left":`+timesTable+`,"right":`+c[1]+`,"on":[["span","span"]]},`+
				`"filter":"left.span == '1 day'","select":{"a":"left.id","b":"right.id"}`))
		}
		want := func(row string, pairs ...string) {
			for name := range sources {
				s.wantTable(name, row)
				s.wantTable(name+"_read", row)
				s.wantTable(name+"_join", pairs...)
			}
		}
		want(`{"id":3,"span":"P1D"}`, `{"a":2,"b":3}`, `{"a":3,"b":3}`)
		delete(sources, "stage") // their streams have ended
		delete(sources, "reader")
		s.commit(`5={"id":5,"span":"PT24H"}`)
		want(`{"id":5,"span":"PT24H"}`, `{"a":2,"b":5}`, `{"a":3,"b":5}`, `{"a":5,"b":5}`)
	})
}

// TestViewKeysOfTimes: a group of intervals is found by any interval of its length.
func TestViewKeysOfTimes(t *testing.T) {
	t.Parallel()
	const from, count = `"source":` + timesTable + `,`, `,"aggregate":{"n":"count()"}`
	synctest.Test(t, func(t *testing.T) {
		s := newTimesScene(t)
		s.create(named("spans", from+`"group_by":["span"],"select":{"length":"span","n":"n"}`+count))
		s.create(named("texts", from+`"group_by":[{"x":"lower(span) == 'p1d' ? 'P1D' : ''"}]`+count))
		settle()
		for _, key := range []string{"P1D", "PT24H", `"1 day"`} {
			if row, err := s.Views.View(t.Context(), "spans", []string{key}, nil); string(row) != `{"length":"P1D","n":2}` {
				t.Errorf("the view has %s for the key %s, error %v", row, key, err)
			}
		}
		if row, err := s.Views.View(t.Context(), "texts", []string{"PT24H"}, nil); err == nil {
			t.Errorf("a group of texts is found as an interval: %s", row)
		}
	})
}

// TestWarningsAboutTimes: a number that SQL would read as days gets a warning, and the advised form gets none.
func TestWarningsAboutTimes(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := newTimesScene(t)
		for filter, want := range map[string]string{
			`day + 30 > at`:                 `30 counts as milliseconds; for days, write duration("30d")`,
			`7 + day > at`:                  `write duration("7d")`,
			`day - (id + 1) > at`:           `write (id + 1) * duration("1d")`,
			`day + 30 < now()`:              `write duration("30d")`,
			`day - day > 30`:                `not days: compare it with duration("30d")`,
			`span > "long"`:                 `"long" is not an interval`,
			`at + "1 day ago" != ""`:        `"1 day ago" is not an interval`,
			`day > "2026-3-5"`:              `"2026-3-5" is not a time like`,
			`opens > "9:00 PM"`:             `"9:00 PM" is not a time of day`,
			`append_time() + "1mo" > now()`: `counts as 30 days`,
			`day <= "2026-03"`:              `write string(day) startsWith "2026-03"`,
			`string(day) startsWith "2026-03" and append_time() + duration("30d") > now()`: "",
			`day + opens > at`:           `write date_trunc("day", day, "Europe/Berlin")`,
			`day + opens + span > now()`: `day + opens + span has no zone`,
			`at + at != ""`:              `have no sum`,
			`string(at) + string(at) + "1 day ago" != string(span)`: "",
			`day - day > "30 ms" and epoch_ms(day) + 30 > at`:       "",
			`day + duration("30d") > at`:                            "",
			`day + id * duration("1d") > at`:                        "",
			`day + (at - local) > at`:                               "",
			`at + 30 > at`:                                          "",

			`date_trunc("day", day, "Europe/Berlin") + span > at`: "",
		} {
			text, _ := json.Marshal(filter)
			_, warnings, problems := s.Changes.CompileSpec(t.Context(),
				[]byte(named("q", `"source":`+berlinTable+`,"filter":`+string(text))))
			if got := strings.Join(warnings, "\n") + problems.String(); !strings.Contains(got, want) || want == "" && got != "" {
				t.Errorf("%s: warnings %q, problems %v, want %q", filter, got, problems, want)
			}
		}
	})
}

// TestMistakesWithTimes: an undefined operation fails, and its advice does not mistake an interval for a price.
func TestMistakesWithTimes(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := newTimesScene(t)
		_, _, problems := s.Changes.CompileSpec(t.Context(),
			[]byte(named("q", `"source":`+timesTable+`,"select":{"x":"day + id * '1 day'"}`)))
		if got := fmt.Sprint(problems); !strings.Contains(got, `n * duration("1d")`) {
			t.Errorf("a product with a literal interval has the problems %s", got)
		}
		s.commit(`5={"id":5,"day":"-infinity","local":"2026-01-31T00:00:00.000000Z"}`)
		s.create(named("q", `"source":`+timesTable+`,"filter":"id == 5","select":{"x":"try(local - day, 'failed')"}`))
		s.wantTable("q", `{"x":"failed"}`)
	})
}

// TestArithmeticOverTables: intervals are grouped and ordered by value, and small quotients keep their digits.
func TestArithmeticOverTables(t *testing.T) {
	t.Parallel()
	for members, want := range map[string]string{
		`"filter":"id == 3","select":{"x":"at + span"}`:                    `{"x":"2026-02-01T00:00:00.000000Z"}`,
		`"aggregate":{"x":"max(span)","n":"count_distinct(span)"}`:         `{"x":"P1M1DT2H","n":3}`,
		`"filter":"id == 1","select":{"x":"decimal(id) / 3000000"}`:        `{"x":0.000000333333}`,
		`"filter":"id == 1","select":{"x":"day ?? at"}`:                    `{"x":"2026-01-31T00:00:00.000000Z"}`,
		`"group_by":["span"],"aggregate":{"n":"count()"},"having":"n > 1"`: `{"span":"P1D","n":2}`,
		`"filter":"id == 1","select":{"x":"id / 4"}`:                       `{"x":0.25}`,
	} {
		synctest.Test(t, func(t *testing.T) {
			s := newTimesScene(t)
			s.create(named("q", `"source":`+timesTable+`,`+members))
			s.wantTable("q", want)
		})
	}
}
