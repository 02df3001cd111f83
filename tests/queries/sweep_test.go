package queries

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"leat/connectors"
	"leat/internal/fault"
	"leat/log/bus"
	"leat/queries/manage"
	"leat/queries/manage/status"
	"leat/queries/querytest"
	"leat/queries/querytest/fakebus"
	"leat/queries/querytest/fetchtest"
	"leat/queries/results/view"
	"leat/queries/stored/catalogue"
	"leat/queries/stored/checkpoint"
)

// keyedTarget is a kind of keyed sink, with the name "out".
type keyedTarget struct {
	sink  func(key string) string // the field "sink"
	rows  func(s *swept) []string // its content, sorted
	write func(s *swept)          // adds foreignRow, as another writer would
}

// foreignRow has a key that no query in these tests has.
const foreignRow = `{"id":99,"v":0}`

var kvTarget = keyedTarget{
	sink: func(key string) string { return `{"kv":"out","key":` + key + `}` },
	rows: func(s *swept) []string { return slices.Sorted(maps.Values(s.bus.Namespace("out"))) },
	write: func(s *swept) {
		s.transact(bus.Txn{Shard: fakebus.SpaceShard, Puts: []bus.Doc{{Key: "kv/out/99", Value: []byte(foreignRow)}}})
	},
}

var topicTarget = keyedTarget{
	sink: func(key string) string { return `{"topic":"out","key":` + key + `}` },
	rows: func(s *swept) (rows []string) {
		topic, _ := s.bus.Topic("out")
		for p := range topic.Partitions { // as compaction leaves it: a deletion counts only in its own partition
			last := map[string]string{}
			for _, record := range querytest.Records(s.t, s.bus, "out", p) {
				key, value, _ := strings.Cut(record, "=")
				last[key] = value
				if value == "" {
					delete(last, key)
				}
			}
			rows = slices.AppendSeq(rows, maps.Values(last))
		}
		slices.Sort(rows)
		return rows
	},
	write: func(s *swept) { s.must(s.bus.Append("out", 0, []byte(foreignRow))) },
}

// swept is a running manager with a query "q" that has a keyed sink.
type swept struct {
	*managed
	to     keyedTarget
	option func(*manage.ManagerConfig)
	await  func(what string, holds func() bool)
	owners int
}

func startSwept(
	t *testing.T, to keyedTarget, await func(string, func() bool), option func(*manage.ManagerConfig),
) *swept {
	s := &swept{managed: &managed{t: t}, to: to, await: await, option: option}
	s.start(querytest.Bus(t, nil, nil))
	t.Cleanup(func() { s.stop() })
	return s
}

// inBubble runs a test with a clock that only advances when everything waits.
func inBubble(t *testing.T, to keyedTarget, test func(s *swept)) {
	synctest.Test(t, func(t *testing.T) {
		test(startSwept(t, to, func(what string, holds func() bool) {
			t.Helper()
			for tries := 0; ; tries++ {
				synctest.Wait()
				if holds() {
					return
				}
				if tries == 300 {
					t.Fatalf("not so: %s", what)
				}
				time.Sleep(100 * time.Millisecond)
			}
		}, func(*manage.ManagerConfig) {}))
	})
}

// start starts another manager.
func (s *swept) start(b *fakebus.Bus) {
	s.owners++
	s.managed = startManager(s.t, b, fmt.Sprint(s.owners), s.option, func(c *manage.ManagerConfig) {
		c.Spaces, c.Sinks, c.Storage = &fakebus.Spaces{}, b.Sinks(), b.Storage()
	})
}

func (s *swept) must(err error) {
	s.t.Helper()
	if err != nil {
		s.t.Fatal(err)
	}
}

func (s *swept) transact(t bus.Txn) {
	s.t.Helper()
	_, err := s.bus.Transact(s.t.Context(), t)
	s.must(err)
}

func (s *swept) call(calls ...func(context.Context, string) error) {
	s.t.Helper()
	for _, call := range calls {
		s.must(call(s.t.Context(), "q"))
	}
}

// send calls Create or Rebuild with the fields of a query and the key of its sink.
func (s *swept) send(rebuild bool, members, key string) {
	s.t.Helper()
	call := s.Changes.Create
	if rebuild {
		call = s.rebuildAnyway
	}
	_, _, _, err := call(s.t.Context(), []byte(`{"name":"q",`+members+`,"sink":`+s.to.sink(key)+`}`))
	s.must(err)
}

// put appends rows of a table, given as pairs of id and v.
func (s *swept) put(pairs ...int) {
	for pair := range slices.Chunk(pairs, 2) {
		querytest.Append(s.t, s.bus, int32(pair[0]%2), fmt.Sprintf(`{"id":%d,"v":%d}`, pair[0], pair[1]))
	}
}

// below returns the fields of a query that has the rows of the table with v below a limit.
func below(limit int) string {
	return fmt.Sprintf(`"source":{"topic":"in","table":{"key":"id"}},"filter":"v < %d","select":{"id":"id","v":"v"}`, limit)
}

// quiet waits until the query has read and written everything, and no sweep is due.
func (s *swept) quiet() {
	s.t.Helper()
	s.await("the query is quiet", func() bool {
		q, err := s.catalogue.Find("q")
		s.must(err)
		st, err := s.Status.Get(s.t.Context(), "q")
		return err == nil && !q.NeedsSweep() && st.Rebuild == nil && len(st.Partitions) > 0 &&
			!slices.ContainsFunc(st.Partitions, func(p status.PartitionStatus) bool { return p.Lag > 0 }) &&
			len(st.Sinks) > 0 && st.Sinks[0].Lag == 0
	})
}

// wantView checks the number of rows in the view, and that the sink has exactly these rows plus the given others.
func (s *swept) wantView(rows int, others ...string) {
	s.t.Helper()
	s.quiet()
	page, err := s.Views.ViewInOrder(s.t.Context(), "q", view.Order{Limit: view.MaxRows})
	s.must(err)
	if len(page.Rows) != rows {
		s.t.Fatalf("the view has %s, want %d rows", page.Rows, rows)
	}
	for _, row := range page.Rows {
		others = append(others, string(row))
	}
	s.want(others...)
}

func (s *swept) want(rows ...string) {
	s.t.Helper()
	s.quiet()
	slices.Sort(rows)
	var got []string
	defer func() { querytest.WantRows(s.t, "the sink", got, rows...) }()
	s.await("the sink has its rows", func() bool {
		got = s.to.rows(s)
		return slices.Equal(got, rows)
	})
}

// sweepCases begin with a sink that has the rows 1 to 6, whose v is ten times their id, and foreignRow. They return the
// number of rows that the view has in the end.
var sweepCases = map[string]func(s *swept) int{
	"restart after a deletion during a pause": func(s *swept) int {
		s.call(s.Changes.Pause)
		s.put(1, 100, 2, 100, 3, 31)
		s.call(s.restartAnyway)
		return 4
	},
	"restart with an empty view": func(s *swept) int {
		s.call(s.Changes.Pause)
		s.put(1, 100, 2, 100, 3, 100, 4, 100, 5, 100, 6, 100)
		s.call(s.restartAnyway)
		return 0
	},
	"rebuild": func(s *swept) int {
		s.send(true, below(35), `"id"`)
		return 3
	},
	"rebuild with another key": func(s *swept) int {
		s.send(true, `"source":{"topic":"in","table":{"key":"v"}},"filter":"v < 35","select":{"id":"id","v":"v"}`, `"v"`)
		return 3
	},
	"rebuild with changes that are held back": func(s *swept) int {
		s.send(true, below(35)+`,"emit":{"changes":{"every":"1s"}}`, `"id"`)
		return 3
	},
	"restarts and rebuilds before any sweep": func(s *swept) int {
		s.call(s.Changes.Pause)
		s.put(1, 100)
		s.stop()
		s.call(s.restartAnyway, s.restartAnyway)
		s.send(true, below(55), `"id"`)
		s.call(s.restartAnyway)
		s.start(s.bus)
		s.send(true, below(45), `"id"`)
		return 3
	},
	"rebuilds in a row": func(s *swept) int {
		s.send(true, below(35), `"id"`)
		s.wantView(3, foreignRow)
		s.send(true, below(55), `"id"`)
		s.wantView(5, foreignRow)
		s.send(true, below(15), `"id"`)
		return 1
	},
	"restore": func(s *swept) int {
		s.stop()
		restored, err := s.bus.Restored()
		s.must(err)
		s.start(s.bus)
		s.put(1, 100, 2, 21, 7, 70)
		s.wantView(6, foreignRow)
		s.put(8, 80)
		s.call(s.restartAnyway)
		s.wantView(7, foreignRow)
		s.stop()
		s.start(restored)
		return 6
	},
	"restore and restart": func(s *swept) int {
		s.stop()
		restored, err := s.bus.Restored()
		s.must(err)
		s.start(s.bus)
		s.put(7, 70)
		s.wantView(7, foreignRow)
		s.stop()
		idle := manage.NewManager(manage.ManagerConfig{Topics: restored, Docs: restored, SinkKinds: connectors.SinkKinds(), Spaces: &fakebus.Spaces{}, Clock: querytest.BubbleClock{}})
		s.must(idle.Changes.Restart(s.t.Context(), "q"))
		s.start(restored)
		return 6
	},
}

// runSweepCase checks that the sink equals the view after a case, and that the query then keeps nothing for a sweep.
func runSweepCase(s *swept, run func(*swept) int) {
	s.put(1, 10, 2, 20, 3, 30, 4, 40, 5, 50, 6, 60)
	s.send(false, below(100), `"id"`)
	s.wantView(6)
	s.to.write(s)
	s.wantView(run(s), foreignRow)
	q, err := s.catalogue.Find("q")
	s.must(err)
	s.await("the logs of discarded versions are deleted", func() bool {
		return !slices.ContainsFunc(idsOf(slices.Collect(maps.Keys(s.bus.InternalTopics()))), func(id string) bool { return !q.Has(id) })
	})
}

func forKeyedTargets(t *testing.T, name string, test func(s *swept)) {
	for kind, to := range map[string]keyedTarget{"kv": kvTarget, "topic": topicTarget} {
		t.Run(kind+"/"+name, func(t *testing.T) {
			t.Parallel()
			inBubble(t, to, test)
		})
	}
}

// TestKeyedSinkEqualsTheView runs sweepCases. TestTableEqualsTheView does the same for Postgres.
func TestKeyedSinkEqualsTheView(t *testing.T) {
	t.Parallel()
	for name, run := range sweepCases {
		forKeyedTargets(t, name, func(s *swept) { runSweepCase(s, run) })
	}
}

// writesSink reports whether a transaction writes the sink "out".
func writesSink(t bus.Txn) bool {
	return t.Copy != nil || t.Shard == fakebus.SpaceShard && t.Fence != nil ||
		slices.ContainsFunc(t.Appends, func(a bus.Append) bool { return a.Topic == "out" })
}

// TestSweepSurvives: the sink ends up equal to the view, whatever interrupts the old run or the sweep.
func TestSweepSurvives(t *testing.T) {
	t.Parallel()
	cases := map[string]func(s *swept) int{
		"a sink that lagged": func(s *swept) int {
			var late []bus.Txn
			s.bus.Interfere(func(_ int, t bus.Txn) fakebus.Outcome {
				if writesSink(t) {
					late = append(late, t)
					return fakebus.LostUnknown
				}
				return fakebus.Pass
			})
			s.put(1, 100, 2, 21, 7, 70)
			synctest.Wait()
			s.call(s.Changes.Pause)
			s.put(7, 100, 2, 22)
			s.bus.Interfere(func(_ int, t bus.Txn) fakebus.Outcome {
				if endsSweep(t) { // the old run is not cleaned up yet
					return fakebus.Refused
				}
				return fakebus.Pass
			})
			defer s.bus.Interfere(nil)
			s.call(s.restartAnyway)
			s.await("the new run has begun", func() bool { return slices.Contains(s.to.rows(s), `{"id":2,"v":22}`) })
			for _, t := range late {
				if _, err := s.bus.Transact(s.t.Context(), t); !bus.IsFenced(err) {
					s.t.Errorf("a late write of the old run ends with %v", err)
				}
			}
			return 5
		},
		"failures": func(s *swept) int {
			s.call(s.Changes.Pause)
			s.put(1, 100, 2, 100)
			s.call(s.restartAnyway)
			outcomes := []fakebus.Outcome{fakebus.LostUnknown, fakebus.Pass, fakebus.AppliedUnknown, fakebus.Pass, fakebus.DelayedUnknown}
			s.bus.Interfere(func(call int, _ bus.Txn) fakebus.Outcome {
				if call > 40 {
					return fakebus.Pass
				}
				return outcomes[call%len(outcomes)]
			})
			return 4
		},
		"a crash before it is recorded": func(s *swept) int {
			var crashed atomic.Bool
			s.send(true, below(35), `"id"`)
			s.bus.Interfere(func(_ int, t bus.Txn) fakebus.Outcome {
				if endsSweep(t) {
					crashed.Store(true)
					return fakebus.Refused
				}
				return fakebus.Pass
			})
			s.await("the sweep has deleted the rows", crashed.Load)
			s.stop()
			s.bus.Interfere(nil)
			s.put(4, 4)
			s.start(s.bus)
			return 4
		},
		"a restart during a move": func(s *swept) int {
			s.call(s.Changes.Pause)
			s.put(1, 100)
			s.stop()
			s.move(s.bus, func() { s.call(s.restartAnyway) })
			s.start(s.bus)
			return 5
		},
		"trimmed results": func(s *swept) int {
			s.send(true, below(100)+`,"results":{"max_bytes":1}`, `"id"`)
			s.wantView(6, foreignRow)
			s.put(6, 61)
			time.Sleep(time.Second)
			if rows, err := fetchtest.Results(s.Logs, "q", 0, 100); err != nil || rows.Skipped < 12 {
				s.t.Fatalf("the results are not trimmed: %+v, %v", rows, err)
			}
			s.send(true, below(35)+`,"results":{"max_bytes":1}`, `"id"`)
			return 3
		},
		"a query that release 0.3 stored": func(s *swept) int {
			s.call(s.Changes.Pause)
			s.put(1, 100)
			s.must(s.catalogue.Alter(s.t.Context(), "edit", "q", func(t *bus.Txn, _ *catalogue.IDs, q *catalogue.Query) (bool, error) {
				e := q.Entry
				e.Release = ""
				return false, catalogue.Put(t, e)
			}))
			s.call(s.restartAnyway)
			return 5
		},
	}
	for name, run := range cases {
		forKeyedTargets(t, name, func(s *swept) { runSweepCase(s, run) })
	}
}

// TestSweepWaitsForTheNewRun: a sweep never deletes rows of the new run, however late that run emits them.
func TestSweepWaitsForTheNewRun(t *testing.T) {
	t.Parallel()
	for name, members := range map[string]string{
		"changes every 5 s": `"source":{"topic":"in","table":{"key":"id"}},"emit":{"changes":{"every":"5s"}},` +
			`"group_by":["id"],"aggregate":{"n":"count()"}`,
		"an idle partition": `"source":{"topic":"in","event_time":"v","idle_timeout":"5s"},"window":{"tumbling":10},` +
			`"group_by":["id"],"aggregate":{"n":"count()"}`,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			inBubble(t, topicTarget, func(s *swept) {
				s.stop()
				s.option = func(c *manage.ManagerConfig) { c.Options.EpochRows, c.Options.BatchRows = 1, 1 }
				s.start(s.bus)
				s.put(2, 10, 4, 20, 6, 30, 8, 40)
				s.send(false, members, `"id"`)
				s.bus.Pass(6000)
				time.Sleep(6 * time.Second)
				before := s.to.rows(s)
				s.put(8, 41)
				querytest.Append(s.t, s.bus, 1, "broken") // so the partition is not idle when the new run begins
				s.call(s.restartAnyway)
				time.Sleep(2 * time.Second)
				if logs := s.bus.InternalTopics(); logs["$results/1"] != 0 && logs["$state/1"] != 0 {
					s.t.Errorf("the state of the old run is kept: %v", logs)
				}
				s.bus.Pass(6000)
				s.wantView(max(3, len(before)))
				for p := range int32(2) {
					records := querytest.Records(s.t, s.bus, "out", p)
					if slices.ContainsFunc(records, func(r string) bool { return strings.HasSuffix(r, "=") }) {
						s.t.Errorf("partition %d has %q", p, records)
					}
				}
			})
		})
	}
}

// TestSweepWaitsForTheWriter: windows that close only by the markers of another query are not deleted before that.
func TestSweepWaitsForTheWriter(t *testing.T) {
	t.Parallel()
	inBubble(t, kvTarget, func(s *swept) {
		s.put(1, 10, 2, 20, 3, 30, 4, 40, 5, 50, 6, 60)
		s.create(`{"name":"w","source":{"topic":"in","event_time":"v"},"window":{"tumbling":10},"group_by":["id"],` +
			`"aggregate":{"n":"count()"},"sink":{"topic":"mid"}}`)
		s.send(false, `"source":{"topic":"mid","event_time":"window_start"},"window":{"tumbling":10},"group_by":["id"],`+
			`"aggregate":{"n":"count()"}`, `"id"`)
		time.Sleep(10 * time.Second) // as long as a sweep waits for the idle markers of a writer
		before := s.to.rows(s)
		var down atomic.Bool
		s.stop()
		s.option = func(c *manage.ManagerConfig) { c.Docs = slowDocs{s.bus, &down} }
		down.Store(true)
		s.start(s.bus)
		s.call(s.restartAnyway)
		time.Sleep(3 * time.Second)
		if now := s.to.rows(s); len(before) == 0 || !slices.Equal(now, before) {
			s.t.Errorf("the sink has %q, and had %q", now, before)
		}
		down.Store(false)
		s.want(before...)
	})
}

// slowDocs cannot read the checkpoint of the first query while down is true.
type slowDocs struct {
	*fakebus.Bus
	down *atomic.Bool
}

func (d slowDocs) Doc(shard uint64, key string) (bus.Doc, error) {
	if key == checkpoint.Key("1") && d.down.Load() {
		return bus.Doc{}, fault.New(fault.Unavailable, "no_quorum", "no quorum")
	}
	return d.Bus.Doc(shard, key)
}

// TestSweepKeepsHistory: rows that the new run cannot recompute, or is not meant to, stay in the sink.
func TestSweepKeepsHistory(t *testing.T) {
	t.Parallel()
	windows := func(source, filter string) string {
		return `"source":{"topic":"in","event_time":"v"` + source + `},"filter":"` + filter + `","window":{"tumbling":10},` +
			`"group_by":["id"],"aggregate":{"n":"count()"},"select":{"id":"id"}`
	}
	running := func(source, filter string) string {
		return `"source":{"topic":"in"` + source + `},"filter":"` + filter + `","emit":"changes","max_state_bytes":1000000,` +
			`"group_by":["id"],"aggregate":{"n":"count()"},"select":{"id":"id"}`
	}
	events := func(filter string) string {
		return `"source":{"topic":"in"},"filter":"` + filter + `","select":{"id":"id"}`
	}
	// With all records, this keeps 1, 4 and 7. Without the records 1 and 3, it keeps 2, 5 and 8.
	const distinct = `,"distinct":{"by":["id > 0"],"within":25}`
	for name, c := range map[string]struct {
		first, second string
		expired       bool // the records 1 and 3
		want          string
	}{
		"windows":                {windows("", "id < 9"), windows("", "id == 2"), false, "2"},
		"expired windows":        {windows("", "id < 9"), windows("", "id == 2"), true, "12345"},
		"expired duplicates":     {windows("", "id < 9") + distinct, windows("", "v < 90") + distinct, true, "124578"},
		"windows before a start": {windows("", "id < 9"), windows(`,"start":{"offset":{"1":1}}`, "id == 6"), false, "1236"},
		"windows from latest":    {windows("", "id < 9"), windows(`,"start":"latest"`, "id < 9"), false, "12345678"},
		"expired groups":         {running("", "id < 9"), running("", "id < 6"), true, "245"},
		"groups from latest":     {running("", "id < 9"), running(`,"start":"latest"`, "id < 9"), false, "12345678"},
		"events":                 {events("id < 9"), events("id == 2"), false, "12345678"},
		"events, then groups":    {events("id < 9"), running("", "id > 10"), false, ""},
	} {
		forKeyedTargets(t, name, func(s *swept) {
			s.put(1, 10, 2, 20, 3, 30, 4, 40, 5, 50, 6, 60, 7, 70, 8, 80, 9, 100, 10, 100)
			s.send(false, c.first, `"id"`)
			s.quiet()
			if c.expired {
				s.must(s.bus.Trim("in", 1, 2))
			}
			s.send(true, c.second, `"id"`)
			var rows []string
			for _, id := range c.want {
				rows = append(rows, fmt.Sprintf(`{"id":%c}`, id))
			}
			s.want(rows...)
		})
	}
}

// TestSweepLeavesOtherWriters: a sweep deletes nothing in a former target, no rows of a deleted query, and no keys that
// another writer has taken over.
func TestSweepLeavesOtherWriters(t *testing.T) {
	t.Parallel()
	const one, two = `{"id":1,"v":10}`, `{"id":2,"v":20}`
	for name, change := range map[string]func(s *swept) []string{
		"another target": func(s *swept) []string {
			s.to.sink = func(string) string { return `{"kv":"other","key":"id"}` }
			s.send(true, below(15), `"id"`)
			return []string{one, two}
		},
		"the same name": func(s *swept) []string {
			s.call(s.Changes.Delete)
			s.send(false, below(15), `"id"`)
			s.quiet()
			s.call(s.restartAnyway)
			return []string{one, two}
		},
		"a key that was taken over": func(s *swept) []string {
			s.transact(bus.Txn{Shard: fakebus.SpaceShard, Puts: []bus.Doc{{Key: "kv/out/2", Value: []byte(foreignRow)}}})
			s.send(true, below(15), `"id"`)
			return []string{one, foreignRow}
		},
		"a key that was swept before": func(s *swept) []string {
			s.send(true, below(15), `"id"`)
			s.want(one)
			s.transact(bus.Txn{Shard: fakebus.SpaceShard, Puts: []bus.Doc{{Key: "kv/out/2", Value: []byte(two)}}})
			s.call(s.restartAnyway)
			return []string{one, two}
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			inBubble(t, kvTarget, func(s *swept) {
				s.put(1, 10, 2, 20)
				s.send(false, below(100), `"id"`)
				s.want(one, two)
				s.want(change(s)...)
			})
		})
	}
}

// TestSweepOfAGrownTopic: a deletion goes to the partition that has the key, not to the one that it would get now.
func TestSweepOfAGrownTopic(t *testing.T) {
	t.Parallel()
	inBubble(t, topicTarget, func(s *swept) {
		runSweepCase(s, func(s *swept) int {
			s.must(s.bus.Grow("out", 5))
			s.send(true, below(5), `"id"`)
			return 0
		})
	})
}

// TestGroupsWithoutAValue: groups whose key is null or empty are written, withdrawn and swept like others.
func TestGroupsWithoutAValue(t *testing.T) {
	t.Parallel()
	groups := func(by, filter string) string {
		return `"source":{"topic":"in","table":{"key":"id"}},"filter":"` + filter + `","group_by":` + by + `,"aggregate":{"n":"count()"}`
	}
	test := func(by, key string) func(*swept) {
		return func(s *swept) {
			querytest.Append(s.t, s.bus, 0, `{"id":1,"a":""}`, `{"id":2,"a":null}`, `{"id":3,"a":"null"}`, `{"id":4,"a":"x","b":1}`)
			s.send(false, groups(by, "id > 0"), key)
			s.wantView(4)
			querytest.Append(s.t, s.bus, 0, `{"id":2,"a":"x","b":1}`)
			s.wantView(3)
			querytest.Append(s.t, s.bus, 0, `{"id":2}`)
			s.wantView(4)
			s.send(true, groups(by, "id > 2"), key)
			s.wantView(2)
		}
	}
	forKeyedTargets(t, "one part", test(`["a"]`, `"a"`))
	inBubble(t, kvTarget, test(`["a","b"]`, `["a","b"]`))
}

// endsSweep reports whether a transaction stores a query that needs no sweep.
func endsSweep(t bus.Txn) bool {
	return slices.ContainsFunc(t.Puts, func(doc bus.Doc) bool {
		e, err := bus.DecodeDoc[catalogue.Entry](doc)
		return strings.HasPrefix(doc.Key, catalogue.EntryPrefix) && err == nil &&
			!catalogue.Parse(e, connectors.SinkKinds()).WithEntry(e).NeedsSweep()
	})
}
