package simquery

import (
	"fmt"
	"net/url"
	"strconv"

	"leat/internal/testenv"
	"leat/tests/sim"
)

// Batch is the body of one produce request.
type Batch struct {
	Topic     string
	Partition int
	Subject   string // of the schema that encodes the lines; "" stores them as JSON
	Lines     []byte
}

// Producer stores batches in order, each exactly once. It has to be the only producer of its topics, and is for one
// goroutine at a time.
type Producer struct {
	pending []Batch
	stored  int // also the idempotency key of pending[0]
}

// Add queues a batch.
func (p *Producer) Add(b Batch) { p.pending = append(p.pending, b) }

// Idle reports whether all batches have been acknowledged.
func (p *Producer) Idle() bool { return len(p.pending) == 0 }

// Send sends the queued batches until a request fails. The next call repeats that request.
func (p *Producer) Send(client *sim.Client) error {
	for !p.Idle() {
		b := p.pending[0]
		query := url.Values{"partition": {strconv.Itoa(b.Partition)}, "idempotency_key": {strconv.Itoa(p.stored)}}
		if b.Subject != "" {
			query.Set("subject", b.Subject)
		}
		path := fmt.Sprintf("/broker/topics/%s/produce-ndjson?%s", b.Topic, query.Encode())
		if err := client.Call("POST", path, string(b.Lines)).Failure(); err != nil {
			return err
		}
		p.pending = p.pending[1:]
		p.stored++
	}
	return nil
}

// Step returns a step for Cluster.Go that sends batches, and calls fill to queue more when none are left.
func (p *Producer) Step(fill func()) func(*sim.Client) error {
	return func(client *sim.Client) error {
		if p.Idle() {
			fill()
		}
		return p.Send(client)
	}
}

// Flush repeats Send with Cluster.Admin until it succeeds.
func (p *Producer) Flush(c *sim.Cluster) {
	c.T.Helper()
	testenv.Succeeds(c.T, "the input is stored", func() error { return p.Send(c.Admin) })
}
