package queries

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"leat/log/bus"
	"leat/queries/manage/change"
	"leat/queries/plan"
	"leat/queries/querytest"
	"leat/queries/stored/catalogue"
)

// droppingLateRows gives the sources of a spec whose event time is t a delay of 0.
func droppingLateRows(spec string) string {
	return strings.ReplaceAll(spec, `"event_time":"t"`, `"event_time":"t","max_out_of_orderness":"0s"`)
}

// lateRowCase is a query "q" for which the record at 1,900 ms is late after the one at 2,000 ms. The text @ marks the
// place for its delay.
type lateRowCase struct{ writer, members string }

func lateRowCases() map[string]lateRowCase {
	const in = `{"topic":"in","event_time":"t"@}`
	const source, count = `"source":` + in, `,"aggregate":{"n":"count()"}`
	return map[string]lateRowCase{
		"tumbling": {"", source + `,"window":{"tumbling":"1s"}` + count},
		"changes":  {"", source + `,"window":{"tumbling":"1s"},"emit":"changes"` + count},
		"hopping":  {"", source + `,"window":{"hopping":"2s","every":"1s"}` + count},
		"session":  {"", source + `,"window":{"session":"50ms"}` + count},
		"ttl":      {"", source + `,"group_by":["k"],"ttl":"50ms"` + count},
		"distinct": {"", source + `,"distinct":{"by":["t"],"within":"1s"}`},
		"pattern":  {"", source + `,"pattern":{"within":"1s","steps":[{"values":{"at":"first(t)"}}]}`},
		"join":     {"", `"join":{"left":` + in + `,"right":` + in + `,"on":[["t","t"]],"window":{"within":"1s"}},"select":{"t":"left.t"}`},
		"stage":    {"", `"with":{"a":{` + source + `}},"source":{"query":"a"},"window":{"tumbling":"1s"}` + count},
		"reader":   {timedIn, fromW + `@,"window":{"tumbling":"1s"}` + count},
		"SQL": {"", `"sql":"SELECT count(*) AS n, window_start FROM tumble(\"in\", t, '1s') GROUP BY window_start",` +
			`"tables":{"in":{"columns":{"t":"bigint"},"event_time":"t"@}}`},
	}
}

// spec returns the spec of the case with a further member, if that is not empty.
func (c lateRowCase) spec(name, member string) string {
	if member != "" {
		member = "," + member
	}
	return named(name, strings.ReplaceAll(c.members, "@", member))
}

func (c lateRowCase) start(t *testing.T, times ...int64) *managed {
	b := querytest.Bus(t, recordsAt(times...))
	m := sinkManager(t, b, b.Sinks(), "one")
	if c.writer != "" {
		m.create(named("w", c.writer))
	}
	settle()
	return m
}

// advisedDelay returns the member that a message asks for.
func advisedDelay(t *testing.T, message string) string {
	t.Helper()
	member := regexp.MustCompile(`"(max_out_of_orderness|allowed_lateness)": "\w+"`).FindString(message)
	if member == "" {
		t.Fatalf("no delay in %q", message)
	}
	return member
}

func (m *managed) wantLate(state string, late int64) {
	m.t.Helper()
	settle()
	if s := m.status("q"); s.State != state || min(1, s.Rows.Late+s.Rows.LateWindows) != late || s.Rebuild != nil {
		m.t.Fatalf("the query is %s with %+v: %s; rebuild %+v", s.State, s.Rows, s.Error, s.Rebuild)
	}
}

// TestLateRowInTheSample: a new query is refused, and the delay that the refusal names is enough.
func TestLateRowInTheSample(t *testing.T) {
	t.Parallel()
	for name, c := range lateRowCases() {
		inVirtualTime(t, name, func(t *testing.T) {
			m := c.start(t, 500, 2000, 1900)
			defer m.stop()
			if _, err := m.Changes.Validate(t.Context(), []byte(c.spec("q", ""))); err == nil {
				t.Error("the spec is valid")
			}
			_, _, _, err := m.Changes.Create(t.Context(), []byte(c.spec("q", "")))
			member := advisedDelay(t, fmt.Sprint(err))
			if !strings.HasSuffix(member, `"1s"`) {
				t.Errorf("the advice is %s", member)
			}
			m.create(c.spec("q", member))
			m.wantLate(stateRunning, 0)
		})
	}
}

// TestDisorderWithoutLateRows: rows that are out of order within their window, or that are not read, need no delay.
func TestDisorderWithoutLateRows(t *testing.T) {
	t.Parallel()
	const windows = `,"window":{"tumbling":"1s"},"aggregate":{"n":"count()"}`
	for name, members := range map[string]string{
		"same window":   timedIn + `,"window":{"tumbling":"5s"},"aggregate":{"n":"count()"}`,
		"same session":  timedIn + `,"window":{"session":"5s"},"aggregate":{"n":"count()"}`,
		"filtered":      timedIn + `,"filter":"t != 1900"` + windows,
		"latest":        `"source":{"topic":"in","event_time":"t","start":"latest"}` + windows,
		"offset":        `"source":{"topic":"in","event_time":"t","start":{"offset":{"0":2}}}` + windows,
		"running total": timedIn + `,"aggregate":{"n":"count()"},"emit":"changes","max_state_bytes":"1MiB"`,
	} {
		inVirtualTime(t, name, func(t *testing.T) {
			m := lateRowCase{}.start(t, 500, 2000, 1900)
			defer m.stop()
			m.create(named("q", members))
			m.wantLate(stateRunning, 0)
		})
	}
}

// TestQueryStopsAtALateRow: an edit with consent goes on without the row, and a replacement with the advised delay has
// the rows of a fresh run.
func TestQueryStopsAtALateRow(t *testing.T) {
	t.Parallel()
	for name, c := range lateRowCases() {
		for _, remedy := range []string{"0s", "late", "replace"} {
			inVirtualTime(t, name+"/"+remedy, func(t *testing.T) {
				m := c.start(t, 500, 1500, 2000)
				defer m.stop()
				m.create(c.spec("q", ""))
				m.wantLate(stateRunning, 0)
				querytest.Append(t, m.bus, 0, slices.Insert(recordsAt(1900, 1950, 90_000, 200_000), 1, "broken")...)
				m.wantLate("failed", 0)
				member := advisedDelay(t, m.status("q").Error)
				text, want, late := c.spec("q", member), change.ByReplace, int64(0)
				option, _, _ := strings.Cut(member, ":")
				switch remedy {
				case "0s":
					text, want, late = c.spec("q", option+`:"0s"`), change.ByEdit, 1
				case "late":
					text, want, late = strings.Replace(c.spec("q", ""), "{", `{"late":{"topic":"late"},`, 1), change.ByEdit, 1
				}
				if got := m.changeTo(change.Cheapest, text); got != want && name+remedy != "ttllate" { // a topic sink needs more state there
					t.Errorf("the method is %s", got)
				}
				m.wantLate(stateRunning, late)
				if remedy == "replace" {
					m.create(c.spec("fresh", member))
					settle()
					if got, want := m.status("q").Rows, m.status("fresh").Rows; got.Used != want.Used || got.In != want.In {
						t.Errorf("the counts are %+v, and %+v in a fresh run", got, want)
					}
					if name == "tumbling" || name == "changes" || name == "SQL" {
						querytest.WantRows(t, "view", m.tableOf("q"), m.tableOf("fresh")...)
					}
				}
			})
		}
	}
}

// TestStoredQueryKeepsDroppingLateRows: it has consent as long as it keeps its spec or its state.
func TestStoredQueryKeepsDroppingLateRows(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		m := lateRowCase{}.start(t, 5, 20, 19)
		defer m.stop()
		stamp := catalogue.NewStamp(plan.Semantics{})
		stamp.PlanRevision = 0
		m.storeSpec(stamp, liveSpec)
		edited := strings.Replace(liveSpec, "{", `{"max_state_bytes":"1GiB",`, 1)
		for i, step := range []func(){
			func() {},
			func() { m.changeTo(change.Cheapest, liveSpec) },
			func() { m.changeTo(change.ByReplace, liveSpec) },
			func() { m.changeTo(change.Cheapest, edited) },
			func() { m.changeTo(change.ByRebuild, edited) },
			func() { m.must(m.restartAnyway) },
		} {
			step()
			m.wantLate(stateRunning, 1)
			if !m.status("q").DropsLateRows {
				t.Errorf("step %d: the status shows no consent", i)
			}
		}
		_, err := m.Changes.Change(t.Context(), change.Cheapest, []byte(strings.Replace(edited, "count()", "max(t)", 1)))
		advisedDelay(t, fmt.Sprint(err))
	})
}

func TestMirrorWaitsAMinuteByDefault(t *testing.T) {
	withMirror(t, 1, func(s *mirrorScene) {
		s.copy(0, 59, 60, 58, 119)
		s.create(named("q", `"source":{"topic":"prod.t"},`+countByMinute))
		if rows, at := s.rowsOf("q"), s.status("q").Partitions[0].Watermark; rows != nil || *at != kafkaEpochMs+59_000 {
			t.Errorf("the results are %s at the watermark %d", rows, *at)
		}
		s.copy(0, 120)
		if rows := s.rowsOf("q"); len(rows) != 1 || !strings.Contains(rows[0], `"n":2`) {
			t.Errorf("the results are %s", rows)
		}
		s.copy(0, 57)
		s.wantLate("failed", 0)
		if member := advisedDelay(t, s.status("q").Error); !strings.HasSuffix(member, `"5m"`) {
			t.Errorf("the advice is %s", member)
		}
	})
}

// TestTimesInTheFuture: a record moves the watermark at most to its append time, and not at all from an hour on.
func TestTimesInTheFuture(t *testing.T) {
	t.Parallel()
	const hour = 3_600_000
	for _, c := range []struct{ ahead, watermark int64 }{
		{-1, -1}, {1, 0}, {1001, 0}, {hour - 1, 0}, {hour, -120_000}, {50 * 365 * 24 * hour, -120_000},
	} {
		for _, format := range []string{`{"t":%d}`, `{"t":"%d"}`} {
			inVirtualTime(t, fmt.Sprint(c.ahead, format), func(t *testing.T) {
				b, now := querytest.Bus(t, nil), time.Now().UnixMilli()
				b.SetTime(now)
				querytest.Append(t, b, 0, fmt.Sprintf(format, now-120_000), fmt.Sprintf(format, now+c.ahead))
				m := startManager(t, b, "one")
				defer m.stop()
				spec := named("q", timedIn+`,"window":{"tumbling":"1d","offset":"1s"},"aggregate":{"n":"count()"}`)
				m.create(spec)
				settle()
				if got := *m.status("q").Partitions[0].Watermark - now; got != c.watermark {
					t.Errorf("the watermark is %d ms after the append time", got)
				}
				why := m.Status.WhyNoRows(t.Context(), "q")
				if (why.Reason == "future") != (c.ahead > 1000) {
					t.Fatalf("the explanation is %+v", why)
				}
				if member := regexp.MustCompile(`"max_ahead": "\w+"`).FindString(why.Advice); member != "" {
					m.changeTo(change.Cheapest, strings.Replace(spec, `"t"`, `"t",`+member, 1))
					if rows := m.rowsOf("q"); len(rows) != 1 {
						t.Errorf("with %s, the results are %s", member, rows)
					}
				}
			})
		}
	}
}

// TestOutageIsNoSilence: a key that reports again before the end of an outage's gap was not silent, and another one is
// reported at that end.
func TestOutageIsNoSilence(t *testing.T) {
	t.Parallel()
	const (
		in     = `"source":{"topic":"in"}`
		having = `,"group_by":["id"],"aggregate":{"last":"max(t)"},"having":"last < now() - duration('1m')",` +
			`"max_state_bytes":"1MiB"`
		silent = `,"pattern":{"by":["id"],"for":"1m","steps":[{}]}`
	)
	for name, c := range map[string]struct{ writer, reader string }{
		"now":           {"", in + having},
		"now of reader": {in, fromW + having},
		"now in SQL": {"", `"sql":"SELECT id FROM \"in\" GROUP BY id HAVING to_timestamp(max(t) / 1000) < now() - interval '1m'",` +
			`"tables":{"in":{"columns":{"id":"bigint","t":"bigint"}}}`},
		"for":            {"", in + silent},
		"for of reader":  {in, fromW + silent},
		"for in a stage": {"", `"with":{"a":{` + in + `}},"source":{"query":"a"}` + silent},
	} {
		t.Run(name, func(t *testing.T) {
			withQuietTopics(t, func(s quietTopics) {
				s.send("in", 0)
				querytest.Append(t, s.bus, 0, fmt.Sprintf(`{"id":8,"t":%d}`, logStart))
				if c.writer != "" {
					s.create(named("w", c.writer))
				}
				s.create(named("q", c.reader))
				s.wantAt(50_000, 0)
				s.bus.AddGap(bus.Gap{FromMs: logStart + 50_000, UntilMs: logStart + 110_000})
				s.wantAt(80_000, 0)
				s.send("in", 80_000)
				s.wantAt(109_999, 0)
				s.wantAt(110_000, 1)
				if rows := strings.Join(s.rowsOf("q"), ""); !strings.Contains(rows, `"id":8`) {
					t.Errorf("the results are %s", rows)
				}
			})
		})
	}
}
