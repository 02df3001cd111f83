//go:build linux

package main

import (
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"leat/client"
)

// The costs of the choices in the README's job. Each row compares the processor time of a node with that for a
// cheaper way to do the same work.

const (
	timedOrder = `{"type":"record","name":"Order","fields":[{"name":"id","type":"long"},{"name":"ts","type":"long"},
		{"name":"item","type":"string"},{"name":"user","type":"string"}]}`
	timedPayment = `syntax = "proto3"; message Payment { int64 order = 1; int64 ts = 2; int64 cents = 3; }`
)

// onNewNode returns a function that measures a node without other topics or queries.
func (e *engineBench) onNewNode(measure func(*engineBench) error) func() error {
	return func() (err error) {
		b, dir := new(*e), filepath.Join(e.data, "costs")
		defer os.RemoveAll(dir)
		if b.leat, err = startLeat(e.ctx, e.binary, dir); err != nil {
			return err
		}
		defer b.leat.kill()
		return measure(b)
	}
}

// unitsPerCoreSecond returns so many units of work, divided by the processor time that the node takes during work.
func (e *engineBench) unitsPerCoreSecond(units int, work func() error) (outcome, error) {
	before, err1 := e.leat.cpu()
	err2 := work()
	after, err3 := e.leat.cpu()
	return outcome{perSecond: float64(units) / (after - before).Seconds()}, errors.Join(err1, err2, err3)
}

func costRow(what string, costly series, other string, cheap series) row {
	return row{what: "cost of " + what, rate: timePerRecord(costly),
		against: fmt.Sprintf("%.1f times %s, which takes %s", cheap.ratio(costly), other, timePerRecord(cheap))}
}

// postShop posts orders that are a millisecond apart, and as many payments. Each pays the order lag before it.
func (e *engineBench) postShop(first, count, lag int, partition *int) error {
	const start = 1767225600000
	var orders, payments []byte
	for i := first; i < first+count; i++ {
		orders = fmt.Appendf(orders, `{"id":%d,"ts":%d,"item":"lamp","user":"u%03d"}`+"\n", i, start+i, i%1000)
		payments = fmt.Appendf(payments, `{"order":%d,"ts":%d,"cents":%d}`+"\n", max(0, i-lag), start+i, i%9999)
	}
	node := e.leat.client
	_, err1 := node.ProduceLines(e.ctx, "orders", orders,
		client.ProduceOptions{Subject: "orders-value", Partition: partition})
	_, err2 := node.ProduceLines(e.ctx, "payments", payments,
		client.ProduceOptions{Subject: "payments-value", Partition: partition})
	return errors.Join(err1, err2)
}

// joinCosts compares pairs on arrival and spilled state with a join in order and in memory. The interval holds half of
// the backlog.
func (e *engineBench) joinCosts() error {
	const perCall = 2000
	const waiting = partitions * perCall // the pairs of the last calls may wait for the watermark
	orders := max(e.scaled(600_000)/perCall*perCall, 4*waiting)
	err := createShopTopics(e.ctx, e.leat.client, "", timedOrder, timedPayment)
	for first := 0; err == nil && first < orders; first += perCall {
		err = e.postShop(first, perCall, perCall, new(first/perCall%partitions))
	}
	if err != nil {
		return err
	}
	spec := fmt.Sprintf(paidJoin, "", `,"event_time":"ts"`, fmt.Sprint(orders/2, "ms"))
	join := func(name, members string, spills bool) contestant {
		return contestant{name, func() (outcome, error) {
			out, err := e.unitsPerCoreSecond(2*orders, func() error {
				return e.joinUntilIdle(spec+members, 2*orders, orders-waiting-1, spills)
			})
			if err == nil {
				_, err = e.leat.client.Queries().Delete(e.ctx, "paid")
			}
			return out, errors.Join(err, e.awaitIdle(1))
		}}
	}
	all, err := alternate(e.rounds, join("the join in order", "", false),
		join("pairs on arrival", `,"emit":"changes"`, false),
		join("the spilled join", fmt.Sprint(`,"max_state_bytes":`, 24*orders), true))
	if err != nil {
		return err
	}
	e.report.add(costRow("pairs on arrival", all[1], "the join in order", all[0]),
		costRow("a spilled interval join", all[2], "the join in memory", all[0]))
	return nil
}

// joinUntilIdle creates the query "paid". It waits for its rows, and for the copy of its state that the node writes
// afterwards.
func (e *engineBench) joinUntilIdle(members string, in, out int, spills bool) error {
	queries := e.leat.client.Queries()
	if _, err := queries.Create(e.ctx, []byte(`{"name":"paid",`+members+`}`)); err != nil {
		return err
	}
	var q client.Query
	err := retry(e.ctx, 5*time.Minute, 250*time.Millisecond, func() (err error) { // a status takes processor time
		q, err = queries.Get(e.ctx, "paid")
		if err == nil && q.State != "failed" && (q.Rows.In < int64(in) || q.Rows.Out < int64(out)) {
			err = fmt.Errorf("the join has not caught up: %+v", q.Rows)
		}
		return err
	})
	switch {
	case err != nil:
		return err
	case q.State == "failed" || q.StateSpilled != spills:
		return fmt.Errorf("the join is %s, and has spilled: %t: %s", q.State, q.StateSpilled, clip(q.JSON()))
	}
	return e.awaitIdle(3)
}

// awaitIdle waits until the node has used less than 6 % of a core in each of so many consecutive seconds. An idle
// node takes up to 3 %.
func (e *engineBench) awaitIdle(seconds int) error {
	idle := 0
	return retry(e.ctx, 5*time.Minute, 0, func() error {
		before, err1 := e.leat.cpu()
		time.Sleep(time.Second)
		after, err2 := e.leat.cpu()
		idle++
		if after-before >= 60*time.Millisecond {
			idle = 0
		}
		if idle < seconds {
			return errors.New("the node does not come to rest")
		}
		return errors.Join(err1, err2)
	})
}

// encodingCosts compares wide orders that are posted as JSON with the same orders encoded by the client.
func (e *engineBench) encodingCosts() error {
	source, err := e.testdata("wide")
	if err != nil {
		return err
	}
	avro, err1 := os.ReadFile(filepath.Join(source, "order.avsc"))
	proto, err2 := os.ReadFile(filepath.Join(source, "order.proto"))
	if err := errors.Join(err1, err2); err != nil {
		return err
	}
	return errors.Join(e.encodingCost("Avro", client.Definition{Text: string(avro)}),
		e.encodingCost("Protobuf", client.Definition{Text: string(proto), Type: "PROTOBUF"}))
}

func (e *engineBench) encodingCost(format string, schema client.Definition) error {
	const perCall, passes = 300, 5 // a call has about 1 MB
	node, topic, calls := e.leat.client, strings.ToLower(format), e.scaled(16)
	lines, withSubject := newWideOrders().lines(perCall), client.ProduceOptions{Subject: topic + "-value"}
	_, err1 := node.CreateTopic(e.ctx, topic, nil)
	_, err2 := node.Schemas().Register(e.ctx, withSubject.Subject, schema)
	first, err3 := node.ProduceLines(e.ctx, topic, lines, withSubject)
	stored, err4 := node.Fetch(e.ctx, client.Fetch{Topic: topic, Partition: first.Partition, Limit: perCall})
	if err := errors.Join(err1, err2, err3, err4); err != nil {
		return err
	}
	if len(stored.Records) != perCall {
		return fmt.Errorf("%d of %d orders were read back", len(stored.Records), perCall)
	}
	var encoded []byte
	for _, r := range stored.Records {
		encoded = append(base64.StdEncoding.AppendEncode(encoded, r.Value), '\n')
	}
	posting := func(name string, body []byte, o client.ProduceOptions) contestant {
		return e.repeating(name, calls, perCall, func() error {
			_, err := node.ProduceLines(e.ctx, topic, body, o)
			return err
		})
	}
	all, err := alternate(passes*e.rounds, posting("JSON", lines, withSubject),
		posting(format, encoded, client.ProduceOptions{Base64: true}))
	if err != nil {
		return err
	}
	e.report.add(costRow("encoding JSON as "+format, all[0], "an order that the client has encoded", all[1]))
	return nil
}

// followerCosts compares many clients that follow the pairs with one. The unit of work is a call for each topic.
func (e *engineBench) followerCosts() error {
	const many, perCall, warmUpCalls, passes = 200, 20, 8, 3
	calls, sent := e.scaled(40), 0
	err := createShopTopics(e.ctx, e.leat.client, "", timedOrder, timedPayment)
	if err == nil {
		spec := `{"name":"paid","emit":"changes",` + fmt.Sprintf(paidJoin, "", "", "5m") + "}"
		_, err = e.leat.client.Queries().Create(e.ctx, []byte(spec))
	}
	if err != nil {
		return err
	}
	following := func(clients, calls int) contestant {
		return contestant{plural(clients, "follower"), func() (outcome, error) {
			first := sent
			sent += calls * perCall
			return e.postToFollowers(clients, first, calls, perCall)
		}}
	}
	if _, err := following(1, warmUpCalls).do(); err != nil {
		return err
	}
	all, err := alternate(passes*e.rounds, following(many, calls), following(1, calls))
	if err != nil {
		return err
	}
	e.report.add(costRow(fmt.Sprint(many, " followers"), all[0], "one follower", all[1]))
	return nil
}

// postToFollowers posts pairs while clients follow them. Each call waits until all clients have the rows of the last
// one, so a busy machine does not make larger commits.
func (e *engineBench) postToFollowers(clients, first, calls, perCall int) (outcome, error) {
	var following sync.WaitGroup
	defer following.Wait()
	ctx, cancel := context.WithTimeout(e.ctx, 5*time.Minute)
	defer cancel()
	progress := make(chan error, clients*(calls+1)) // nil when a client has the rows of a call
	for range clients {
		stream, err := openResults(ctx, e.leat, "paid", first)
		if err != nil {
			return outcome{}, err
		}
		following.Go(func() {
			rows := 0
			progress <- readResults(stream, func([]byte) error {
				rows++
				if rows > calls*perCall {
					return errors.New("a follower has more rows than there are pairs")
				}
				if rows%perCall == 0 {
					progress <- nil
				}
				return nil
			})
		})
	}
	time.Sleep(warmUp)
	return e.unitsPerCoreSecond(calls, func() (err error) {
		for call := 0; err == nil && call < calls; call++ {
			err = e.postShop(first+call*perCall, perCall, 0, nil)
			for i := 0; err == nil && i < clients; i++ {
				err = <-progress
			}
		}
		return err
	})
}
