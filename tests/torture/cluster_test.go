package torture

import (
	"fmt"
	"net"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"leat/internal/testenv"
)

// fleet is a cluster of processes. What is said by node is by its index.
type fleet struct {
	dir         string
	lists       []string   // --nodes, by node
	urls        []string   // by node
	args        []string   // further ones, of all
	environment []string   // further, of all
	within      [][]string // commands that run another one somewhere else, by node; nil = none
	nodes       []*node    // nil = down
}

// startFleet starts n processes as one cluster, with further arguments.
func startFleet(t *testing.T, n int, args ...string) *fleet {
	t.Helper()
	f := newFleet(t, n, args...)
	f.start(t)
	return f
}

func newFleet(t *testing.T, n int, args ...string) *fleet {
	t.Helper()
	f := &fleet{dir: t.TempDir(), nodes: make([]*node, n), args: args}
	port := testenv.Ports(t, 2*n)
	var entries []string
	for i := range n {
		entries = append(entries, fmt.Sprintf("n%d:127.0.0.1:%d:1:%d", i, port+i, port+n+i))
		f.urls = append(f.urls, fmt.Sprintf("http://127.0.0.1:%d", port+n+i))
	}
	for range n {
		f.lists = append(f.lists, strings.Join(entries, ","))
	}
	return f
}

// start starts the nodes that are down.
func (f *fleet) start(t *testing.T) {
	t.Helper()
	var started []int
	for i, n := range f.nodes {
		if n == nil {
			f.launch(t, i)
			started = append(started, i)
		}
	}
	for _, i := range started {
		f.await(t, i)
	}
}

// launch starts a node and does not wait until it is ready.
func (f *fleet) launch(t *testing.T, i int) {
	t.Helper()
	host, port, err := net.SplitHostPort(strings.TrimPrefix(f.urls[i], "http://"))
	if err != nil {
		t.Fatal(err)
	}
	args := []string{"--host", host, "--port", port, "--node-id", fmt.Sprintf("n%d", i), "--nodes", f.lists[i]}
	args = append(args, f.args...)
	var within []string
	if f.within != nil {
		within = f.within[i]
	}
	f.nodes[i] = spawn(t, within, f.environment, filepath.Join(f.dir, fmt.Sprintf("n%d", i)), args...)
	f.nodes[i].url = f.urls[i]
}

// await waits until a node says that it is ready.
func (f *fleet) await(t *testing.T, i int) {
	t.Helper()
	n := f.nodes[i]
	if url := n.Ready(t); url != f.urls[i] {
		t.Fatalf("node %d is at %q, the log:\n%s", i, url, n.Logs)
	}
}

// kill ends a node at once.
func (f *fleet) kill(i int) {
	f.nodes[i].Kill()
	f.nodes[i] = nil
}

// dial makes a client that knows all nodes: it goes where it is sent, and to another
// node where one does not answer.
func (f *fleet) dial(t *testing.T) *client {
	c := dial(t, f.urls[0])
	c.others = f.urls
	return c
}

// level waits until all nodes that run have the same records.
func (f *fleet) level(t *testing.T, topics ...string) {
	t.Helper()
	testenv.Succeeds(t, "the nodes have the same records", func() error {
		for _, topic := range topics {
			var ends []string
			for i, n := range f.nodes {
				if n == nil {
					continue
				}
				var d struct {
					Detail []struct {
						Next int64 `json:"next_offset"`
					} `json:"detail"`
				}
				a := dial(t, f.urls[i]).call(t.Context(), "GET", "/broker/topics/"+topic, nil, "")
				if a.status != 200 || a.read(&d) != nil {
					return fmt.Errorf("node %d answers %d %.200s", i, a.status, a.body)
				}
				ends = append(ends, fmt.Sprint(d.Detail))
			}
			if slices.ContainsFunc(ends, func(e string) bool { return e != ends[0] }) {
				return fmt.Errorf("%s ends at %s", topic, ends)
			}
		}
		return nil
	})
}

// end ends all nodes in good order.
func (f *fleet) end(t *testing.T) {
	t.Helper()
	for i, n := range f.nodes {
		if exit, took := n.Terminate(t); exit != 0 {
			t.Errorf("the end of node %d: exit %d after %s, the log:\n%s", i, exit, took, n.Logs)
		}
	}
}

func killAll(f *fleet) {
	for i, n := range f.nodes {
		if n != nil {
			f.kill(i)
		}
	}
}
