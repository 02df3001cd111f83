// Package join joins orders in Avro with payments in Protobuf, with far more state than the queries may keep in memory.
package join

import (
	"fmt"
	"math/rand/v2"
	"time"

	"leat/tests/sim"
	"leat/tests/sim/simquery"
)

const (
	orderSchema = `{"type":"record","name":"Order","fields":[{"name":"id","type":"long"},
		{"name":"account","type":"long"},{"name":"at","type":"long"},{"name":"text","type":"string"}]}`
	paymentSchema = `syntax = "proto3";
		message Payment { int64 id = 1; sint32 account = 2; int64 at = 3; string text = 4; }`

	// stateLimit is the memory of each query. The limit of the node stays as it is, for the other workloads.
	stateLimit = 32 << 10
)

// query is a full join on the account.
type query struct {
	name, window string
	matches      func(order, payment event) bool // whether their times are close enough
}

// queries returns a join for each way to spill: one looks up keys on disk, and the other merges sorted runs.
func queries() []query {
	return []query{
		{"join_interval", `{"within":"3s"}`, func(o, p event) bool { return max(o.at-p.at, p.at-o.at) <= 3000 }},
		{"join_tumbling", `{"tumbling":"1s"}`, func(o, p event) bool { return o.at/1000 == p.at/1000 }},
	}
}

// Workload checks that the joins spill, and that they write each pair and each unmatched row exactly once.
func Workload() sim.Workload { return sim.Workload{Name: "join", Start: start} }

func start(c *sim.Cluster) (check func()) {
	in := &input{
		rand:   rand.New(rand.NewPCG(c.Rand.Uint64(), 0)),
		orders: side{topic: "join_orders", partitions: 2}, payments: side{topic: "join_payments", partitions: 1},
	}
	in.orders.create(c, "order.avsc", orderSchema)
	in.payments.create(c, "payment.proto", paymentSchema)
	in.add(disorderSeconds)
	in.Flush(c)
	var readers []*simquery.Reader
	for _, q := range queries() {
		simquery.Create(c, q.name, fmt.Sprintf(`"max_state_bytes":%d,
			"join":{"type":"full","on":[["account","account"]],"window":%s,"left":%s,"right":%s},
			"select":{"order":"left.id ?? 0","payment":"right.id ?? 0",
				"text":"(left.text ?? '')[-%[5]d:] + (right.text ?? '')[-%[5]d:]"}`,
			stateLimit, q.window, in.orders.source(), in.payments.source(), suffixBytes))
		q.awaitSpilled(c)
		readers = append(readers, simquery.Follow(c, "join/reader", simquery.Results(q.name)))
	}
	c.Go("join/producer", 700*time.Millisecond, in.Step(func() { in.add(1) }))
	return func() {
		for _, q := range queries() {
			q.awaitSpilled(c)
		}
		in.close()
		in.Flush(c)
		for i, q := range queries() {
			readers[i].Expect(q.rows(in.orders.events, in.payments.events))
		}
	}
}

func (q query) awaitSpilled(c *sim.Cluster) {
	s := simquery.Await(c, q.name, "has three times its memory on disk", func(s simquery.Status) bool {
		return s.Spilled && s.DiskBytes >= 3*stateLimit
	})
	c.Logf("%s has %d KiB of state on disk", q.name, s.DiskBytes>>10)
}

// rows computes the join with nested loops.
func (q query) rows(orders, payments []event) (rows []string) {
	matched := map[int]bool{}
	add := func(o, p event) {
		rows = append(rows, fmt.Sprintf(`{"order":%d,"payment":%d,"text":%q}`, o.id, p.id, o.suffix+p.suffix))
		matched[o.id], matched[p.id] = true, true
	}
	for _, o := range orders {
		for _, p := range payments {
			if o.account == p.account && q.matches(o, p) {
				add(o, p)
			}
		}
		if !matched[o.id] {
			add(o, event{})
		}
	}
	for _, p := range payments {
		if !matched[p.id] {
			add(event{}, p)
		}
	}
	return rows
}
