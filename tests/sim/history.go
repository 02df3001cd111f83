package sim

import (
	"time"

	"leat/internal/testenv"
	"leat/tests/history"
)

// Recorder returns a client for package history that sends with Call. It has half of its writes forwarded to the
// leader, and follows redirects for the others.
func (c *Client) Recorder() *history.Client {
	return c.recorder(func(method, path, body string) Response {
		if c.Rand.IntN(2) == 0 {
			c.Header.Set("Leat-Forward", "1")
			defer c.Header.Del("Leat-Forward")
		}
		return c.Call(method, path, body)
	})
}

// RecorderAt returns a client for package history that sends with CallAt.
func (c *Client) RecorderAt(n *Node) *history.Client {
	return c.recorder(func(method, path, body string) Response { return c.CallAt(n, method, path, body) })
}

func (c *Client) recorder(call func(method, path, body string) Response) *history.Client {
	return &history.Client{
		Send: func(method, path, body string) history.Response {
			r := call(method, path, body)
			return history.Response{Status: r.Status, Body: r.Body, Err: r.Err}
		},
		Fail: func(err error) { c.cluster.Fatalf("%s: %v", c.Name, err) },
		Rand: c.Rand, Stale: len(c.cluster.Nodes()) > 1,
	}
}

// GoRecorder is Go for a step that takes a Recorder.
func (c *Cluster) GoRecorder(name string, pause time.Duration, step history.Step) {
	c.Go(name, pause, func(client *Client) error { return step(client.Recorder()) })
}

// Complete repeats a step with Admin until it succeeds.
func (c *Cluster) Complete(what string, step history.Step) {
	c.T.Helper()
	testenv.Succeeds(c.T, what, func() error { return step(c.Admin.Recorder()) })
}

// CheckPartition waits until all nodes return the same records, and checks the history. Its clients must have stopped.
func (c *Cluster) CheckPartition(p *history.Partition) (found history.Range) {
	c.T.Helper()
	c.Complete(p.String()+" accepts a record", p.AppendOne) // this decides the proposals of earlier leaders
	var replicas []*history.Client
	for _, n := range c.Nodes() {
		replicas = append(replicas, c.Admin.RecorderAt(n))
	}
	testenv.Succeeds(c.T, "all nodes have the same records", func() (err error) {
		if found, err = p.ReadAll(replicas...); err != nil {
			time.Sleep(time.Second) // reading everything is expensive
		}
		return err
	})
	err := p.Check(found)
	c.Logf("%s: %+v", p, p.Tally())
	c.Must(err)
	return found
}
