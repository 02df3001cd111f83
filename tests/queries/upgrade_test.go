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
	"leat/internal/feature"
	"leat/internal/loss"
	"leat/log/bus"
	"leat/queries/manage"
	"leat/queries/manage/change"
	"leat/queries/plan"
	"leat/queries/querytest"
	"leat/queries/querytest/fakebus"
	"leat/queries/results/view"
	"leat/queries/stored/catalogue"
)

// In these tests, an old rule is played by another expression: a query computes its state with "v * 2", and is then
// stored as a query of release 0.6 with "v * 3".
const (
	oldRule     = "v * 2"
	presentRule = "v * 3"

	overStream = `"source":{"topic":"in"},"group_by":["k"],"aggregate":{"n":"sum(v * 3)"}` + keepsGroups
	overTable  = `"source":{"topic":"in","table":{"key":"id"}},"group_by":["k"],"aggregate":{"n":"sum(v * 3)"}`
	overWindow = `"source":{"topic":"in","event_time":"t"},"group_by":["k"],"window":{"tumbling":10},` +
		`"aggregate":{"n":"sum(v * 3)"},"select":{"k":"k","n":"n"}`
)

var stampOf06 = catalogue.Stamp{Sessions: 1, Release: "0.4", ExactKeys: true}

// upgradeRig has the stored data of a stopped node with old queries.
type upgradeRig struct {
	t      *testing.T
	bus    *fakebus.Bus
	sinks  *fakebus.Sinks
	starts int
}

// withOldQueries runs each spec with the old rule over two records, calls meanwhile, and stops the node. If isTrimmed,
// the records are deleted afterwards.
func withOldQueries(t *testing.T, isTrimmed bool, meanwhile func(*managed), specs ...string) *upgradeRig {
	b := querytest.Bus(t, []string{`{"id":1,"t":1,"k":"a","v":1}`, `{"id":2,"t":2,"k":"b","v":10}`})
	r := &upgradeRig{t: t, bus: b, sinks: b.Sinks()}
	m := r.start()
	for _, text := range specs {
		m.create(strings.ReplaceAll(text, presentRule, oldRule))
	}
	settle()
	if meanwhile != nil {
		meanwhile(m)
	}
	m.stop()
	r.alter(func(e *catalogue.Entry, _ *catalogue.IDs) {
		e.Spec, e.Text = []byte(strings.ReplaceAll(string(e.Spec), oldRule, presentRule)), ""
		e.Stamp = stampOf06
	})
	if isTrimmed {
		if err := b.Trim("in", 0, 2); err != nil {
			t.Fatal(err)
		}
	}
	return r
}

// alter changes the entries of all queries.
func (r *upgradeRig) alter(change func(*catalogue.Entry, *catalogue.IDs)) {
	queries := catalogueOf(&manage.ManagerConfig{Topics: r.bus, Docs: r.bus, SinkKinds: connectors.SinkKinds()})
	list, _ := queries.All()
	for _, q := range list {
		put := func(t *bus.Txn, ids *catalogue.IDs) (bool, error) {
			e := q.Entry
			change(&e, ids)
			return false, catalogue.Put(t, e)
		}
		if err := queries.Change(r.t.Context(), put); err != nil {
			r.t.Fatal(err)
		}
	}
}

func (r *upgradeRig) start(options ...func(*manage.ManagerConfig)) *managed {
	r.starts++
	options = append(options, func(c *manage.ManagerConfig) { c.Sinks = r.sinks })
	return startManager(r.t, r.bus, fmt.Sprint("node", r.starts), options...)
}

// crashAt starts a node whose transactions fail from the given one on, and stops it. It reports whether any has failed.
func (r *upgradeRig) crashAt(first int) bool {
	var crashed atomic.Bool
	r.bus.Interfere(func(call int, _ bus.Txn) fakebus.Outcome {
		if call < first {
			return fakebus.Pass
		}
		crashed.Store(true)
		return fakebus.Refused
	})
	m := r.start()
	time.Sleep(1500 * time.Millisecond)
	m.stop()
	r.bus.Interfere(nil)
	return crashed.Load()
}

// misfit gives the stored groups another key than the plan has.
func misfit(e *catalogue.Entry, _ *catalogue.IDs) {
	e.StatefulNodes[0].Columns = []string{"other", "n"}
}

// TestUpgradeSteps: each step gives its rows, wherever a crash interrupts it. The results and the sink keep the rows
// from before the upgrade, and get each later one once.
func TestUpgradeSteps(t *testing.T) {
	t.Parallel()
	const a2, b20 = `{"k":"a","n":2}`, `{"k":"b","n":20}`
	for name, c := range map[string]struct {
		members   string
		isTrimmed bool
		misfits   bool
		results   []string
		warning   string
	}{
		"continue": {members: overWindow, results: []string{`{"k":"a","n":302}`, b20}},
		"log": {
			members: overStream, results: []string{a2, b20, `{"k":"a","n":3}`, `{"k":"b","n":30}`, `{"k":"a","n":303}`},
		},
		"log, without a fit": {
			members: overStream, misfits: true,
			results: []string{a2, b20, `{"k":"a","n":3}`, `{"k":"b","n":30}`, `{"k":"a","n":303}`},
		},
		"stored rows": {
			members: overTable, isTrimmed: true,
			results: []string{a2, b20, `{"k":"a","n":3}`, `{"k":"b","n":30}`, `{"k":"a","n":300}`},
		},
		"inherit": {
			members: overStream, isTrimmed: true, results: []string{a2, b20, `{"k":"a","n":302}`},
			warning: `remain as an earlier release computed them, because the query cannot be computed again (the first`,
		},
		"stop": {members: overStream, isTrimmed: true, misfits: true, results: []string{a2, b20}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			for first, crashed := 1, true; crashed && !t.Failed(); first++ {
				synctest.Test(t, func(t *testing.T) {
					r := withOldQueries(t, c.isTrimmed, nil, named("q", c.members+toOut))
					if c.misfits {
						r.alter(misfit)
					}
					crashed = r.crashAt(first)
					m := r.start()
					defer m.stop()
					settle()
					querytest.Append(t, r.bus, 0, `{"id":1,"t":3,"k":"a","v":100}`)
					if c.members == overWindow {
						querytest.Append(t, r.bus, 0, `{"t":1000,"k":"c","v":0}`)
					}
					settle()
					querytest.WantRows(t, fmt.Sprint("results, crash at ", first), m.allResults(), c.results...)
					if rows := valuesIn(t, r.bus, "out"); len(rows) != len(c.results) {
						t.Errorf("crash at %d: the sink has %s", first, rows)
					}
					s := m.status("q")
					if stops := name == "stop"; stops != strings.Contains(s.Error, "cannot continue after the upgrade") ||
						s.Rebuild != nil || m.hasWarning("q", "earlier release") != (c.warning != "") ||
						c.warning != "" && !m.hasWarning("q", c.warning) {
						t.Errorf("crash at %d: the status is %+v", first, s)
					}
				})
			}
		})
	}
}

// TestStoppedQueryIsReplacedWithConsent: the view of a stopped query remains until its user accepts the loss.
func TestStoppedQueryIsReplacedWithConsent(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		text := named("q", overStream)
		r := withOldQueries(t, true, nil, text)
		r.alter(misfit)
		m := r.start()
		defer m.stop()
		querytest.Append(t, r.bus, 0, `{"k":"a","v":100}`)
		settle()
		m.must(m.Changes.Resume)
		if _, err := m.startReplacing(text); err != nil {
			t.Fatal(err)
		}
		m.wantTable("q", `{"k":"a","n":2}`, `{"k":"b","n":20}`)
		if s := m.status("q"); s.State != "failed" || !strings.Contains(s.Error, "allow_loss") {
			t.Errorf("the status is %+v", s)
		}
		m.replace(loss.WithConsent(t.Context(), true), text)
		m.wantTable("q", `{"k":"a","n":300}`)
	})
}

// TestPutDropsInheritedValues: a plain PUT gives the rows of a fresh run if it can, although an edit would suit its spec.
func TestPutDropsInheritedValues(t *testing.T) {
	t.Parallel()
	for isTrimmed, want := range map[bool]string{false: `{"k":"b","n":30}`, true: `{"k":"b","n":20}`} {
		synctest.Test(t, func(t *testing.T) {
			members := overStream + `,"filter":"k = 'b'"`
			r := withOldQueries(t, isTrimmed, nil, named("q", members))
			r.alter(func(e *catalogue.Entry, _ *catalogue.IDs) {
				e.Stamp = catalogue.NewStamp(plan.Semantics{})
				e.Inherited = "of a reason"
			})
			m := r.start()
			defer m.stop()
			m.changeTo(change.Cheapest, named("q", members+`,"results":{"ttl":"7d"}`))
			m.wantTable("q", want)
		})
	}
}

// TestAdviceForAnInvalidSpec: a stopped query whose spec is refused names the call that takes a corrected one.
func TestAdviceForAnInvalidSpec(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		text := named("q", overStream)
		r := withOldQueries(t, false, nil, text)
		r.alter(func(e *catalogue.Entry, _ *catalogue.IDs) {
			e.Spec = []byte(strings.Replace(string(e.Spec), presentRule, "v * 'x'", 1))
		})
		m := r.start()
		defer m.stop()
		settle()
		if s := m.status("q"); !strings.Contains(s.Error, "`PUT /queries/q` (body: the new spec)") {
			t.Errorf("the status is %+v", s)
		}
		_, err := m.Changes.Change(t.Context(), change.ByEdit, []byte(text))
		if fault.CodeOf(err) != "state_incompatible" {
			t.Errorf("an edit with a valid spec: %v", err)
		}
		m.changeTo(change.Cheapest, text)
		m.wantTable("q", `{"k":"a","n":3}`, `{"k":"b","n":30}`)
	})
}

// TestUpgradeOfReaders: the readers of an old query continue, and their sinks get no row twice.
func TestUpgradeOfReaders(t *testing.T) {
	t.Parallel()
	for _, isTrimmed := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			r := withOldQueries(t, isTrimmed, nil, named("w", overTable),
				named("q", `"source":{"query":"w"},"aggregate":{"total":"sum(n)"}`+toOut),
				named("last", `"source":{"query":"q"},"aggregate":{"most":"max(total)"}`))
			m := r.start()
			defer m.stop()
			settle()
			querytest.Append(t, r.bus, 0, `{"id":2,"k":"b","v":100}`)
			m.wantTable("last", `{"most":303}`)
			m.wantRowsOnce(`{"total":22}`, `{"total":33}`, `{"total":303}`)
		})
	}
}

// TestUpgradeOfAReaderWithoutACut: a handover ends although a reader with a second input has yet to read the last
// results, and the halted writer never reaches the present end of its topic.
func TestUpgradeOfAReaderWithoutACut(t *testing.T) {
	t.Parallel()
	for _, isTrimmed := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			const reader = `"join":{"left":{"query":"w"},"right":{"topic":"in","table":{"key":"id"}},"on":[["k","k"]]},` +
				`"aggregate":{"total":"sum(left.n)"}` + toOut
			fallBehind := func(m *managed) {
				m.must(m.Changes.Pause)
				querytest.Append(t, m.bus, 0, `{"id":1,"k":"a","v":2}`)
				settle()
			}
			r := withOldQueries(t, isTrimmed, fallBehind, named("w", overTable), named("q", reader))
			r.alter(func(e *catalogue.Entry, _ *catalogue.IDs) { e.Paused = false })
			querytest.Append(t, r.bus, 0, `{"id":2,"k":"b","v":100}`)
			m := r.start()
			defer m.stop()
			time.Sleep(time.Minute)
			m.wantSettled()
			m.wantTable("q", `{"total":306}`)
			m.wantRowsOnce(`{"total":22}`, `{"total":36}`, `{"total":306}`)
		})
	}
}

// TestPausedQueryIsUpgraded: it stays paused, and reads no further record.
func TestPausedQueryIsUpgraded(t *testing.T) {
	t.Parallel()
	for _, isTrimmed := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			r := withOldQueries(t, isTrimmed, func(m *managed) { m.must(m.Changes.Pause) }, named("q", overTable))
			querytest.Append(t, r.bus, 0, `{"id":1,"k":"a","v":100}`)
			m := r.start()
			defer m.stop()
			m.wantTable("q", `{"k":"a","n":3}`, `{"k":"b","n":30}`)
			if s := m.status("q"); s.State != "paused" {
				t.Errorf("the status is %+v", s)
			}
			m.must(m.Changes.Resume)
			m.wantTable("q", `{"k":"a","n":300}`, `{"k":"b","n":30}`)
		})
	}
}

// TestUpgradeWaitsForTheCluster: an old query does not run beside nodes of the last release, and an edit waits for it.
func TestUpgradeWaitsForTheCluster(t *testing.T) {
	t.Parallel()
	for _, how := range []change.Method{change.Cheapest, change.ByEdit, change.ByReplace} {
		synctest.Test(t, func(t *testing.T) {
			r := withOldQueries(t, false, nil, named("q", overStream))
			var isRaised atomic.Bool
			m := r.start(func(c *manage.ManagerConfig) {
				c.Require = func(_ context.Context, f feature.Feature) error {
					if isRaised.Load() {
						return nil
					}
					return feature.Oldest.Require(f)
				}
			})
			defer m.stop()
			querytest.Append(t, r.bus, 0, `{"k":"a","v":100}`)
			m.wantTable("q", `{"k":"a","n":2}`, `{"k":"b","n":20}`)
			if !m.hasWarning("q", "until it has been brought up to date") {
				t.Errorf("the status is %+v", m.status("q"))
			}
			edited := []byte(named("q", overStream+`,"having":"n > 100"`))
			brief, cancel := context.WithTimeout(t.Context(), time.Second)
			defer cancel()
			if _, err := m.Changes.Change(brief, how, edited); !fault.Retryable(err) {
				t.Errorf("an edit during the upgrade got %v", err)
			}
			time.AfterFunc(time.Second, func() { isRaised.Store(true) })
			if _, err := m.Changes.Change(t.Context(), how, edited); err != nil {
				t.Fatal(err)
			}
			m.wantTable("q", `{"k":"a","n":303}`)
		})
	}
}

// TestSubscriberResumesAfterAnUpgrade: an offset of the old version leads to the rows of the new one, also for a
// reader, which is replaced twice.
func TestSubscriberResumesAfterAnUpgrade(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		offsets, rows := map[string]string{}, map[string]map[string]string{"w": {}, "q": {}}
		follow := func(m *managed) {
			for name, own := range rows {
				s, err := m.Views.FollowView(t.Context(), name, view.Order{}, offsets[name])
				if err == nil {
					err = s.Next(t.Context(), func(c view.Change) error {
						own[string(c.Key)] = string(c.Row)
						return nil
					})
				}
				if err != nil {
					t.Fatal(name, err)
				}
				offsets[name] = s.Offset()
			}
		}
		r := withOldQueries(t, true, follow, named("w", overTable),
			named("q", `"source":{"query":"w"},"aggregate":{"total":"sum(n)"}`))
		m := r.start()
		defer m.stop()
		settle()
		querytest.Append(t, r.bus, 0, `{"id":1,"k":"a","v":100}`)
		settle()
		follow(m)
		for name, own := range rows {
			querytest.WantRows(t, name, slices.Sorted(maps.Values(own)), m.tableOf(name)...)
		}
		m.wantTable("q", `{"total":330}`)
	})
}

// TestUpgradeBesideARebuildOfAReader: the rebuild does not wait for the old query, which waits for it.
func TestUpgradeBesideARebuildOfAReader(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		r := withOldQueries(t, false, nil, named("w", overTable),
			named("q", `"source":{"query":"w"},"aggregate":{"total":"sum(n)"}`))
		r.alter(func(e *catalogue.Entry, ids *catalogue.IDs) {
			if e.Name == "q" {
				e.Rebuild = new(e.Version)
				e.Rebuild.ID = ids.Next()
			}
		})
		m := r.start()
		defer m.stop()
		settle()
		m.wantTable("q", `{"total":33}`)
	})
}

// TestFilesContinueAfterRestoreAndUpgrade: the files from before the backup count as the query's own, so unchanged rows
// are not written again, and the offsets have no gap.
func TestFilesContinueAfterRestoreAndUpgrade(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		l, b := newLake(t), querytest.Bus(t, []string{`{"id":1,"n":1}`})
		m := l.start(t, b)
		m.create(toFiles(`,"table":{"key":"id"}}`, `,"every":"1s"`))
		settle()
		m.stop()
		(&upgradeRig{t: t, bus: b}).alter(func(e *catalogue.Entry, _ *catalogue.IDs) { e.Stamp = stampOf06 })
		restored, err := b.Restored()
		if err != nil {
			t.Fatal(err)
		}
		m = l.start(t, restored)
		defer m.stop()
		settle()
		querytest.Append(t, restored, 0, `{"id":2,"n":2}`)
		settle()
		l.want(t, `q/q-0 {"_op":"upsert","_offset":0,"id":1,"n":1}`, `q/q-1 {"_op":"upsert","_offset":1,"id":2,"n":2}`)
		m.wantSinkWarning("q", "")
	})
}

// TestUnparsableQueryLosesNothingUnasked: correcting a spec that cannot be parsed needs consent if records are gone.
func TestUnparsableQueryLosesNothingUnasked(t *testing.T) {
	t.Parallel()
	for _, isTrimmed := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			text := named("q", overStream)
			r := withOldQueries(t, isTrimmed, nil, text)
			r.alter(func(e *catalogue.Entry, _ *catalogue.IDs) {
				e.Spec = []byte(strings.Replace(string(e.Spec), presentRule, "v *", 1))
			})
			m := r.start()
			defer m.stop()
			settle()
			_, err := m.Changes.Change(t.Context(), change.Cheapest, []byte(text))
			if isTrimmed && fault.CodeOf(err) != "rows_lost" || !isTrimmed && err != nil {
				t.Fatalf("trimmed: %t, got %v", isTrimmed, err)
			}
			if !isTrimmed {
				m.wantTable("q", `{"k":"a","n":3}`, `{"k":"b","n":30}`)
			}
		})
	}
}

// TestEditTakesTheRevision: a query that no fix has affected is not computed again because of what an edit adds.
func TestEditTakesTheRevision(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const members = `"source":{"topic":"in","unnest":{"path":"l","as":"e"}},"select":{"*":true%s}`
		r := withOldQueries(t, false, nil, named("q", fmt.Sprintf(members, "")))
		r.alter(func(e *catalogue.Entry, _ *catalogue.IDs) { e.Stamp = catalogue.Stamp{PlanRevision: 1} })
		m := r.start(func(c *manage.ManagerConfig) {
			c.Require = func(_ context.Context, f feature.Feature) error { return feature.Oldest.Require(f) }
		})
		defer m.stop()
		if _, err := m.Changes.Change(t.Context(), change.ByEdit, []byte(named("q", fmt.Sprintf(members, `,"e.p":"id"`)))); err != nil {
			t.Fatal(err)
		}
		querytest.Append(t, r.bus, 0, `{"id":3,"l":[{"p":7}]}`)
		settle()
		if rows := m.rowsOf("q"); len(rows) != 1 || strings.Contains(rows[0], "7") {
			t.Errorf("the rows are %s, and the status is %+v", rows, m.status("q"))
		}
	})
}
