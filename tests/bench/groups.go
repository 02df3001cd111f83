//go:build linux

package main

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"time"

	"leat/client"
)

// group is a set of related rows that are measured together and selected by name.
type group struct {
	name    string
	measure func() error
}

func (b *bench) groups() []group {
	e := &engineBench{settings: b.settings, report: b.report, leat: b.leat}
	c := &clusterBench{b.settings, b.report, b.systems, b.noop}
	groups := []group{
		{"job-node", e.jobOnOneNode},
		{"job-cluster", c.jobOnThreeNodes},
		{"costs-join", e.onNewNode((*engineBench).joinCosts)},
		{"costs-encoding", e.onNewNode((*engineBench).encodingCosts)},
		{"costs-enforced", e.onNewNode((*engineBench).enforcedCosts)},
		{"costs-spans", e.onNewNode((*engineBench).spanCosts)},
		{"costs-followers", e.onNewNode((*engineBench).followerCosts)},
		{"live", e.liveTraffic},
		{"wide", e.wideRecords},
		{"produce-400", func() error { return b.produce(400) }},
		{"produce-64", func() error { return b.produce(64) }},
		{"produce-1", b.produceAlone},
		{"ndjson", b.ndjson},
		{"appends-written", b.writtenByAppends},
		{"backup", b.backup},
		{"work-queue", b.workQueue},
		{"bus-writes", b.busWrites},
		{"bus-node", b.queuesOnOneNode},
		{"bus-cluster", c.queuesOnThreeNodes},
		{"bus-webhook", b.loneRow},
		{"consume", b.consume},
		{"kv", b.documents},
		{"engine", e.engine},
		{"cores", e.cores},
		{"windows-flink", e.flink},
		{"latency", e.toResult},
		{"latency-pairs", e.toPair},
		{"formats", e.formats},
		{"arrays", e.arrays},
		{"join", e.join},
		{"join-formats", e.formatsJoin},
		{"tables", e.tables},
		{"stages", e.stages},
		{"pattern-rate", e.patternRate},
		{"pattern-growth", e.patternGrowth},
		{"rows-memory", e.tablesMemory},
		{"fanout", e.manyQueries},
		{"sink", e.toTopic},
		{"parquet", e.parquet},
		{"groups", e.manyGroups},
		{"topics", e.manyTopics},
		{"views", e.manyViews},
		{"views-quiet", e.quietViews},
		{"history", e.longHistory},
		{"returning", c.returning},
		{"keys-restart", e.restartWithKeys},
		{"cluster", c.cluster},
		{"distance-2", func() error { return c.distance(2 * time.Millisecond) }},
		{"distance-30", func() error { return c.distance(30 * time.Millisecond) }},
		{"gaps", c.gaps},
		{"growth", c.growth},
		{"moves", c.moves},
		{"nexmark-flink", e.nexmark},
		{"nexmark-backlog", e.nexmarkBacklog},
		{"sql-nexmark", e.nexmarkInSQL},
		{"sql-tpch", e.tpchInSQL},
		{"sql-select", e.selects},
		{"kafka-consumers", b.withKafka((*kafkaBench).consumers)},
		{"kafka-producers", b.withKafka((*kafkaBench).producers)},
		{"kafka-transactions", b.withKafka((*kafkaBench).transactions)},
		{"kafka-through-backlog", e.besideKafka((*throughBench).backlog)},
		{"kafka-through-join", e.besideKafka((*throughBench).joinRate)},
		{"kafka-through-latency", e.besideKafka((*throughBench).latencies)},
		{"kafka-through-size", e.besideKafka((*throughBench).sizes)},
		{"postgres-changes", b.withPostgres((*sourceBench).changes)},
		{"postgres-copy", b.withPostgres((*sourceBench).firstCopy)},
		{"postgres-view", b.withPostgres((*sourceBench).toView)},
		{"postgres-view-tables", b.withPostgres((*sourceBench).toViewWithManyTables)},
		{"postgres-sql-port", b.sqlPort},
		{"postgres-memory", b.withPostgres((*sourceBench).largeTransaction)},
		{"tier-query", e.withBucket((*tierBench).rebuild)},
		{"tier-memory", e.withBucket((*tierBench).manyPartitions)},
		{"tier-producers", e.withBucket((*tierBench).producers)},
		{"tier-replica", c.tieredReplica},
		{"release-nodes", b.besideRelease},
		{"release-nexmark", b.nexmarkBesideRelease},
		{"release-tpch", b.tpchBesideRelease},
		{"release-moments", b.momentsBesideRelease},
		{"release-log", b.logBesideRelease},
		{"release-kafka", b.kafkaBesideRelease},
		{"release-postgres", b.postgresBesideRelease},
		{"release-queries", b.queriesBesideRelease},
		{"release-source", e.releaseBenchmarks},
		{"state-disk", e.onDisk},
		{"state-spill", e.spilling},
		{"state-written-now", e.writtenByTimeFilter},
		{"state-written-postgres", b.withPostgres((*sourceBench).writtenByTransaction, b.wideMemory()...)},
		{"state-edit", e.editWithState},
		{"replace-groups", e.replaceGroups},
		{"replace-often", e.replaceOften},
		{"state-start", e.startWithState},
		{"state-failover", c.failoverWithState},
	}
	if b.long {
		groups = append(groups, group{"restart", b.restart}, group{"behind", c.behind})
	}
	if b.level > 0 {
		groups = append(groups, group{"level", e.levelsOff})
	}
	return groups
}

const (
	recordBytes  = 64
	partitions   = 8
	batch        = 1000
	batchClients = 16
	keyClients   = 64
	benchTopic   = "bench"
)

func record() []byte { return bytes.Repeat([]byte("x"), recordBytes) }

func batchBody() []byte { return bytes.Repeat(append(record(), '\n'), batch) }

// against returns a contestant that sends the given requests to a server in turn, over and over.
func (o *options) against(name string, s *server, connections int, p protocol, requests ...[]byte) contestant {
	return o.contest(name, load{addresses: []string{s.address}, connections: connections, requests: requests, protocol: p})
}

// contest returns a contestant that runs a load.
func (o *options) contest(name string, l load) contestant {
	l.warm, l.run = warmUp, max(l.run, o.run)
	return contestant{name, l.do}
}

// durable expects answers to produce calls that confirm that the record is synced.
func durable() httpAnswers { return httpAnswers{contains: []byte(`"durable":true`)} }

func (o *options) noopAt(noop *server, connections int) contestant {
	return o.against("the handler that does nothing", noop, connections, durable(), post("/x", record()))
}

func (o *systems) redisAt(connections int) contestant {
	return o.against("redis", o.redis, connections, redisAnswers{},
		redisCommand("XADD", "s", "*", "d", string(record())))
}

func (o *options) syncing(dir string, size int) contestant {
	return contestant{"the sync loop", func() (outcome, error) { return syncLoop(dir, size, o.run) }}
}

// topic creates a topic and returns the path for producing to it.
func (b *bench) topic(name string, partitions int) (string, error) {
	if _, err := b.leat.client.CreateTopic(b.ctx, name, &partitions); err != nil {
		return "", fmt.Errorf("make topic %s: %w", name, err)
	}
	return "/broker/topics/" + name + "/produce", nil
}

// rival is another system that syncs before it answers.
type rival struct {
	name string
	side contestant
}

// rivals returns the available other systems, each with the given number of connections.
func (o *systems) rivals(connections int) (all []rival, err error) {
	if o.redis != nil {
		all = append(all, rival{"Redis", o.redisAt(connections)})
	}
	nats, err := o.natsAlone()
	if nats != nil {
		all = append(all, rival{"NATS", o.natsAt(nats, connections, 4*o.run)})
	}
	return all, err
}

// natsAlone starts a single NATS server with a stream of one replica. It returns nil if NATS is not available.
func (o *systems) natsAlone() ([]*server, error) {
	if o.nats != nil {
		return o.nats, nil
	}
	if o.peers == "" {
		o.peers = o.buildPeers()
	}
	if o.peers == "" {
		return nil, nil
	}
	dir := filepath.Join(o.data, "nats-alone")
	err := os.Mkdir(dir, 0o755)
	if err == nil {
		o.nats, err = startNats(o.ctx, o.peers, dir, 1, nil)
	}
	if err != nil {
		return nil, fmt.Errorf("start nats: %w", err)
	}
	return o.nats, nil
}

// beside measures the given contestants in turn with the rivals. It returns the results of the contestants, and a text
// that compares the last of them with the rivals.
func (b *bench) beside(rivals []rival, sides ...contestant) (all []series, against string, err error) {
	own := len(sides)
	for _, r := range rivals {
		sides = append(sides, r.side)
	}
	if all, err = alternate(b.rounds, sides...); err != nil {
		return nil, "", err
	}
	for i, r := range rivals {
		against += fmt.Sprintf(", %.2f of %s", all[own-1].ratio(all[own+i]), r.name)
	}
	return all[:own], against, nil
}

// producers returns clients that send one record per call to benchTopic, which it creates.
func (b *bench) producers(connections int) (contestant, error) {
	path, err := b.topic(benchTopic, partitions)
	return b.against("leat", b.leat, connections, durable(), post(path, record())), err
}

// batchProducers is like producers, with a batch of records per call.
func (b *bench) batchProducers() (contestant, error) {
	path, err := b.topic(benchTopic, partitions)
	return b.against("leat", b.leat, batchClients, durable(), post(path+"-ndjson", batchBody())), err
}

// produce measures many clients that send one record per call.
func (b *bench) produce(connections int) error {
	leat, err := b.producers(connections)
	if err != nil {
		return err
	}
	rivals, err := b.systems.rivals(connections)
	if err != nil {
		return err
	}
	all, against, err := b.beside(rivals, b.noopAt(b.noop, connections), leat)
	if err != nil {
		return err
	}
	b.report.add(rowOf(fmt.Sprintf("produce, %d connections", connections), "req/s", 1, all[1],
		fmt.Sprintf("%.2f of the no-op handler%s", all[1].ratio(all[0]), against)))
	return nil
}

// produceAlone measures one client that waits for every answer.
func (b *bench) produceAlone() error {
	leat, err := b.producers(1)
	if err != nil {
		return err
	}
	rivals, err := b.systems.rivals(1)
	if err != nil {
		return err
	}
	all, against, err := b.beside(rivals, b.noopAt(b.noop, 1), b.syncing(b.data, recordBytes), leat)
	if err != nil {
		return err
	}
	b.report.add(
		rowOf("produce, 1 connection", "req/s", 1, all[2],
			fmt.Sprintf("P50 %.2f of a sync and a no-op call%s", all[2].slower(all[0], all[1]), against)),
		rowOf("append 64 B and sync, without Leat", "syncs/s", 1, all[1], ""))
	return nil
}

// ndjson measures requests with many records, compared with writing and syncing the same bytes.
func (b *bench) ndjson() error {
	leat, err := b.batchProducers()
	if err != nil {
		return err
	}
	all, err := alternate(b.rounds, b.syncing(b.data, len(batchBody())), leat)
	if err != nil {
		return err
	}
	b.report.add(rowOf(fmt.Sprintf("produce %d records a call, %d connections", batch, batchClients), "records/s", batch,
		all[1], fmt.Sprintf("%.2f of writing and syncing the same bytes", all[1].ratio(all[0]))))
	return nil
}

// fill creates a topic with one partition, writes so many records to it, and returns its name.
func (b *bench) fill(records int) (string, error) {
	const name = "filled"
	if _, err := b.topic(name, 1); err != nil {
		return "", err
	}
	body := batchBody()
	for range records / batch {
		if _, err := b.leat.client.ProduceLines(b.ctx, name, body, client.ProduceOptions{}); err != nil {
			return "", err
		}
	}
	return name, nil
}

// toRead is the number of records that the read benchmarks consume, from the page cache.
const toRead = 300_000

// consumer fills a topic, and returns a client that reads it in batches, over and over.
func (b *bench) consumer() (contestant, error) {
	topic, err := b.fill(toRead)
	var requests [][]byte
	for offset := 0; offset < toRead; offset += batch {
		path := fmt.Sprintf("/broker/consume/%s/g/0?encoding=b64&limit=%d&offset=%d", topic, batch, offset)
		requests = append(requests, get(path))
	}
	whole := httpAnswers{contains: []byte(fmt.Sprintf(`],"count":%d,`, batch))}
	return b.against("leat", b.leat, 1, whole, requests...), err
}

func (b *bench) consume() error {
	leat, err := b.consumer()
	if err != nil {
		return err
	}
	all, err := alternate(b.rounds, leat)
	if err != nil {
		return err
	}
	b.report.add(rowOf(fmt.Sprintf("consume %d records a call, 1 connection", batch), "records/s", batch, all[0], ""))
	return nil
}

func plural(n int, what string) string {
	if n == 1 {
		return "1 " + what
	}
	return strconv.Itoa(n) + " " + what + "s"
}

// keyWriters returns clients that write a thousand keys in turn.
func (b *bench) keyWriters() (contestant, error) {
	var puts [][]byte
	for i := range 1000 {
		puts = append(puts, post(fmt.Sprintf("/kv/bench/key-%d", i), record()))
	}
	return b.against("leat", b.leat, keyClients, httpAnswers{}, puts...), nil
}

// keyReaders writes a key, and returns clients that read it.
func (b *bench) keyReaders() (contestant, error) {
	_, err := b.leat.client.KV("bench").Put(b.ctx, "key", record(), client.WriteOptions{})
	return b.against("leat", b.leat, keyClients, httpAnswers{}, get("/kv/bench/key")), err
}

// documents measures the key-value calls.
func (b *bench) documents() error {
	writers, err1 := b.keyWriters()
	readers, err2 := b.keyReaders()
	if err := errors.Join(err1, err2); err != nil {
		return err
	}
	all, err := alternate(b.rounds, b.noopAt(b.noop, keyClients), writers, readers)
	if err != nil {
		return err
	}
	b.report.add(
		rowOf("write a key, 64 connections", "req/s", 1, all[1],
			fmt.Sprintf("%.2f of the no-op handler", all[1].ratio(all[0]))),
		rowOf("read a key, linearizable, 64 connections", "req/s", 1, all[2],
			fmt.Sprintf("%.2f of the no-op handler", all[2].ratio(all[0]))))
	return nil
}
