//go:build linux

package nexmark

import (
	"context"
	"fmt"
	"strings"
	"testing"

	"leat/codecs/codecstest"
	"leat/queries/engine"
	"leat/queries/plan"
	"leat/queries/querytest"
	"leat/queries/querytest/fakebus"
)

const (
	benchEvents     = 300_000 // 30 seconds of event time
	benchPartitions = 4
)

// benchBus makes the topics in memory, with append times that go on as the event times do, and counts their events.
func benchBus(b *testing.B) (bus *fakebus.Bus, events map[Kind]int) {
	b.Helper()
	bus, events = fakebus.New(), map[Kind]int{}
	for kind := range Bid + 1 {
		if err := bus.CreateTopic(kind.Topic(), benchPartitions); err != nil {
			b.Fatal(err)
		}
	}
	const block = 1000
	var lists [Bid + 1][][]byte
	for n := range int64(benchEvents) {
		text, kind := (Generator{}).Append(nil, n)
		lists[kind] = append(lists[kind], text)
		if n%block < block-1 {
			continue
		}
		bus.SetTime(Generator{}.time(n))
		for kind, list := range lists {
			topic := Kind(kind).Topic()
			if err := bus.Append(topic, int32(n/block%benchPartitions), list...); err != nil {
				b.Fatal(err)
			}
			events[Kind(kind)] += len(list)
			lists[kind] = list[:0]
		}
	}
	return bus, events
}

// BenchmarkQueries runs each query from its source topics to its results, exactly once,
// over a log in memory: reading, decoding, operators, encoding, commits. Events are those of the topics that are
// read; the rate per core is that in a second of processor time of the whole process.
func BenchmarkQueries(b *testing.B) { benchAll(b, func(s Spec) Spec { return s }) }

// BenchmarkStatements is BenchmarkQueries in SQL.
func BenchmarkStatements(b *testing.B) { benchAll(b, Spec.InSQL) }

func benchAll(b *testing.B, form func(Spec) Spec) {
	specs, err := Specs()
	if err != nil {
		b.Fatal(err)
	}
	for i := range specs {
		specs[i] = form(specs[i])
	}
	bus, topics := benchBus(b)
	values := sideInput()
	turn := 0 // of all runs: a job with the name of another would go on where that one ended
	for _, spec := range specs {
		read := 0
		for kind, events := range topics {
			if spec.Reads(kind) {
				read += events
			}
		}
		b.Run(spec.Name, func(b *testing.B) {
			b.ReportAllocs()
			before := codecstest.ProcessorTime(b)
			for ; b.Loop(); turn++ {
				benchJob(b, bus, values, fmt.Sprint(spec.Name, turn), spec)
				benchClean(b, bus)
			}
			events := float64(read) * float64(b.N) / 1e6
			b.ReportMetric(events/b.Elapsed().Seconds(), "Mevents/s")
			b.ReportMetric(events/(codecstest.ProcessorTime(b)-before).Seconds(), "Mevents/core-s")
		})
	}
}

func benchJob(b *testing.B, bus *fakebus.Bus, values *fakebus.Values, id string, spec Spec) {
	b.Helper()
	plan, _, problems := plan.Names{Topics: bus, SQLTables: tables{}}.Compile(context.Background(), spec.Bounded())
	if len(problems) > 0 {
		b.Fatal(problems)
	}
	if err := engine.NewJob(engine.Config{
		ID: id, Owner: "bench", Shard: fakebus.DataShard, Plan: plan, Topics: bus, Docs: bus,
		Clock: querytest.BubbleClock{}, Values: values,
	}).Run(context.Background()); err != nil {
		b.Fatal(err)
	}
	if p, err := bus.Partition("$results/"+id, 0); err != nil || p.Next == 0 {
		b.Fatalf("%s has no rows: %v", id, err)
	}
}

// benchClean deletes what the jobs have left.
func benchClean(b *testing.B, bus *fakebus.Bus) {
	b.Helper()
	for _, name := range bus.TopicNames() {
		if strings.HasPrefix(name, "$") {
			if err := bus.DeleteTopic(context.Background(), name); err != nil {
				b.Fatal(err)
			}
		}
	}
}
