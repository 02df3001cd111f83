package queries

import (
	"context"
	"encoding/json"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"leat/internal/fault"
	"leat/internal/loss"
	"leat/log"
	"leat/log/bus"
	"leat/queries/manage"
	"leat/queries/manage/change"
	"leat/queries/output"
	"leat/queries/querytest"
	"leat/queries/querytest/fakebus"
	"leat/queries/stored/catalogue"
)

// handoverStep is a step in the life of a query, which is recognized by the entry that is about to be stored.
type handoverStep struct {
	query string
	is    func(e *catalogue.Entry) bool
}

func whenItStarts(query string) handoverStep {
	return handoverStep{query, func(e *catalogue.Entry) bool { return e.Rebuild != nil }}
}

func whenItHalts(query string) handoverStep {
	return handoverStep{query, func(e *catalogue.Entry) bool {
		return e.Rebuild != nil && e.Rebuild.Handover != nil && e.Rebuild.Handover.Halt
	}}
}

func whenItSwitches(query string) handoverStep {
	return handoverStep{query, func(e *catalogue.Entry) bool { return len(e.Earlier) > 0 }}
}

// overtakenDocs calls a function once, right before the transaction of a moment. The rebuilder has then decided on its
// step, and stands still until the function returns.
type overtakenDocs struct {
	*fakebus.Bus
	at       handoverStep
	overtake atomic.Pointer[func()]
}

func (d *overtakenDocs) Transact(ctx context.Context, t bus.Txn) (bus.TxnResult, error) {
	for _, doc := range t.Puts {
		var e catalogue.Entry
		if doc.Key != catalogue.EntryPrefix+d.at.query || json.Unmarshal(doc.Value, &e) != nil || !d.at.is(&e) {
			continue
		}
		if f := d.overtake.Swap(nil); f != nil {
			(*f)()
		}
	}
	return d.Bus.Transact(ctx, t)
}

func writerSpec(filter string) string {
	return named("w", `"source":{"topic":"in"},"filter":"`+filter+`"`)
}

func dependentSpec(writer, filter string) string {
	return named("q", `"source":{"query":"`+writer+`"},"sink":{"topic":"out"},"filter":"`+filter+`"`)
}

// redefine changes a query as SQL and "leat apply" do.
func (m *managed) redefine(name, text string) error {
	_, err := m.Changes.Redefine(m.t.Context(), change.Redefinition{Name: name, Spec: []byte(text)})
	return err
}

// TestChangesDuringAHandover: whatever happens at whichever step of the handovers of a chain of queries, the sink at
// its end gets each row once. A change either succeeds, or is refused and succeeds later.
func TestChangesDuringAHandover(t *testing.T) {
	t.Parallel()
	replace := func(m *managed, text string) error {
		_, _, _, err := m.Changes.Replace(m.t.Context(), []byte(text))
		return err
	}
	changes := map[string]func(m *managed, writer string) error{
		"dependent redefined": func(m *managed, w string) error { return m.redefine("q", dependentSpec(w, "v > 1")) },
		"dependent replaced":  func(m *managed, w string) error { return replace(m, dependentSpec(w, "v > 1")) },
		"dependent paused":    func(m *managed, _ string) error { return m.Changes.Pause(m.t.Context(), "q") },
		"writer redefined":    func(m *managed, _ string) error { return m.redefine("w", writerSpec("v > 1")) },
		"writer replaced":     func(m *managed, _ string) error { return replace(m, writerSpec("v > 1")) },
	}
	for _, writer := range []string{"w", "between"} {
		steps := map[string]handoverStep{
			"w halts": whenItHalts("w"), "w switches": whenItSwitches("w"), "q starts": whenItStarts("q"), "q switches": whenItSwitches("q"),
		}
		if writer == "between" {
			steps["between starts"], steps["between switches"] = whenItStarts(writer), whenItSwitches(writer)
		}
		for when, at := range steps {
			for what, act := range changes {
				t.Run(strings.Join([]string{writer, when, what}, "/"), func(t *testing.T) {
					synctest.Test(t, func(t *testing.T) {
						changeDuringHandover(t, writer, at, func(m *managed) error { return act(m, writer) })
					})
				})
			}
		}
	}
}

func changeDuringHandover(t *testing.T, writer string, at handoverStep, act func(*managed) error) {
	b := querytest.Bus(t, []string{`{"v":3}`, `{"v":9}`})
	docs := &overtakenDocs{Bus: b, at: at}
	m := startManager(t, b, "one", func(c *manage.ManagerConfig) { c.Sinks, c.Docs = b.Sinks(), docs })
	defer m.stop()
	m.create(writerSpec("v > 5"))
	m.create(named("between", `"source":{"query":"w"}`))
	m.create(dependentSpec(writer, "v > 0"))
	m.wantRowsOnce(`{"v":9}`)
	outcome := make(chan error, 1)
	docs.overtake.Store(new(func() { outcome <- act(m) }))
	if err := m.redefine("w", writerSpec("v > 2")); err != nil {
		t.Fatal(err)
	}
	time.Sleep(5 * time.Second)
	m.must(m.Changes.Resume)
	time.Sleep(5 * time.Second)
	if len(outcome) == 0 {
		t.Fatal("the step has not come")
	}
	if refusal := <-outcome; refusal != nil {
		if err := act(m); err != nil {
			t.Fatalf("after the refusal %q: %v", refusal, err)
		}
		time.Sleep(5 * time.Second)
	}
	m.wantSettled()
	querytest.Append(t, b, 0, `{"v":4}`)
	m.wantRowsOnce(`{"v":9}`, `{"v":4}`)
}

// TestHandoverOfEmptyResults: a query without rows is stopped while it catches up after a restart. Its reader must not
// wait for a first round, because the handover waits for the reader.
func TestHandoverOfEmptyResults(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const groups = `"source":{"topic":"in"},"group_by":["v"],"aggregate":{"n":"count()"},"emit":"changes",` +
			`"max_state_bytes":100000`
		b := querytest.Bus(t, []string{`{"v":3}`})
		start := func(owner string) *managed {
			m := startManager(t, b, owner, func(c *manage.ManagerConfig) { c.Moments = b })
			time.Sleep(5 * time.Second)
			return m
		}
		m := start("one")
		m.create(named("q", groups+`,"filter":"v > 5"`))
		m.create(named("reader", `"source":{"query":"q"}`))
		time.Sleep(5 * time.Second)
		m.stop()
		b.Interfere(func(_ int, t bus.Txn) fakebus.Outcome {
			for _, d := range t.Puts {
				if text := string(d.Value); strings.Contains(text, `"generation"`) && !strings.Contains(text, `"catch_up"`) {
					return fakebus.Refused
				}
			}
			return fakebus.Pass
		})
		m = start("two")
		m.must(m.Changes.Pause)
		m.stop()
		b.Interfere(nil)
		m = start("three")
		defer m.stop()
		if err := m.redefine("q", named("q", groups)); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Minute)
		m.must(m.Changes.Resume)
		time.Sleep(5 * time.Second)
		m.wantSettled()
		m.wantTable("reader", `{"v":3,"n":1}`)
	})
}

func (m *managed) wantSettled() {
	m.t.Helper()
	if unsettled, err := m.Changes.Unsettled(); err != nil || len(unsettled) > 0 {
		m.t.Fatalf("the changes of %v are incomplete: %v", unsettled, err)
	}
}

// TestNoHandoverIsRefused: a change is refused if it would lead to a rebuild of a query with a sink without a key.
func TestNoHandoverIsRefused(t *testing.T) {
	t.Parallel()
	pause := func(m *managed, name string) {
		if err := m.Changes.Pause(m.t.Context(), name); err != nil {
			m.t.Fatal(err)
		}
	}
	rebuildSlowly := func(m *managed, name, text string) {
		pause(m, name)
		if _, _, _, err := m.rebuildAnyway(m.t.Context(), []byte(text)); err != nil {
			m.t.Fatal(err)
		}
	}
	other := func(filter string) string { return named("other", `"source":{"topic":"in"},"filter":"`+filter+`"`) }
	for name, c := range map[string]struct {
		prepare     func(m *managed)
		query, text string
	}{
		"the dependent is paused": {func(m *managed) { pause(m, "q") }, "w", writerSpec("v > 0")},
		"the dependent has failed": {func(m *managed) {
			m.replace(m.t.Context(), strings.Replace(dependentSpec("w", "9 / (v - 8) > 0"), `"sink"`, `"on_error":"stop","sink"`, 1))
			querytest.Append(m.t, m.bus, 0, `{"v":8}`)
		}, "w", writerSpec("v > 0")},
		"the dependent is being rebuilt": {
			func(m *managed) { rebuildSlowly(m, "q", dependentSpec("w", "v > 1")) }, "w", writerSpec("v > 0")},
		"only an earlier version of the dependent has rows": {func(m *managed) {
			m.replace(m.t.Context(), writerSpec("v > 100"))
			pause(m, "q")
		}, "w", writerSpec("v > 0")},
		"a new input is being rebuilt": {func(m *managed) {
			m.create(other("v > 5"))
			rebuildSlowly(m, "other", other("v > 0"))
		}, "q", dependentSpec("other", "v > 0")},
		"a query further up is being rebuilt": {func(m *managed) {
			m.create(other("v > 5"))
			m.create(named("between", `"source":{"query":"other"}`))
			rebuildSlowly(m, "other", other("v > 0"))
		}, "q", dependentSpec("between", "v > 0")},
		"a new input of the writer is being rebuilt": {func(m *managed) {
			m.create(other("v > 5"))
			rebuildSlowly(m, "other", other("v > 0"))
		}, "w", named("w", `"source":[{"topic":"in"},{"query":"other"}]`)},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				b := querytest.Bus(t, []string{`{"v":3}`, `{"v":9}`})
				m := sinkManager(t, b, b.Sinks(), "one")
				defer m.stop()
				m.create(writerSpec("v > 5"))
				m.create(dependentSpec("w", "v > 0"))
				m.wantRowsOnce(`{"v":9}`)
				c.prepare(m)
				time.Sleep(time.Second)
				m.wantNoReplace(c.text, "rows_lost", "a second time")
				if err := m.redefine(c.query, c.text); err == nil || !strings.Contains(err.Error(), "a second time") {
					t.Errorf("Redefine: %v", err)
				}
			})
		})
	}
}

// TestHandoverAfterRetention: a dependent is handed over even if the old version of its writer is already forgotten.
func TestHandoverAfterRetention(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		b := querytest.Bus(t, []string{`{"v":9}`})
		docs := &overtakenDocs{Bus: b, at: whenItStarts("q")}
		m := startManager(t, b, "one", func(c *manage.ManagerConfig) { c.Sinks, c.Docs = b.Sinks(), docs })
		defer m.stop()
		m.create(writerSpec("v > 5"))
		m.create(dependentSpec("w", "v > 0"))
		m.wantRowsOnce(`{"v":9}`)
		docs.overtake.Store(new(func() {
			forget := func(txn *bus.Txn, _ *catalogue.IDs, w *catalogue.Query) (bool, error) {
				e := w.Entry
				e.Earlier, e.Before = nil, map[output.Log]log.Offset{output.Results: 1}
				return false, catalogue.Put(txn, e)
			}
			if err := m.catalogue.Alter(t.Context(), "trim", "w", forget); err != nil {
				t.Error(err)
			}
		}))
		m.replace(t.Context(), writerSpec("v > 0"))
		querytest.Append(t, b, 0, `{"v":4}`)
		m.wantRowsOnce(`{"v":9}`, `{"v":4}`)
	})
}

// TestRedefineAfterAnEmptyBackfill: the rows of earlier versions count, although the current one has written none.
func TestRedefineAfterAnEmptyBackfill(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		b := querytest.Bus(t, []string{`{"v":9}`})
		m := sinkManager(t, b, b.Sinks(), "one")
		defer m.stop()
		m.create(alertSpec("v > 5", ""))
		for _, filter := range []string{"v > 100", "v > 0"} {
			if err := m.redefine("q", alertSpec(filter, "")); err != nil {
				t.Fatal(err)
			}
			time.Sleep(3 * time.Second)
		}
		querytest.Append(t, b, 0, `{"v":4}`)
		m.wantRowsOnce(`{"v":9}`, `{"v":4}`)
	})
}

// TestRedefineWithASeam: a statement does not replace a query whose sink could get rows twice.
func TestRedefineWithASeam(t *testing.T) {
	t.Parallel()
	inVirtualTime(t, "a step that waits", func(t *testing.T) {
		b := querytest.Bus(t, []string{`{"t":1,"k":1}`})
		m := startManager(t, b, "one", func(c *manage.ManagerConfig) { c.Sinks = b.Sinks() })
		defer m.stop()
		const members = `"source":{"topic":"in","event_time":"t"},"sink":{"topic":"out"}`
		m.create(named("q", members))
		settle()
		next := named("q", members+`,"distinct":{"by":["k"],"within":"1h"}`)
		if err := m.redefine("q", next); fault.CodeOf(err) != loss.CodeRows {
			t.Fatalf("got %v", err)
		}
		m.wantNoReplace(next, "rows_lost", "may get the latest rows twice")
		m.replace(loss.WithConsent(t.Context(), true), next)
	})
}
