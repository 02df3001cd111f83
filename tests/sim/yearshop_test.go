package sim_test

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"time"

	"leat/tests/sim"
	"leat/tests/sim/simquery"
)

const (
	// slowPayment is the time after which the slow customers pay.
	slowPayment = 36 * time.Hour
	// stragglerLag is how long after its event the order of a straggler is stored.
	stragglerLag   = 2 * time.Hour
	shopPartitions = 2
)

// payer says when an order is paid.
type payer int

const (
	paysAtOnce payer = iota
	paysSlowly
	paysNever
	payers
)

// purchase is an order and its payment. channel and fee are nil if the schema of the time lacks them.
type purchase struct {
	id           int
	region       string
	amount, paid float64
	channel, fee any
	method       int // the number of the enum value
	payer        payer
	lag          time.Duration
}

// shop writes orders in Avro and payments in Protobuf, with the newest versions of its schemas.
type shop struct {
	simquery.Producer
	cluster *sim.Cluster
	rand    *rand.Rand
	lastID  int
	records int64 // in both topics

	// The names of fields and enum values, the newest last.
	regionNames, amountNames, methodNames []string
	methods                               [][]string
	amountType, paidType                  string
	hasChannel, hasFee                    bool
}

func openShop(c *sim.Cluster, retention time.Duration) *shop {
	s := &shop{
		cluster: c, rand: rand.New(rand.NewPCG(c.Rand.Uint64(), 0)),
		regionNames: []string{"region"}, amountNames: []string{"amount"}, methodNames: []string{"method"},
		methods: [][]string{{"CASH"}, {"CARD"}}, amountType: "int", paidType: "int32",
	}
	for _, topic := range []string{"orders", "payments"} {
		c.CreateTopic(topic, shopPartitions)
		limit := fmt.Sprintf(`{"topic":%q,"ttl_ms":%d}`, topic, retention.Milliseconds())
		c.Admin.Retry("POST", "/broker/retention", limit)
	}
	s.register()
	return s
}

func newest(names []string) string { return names[len(names)-1] }

// avroField returns a field whose only alias is its previous name.
func avroField(names []string, kind string) string {
	aliases := names[max(0, len(names)-2) : len(names)-1]
	return fmt.Sprintf(`{"name":%q,"type":%q,"aliases":%q}`, newest(names), kind, aliases)
}

// register registers both schemas. One that has not changed gets no new version.
func (s *shop) register() {
	fields := []string{
		`{"name":"id","type":"long"}`, `{"name":"at","type":"long"}`,
		avroField(s.regionNames, "string"), avroField(s.amountNames, s.amountType),
	}
	if s.hasChannel {
		fields = append(fields, `{"name":"channel","type":["null","string"],"default":null}`)
	}
	s.cluster.Admin.Retry("POST", "/subjects/orders-value/versions?file=order.avsc",
		`{"type":"record","name":"Order","fields":[`+strings.Join(fields, ",")+`]}`)

	var values, fee string
	for number, names := range s.methods {
		values += fmt.Sprintf("%s = %d; ", newest(names), number)
	}
	if s.hasFee {
		fee = "int32 fee = 5;"
	}
	s.cluster.Admin.Retry("POST", "/subjects/payments-value/versions?file=payment.proto", fmt.Sprintf(
		`syntax = "proto3"; message Payment { enum Method { %s}
			int64 id = 1; int64 at = 2; Method %s = 3; %s paid = 4; %s }`,
		values, newest(s.methodNames), s.paidType, fee))
	time.Sleep(time.Second) // until each node encodes with these versions
}

// number returns a value that needs the whole of its type. Sums of such values are exact in a float64.
func (s *shop) number(kind string) float64 {
	n := float64(1 + s.rand.IntN(1000))
	switch kind {
	case "long", "int64":
		return n + 1<<32
	case "double":
		return n + 0.25
	}
	return n
}

// order queues an order that was placed lag ago, and its payment if that is made at once.
func (s *shop) order(who payer, lag time.Duration) purchase {
	s.lastID++
	p := purchase{
		id: s.lastID, region: []string{"north", "south", "west"}[s.rand.IntN(3)], payer: who, lag: lag,
		amount: s.number(s.amountType), paid: s.number(s.paidType), method: s.rand.IntN(len(s.methods)),
	}
	record := row{"id": p.id, "at": s.now().Add(-lag).UnixMilli()}
	record[newest(s.regionNames)], record[newest(s.amountNames)] = p.region, p.amount
	if s.hasChannel {
		p.channel = []string{"web", "store"}[s.rand.IntN(2)]
		record["channel"] = p.channel
	}
	if s.hasFee {
		p.fee = s.number("int32")
	}
	s.queue("orders", p.id, record)
	if who == paysAtOnce {
		s.pay(p)
	}
	return p
}

// pay queues the payment of an order.
func (s *shop) pay(p purchase) {
	record := row{"id": p.id, "at": s.now().UnixMilli(), "paid": p.paid, "fee": p.fee}
	record[newest(s.methodNames)] = newest(s.methods[p.method])
	s.queue("payments", p.id, record)
}

func (s *shop) queue(topic string, id int, record row) {
	s.records++
	lines := []byte(record.String() + "\n")
	s.Add(simquery.Batch{Topic: topic, Partition: id % shopPartitions, Subject: topic + "-value", Lines: lines})
}

func (s *shop) now() time.Time { return s.cluster.Nodes()[0].Clock.Now() }
