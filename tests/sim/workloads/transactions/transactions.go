// Package transactions is a bank on Kafka's transactions.
//
// A teller executes its orders 0, 1, 2, … by transfers. A transfer is a transaction with a posting in each of two
// topics, and with the number of the next order as a group offset. After any error, a new producer continues at that
// offset. Tellers also abort and abandon transactions, and keep using producers that have been fenced.
package transactions

import (
	"fmt"
	"time"

	"leat/tests/sim"
	"leat/tests/sim/kafkaclient"
)

const (
	tellers    = 2
	partitions = 5 // more than the initial shards, so that some move when nodes join

	debits  = "bank_debits"
	credits = "bank_credits"
	orders  = "bank_orders" // has no records, only the offset of each teller
)

// Workload checks that a read_committed consumer, HTTP and views see each order executed by exactly one whole transfer,
// every acknowledged commit, and nothing that was aborted. Every transaction has to end.
func Workload() sim.Workload {
	return sim.Workload{Name: "kafka-transactions", Start: func(c *sim.Cluster) func() {
		b := Open(c)
		b.StartTellers()
		consumer := b.StartConsumer()
		return func() { b.Audit(consumer) }
	}}
}

// Bank has the history of all transfers.
type Bank struct {
	cluster *sim.Cluster
	history history
}

// Open creates the topics and the queries with their sums.
func Open(c *sim.Cluster) *Bank {
	for _, topic := range []string{debits, credits, orders} {
		c.CreateTopic(topic, partitions)
	}
	for _, topic := range []string{debits, credits} {
		c.Admin.Retry("POST", "/queries", fmt.Sprintf(`{"name":"sum_%s","source":{"topic":%[1]q},"group_by":["teller"],`+
			`"ttl":"24h","emit":"changes","aggregate":{"n":"count()","total":"sum(amount)"}}`, topic))
	}
	return &Bank{cluster: c}
}

// StartTellers starts the tellers as clients of the cluster.
func (b *Bank) StartTellers() {
	for number := range tellers {
		b.cluster.Go(tellerName, 800*time.Millisecond, b.newTeller(number).step)
	}
}

// Post adds the postings of a transfer to a transaction that must never commit.
func (b *Bank) Post(producer *kafkaclient.Transactor) error {
	_, err := b.newTeller(0).post(producer)
	return err
}

// Mark is called before a backup. After rollBack, only the commits that were acknowledged before Mark have to exist.
func (b *Bank) Mark() (rollBack func()) {
	saved := b.history.all()
	return func() {
		for id, x := range b.history.all() {
			if x.state == acknowledged && (id >= len(saved) || saved[id].state != acknowledged) {
				b.history.set(id, requested)
			}
		}
	}
}

func ordersOf(teller int) kafkaclient.Claim {
	return kafkaclient.Claim{Group: "tellers", Topic: orders, Partition: int32(teller), Generation: -1}
}
