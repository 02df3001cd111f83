package transactions

import (
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"leat/tests/sim"
	"leat/tests/sim/kafkaclient"
)

const consumerName = "kafka/transactions/consumer"

// Consumer reads the postings with read_committed.
type Consumer struct {
	bank   *Bank
	kafka  *kafkaclient.Consumer
	ledger ledger
}

// StartConsumer starts a consumer that begins with the first postings.
func (b *Bank) StartConsumer() *Consumer {
	c := &Consumer{bank: b, ledger: ledger{}}
	visit := func(r *kgo.Record) { b.enter(c.ledger, r.Value) }
	c.kafka = kafkaclient.NewConsumer(b.cluster, consumerName, kgo.ReadCommitted(), visit, debits, credits)
	b.cluster.Go(consumerName, 500*time.Millisecond, c.step)
	return c
}

// enter adds a record to the ledger of a reader.
func (b *Bank) enter(l ledger, value []byte) {
	var p posting
	if err := json.Unmarshal(value, &p); err != nil {
		b.cluster.Fatalf("a reader gets the posting %.100q: %v", value, err)
	}
	if x := b.history.all()[p.Transfer]; x.state == uncommitted {
		b.cluster.Fatalf("a reader gets a posting of transfer %d, which is not committed: %+v", p.Transfer, x)
	}
	l[p.Transfer] = append(l[p.Transfer], p.Amount)
}

// step reads a new transfer, and all that have been acknowledged so far.
func (c *Consumer) step(*sim.Client) error {
	transfers, before := c.bank.history.all(), len(c.ledger)
	return c.kafka.Poll(func() error {
		for id, x := range transfers {
			if x.state == acknowledged && len(c.ledger[id]) < 2 {
				return fmt.Errorf("the committed transfer %d has the postings %v", id, c.ledger[id])
			}
		}
		if len(c.ledger) == before {
			return errors.New("there is no new transfer")
		}
		return nil
	})
}
