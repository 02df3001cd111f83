package queries

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"leat/connectors/sinks/webhook"
	"leat/internal/fault"
	"leat/internal/testenv"
	"leat/log/bus"
	"leat/queries/engine"
	"leat/queries/manage"
	"leat/queries/output"
	"leat/queries/querytest"
	"leat/queries/querytest/fakebus"
	"leat/queries/querytest/fetchtest"
	"leat/queries/stored/checkpoint"
)

// rebuiltSpec counts only some of the rows that liveSpec counts, in longer windows.
var rebuiltSpec = strings.NewReplacer(`"tumbling":10`, `"tumbling":20`, `"group_by"`, `"filter":"v == nil","group_by"`).Replace(liveSpec)

func withSink(spec string) string {
	return strings.Replace(spec, `"group_by"`, `"sink":{"topic":"out"},"group_by"`, 1)
}

// rebuild gives "q" another spec and lets a few seconds of the bubble pass.
func (m *managed) rebuild(spec string) (existing bool, err error) {
	m.t.Helper()
	_, _, existing, err = m.rebuildAnyway(m.t.Context(), []byte(spec))
	time.Sleep(3 * time.Second)
	synctest.Wait()
	return existing, err
}

// TestSemantics13Rebuild: after each of several rebuilds, the results and the sink continue with all rows of the new
// spec.
func TestSemantics13Rebuild(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		b := querytest.Bus(t, []string{`{"t":1,"k":"a"}`, `{"t":2,"k":"a","v":9}`, `{"t":12,"k":"a"}`, `{"t":21,"k":"a"}`})
		sinks := b.Sinks()
		m := sinkManager(t, b, sinks, "one")
		m.create(withSink(liveSpec))
		old := m.wantResults(firstRow, secondRow)
		next, err := m.Logs.WaitResults("q", old.Next)
		if err != nil {
			t.Fatal(err)
		}
		if existing, err := m.rebuild(withSink(rebuiltSpec)); err != nil || existing {
			t.Fatal(existing, err)
		}
		<-next
		mended := `{"k":"a","n":2,"window_start":0,"window_end":20}`
		rows := m.wantResults(firstRow, secondRow, mended)
		if rows.Run != old.Run || rows.Next != 3 {
			t.Errorf("run %q, next %d", rows.Run, rows.Next)
		}
		s := m.status("q")
		if string(s.Spec) != withSink(rebuiltSpec) || s.ResultsFrom != 2 || s.Rebuild != nil || s.Rows.Filtered != 1 ||
			len(s.Sinks) != 1 || s.Sinks[0].Written != 3 {
			t.Errorf("status %+v", s)
		}
		if next, err = m.Logs.WaitResults("q", rows.Next); err != nil {
			t.Fatal(err)
		}
		querytest.Append(t, b, 0, `{"t":41,"k":"a"}`)
		<-next
		again := `{"k":"a","n":1,"window_start":20,"window_end":40}`
		m.wantResults(firstRow, secondRow, mended, again)
		if _, err := m.rebuild(withSink(liveSpec)); err != nil {
			t.Fatal(err)
		}
		third := `{"k":"a","n":1,"window_start":20,"window_end":30}`
		all := []string{firstRow, secondRow, mended, again, firstRow, secondRow, third}
		m.wantResults(all...)
		m.stop()
		m = sinkManager(t, b, sinks, "two")
		m.wantResults(all...)
		if middle, err := fetchtest.Results(m.Logs, "q", 1, 2); err != nil || len(middle.Rows) != 2 || string(middle.Rows[1]) != mended || middle.Next != 3 {
			t.Errorf("%+v, %v", middle, err)
		}
		for i := range all {
			all[i] = "-=" + all[i]
		}
		querytest.WantRows(t, "sink", querytest.Records(t, b, "out", 0), all...)
		m.must(m.Changes.Delete)
		if err := b.DeleteTopic(t.Context(), "out"); err != nil {
			t.Fatal(err)
		}
		checkClean(t, b)
		m.stop()
	})
}

// TestRebuildWaitsForReleasedRows: a new run that has read everything does not replace the old one while it still
// writes the rows of a closed window.
func TestRebuildWaitsForReleasedRows(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const keys = 3000
		b := querytest.Bus(t, nil)
		m := startManager(t, b, "one", func(c *manage.ManagerConfig) { c.Options.EpochBytes = 10_000 })
		defer m.stop()
		m.create(liveSpec)
		appendKeys(t, b, 0, keys)
		querytest.Append(t, b, 0, `{"t":100,"k":"a"}`)
		settle()
		draining := false
		b.Interfere(func(_ int, txn bus.Txn) fakebus.Outcome {
			for _, d := range txn.Puts {
				if strings.HasPrefix(d.Key, checkpoint.Key("")) && draining {
					return fakebus.Refused
				}
				draining = draining || strings.Contains(string(d.Value), `"draining":true`)
			}
			return fakebus.Pass
		})
		if _, err := m.rebuild(rebuiltSpec); err != nil {
			t.Fatal(err)
		}
		time.Sleep(10 * time.Second)
		if e, err := m.catalogue.Find("q"); err != nil || e.Rebuild == nil {
			t.Errorf("the new run has replaced the old one: %v", err)
		}
		b.Interfere(nil)
		time.Sleep(time.Minute)
		if s := m.status("q"); s.Rebuild != nil || s.Rows.Out != keys {
			t.Errorf("%+v", s)
		}
	})
}

// TestRebuildEndsWithItsRows: the status shows the rebuild until the results continue with the rows of the new spec.
func TestRebuildEndsWithItsRows(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		b := querytest.Bus(t, []string{`{"t":1,"k":"a"}`, `{"t":2,"k":"a"}`, `{"t":12,"k":"a"}`, `{"t":21,"k":"a"}`})
		m := startManager(t, b, "one")
		m.create(liveSpec)
		m.wantResults(firstRow, secondRow)
		old := m.status("q").Rows
		b.Interfere(func(_ int, txn bus.Txn) fakebus.Outcome {
			if slices.ContainsFunc(txn.Puts, func(d bus.Doc) bool { return strings.Contains(string(d.Value), `"ends"`) }) {
				return fakebus.Refused
			}
			return fakebus.Pass
		})
		if _, err := m.rebuild(rebuiltSpec); err != nil {
			t.Fatal(err)
		}
		m.wantResults(firstRow, secondRow)
		if s := m.status("q"); s.Rebuild == nil || s.Rebuild.Rows.In != old.In || s.ResultsFrom != 0 {
			t.Errorf("the end of the old rows is not known yet: %+v", s)
		}
		b.Interfere(nil)
		time.Sleep(time.Minute)
		if s := m.status("q"); s.Rebuild != nil || s.ResultsFrom != 2 {
			t.Errorf("%+v", s)
		}
		m.stop()
	})
}

// TestRebuildWithASlowSink: the sink gets the remaining rows of the old spec before those of the new one.
func TestRebuildWithASlowSink(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		b := querytest.Bus(t, []string{`{"t":1,"k":"a"}`, `{"t":2,"k":"a"}`, `{"t":12,"k":"a"}`, `{"t":21,"k":"a"}`})
		m := sinkManager(t, b, b.Sinks(), "one")
		b.Interfere(func(_ int, txn bus.Txn) fakebus.Outcome {
			if slices.ContainsFunc(txn.Appends, func(a bus.Append) bool { return a.Topic == "out" }) {
				return fakebus.Refused
			}
			return fakebus.Pass
		})
		m.create(withSink(liveSpec))
		if _, err := m.rebuild(withSink(rebuiltSpec)); err != nil {
			t.Fatal(err)
		}
		rows := []string{firstRow, secondRow, `{"k":"a","n":3,"window_start":0,"window_end":20}`}
		m.wantResults(rows...)
		if written := querytest.Records(t, b, "out", 0); len(written) > 0 {
			t.Fatalf("the sink has taken %q", written)
		}
		if s := m.status("q"); len(s.Sinks) != 1 || s.Sinks[0].Written != 0 || s.Sinks[0].Error == "" {
			t.Errorf("sinks %+v", s.Sinks)
		}
		b.Interfere(nil)
		time.Sleep(time.Minute)
		for i := range rows {
			rows[i] = "-=" + rows[i]
		}
		querytest.WantRows(t, "sink", querytest.Records(t, b, "out", 0), rows...)
		if s := m.status("q"); len(s.Sinks) != 1 || s.Sinks[0].Written != 3 || s.Sinks[0].Error != "" {
			t.Errorf("sinks %+v", s.Sinks)
		}
		plan, err := m.Status.Plan(t.Context(), "q", "text")
		if want := "sink_results: 1 rows in, 1 out"; err != nil || !strings.Contains(string(plan), want) {
			t.Errorf("%v\n%s\nwithout %q", err, plan, want)
		}
		m.stop()
	})
}

// TestRebuildSurvives ends the process, or changes the leader, at each transaction of a rebuild. The results and the
// sink have rows of the old spec, followed by all rows of the new spec.
func TestRebuildSurvives(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	for _, outcome := range []fakebus.Outcome{fakebus.KillBefore, fakebus.KillAfter, fakebus.Pass} {
		for n, reached := 0, true; reached; n++ {
			synctest.Test(t, func(t *testing.T) {
				reached = interruptRebuild(t, n, outcome)
				if t.Failed() {
					t.Fatalf("interrupted at transaction %d, outcome %d", n, outcome)
				}
			})
		}
	}
}

// interruptRebuild kills the leader at a given transaction. If the transaction is allowed to pass, it moves the
// leadership instead.
func interruptRebuild(t *testing.T, n int, outcome fakebus.Outcome) (reached bool) {
	b, leaders, _ := startTwoNodes(t)
	querytest.Append(t, b, 0, `{"t":3,"k":"a","v":9}`, `{"t":12,"k":"a"}`, `{"t":21,"k":"a"}`)
	sinks := b.Sinks()
	on := func(name string) *managed {
		return startManager(t, b, name, func(c *manage.ManagerConfig) { c.Leaders, c.Sinks = nodeLeadership{leaders, name}, sinks })
	}
	one, two := on("one"), on("two")
	one.create(withSink(liveSpec))
	b.Interfere(func(call int, _ bus.Txn) fakebus.Outcome {
		reached = reached || call == n
		if call == n && outcome == fakebus.Pass {
			leaders.move("two")
		}
		if call > n && outcome != fakebus.Pass {
			return fakebus.KillBefore
		}
		return map[bool]fakebus.Outcome{true: outcome}[call == n]
	})
	_, err := one.rebuild(withSink(rebuiltSpec))
	querytest.Append(t, b, 0, `{"t":33,"k":"a"}`, `{"t":45,"k":"a","v":9}`)
	synctest.Wait()
	one.stop()
	b.Interfere(nil)
	leaders.move("two")
	if string(two.status("q").Spec) != withSink(rebuiltSpec) { // otherwise the request would start a second rebuild
		if _, again := two.rebuild(withSink(rebuiltSpec)); again != nil {
			t.Fatal(err, again)
		}
	}
	settle()
	querytest.Append(t, b, 0, `{"t":51,"k":"a"}`, `{"t":62,"k":"a"}`)
	two.create(strings.Replace(rebuiltSpec, `"q"`, `"fresh"`, 1))
	old := []string{`{"k":"a","n":3,"window_start":0,"window_end":10}`, secondRow,
		`{"k":"a","n":1,"window_start":20,"window_end":30}`, `{"k":"a","n":1,"window_start":30,"window_end":40}`}
	from := int(two.status("q").ResultsFrom)
	want := old[:from:from]
	fresh, err := fetchtest.Results(two.Logs, "fresh", 0, 100)
	if err != nil || len(fresh.Rows) != 3 || from < 2 {
		t.Errorf("%d rows of the new spec from %d on, %v", len(fresh.Rows), from, err)
	}
	for _, row := range fresh.Rows {
		want = append(want, string(row))
	}
	two.wantResults(want...)
	for i := range want {
		want[i] = "-=" + want[i]
	}
	querytest.WantRows(t, "sink", querytest.Records(t, b, "out", 0), want...)
	two.stop()
	return reached
}

// TestRebuildFails: the old spec stays, and the status says why. Later changes either cancel the rebuild or apply to it
// too.
func TestRebuildFails(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		b := querytest.Bus(t, []string{`{"t":1,"k":"a"}`, `{"t":2,"k":"a"}`, `{"t":12,"k":"a"}`})
		m := startManager(t, b, "one")
		m.create(liveSpec)
		if _, err := m.rebuild(strings.Replace(liveSpec, `"count()"`, `"sum(k)","on_error":"stop"`, 1)); err == nil {
			t.Error("a wrong spec is accepted")
		}
		failing := strings.Replace(liveSpec, `"group_by"`, `"on_error":"stop","filter":"1 / (t - 2) != 5","group_by"`, 1)
		if _, err := m.rebuild(failing); err != nil {
			t.Fatal(err)
		}
		querytest.Append(t, b, 0, `{"t":22,"k":"a"}`)
		m.wantResults(firstRow, secondRow)
		s := m.status("q")
		if s.State != stateRunning || s.Rebuild == nil || s.Rebuild.State != stateFailed || !strings.Contains(s.Rebuild.Error, "offset 1") {
			t.Fatalf("status %+v, rebuild %+v", s, s.Rebuild)
		}
		if _, err := m.edit(liveSpec); err != nil {
			t.Fatal(err)
		}
		if s := m.status("q"); s.Rebuild != nil {
			t.Errorf("the rebuild goes on: %+v", s.Rebuild)
		}
		m.must(m.Changes.Pause)
		if _, err := m.rebuild(rebuiltSpec); err != nil {
			t.Fatal(err)
		}
		if s := m.status("q"); s.State != statePaused || s.Rebuild == nil || s.Rebuild.State != statePaused {
			t.Errorf("status %+v", s)
		}
		other := strings.Replace(rebuiltSpec, "20", "50", 1)
		if _, err := m.rebuild(other); err != nil { // in place of the first
			t.Fatal(err)
		}
		m.must(m.Changes.Resume)
		time.Sleep(3 * time.Second)
		if s := m.status("q"); string(s.Spec) != other || s.State != stateRunning || s.ResultsFrom != 2 {
			t.Errorf("status %+v", s)
		}
		m.must(m.Changes.Pause)
		if _, err := m.rebuild(liveSpec); err != nil {
			t.Fatal(err)
		}
		edited := strings.Replace(other, "v == nil", "v != 1", 1)
		if _, warnings, _, err := m.Changes.Edit(t.Context(), []byte(edited)); err != nil || len(warnings) != 1 || !strings.Contains(warnings[0], "rebuild") {
			t.Errorf("warnings %q, %v", warnings, err)
		}
		if _, err := m.rebuild(liveSpec); err != nil {
			t.Fatal(err)
		}
		m.must(m.Changes.Delete)
		checkClean(t, b)
		m.stop()
	})
}

// TestRebuiltRowsAreTrimmed: the rows of an old spec are trimmed first, and offsets do not change.
func TestRebuiltRowsAreTrimmed(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		b := querytest.Bus(t, []string{})
		m := startManager(t, b, "one", withRetention(b, bus.Retention{TTLMs: 10_000}))
		record := func(i int) string { return fmt.Sprintf(`{"a":%d}`, i) }
		m.create(`{"name":"q","source":{"topic":"in"},"select":{"a":"a"}}`)
		feed(t, b, 1, 6, record)
		if _, err := m.rebuild(`{"name":"q","source":{"topic":"in"},"select":{"b":"a"}}`); err != nil {
			t.Fatal(err)
		}
		feed(t, b, 6, 26, record)
		rows, err := fetchtest.Results(m.Logs, "q", 2, 1)
		if err != nil || rows.Skipped != int64(rows.From)-2 || len(rows.Rows) != 1 || string(rows.Rows[0]) != fmt.Sprintf(`{"b":%d}`, rows.From-4) {
			t.Errorf("%+v, %v, %s", rows, err, rows.Rows)
		}
		if names := b.TopicNames(); slices.Contains(names, output.Results.Topic("1")) {
			t.Errorf("the logs of the old spec are left: %v", names)
		}
		if s := m.status("q"); s.ResultsFrom != 5 {
			t.Errorf("status %+v", s)
		}
		m.must(m.Changes.Delete)
		checkClean(t, b)
		m.stop()
	})
}

// TestRebuildWithRefusedRows: results that a webhook refuses become dead letters, for every version. No webhook appends
// to the log of a replaced version after that log has been closed.
func TestRebuildWithRefusedRows(t *testing.T) {
	t.Parallel()
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Connection", "close") // an open one would keep the bubble waiting
		http.Error(w, "not wanted", http.StatusUnprocessableEntity)
	}))
	defer server.Close()
	allowed, err := webhook.ParseReceivers(server.Listener.Addr().String(), "", nil)
	if err != nil {
		t.Fatal(err)
	}
	synctest.Test(t, func(t *testing.T) {
		b := querytest.Bus(t, []string{`{"a":1}`, `{"a":2}`})
		m := startManager(t, b, "one", withWebhooks(b, allowed))
		var ends []string
		retired := map[string]bool{} // by the ID of the sending version and of the one with the log
		b.Watch(func(txn bus.Txn) {
			for _, d := range txn.Puts {
				var doc struct {
					Retired string
					Ends    map[string]int64
				}
				if json.Unmarshal(d.Value, &doc) != nil {
					continue // it is a number
				}
				if id, is := strings.CutPrefix(d.Key, "checkpoint/"); is && doc.Ends != nil {
					ends = append(ends, fmt.Sprint(id, " ", retired[id+" "+id] && retired["1 "+id]))
				}
				if id, is := strings.CutPrefix(d.Key, "sink/"); is {
					retired[strings.TrimSuffix(id, "/results")+" "+doc.Retired] = true
				}
			}
		})
		spec := `{"name":"q","source":{"topic":"in"},"select":{"a":"a"},"sink":{"webhook":"` + server.URL + `"}}`
		m.create(spec)
		for _, member := range []string{`"b"`, `"c"`} {
			if _, err := m.rebuild(strings.Replace(spec, `{"a"`, `{`+member, 1)); err != nil {
				t.Fatal(err)
			}
		}
		time.Sleep(time.Minute)
		synctest.Wait()
		if dead, err := fetchtest.DeadLetters(m.Logs, "q", 0, 10); err != nil || len(dead.Rows) != 6 {
			t.Errorf("%d dead letters, %v", len(dead.Rows), err)
		}
		if !slices.Equal(ends, []string{"1 true", "2 true"}) {
			t.Errorf("the versions end with %q", ends)
		}
		b.Watch(nil)
		m.stop()
	})
}

// TestRestartDuringRebuild: the sink gets the rows of the restarted old spec, and then those of the new one.
func TestRestartDuringRebuild(t *testing.T) {
	t.Parallel()
	var got []string
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Connection", "close") // an open one would keep the bubble waiting
		body, _ := io.ReadAll(r.Body)
		got = append(got, string(body))
	}))
	defer server.Close()
	allowed, err := webhook.ParseReceivers(server.Listener.Addr().String(), "", nil)
	if err != nil {
		t.Fatal(err)
	}
	synctest.Test(t, func(t *testing.T) {
		b := querytest.Bus(t, []string{`{"a":1}`, `{"a":2}`})
		m := startManager(t, b, "one", withWebhooks(b, allowed))
		spec := `{"name":"q","source":{"topic":"in"},"select":{"a":"a"},"sink":{"webhook":"` + server.URL + `"}}`
		m.create(spec)
		time.Sleep(time.Minute)
		m.must(m.Changes.Pause)
		// The new spec may replace the old one before that has written a row. So the replacement is refused for a while.
		b.Interfere(func(_ int, txn bus.Txn) fakebus.Outcome {
			for _, doc := range txn.Puts {
				if strings.Contains(string(doc.Value), `"earlier":`) {
					return fakebus.Refused
				}
			}
			return fakebus.Pass
		})
		if _, err := m.rebuild(strings.Replace(spec, `{"a"`, `{"b"`, 1)); err != nil {
			t.Fatal(err)
		}
		m.must(m.restartAnyway)
		time.Sleep(10 * time.Second)
		b.Interfere(nil)
		time.Sleep(time.Minute)
		synctest.Wait()
		old, next := `[{"a":1},{"a":2}]`, `[{"b":1},{"b":2}]`
		if !slices.Equal(got, []string{old, old, next}) {
			t.Errorf("the webhook got %q, status %+v", got, m.status("q"))
		}
		m.must(m.Changes.Delete)
		checkClean(t, b)
		m.stop()
	})
}

// TestRetiredRunIsFenced: a job of the old spec on a node that has missed the change writes nothing more.
func TestRetiredRunIsFenced(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		b := querytest.Bus(t, []string{`{"a":1}`})
		job := func() error {
			return engine.NewJob(engine.Config{
				ID: "1", Owner: "late", Shard: fakebus.DataShard, Topics: b, Docs: b, Clock: querytest.BubbleClock{},
				Plan: querytest.Plan(t, b, `{"name":"q","source":{"topic":"in"}}`),
			}).Run(t.Context())
		}
		done := make(chan error, 1)
		go func() { done <- job() }()
		synctest.Wait()
		b.Interfere(func(call int, _ bus.Txn) fakebus.Outcome {
			return map[int]fakebus.Outcome{0: fakebus.AppliedUnknown}[call]
		})
		querytest.Append(t, b, 0, `{"a":1}`)
		synctest.Wait() // the job does not know whether its epoch was committed
		if err := engine.Retire(t.Context(), b, b, fakebus.DataShard, "1"); err != nil {
			t.Fatal(err)
		}
		querytest.Append(t, b, 0, `{"a":2}`)
		if err := <-done; fault.KindOf(err) != fault.Conflict {
			t.Errorf("the job ended with %v", err)
		}
		if err := job(); err != nil {
			t.Errorf("another job ended with %v", err)
		}
		if p, err := b.Partition(output.Results.Topic("1"), 0); err != nil || p.Next != 2 {
			t.Errorf("%+v, %v", p, err)
		}
	})
}
