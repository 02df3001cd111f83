package queries

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"leat/codecs"
	"leat/internal/fault"
	"leat/queries/manage"
	"leat/queries/querytest"
)

const (
	timedInput  = `{"topic":"in","event_time":"t"}`
	alarmSteps  = `"steps":[{"when":"v > 90","at_least":1,"values":{"since":"first(t)"}}]`
	ovenPattern = `"pattern":{"by":["k"],"for":5,"clear":"v < 80","within":1000,` + alarmSteps + `}`
	ovenSpec    = `{"name":"q","source":` + timedInput + `,` + ovenPattern + `}`

	lagWithoutKey = `{"name":"q","source":` + timedInput + `,"lag":{"within":100,"values":{"before":"v"}},` +
		`"select":{"before":"before"}}`
)

// readings returns records of a key. The numbers are pairs of the event time and the field v.
func readings(key string, numbers ...int) (records []string) {
	for pair := range slices.Chunk(numbers, 2) {
		records = append(records, fmt.Sprintf(`{"t":%d,"k":%q,"v":%d,"w":%d}`, pair[0], key, pair[1], pair[0]))
	}
	return records
}

func ovenReadings() []string { return readings("a", 0, 95, 2, 85, 3, 92, 6, 97, 9, 85, 10, 99, 12, 70) }

func alarmRow(key string, since int, state string) string {
	return fmt.Sprintf(`{"k":%q,"since":%d,"state":%q}`, key, since, state)
}

// TestPatternAmongOtherSteps runs a pattern before and after each kind of step, over the same readings.
func TestPatternAmongOtherSteps(t *testing.T) {
	t.Parallel()
	const (
		source = `"source":` + timedInput + `,`
		stage  = `"with":{"m":{` + source + ovenPattern + `}},`
		alarm  = `{"k":"a","since":3,"state":"firing"} {"k":"a","since":3,"state":"cleared"}`
	)
	synctest.Test(t, func(t *testing.T) {
		m := startManager(t, querytest.Bus(t, ovenReadings()), "one")
		defer m.stop()
		for members, want := range map[string]string{
			source + ovenPattern:             alarm,
			stage + `"source":{"query":"m"}`: alarm,

			source + ovenPattern + `,"select":{"s":"upper(state)"}`:                                                   `{"s":"FIRING"} {"s":"CLEARED"}`,
			source + ovenPattern + `,"select":{"*":true,"k":false,"since":false}`:                                     `{"state":"firing"} {"state":"cleared"}`,
			source + ovenPattern + `,"window":{"tumbling":100},"top":{"by":"state","n":1},"select":{"state":"state"}`: `{"state":"cleared"}`,
			source + ovenPattern + `,"over":{"values":{"n":"row_number()"}},"select":{"n":"n"}`:                       `{"n":1} {"n":2}`,

			stage + `"sql":"SELECT state FROM m WHERE since = 3"`:                                                        `{"state":"firing"} {"state":"cleared"}`,
			stage + `"source":{"query":"m"},"window":{"tumbling":1},"group_by":["state"],"select":{"at":"window_start"}`: `{"at":8} {"at":12}`,

			source + `"filter":"v != 85","pattern":{"within":100,"steps":[{"when":"v > 90","at_least":2,` +
				`"values":{"n":"count()"}}]}`: `{"n":4}`,
			source + `"pattern":{"by":"upper(k)","for":3,"steps":[{"values":{"v":"last(v)"}}]}`: `{"upper(k)":"A","v":92} ` +
				`{"upper(k)":"A","v":97} {"upper(k)":"A","v":70}`,
			source + `"lag":{"by":"k","within":100,"values":{"before":"v"}},"pattern":{"within":100,"steps":[{"values":` +
				`{"low":"first(v)"}},{"when":"v > before and v > low","at_least":2,"values":{"high":"max(v)"}}]}`: `{"low":85,"high":97}`,
			source + `"lag":{"within":100,"values":{"before":"v"}},"pattern":{"within":100,"steps":[{"when":"v > before",` +
				`"at_least":1,"values":{"peak":"last(v)"}},{"when":"v < before"}]}`: `{"peak":97} {"peak":99}`,
			stage + `"source":{"query":"m"},"lag":{"within":100,"values":{"was":"state"}},"select":{"was":"was"}`: `{"was":null} ` +
				`{"was":"firing"}`,
			`"with":{"g":{` + source + `"window":{"tumbling":2},"aggregate":{"v":"max(v)"}}},"source":{"query":"g"},` +
				`"pattern":{"within":100,"steps":[{"when":"v > 90","times":3,"values":{"s":"sum(v)"}}]}`: `{"s":284}`,
			`"join":{"on":[["k","k"]],"window":{"within":100},"left":` + timedInput + `,"right":{"topic":"in","event_time":"t",` +
				`"filter":"t == 0"}},"pattern":{"by":"left.k","within":100,"steps":[{"when":"left.v > right.v","values":` +
				`{"v":"last(left.v)"}}]}`: `{"left.k":"a","v":97} {"left.k":"a","v":99}`,
		} {
			if got, _ := m.previewText(members); got != want {
				t.Errorf("%s\ngives %s\nwant  %s", members, got, want)
			}
		}
	})
}

// TestPatternProblems: each mistake is refused with a pointer to it.
func TestPatternProblems(t *testing.T) {
	t.Parallel()
	const one = `"within":"1m","steps":[{}]`
	steps := func(list string) string { return `{"by":"k","within":"1m","steps":[` + list + `]}` }
	var many []string
	for i := range 65 {
		many = append(many, fmt.Sprintf(`"v%d":"count()"`, i))
	}
	m := previewManager(querytest.Bus(t, ovenReadings()))
	for _, c := range []struct{ members, pointer, text string }{
		{`[]`, "/pattern", "must be an object"},
		{`{"by":"k","within":"1m"}`, "/pattern", `"steps" is missing`},
		{`{"by":"k","steps":[{}]}`, "/pattern", `"within" is missing`},
		{`{"by":"k","for":"1m","clear":"v < 1","steps":[{}]}`, "/pattern", "after which an alarm expires"},
		{`{"by":"k","for":"2m",` + one + `}`, "/pattern/for", `cannot be longer than "within"`},
		{`{"by":"k","for":0,` + one + `}`, "/pattern/for", "from 1ms"},
		{`{` + one + `}`, "/pattern", "would have no fields"},
		{`{"by":"state","clear":"v < 1",` + one + `}`, "/pattern/by", `named "state"`},
		{`{"by":"k","clear":"v + 1",` + one + `}`, "/pattern/clear", "must be a condition"},
		{steps(``), "/pattern/steps", "must be a list"},
		{steps(strings.Repeat(`{},`, 16) + `{}`), "/pattern/steps", "more than 16"},
		{steps(`"v > 1"`), "/pattern/steps/0", "must be an object"},
		{steps(`{"where":"v > 1"}`), "/pattern/steps/0/where", `write "when"`},
		{steps(`{},{"not":"v > 1"}`), "/pattern/steps/1/not", "ends the attempt"},
		{steps(`{},{"until":"v > 1"}`), "/pattern/steps/1/until", `as long as its "when" holds`},
		{`{"by":"k","order_by":"t",` + one + `}`, "/pattern/order_by", `the order of "event_time"`},
		{`{"by":"k","measures":{},` + one + `}`, "/pattern/measures", `"values" in a step`},
		{`{"by":"k","timeout":"1m",` + one + `}`, "/pattern/timeout", `"for" waits`},
		{`{"by":"k","after_match":"next",` + one + `}`, "/pattern/after_match", "never overlap"},
		{steps(`{},{"within":"1s"}`), "/pattern/steps/1/within", `belongs in "pattern"`},
		{steps(`{"values":[{"fn":"count","filter":"v > 1","as":"n"}]}`), "/pattern/steps/0/values", "only some rows"},
		{steps(`{"when":""}`), "/pattern/steps/0/when", "must be an expression"},
		{steps(`{"when":"t < now()"}`), "/pattern/steps/0/when", "cannot use now()"},
		{steps(`{"at_least":0},{}`), "/pattern/steps/0/at_least", "cannot be optional"},
		{steps(`{},{"at_least":-1}`), "/pattern/steps/1/at_least", "from 0"},
		{steps(`{},{"times":0}`), "/pattern/steps/1/times", "from 1"},
		{steps(`{"times":2,"at_least":2}`), "/pattern/steps/0/times", "cannot be used together"},
		{steps(`{"values":{` + strings.Join(many, ",") + `}}`), "/pattern/steps/0/values/v64", "more than 64 values"},
		{steps(`{"values":{"n":"count()"}},{"values":{"n":"count()"}}`), "/pattern/steps/1/values/n", `named "n"`},
		{steps(`{"values":{"k":"count()"}}`), "/pattern/steps/0/values/k", `named "k"`},
		{steps(`{"values":{"n":"v"}}`), "/pattern/steps/0/values/n", "must be a call"},
		{steps(`{"values":{"n":"round(avg(v))"}}`), "/pattern/steps/0/values/n", `"avg(v)"} in "values"`},
		{steps(`{"values":{"n":"max(count())"}}`), "/pattern/steps/0/values/n", `"values" of a step`},
		{steps(`{"when":"v > first(v)"}`), "/pattern/steps/0/when", `"values" of a step`},
		{steps(`{"when":"v > max(v)"}`), "/pattern/steps/0/when", `"values" of a step`},
		{steps(`{"when":"sum(v * 2) > 1"}`), "/pattern/steps/0/when", `"values" of a step`},
		{`{"by":"k","clear":"count() > 1",` + one + `}`, "/pattern/clear", `"values" of a step`},
		{steps(`{}`) + `,"select":{"n":"count()"}`, "/select/n", `"values" of a step`},
		{steps(`{"values":{"n":"collect(v)"}}`), "/pattern/steps/0/values/n", "of fixed size"},
		{steps(`{"when":"v > n"},{"values":{"n":"count()"}}`), "/pattern/steps/0/when", `"n" is a value of step 2`},
		{steps(`{"when":"v > n","values":{"n":"count()"}}`), "/pattern/steps/0/when", `"n" is a value of step 1`},
		{steps(`{"values":{"v":"max(v)"}},{"when":"v > 1"}`), "/pattern/steps/1/when", "both a field"},
		{steps(`{"values":{"n":"count()"}},{"values":{"m":"max(n)"}}`), "/pattern/steps/1/values/m", "reads only the fields"},
		{steps(`{}`) + `,"group_by":["k"]`, "/group_by", "takes the place of groups"},
		{steps(`{}`) + `,"window":{"tumbling":"1m"}`, "/window", "takes the place of groups"},
		{steps(`{}`) + `,"select":{"v":"v"}`, "/select/v", "not a field of the match"},
		{steps(`{}`) + `,"filter":"t < now()"`, "/pattern", "cannot be used on a table"},
		{steps(`{}`) + `,"sink":{"topic":"out","key":"key()"}`, "/sink/key", "a match has many records"},
	} {
		_, err := m.Changes.Validate(t.Context(), []byte(`{"name":"q","source":`+timedInput+`,"pattern":`+c.members+`}`))
		if f := fault.As(err); f == nil || fmt.Sprint(f.Detail["pointer"]) != c.pointer || !strings.Contains(err.Error(), c.text) {
			t.Errorf("%.200s: %v, want %q at %s", c.members, err, c.text, c.pointer)
		}
	}
	_, err := m.Changes.Validate(t.Context(), []byte(`{"name":"q","source":{"topic":"in","table":{"key":"k"}},`+ovenPattern+`}`))
	if err == nil || !strings.Contains(err.Error(), `"pattern" cannot be used on a table`) {
		t.Errorf("over a table: %v", err)
	}
}

// TestPatternOverlaps: a new query warns about sampled rows that a repeating step would take from a later one.
func TestPatternOverlaps(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		m := startManager(t, querytest.Bus(t, ovenReadings()), "one")
		defer m.stop()
		for _, c := range []struct{ filter, steps, want string }{
			{"t >= 0", `{"when":"v > 80","at_least":1},{"when":"v > 95"}`, "2 of 7 sampled rows"},
			{"t >= 0", `{"at_least":1},{"when":"v < 0","at_least":0},{"when":"v < 80"}`, "both step 1 and step 3"},
			{"t < 6", `{"when":"v > 80","at_least":1},{"when":"v > 95"}`, ""},
			{"t >= 0", `{"when":"v > 80","times":2},{"when":"v > 95"}`, ""},
			{"t >= 0", `{"when":"v > 80","at_least":1},{"when":"v <= 80"},{"when":"v > 95"}`, ""},
			{"t >= 0", `{"when":"v > 80","at_least":1,"values":{"n":"count()"}},{"when":"n > 2"}`, ""},
		} {
			_, warnings := m.previewText(`"source":` + timedInput + `,"filter":"` + c.filter + `","pattern":{"by":"k",` +
				`"within":"1m","steps":[` + c.steps + `]}`)
			if !strings.Contains(warnings, c.want) || c.want == "" && warnings != "" {
				t.Errorf("%s has the warnings %q, want %q", c.steps, warnings, c.want)
			}
		}
	})
}

// TestValueThatHidesAField: a condition that reads such a value is refused if the field is declared, and gets a warning
// if only the records have it. So does a "clear" that reads nothing but values.
func TestValueThatHidesAField(t *testing.T) {
	t.Parallel()
	const (
		source   = `"source":` + timedInput
		refused  = `"w" is both a field of the rows and a value of step 1`
		hides    = `"w" in "clear" is a value of step 1, and hides the field`
		constant = `"clear" reads no field of the row`
	)
	alarm := func(value, clear string) string {
		return `,"pattern":{"by":"k","within":100,"clear":"` + clear + `","steps":[{"when":"v > 90","values":{"` + value +
			`":"max(v)"}}]}`
	}
	inVirtualTime(t, "json", func(t *testing.T) {
		m := startManager(t, querytest.Bus(t, ovenReadings()), "one")
		defer m.stop()
		for members, want := range map[string][]string{
			source + alarm("w", "w < 80"):       {hides, constant},
			source + alarm("w", "v < w"):        {hides},
			source + alarm("w", "v < 80"):       nil,
			source + alarm("peak", "v < peak"):  nil,
			source + alarm("peak", "peak < 80"): {constant},
			source + alarm("peak", "true"):      {constant},

			source + `,"lag":{"within":100,"values":{"w":"v"}}` + alarm("w", "v < w"): {refused},
			`"with":{"s":{` + source + `,"select":{"k":"k","v":"v","w":"w"}}},"source":{"query":"s"}` +
				alarm("w", "v < w"): {refused},
			`"with":{"s":{` + source + `,"select":{"k":"k","v":"v"}}},"source":{"query":"s"}` + alarm("w", "v < w"): nil,
		} {
			rows, warnings := m.previewText(members)
			for _, text := range []string{refused, hides, constant} {
				if strings.Contains(rows+warnings, text) != slices.Contains(want, text) {
					t.Errorf("%s gives %s with the warnings %q, want %q", members, rows, warnings, want)
				}
			}
		}
	})
	inVirtualTime(t, "avro", func(t *testing.T) {
		const fields = `{"name":"k","type":"string"},{"name":"v","type":"long"},{"name":"w","type":"long"}`
		s := newPassScene(t, codecs.FormatAvro, avroRecordOf(fields))
		if got, _ := s.previewText(wholeRows + alarm("w", "v < w")); !strings.Contains(got, refused) {
			t.Errorf("got %s, want %s", got, refused)
		}
		s.create(named("q", `"source":{"topic":"in","event_time":"w"}`+alarm("peak", "v < peak")))
		s.register("in", avroRecordOf(fields+`,{"name":"peak","type":"long","default":0}`))
		s.restart("two")
		s.send(`{"k":"a","v":95,"w":0}`)
		s.send(`{"k":"a","v":95,"w":1}`)
		s.wantResults(`{"k":"a","peak":95,"state":"firing"}`) // a stored query outlives a schema that gains the field
	})
}

// TestAggregateInACondition: sum(v) may be a function of an array, so only the records show the mistake.
func TestAggregateInACondition(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		m := startManager(t, querytest.Bus(t, ovenReadings()), "one")
		defer m.stop()
		problem := m.diagnostics(named("q", `"source":`+timedInput+`,"pattern":{"by":"k","within":"1m",`+
			`"steps":[{"when":"sum(v) > 1"}]}`))
		if !strings.Contains(problem, `"values" of a step`) || strings.Contains(problem, `"aggregate"`) {
			t.Errorf("the problem is %q", problem)
		}
	})
}

// withFiringOven runs a test with a query whose key "a" is firing since 0, and has a row at 8 that waits.
func withFiringOven(t *testing.T, name, spec string, test func(t *testing.T, m *managed)) {
	inVirtualTime(t, name, func(t *testing.T) {
		m := startManager(t, querytest.Bus(t, readings("a", 0, 95, 8, 96)), "one")
		defer m.stop()
		m.create(spec)
		m.wantResults(alarmRow("a", 0, "firing"))
		test(t, m)
	})
}

// ovenSpecs returns ovenSpec, and specs that have its pattern in other places.
func ovenSpecs() map[string]string {
	return map[string]string{
		"query":         ovenSpec,
		"stage":         `{"name":"q","with":{"m":{"source":` + timedInput + `,` + ovenPattern + `}},"source":{"query":"m"}}`,
		"after a stage": `{"name":"q","with":{"s":{"source":` + timedInput + `}},"source":{"query":"s"},` + ovenPattern + `}`,
	}
}

// TestEditOfAPattern: an edit of a condition or of "for" keeps the firing alarms.
func TestEditOfAPattern(t *testing.T) {
	t.Parallel()
	edit := strings.NewReplacer(`"v > 90"`, `"v > 50"`, `"v < 80"`, `"v < 45"`, `"for":5`, `"for":2`)
	for name, spec := range ovenSpecs() {
		withFiringOven(t, name, spec, func(t *testing.T, m *managed) {
			m.mustEdit(edit.Replace(spec))
			querytest.Append(t, m.bus, 0, readings("a", 10, 40, 20, 60, 23, 60)...)
			m.wantResults(alarmRow("a", 0, "firing"), alarmRow("a", 0, "cleared"), alarmRow("a", 20, "firing"))
		})
	}
}

// TestEditOfWithin: a firing alarm stays, and expires after the new time.
func TestEditOfWithin(t *testing.T) {
	t.Parallel()
	for name, spec := range ovenSpecs() {
		withFiringOven(t, name, spec, func(t *testing.T, m *managed) {
			m.mustEdit(strings.Replace(spec, `"within":1000`, `"within":2000`, 1))
			querytest.Append(t, m.bus, 0, readings("a", 1500, 60, 1501, 95, 1510, 85)...)
			rows := []string{alarmRow("a", 0, "firing"), alarmRow("a", 0, "cleared"), alarmRow("a", 1501, "firing")}
			m.wantResults(rows...)
			m.mustEdit(strings.Replace(spec, `"within":1000`, `"within":10`, 1))
			querytest.Append(t, m.bus, 0, readings("b", 1520, 0)...)
			m.wantResults(append(rows, alarmRow("a", 1501, "expired"))...)
		})
	}
}

// TestPatternEditsThatNeedReplace: the other edits are refused, and a replacement repeats no alarm.
func TestPatternEditsThatNeedReplace(t *testing.T) {
	t.Parallel()
	withFiringOven(t, "query", ovenSpec, func(t *testing.T, m *managed) {
		for old, next := range map[string]string{
			`"by":["k"]`: `"by":["k","w"]`, `"at_least":1`: `"at_least":2`,
			`first(t)`: `last(t)`, `"since"`: `"from"`, `}}]`: `}},{}]`, `"clear":"v < 80",`: ``,
		} {
			m.wantRebuild(strings.Replace(ovenSpec, old, next, 1), "/pattern")
		}
		m.replace(t.Context(), strings.Replace(ovenSpec, `"within":1000`, `"within":2000`, 1))
		querytest.Append(t, m.bus, 0, readings("a", 1500, 60, 1501, 60)...)
		m.wantResults(alarmRow("a", 0, "firing"), alarmRow("a", 0, "cleared"))
	})
}

// TestLagWithoutKey: the row before may have any key, also after the query has moved to another node.
func TestLagWithoutKey(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		b := querytest.Bus(t, slices.Concat(readings("a", 0, 1), readings("b", 1, 2), readings("c", 2, 3)))
		m := startManager(t, b, "one")
		m.create(lagWithoutKey)
		m.wantResults(`{"before":null}`, `{"before":1}`)
		m.stop()
		m = startManager(t, b, "two")
		defer m.stop()
		querytest.Append(t, b, 0, readings("a", 500, 4, 501, 5, 502, 6)...)
		m.wantResults(`{"before":null}`, `{"before":1}`, `{"before":2}`, `{"before":null}`, `{"before":4}`)
	})
}

// TestEditAddsClear: further matches become alarms, including those of attempts from before the edit.
func TestEditAddsClear(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		m := startManager(t, querytest.Bus(t, readings("a", 0, 95, 8, 96, 9, 96)), "one")
		defer m.stop()
		m.create(strings.Replace(ovenSpec, `"clear":"v < 80",`, "", 1))
		m.mustEdit(ovenSpec)
		querytest.Append(t, m.bus, 0, readings("a", 20, 60, 21, 60)...)
		m.wantResults(`{"k":"a","since":0}`, alarmRow("a", 8, "firing"), alarmRow("a", 8, "cleared"))
	})
}

// TestReadersOfAPattern: a sink, a table and another pattern get the changes of an alarm.
func TestReadersOfAPattern(t *testing.T) {
	t.Parallel()
	spec := strings.TrimSuffix(ovenSpec, "}") + `,"sink":{"topic":"out","key":"k"}}`
	synctest.Test(t, func(t *testing.T) {
		b := querytest.Bus(t, ovenReadings())
		m := startManager(t, b, "one", func(c *manage.ManagerConfig) { c.Sinks = b.Sinks() })
		defer m.stop()
		if err := b.CreateTopic("out", 1); err != nil {
			t.Fatal(err)
		}
		m.create(spec)
		m.create(`{"name":"now","source":{"query":"q","table":{"key":"k"}}}`)
		m.create(`{"name":"long","source":{"query":"q"},"pattern":{"by":"k","for":3,"steps":[{"when":"state == 'firing'"}]}}`)
		querytest.Append(t, m.bus, 0, readings("a", 20, 60)...)
		m.wantRecords("out", alarmRow("a", 3, "firing"), alarmRow("a", 3, "cleared"))
		m.wantResults(alarmRow("a", 3, "firing"), alarmRow("a", 3, "cleared"))
		m.wantTable("now", alarmRow("a", 3, "cleared"))
		querytest.WantRows(t, "long", m.rowsOf("long"), `{"k":"a"}`)
	})
}

// TestTooManyAttempts: a pattern fails instead of losing a match, and runs again with a stricter first step.
func TestTooManyAttempts(t *testing.T) {
	t.Parallel()
	const spec = `{"name":"q","source":` + timedInput + `,"pattern":{"within":10,"steps":[` +
		`{"when":"v > 90","at_least":1,"values":{"since":"first(t)"}},{"when":"v < 0"}]}}`
	synctest.Test(t, func(t *testing.T) {
		records := append(slices.Repeat(readings("a", 0, 95), 1000), readings("a", 5, 99, 12, -1, 20, 0)...)
		m := startManager(t, querytest.Bus(t, records), "one")
		defer m.stop()
		m.create(spec)
		if s := m.status("q"); s.State != "failed" || !strings.Contains(fmt.Sprint(s.Error), "1000 attempts") {
			t.Errorf("the query is %s, with the error %v", s.State, s.Error)
		}
		m.mustEdit(strings.Replace(spec, "v > 90", "v > 95", 1))
		m.wantResults(`{"since":5}`)
	})
}

// TestAlarmsOverMixedReadings: an alarm fires with its last required row, and rows without the tested fields are passed
// over unless a condition takes them.
func TestAlarmsOverMixedReadings(t *testing.T) {
	t.Parallel()
	records := []string{
		`{"t":1,"v":95}`, `{"t":2,"h":40}`, `{"t":3,"v":96}`, `{"t":4,"v":null}`, `{"t":5,"v":97}`, `{"t":6,"v":98}`,
		`{"t":7,"h":41}`, `{"t":9,"h":42}`, `{"t":20,"v":70}`,
	}
	const hot = `{"when":"v > 90","values":{"n":"count()"},"at_least":`
	alarm := func(n int, end string) string {
		return fmt.Sprintf(`{"n":%d,"state":"firing"} {"n":%[1]d,"state":%q}`, n, end)
	}
	synctest.Test(t, func(t *testing.T) {
		m := startManager(t, querytest.Bus(t, records), "one")
		defer m.stop()
		for members, want := range map[string]string{
			`"within":99,"clear":"v < 80","steps":[` + hot + `3}]`:                               alarm(3, "cleared"),
			`"within":99,"clear":"v < 80","steps":[` + hot + `2},{"when":"v > 0","at_least":0}]`: alarm(2, "cleared"),
			`"within":99,"for":8,"clear":"v < 80","steps":[` + hot + `1}]`:                       alarm(4, "cleared"),
			`"within":12,"clear":"v < 80","steps":[` + hot + `3}]`:                               alarm(3, "expired"),

			`"within":99,"steps":[` + hot + `4}]`:                                `{"n":4}`,
			`"within":99,"steps":[` + hot + `1},{"when":"v < n * 20"}]`:          `{"n":4}`,
			`"within":99,"steps":[` + hot + `1},{"when":"coalesce(v, 0) == 0"}]`: `{"n":1} {"n":1} {"n":2}`,
			`"within":99,"steps":[` + hot + `1},{"when":"n > 1"}]`:               `{"n":2}`,
			`"within":99,"steps":[` + hot + `1},{}]`:                             `{"n":1} {"n":1} {"n":2}`,

			`"within":99,"steps":[{"when":"v > 90 and offset() >= 0","at_least":2,"values":{"n":"count()"}}]`: `{"n":2}`,
		} {
			if got, _ := m.previewText(`"source":` + timedInput + `,"pattern":{` + members + `}`); got != want {
				t.Errorf("%s\ngives %s\nwant  %s", members, got, want)
			}
		}
	})
}
