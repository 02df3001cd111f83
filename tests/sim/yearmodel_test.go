package sim_test

import (
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"
)

// row is a record or a result. A field that is null equals one that is missing.
type row map[string]any

func (r row) String() string {
	fields := maps.Clone(r)
	maps.DeleteFunc(fields, func(_ string, value any) bool { return value == nil })
	text, _ := json.Marshal(fields) // it has only numbers and strings
	return string(text)
}

// total is an aggregate of the running groups, with its values since it was added.
type total struct {
	name, fn, field string
	channel         string // if set, only the sales of this channel count
	values          map[salesGroup]float64
}

type salesGroup struct{ region, method string }

func (t *total) add(g salesGroup, sale row) {
	value, ok := sale[t.field].(float64)
	switch {
	case t.channel != "" && sale["channel"] != t.channel:
	case t.fn == "count":
		t.values[g]++
	case ok && t.fn == "sum":
		t.values[g] += value
	case ok && t.fn == "max":
		t.values[g] = max(t.values[g], value)
	}
}

// books has the settings of three queries, and computes what they have to write:
//
//   - "sales" joins orders with their payments, and writes them to the topic "sold" in Avro.
//   - "totals" reads "sales", and writes running totals by region and method to a topic with keys.
//   - "unpaid" writes an alert for each order that is not paid in time.
//
// The first two are only edited, so they keep the first names of fields and enum values.
type books struct {
	shop *shop

	delay                  time.Duration // max_delay of "sales"
	readsChannel, readsFee bool
	totals                 []*total
	regionKey, totalsTopic string
	patience               time.Duration // the reach of the join of "unpaid"
	alertRegion            string        // the name of the field when "unpaid" was last replaced
	alertTopic             string

	open   []entry // those whose rows have not been written
	late   int     // the orders that were late for "sales"
	groups map[salesGroup]bool
	topics map[string][]row // of the sinks without a key
}

func (b *books) addTotal(t total) {
	t.values = map[salesGroup]float64{}
	b.totals = append(b.totals, &t)
}

func (b *books) removeTotal(name string) {
	b.totals = slices.DeleteFunc(b.totals, func(t *total) bool { return t.name == name })
}

func liveSources(delay time.Duration) string {
	return fmt.Sprintf(`"on":[["id","id"]],"left":{"topic":"orders","event_time":"at","max_delay":%d},
		"right":{"topic":"payments","event_time":"at","max_delay":%[1]d}`, delay.Milliseconds())
}

// specs returns the present spec of each query.
func (b *books) specs() map[string]string {
	fields := `"order":"left.id","region":"left.region","amount":"left.amount",
		"method":"right.method","paid":"right.paid"`
	if b.readsChannel {
		fields += `,"channel":"left.channel"`
	}
	if b.readsFee {
		fields += `,"fee":"right.fee"`
	}
	var aggregates []string
	for _, t := range b.totals {
		a := row{"as": t.name, "fn": t.fn}
		if t.field != "" {
			a["field"] = t.field
		}
		if t.channel != "" {
			a["filter"] = fmt.Sprintf("channel == %q", t.channel)
		}
		aggregates = append(aggregates, a.String())
	}
	return map[string]string{
		"sales": fmt.Sprintf(`{"name":"sales","join":{%s,"window":{"after":"2d"}},"select":{%s},
			"sink":{"topic":"sold","format":"avro"},"results":{"ttl":"7d"}}`, liveSources(b.delay), fields),
		"totals": fmt.Sprintf(`{"name":"totals","source":{"query":"sales"},"group_by":[{%q:"region"},"method"],
			"aggregate":[%s],"emit":"changes","max_state_bytes":"1MiB","results":{"ttl":"7d"},
			"sink":{"topic":%q,"key":"%[1]s + '/' + method"}}`,
			b.regionKey, strings.Join(aggregates, ","), b.totalsTopic),
		"unpaid": fmt.Sprintf(`{"name":"unpaid","join":{"type":"anti",%s,"window":{"after":%d}},
			"select":{"order":"id","region":%q},"sink":{"topic":%q},"results":{"ttl":"7d"}}`,
			liveSources(2*stragglerLag), b.patience.Milliseconds(), b.alertRegion, b.alertTopic),
	}
}

// entry is a purchase as "sales" has read it. A waiting row lacks the fields that an edit adds.
type entry struct {
	purchase
	isLate, withChannel, withFee bool
}

// enter notes a purchase that the queries read with their present specs.
func (b *books) enter(p purchase) {
	b.open = append(b.open, entry{p, p.lag > b.delay, b.readsChannel, b.readsFee})
}

// settle computes the rows of the open purchases.
func (b *books) settle() {
	for _, e := range b.open {
		if e.payer == paysNever || e.payer == paysSlowly && e.lag+slowPayment > b.patience {
			b.topics[b.alertTopic] = append(b.topics[b.alertTopic], row{"order": e.id, "region": e.region})
		}
		if e.isLate {
			b.late++
		} else if e.payer != paysNever {
			b.sell(e)
		}
	}
	b.open = nil
}

func (b *books) sell(e entry) {
	g := salesGroup{e.region, b.shop.methods[e.method][0]}
	sale := row{"order": e.id, "region": g.region, "method": g.method, "amount": e.amount, "paid": e.paid}
	if e.withChannel {
		sale["channel"] = e.channel
	}
	if e.withFee || e.payer == paysSlowly && b.readsFee {
		sale["fee"] = e.fee
	}
	b.topics["sold"] = append(b.topics["sold"], sale)
	b.groups[g] = true
	for _, t := range b.totals {
		t.add(g, sale)
	}
}

// view returns the rows of "totals".
func (b *books) view() (rows []row) {
	for g := range b.groups {
		r := row{b.regionKey: g.region, "method": g.method}
		for _, t := range b.totals {
			if value, ok := t.values[g]; ok || t.fn == "count" {
				r[t.name] = value
			}
		}
		rows = append(rows, r)
	}
	return rows
}
