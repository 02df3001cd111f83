package queries

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"leat/queries/engine"
	"leat/queries/manage"
	"leat/queries/querytest"
	"leat/queries/querytest/fakebus"
	"leat/queries/querytest/fetchtest"
)

const (
	chainSource = `{"topic":"in","event_time":"t"}`
	perSecond   = `"source":` + chainSource + `,"group_by":["k"],"window":{"tumbling":"1s"},"aggregate":{"n":"count()","last":"max(t)"}`
	toMiddle    = `,"sink":{"topic":"middle"}`
	toMiddleByK = `,"sink":{"topic":"middle","key":"k"}`
)

// chainReader returns the query "q", which counts the rows of "middle" in windows of five seconds.
func chainReader(eventTime string) string {
	return `{"name":"q","source":{"topic":"middle","event_time":"` + eventTime + `"},"window":{"tumbling":"5s"},"aggregate":{"n":"count()"}}`
}

// sendSeconds appends one record for each second of a range to a partition of "in", and lets the queries run. Partition
// 0 always has the same key; the others have a new key in each record.
func sendSeconds(t *testing.T, b *fakebus.Bus, p int32, from, to int) {
	for second := from; second < to; second++ {
		querytest.Append(t, b, p, fmt.Sprintf(`{"t":%d,"k":"%d","p":%d}`, 1000*second, int(p)*(100+second), p))
	}
	time.Sleep(5 * time.Second) // virtual time
}

// wantChained checks that the first three windows of "q" have all rows of "middle" with their times.
func (m *managed) wantChained(eventTime string) {
	m.t.Helper()
	var counts [3]int
	topic, _ := m.bus.Topic("middle")
	for p := range topic.Partitions {
		for _, record := range querytest.Records(m.t, m.bus, "middle", p) {
			var row any
			_, value, _ := strings.Cut(record, "=")
			_ = json.Unmarshal([]byte(value), &row) // a tombstone has no time
			for name := range strings.SplitSeq(eventTime, ".") {
				members, _ := row.(map[string]any)
				row = members[name]
			}
			if ms, ok := row.(float64); ok && ms < 15_000 {
				counts[int(ms)/5000]++
			}
		}
	}
	rows, err := fetchtest.Results(m.Logs, "q", 0, 3)
	if err != nil {
		m.t.Fatal(err)
	}
	var want []string
	for i, n := range counts {
		want = append(want, fmt.Sprintf(`{"n":%d,"window_start":%d,"window_end":%d}`, n, 5000*i, 5000*i+5000))
	}
	querytest.WantRows(m.t, "results", rows.Rows, want...)
	if s := m.status("q"); s.Rows.Late > 0 || s.Waiting != nil {
		m.t.Errorf("%+v, %+v", s.Rows, s.Waiting)
	}
}

// TestChainOfQueries: a query over the sink topic of another query closes its windows with all their rows. That holds
// whether it is created before or after the rows, and although the input partitions get their records in turns.
func TestChainOfQueries(t *testing.T) {
	t.Parallel()
	sessions := `"source":` + chainSource + `,"group_by":["k"],"aggregate":{"last":"max(t)","first":"min(t)"},`
	join := `"join":{"on":[["p","p"]],"left":` + chainSource + `,"right":` + chainSource + `,"window":`
	for name, c := range map[string]struct{ writer, eventTime string }{
		"windows":            {perSecond + toMiddle, "window_start"},
		"windows by key":     {perSecond + `,"filter":"p == 0"` + toMiddleByK, "window_end"},
		"times in windows":   {strings.Replace(perSecond, `"1s"`, `"7s"`, 1) + toMiddleByK, "last"},
		"renamed":            {perSecond + `,"select":{"at":"window_start"}` + toMiddle, "at"},
		"computed":           {perSecond + `,"select":{"at":"window_start + 1"}` + toMiddle, "at"},
		"changes":            {perSecond + `,"emit":"changes"` + toMiddle, "window_start"},
		"changes by key":     {perSecond + `,"emit":"changes"` + toMiddleByK, "window_start"},
		"running":            {sessions + `"max_state_bytes":1000000,"emit":"changes"` + toMiddleByK, "last"},
		"ends of sessions":   {sessions + `"window":{"session":"1500ms"}` + toMiddle, "window_end"},
		"starts of sessions": {sessions + `"window":{"session":"1500ms"},"filter":"t < 20000"` + toMiddle, "window_start"},
		"ttl":                {sessions + `"ttl":"1500ms"` + toMiddleByK, "last"},
		"join":               {join + `{"within":"3s"}}` + toMiddle, "left.t"},
		"tumbling join":      {join + `{"tumbling":"7s"}}` + toMiddle, "right.t"},
		"distinct":           {`"source":` + chainSource + `,"filter":"p > 1","distinct":{"by":["k"],"within":"1s"}` + toMiddle, "t"},
		"copy":               {`"source":{"topic":"in"}` + toMiddle, "t"},
		"filter":             {`"source":{"topic":"in"},"filter":"p != 1"` + toMiddle, "t"},
		"sparse filter":      {`"source":{"topic":"in"},"filter":"p == 0 or t == 1000 or t == 13000","select":{"at":"t"}` + toMiddle, "at"},
		"time unknown":       {`"source":` + chainSource + `,"filter":"p != 1","select":{"at":"t + offset() % 2"}` + toMiddle, "at"},
		"filter and compute": {`"source":{"topic":"in"},"filter":"p != 1","select":{"at":"t + 1"}` + toMiddle, "at"},
	} {
		for _, order := range []string{"before", "after"} {
			t.Run(name+", read "+order, func(t *testing.T) {
				t.Parallel()
				synctest.Test(t, func(t *testing.T) {
					b := querytest.Bus(t, nil, nil, nil)
					sinks := b.Sinks()
					m := sinkManager(t, b, sinks, "one")
					defer func() { m.stop() }()
					m.create(`{"name":"w",` + c.writer + `}`)
					if order == "before" {
						m.create(chainReader(c.eventTime))
					}
					for _, seconds := range [][2]int{{0, 12}, {12, 30}} {
						for p := range int32(3) {
							sendSeconds(t, b, p, seconds[0], seconds[1])
						}
						if name != "running" { // it would write all groups again, with their old times
							m.stop()
							m = sinkManager(t, b, sinks, fmt.Sprint(seconds))
						}
					}
					if _, warnings, _, err := m.Changes.Create(t.Context(), []byte(chainReader(c.eventTime))); err != nil || len(warnings) > 0 {
						t.Fatalf("%q, %v", warnings, err)
					}
					time.Sleep(10 * time.Second) // virtual time
					m.wantChained(c.eventTime)
				})
			})
		}
	}
}

// TestChainOfRejectedRows: the topics of late rows and dead letters have records in one partition only.
func TestChainOfRejectedRows(t *testing.T) {
	t.Parallel()
	for member, eventTime := range map[string]string{"late": `,"event_time":"event_time"`, "on_error": ""} {
		synctest.Test(t, func(t *testing.T) {
			b := querytest.Bus(t, []string{`{"t":99000}`, `{"t":21000}`, `{"t":1000}`, `{}`}, nil)
			m := sinkManager(t, b, b.Sinks(), "one")
			defer m.stop()
			m.create(`{"name":"w",` + droppingLateRows(perSecond) + `,"` + member + `":{"topic":"middle"}}`)
			m.create(`{"name":"q","source":{"topic":"middle"` + eventTime + `},"window":{"tumbling":"5s"},"aggregate":{"n":"count()"}}`)
			b.SetTime(20_000)
			querytest.Append(t, b, 0, `{}`)
			time.Sleep(10 * time.Second) // virtual time
			if s := m.status("q"); s.Rows.Out != 1 || s.Rows.Late != 0 {
				t.Errorf("%s: %+v", member, s.Rows)
			}
		})
	}
}

// TestTopicWithOtherWriters: a reader waits for all partitions unless a single query writes all records of the topic.
func TestTopicWithOtherWriters(t *testing.T) {
	t.Parallel()
	for _, other := range []string{"producer", "producer in the sink's own topic", "query"} {
		synctest.Test(t, func(t *testing.T) {
			b := querytest.Bus(t, nil, nil)
			b.SetTime(time.Now().UnixMilli()) // topics and queries have the same clock
			if !strings.HasSuffix(other, "own topic") {
				if err := b.CreateTopic("middle", 2); err != nil {
					t.Fatal(err)
				}
			}
			m := sinkManager(t, b, b.Sinks(), "one")
			defer m.stop()
			m.create(`{"name":"w",` + perSecond + toMiddle + `}`)
			if other == "query" {
				m.create(`{"name":"v",` + perSecond + toMiddle + `}`)
			} else if err := b.Append("middle", 1, []byte(`{"window_start":0}`)); err != nil {
				t.Fatal(err)
			}
			m.create(chainReader("window_start"))
			sendSeconds(t, b, 0, 0, 20)
			sendSeconds(t, b, 1, 0, 20)
			m.wantResults()
		})
	}
}

// TestChainAfterARestart: the rows of the writer's first run are not mistaken for records of a producer.
func TestChainAfterARestart(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		b := querytest.Bus(t, nil, nil)
		b.SetTime(time.Now().UnixMilli()) // topics and queries have the same clock
		m := sinkManager(t, b, b.Sinks(), "one")
		defer m.stop()
		m.create(`{"name":"w",` + perSecond + toMiddle + `}`)
		m.create(strings.Replace(chainReader("window_start"), "{", `{"late":{"topic":"late"},`, 1))
		for _, from := range []int{0, 10} {
			sendSeconds(t, b, 0, from, from+10)
			sendSeconds(t, b, 1, from, from+10)
			if err := m.restartAnyway(t.Context(), "w"); err != nil {
				t.Fatal(err)
			}
		}
		if s := m.status("q"); s.Rows.Out != 3 {
			t.Errorf("%+v", s.Rows)
		}
	})
}

// TestChainThroughQueriesWithoutState: a reader follows the first query of a chain through those that only pass its
// rows on.
func TestChainThroughQueriesWithoutState(t *testing.T) {
	t.Parallel()
	const (
		toFirst    = `,"sink":{"topic":"first"}`
		toFirstByK = `,"sink":{"topic":"first","key":"k"}`
		fromFirst  = `"source":{"topic":"first"}`
		fewKeys    = perSecond + `,"filter":"p == 0"` + toFirstByK
	)
	for name, c := range map[string]struct {
		writers   []string
		eventTime string
	}{
		"keys":    {[]string{fewKeys, fromFirst + toMiddle}, "window_start"},
		"renamed": {[]string{fewKeys, fromFirst + `,"select":{"at":"window_start"}` + toMiddle}, "at"},
		"twice":   {[]string{fewKeys, fromFirst + `,"sink":{"topic":"second"}`, `"source":{"topic":"second"}` + toMiddle}, "window_start"},
		"filters": {[]string{`"source":{"topic":"in"},"filter":"p != 1"` + toFirst, fromFirst + `,"filter":"p != 2"` + toMiddle}, "t"},
		"changes": {[]string{perSecond + `,"emit":"changes"` + toFirst, fromFirst + toMiddle}, "window_start"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				b := querytest.Bus(t, nil, nil, nil)
				m := sinkManager(t, b, b.Sinks(), "one")
				defer m.stop()
				for i, members := range c.writers {
					m.create(fmt.Sprintf(`{"name":"w%d",%s}`, i, members))
				}
				m.create(chainReader(c.eventTime))
				for _, seconds := range [][2]int{{0, 12}, {12, 30}} {
					for p := range int32(3) {
						sendSeconds(t, b, p, seconds[0], seconds[1])
					}
				}
				m.wantChained(c.eventTime)
				another := strings.Replace(chainReader(c.eventTime), `"q"`, `"r"`, 1)
				if _, warnings, _, err := m.Changes.Create(t.Context(), []byte(another)); err != nil || len(warnings) > 0 {
					t.Errorf("%q, %v", warnings, err)
				}
			})
		})
	}
}

// TestDroppedRecordsMakeNoRowLate: partition 1 is behind the other one, and the writer drops its first records.
func TestDroppedRecordsMakeNoRowLate(t *testing.T) {
	t.Parallel()
	dropped := func(ms int) string { return fmt.Sprintf(`{"t":%d}`, ms) }
	for name, c := range map[string]struct {
		selects, eventTime string
		first              []string
	}{
		"computed by the reader": {"", "t + 0", []string{dropped(0)}},
		"computed by the writer": {`,"select":{"at":"t + 0"}`, "at", []string{dropped(0)}},
		"computed by both":       {`,"select":{"at":"t + 0"}`, "at + 0", []string{dropped(0)}},
		"one wrong clock":        {"", "t", []string{dropped(0), dropped(99_000)}},
		"another kind is ahead":  {"", "t", []string{dropped(20_000), dropped(0), dropped(20_500), dropped(20_900)}},
	} {
		synctest.Test(t, func(t *testing.T) {
			b := querytest.Bus(t, nil, c.first)
			m := sinkManager(t, b, b.Sinks(), "one")
			defer m.stop()
			m.create(`{"name":"w","source":{"topic":"in"},"filter":"has(k)"` + c.selects + toMiddle + `}`)
			m.create(chainReader(c.eventTime))
			sendSeconds(t, b, 0, 0, 20)
			sendSeconds(t, b, 1, 1, 20)
			if s := m.status("q"); s.Rows.Late > 0 || s.Rows.Out != 3 {
				t.Errorf("%s: %+v", name, s.Rows)
			}
		})
	}
}

// TestReaderFallsBackToItsOwnWatermark: a reader derives its watermark from the rows again if the writer is deleted, if
// its state grows large, or if it has an "idle_timeout".
func TestReaderFallsBackToItsOwnWatermark(t *testing.T) {
	t.Parallel()
	for _, end := range []string{"never", "deletion", "state", "idle_timeout"} {
		synctest.Test(t, func(t *testing.T) {
			b := querytest.Bus(t, nil)
			m := startManager(t, b, "one", func(c *manage.ManagerConfig) {
				c.Sinks = b.Sinks()
				if end == "state" {
					c.Options = engine.Options{LeadBytes: 1}
				}
			})
			defer m.stop()
			m.create(`{"name":"w","source":{"topic":"in","event_time":"t","max_out_of_orderness":"1h"}` + toMiddle + `}`)
			m.create(chainReader("t"))
			sendSeconds(t, b, 0, 0, 6)
			var err error
			switch end {
			case "deletion":
				err = m.Changes.Delete(t.Context(), "w")
			case "idle_timeout":
				_, err = m.edit(strings.Replace(chainReader("t"), `"t"`, `"t","idle_timeout":"1h"`, 1))
			}
			time.Sleep(5 * time.Second) // virtual time
			if s := m.status("q"); err != nil || (s.Rows.Out == 0) != (end == "never") {
				t.Errorf("%s: %+v, %v", end, s.Rows, err)
			}
		})
	}
}

// TestWriterWithoutAWatermark: a writer of changes has a partition without records. The status of its reader says why
// it waits, and an "idle_timeout" in the writer ends that.
func TestWriterWithoutAWatermark(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		b := querytest.Bus(t, nil, nil)
		m := sinkManager(t, b, b.Sinks(), "one")
		defer m.stop()
		writer := `{"name":"w","source":` + chainSource + `,"group_by":["k"],"aggregate":{"last":"max(t)"},` +
			`"max_state_bytes":1000000,"emit":"changes"` + toMiddle + `}`
		m.create(writer)
		m.create(chainReader("last"))
		sendSeconds(t, b, 0, 0, 1)
		sendSeconds(t, b, 0, 7, 8)
		time.Sleep(time.Minute) // virtual time
		m.wantWait("partition", `the query that writes topic "middle"`, "idle_timeout")
		if _, err := m.edit(strings.Replace(writer, `"t"`, `"t","idle_timeout":"1s"`, 1)); err != nil {
			t.Fatal(err)
		}
		pass(b, 1000)
		m.wantResults(`{"n":1,"window_start":0,"window_end":5000}`)
	})
}

// TestChainOverAFile: only one partition of the first source has records. The "idle_timeout" of the first query is
// enough for all that follow.
func TestChainOverAFile(t *testing.T) {
	t.Parallel()
	const source = `"source":{"topic":"in","event_time":"t","idle_timeout":"1s"}`
	windows := source + `,"window":{"tumbling":"1s"},"aggregate":{"t":"max(t)"}`
	for name, writers := range map[string][]string{
		"filter":  {source + `,"filter":"t > 0"` + toMiddle},
		"bounded": {`"source":{"topic":"in","until":"end"}` + toMiddle},
		"windows": {windows + toMiddle},
		"three":   {windows + `,"sink":{"topic":"first"}`, `"source":{"topic":"first"},"filter":"t > 0"` + toMiddle},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				b := querytest.Bus(t, nil, nil, nil)
				sendSeconds(t, b, 1, 0, 20)
				m := sinkManager(t, b, b.Sinks(), "one")
				defer m.stop()
				for i, members := range writers {
					m.create(fmt.Sprintf(`{"name":"w%d",%s}`, i, members))
				}
				if _, warnings, _, err := m.Changes.Create(t.Context(), []byte(chainReader("t"))); err != nil || len(warnings) > 0 {
					t.Fatalf("%q, %v", warnings, err)
				}
				pass(b, 1000)
				m.wantChained("t")
			})
		})
	}
}

// TestChainByArrival: a reader that uses append times ignores the watermark of its writer.
func TestChainByArrival(t *testing.T) {
	t.Parallel()
	for _, eventTime := range []string{"append_time", "produce_time"} {
		synctest.Test(t, func(t *testing.T) {
			b := querytest.Bus(t, nil, nil)
			m := sinkManager(t, b, b.Sinks(), "one")
			defer m.stop()
			m.create(`{"name":"w",` + perSecond + `,"emit":"changes"` + toMiddle + `}`)
			m.create(chainReader(eventTime))
			for second := range 2 {
				b.SetTime(int64(1_000_000 + 10_000*second))
				sendSeconds(t, b, 0, second, second+1)
			}
			if s := m.status("q"); s.Rows.Out != 1 {
				t.Errorf("%s: %+v", eventTime, s.Rows)
			}
		})
	}
}
