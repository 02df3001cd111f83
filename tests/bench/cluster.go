//go:build linux

package main

import (
	"bytes"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
)

// clusterTopic has one partition per leading node.
const (
	clusterTopic = "bench"
	clusterPath  = "/broker/topics/" + clusterTopic + "/produce"
)

// cluster measures three nodes on this machine, with the leaders spread evenly, which is the default, and with one node
// that leads everything. It compares them with clusters of other systems. Clients connect to the leaders.
func (c *clusterBench) cluster() (err error) {
	thirds, err := c.startTrio("thirds", [3]int{1, 1, 1})
	if err != nil {
		return err
	}
	defer thirds.kill()
	one, err := c.startTrio("one", [3]int{2, 1, 1})
	if err != nil {
		return err
	}
	defer one.kill()
	others, err := c.systems.startOthers(nil)
	if err != nil {
		return err
	}
	defer others.kill()
	for _, connections := range []int{400, 64, 1} {
		if err := c.clusterProduce(thirds, one, others, connections); err != nil {
			return fmt.Errorf("%w: %s %s", err, thirds.lastWords(), one.lastWords())
		}
	}
	if err := c.clusterLines(one); err != nil {
		return fmt.Errorf("%w: %s", err, one.lastWords())
	}
	return nil
}

// startTrio starts a cluster. It returns once the preferred nodes are the leaders and the topic exists.
func (c *clusterBench) startTrio(name string, priorities [3]int, change ...func(*trio)) (*trio, error) {
	t, err := newTrio(c.binary, filepath.Join(c.data, name), priorities, change...)
	if err == nil {
		err = t.start(c.ctx)
	}
	if err == nil {
		err = t.await(c.ctx)
	}
	if err == nil {
		_, err = t.nodes[0].client.CreateTopic(c.ctx, clusterTopic, new(t.leading()))
	}
	if err != nil {
		if t != nil {
			err = fmt.Errorf("%w: %s", err, t.lastWords())
			t.kill()
		}
		return nil, err
	}
	return t, nil
}

// onTrio returns a contestant that produces to the leaders.
func (c *clusterBench) onTrio(t *trio, connections int) contestant {
	return c.contest("leat", t.producers(connections))
}

// producers returns a load that sends one record per call to the leaders.
func (t *trio) producers(connections int) load {
	return load{addresses: t.addresses(), connections: connections, protocol: durable(),
		requests: [][]byte{post(clusterPath, record())}}
}

// clusterProduce measures requests with a single record.
func (c *clusterBench) clusterProduce(thirds, one *trio, o others, connections int) error {
	at := ", " + plural(connections, "connection")
	sides := []contestant{c.noopAt(c.noop, connections), c.onTrio(one, connections), c.onTrio(thirds, connections)}
	if o.nats != nil {
		sides = append(sides, c.systems.natsAt(o.nats, connections, c.run),
			c.systems.etcdAt(o.etcd, etcdPut, connections, 0))
	}
	all, err := alternate(c.rounds, sides...)
	if err != nil {
		return err
	}
	against := func(s series) string {
		text := fmt.Sprintf("%.2f of the no-op handler", s.ratio(all[0]))
		if o.nats != nil {
			text += fmt.Sprintf(", %.2f of NATS, %.2f of etcd", s.ratio(all[3]), s.ratio(all[4]))
		}
		return text
	}
	spread := rowOf("3 nodes that lead a third each: produce"+at, "req/s", 1, all[2], against(all[2]))
	spread.detail = true
	c.report.add(rowOf("3 nodes: produce"+at, "req/s", 1, all[1], against(all[1])), spread)
	return nil
}

// batchesOnTrio is like onTrio, with a batch of records per call.
func (c *clusterBench) batchesOnTrio(t *trio) contestant {
	return c.contest("leat", load{addresses: t.addresses(), connections: batchClients, protocol: durable(),
		requests: [][]byte{post(clusterPath+"-ndjson", batchBody())}})
}

// clusterLines measures requests with many records.
func (c *clusterBench) clusterLines(t *trio) error {
	all, err := alternate(c.rounds, c.batchesOnTrio(t))
	if err != nil {
		return err
	}
	c.report.add(rowOf(fmt.Sprintf("3 nodes: produce %d records a call, %d connections", batch, batchClients),
		"records/s", batch, all[0], ""))
	return nil
}

// others are clusters of three servers of other systems, nil if they are not available.
type others struct{ nats, etcd []*server }

func (o *systems) startOthers(between *relays) (all others, err error) {
	if o.peers == "" {
		o.peers = o.buildPeers()
	}
	if o.peers == "" {
		return all, nil
	}
	dir, err := os.MkdirTemp(o.data, "others-")
	if err != nil {
		return all, err
	}
	if all.nats, err = startNats(o.ctx, o.peers, dir, 3, between); err != nil {
		return all, err
	}
	if all.etcd, err = startEtcd(o.ctx, o.peers, dir, between); err != nil {
		all.kill()
	}
	return all, err
}

func (o *others) kill() {
	killAll(o.nats)
	killAll(o.etcd)
}

// buildPeers compiles the program with the other systems. It returns its path, or "" if it cannot be built.
func (o *systems) buildPeers() string {
	source, err := o.testdata("peers")
	if err != nil {
		return ""
	}
	path := filepath.Join(o.data, "peers")
	cmd := exec.CommandContext(o.ctx, "go", "build", "-o", path, ".")
	cmd.Dir = source
	if cmd.Run() != nil {
		return ""
	}
	return path
}

// testdata returns the path of a folder in testdata, which has the program of another system.
func (s *settings) testdata(name string) (string, error) {
	root, err := s.source()
	return filepath.Join(root, "tests", "bench", "testdata", name), err
}

// source returns the root of the source of leat.
func (s *settings) source() (string, error) {
	root, err := exec.CommandContext(s.ctx, "go", "list", "-m", "-f", "{{.Dir}}", "leat").Output()
	if err != nil {
		return "", fmt.Errorf("find the source of leat: %w", err)
	}
	return string(bytes.TrimSpace(root)), nil
}
