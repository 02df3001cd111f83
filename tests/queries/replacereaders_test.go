package queries

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"leat/internal/loss"
	"leat/log/bus"
	"leat/queries/manage"
	"leat/queries/manage/change"
	"leat/queries/output"
	"leat/queries/querytest"
	"leat/queries/querytest/fakebus"
	"leat/queries/stored/checkpoint"
)

// interruptOutput refuses the commits of a version after the first one that has results.
func interruptOutput(b *fakebus.Bus, id string) {
	hasRows := false
	b.Interfere(func(_ int, txn bus.Txn) fakebus.Outcome {
		if !slices.ContainsFunc(txn.Puts, func(d bus.Doc) bool { return d.Key == checkpoint.Key(id) }) {
			return fakebus.Pass
		}
		if hasRows {
			return fakebus.Refused
		}
		hasRows = slices.ContainsFunc(txn.Appends, func(a bus.Append) bool { return a.Topic == output.Results.Topic(id) })
		return fakebus.Pass
	})
}

// TestCrashOfADependentWithASecondInput: at some step of the handover of its writer, a dependent is killed within a
// large output that its other input has caused. It still writes each row once.
func TestCrashOfADependentWithASecondInput(t *testing.T) {
	t.Parallel()
	const keys = 900
	steps := map[string]handoverStep{
		"w halts": whenItHalts("w"), "w switches": whenItSwitches("w"), "q starts": whenItStarts("q"),
	}
	for kind, members := range map[string]string{
		"changes": `"source":[{"query":"w"},{"topic":"in"}],"group_by":["k"],"aggregate":{"n":"count()"}` + keepsGroups,
		"windows": `"source":[{"query":"w"},{"topic":"in","event_time":"t"}],"group_by":["k"],"aggregate":{"n":"count()"},` +
			`"window":{"tumbling":10}`,
	} {
		for when, at := range steps {
			t.Run(kind+"/"+when, func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					b := querytest.Bus(t, nil)
					docs := &overtakenDocs{Bus: b, at: at}
					start := func(node string) *managed {
						return startManager(t, b, node, func(c *manage.ManagerConfig) { c.Docs, c.Options.EpochBytes = docs, 2000 })
					}
					m := start("one")
					m.fill("other", `{"t":1000,"k":"last"}`)
					writer := func(filter string) string {
						return named("w", `"source":{"topic":"other","event_time":"t"},"filter":"`+filter+`"`)
					}
					m.create(writer("t > 0"))
					m.create(named("q", members))
					docs.overtake.Store(new(func() {
						interruptOutput(b, "2")
						appendKeys(t, b, 0, keys)
						querytest.Append(t, b, 0, `{"t":1000,"k":"last"}`)
						time.Sleep(time.Second)
					}))
					if _, err := m.startReplacing(writer("t > 1")); err != nil {
						t.Fatal(err)
					}
					m.stop()
					b.Interfere(nil)
					m = start("two")
					defer m.stop()
					time.Sleep(5 * time.Second)
					m.wantSettled()
					rows := slices.DeleteFunc(m.allResults(), func(row string) bool { return !strings.Contains(row, "key-") })
					if len(rows) != keys {
						t.Errorf("%d rows, want %d", len(rows), keys)
					}
				})
			})
		}
	}
}

// TestRenamedDependentIsStillRebuilt: a dependent that has not read all rows of the old version must not be handed
// over under another name, because its sink would never get the rest.
func TestRenamedDependentIsStillRebuilt(t *testing.T) {
	t.Parallel()
	for when, at := range map[string]handoverStep{"w halts": whenItHalts("w"), "old starts": whenItStarts("old")} {
		inVirtualTime(t, when, func(t *testing.T) {
			b := querytest.Bus(t, []string{`{"v":9}`})
			docs := &overtakenDocs{Bus: b, at: at}
			m := startManager(t, b, "one", func(c *manage.ManagerConfig) { c.Sinks, c.Docs = b.Sinks(), docs })
			defer m.stop()
			m.create(writerSpec("v > 5"))
			m.create(named("old", `"source":{"query":"w"},"sink":{"topic":"out"}`))
			time.Sleep(time.Second)
			if err := m.Changes.Pause(t.Context(), "old"); err != nil {
				t.Fatal(err)
			}
			querytest.Append(t, b, 0, `{"v":8}`)
			docs.overtake.Store(new(func() {
				if err := m.Changes.Rename(t.Context(), "old", "q"); err != nil {
					t.Error(err)
				}
			}))
			m.replace(loss.WithConsent(t.Context(), true), writerSpec("v > 6"))
			m.must(m.Changes.Resume)
			time.Sleep(3 * time.Second)
			querytest.WantRows(t, "sink", valuesIn(t, b, "out"), `{"v":9}`, `{"v":9}`, `{"v":8}`)
		})
	}
}

// TestReplaceNamesRebuiltDependents: the dry run and the answer say which dependents get all rows again.
func TestReplaceNamesRebuiltDependents(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		b := querytest.Bus(t, []string{`{"v":9}`})
		m := sinkManager(t, b, b.Sinks(), "one")
		defer m.stop()
		m.create(writerSpec("v > 5"))
		m.create(named("running", `"source":{"query":"w"}`))
		m.create(named("failed", `"source":{"query":"w"},"filter":"9 / (v - 8) > 0","on_error":"stop"`))
		m.create(named("q", `"source":{"query":"w"},"group_by":["v"],"aggregate":{"n":"count()"},`+
			`"sink":{"topic":"out","key":"v"}`+keepsGroups))
		m.create(named("later", `"source":{"query":"q"}`))
		querytest.Append(t, b, 0, `{"v":8}`)
		time.Sleep(time.Second)
		m.must(m.Changes.Pause)
		const format = `query %q depends on it, and cannot be replaced%s, so it is rebuilt: %s would get all rows again`
		want := []string{
			fmt.Sprintf(format, "failed", " after it has failed", "its results"),
			fmt.Sprintf(format, "later", "", "its results"),
			fmt.Sprintf(format, "q", " while it is paused", "its results and its sink"),
		}
		a, _, err := m.Changes.Assess(t.Context(), change.ByReplace, []byte(writerSpec("v > 6")))
		if err != nil || a.Refusal != nil || !slices.Equal(slices.Sorted(slices.Values(a.Repeats)), want) {
			t.Errorf("the dry run gives %+v: %v", a, err)
		}
		_, warnings, _, err := m.Changes.Replace(t.Context(), []byte(writerSpec("v > 6")))
		isMissing := func(text string) bool { return !strings.Contains(strings.Join(warnings, " "), text) }
		if err != nil || len(warnings) != len(want) || slices.ContainsFunc(want, isMissing) {
			t.Errorf("warnings %q: %v", warnings, err)
		}
	})
}
