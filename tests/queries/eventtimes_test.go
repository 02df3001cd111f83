package queries

import (
	"encoding/json"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"leat/queries/querytest"
	"leat/queries/querytest/fetchtest"
)

// TestStatusHasNotices: the response and the status say how a bare number in the spec is interpreted.
func TestStatusHasNotices(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		m := startManager(t, querytest.Bus(t, []string{`{"x":1}`}), "one")
		defer m.stop()
		_, warnings, _, err := m.Changes.Create(t.Context(), []byte(`{"name":"q","source":{"topic":"in","until":"end"},"window":{"tumbling":30},
			"aggregate":{"p":"percentile(x, 95)"}}`))
		if err != nil || len(warnings) != 1 || !strings.Contains(warnings[0], `"30s"`) {
			t.Errorf("the answer warns %q, %v", warnings, err)
		}
		if s := m.status("q"); len(s.Warnings) != 1 {
			t.Errorf("the status warns %q", s.Warnings)
		}
	})
}

// TestEpochSecondsAreNoticed: event times that can only be seconds are refused until the source names the unit.
func TestEpochSecondsAreNoticed(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		m := startManager(t, querytest.Bus(t, []string{`{"at":1709647620}`, `{"at":1709647621.5}`}), "one")
		defer m.stop()
		spec := func(name, more string) string {
			return `{"name":"` + name + `","source":{"topic":"in","event_time":"at","until":"end"` + more + `},"window":{"tumbling":"1m"},"aggregate":{"n":"count()"}}`
		}
		const want = `"event_time_unit": "s"`
		_, warnings, _, err := m.Changes.Create(t.Context(), []byte(spec("q", "")))
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("the answer warns %q, %v", warnings, err)
		}
		_, warnings, _, err = m.Changes.Create(t.Context(), []byte(spec("s", `,"event_time_unit":"s"`)))
		if err != nil || len(warnings) != 0 {
			t.Errorf("with the unit the answer warns %q, %v", warnings, err)
		}
		if s := m.status("s"); len(s.Warnings) != 0 || s.Rows.Used != 2 {
			t.Errorf("with the unit: %+v", s)
		}
		rows, err := fetchtest.Results(m.Logs, "s", 0, 10)
		if err != nil {
			t.Fatal(err)
		}
		querytest.WantRows(t, "results", rows.Rows, `{"n":2,"window_start":1709647620000,"window_end":1709647680000}`)
	})
}

// TestOneTimeFromTheFuture: one event time in the future makes later rows late only if "max_ahead" lets it, and the
// status then says so.
func TestOneTimeFromTheFuture(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		now := time.Now().UnixMilli()
		row := func(ms int64) string { return `{"at":` + string(appendInt(ms)) + `}` }
		b := querytest.Bus(t, nil)
		b.SetTime(now)
		querytest.Append(t, b, 0, row(now), row(now+400*int64(24*60*60*1000)), row(now+1))
		m := startManager(t, b, "one")
		defer m.stop()
		spec := `{"name":"q","source":{"topic":"in","event_time":"at"},"window":{"tumbling":"1h"},"aggregate":{"n":"count()"}}`
		m.create(strings.Replace(spec, `"at"}`, `"at","max_ahead":"500d","max_out_of_orderness":"0s"}`, 1))
		m.create(strings.Replace(spec, `"q"`, `"b"`, 1))
		if s := m.status("q"); s.Rows.Late != 1 || len(s.Warnings) != 1 || !strings.Contains(s.Warnings[0], "more than a day ahead of the log") {
			t.Errorf("without a bound: %+v, %q", s.Rows, s.Warnings)
		}
		if s := m.status("b"); s.Rows.Late != 0 || s.Rows.Used != 3 || len(s.Warnings) != 0 {
			t.Errorf("with a bound: %+v, %q", s.Rows, s.Warnings)
		}
	})
}

func appendInt(i int64) []byte {
	b, _ := json.Marshal(i)
	return b
}

// TestTimesWithoutAZone: such times become dead letters. Their reason names an option, and that option fixes the
// problem.
func TestTimesWithoutAZone(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		m := startManager(t, querytest.Bus(t, []string{`{"at":"2024-07-05 14:07"}`}), "one")
		defer m.stop()
		m.create(`{"name":"q","source":{"topic":"in","event_time":"at","until":"end"},"window":{"tumbling":"1m"},"aggregate":{"n":"count()"}}`)
		dead, err := fetchtest.DeadLetters(m.Logs, "q", 0, 10)
		if err != nil || len(dead.Rows) != 1 || !strings.Contains(string(dead.Rows[0]), `has no time zone`) || !strings.Contains(string(dead.Rows[0]), `time_zone`) {
			t.Errorf("dead letters %s, %v", dead.Rows, err)
		}
		m.create(`{"name":"z","source":{"topic":"in","event_time":"at","until":"end","time_zone":"Europe/Berlin"},"window":{"tumbling":"1m"},"aggregate":{"n":"count()"}}`)
		rows, err := fetchtest.Results(m.Logs, "z", 0, 10)
		if err != nil {
			t.Fatal(err)
		}
		querytest.WantRows(t, "results", rows.Rows, `{"n":1,"window_start":1720181220000,"window_end":1720181280000}`)
	})
}

// TestFunctionsOfTimesWithoutAZone: the parts of a time are those in its text, and its instant depends on the zone of
// the source.
func TestFunctionsOfTimesWithoutAZone(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		m := startManager(t, querytest.Bus(t, []string{`{"at":"2024-07-05 01:07"}`}), "one")
		defer m.stop()
		m.create(`{"name":"q","source":{"topic":"in","event_time":"at","until":"end","time_zone":"Europe/Berlin"},"select":{"d":"date(at)","h":"hour(at)","utc":"rfc3339(at)"}}`)
		m.wantResults(`{"d":"2024-07-05","h":1,"utc":"2024-07-04T23:07:00.000Z"}`)
	})
}
