//go:build linux

package main

import (
	"fmt"
	"strings"

	"leat/client"
)

const (
	basketsToScan = 200_000
	maxItems      = 10

	basketAvro = `{"type":"record","name":"Basket","fields":[{"name":"items","type":{"type":"array","items":
		{"type":"record","name":"Item","fields":[{"name":"name","type":"string"},{"name":"image","type":"string"},
		{"name":"price","type":"double"},{"name":"tags","type":{"type":"array","items":"string"}}]}}}]}`
	basketProto = `syntax = "proto3"; message Basket { repeated Item items = 1; }
		message Item { string name = 1; string image = 2; double price = 3; repeated string tags = 4; }`
)

// arrays measures the processor time of a sum over unnested elements. The peer is the same sum over a path for each
// position in the array.
func (e *engineBench) arrays() error {
	var terms []string
	for i := range maxItems {
		terms = append(terms, fmt.Sprintf("(items[%d].price ?? 0)", i))
	}
	for _, f := range []struct {
		name   string
		schema client.Definition
	}{
		{"Avro", client.Definition{Text: basketAvro}},
		{"Protobuf", client.Definition{Text: basketProto, Type: "PROTOBUF"}},
		{"JSON", client.Definition{}},
	} {
		topic := "baskets-" + f.name
		if err := e.fillEncoded(topic, f.schema, e.scaled(basketsToScan), newBaskets()); err != nil {
			return err
		}
		sum := func(name, unnest, value string) contestant {
			return contestant{name, func() (outcome, error) {
				return e.perCoreSecond(`"source":{"topic":"`+topic+`","until":"end"},`+unnest+
					`"window":{"tumbling":"1h"},"aggregate":{"total":"sum(`+value+`)"}`, e.scaled(basketsToScan))
			}}
		}
		all, err := alternate(e.rounds, sum("unnest", `"unnest":{"path":"items","as":"item"},`, "item.price"),
			sum("paths", "", strings.Join(terms, " + ")))
		if err != nil {
			return err
		}
		e.report.add(row{
			what: "sum over an unnested array, " + f.name, rate: amount(all[0].perSecond()) + " records/s per core",
			against: fmt.Sprintf("%.2f times the processor time with paths", all[1].ratio(all[0])),
		})
		if _, err := e.leat.client.DeleteTopic(e.ctx, topic); err != nil {
			return err
		}
	}
	return nil
}

// newBaskets returns a generator of n lines of JSON, each with 1 to maxItems items.
func newBaskets() func(n int) []byte {
	random := newEvents().random
	return func(n int) (lines []byte) {
		for range n {
			items := make([]string, 1+random.IntN(maxItems))
			for i := range items {
				items[i] = fmt.Sprintf(`{"name":"garden lamp %d","image":"https://shop.example.com/%x.jpg","price":%g,`+
					`"tags":["garden","steel"]}`, random.IntN(1000), random.Uint64(), float64(random.IntN(20_000))/100)
			}
			lines = fmt.Appendf(lines, `{"items":[%s]}`+"\n", strings.Join(items, ","))
		}
		return lines
	}
}
