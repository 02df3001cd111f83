// Package sinktest runs a query and the pumps of its sink on a fake bus, for the tests of the kinds of sinks. The query
// is named "q", has the ID "q1", and reads the topic "in".
package sinktest

import (
	"context"
	"errors"
	"testing"

	"leat/internal/fault"
	"leat/log"
	"leat/log/bus"
	"leat/queries/engine"
	"leat/queries/plan"
	"leat/queries/querytest"
	"leat/queries/querytest/fakebus"
	"leat/queries/sink"
)

// Config returns the configuration of a pump that turns refused rows into dead letters. It calls done once a pump, this
// one or another, has written all rows.
func Config(b *fakebus.Bus, to sink.Sink, d sink.Driver, done context.CancelFunc) sink.Config {
	return config(&endOfPump{b, to, done, func() {}}, d)
}

func config(end *endOfPump, d sink.Driver) sink.Config {
	return sink.Config{
		ID: "q1", Name: "q", Shard: fakebus.DataShard, Sources: []string{"in"}, Sink: end.sink, Driver: d, Logs: end,
		Docs: end, Spaces: &fakebus.Spaces{}, Patience: &sink.Patience{}, Clock: querytest.Clock{}, Healthy: func() {},
		OnRefusal: sink.DeadLetter,
	}
}

// endOfPump is a bus that cancels once a pump, this one or another, has written everything.
type endOfPump struct {
	*fakebus.Bus
	sink  sink.Sink
	done  context.CancelFunc
	after func() // each transaction
}

func (e *endOfPump) look() {
	p, found, err := sink.LoadProgress(e.Bus, &fakebus.Spaces{}, fakebus.DataShard, "q1", e.sink)
	own, bad := e.Partition(e.sink.Log.Topic("q1"), 0)
	if found && err == nil && bad == nil && p.Done == own.Next {
		e.done()
	}
}

func (e *endOfPump) Transact(ctx context.Context, t bus.Txn) (bus.TxnResult, error) {
	result, err := e.Bus.Transact(ctx, t)
	e.after()
	e.look()
	return result, err
}

// Wait is where a pump comes that finds everything written.
func (e *endOfPump) Wait(topic string, partition int32, after log.Offset) (<-chan struct{}, error) {
	e.look()
	return e.Bus.Wait(topic, partition, after)
}

// PumpAll runs pumps one after the other until one has copied the whole log. It calls after for each transaction.
func PumpAll(t *testing.T, b *fakebus.Bus, to sink.Sink, d sink.Driver, after func()) (pumps int) {
	t.Helper()
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	for ctx.Err() == nil {
		pumps++
		err := sink.New(config(&endOfPump{b, to, cancel, after}, d)).Run(ctx)
		if ctx.Err() == nil && !errors.Is(err, fakebus.ErrKilled) && !fault.Retryable(err) &&
			fault.KindOf(err) != fault.Conflict {
			t.Fatal(err)
		}
		if pumps > 10_000 {
			t.Fatal("no end")
		}
	}
	return pumps
}

// RunQuery runs a query to its end, and returns its logs.
func RunQuery(t *testing.T, b *fakebus.Bus, p *plan.Plan, o engine.Options) querytest.Written {
	t.Helper()
	err := engine.NewJob(engine.Config{
		ID: "q1", Owner: "test", Shard: fakebus.DataShard, Plan: p, Topics: b, Docs: b, Clock: querytest.Clock{},
		Options: o,
	}).Run(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	written, err := querytest.WrittenBy(b, "q1")
	if err != nil {
		t.Fatal(err)
	}
	return written
}

// Nothing is an argument for callbacks that a test does not need.
func Nothing() {}
