package queries

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"leat/queries/manage"
	"leat/queries/manage/status"
	"leat/queries/querytest"
)

// TestHistory: a node keeps the samples of the last hour.
func TestHistory(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		b := querytest.Bus(t, []string{`{"t":1,"k":"a"}`, `{"t":2,"k":"a"}`})
		m := startManager(t, b, "one")
		created := time.Now().UnixMilli()
		m.create(droppingLateRows(liveSpec))
		time.Sleep(10 * time.Minute)
		list, err := m.Status.History("q")
		if err != nil {
			t.Fatal(err)
		}
		if list[0] != (status.Sample{TimeMs: created}) || list[len(list)-1].In != 2 {
			t.Errorf("from %+v to %+v", list[0], list[len(list)-1])
		}
		querytest.Append(t, b, 0, `{"t":12,"k":"a"}`, `{"t":1,"k":"a"}`)
		time.Sleep(55 * time.Minute)
		list, err = m.Status.History("q")
		if err != nil {
			t.Fatal(err)
		}
		const maxSamples = 240 // one every 15 seconds
		first, last := list[0], list[len(list)-1]
		if span := last.TimeMs - first.TimeMs; len(list) > maxSamples+1 || span < 59*60_000 || span > 61*60_000 {
			t.Errorf("%d samples of %d ms", len(list), span)
		}
		if first.In != 2 || last.In != 4 || last.Late != 1 || last.Out != 1 || last.Lag != 0 {
			t.Errorf("from %+v to %+v", first, last)
		}
		m.stop()
	})
}

// TestAllGroupsFail: a query whose groups all fail counts them in its history, and its status says so.
func TestAllGroupsFail(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const most = `"v":1e308}`
		b := querytest.Bus(t, []string{`{"t":1,` + most, `{"t":2,` + most, `{"t":3,` + most, `{"t":50,"v":1}`})
		m := startManager(t, b, "one", func(c *manage.ManagerConfig) { c.Sinks = b.Sinks() })
		m.create(`{"name":"q","source":{"topic":"in","event_time":"t"},"window":{"tumbling":"10ms"},"aggregate":{"n":"sum(v)"},
			"on_error":{"topic":"errors"}}`)
		s := m.status("q")
		if s.Rows.FailedPanes != 1 || len(s.Warnings) != 1 || !strings.Contains(s.Warnings[0], "1 have failed") {
			t.Errorf("status %+v", s)
		}
		if list, err := m.Status.History("q"); err != nil || list[len(list)-1].FailedPanes != 1 {
			t.Errorf("history %+v, %v", list, err)
		}
		querytest.Append(t, b, 0, `{"t":70,"v":1}`)
		synctest.Wait()
		if s := m.status("q"); s.Rows.Out != 1 || len(s.Warnings) != 0 {
			t.Errorf("status %+v", s)
		}
		m.stop()
	})
}
