// Package windows runs tumbling windows with a sink to a topic, sessions and an interval join, all in memory.
package windows

import (
	"fmt"
	"math/rand/v2"
	"time"

	"leat/tests/sim"
	"leat/tests/sim/simquery"
)

const (
	clicksTopic, visitsTopic, sinkTopic = "windows_clicks", "windows_visits", "windows_totals"

	users, eventsPerBatch = 4, 8
	// In milliseconds of event time, which is independent of all clocks.
	epoch                       = 1_700_000_000_000
	windowMs, gapMs, intervalMs = 1000, 400, 300
)

type event struct {
	id, user int
	at       int64
}

type input struct {
	simquery.Producer
	rand   *rand.Rand
	events map[string][]event // by topic, in order of time
	now    int64
}

// Workload checks that each window, session and pair is written exactly once, to the results and to the sink.
func Workload() sim.Workload { return sim.Workload{Name: "windows", Start: start} }

func start(c *sim.Cluster) (check func()) {
	for _, topic := range []string{clicksTopic, visitsTopic, sinkTopic} {
		c.CreateTopic(topic, 1)
	}
	run := func(name, format string, args ...any) *simquery.Reader {
		simquery.Create(c, name, fmt.Sprintf(format, args...))
		return simquery.Follow(c, "windows/reader", simquery.Results(name))
	}
	const (
		source = `{"topic":%q,"event_time":"at"}`
		groups = `"source":` + source + `,"group_by":["user"],"aggregate":{"n":"count()","total":"sum(id)","last":"max(id)"}`
	)
	tumbling := run("windows_tumbling", groups+`,"window":{"tumbling":"%dms"},"sink":{"topic":%q}`,
		clicksTopic, windowMs, sinkTopic)
	sessions := run("windows_sessions", groups+`,"window":{"session":"%dms"}`, visitsTopic, gapMs)
	pairs := run("windows_pairs", `"join":{"left":`+source+`,"right":`+source+`,"on":[["user","user"]],
		"window":{"within":"%dms"}},"select":{"click":"left.id","visit":"right.id"}`, clicksTopic, visitsTopic, intervalMs)
	sink := simquery.Follow(c, "windows/sink", simquery.Topic(sinkTopic))

	in := &input{rand: rand.New(rand.NewPCG(c.Rand.Uint64(), 0)), events: map[string][]event{}, now: epoch}
	c.Go("windows/producer", 500*time.Millisecond, in.Step(in.add))
	return func() {
		in.close()
		in.Flush(c)
		clicks, visits := in.events[clicksTopic], in.events[visitsTopic]
		sessions.Expect(sessionRows(visits))
		pairs.Expect(pairRows(clicks, visits))
		want := tumblingRows(clicks)
		for name, r := range map[string]*simquery.Reader{"results": tumbling, "sink": sink} {
			if err := simquery.Diff(r.Final(len(want)), want); err != nil {
				c.Fatalf("the %s of windows_tumbling: %v", name, err)
			}
		}
	}
}

// add queues a batch for each topic. Batches end within windows, so there is always state to recover.
func (in *input) add() {
	batches := []simquery.Batch{{Topic: clicksTopic}, {Topic: visitsTopic}}
	for i := range 2 * eventsPerBatch {
		b := &batches[i%2]
		in.now += in.rand.Int64N(150)
		e := event{id: len(in.events[b.Topic]), user: in.rand.IntN(users), at: in.now}
		in.events[b.Topic] = append(in.events[b.Topic], e)
		b.Lines = e.appendLine(b.Lines)
	}
	in.Add(batches[0])
	in.Add(batches[1])
}

// close queues events that release all earlier ones, and that stay in the state themselves.
func (in *input) close() {
	for i, topic := range []string{clicksTopic, visitsTopic} {
		in.Add(simquery.Batch{Topic: topic, Lines: event{user: i, at: in.now + time.Hour.Milliseconds()}.appendLine(nil)})
	}
}

func (e event) appendLine(to []byte) []byte {
	return fmt.Appendf(to, `{"id":%d,"user":%d,"at":%d}`+"\n", e.id, e.user, e.at)
}
