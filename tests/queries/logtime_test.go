package queries

import (
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"leat/internal/fault"
	"leat/internal/howto"
	"leat/log/bus"
	"leat/queries/manage"
	"leat/queries/querytest"
	"leat/queries/querytest/fakebus"
)

// logStart is the log time at which the tests in this file begin, a whole hour.
const logStart = 1_800_000_000_000

// quietTopics has the topics "in" and "other" with eight partitions each, of which only the first gets records.
type quietTopics struct{ *managed }

func withQuietTopics(t *testing.T, test func(s quietTopics), options ...func(*manage.ManagerConfig)) {
	synctest.Test(t, func(t *testing.T) {
		b := querytest.Bus(t, make([][]string, 8)...)
		if err := b.CreateTopic("other", 8); err != nil {
			t.Fatal(err)
		}
		b.SetTime(logStart)
		m := startManager(t, b, "one", options...)
		defer m.stop()
		test(quietTopics{m})
	})
}

// send appends a record whose event time t is ms after logStart.
func (s quietTopics) send(topic string, ms int64) {
	if err := s.bus.Append(topic, 0, fmt.Appendf(nil, `{"id":7,"t":%d}`, logStart+ms)); err != nil {
		s.t.Fatal(err)
	}
}

// wantAt moves the log time to ms after logStart, and checks the number of results of the query q.
func (s quietTopics) wantAt(ms int64, rows int) {
	s.t.Helper()
	s.bus.SetTime(logStart + ms)
	settle()
	if got := s.rowsOf("q"); len(got) != rows {
		s.t.Errorf("at %d ms, the results are %s, want %d", ms, got, rows)
	}
}

// wantSilence checks that the queries neither commit nor poll the log time once all their state has expired.
func (s quietTopics) wantSilence() {
	s.t.Helper()
	s.bus.Pass(24 * 3_600_000)
	settle()
	settle()
	var commits atomic.Int64
	s.bus.Watch(func(bus.Txn) { commits.Add(1) })
	asked := s.bus.AskedQuiet()
	for range 10 {
		s.bus.Pass(10_000)
		settle()
	}
	if asked = s.bus.AskedQuiet() - asked; commits.Load() > 0 || asked > 0 {
		s.t.Errorf("with nothing pending, there were %d commits and %d requests for the log time", commits.Load(), asked)
	}
}

const (
	countByMinute = `"window":{"tumbling":"1m"},"aggregate":{"n":"count()"}`
	bothSides     = `"left":{"topic":"in"TIME},"right":{"topic":"other"TIME},"on":[["id","id"]]`
)

// TestRowsFollowLogTime: each kind of step emits its rows in the millisecond in which they become final, without any
// further record. So does a query that reads other queries.
func TestRowsFollowLogTime(t *testing.T) {
	t.Parallel()
	const in, fromW0 = `"source":{"topic":"in"TIME}`, `"source":{"query":"w0"}`
	const unmatched = `"join":{"type":"left",` + bothSides + `,"filter":"right.id < 0","window":{"after":"5m"}}`
	for name, c := range map[string]struct {
		specs []string // the last one is q, and the others are w0, w1 and so on
		dueMs int64
		rows  int
	}{
		"tumbling": {[]string{in + "," + countByMinute}, 60_000, 1},
		"session":  {[]string{in + `,"window":{"session":"9s"},"aggregate":{"n":"count()"}`}, 9000, 1},
		"ttl":      {[]string{in + `,"group_by":["id"],"ttl":"9s","aggregate":{"n":"count()"}`}, 9000, 1},
		"distinct": {[]string{in + `,"distinct":{"by":["id"],"within":"1m"}`}, 1, 1},
		"top":      {[]string{in + `,"window":{"tumbling":"1m"},"top":{"n":1,"by":"id"}`}, 60_000, 1},
		"over":     {[]string{in + `,"over":{"values":{"n":"count()"}},"max_disk_bytes":"1GiB"`}, 1, 1},
		"union":    {[]string{`"source":[{"topic":"in"TIME},{"topic":"other"TIME}],` + countByMinute}, 60_000, 1},

		"interval join": {[]string{`"join":{` + bothSides + `,"window":{"within":"5m"}}`}, 1, 1},
		"tumbling join": {[]string{`"join":{` + bothSides + `,"window":{"tumbling":"1m"}}`}, 60_000, 1},
		"outer join":    {[]string{unmatched}, 300_001, 1},
		"table join": {[]string{`"join":{"left":{"topic":"in"TIME},"right":{"topic":"other"TIME,"table":{"ttl":"1h"}},
			"on":[["id","id"]]}`}, 1, 1},
		"window after an outer join": {[]string{unmatched + "," + countByMinute}, 360_000, 1},

		"reader of a filter":      {[]string{in, fromW0 + "," + countByMinute}, 60_000, 1},
		"reader of a reader":      {[]string{in, fromW0, `"source":{"query":"w1"},` + countByMinute}, 60_000, 1},
		"reader of an outer join": {[]string{unmatched, fromW0 + "," + countByMinute}, 360_000, 1},
		"reader of windows": {[]string{
			in + `,"window":{"tumbling":"1s"},"aggregate":{"n":"count()"}`, fromW0 + "," + countByMinute}, 60_000, 1},
	} {
		for times, delayMs := range map[string]int64{
			``: 0, `,"event_time":"append_time()"`: 0, `,"event_time":"t","max_delay":"5s"`: 5000,
		} {
			t.Run(name+times, func(t *testing.T) {
				withQuietTopics(t, func(s quietTopics) {
					s.send("in", 0)
					s.send("other", 0)
					for i, members := range c.specs {
						name := fmt.Sprint("w", i)
						if i == len(c.specs)-1 {
							name = "q"
						}
						s.create(named(name, strings.ReplaceAll(members, "TIME", times)))
					}
					s.wantAt(delayMs+c.dueMs-1, 0)
					s.wantAt(delayMs+c.dueMs, c.rows)
					s.wantSilence()
				})
			})
		}
	}
}

// TestWatermarkStandsInAGap: with "max_delay", a window stays open during a gap, and takes the records that waited.
// That also holds for a reader of the query, or of its sink's topic. Windows by append time ignore the gap.
func TestWatermarkStandsInAGap(t *testing.T) {
	t.Parallel()
	const delayed = `"source":{"topic":"in","event_time":"t","max_delay":"5s"}`
	for name, c := range map[string]struct {
		writer, reader string
		dueMs          int64
		count          int
	}{
		"topic":       {"", delayed, 110_000, 2},
		"query":       {delayed, fromW, 110_000, 2},
		"sink":        {delayed + `,"sink":{"topic":"out"}`, `"source":{"topic":"out","event_time":"t"}`, 110_000, 2},
		"append time": {"", `"source":{"topic":"in"}`, 60_000, 1},
	} {
		t.Run(name, func(t *testing.T) {
			withQuietTopics(t, func(s quietTopics) {
				s.send("in", 0)
				if c.writer != "" {
					s.create(named("w", c.writer))
				}
				s.create(named("q", c.reader+","+countByMinute))
				s.wantAt(50_000, 0)
				s.bus.AddGap(bus.Gap{FromMs: logStart + 50_000, UntilMs: logStart + 110_000})
				if c.dueMs > 80_000 {
					s.wantAt(80_000, 0)
					s.send("in", 80_000)
					s.wantAt(90_000, 0)
					s.send("in", 55_000)
				}
				s.wantAt(c.dueMs-1, 0)
				s.wantAt(c.dueMs, 1)
				if rows := strings.Join(s.rowsOf("q"), ""); !strings.Contains(rows, fmt.Sprintf(`"n":%d`, c.count)) {
					s.t.Errorf("the results are %s", rows)
				}
			}, func(c *manage.ManagerConfig) { c.Sinks = c.Topics.(*fakebus.Bus).Sinks() })
		})
	}
}

// TestOtherTimesIgnoreLogTime: log time does not advance a watermark of producer-set times, because future records may
// have any such time.
func TestOtherTimesIgnoreLogTime(t *testing.T) {
	t.Parallel()
	for _, eventTime := range []string{"t", "produce_time()", "append_time", "append_time() - id"} {
		withQuietTopics(t, func(s quietTopics) {
			s.send("in", 0)
			s.create(named("q", `"source":{"topic":"in","event_time":"`+eventTime+`"},`+countByMinute))
			s.wantAt(3_600_000, 0)
			if asked := s.bus.AskedQuiet(); asked > 0 {
				s.t.Errorf("%s: %d requests for the log time", eventTime, asked)
			}
		})
	}
}

// TestReaderWaitsForPausedWriter: log time does not move a reader's watermark past rows that its writer has not written
// yet.
func TestReaderWaitsForPausedWriter(t *testing.T) {
	t.Parallel()
	for _, hasRead := range []bool{false, true} {
		withQuietTopics(t, func(s quietTopics) {
			s.create(named("w", `"source":{"topic":"in"},"window":{"tumbling":"1s"},"aggregate":{"n":"count()"}`))
			s.create(named("q", fromW+","+countByMinute+`,"select":{"n":"n"}`))
			s.send("in", 0)
			s.wantAt(2000, 0)
			if hasRead {
				s.send("in", 0)
				settle()
			}
			if err := s.Changes.Pause(s.t.Context(), "w"); err != nil {
				s.t.Fatal(err)
			}
			settle()
			if !hasRead {
				s.send("in", 0)
			}
			s.wantAt(120_000, 0)
			if err := s.Changes.Resume(s.t.Context(), "w"); err != nil {
				s.t.Fatal(err)
			}
			querytest.WantRows(s.t, "after the pause", s.rowsOf("q"), `{"n":2}`)
		})
	}
}

// TestNewPartitionBehindLogTime: a row is not late by its append time, even if its shard is behind the watermark.
func TestNewPartitionBehindLogTime(t *testing.T) {
	t.Parallel()
	withQuietTopics(t, func(s quietTopics) {
		s.send("in", 0)
		s.create(named("q", `"source":{"topic":"in"},`+countByMinute))
		s.wantAt(60_000, 1)
		if err := s.bus.Grow("in", 9); err != nil {
			s.t.Fatal(err)
		}
		s.bus.SetTime(logStart + 59_990)
		querytest.Append(s.t, s.bus, 8, `{}`)
		s.wantAt(120_000, 2)
	}, func(c *manage.ManagerConfig) { c.Options.GrowthCheck = time.Second })
}

// TestLogTimeBesideIdleTimeout: the log time of one side does not make the rows of an idle side late.
func TestLogTimeBesideIdleTimeout(t *testing.T) {
	t.Parallel()
	withQuietTopics(t, func(s quietTopics) {
		s.create(named("q", `"join":{"left":{"topic":"in","event_time":"t","idle_timeout":"1s"},
			"right":{"topic":"other"},"on":[["id","id"]],"window":{"within":"5m"}}`))
		s.send("other", 0)
		for i := range 3 {
			s.send("in", int64(1+i))
			s.wantAt(int64(1+i)*3_600_000, i)
		}
		s.wantAdvice(`add "idle_advance": true`)
	})
}

// TestLogTimeBesideOtherSources: the last rows are emitted if every other input has ended or advances while idle. That
// also holds if the inputs are combined in an upstream query.
func TestLogTimeBesideOtherSources(t *testing.T) {
	t.Parallel()
	const (
		idle     = `,"idle_timeout":"1s","idle_advance":true`
		appended = `{"topic":"in"` + idle + `}`
		timed    = `{"topic":"other","event_time":"t"` + idle + `}`
		bounded  = `{"topic":"other","until":"end"}`
		count    = fromW + "," + countByMinute
	)
	join := func(left, right string) string {
		return `"join":{"left":` + left + `,"right":` + right + `,"on":[["id","id"]],"window":{"within":"2s"}}`
	}
	for name, c := range map[string]struct{ writer, query string }{
		"append time":   {"", join(`{"topic":"in"}`, timed)},
		"max_delay":     {"", join(`{"topic":"in","event_time":"t","max_delay":"5s"}`, timed)},
		"filter":        {`"source":` + appended, join(`{"query":"w"}`, timed)},
		"union":         {`"source":[` + appended + `,` + timed + `]`, count},
		"bounded union": {`"source":[{"topic":"in"},` + bounded + `]`, count},
		"bounded join":  {join(`{"topic":"in"}`, bounded), count},
	} {
		t.Run(name, func(t *testing.T) {
			withQuietTopics(t, func(s quietTopics) {
				s.send("in", 0)
				s.send("other", 0)
				if c.writer != "" {
					s.create(named("w", c.writer))
				}
				s.create(named("q", c.query))
				s.wantAt(0, 0)
				s.wantAt(120_000, 1)
			})
		})
	}
}

// TestAdviceForEmptyPartitions: the warning at creation and the explanation of the missing rows recommend the same
// setting, and that setting produces the rows.
func TestAdviceForEmptyPartitions(t *testing.T) {
	t.Parallel()
	join := func(times string) string {
		return named("q", strings.ReplaceAll(`"join":{`+bothSides+`,"window":{"within":"5m"}}`, "TIME", `,"event_time":"t"`+times))
	}
	for delayMs, want := range map[int64]string{
		100: `"max_delay": "5s"`, 20_000: `"max_delay": "1m"`, 3_600_000: howto.RunQuery, -3_600_000: howto.RunQuery,
	} {
		withQuietTopics(t, func(s quietTopics) {
			s.send("in", 0)
			s.send("other", -delayMs)
			_, warnings, _, err := s.Changes.Create(s.t.Context(), []byte(join("")))
			settle()
			why := s.Status.WhyNoRows(s.t.Context(), "q")
			advice := want
			if delayMs < 0 { // the record from the future is the first obstacle
				advice = `"max_ahead"`
			}
			if err != nil || len(warnings) == 0 || !strings.Contains(warnings[0], want) || !strings.Contains(why.Advice, advice) {
				s.t.Fatalf("a delay of %d ms gets %q, %+v, %v; want %s", delayMs, warnings, why, err, want)
			}
			warnings, err = s.Changes.Validate(s.t.Context(), []byte(join(`,"max_delay":"5s"`)))
			if late := strings.Contains(fmt.Sprint(warnings), "can be late"); err != nil || late != (delayMs > 5000) {
				s.t.Errorf("a delay of %d ms and a max_delay of 5s get %q, %v", delayMs, warnings, err)
			}
			if want != howto.RunQuery {
				s.must(s.Changes.Delete)
				s.create(join("," + want))
				s.wantAt(60_001, 1)
			}
		})
	}
}

// wantAdvice checks the reason why the query q has no next row.
func (s quietTopics) wantAdvice(want string) {
	s.t.Helper()
	settle()
	if why := s.Status.WhyNoRows(s.t.Context(), "q"); !strings.Contains(why.Message+why.Advice, want) {
		s.t.Errorf("the explanation %+v lacks %s", why, want)
	}
}

func (s quietTopics) mustRebuild(spec string) {
	s.t.Helper()
	if _, err := s.rebuild(spec); err != nil {
		s.t.Fatal(err)
	}
}

func TestAdviceForJoinOfOldRecords(t *testing.T) {
	t.Parallel()
	withQuietTopics(t, func(s quietTopics) {
		join := strings.ReplaceAll(`"join":{`+bothSides+`,"window":{"within":"5m"}}`, "TIME", `,"event_time":"t"`)
		s.send("in", -3_600_000)
		s.create(named("q", join))
		s.wantAdvice(`"emit": "changes"`)
		s.mustRebuild(named("q", join+`,"emit":"changes"`))
		s.wantAdvice("no match for 1 row")
		s.send("other", -3_600_000)
		s.wantAt(0, 1)
		s.wantAdvice("has read all records")
	})
}

// TestAdviceForReaderOfFilter: the empty partitions of a query that does not wait are reported to a reader that does.
func TestAdviceForReaderOfFilter(t *testing.T) {
	t.Parallel()
	withQuietTopics(t, func(s quietTopics) {
		s.send("in", 0)
		s.create(named("w", `"source":{"topic":"in","event_time":"t"}`))
		_, warnings, _, err := s.Changes.Create(s.t.Context(), []byte(named("q", fromW+","+countByMinute)))
		if err != nil || !strings.Contains(fmt.Sprint(warnings), `query "w"; in that query, add "max_delay": "5s"`) {
			s.t.Errorf("got %q, %v", warnings, err)
		}
		s.wantAdvice(`in query "w", add "max_delay": "5s"`)
	})
}

// TestTopicOfWriterWithMaxDelay: the reader of a sink's topic does not wait for the empty partitions of the writer. Its
// last window closes only if it reads the writer directly, which the advice says.
func TestTopicOfWriterWithMaxDelay(t *testing.T) {
	t.Parallel()
	withQuietTopics(t, func(s quietTopics) {
		s.send("in", 0)
		s.create(named("w", `"source":{"topic":"in","event_time":"t","max_delay":"5s"},"sink":{"topic":"out"}`))
		s.create(named("q", `"source":{"topic":"out","event_time":"t"},`+countByMinute))
		s.wantAt(60_000, 0)
		s.wantAdvice(`read {"query": "w"}`)
		s.send("in", 60_000)
		s.wantAt(64_999, 0)
		s.wantAt(65_000, 1)
		s.must(s.Changes.Delete)
		s.create(named("q", fromW+","+countByMinute))
		s.wantAt(125_000, 2)
	}, func(c *manage.ManagerConfig) { c.Sinks = c.Topics.(*fakebus.Bus).Sinks() })
}

func TestMaxDelayIsRefused(t *testing.T) {
	t.Parallel()
	withQuietTopics(t, func(s quietTopics) {
		for members, want := range map[string]string{
			``:                                       `needs "event_time"`,
			`,"event_time":"t","table":{"key":"id"}`: `for a table`,
			`,"event_time":"t","max_out_of_orderness":"1s"`: `remove "max_out_of_orderness"`,
			`,"event_time":"t","idle_timeout":"1s"`:         `remove "idle_timeout"`,
			`,"event_time":"t","idle_advance":false`:        `remove "idle_advance"`,
			`,"event_time":"t","max_ahead":"1s"`:            `remove "max_ahead"`,
		} {
			_, _, _, err := s.Changes.Create(s.t.Context(), []byte(named("q", `"source":{"topic":"in","max_delay":"5s"`+members+`}`)))
			if fault.As(err) == nil || !strings.Contains(err.Error(), want) {
				s.t.Errorf("%s: got %v, want %s", members, err, want)
			}
		}
	})
}
