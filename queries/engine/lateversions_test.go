package engine

import (
	"errors"
	"testing"

	"leat/log/bus"
	"leat/operators/joins"
	"leat/queries/querytest"
	"leat/queries/querytest/fakebus"
	"leat/queries/stored/checkpoint"
)

// TestRecomputedLateVersions: a job with a temporal join defers its state, and recomputes the same rows after a kill.
func TestRecomputedLateVersions(t *testing.T) {
	t.Parallel()
	const spec = `{"name":"q","with":{"p":{"source":{"topic":"in","event_time":"t","until":"end"},` +
		`"select":{"k":"k","t":"t"}}},"join":{"left":{"topic":"clean","event_time":"t","until":"end"},` +
		`"right":{"query":"p","table":{"ttl":100}},"on":[["k","k"]]},"select":{"a":"left.t","b":"right.t"}}`
	config := func(b *fakebus.Bus, o Options) Config { return trialConfig(b, querytest.Plan(t, b, spec), o) }
	want, err := RunTrial(t.Context(), config(randomBus(t), Options{}), func(error) bool { return false })
	if err != nil {
		t.Fatal(err)
	}
	deferred := false
	for at := 2; at < 10; at++ {
		b := randomBus(t)
		b.Interfere(func(call int, _ bus.Txn) fakebus.Outcome {
			if call == at {
				return fakebus.KillAfter
			}
			return fakebus.Pass
		})
		got, err := RunTrial(t.Context(), config(b, deferring()), func(err error) bool {
			deferred = deferred || storedCheckpoint(t, b).Deferred != nil
			return errors.Is(err, fakebus.ErrKilled)
		})
		if err != nil {
			t.Fatal(err)
		}
		compareTrials(t, got, want)
	}
	if !deferred {
		t.Error("the state was never deferred")
	}
}

// TestLateDropsAreRepeated: a temporal join drops late rows only to recompute a state that was deferred without them.
func TestLateDropsAreRepeated(t *testing.T) {
	t.Parallel()
	var j Job
	join := new(joins.Join)
	j.repeatLateDrops([]*joins.Join{join})
	for _, c := range []struct{ recomputes, keepsLate, drops bool }{
		{true, false, true}, {true, true, false}, {false, false, false},
	} {
		j.recomputation.active = c.recomputes
		j.recomputation.target.Deferred = &checkpoint.DeferredState{KeepsLate: c.keepsLate}
		if join.DropsLate() != c.drops {
			t.Errorf("%+v: the join does the opposite", c)
		}
	}
}
