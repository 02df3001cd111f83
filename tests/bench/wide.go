//go:build linux

package main

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"

	"github.com/twmb/franz-go/pkg/kgo"

	"leat/client"
	"leat/codecs/avrocodec/container"
)

const (
	wideOrdersToScan = 100_000

	// totalsByUser needs the size of the window.
	totalsByUser = `"group_by":["user"],"window":{"tumbling":%q},"aggregate":{"n":"count()","total":"sum(amount)"}`
)

// wideFormat is a format of the wide orders.
type wideFormat struct {
	name    string
	schema  client.Definition // empty for JSON
	readers []string          // the ways in which ClickHouse can read it; the first is also the extension of the file
}

// wideBench measures the processor time of queries that read few fields of nested records.
type wideBench struct {
	*engineBench
	broker     string  // the node's address for Kafka clients
	dir        string  // of ClickHouse's files
	clickHouse *driver // nil if it is missing
}

func (e *engineBench) wideRecords() error {
	b := &wideBench{engineBench: new(*e), dir: filepath.Join(e.data, "wide")}
	defer os.RemoveAll(b.dir)
	source, err := e.testdata("wide")
	if err != nil {
		return err
	}
	avro, err1 := os.ReadFile(filepath.Join(source, "order.avsc"))
	proto, err2 := os.ReadFile(filepath.Join(source, "order.proto"))
	if err := errors.Join(err1, err2, os.CopyFS(b.dir, os.DirFS(source))); err != nil {
		return err
	}
	if !e.alone {
		if b.clickHouse, err = e.startPython("clickhouse", b.dir, strconv.Itoa(e.scaled(wideOrdersToScan))); err != nil {
			return err
		}
	}
	if b.clickHouse != nil {
		defer b.clickHouse.stop()
	}
	if err := onCore(0, b.startNode); err != nil {
		return err
	}
	defer b.leat.kill()
	for _, f := range []wideFormat{
		{"JSON", client.Definition{}, []string{"json", "simdjson"}},
		{"Avro", client.Definition{Text: string(avro)}, []string{"avro"}},
		{"Protobuf", client.Definition{Text: string(proto), Type: "PROTOBUF"}, []string{"protobuf"}},
	} {
		if err := b.fillEncoded(f.name, f.schema, b.scaled(wideOrdersToScan), newWideOrders().lines); err != nil {
			return err
		}
		if err := errors.Join(b.window(f), b.rareMatches(f)); err != nil {
			return err
		}
	}
	return nil
}

func (b *wideBench) startNode() (err error) {
	var port int
	b.leat, port, err = b.startWithKafkaPort("wide/node")
	b.broker = "127.0.0.1:" + strconv.Itoa(port)
	return err
}

// query returns a contestant that runs a spec over the orders in a format.
func (b *wideBench) query(f wideFormat, spec string) contestant {
	spec = fmt.Sprintf(`"source":{"topic":%q,"until":"end","event_time":"ts"},%s`, f.name, spec)
	return contestant{"a query over " + f.name, func() (outcome, error) {
		return b.perCoreSecond(spec, b.scaled(wideOrdersToScan))
	}}
}

// window compares a window with the quickest of ClickHouse's readers.
func (b *wideBench) window(f wideFormat) error {
	sides := []contestant{b.query(f, fmt.Sprintf(totalsByUser, "1m"))}
	if b.clickHouse != nil {
		if err := b.export(f); err != nil {
			return err
		}
		for _, reader := range f.readers {
			sides = append(sides, b.clickHouse.job(reader, float64(b.scaled(wideOrdersToScan))))
		}
	}
	if _, err := alternate(1, sides...); err != nil { // warm-up
		return err
	}
	all, err := alternate(b.rounds, sides...)
	if err != nil {
		return err
	}
	result := row{what: "wide records: window, " + f.name, rate: timePerRecord(all[0]), against: "ClickHouse was not run"}
	for i, s := range all[1:] {
		b.report.add(row{what: "ClickHouse's window, " + f.readers[i], rate: timePerRecord(s), detail: true})
	}
	if b.clickHouse != nil {
		best := slices.MaxFunc(all[1:], func(x, y series) int { return cmp.Compare(x.perSecond(), y.perSecond()) })
		result.against = fmt.Sprintf("%.2f times ClickHouse, which takes %s", best.ratio(all[0]), timePerRecord(best))
	}
	b.report.add(result)
	return nil
}

// rareMatches compares a filter that keeps 1 % of the whole records with one that keeps two fields of them.
func (b *wideBench) rareMatches(f wideFormat) error {
	const filter = `"filter":"amount > 99"`
	all, err := alternate(b.rounds, b.query(f, filter), b.query(f, filter+`,"select":{"id":"id","amount":"amount"}`))
	if err != nil {
		return err
	}
	b.report.add(row{what: "wide records: rare matches, " + f.name, rate: timePerRecord(all[0]),
		against: fmt.Sprintf("%.2f times two fields", all[1].ratio(all[0]))})
	return nil
}

// export writes the stored records to a file for ClickHouse, so that both systems decode the same bytes.
func (b *wideBench) export(f wideFormat) error {
	consumer, err := kgo.NewClient(kgo.SeedBrokers(b.broker), kgo.ConsumeTopics(f.name))
	if err != nil {
		return err
	}
	defer consumer.Close()
	var values [][]byte
	for len(values) < b.scaled(wideOrdersToScan) {
		fetches := consumer.PollFetches(b.ctx)
		if err := fetches.Err(); err != nil {
			return err
		}
		for r := range fetches.RecordsAll() {
			values = append(values, r.Value)
		}
	}
	file, err := f.file(values)
	if err != nil {
		return err
	}
	return os.WriteFile(filepath.Join(b.dir, "orders."+f.readers[0]), file, 0o600)
}

// file converts the values of records to NDJSON, length-delimited messages, or an uncompressed Avro container.
func (f wideFormat) file(values [][]byte) (file []byte, err error) {
	const avroFrame, protobufFrame = 5, 6 // bytes of Confluent's framing
	switch f.name {
	case "JSON":
		return bytes.Join(values, []byte("\n")), nil
	case "Protobuf":
		for _, v := range values {
			message := v[protobufFrame:]
			file = append(binary.AppendUvarint(file, uint64(len(message))), message...)
		}
		return file, nil
	}
	var out bytes.Buffer
	writer, err := container.NewWriter(&out, f.schema.Text, container.Null, [16]byte{})
	if err != nil {
		return nil, err
	}
	for _, v := range values {
		if err := writer.Append(v[avroFrame:]); err != nil {
			return nil, err
		}
	}
	err = writer.Close()
	return out.Bytes(), err
}
