package queries

import (
	"context"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"leat/internal/fault"
	"leat/internal/loss"
	"leat/log"
	"leat/log/bus"
	"leat/queries/manage"
	"leat/queries/querytest"
	"leat/queries/querytest/fakebus"
	"leat/queries/querytest/fetchtest"
	"leat/queries/spec"
	"leat/queries/stored/checkpoint"
)

// replace gives a query another spec, and waits until that has taken over.
func (m *managed) replace(ctx context.Context, text string) {
	m.t.Helper()
	name, _, _, err := m.Changes.Replace(ctx, []byte(text))
	if err != nil {
		m.t.Fatal(err)
	}
	time.Sleep(3 * time.Second)
	if s := m.status(name); s.Rebuild != nil || spec.Differences(s.Spec, []byte(text)) != nil {
		m.t.Fatalf("the new spec has not taken over: %+v, %+v", s, s.Rebuild)
	}
}

// startReplacing is like rebuild, but replaces the query.
func (m *managed) startReplacing(spec string) (existing bool, err error) {
	_, _, existing, err = m.Changes.Replace(m.t.Context(), []byte(spec))
	time.Sleep(3 * time.Second)
	return existing, err
}

func (m *managed) wantNoReplace(spec, code, text string) {
	m.t.Helper()
	_, _, _, err := m.Changes.Replace(m.t.Context(), []byte(spec))
	if fault.KindOf(err) != fault.Conflict || fault.CodeOf(err) != code || !strings.Contains(err.Error(), text) {
		m.t.Fatalf("got %v, want %s with %q", err, code, text)
	}
}

// wantRowsOnce checks the results of "q", and its sink "out".
func (m *managed) wantRowsOnce(want ...string) {
	m.t.Helper()
	time.Sleep(time.Second)
	m.wantResults(want...)
	querytest.WantRows(m.t, "sink", valuesIn(m.t, m.bus, "out"), want...)
}

// valuesIn returns the values in all partitions of a topic.
func valuesIn(t *testing.T, b *fakebus.Bus, name string) (values []string) {
	topic, _ := b.Topic(name)
	for p := range topic.Partitions {
		for _, r := range querytest.Records(t, b, name, p) {
			values = append(values, r[strings.Index(r, "=")+1:])
		}
	}
	return values
}

// TestReplaceUnderLoad: a query is replaced several times while records arrive, transactions fail and nodes restart.
// Apart from the number of the version, its results and its sink have the rows of a query that was never replaced.
func TestReplaceUnderLoad(t *testing.T) {
	t.Parallel()
	const timed = `{"topic":"in","event_time":"t","max_out_of_orderness":5`
	const join = `"join":{"left":` + timed + `,"filter":"id % 2 == 0"},"right":` + timed + `,"filter":"id % 2 == 1"},` +
		`"on":[["k","k"]],"window":{"within":12}`
	const window = `"group_by":["k"],"window":{"tumbling":10},"aggregate":{"n":"sum(id)"},` +
		`"select":{"k":"k","n":"n","w":"window_start",`
	for name, members := range map[string]string{
		"filter": `"source":{"topic":"in"},"filter":"id % 3 != 0","select":{"id":"id",`,
		"window": `"source":` + timed + `},` + window,
		"latest": `"source":` + timed + `,"start":"latest"},` + window,
		"join":   join + `,"type":"left"},"select":{"l":"left.id","r":"right.id",`,
		"pairs":  join + `},"emit":"changes","select":{"l":"left.id","r":"right.id",`,
	} {
		for seed := range uint64(4) {
			t.Run(fmt.Sprint(name, seed), func(t *testing.T) {
				t.Parallel()
				synctest.Test(t, func(t *testing.T) {
					specOf := func(name, sink string, version int) string {
						return named(name, fmt.Sprintf(`"sink":{"topic":%q},%s"version":"%d"}`, sink, members, version))
					}
					m := replaceUnderLoad(t, seed, specOf)
					defer m.stop()
					want := withoutVersions(t, valuesIn(t, m.bus, "witnessed"), 1)
					querytest.WantRows(t, "sink", withoutVersions(t, valuesIn(t, m.bus, "out"), replacements+1), want...)
					querytest.WantRows(t, "results", withoutVersions(t, m.allResults(), replacements+1), want...)
				})
			})
		}
	}
}

const (
	replacements = 3
	keepsGroups  = `,"emit":"changes","max_state_bytes":"1MiB"`
)

// replaceUnderLoad runs the queries "q" and "witness" over the same records, and replaces "q". Both have readers.
func replaceUnderLoad(
	t *testing.T, seed uint64, specOf func(name, sink string, version int) string, readers ...func(writer string) string,
) *managed {
	random, faults := rand.New(rand.NewPCG(seed, 1)), rand.New(rand.NewPCG(seed, 2))
	b := querytest.Bus(t, []string{`{"id":2,"t":0,"k":0}`}, nil)
	sinks, starts, id := b.Sinks(), 0, 2
	start := func() *managed {
		starts++
		return startManager(t, b, fmt.Sprint("node", starts), func(c *manage.ManagerConfig) {
			c.Sinks, c.Options.EpochBytes = sinks, 200 // so that windows take several epochs
		})
	}
	m := start()
	produce := func() {
		for range random.IntN(8) {
			id++
			querytest.Append(t, b, random.Int32N(2), fmt.Sprintf(`{"id":%d,"t":%d,"k":%d}`, id, id-random.IntN(8), random.IntN(6)))
		}
		time.Sleep(time.Duration(random.IntN(30)) * time.Millisecond)
	}
	m.create(specOf("q", "out", 0))
	m.create(specOf("witness", "witnessed", 0))
	for _, readerOf := range readers {
		m.create(readerOf("q"))
		m.create(readerOf("witness"))
	}
	isSettled := func() bool {
		unsettled, err := m.Changes.Unsettled()
		return err == nil && len(unsettled) == 0 && m.status("q").Rebuild == nil
	}
	for version := 1; ; version++ {
		for range 20 {
			produce()
		}
		time.Sleep(5 * time.Second)
		if version > replacements {
			return m
		}
		if _, _, _, err := m.Changes.Replace(t.Context(), []byte(specOf("q", "out", version))); err != nil {
			t.Fatal(err)
		}
		if seed > 0 {
			b.Interfere(func(int, bus.Txn) fakebus.Outcome {
				return []fakebus.Outcome{fakebus.LostUnknown, fakebus.AppliedUnknown, fakebus.Refused, fakebus.Pass}[min(3, faults.IntN(20))]
			})
		}
		for steps := 0; !isSettled(); steps++ {
			produce()
			if seed > 1 && random.IntN(4) == 0 {
				m.stop()
				m = start()
			}
			if steps == 2000 {
				t.Fatalf("version %d does not take over: %+v", version, m.status("q").Rebuild)
			}
		}
		b.Interfere(nil)
		time.Sleep(10 * time.Second)
	}
}

func (m *managed) allResults() (all []string) {
	for next := log.Offset(0); ; {
		rows, err := fetchtest.Results(m.Logs, "q", next, 7)
		if err != nil || rows.Skipped > 0 {
			m.t.Fatal(rows.Skipped, err)
		}
		next = rows.Next
		if len(rows.Rows) == 0 {
			return all
		}
		for _, row := range rows.Rows {
			all = append(all, string(row))
		}
	}
}

// withoutVersions sorts rows without their last field, "version". That must have the given number of values.
func withoutVersions(t *testing.T, rows []string, versions int) (list []string) {
	t.Helper()
	seen := map[string]bool{}
	for _, row := range rows {
		rest, version, _ := strings.Cut(row, `,"version"`)
		list, seen[version] = append(list, rest), true
	}
	if len(seen) != versions {
		t.Errorf("the rows are from the versions %v, want %d", seen, versions)
	}
	slices.Sort(list)
	return list
}

// TestReplaceWritersUnderLoad: the sinks of the queries that depend on a replaced one get each row once too.
func TestReplaceWritersUnderLoad(t *testing.T) {
	t.Parallel()
	for seed := range uint64(4) {
		synctest.Test(t, func(t *testing.T) {
			m := replaceUnderLoad(t, seed, func(name, _ string, version int) string {
				return named(name, fmt.Sprintf(`"source":{"topic":"in","event_time":"t","max_out_of_orderness":5},`+
					`"select":{"id":"id","k":"k","version":"%d"}`, version))
			}, func(writer string) string {
				return named(writer+"-sums", `"source":{"query":"`+writer+`"},"group_by":["k"],"window":{"tumbling":10},`+
					`"aggregate":{"n":"sum(id)"},"sink":{"topic":"`+writer+`.sums"}`)
			}, func(writer string) string {
				return named(writer+"-high", `"source":{"query":"`+writer+`-sums"},"filter":"n > 9","sink":{"topic":"`+writer+`.high"}`)
			})
			defer m.stop()
			for _, sink := range []string{".sums", ".high"} {
				got, want := valuesIn(t, m.bus, "q"+sink), valuesIn(t, m.bus, "witness"+sink)
				querytest.WantRows(t, sink, slices.Sorted(slices.Values(got)), slices.Sorted(slices.Values(want))...)
			}
			if q, err := m.catalogue.Find("q-high"); err != nil || q.Handover == nil || q.Rebuild != nil {
				t.Errorf("%+v: %v", q, err)
			}
		})
	}
}

// TestReplaceTotalsUnderLoad: the view and a sink with a key end with the totals of all records.
func TestReplaceTotalsUnderLoad(t *testing.T) {
	t.Parallel()
	for seed := range uint64(4) {
		synctest.Test(t, func(t *testing.T) {
			m := replaceUnderLoad(t, seed, func(name, sink string, version int) string {
				if name == "witness" {
					version = replacements
				}
				return named(name, fmt.Sprintf(`"sink":{"topic":%q,"key":"g"},"source":{"topic":"in"},"group_by":[{"g":"id %% %d"}],`+
					`"aggregate":{"n":"sum(id)"}`, sink, 9-version)+keepsGroups)
			})
			defer m.stop()
			querytest.WantRows(t, "view", m.tableOf("q"), m.tableOf("witness")...)
			querytest.WantRows(t, "sink", liveRecords(t, m.bus, "out"), liveRecords(t, m.bus, "witnessed")...)
		})
	}
}

// liveRecords returns the last record of each key of a topic that has not been deleted, sorted.
func liveRecords(t *testing.T, b *fakebus.Bus, name string) (list []string) {
	topic, _ := b.Topic(name)
	for p := range topic.Partitions {
		for _, r := range querytest.Records(t, b, name, p) {
			key, value, _ := strings.Cut(r, "=")
			list = slices.DeleteFunc(list, func(old string) bool { return strings.HasPrefix(old, key+"=") })
			if strings.HasPrefix(value, "{") {
				list = append(list, r)
			}
		}
	}
	slices.Sort(list)
	return list
}

func alertSpec(filter, more string) string {
	return named("q", `"source":{"topic":"in"},"sink":{"topic":"out"},"filter":"`+filter+`"`+more)
}

// TestReplaceStoppedQuery: the new version takes over where a paused or failed one has stopped.
func TestReplaceStoppedQuery(t *testing.T) {
	t.Parallel()
	for _, how := range []string{"paused", "resumed at once", "failed"} {
		t.Run(how, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				b := querytest.Bus(t, []string{`{"v":1}`, `{"v":9}`})
				m := sinkManager(t, b, b.Sinks(), "one")
				defer m.stop()
				m.create(alertSpec("v > 5", `,"on_error":"stop"`))
				if how == "failed" {
					querytest.Append(t, b, 0, `broken`)
					if s := m.status("q"); s.State != stateFailed {
						t.Fatalf("%+v", s)
					}
				} else {
					m.must(m.Changes.Pause)
				}
				querytest.Append(t, b, 0, `{"v":2}`, `{"v":8}`)
				next := alertSpec("v > 0", "")
				if how == "resumed at once" {
					if _, _, _, err := m.Changes.Replace(t.Context(), []byte(next)); err != nil {
						t.Fatal(err)
					}
					m.must(m.Changes.Resume)
				}
				m.replace(t.Context(), next)
				if how == "paused" {
					m.replace(t.Context(), alertSpec("v > 1", ""))
					m.must(m.Changes.Pause)
					m.wantRowsOnce(`{"v":9}`)
					if s := m.status("q"); s.State != statePaused || s.Partitions[0].Offset != 2 {
						t.Errorf("%+v", s)
					}
					m.must(m.Changes.Resume)
				}
				m.wantRowsOnce(`{"v":9}`, `{"v":2}`, `{"v":8}`)
				if s := m.status("q"); s.State != stateRunning || s.ResultsFrom != 0 || s.Sinks[0].Written != 3 || s.Sinks[0].Lag != 0 {
					t.Errorf("%+v", s)
				}
			})
		})
	}
}

// TestReplaceKeepsTheWatermark: whether the new delay is shorter or longer, each window is written once. A time
// zone does not keep the two specs from having the same event time.
func TestReplaceKeepsTheWatermark(t *testing.T) {
	t.Parallel()
	for _, delay := range []int{0, 30} {
		synctest.Test(t, func(t *testing.T) {
			withDelay := func(ms int) string {
				source := fmt.Sprintf(`"t","time_zone":"Europe/Berlin","max_out_of_orderness":%d}`, ms)
				return strings.Replace(withSink(liveSpec), `"t"}`, source, 1)
			}
			b := querytest.Bus(t, []string{`{"t":1,"k":"a"}`, `{"t":2,"k":"a"}`, `broken`, `{"t":12,"k":"a"}`, `{"t":21,"k":"b"}`})
			m := sinkManager(t, b, b.Sinks(), "one")
			defer m.stop()
			m.create(withDelay(10))
			m.wantRowsOnce(firstRow)
			m.replace(t.Context(), withDelay(delay))
			querytest.Append(t, b, 0, `{"t":3,"k":"a"}`, `{"t":55,"k":"b"}`)
			want := []string{firstRow, secondRow, `{"k":"b","n":1,"window_start":20,"window_end":30}`}
			m.wantRowsOnce(want[:3-delay/30]...)
			late, _ := fetchtest.Late(m.Logs, "q", 0, 10)
			dead, _ := fetchtest.DeadLetters(m.Logs, "q", 0, 10)
			if len(late.Rows) != 1 || len(dead.Rows) != 1 {
				t.Errorf("late rows %s, dead letters %s", late.Rows, dead.Rows)
			}
		})
	}
}

// TestReplaceDeliversHeldChanges: changes that the old version has read, but not emitted, come from the new one.
func TestReplaceDeliversHeldChanges(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		totals := func(name string) string {
			return named("q", `"source":{"topic":"in"},"group_by":["k"],"aggregate":{"`+name+`":"count()"},"emit":{"changes":{"every":"1h"}},`+
				`"max_state_bytes":"1MiB"`)
		}
		b := querytest.Bus(t, []string{`{"k":"a"}`, `{"k":"b"}`})
		m := startManager(t, b, "one")
		defer m.stop()
		m.create(totals("n"))
		querytest.Append(t, b, 0, `{"k":"b"}`)
		time.Sleep(5 * time.Second)
		m.must(m.Changes.Pause)
		m.replace(t.Context(), totals("m"))
		m.must(m.Changes.Resume)
		time.Sleep(time.Second)
		m.wantResults(`{"k":"a","n":1}`, `{"k":"b","n":1}`, `{"k":"a","m":1}`, `{"k":"b","m":1}`, `{"k":"b","m":2}`)
		querytest.WantRows(t, "view", m.tableOf("q"), `{"k":"a","m":1}`, `{"k":"b","m":2}`)
	})
}

// TestReplaceReadsNewInputs: an input that the old version lacks is read to its end before the new one takes over.
func TestReplaceReadsNewInputs(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		b := querytest.Bus(t, []string{`{"v":1}`})
		m := sinkManager(t, b, b.Sinks(), "one")
		defer m.stop()
		m.fill("more", `{"v":2}`)
		m.create(alertSpec("v > 0", ""))
		m.replace(t.Context(), named("q", `"source":[{"topic":"in"},{"topic":"more"}],"sink":{"topic":"out"}`))
		if err := b.Append("more", 0, []byte(`{"v":3}`)); err != nil {
			t.Fatal(err)
		}
		m.wantRowsOnce(`{"v":1}`, `{"v":3}`)
		if s := m.status("q"); s.Rows.In != 3 {
			t.Errorf("%+v", s)
		}
	})
}

// TestReplaceAfterExpiry: expired records are an obstacle only if the view or the state needs them.
func TestReplaceAfterExpiry(t *testing.T) {
	t.Parallel()
	const join = `"join":{"left":{"topic":"in","event_time":"t"},"right":{"topic":"in","event_time":"t"},"on":[["k","k"]],"window":{"within":`
	for members, isLoss := range map[string]bool{
		`"source":{"topic":"in"},"filter":"t > 1%d"`:                                             false,
		`"source":{"topic":"in"},"group_by":["k"],"aggregate":{"n":"sum(t + %d)"}` + keepsGroups: true,
		join + `1%d}}`:       false,
		join + `1000000%d}}`: true,
	} {
		synctest.Test(t, func(t *testing.T) {
			b := querytest.Bus(t, nil)
			m := startManager(t, b, "one")
			defer m.stop()
			m.create(named("q", fmt.Sprintf(members, 0)))
			at, _ := b.LogTimes(t.Context(), "in", 0)
			for _, ms := range []int64{0, 1000, 60_000} {
				b.SetTime(at[0].LogMs + ms)
				querytest.Append(t, b, 0, fmt.Sprintf(`{"k":"a","t":%d}`, at[0].LogMs+ms))
			}
			time.Sleep(5 * time.Second)
			if err := b.Trim("in", 0, 1); err != nil {
				t.Fatal(err)
			}
			ctx, next := t.Context(), named("q", fmt.Sprintf(members, 1))
			if isLoss {
				m.wantNoReplace(next, "rows_lost", `the first records of topic "in" have expired`)
				ctx = loss.WithConsent(ctx, true)
			}
			m.replace(ctx, next)
		})
	}
}

// TestReplaceIsUndone: if the new version fails or is cancelled after the old one has halted, the old one continues.
func TestReplaceIsUndone(t *testing.T) {
	t.Parallel()
	for _, fails := range []bool{true, false} {
		synctest.Test(t, func(t *testing.T) {
			b := querytest.Bus(t, []string{`{"v":9}`})
			m := sinkManager(t, b, b.Sinks(), "one")
			defer m.stop()
			m.create(alertSpec("v > 5", ""))
			halts := false
			b.Interfere(func(_ int, txn bus.Txn) fakebus.Outcome {
				for _, d := range txn.Puts {
					if halts && d.Key == checkpoint.Key("2") {
						return map[bool]fakebus.Outcome{true: fakebus.KillBefore, false: fakebus.Refused}[fails]
					}
					halts = halts || strings.Contains(string(d.Value), `"halt":true`)
				}
				return fakebus.Pass
			})
			if _, _, _, err := m.Changes.Replace(t.Context(), []byte(alertSpec("v > 0", ""))); err != nil {
				t.Fatal(err)
			}
			time.Sleep(time.Second)
			querytest.Append(t, b, 0, `{"v":1}`, `{"v":8}`)
			if !fails {
				m.wantRowsOnce(`{"v":9}`)
				m.replace(t.Context(), alertSpec("v > 5", ""))
			}
			m.wantRowsOnce(`{"v":9}`, `{"v":8}`)
			if !halts {
				t.Error("the old version was never halted")
			}
		})
	}
}

// TestReplaceWithReaders: a reader is computed again from all rows of the new version.
func TestReplaceWithReaders(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		b := querytest.Bus(t, []string{`{"v":1}`, `{"v":9}`})
		m := sinkManager(t, b, b.Sinks(), "one")
		defer m.stop()
		m.create(alertSpec("v > 5", ""))
		m.create(named("total", `"source":{"query":"q"},"aggregate":{"n":"sum(v)"}`+keepsGroups))
		m.replace(t.Context(), alertSpec("v > 0", ""))
		querytest.Append(t, b, 0, `{"v":2}`)
		m.wantRowsOnce(`{"v":9}`, `{"v":2}`)
		querytest.WantRows(t, "view", m.tableOf("total"), `{"n":12}`)
		m.replace(t.Context(), named("total", `"source":{"query":"q"},"aggregate":{"n":"count()"}`+keepsGroups))
		querytest.Append(t, b, 0, `{"v":3}`)
		time.Sleep(time.Second)
		querytest.WantRows(t, "view", m.tableOf("total"), `{"n":4}`)

		m.create(named("copy", `"source":{"query":"q"},"sink":{"topic":"copied"}`))
		time.Sleep(time.Second)
		if err := m.Changes.Pause(t.Context(), "copy"); err != nil {
			t.Fatal(err)
		}
		m.wantNoReplace(alertSpec("v > 1", ""), "rows_lost", `query "copy" depends on it, and its sink appends rows`)
	})
}

// TestReplaceInTheMiddleOfAWindow: a query that was paused while it wrote the rows of a window has to finish them.
func TestReplaceInTheMiddleOfAWindow(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const keys = 900
		b := querytest.Bus(t, nil)
		m := startManager(t, b, "one", func(c *manage.ManagerConfig) { c.Options.EpochBytes = 2000 })
		defer m.stop()
		m.create(liveSpec)
		appendKeys(t, b, 0, keys)
		settle()
		draining := false
		b.Interfere(func(_ int, txn bus.Txn) fakebus.Outcome {
			for _, d := range txn.Puts {
				if d.Key == checkpoint.Key("1") && draining {
					return fakebus.Refused
				}
				draining = draining || strings.Contains(string(d.Value), `"draining":true`)
			}
			return fakebus.Pass
		})
		querytest.Append(t, b, 0, `{"t":100,"k":"a"}`)
		time.Sleep(time.Second)
		next := strings.Replace(liveSpec, `"n"`, `"m"`, 1)
		if _, _, _, err := m.Changes.Replace(t.Context(), []byte(next)); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Second)
		m.must(m.Changes.Pause)
		m.wantNoReplace(rebuiltSpec, "rows_lost", "while it was writing the rows")
		if s := m.status("q"); !strings.Contains(fmt.Sprint(s.Warnings), "while it was writing the rows") {
			t.Errorf("%+v", s)
		}
		b.Interfere(nil)
		m.must(m.Changes.Resume)
		m.replace(t.Context(), next)
		if rows := m.allResults(); len(rows) != keys || strings.Contains(fmt.Sprint(rows), `"m"`) {
			t.Errorf("%d rows, want %d of the old spec", len(rows), keys)
		}
	})
}

// TestReplaceSendsDifferences: a sink with a key gets only the rows that have changed, and loses the abandoned keys.
func TestReplaceSendsDifferences(t *testing.T) {
	t.Parallel()
	for _, sink := range []string{`{"topic":"out","key":"k"}`, `{"kv":"out","key":"k"}`} {
		synctest.Test(t, func(t *testing.T) {
			totals := func(filter string) string {
				return named("q", `"source":{"topic":"in","start":"latest"},"filter":"`+filter+`","group_by":["k"],`+
					`"aggregate":{"n":"count()"},"sink":`+sink+keepsGroups)
			}
			b := querytest.Bus(t, []string{`{"k":"before","v":1}`})
			m := startManager(t, b, "one", func(c *manage.ManagerConfig) { c.Sinks, c.Spaces = b.Sinks(), &fakebus.Spaces{} })
			defer m.stop()
			m.create(totals("v < 3"))
			querytest.Append(t, b, 0, `{"k":"same","v":2}`, `{"k":"less","v":1}`, `{"k":"less","v":2}`, `{"k":"gone","v":1}`,
				`{"k":"new","v":3}`)
			time.Sleep(time.Second)
			var written []string
			b.Watch(func(txn bus.Txn) {
				for _, d := range txn.Puts {
					if strings.HasPrefix(string(d.Value), `{"k":`) {
						written = append(written, string(d.Value))
					}
				}
			})
			m.replace(t.Context(), totals("v > 1"))
			want := []string{`{"k":"less","n":1}`, `{"k":"new","n":1}`}
			if keys := b.Namespace("out"); len(keys) > 0 {
				querytest.WantRows(t, "keys", slices.Sorted(maps.Keys(keys)), "less", "new", "same")
			} else {
				written = valuesIn(t, b, "out")[3:]
				querytest.WantRows(t, "records", liveRecords(t, b, "out"), "less="+want[0], "new="+want[1], `same={"k":"same","n":1}`)
				written = written[:len(written)-1] // the deletion
			}
			querytest.WantRows(t, "written", slices.Sorted(slices.Values(written)), want...)
			wantDifference(t, m.allResults()[3:], append(want, `{"k":"gone","n":null,"withdrawn":true}`))
		})
	}
}
