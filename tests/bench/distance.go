//go:build linux

package main

import (
	"fmt"
	"runtime"
	"time"

	"leat/client"
)

// staggeredClients is the number of clients whose writes overlap at random, without saturating a server.
const staggeredClients = 8

// distance measures three nodes with a round trip between them, beside NATS and etcd with the same one. Clients reach
// the leader without delay.
func (c *clusterBench) distance(roundTrip time.Duration) error {
	// The threads of a load keep their Ps during system calls, which would delay the relays.
	runtime.GOMAXPROCS(runtime.GOMAXPROCS(0) + staggeredClients)
	defer runtime.SetDefaultGOMAXPROCS()
	between := newRelays(c.ctx, roundTrip)
	defer between.close()
	others, err := c.systems.startOthers(between)
	if err != nil {
		return err
	}
	defer others.kill()
	t, err := c.startTrio("apart-"+roundTrip.String(), [3]int{2, 1, 1}, func(t *trio) { t.between = between })
	if err != nil {
		return err
	}
	defer t.kill()
	if _, err := t.nodes[0].client.KV("bench").Put(c.ctx, "key", record(), client.WriteOptions{}); err != nil {
		return err
	}
	for _, each := range []struct {
		what  string
		sides []contestant
	}{
		{"produce, 1 connection", c.writers(t, others, 1, 0)},
		{"produce, staggered", c.writers(t, others, staggeredClients, roundTrip)},
		{"read a key, linearizable", c.readers(t, others)},
		{"produce, 400 connections", c.writers(t, others, 400, 0)},
	} {
		if err := c.distanceRow(each.what, roundTrip, each.sides); err != nil {
			return fmt.Errorf("%s: %w: %s", each.what, err, t.lastWords())
		}
	}
	return nil
}

// writers returns clients of each system, Leat first, that write single records. See load.pause.
func (c *clusterBench) writers(t *trio, o others, connections int, pause time.Duration) []contestant {
	leat := t.producers(connections)
	leat.pause = pause
	sides := []contestant{c.contest("Leat", leat)}
	if o.nats == nil {
		return sides
	}
	nats := natsPublishers(o.nats, connections)
	nats.pause = pause
	return append(sides, c.contest("NATS", nats), c.systems.etcdAt(o.etcd, etcdPut, connections, pause))
}

// readers returns a client of Leat and one of etcd that read a key. JetStream does not confirm reads with a majority.
func (c *clusterBench) readers(t *trio, o others) []contestant {
	sides := []contestant{c.against("Leat", t.nodes[0], 1, httpAnswers{}, get("/kv/bench/key"))}
	if o.etcd == nil {
		return sides
	}
	return append(sides, c.systems.etcdAt(o.etcd, etcdGet, 1, 0))
}

// distanceRow measures the contestants, and reports the first one beside the others.
func (c *clusterBench) distanceRow(what string, roundTrip time.Duration, sides []contestant) error {
	all, err := alternate(c.rounds, sides...)
	if err != nil {
		return err
	}
	against := fmt.Sprintf("%.2f round trips", float64(all[0].quantile(0.5))/float64(roundTrip))
	for i, s := range all {
		name, p50 := sides[i].name, s.quantile(0.5)
		if p50 < roundTrip {
			return fmt.Errorf("%s answers in %v, so it bypasses the relays or does not wait for a majority", name, p50)
		}
		if i > 0 {
			against += fmt.Sprintf(", %.2f of %s (%[2]s P50 %s, P99 %s)",
				all[0].ratio(s), name, latency(p50), latency(s.quantile(0.99)))
		}
	}
	what = fmt.Sprintf("3 nodes %d ms apart: %s", roundTrip.Milliseconds(), what)
	c.report.add(rowOf(what, "req/s", 1, all[0], against))
	return nil
}
