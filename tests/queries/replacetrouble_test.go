package queries

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"leat/log/bus"
	"leat/queries/manage"
	"leat/queries/output"
	"leat/queries/querytest"
	"leat/queries/querytest/fakebus"
	"leat/queries/stored/checkpoint"
)

// TestReplaceBackfillsAnEdit: an unchanged spec starts a replacement only if that may change the rows.
func TestReplaceBackfillsAnEdit(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		m := startManager(t, querytest.Bus(t, []string{`{"v":4}`}), "one")
		defer m.stop()
		m.create(named("q", `"source":{"topic":"in"},"aggregate":{"n":"count()"}`+keepsGroups))
		edited := named("q", `"source":{"topic":"in"},"aggregate":{"n":"count()","s":"sum(v)"}`+keepsGroups)
		m.mustEdit(edited)
		for _, want := range []bool{false, true} {
			if existing, err := m.startReplacing(edited); err != nil || existing != want {
				t.Errorf("existing %t, want %t: %v", existing, want, err)
			}
			querytest.WantRows(t, "view", m.tableOf("q"), `{"n":1,"s":4}`)
		}
	})
}

// TestReplaceWithinAnEmission: the changes that a killed job has written are not written again by the next version.
func TestReplaceWithinAnEmission(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const keys = 900
		totals := func(name string) string {
			return named("q", `"source":{"topic":"in"},"group_by":["k"],"aggregate":{"`+name+`":"count()"}`+keepsGroups)
		}
		b := querytest.Bus(t, nil)
		start := func(node string) *managed {
			return startManager(t, b, node, func(c *manage.ManagerConfig) { c.Options.EpochBytes = 2000 })
		}
		m := start("one")
		m.create(totals("n"))
		interruptOutput(b, "1")
		appendKeys(t, b, 0, keys)
		time.Sleep(time.Second)
		if _, err := m.startReplacing(totals("m")); err != nil {
			t.Fatal(err)
		}
		m.stop()
		b.Interfere(nil)
		m = start("two")
		defer m.stop()
		m.replace(t.Context(), totals("m"))
		if rows := m.allResults(); len(rows) != 2*keys || len(m.tableOf("q")) == 0 {
			t.Errorf("%d rows, want %d of each spec", len(rows), keys)
		}
	})
}

// TestReplaceSwapsTheSidesOfASelfJoin: each pair is written once, although one side was ahead when the job stopped.
func TestReplaceSwapsTheSidesOfASelfJoin(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		a, b     string // the filters of the sides
		isPaused bool
		want     string
	}{
		{"v < 3", "v > 1", true, "12 13 22 23"},
		{"v > 0", "v > 0", false, "11 12 13 21 22 23 31 32 33"},
	} {
		synctest.Test(t, func(t *testing.T) {
			const join = `"join":{"left":{"topic":"in","filter":%q},"right":{"topic":"in","filter":%q},"on":[["k","k"]],` +
				`"window":{"within":"1h"}},"emit":"changes","select":{"p":"10 * %s.v + %s.v"}`
			before, swapped := named("q", fmt.Sprintf(join, c.a, c.b, "left", "right")), named("q", fmt.Sprintf(join, c.b, c.a, "right", "left"))
			b := querytest.Bus(t, nil)
			start := func(node string) *managed {
				return startManager(t, b, node, func(c *manage.ManagerConfig) {
					c.Options.EpochRows, c.Options.BatchRows, c.Options.Workers = 1, 1, 1
				})
			}
			m := start("one")
			m.create(before)
			isUneven := false
			b.Interfere(func(_ int, txn bus.Txn) fakebus.Outcome {
				for _, d := range txn.Puts {
					if d.Key == checkpoint.Key("1") && isUneven {
						return fakebus.Refused
					} else if d.Key == checkpoint.Key("1") {
						saved, _ := bus.DecodeDoc[checkpoint.Checkpoint](d)
						isUneven = !saved.ReadsEvenly() && saved.Rows.Out > 0
					}
				}
				return fakebus.Pass
			})
			querytest.Append(t, b, 0, `{"k":0,"v":1}`, `{"k":0,"v":2}`, `{"k":0,"v":3}`)
			time.Sleep(time.Second)
			if !isUneven {
				t.Error("the sources have been at the same offsets")
			}
			if c.isPaused {
				m.must(m.Changes.Pause)
			}
			if _, err := m.startReplacing(swapped); err != nil {
				t.Fatal(err)
			}
			m.stop()
			b.Interfere(nil)
			m = start("two")
			defer m.stop()
			m.must(m.Changes.Resume)
			m.replace(t.Context(), swapped)
			pairs := strings.Join(slices.Sorted(slices.Values(m.allResults())), " ")
			if got := strings.NewReplacer(`{"p":`, "", "}", "").Replace(pairs); got != c.want {
				t.Errorf("the pairs are %s, want %s", got, c.want)
			}
		})
	}
}

// TestReplaceHandsOverDependents: the results of a dependent repeat no row, whatever its sink and its emit interval.
// A paused one gets a rebuild, and does not affect the others.
func TestReplaceHandsOverDependents(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		b := querytest.Bus(t, []string{`{"v":1}`, `{"v":9}`})
		m := sinkManager(t, b, b.Sinks(), "one")
		defer m.stop()
		m.create(named("w", `"source":{"topic":"in"},"filter":"v > 5"`))
		m.create(named("q", `"source":{"query":"w"}`))
		m.create(named("idle", `"source":{"query":"w"}`))
		m.create(named("rare", `"source":{"query":"w"},"aggregate":{"n":"sum(v)"},"emit":{"changes":{"every":"1h"}},`+
			`"max_state_bytes":"1MiB","sink":{"topic":"out"}`))
		querytest.Append(t, b, 0, `{"v":8}`)
		time.Sleep(time.Second)
		if err := m.Changes.Pause(t.Context(), "idle"); err != nil {
			t.Fatal(err)
		}
		m.replace(t.Context(), named("w", `"source":{"topic":"in"},"filter":"v > 0"`))
		querytest.WantRows(t, "sink", valuesIn(t, b, "out"), `{"n":9}`, `{"n":17}`, `{"n":18}`)
		querytest.WantRows(t, "view", m.tableOf("rare"), `{"n":18}`)
		querytest.Append(t, b, 0, `{"v":2}`)
		time.Sleep(time.Second)
		m.wantResults(`{"v":9}`, `{"v":8}`, `{"v":2}`)
	})
}

// TestReplaceWhileItMoves: both versions move to another shard, and the handover ends there.
func TestReplaceWhileItMoves(t *testing.T) {
	t.Parallel()
	for _, waits := range []time.Duration{0, time.Millisecond, 3 * time.Second} {
		synctest.Test(t, func(t *testing.T) {
			b := querytest.Bus(t, []string{`{"v":1}`, `{"v":9}`})
			m := sinkManager(t, b, b.Sinks(), "one")
			defer m.stop()
			m.create(alertSpec("v > 5", ""))
			m.move(b, func() {
				if _, _, _, err := m.Changes.Replace(t.Context(), []byte(alertSpec("v > 0", ""))); err != nil {
					t.Fatal(err)
				}
				time.Sleep(waits)
			})
			querytest.Append(t, b, 0, `{"v":2}`)
			m.wantRowsOnce(`{"v":9}`, `{"v":2}`)
			if q, err := m.catalogue.Find("q"); err != nil || q.Shard != newShard || q.Handover == nil {
				t.Errorf("the catalogue has %+v: %v", q, err)
			}
		})
	}
}

// TestReplaceEventsByAView: a topic gets each row of a new view in the partition of its key. Equal events of the old
// spec do not count, because they are in other partitions, or were a backfill that the topic has not got.
func TestReplaceEventsByAView(t *testing.T) {
	t.Parallel()
	inBubble(t, topicTarget, func(s *swept) {
		with := func(members string) string { return named("q", members+`,"sink":`+s.to.sink(`"id"`)) }
		const events = `"source":{"topic":"in"},"select":{"id":"id","v":"v"},"filter":`
		s.put(1, 10, 2, 20)
		s.create(with(events + `"v > 15"`))
		s.want(`{"id":2,"v":20}`)
		s.replace(s.t.Context(), with(events+`"v > 0"`))
		s.quiet()
		s.put(4, 40)
		s.replace(s.t.Context(), with(below(100)))
		s.quiet()
		for id, v := range map[int]int{1: 10, 2: 20, 4: 40} {
			topic, _ := s.bus.Topic("out")
			p := s.bus.Sinks().KeyPartition(fmt.Append(nil, id), topic.KeyHash, topic.Partitions)
			want := fmt.Sprintf(`%d={"id":%[1]d,"v":%d}`, id, v)
			if records := querytest.Records(t, s.bus, "out", p); !slices.Contains(records, want) {
				t.Errorf("partition %d has %s, and lacks %s", p, records, want)
			}
		}
	})
}

// slowResults delays the commits of results by the version with an ID.
type slowResults struct {
	*fakebus.Bus
	id string
}

func (d slowResults) Transact(ctx context.Context, t bus.Txn) (bus.TxnResult, error) {
	if slices.ContainsFunc(t.Appends, func(a bus.Append) bool { return a.Topic == output.Results.Topic(d.id) }) {
		time.Sleep(5 * time.Second)
	}
	return d.Bus.Transact(ctx, t)
}

// TestSlowReplacementOfAnIdleQuery: the new version takes over although no further record leads to a short pass.
func TestSlowReplacementOfAnIdleQuery(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		b := querytest.Bus(t, []string{`{"v":3}`, `{"v":9}`})
		m := startManager(t, b, "one", func(c *manage.ManagerConfig) { c.Sinks, c.Docs = b.Sinks(), slowResults{b, "2"} })
		defer m.stop()
		m.create(alertSpec("v > 5", ""))
		time.Sleep(time.Minute)
		if _, err := m.startReplacing(alertSpec("v > 0", "")); err != nil || m.status("q").Rebuild == nil {
			t.Fatalf("the replacement has not been slow: %v", err)
		}
		time.Sleep(5 * time.Second)
		m.wantSettled()
		m.wantRowsOnce(`{"v":9}`)
	})
}
