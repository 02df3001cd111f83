package queries

import (
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"leat/codecs"
	"leat/internal/fault"
	"leat/log"
	"leat/log/bus"
	"leat/queries/manage"
	"leat/queries/output"
	"leat/queries/querytest"
	"leat/queries/querytest/fakebus"
	"leat/queries/results/view"
	"leat/queries/stored/catalogue"
)

// inOrder reads all pages of a view.
func (m *managed) inOrder(by string, limit int, windowStart *int64) (rows []string, pages int) {
	m.t.Helper()
	for after := ""; ; pages++ {
		page, err := m.Views.ViewInOrder(m.t.Context(), "q", view.Order{By: by, Limit: limit, After: after, WindowStart: windowStart})
		if err != nil {
			m.t.Fatal(err)
		}
		for _, row := range page.Rows {
			rows = append(rows, string(row))
		}
		if after = page.Next; after == "" {
			return rows, pages + 1
		}
	}
}

// TestViewInOrder reads the latest row of each group in pages, sorted by a field and then by group. It also reads the
// rows of one window.
func TestViewInOrder(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		b := querytest.Bus(t, []string{`{"t":1,"k":"a","v":9}`, `{"t":2,"k":"b","v":5}`, `{"t":3,"k":"c","v":7}`, `{"t":4,"k":"d"}`,
			`{"t":12,"k":"a","v":1.5}`, `{"t":13,"k":"e","v":5}`, `{"t":14,"k":"b","v":2}`, `{"t":31,"k":"z"}`})
		m := startManager(t, b, "one")
		m.create(`{"name":"q","source":{"topic":"in","event_time":"t"},"group_by":["k"],"window":{"tumbling":10},"aggregate":{"v":"sum(v)"},"select":{"k":"k","v":"v"}}`)
		a, bb, c, d, e := `{"k":"a","v":1.5}`, `{"k":"b","v":2}`, `{"k":"c","v":7}`, `{"k":"d","v":null}`, `{"k":"e","v":5}`
		for _, limit := range []int{1, 2, 5, 100} {
			rows, pages := m.inOrder("-v", limit, nil)
			querytest.WantRows(t, "the greatest first", rows, c, e, bb, a, d)
			if want := (5 + limit - 1) / limit; pages != want {
				t.Errorf("%d pages of %d rows, want %d", pages, limit, want)
			}
			rows, _ = m.inOrder("v", limit, nil)
			querytest.WantRows(t, "the least first", rows, a, bb, e, c, d)
			rows, _ = m.inOrder("", limit, nil)
			querytest.WantRows(t, "by group", rows, a, bb, c, d, e)
		}
		rows, _ := m.inOrder("-v", 10, new(int64))
		querytest.WantRows(t, "the first window", rows, `{"k":"a","v":9}`, c, `{"k":"b","v":5}`, d)
		for _, order := range []view.Order{{By: "-total", Limit: 1}, {By: "v", Limit: 1, After: "?"}} {
			if _, err := m.Views.ViewInOrder(t.Context(), "q", order); fault.KindOf(err) != fault.Invalid {
				t.Errorf("%+v: %v", order, err)
			}
		}
		if _, err := m.Views.ViewInOrder(t.Context(), "none", view.Order{Limit: 1}); fault.KindOf(err) != fault.NotFound {
			t.Errorf("without the query: %v", err)
		}
		m.stop()
	})
}

// TestViewEndsAtABoundOfItsWindows: a sorted scan stops once it has passed a bound of the filter. So the oldest window,
// for which the filter would fail, fails the call only in another sort order.
func TestViewEndsAtABoundOfItsWindows(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		b := querytest.Bus(t, []string{`{"t":1,"k":"a"}`, `{"t":12,"k":1}`, `{"t":22,"k":2}`, `{"t":32,"k":3}`, `{"t":99,"k":4}`})
		m := startManager(t, b, "one")
		defer m.stop()
		m.create(liveSpec)
		for _, c := range []struct {
			by, filter string
			rows       int // 0 if it fails
		}{
			{"-window_start", "k > 0 and window_start >= 20", 2},
			{"-window_end,k", "k > 0 and 30 < window_end", 1},
			{"window_start", "k > 0 and window_start >= 20", 0},
			{"-window_start", "k > 0 and window_start < 30", 0},
			{"-window_start", "k > 0 and window_start >= 30 or n == 1", 0},
			{"-k", "k > 0 and window_start >= 20", 0},
			{"-k", `k != "a" and k > 0 and window_start >= 20`, 2},
		} {
			page, err := m.Views.ViewInOrder(t.Context(), "q", view.Order{By: c.by, Filter: c.filter, Limit: 10})
			if (fault.CodeOf(err) == "row_failed") != (c.rows == 0) || len(page.Rows) != c.rows || page.Next != "" {
				t.Errorf("%+v: %s, the warnings %q, and %v", c, page.Rows, page.Warnings, err)
			}
		}
	})
}

// TestViewOfWholeRowsInOrder: the rows of a table without a select are sorted by any of their fields.
func TestViewOfWholeRowsInOrder(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		a, b, c := `{"id":1,"v":{"n":5}}`, `{"id":2}`, `{"id":3,"v":{"n":7}}`
		m := startManager(t, querytest.Bus(t, []string{a, b, c}), "one")
		defer m.stop()
		m.create(`{"name":"q","source":{"topic":"in","table":{"key":"id"}}}`)
		rows, _ := m.inOrder("-v.n", 10, nil)
		querytest.WantRows(t, "the greatest first", rows, c, a, b)
	})
}

// resultsCounter counts the records that are read from result logs.
type resultsCounter struct {
	*fakebus.Bus
	records atomic.Int64
}

func (b *resultsCounter) Read(topic string, p int32, from log.Offset, most int, buf []byte) (log.Frames, error) {
	frames, err := b.Bus.Read(topic, p, from, most, buf)
	if strings.HasPrefix(topic, output.Results.Topic("")) && most > 1 {
		b.records.Add(int64(frames.Next() - from))
	}
	return frames, err
}

// TestViewReadsNewRows: a call reads the rows since the last call, whatever its order and page. It reads them
// twice: to find the last one of each group, and to apply those.
func TestViewReadsNewRows(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		b := &resultsCounter{Bus: querytest.Bus(t, []string{`{"k":"a","v":9}`, `{"k":"b","v":5}`, `{"k":"c","v":7}`})}
		m := startManager(t, b.Bus, "one", func(c *manage.ManagerConfig) { c.Topics = b })
		m.create(`{"name":"q","source":{"topic":"in"},"group_by":["k"],"aggregate":{"v":"sum(v)"},"emit":"changes","max_state_bytes":1000000}`)
		synctest.Wait()
		read := func(by string, want int64) {
			t.Helper()
			b.records.Store(0)
			if rows, _ := m.inOrder(by, 1, nil); len(rows) != 3 || b.records.Load() != want {
				t.Errorf("by %s: %d records were read for %d rows, want %d", by, b.records.Load(), len(rows), want)
			}
		}
		read("-v", 2*3)
		read("-v", 0)
		read("k", 0)
		querytest.Append(t, b.Bus, 0, `{"k":"b","v":5}`)
		synctest.Wait()
		read("-v", 2*1)
		rows, _ := m.inOrder("-v", 1, nil)
		querytest.WantRows(t, "after a change", rows, `{"k":"b","v":10}`, `{"k":"a","v":9}`, `{"k":"c","v":7}`)
		m.must(m.Changes.Delete)
		synctest.Wait()
		if m.Views.Forget(t.Context(), "1") {
			t.Error("the rows of a deleted query are kept")
		}
		m.stop()
	})
}

// TestViewInOrderWithoutWithdrawnRows: a group whose row was withdrawn is not there.
func TestViewInOrderWithoutWithdrawnRows(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		b := querytest.Bus(t, []string{`{"t":1,"k":"a"}`, `{"t":2,"k":"b"}`})
		m := startManager(t, b, "one")
		m.create(`{"name":"q","source":{"topic":"in","event_time":"t"},"group_by":["k"],"window":{"tumbling":10},"aggregate":{"n":"count()"},"having":"n < 2","emit":"changes"}`)
		row := func(k string) string { return `{"k":"` + k + `","n":1,"window_start":0,"window_end":10}` }
		rows, _ := m.inOrder("n", 10, nil)
		querytest.WantRows(t, "both", rows, row("a"), row("b"))
		querytest.Append(t, b, 0, `{"t":3,"k":"a"}`)
		synctest.Wait()
		rows, _ = m.inOrder("n", 10, nil)
		querytest.WantRows(t, "one of them withdrawn", rows, row("b"))
		m.stop()
	})
}

// TestZonesArePinned: a query keeps the rules that its time zones had when it was created, until it is restarted.
func TestZonesArePinned(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		b := querytest.Bus(t, []string{`{"t":"2024-07-01T12:00:00Z"}`, `{"t":"2024-07-03T12:00:00Z"}`})
		m := startManager(t, b, "one")
		create := `{"name":"q","source":{"topic":"in","event_time":"t"},"window":{"tumbling":"1d","time_zone":"ZONE"},"aggregate":{"n":"count()"}}`
		m.create(strings.Replace(create, "ZONE", "Asia/Tokyo", 1))
		other, err := m.catalogue.Find("q")
		if err != nil || len(other.Zones["Asia/Tokyo"]) == 0 {
			t.Fatal(other, err)
		}
		if err := m.Changes.Delete(t.Context(), "q"); err != nil {
			t.Fatal(err)
		}
		m.create(strings.Replace(create, "ZONE", "Europe/Berlin", 1))
		day := func(start int64) string {
			return strings.NewReplacer("S", itoa(start), "E", itoa(start+86_400_000)).Replace(`{"n":1,"window_start":S,"window_end":E}`)
		}
		berlin, tokyo := day(1_719_784_800_000), day(1_719_759_600_000)
		m.wantResults(berlin)
		m.stop()
		// As if Berlin had had other rules.
		err = m.catalogue.Change(t.Context(), func(txn *bus.Txn, _ *catalogue.IDs) (bool, error) {
			q, err := m.catalogue.Find("q")
			if err != nil {
				return true, err
			}
			e := q.Entry
			e.Zones = codecs.ZoneRules{"Europe/Berlin": other.Zones["Asia/Tokyo"]}
			e.ID = "another"
			return false, catalogue.Put(txn, e)
		})
		if err != nil {
			t.Fatal(err)
		}
		m = startManager(t, b, "two")
		synctest.Wait()
		m.wantResults(tokyo)
		if err := m.Changes.Restart(t.Context(), "q"); err != nil {
			t.Fatal(err)
		}
		synctest.Wait()
		m.wantResults(berlin)
		m.stop()
	})
}

func itoa(n int64) string { return strconv.FormatInt(n, 10) }
