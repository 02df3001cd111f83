//go:build linux

package main

import (
	"fmt"
	"time"

	"leat/client"
)

// Queries measured on a node, from the partitions of a topic, which are in the page cache, to durable rows with
// exactly-once semantics.

// eventsToRead is how many events a query on a node reads.
const eventsToRead = 2_000_000

const windowQuery = `"source":{"topic":"%s","until":"end","event_time":"ts","max_out_of_orderness":"1s"},
	"filter":"status == 'ok' and amount > 10","group_by":["user"],"window":{"tumbling":"%s"},
	"aggregate":{"n":"count()","total":"sum(amount)"}`

const (
	filterQuery = `"source":{"topic":"%s","until":"end"},"filter":"status == 'ok'"`
	filterSink  = `,"sink":{"topic":"%s"}`
)

// eventsToScan is how many events the loops and DuckDB read.
const eventsToScan = eventsToRead / 2

// engine measures a query on a node, on one core and on all cores, from one partition and from many. It compares the
// query with a hand-written loop and with DuckDB.
func (e *engineBench) engine() error {
	node, err := e.startOnOneCore()
	if err != nil {
		return err
	}
	defer node.kill()
	const one, many = "events", "events-many"
	for _, s := range []*server{node, e.leat} {
		if err := e.fillEvents(s, one, 1, eventsToRead); err != nil {
			return err
		}
		if err := e.fillEvents(s, many, partitions, eventsToRead); err != nil {
			return err
		}
	}
	text := newEvents().append(nil, eventsToScan)
	duck, err := e.startDuckDB("scan.mjs", text)
	defer duck.stop()
	if err != nil {
		return err
	}
	query := func(name string, s *server, topic string) contestant {
		return contestant{name, func() (outcome, error) {
			return e.runQuery(s, fmt.Sprintf(windowQuery, topic, "10s"), "")
		}}
	}
	sides := []contestant{
		{"the loop", func() (outcome, error) { return loop(text, false), nil }},
		{"the loop over whole records", func() (outcome, error) { return loop(text, true), nil }},
		query("a query on one core", node, one), query("a query over many partitions on one core", node, many),
		query("a query on all cores", e.leat, one), query("a query over many partitions on all cores", e.leat, many),
	}
	if duck != nil {
		sides = append(sides, contestant{"DuckDB", duck.scan})
	}
	all, err := alternate(e.rounds, sides...)
	if err != nil {
		return err
	}
	e.report.add(engineRows(all)...)
	return nil
}

// engineRows makes the rows of the report from the series of engine. The last series is that of DuckDB, if it is
// available.
func engineRows(all []series) []row {
	besideDuck := func(series) string { return "" }
	if len(all) > 6 {
		besideDuck = func(s series) string { return fmt.Sprintf("%.2f of DuckDB", s.ratio(all[6])) }
	}
	return []row{
		eventRow("query with a filter, 1000 groups and windows, 1 core", all[2],
			fmt.Sprintf("%.2f of a loop written by hand, %.2f of one that checks whole records", all[2].ratio(all[0]),
				all[2].ratio(all[1]))),
		eventRow(fmt.Sprintf("the same query, %d partitions, 1 core", partitions), all[3],
			fmt.Sprintf("%.2f of 1 partition", all[3].ratio(all[2]))),
		eventRow("the same query, all cores", all[4], besideDuck(all[4])),
		eventRow(fmt.Sprintf("the same query, %d partitions, all cores", partitions), all[5], besideDuck(all[5])),
	}
}

// heldGroups is the number of groups in groupsQuery.
const heldGroups = 1_000_000

const groupsQuery = `"source":{"topic":"events","event_time":"ts"},
	"group_by":["id"],"window":{"tumbling":"30d"},"aggregate":{"n":"count()","total":"sum(amount)"}`

// manyGroups measures the memory that the groups of an open window add to a node.
func (e *engineBench) manyGroups() error {
	used, state, err := e.memory(heldGroups, groupsQuery, "events")
	if err != nil {
		return err
	}
	e.report.add(row{
		what: "memory for " + amount(heldGroups) + " groups", rate: fmt.Sprintf("%d MiB", used>>20),
		against: fmt.Sprintf("%.1f times their state, %d MiB", float64(used)/float64(state), state>>20),
	})
	return nil
}

// memory returns the memory that a query adds to a node when it has read so many events from each topic, and the
// reported size of its state.
func (e *engineBench) memory(events int, spec string, topics ...string) (used, state int64, err error) {
	node, err := startLeat(e.ctx, e.binary, e.data+"/"+topics[0])
	if err != nil {
		return 0, 0, err
	}
	defer node.kill()
	for _, topic := range topics {
		if err := e.fillEvents(node, topic, 1, events); err != nil {
			return 0, 0, err
		}
	}
	before, err := node.residentBytes()
	if err != nil {
		return 0, 0, err
	}
	const name = "measured"
	if _, err := node.client.Queries().Create(e.ctx, []byte(`{"name":"`+name+`",`+spec+"}")); err != nil {
		return 0, 0, err
	}
	read := int64(events * len(topics))
	now, err := e.await(node, name, func(q *client.Query) bool { return q.Rows.In == read })
	if err != nil {
		return 0, 0, err
	}
	after, err := node.residentBytes()
	return after - before, now.StateBytes, err
}

// toTopic measures a filter query until its rows are in the sink topic, compared with the same query without a sink.
func (e *engineBench) toTopic() error {
	for _, partitions := range []int{1, partitions} {
		source, sink := fmt.Sprint("events-", partitions), fmt.Sprint("sink-", partitions)
		if err := e.fillEvents(e.leat, source, partitions, eventsToRead); err != nil {
			return err
		}
		filter := fmt.Sprintf(filterQuery, source)
		all, err := alternate(e.rounds,
			contestant{"a query with a sink", func() (outcome, error) {
				return e.runQuery(e.leat, filter+fmt.Sprintf(filterSink, sink), sink)
			}},
			contestant{"a query without one", func() (outcome, error) { return e.runQuery(e.leat, filter, "") }})
		if err != nil {
			return err
		}
		e.report.add(eventRow(fmt.Sprintf("query that copies 3 of 4 records to a topic, %s",
			plural(partitions, "partition")), all[0], fmt.Sprintf("%.2f of the same query without a sink",
			all[0].ratio(all[1]))))
	}
	return nil
}

// toResult measures the time from a produce call to its row at a client that follows a query, one record at a time,
// beside the two syncs that this needs: that of the record and that of the row.
func (e *engineBench) toResult() error {
	all, err := alternate(e.rounds, e.syncing(e.data, recordBytes), contestant{"a query", e.followRows})
	if err != nil {
		return err
	}
	e.report.add(rowOf("from produce to the result row, one record at a time", "rows/s", 1, all[1],
		fmt.Sprintf("P50 is 2 syncs and %s", latency(all[1].quantile(0.5)-2*all[0].quantile(0.5)))))
	return nil
}

// followRows produces records for a new query, each when the row of the one before has come.
func (e *engineBench) followRows() (outcome, error) { return e.follow(`"filter":"n > 0"`, 1) }

// follow is like followRows for a query with the given members, which has to write one row for each record.
func (e *engineBench) follow(members string, partitions int) (out outcome, err error) {
	const name = "followed"
	node, queries := e.leat.client, e.leat.client.Queries()
	if _, err := node.CreateTopic(e.ctx, name, &partitions); err != nil {
		return out, err
	}
	spec := `{"name":"` + name + `","source":{"topic":"` + name + `"},` + members + `}`
	if _, err := queries.Create(e.ctx, []byte(spec)); err != nil {
		return out, err
	}
	rows, err := queries.Follow(e.ctx, name, 0, 0)
	if err != nil {
		return out, err
	}
	defer rows.Close()
	for from := time.Now().Add(warmUp); time.Since(from) < e.run; {
		began := time.Now()
		if _, err = node.Produce(e.ctx, name, []byte(`{"n":1}`), client.ProduceOptions{}); err == nil {
			_, err = rows.Next()
		}
		if err != nil {
			return out, err
		}
		if began.After(from) {
			out.latency = append(out.latency, time.Since(began))
		}
	}
	out.perSecond = float64(len(out.latency)) / e.run.Seconds()
	if _, err = queries.Delete(e.ctx, name); err == nil {
		_, err = node.DeleteTopic(e.ctx, name)
	}
	return out, err
}

func eventRow(what string, s series, against string) row {
	return row{what: what, rate: amount(s.perSecond()) + " events/s", against: against}
}

func loop(text []byte, whole bool) outcome {
	began := time.Now()
	newSums(whole).lines(text)
	return outcome{perSecond: eventsToScan / time.Since(began).Seconds()}
}

// fillEvents creates a topic and spreads events over its partitions.
func (e *engineBench) fillEvents(s *server, topic string, partitions, number int) error {
	return e.fill(s, topic, partitions, number, newEvents())
}

func (e *engineBench) fill(s *server, topic string, partitions, number int, generated *events) error {
	if _, err := s.client.CreateTopic(e.ctx, topic, &partitions); err != nil {
		return err
	}
	const lines = 1000
	var body []byte
	for n := 0; n < number; n += lines {
		body = generated.append(body[:0], min(lines, number-n))
		to := client.ProduceOptions{Partition: new(n / lines % partitions)}
		if _, err := s.client.ProduceLines(e.ctx, topic, body, to); err != nil {
			return err
		}
	}
	return nil
}

// fillEncoded creates a topic of one partition with count records, which generate returns as lines of JSON. The node
// encodes them with the schema, unless that is empty.
func (e *engineBench) fillEncoded(topic string, schema client.Definition, count int, generate func(int) []byte) error {
	const perRequest = 1000
	node := e.leat.client
	var options client.ProduceOptions
	_, err := node.CreateTopic(e.ctx, topic, new(1))
	if err == nil && schema.Text != "" {
		options.Subject = topic + "-value"
		_, err = node.Schemas().Register(e.ctx, options.Subject, schema)
	}
	for left := count; err == nil && left > 0; left -= perRequest {
		_, err = node.ProduceLines(e.ctx, topic, generate(min(left, perRequest)), options)
	}
	return err
}

// done reports whether a query has completed and, if it has a sink, written all its rows to it.
func done(q *client.Query, sink string) bool {
	return q.State == "completed" && (sink == "" || len(q.Sinks) == 1 && q.Sinks[0].Written == q.Rows.Out)
}

// await polls a query until there returns true for it. It gives up if the query fails or stands still.
func (e *engineBench) await(s *server, name string, there func(*client.Query) bool) (now client.Query, err error) {
	const patience = 5 * time.Minute
	for began, moved := time.Now(), time.Now(); ; time.Sleep(10 * time.Millisecond) {
		before := now.Rows
		now, err = s.client.Queries().Get(e.ctx, name)
		if err != nil || there(&now) {
			return now, err
		}
		if now.Rows != before {
			moved = time.Now()
		}
		if now.State == "failed" || time.Since(moved) > patience {
			return now, fmt.Errorf("a query is %s after %v: %s", now.State, time.Since(began), clip(now.JSON()))
		}
	}
}

// runQuery runs a bounded query until it is done. Then it deletes the query and its sink topic, "" for none.
func (e *engineBench) runQuery(s *server, spec, sink string) (out outcome, err error) {
	began := time.Now()
	const name = "measured"
	queries := s.client.Queries()
	if _, err := queries.Create(e.ctx, []byte(`{"name":"`+name+`",`+spec+"}")); err != nil {
		return out, err
	}
	now, err := e.await(s, name, func(q *client.Query) bool { return done(q, sink) })
	if err != nil {
		return out, err
	}
	out.perSecond = float64(now.Rows.In) / time.Since(began).Seconds()
	if _, err = queries.Delete(e.ctx, name); err == nil && sink != "" {
		_, err = s.client.DeleteTopic(e.ctx, sink)
	}
	return out, err
}
