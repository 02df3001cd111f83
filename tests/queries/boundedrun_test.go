package queries

import (
	"context"
	"testing"

	"leat/queries/engine"
	"leat/queries/plan"
	"leat/queries/querytest"
	"leat/queries/querytest/fakebus"
	"leat/queries/stored/checkpoint"
)

// boundedRun is the output of a bounded query, with its row counts.
type boundedRun struct {
	querytest.Written
	Rows checkpoint.RowCounts
}

func runBounded(t testing.TB, b *fakebus.Bus, spec string, o engine.Options) boundedRun {
	t.Helper()
	return runPlan(t, b, querytest.Plan(t, b, spec), o)
}

func boundedRunConfig(b *fakebus.Bus, plan *plan.Plan, o engine.Options) engine.Config {
	return engine.Config{
		ID: "q1", Owner: "test", Shard: fakebus.DataShard, Plan: plan,
		Topics: b, Docs: b, Clock: querytest.Clock{}, Options: o,
	}
}

func runPlan(t testing.TB, b *fakebus.Bus, plan *plan.Plan, o engine.Options) boundedRun {
	t.Helper()
	c := boundedRunConfig(b, plan, o)
	if err := engine.NewJob(c).Run(context.Background()); err != nil {
		t.Fatal(err)
	}
	written, err := querytest.WrittenBy(b, c.ID)
	if err != nil {
		t.Fatal(err)
	}
	saved, _, err := checkpoint.Load(b, c.Shard, c.ID)
	if err != nil {
		t.Fatal(err)
	}
	return boundedRun{written, saved.Rows}
}

const countSpec = `{"name":"q","source":{"topic":"in","event_time":"t","until":"end"},` +
	`"group_by":["k"],"window":{"tumbling":10},"aggregate":{"n":"count()","s":"sum(v)"}}`
