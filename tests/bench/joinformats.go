//go:build linux

package main

import (
	"encoding/base64"
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"strconv"
	"time"
	"unsafe"

	"leat/client"
)

// ordersInput describes a topic of orders and one of their payments.
type ordersInput struct {
	prefix     string // of the names of both
	partitions int
	shuffled   bool // the records of each second are in random order
}

func ordersInputs() (ordered, shuffled ordersInput) {
	return ordersInput{partitions: 1}, ordersInput{prefix: "shuffled_", partitions: 4, shuffled: true}
}

// query joins orders in Avro with their payments in Protobuf, and sums the joined rows in windows.
func (in ordersInput) query() string {
	options := `"until":"end","event_time":"ts"`
	if in.shuffled {
		options += `,"max_out_of_orderness":"1s"`
	}
	return fmt.Sprintf(`"join":{"on":[["id","id"]],"window":{"tumbling":"10s"},
		"left":{"topic":"%[1]sorders",%[2]s},"right":{"topic":"%[1]spayments",%[2]s}},
		"group_by":["left.user"],"window":{"tumbling":"10s"},"aggregate":{"n":"count()","total":"sum(right.amount)"}`,
		in.prefix, options)
}

// The schemas of the two topics. Their records have no prefix with the id of the schema, as Flink's formats expect.
const (
	orderSchema = `{"type":"record","name":"Order","fields":[{"name":"id","type":"string"},{"name":"ts","type":"long"},
		{"name":"user","type":"string"},{"name":"country","type":"string"},{"name":"url","type":"string"}]}`
	paymentSchema = `syntax = "proto3";
		message Payment { string id = 1; int64 ts = 2; string method = 3; double amount = 4; string status = 5; }`
)

// ordersToJoin is how many records each of the two topics has.
const ordersToJoin = 1_000_000

// formatsJoin measures that query on a node with one core, beside a loop written by hand and Flink SQL on one core.
// It also measures it for records that are out of order, which the loop cannot read.
func (e *engineBench) formatsJoin() error {
	var node *server
	var port int
	err := onCore(0, func() (err error) {
		node, port, err = e.startWithKafkaPort("two-formats")
		return err
	})
	if err != nil {
		return err
	}
	defer node.kill()
	orders, payments := newOrders(ordersToJoin)
	ordered, shuffled := ordersInputs()
	err = errors.Join(e.fillEvents(node, "empty", 1, 0), e.fillOrders(node, ordered, orders, payments),
		e.fillOrders(node, shuffled, orders, payments))
	if err != nil {
		return err
	}
	contestants := []contestant{
		{"the loop", func() (outcome, error) {
			began := time.Now()
			joinOrders(orders, payments)
			return outcome{perSecond: 2 * ordersToJoin / time.Since(began).Seconds()}, nil
		}},
		{"a join of two formats", func() (outcome, error) { return e.runQuery(node, ordered.query(), "") }},
		{"that join out of order", func() (outcome, error) { return e.runQuery(node, shuffled.query(), "") }},
	}
	var flink *driver
	if !e.alone {
		err = onCore(0, func() (err error) {
			flink, err = e.startFlink("Orders", "Serial", "127.0.0.1:"+strconv.Itoa(port))
			return err
		})
	}
	if flink != nil {
		defer flink.stop()
		contestants = append(contestants, flink.job("", 2*ordersToJoin))
	}
	if err != nil {
		return err
	}
	all, err := alternate(e.rounds, contestants...)
	if err != nil {
		return err
	}
	against := fmt.Sprintf("%.2f of a loop written by hand", all[1].ratio(all[0]))
	if flink != nil {
		against += fmt.Sprintf(", %.1f of Flink SQL", all[1].ratio(all[3]))
	}
	e.report.add(eventRow("join of Avro with Protobuf, then windows, 1 core", all[1], against))
	e.report.add(eventRow("the same join over four partitions that are out of order, 1 core", all[2],
		fmt.Sprintf("%.2f of the join in order", all[2].ratio(all[1]))))
	return nil
}

// fillOrders creates both topics of an input.
func (e *engineBench) fillOrders(s *server, in ordersInput, orders, payments []byte) error {
	return errors.Join(e.fillWithSchema(s, in, "orders", client.Definition{Text: orderSchema}, orders),
		e.fillWithSchema(s, in, "payments", client.Definition{Text: paymentSchema, Type: "PROTOBUF"}, payments))
}

// fillWithSchema creates a topic of an input with a schema. Each of the records begins with its length.
func (e *engineBench) fillWithSchema(
	s *server, in ordersInput, name string, schema client.Definition, records []byte,
) error {
	const perSecond = 1000 // of event time
	topic, random := in.prefix+name, rand.New(rand.NewPCG(uint64(len(records)), 0))
	_, created := s.client.CreateTopic(e.ctx, topic, &in.partitions)
	_, registered := s.client.Schemas().Register(e.ctx, topic+"-value", schema)
	err := errors.Join(created, registered)
	var second [][]byte
	var lines []byte
	for err == nil && len(records) > 0 {
		for second = second[:0]; len(second) < perSecond && len(records) > 0; {
			var record []byte
			record, records = cutRecord(records)
			second = append(second, record)
		}
		if in.shuffled {
			random.Shuffle(len(second), func(i, k int) { second[i], second[k] = second[k], second[i] })
		}
		lines = lines[:0]
		for _, record := range second {
			lines = append(base64.StdEncoding.AppendEncode(lines, record), '\n')
		}
		_, err = s.client.ProduceLines(e.ctx, topic, lines, client.ProduceOptions{Base64: true})
	}
	return err
}

// cutRecord returns the first of some records, each of which follows a byte with its length.
func cutRecord(records []byte) (first, rest []byte) {
	end := 1 + int(records[0])
	return records[1:end], records[end:]
}

// newOrders returns n orders that are a millisecond apart, and a payment for each at the same time.
func newOrders(n int) (orders, payments []byte) {
	random := newEvents().random
	text := func(dst []byte, s string) []byte { return append(binary.AppendVarint(dst, int64(len(s))), s...) }
	const varint, fixed64, sized = 0, 1, 2 // the wire types of Protobuf, in the low three bits of a tag
	field := func(dst []byte, number byte, s string) []byte {
		return append(append(dst, number<<3|sized, byte(len(s))), s...)
	}
	var record []byte
	for i := range int64(n) {
		id, at := fmt.Sprintf("order-%08d", i), eventsBegin+i
		record = binary.AppendVarint(text(record[:0], id), at)
		record = text(text(record, fmt.Sprintf("u%04d", random.IntN(eventUsers))), "DE")
		record = text(record, fmt.Sprintf("https://shop.example.com/item/%06d", random.IntN(1_000_000)))
		orders = append(append(orders, byte(len(record))), record...)

		amount := float64(1+random.IntN(10_000)) / 100
		record = binary.AppendUvarint(append(field(record[:0], 1, id), 2<<3|varint), uint64(at))
		record = append(field(record, 3, "card"), 4<<3|fixed64)
		record = field(binary.LittleEndian.AppendUint64(record, math.Float64bits(amount)), 5, "settled")
		payments = append(append(payments, byte(len(record))), record...)
	}
	return orders, payments
}

// joinOrders is ordersInput.query written by hand. It joins window by window, with a map of the orders by their ids,
// and returns the number of joined rows. It relies on the exact form of the records and on their order.
func joinOrders(orders, payments []byte) (joined int) {
	users, totals := map[string]string{}, map[string]*total{}
	for len(orders) > 0 {
		_, _, first := readOrder(orders[1:])
		end := first - first%windowMs + windowMs
		for len(orders) > 0 {
			record, rest := cutRecord(orders)
			id, user, at := readOrder(record)
			if at >= end {
				break
			}
			users[viewOf(id)], orders = viewOf(user), rest
		}
		for len(payments) > 0 {
			record, rest := cutRecord(payments)
			id, amount, at := readPayment(record)
			if at >= end {
				break
			}
			payments = rest
			if user, found := users[string(id)]; found {
				of := totals[user]
				if of == nil {
					of = &total{}
					totals[user] = of
				}
				of.rows++
				of.amount += amount
			}
		}
		for _, of := range totals {
			joined += of.rows
		}
		clear(users)
		clear(totals)
	}
	return joined
}

// viewOf returns bytes that never change as a string, without a copy.
func viewOf(b []byte) string { return unsafe.String(unsafe.SliceData(b), len(b)) }

func readOrder(record []byte) (id, user []byte, at int64) {
	end := 1 + int(record[0])/2
	at, size := binary.Varint(record[end:])
	rest := record[end+size:]
	return record[1:end], rest[1 : 1+int(rest[0])/2], at
}

func readPayment(record []byte) (id []byte, amount float64, at int64) {
	end := 2 + int(record[1])
	ts, size := binary.Uvarint(record[end+1:])
	method := record[end+1+size:]
	return record[2:end], math.Float64frombits(binary.LittleEndian.Uint64(method[3+int(method[1]):])), int64(ts)
}
