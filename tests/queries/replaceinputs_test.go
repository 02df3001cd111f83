package queries

import (
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"leat/internal/loss"
	"leat/queries/querytest"
	"leat/queries/querytest/fakebus"
	"leat/queries/source/store"
)

// TestReplaceOverASourceTable: the view and the results only show states that the database has had.
func TestReplaceOverASourceTable(t *testing.T) {
	t.Parallel()
	sum := strings.Replace(countOfOrders, "count()", "sum(id)", 1)
	for _, when := range []string{"at a cut", "paused", "within a transaction", "during the first copy"} {
		t.Run(when, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				b := fakebus.New()
				orders := newFollowedTable(t, b)
				want, view := []string{`{"n":2}`, `{"n":30}`, `{"n":60}`}, []string{`{"n":30}`}
				if when == "during the first copy" {
					orders.write(store.Copying, "", 1, 10, 20)
					want, view = want[2:], nil
				} else {
					orders.write(store.Following, "", 1, 10, 20)
				}
				m := startManager(t, b, "one")
				defer m.stop()
				m.create(countOfOrders)
				m.create(`{"name":"reader","source":{"query":"q"}}`)
				switch when {
				case "paused":
					m.must(m.Changes.Pause)
				case "within a transaction":
					orders.write(store.Following, "", 0, 30)
				}
				m.replace(t.Context(), sum)
				querytest.WantRows(t, "view", m.tableOf("q"), view...)
				querytest.WantRows(t, "reader", m.tableOf("reader"), view...)
				m.must(m.Changes.Resume)
				orders.write(store.Following, "", 2, 30)
				m.wantResults(want...)
				querytest.WantRows(t, "reader", m.tableOf("reader"), `{"n":60}`)
			})
		})
	}
}

// TestReplaceJoinsAnotherSourceTable: each transaction adds a row to both tables, so no state lacks a partner. The new
// table is not used while it is being copied.
func TestReplaceJoinsAnotherSourceTable(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		b, topics := fakebus.New(), []string{"shop.a", "shop.b"}
		for _, topic := range topics {
			if _, err := b.CreateOwned(t.Context(), topic, fakebus.DataShard); err != nil {
				t.Fatal(err)
			}
		}
		w, err := store.Open(t.Context(), store.Config{
			Source: "shop", Shard: fakebus.DataShard, Tables: topics, Topics: b, Docs: b, Logger: slog.New(slog.DiscardHandler),
		})
		if err != nil {
			t.Fatal(err)
		}
		defer w.Close()
		id := 0
		commit := func(second store.State) {
			id++
			for i, state := range []store.State{store.Following, second} {
				w.Tables()[i].Describe(store.Table{Name: topics[i], State: state, Key: idKey, Columns: []store.Column{idColumn}})
				w.Tables()[i].Put(nil, fmt.Append(nil, id), fmt.Appendf(nil, `{"id":%d}`, id))
			}
			if err := errors.Join(w.Commit(nil, int64(id)), w.Flush()); err != nil {
				t.Fatal(err)
			}
			time.Sleep(7 * time.Millisecond)
		}
		commit(store.Copying)
		m := sinkManager(t, b, b.Sinks(), "one")
		defer m.stop()
		m.create(named("q", `"source":{"topic":"shop.a","table":true},"filter":"id < 0","emit":{"changes":{"every":"1h"}}`))
		orphans := named("q", `"join":{"type":"anti","on":[["id","id"]],"left":{"topic":"shop.b","table":true},`+
			`"right":{"topic":"shop.a","table":true}},"select":{"id":"left.id"},"sink":{"topic":"out","key":"id"}`)
		if _, err := m.startReplacing(orphans); err != nil || m.status("q").Rebuild == nil {
			t.Fatalf("the query has been replaced during the copy: %v", err)
		}
		for m.status("q").Rebuild != nil && id < 1000 {
			commit(store.Following)
		}
		time.Sleep(3 * time.Second)
		if s := m.status("q"); id == 1000 || s.Rows.In != int64(2*id) || s.Rows.Out != 0 {
			t.Errorf("after %d transactions: %+v", id, s)
		}
	})
}

// TestReplaceOverATopicTable: the last row of each key in the results is that of the last spec.
func TestReplaceOverATopicTable(t *testing.T) {
	t.Parallel()
	for seed := range uint64(4) {
		synctest.Test(t, func(t *testing.T) {
			m := replaceUnderLoad(t, seed, func(name, sink string, version int) string {
				return named(name, fmt.Sprintf(`"sink":{"topic":%q},"source":{"topic":"in","table":{"key":"id"}},`+
					`"select":{"id":"id","version":"%d"}`, sink, version))
			})
			defer m.stop()
			want := withoutVersions(t, folded(valuesIn(t, m.bus, "witnessed")), 1)
			querytest.WantRows(t, "results", withoutVersions(t, folded(m.allResults()), 1), want...)
		})
	}
}

// TestReplaceWithNow: a row that has become due is in the difference, and one that becomes due meanwhile follows.
func TestReplaceWithNow(t *testing.T) {
	t.Parallel()
	for _, isPaused := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			due := func(name string) string {
				return named("q", `"source":{"topic":"in","table":{"key":"t"}},"filter":"t < now()","select":{"`+name+`":"t"}`)
			}
			b := querytest.Bus(t, nil)
			b.SetTime(100_000)
			querytest.Append(t, b, 0, `{"t":1}`, `{"t":150000}`)
			m := startManager(t, b, "one")
			defer m.stop()
			m.create(due("old"))
			if isPaused {
				m.must(m.Changes.Pause)
				b.SetTime(200_000)
			}
			m.replace(t.Context(), due("new"))
			querytest.WantRows(t, "view", m.tableOf("q"), `{"new":1}`)
			m.must(m.Changes.Resume)
			b.SetTime(300_000)
			time.Sleep(2 * time.Minute)
			m.wantResults(`{"old":1}`, `{"old":1,"withdrawn":true}`, `{"new":1}`, `{"new":150000}`)
		})
	}
}

// TestReplaceBoundedQueries: the rows that the end of the input releases are written once, by either version.
func TestReplaceBoundedQueries(t *testing.T) {
	t.Parallel()
	const (
		end     = `,"until":"end"`
		filter  = `"source":{"topic":"in"%s},"select":{"%s":"t"}`
		windows = `"source":{"topic":"in","event_time":"t"%s},"window":{"tumbling":10},"aggregate":{"%s":"sum(t)"},"select":{"%[2]s":"%[2]s"}`
		total   = `"source":{"topic":"in"%s},"aggregate":{"%s":"sum(t)"},"max_state_bytes":"1MiB"`
	)
	for name, c := range map[string]struct {
		members, from, to string
		addsRecord        bool
		want, refusal     string
	}{
		"filter":              {filter, end, end, true, "a:1 a:12 b:25", ""},
		"filter continues":    {filter, end, "", true, "a:1 a:12 b:25", ""},
		"filter ends":         {filter, "", end, true, "a:1 a:12 a:25", ""},
		"windows":             {windows, end, end, false, "a:1 a:12", ""},
		"windows end":         {windows, "", end, false, "a:1 b:12", ""},
		"windows continue":    {windows, end, "", true, "a:1 a:12 b:12", "has closed its last groups and windows"},
		"total":               {total, end, end, false, "a:13", ""},
		"total ends":          {total, "", end, false, "a:13 b:null,withdrawn:true b:13", ""},
		"total has grown":     {total, end, end, true, "a:13 b:38", "has closed its last groups and windows"},
		"changing total ends": {total + `,"emit":"changes"`, "", end, false, "a:13 b:13", ""},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				specOf := func(until, name string) string {
					return named("q", fmt.Sprintf(c.members, until, name)+`,"sink":{"topic":"out"}`)
				}
				b := querytest.Bus(t, []string{`{"t":1}`, `{"t":12}`})
				m := sinkManager(t, b, b.Sinks(), "one")
				defer m.stop()
				m.create(specOf(c.from, "a"))
				if c.addsRecord {
					querytest.Append(t, b, 0, `{"t":25}`)
				}
				time.Sleep(time.Second)
				ctx := t.Context()
				if c.refusal != "" {
					m.wantNoReplace(specOf(c.to, "b"), "rows_lost", c.refusal)
					ctx = loss.WithConsent(ctx, true)
				}
				m.replace(ctx, specOf(c.to, "b"))
				got := strings.NewReplacer("{", "", "}", "", `"`, "").Replace(strings.Join(valuesIn(t, b, "out"), " "))
				if s := m.status("q"); got != c.want || (s.State == stateRunning) != (c.to == "") {
					t.Errorf("the query is %s, and has written %s; want %s", s.State, got, c.want)
				}
			})
		})
	}
}

// TestReplaceBoundedSourceTable: the new version ends at the newest cut, and has the view of a new query.
func TestReplaceBoundedSourceTable(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		b := fakebus.New()
		orders := newFollowedTable(t, b)
		orders.write(store.Following, "", 1, 1)
		m := startManager(t, b, "one")
		defer m.stop()
		rows := func(at string) string {
			return named("q", `"source":{"topic":"shop.orders","table":true,"until":"end"},"select":{"id":"id","at":"`+at+`"}`)
		}
		m.create(rows("at"))
		m.replace(t.Context(), rows("at + 1"))
		m.wantResults(`{"id":1,"at":100}`, `{"id":1,"at":101}`)
		orders.write(store.Following, "", 2, 2)
		orders.write(store.Following, "", 0, 3)
		m.replace(t.Context(), rows("at + 2"))
		querytest.WantRows(t, "view", m.tableOf("q"), `{"id":1,"at":102}`, `{"id":2,"at":202}`)
		if s := m.status("q"); s.State == stateRunning || s.Error != "" {
			t.Errorf("%+v", s)
		}
	})
}

// TestReplaceLoadsATableAgain: the stream continues, and is joined with the present records of the loaded topic.
func TestReplaceLoadsATableAgain(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		lookup := func(name string) string {
			return named("q", `"join":{"left":{"topic":"in","event_time":"t"},"right":{"topic":"names","until":"end"},`+
				`"on":[["k","k"]]},"select":{"`+name+`":"right.name"}`)
		}
		b := querytest.Bus(t, []string{`{"k":1,"t":1}`, `{"k":0,"t":2}`})
		m := startManager(t, b, "one")
		defer m.stop()
		m.fill("names", `{"k":1,"name":"one"}`)
		m.create(lookup("a"))
		if err := b.Append("names", 0, []byte(`{"k":2,"name":"two"}`)); err != nil {
			t.Fatal(err)
		}
		m.replace(t.Context(), lookup("b"))
		querytest.Append(t, b, 0, `{"k":2,"t":3}`, `{"k":0,"t":4}`)
		time.Sleep(time.Second)
		if got := m.allResults(); !slices.Equal(got, []string{`{"a":"one"}`, `{"b":"two"}`}) {
			t.Errorf("results %s", got)
		}
	})
}
