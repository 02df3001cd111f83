//go:build linux

package main

import (
	"context"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"time"

	"leat/client"
)

// shopQuery joins orders to their customers, and sums them by city.
const (
	shopName  = "totals"
	shopQuery = `{"name":"` + shopName + `","join":{"on":[["customer","customer"]],
		"left":{"topic":"orders","table":{"key":"id"}},"right":{"topic":"customers","table":{"key":"customer"}}},
		"group_by":["right.city"],"aggregate":{"orders":"count()","pieces":"sum(left.quantity)","cents":"sum(left.price)"}}`
)

const (
	chunkRows      = 10_000 // records of a produce call; all changes of a row go to the partition of its chunk
	shopPartitions = 4
	cities         = 100
	// stateOfCustomerChunk is the size of the state for each chunk of customers, which gives each about 20 orders.
	stateOfCustomerChunk = 26 << 20
	shopPatience         = 10 * time.Minute
)

// sales are the totals of some orders.
type sales struct{ Orders, Pieces, Cents int64 }

func (s *sales) add(other sales, sign int64) {
	s.Orders, s.Pieces, s.Cents = s.Orders+sign*other.Orders, s.Pieces+sign*other.Pieces, s.Cents+sign*other.Cents
}

type order struct {
	customer, price int32
	quantity        int8 // 0 if the order does not exist
}

type customer struct {
	city  int
	sales sales
}

// ledger makes the records of orders and customers, and knows their totals. Keys are in no order, and each order
// belongs to a random customer, so that no cache is favoured.
type ledger struct {
	random    *rand.Rand
	orders    []order
	customers []customer
	totals    [cities]sales
}

// scattered returns the key of the row with an index. Different indexes have different keys.
func scattered(i int) uint32 { return uint32(i) * 2654435761 }

// setOrder replaces an order, or adds it as the last one.
func (l *ledger) setOrder(i int, next order) {
	if i == len(l.orders) {
		l.orders = append(l.orders, order{})
	}
	count := func(o order, sign int64) {
		c, s := &l.customers[o.customer], (sales{1, int64(o.quantity), int64(o.price)})
		if o.quantity > 0 {
			c.sales.add(s, sign)
			l.totals[c.city].add(s, sign)
		}
	}
	count(l.orders[i], -1)
	count(next, 1)
	l.orders[i] = next
}

// appendOrder gives an order new values, and appends its record.
func (l *ledger) appendOrder(to []byte, i int) []byte {
	o := order{l.random.Int32N(int32(len(l.customers))), 100 + l.random.Int32N(9900), int8(1 + l.random.IntN(7))}
	l.setOrder(i, o)
	return fmt.Appendf(to, `{"id":%d,"customer":%d,"quantity":%d,"price":%d,"status":"shipped","channel":"web",`+
		`"created":"2026-03-14T10:00:00Z","note":"leave it at the door"}`+"\n",
		scattered(i), scattered(int(o.customer)), o.quantity, o.price)
}

// appendDeletion deletes an order, and appends the envelope of its record.
func (l *ledger) appendDeletion(to []byte, i int) []byte {
	l.setOrder(i, order{})
	return fmt.Appendf(to, `{"key":"%d","value":""}`+"\n", scattered(i))
}

// appendCustomer moves a customer to a random city, and appends its record.
func (l *ledger) appendCustomer(to []byte, i int) []byte {
	c := &l.customers[i]
	l.totals[c.city].add(c.sales, -1)
	c.city = l.random.IntN(cities)
	l.totals[c.city].add(c.sales, 1)
	return fmt.Appendf(to, `{"customer":%d,"name":"name %d","city":"city%02d"}`+"\n", scattered(i), i, c.city)
}

// shop sends the records of a ledger to a node, and checks the results of shopQuery.
type shop struct {
	ledger
	ctx    context.Context
	client *client.Client
	// sending gets each body of records before it is sent; nil = nothing does.
	sending func(topic string, partition int, lines []byte) error

	sent   int64 // records
	offset int64 // of the next result
	shown  [cities]sales
	body   []byte
}

// newShop returns a shop for a state of some size. It has yet to be filled.
func newShop(ctx context.Context, c *client.Client, stateBytes int64) *shop {
	customers := make([]customer, max(1, stateBytes/stateOfCustomerChunk)*chunkRows)
	return &shop{ctx: ctx, client: c, ledger: ledger{random: rand.New(rand.NewPCG(1, 2)), customers: customers}}
}

// fill creates the topics and the query, and adds orders until the state has at least some size, which it returns.
func (s *shop) fill(stateBytes int64) (int64, error) {
	for _, topic := range []string{"orders", "customers"} {
		if _, err := s.client.CreateTopic(s.ctx, topic, new(shopPartitions)); err != nil {
			return 0, err
		}
	}
	for chunk := range len(s.customers) / chunkRows {
		if err := s.moveCustomers(chunk); err != nil {
			return 0, err
		}
	}
	if err := s.create(); err != nil {
		return 0, err
	}
	for {
		now, err := s.await()
		if err != nil || now.StateBytes >= stateBytes {
			return now.StateBytes, err
		}
		const mostOfAnOrder = 400 // bytes of state
		for range max(1, (stateBytes-now.StateBytes)/mostOfAnOrder/chunkRows) {
			if err := s.putOrders(len(s.orders) / chunkRows); err != nil {
				return 0, err
			}
		}
	}
}

// create creates the query, which must not exist.
func (s *shop) create() error {
	s.offset, s.shown = 0, [cities]sales{}
	_, err := s.client.Queries().Create(s.ctx, []byte(shopQuery))
	return err
}

// putOrders changes the orders of a chunk, or adds them as the last ones.
func (s *shop) putOrders(chunk int) error {
	return s.send("orders", chunk, chunkRows, s.appendOrder, client.ProduceOptions{})
}

func (s *shop) deleteOrders(chunk int) error {
	return s.send("orders", chunk, chunkRows, s.appendDeletion, client.ProduceOptions{Envelope: true})
}

func (s *shop) moveCustomers(chunk int) error {
	return s.send("customers", chunk, chunkRows, s.appendCustomer, client.ProduceOptions{})
}

// changeOne changes one order, and returns when the results show that.
func (s *shop) changeOne() error {
	if err := s.send("orders", 0, 1, s.appendOrder, client.ProduceOptions{}); err != nil {
		return err
	}
	return s.awaitTotals()
}

// send sends records for the first rows of a chunk. Sending them twice does not change the totals.
func (s *shop) send(topic string, chunk, rows int, line func([]byte, int) []byte, o client.ProduceOptions) error {
	s.body, o.Partition = s.body[:0], new(chunk%shopPartitions)
	for i := range rows {
		s.body = line(s.body, chunk*chunkRows+i)
	}
	if s.sending != nil {
		if err := s.sending(topic, *o.Partition, s.body); err != nil {
			return err
		}
	}
	s.sent += int64(rows)
	return retry(s.ctx, startTime, 2*time.Millisecond, func() error {
		_, err := s.client.ProduceLines(s.ctx, topic, s.body, o)
		return err
	})
}

// await waits until the query has read all records and has the right totals.
func (s *shop) await() (now client.Query, err error) {
	err = retry(s.ctx, shopPatience, 50*time.Millisecond, func() (err error) {
		if now, err = s.client.Queries().Get(s.ctx, shopName); err == nil && now.Rows.In < s.sent && now.State != "failed" {
			err = fmt.Errorf("the query has read %d of %d records", now.Rows.In, s.sent)
		}
		return err
	})
	if err != nil {
		return now, err
	}
	if now.State == "failed" {
		return now, fmt.Errorf("the query has failed: %v", now.Error)
	}
	return now, s.awaitTotals()
}

// awaitTotals reads results until the last row of each city has its totals.
func (s *shop) awaitTotals() error {
	return retry(s.ctx, 3*time.Minute, 2*time.Millisecond, func() error {
		page, err := s.client.Queries().Rows(s.ctx, shopName, client.Results, s.offset, 0)
		if err != nil {
			return err
		}
		for _, text := range page.Rows {
			if err := s.show(text); err != nil {
				return fmt.Errorf("read the result %s: %w", clip(text), err)
			}
		}
		s.offset = page.Next
		for city, want := range s.totals {
			if s.shown[city] != want {
				return fmt.Errorf("city %d has the totals %+v, and should have %+v", city, s.shown[city], want)
			}
		}
		return nil
	})
}

// show records a result. A withdrawal has no totals.
func (s *shop) show(result []byte) error {
	var row struct {
		City string `json:"right.city"`
		sales
	}
	var city int
	if err := json.Unmarshal(result, &row); err != nil {
		return err
	}
	if _, err := fmt.Sscanf(row.City, "city%d", &city); err != nil || city < 0 || city >= cities {
		return fmt.Errorf("there is no city %q", row.City)
	}
	s.shown[city] = row.sales
	return nil
}

// retry calls f until it succeeds, or returns its last error when the time is over.
func retry(ctx context.Context, patience, pause time.Duration, f func() error) error {
	for began := time.Now(); ; time.Sleep(pause) {
		if err := f(); err == nil || ctx.Err() != nil || time.Since(began) > patience {
			return err
		}
	}
}
