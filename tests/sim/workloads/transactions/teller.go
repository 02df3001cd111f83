package transactions

import (
	"encoding/json"
	"fmt"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"leat/tests/sim"
	"leat/tests/sim/kafkaclient"
)

const (
	tellerName = "kafka/transactions/teller"
	// wrongOrder is the offset in transactions that must never commit.
	wrongOrder = 1e9
)

type teller struct {
	*Bank
	number    int
	at        *sim.Client
	caller    *kafkaclient.Caller
	producer  *kafkaclient.Transactor // nil after a failure
	order     int64                   // the next one; negative if it has to be fetched
	committed bool                    // the last step was a quick, plain commit
}

func (b *Bank) newTeller(number int) *teller {
	at := b.cluster.NewClient(tellerName)
	return &teller{Bank: b, number: number, at: at, caller: kafkaclient.NewCaller(b.cluster, at)}
}

// step runs one transaction. Only a quick, plain commit is followed by anything else, so that progress has a bound.
func (t *teller) step(*sim.Client) error {
	began := time.Now()
	if err := t.resume(); err != nil {
		return err
	}
	end, plain := t.commit, false
	switch n := t.at.Rand.IntN(10); {
	case !t.committed || n > 4:
		plain = true
	case n == 0:
		end = t.abandon
	case n <= 2:
		end = t.replaceProducer
	default:
		end = func(int) error { return t.producer.End(kgo.TryAbort) }
	}
	id, err := t.prepare(t.producer, t.order+1)
	if err == nil {
		err = end(id)
	}
	t.committed = plain && err == nil && time.Since(began) < 2*time.Second
	if err != nil {
		t.crash()
	}
	return err
}

// resume starts a producer if there is none, and fetches the order at which it continues.
func (t *teller) resume() error {
	if t.producer == nil {
		producer, err := kafkaclient.NewTransactor(t.cluster, t.at, fmt.Sprint("teller-", t.number), 10*time.Second)
		if err != nil {
			return err
		}
		t.producer, t.order = producer, -1
	}
	if t.order < 0 {
		order, err := t.caller.Committed(ordersOf(t.number))
		if err != nil {
			return err
		}
		t.order = order
	}
	return nil
}

func (t *teller) crash() {
	if t.producer != nil {
		t.producer.Close()
		t.producer = nil
	}
}

// prepare does all of a transfer but its end.
func (t *teller) prepare(producer *kafkaclient.Transactor, offset int64) (id int, err error) {
	id, err = t.post(producer)
	if err != nil {
		return 0, err
	}
	return id, producer.SendOffset(ordersOf(t.number), offset)
}

// post sends the postings of a new transfer. It pauses after each, so that faults often find half a transfer.
func (t *teller) post(producer *kafkaclient.Transactor) (id int, err error) {
	r := t.at.Rand
	p := posting{Teller: t.number, Amount: 1 + r.IntN(1000), Note: strings.Repeat(" ", r.IntN(2)*5000)}
	p.Transfer = t.history.add(transfer{teller: t.number, order: t.order, amount: p.Amount})
	for _, topic := range []string{debits, credits} {
		p.Amount = -p.Amount
		value, _ := json.Marshal(p)
		if err := producer.Produce(topic, r.Int32N(partitions), value); err != nil {
			return 0, err
		}
		time.Sleep(time.Duration(r.Int64N(int64(500 * time.Millisecond))))
	}
	return p.Transfer, nil
}

func (t *teller) commit(id int) error {
	t.history.set(id, requested)
	if err := t.producer.End(kgo.TryCommit); err != nil {
		return err
	}
	t.history.set(id, acknowledged)
	t.order++
	return nil
}

// abandon leaves the transaction to the next producer. It also leaves one open under an ID that is never used again, so
// that only its timeout can end it.
func (t *teller) abandon(id int) error {
	t.crash()
	producer, err := kafkaclient.NewTransactor(t.cluster, t.at, fmt.Sprint("abandoned-", id), 2*time.Second)
	if err != nil {
		return err
	}
	defer producer.Close()
	_, err = t.prepare(producer, wrongOrder)
	return err
}

// replaceProducer fences a producer that has an open transaction. The stale one then tries to write or to commit in the
// middle of a transaction of its successor.
func (t *teller) replaceProducer(int) error {
	stale := t.producer
	defer stale.Close()
	t.producer = nil
	if err := t.resume(); err != nil {
		return err
	}
	id, err := t.prepare(t.producer, t.order+1)
	if err != nil {
		return err
	}
	switch t.at.Rand.IntN(3) {
	case 0:
		_, err = t.post(stale)
	case 1:
		err = stale.SendOffset(ordersOf(t.number), wrongOrder)
	default:
		err = stale.End(kgo.TryCommit)
	}
	if err == nil {
		t.cluster.Fatalf("%s is not fenced by %s", stale, t.producer)
	}
	return t.commit(id)
}
