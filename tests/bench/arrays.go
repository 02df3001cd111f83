//go:build linux

package main

import (
	"errors"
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
		if err := e.fillBaskets(topic, f.schema); err != nil {
			return err
		}
		sum := func(name, unnest, value string) contestant {
			return contestant{name, func() (outcome, error) {
				return e.basketsPerCoreSecond(`"source":{"topic":"` + topic + `","until":"end"},` + unnest +
					`"window":{"tumbling":"1h"},"aggregate":{"total":"sum(` + value + `)"}`)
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

func (e *engineBench) basketsPerCoreSecond(spec string) (outcome, error) {
	before, err1 := e.leat.cpu()
	_, err2 := e.runQuery(e.leat, spec, "")
	after, err3 := e.leat.cpu()
	return outcome{perSecond: float64(e.scaled(basketsToScan)) / (after - before).Seconds()}, errors.Join(err1, err2, err3)
}

// fillBaskets creates a topic whose records have 1 to maxItems items. Without a schema, they are JSON.
func (e *engineBench) fillBaskets(topic string, schema client.Definition) error {
	const perRequest = 1000
	node, random := e.leat.client, newEvents().random
	var options client.ProduceOptions
	_, err := node.CreateTopic(e.ctx, topic, new(1))
	if err == nil && schema.Text != "" {
		options.Subject = topic + "-value"
		_, err = node.Schemas().Register(e.ctx, options.Subject, schema)
	}
	for left := e.scaled(basketsToScan); err == nil && left > 0; left -= perRequest {
		var lines []byte
		for range min(left, perRequest) {
			items := make([]string, 1+random.IntN(maxItems))
			for i := range items {
				items[i] = fmt.Sprintf(`{"name":"garden lamp %d","image":"https://shop.example.com/%x.jpg","price":%g,`+
					`"tags":["garden","steel"]}`, random.IntN(1000), random.Uint64(), float64(random.IntN(20_000))/100)
			}
			lines = fmt.Appendf(lines, `{"items":[%s]}`+"\n", strings.Join(items, ","))
		}
		_, err = node.ProduceLines(e.ctx, topic, lines, options)
	}
	return err
}
