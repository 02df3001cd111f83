//go:build linux

package main

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"leat/client"
)

// trio is a cluster on this machine that starts with three nodes. Others can join.
type trio struct {
	binary     string
	dir        string
	priorities []int
	ports      []int      // HTTP ports
	raft       []peerPort // of the first three nodes
	between    *relays    // nil = no delay
	nodes      []*server
	flags      []string // further ones of all nodes
	procs      int      // GOMAXPROCS of the nodes, 0 = the default
}

// newTrio chooses the ports for a cluster whose nodes have these priorities. It does not start the nodes.
func newTrio(binary, dir string, priorities [3]int, change ...func(*trio)) (*trio, error) {
	t := &trio{binary: binary, dir: dir, priorities: priorities[:], nodes: make([]*server, len(priorities))}
	for _, f := range change {
		f(t)
	}
	for range t.nodes {
		raft, err1 := t.between.newPort()
		port, err2 := freePort()
		if err := errors.Join(err1, err2); err != nil {
			return nil, err
		}
		t.ports, t.raft = append(t.ports, port), append(t.raft, raft)
	}
	return t, nil
}

// list returns the value of the flag --nodes for the node with index self.
func (t *trio) list(self int) string {
	var nodes []string
	for i, raft := range t.raft {
		port := raft.advertise
		if i == self {
			port = raft.listen
		}
		nodes = append(nodes, fmt.Sprintf("n%d:127.0.0.1:%d:%d:%d", i+1, port, t.priorities[i], t.ports[i]))
	}
	return strings.Join(nodes, ",")
}

func (t *trio) nodeDir(i int) string { return filepath.Join(t.dir, "n"+strconv.Itoa(i+1)) }

// startNode starts one node and returns once it is ready. The flag that tells the node about the others is --nodes
// unless another one is given.
func (t *trio) startNode(ctx context.Context, i int, others ...string) (err error) {
	if others == nil {
		others = []string{"--nodes", t.list(i)}
	}
	command := slices.Concat([]string{t.binary, "serve", "--port", strconv.Itoa(t.ports[i]), "--data-dir", t.nodeDir(i),
		"--node-id", "n" + strconv.Itoa(i+1)}, others, t.flags)
	if t.procs > 0 {
		command = append([]string{"env", "GOMAXPROCS=" + strconv.Itoa(t.procs)}, command...)
	}
	t.nodes[i], err = start(ctx, "leat ready http://", command[0], command[1:]...)
	return err
}

// start starts all nodes and returns once all are ready.
func (t *trio) start(ctx context.Context) error {
	var starting sync.WaitGroup
	errs := make([]error, len(t.nodes))
	for i := range t.nodes {
		starting.Go(func() { errs[i] = t.startNode(ctx, i) })
	}
	starting.Wait()
	return errors.Join(errs...)
}

// join adds a node with priority 1 to the running cluster and returns once the node is ready.
func (t *trio) join(ctx context.Context) error {
	port, err1 := freePort()
	raft, err2 := freePort()
	if err := errors.Join(err1, err2); err != nil {
		return err
	}
	t.ports, t.priorities, t.nodes = append(t.ports, port), append(t.priorities, 1), append(t.nodes, nil)
	member := fmt.Appendf(nil, `{"id":"n%d","raft_address":"127.0.0.1:%d","url":"http://127.0.0.1:%d"}`,
		len(t.nodes), raft, port)
	_, err := t.nodes[0].client.Call(ctx, client.Request{Method: "POST", Path: "/cluster/members", Body: member})
	if err != nil {
		return fmt.Errorf("add node n%d: %w", len(t.nodes), err)
	}
	return t.startNode(ctx, len(t.nodes)-1, "--join", "http://"+t.nodes[0].address)
}

// leading returns the number of nodes with the highest priority, which are the leaders. They come first in nodes.
func (t *trio) leading() (n int) {
	for _, p := range t.priorities {
		if p == slices.Max(t.priorities) {
			n++
		}
	}
	return n
}

// kill kills all nodes.
func (t *trio) kill() {
	killAll(t.nodes)
	clear(t.nodes)
}

// shardState is the status of a shard as a node reports it.
type shardState struct {
	Kind     string `json:"kind"`
	Leader   string `json:"leader_id"`
	Applied  uint64 `json:"applied_index"`
	Replicas []struct {
		ID string `json:"id"`
	} `json:"replicas"`
}

// shards returns the status of the data shards as a node reports it.
func (t *trio) shards(ctx context.Context, i int) (all []shardState, err error) {
	answer, err := t.nodes[i].client.Call(ctx, client.Request{Method: "GET", Path: "/cluster"})
	if err != nil {
		return nil, err
	}
	var cluster struct {
		Shards []shardState `json:"shards"`
	}
	if err := json.Unmarshal(answer, &cluster); err != nil {
		return nil, fmt.Errorf("read where the shards stand: %w: %s", err, clip(answer))
	}
	return slices.DeleteFunc(cluster.Shards, func(s shardState) bool { return s.Kind != "data" }), nil
}

// await waits until each of the preferred nodes leads a shard and no other node does, and until all nodes keep equally
// many replicas, three of each shard.
func (t *trio) await(ctx context.Context) error { return t.awaitEvery(ctx, 50*time.Millisecond) }

// awaitEvery is await with an interval between the questions.
func (t *trio) awaitEvery(ctx context.Context, interval time.Duration) error {
	for began := time.Now(); ; time.Sleep(interval) {
		all, err := t.shards(ctx, 0)
		led, kept := make(map[string]bool), make(map[string]int)
		done := err == nil
		for _, s := range all {
			led[s.Leader] = true
			done = done && len(s.Replicas) == 3
			for _, r := range s.Replicas {
				kept[r.ID]++
			}
		}
		for _, replicas := range kept {
			done = done && replicas*len(t.nodes) == 3*len(all)
		}
		done = done && len(led) == t.leading()
		for i := range t.leading() {
			done = done && led["n"+strconv.Itoa(i+1)]
		}
		if done {
			return nil
		}
		if time.Since(began) > startTime || ctx.Err() != nil {
			return fmt.Errorf("the shards are led by %v: %w", all, errors.Join(err, ctx.Err()))
		}
	}
}

// dial returns a client of all nodes, which tries the node with index first first.
func (t *trio) dial(first int) (*client.Client, error) {
	o := client.Options{Retry: -1}
	for i := range t.ports {
		o.Servers = append(o.Servers, "127.0.0.1:"+strconv.Itoa(t.ports[(first+i)%len(t.ports)]))
	}
	return client.New(o)
}

// write writes a record to a partition, and reports whether it was acknowledged in time.
func write(ctx context.Context, c *client.Client, partition int, patience time.Duration) bool {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	done, err := c.Produce(ctx, clusterTopic, record(), client.ProduceOptions{Partition: &partition})
	return err == nil && done.Offset != nil
}

// addresses returns the addresses of the leaders.
func (t *trio) addresses() []string {
	var all []string
	for _, s := range t.nodes[:t.leading()] {
		all = append(all, s.address)
	}
	return all
}

// lastWords returns the last line of each node's log, for error messages.
func (t *trio) lastWords() string {
	var b bytes.Buffer
	for i, s := range t.nodes {
		if s != nil {
			fmt.Fprintf(&b, "n%d: %s ", i+1, lastLine(s.log.String()))
		}
	}
	return b.String()
}
