//go:build linux

package main

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strconv"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"leat/client"
	"leat/tests/kafkatest"
)

const (
	skewedBytes      = 2_000_000_000
	skewedPartitions = 64
	mirrorVersion    = "4.1.2"

	// skewedQuery gets late rows if it takes a partition for idle that has yet to be copied.
	skewedQuery = `{"name":"backlog","source":{"topic":"prod.events","event_time":"ts","idle_timeout":"5s",
		"max_out_of_orderness":"0s"},
		"filter":"status == 'ok' and amount > 10","group_by":["user"],"window":{"tumbling":"10s"},
		"aggregate":{"n":"count()","total":"sum(amount)"}}`

	// mirrorSettings copy events to prod.events. The arguments are both addresses and the number of tasks.
	mirrorSettings = `clusters=prod,leat
prod.bootstrap.servers=%s
leat.bootstrap.servers=%s
tasks.max=%d
prod->leat.enabled=true
prod->leat.topics=events
prod.consumer.isolation.level=read_committed
prod.consumer.max.poll.records=10000
prod.consumer.receive.buffer.bytes=-1
leat.producer.batch.size=262144
leat.producer.linger.ms=20
leat.producer.send.buffer.bytes=-1
emit.heartbeats.enabled=false
emit.checkpoints.enabled=false
emit.offset-syncs.enabled=false
sync.topic.acls.enabled=false
plugin.discovery=service_load
`
)

// skewedBacklog is a topic of Kafka with events for skewedQuery.
type skewedBacklog struct {
	*throughBench
	events, rows int64 // of the query's input and output
}

// backlogCosts collects what the rounds of one contestant have used.
type backlogCosts struct {
	cpuSeconds      []float64
	peakBytes, late int64 // of the worst round
}

func (c *backlogCosts) String() string {
	return fmt.Sprintf("%.1f processor seconds, %d MiB at the peak, %d late rows",
		median(c.cpuSeconds), c.peakBytes>>20, c.late)
}

// backlog adds the rows for a query over a large topic of Kafka, which a source or MirrorMaker copies meanwhile.
func (b *throughBench) backlog() error {
	l := &skewedBacklog{throughBench: b}
	if err := l.fillTopic(); err != nil {
		return err
	}
	var own, mirrored backlogCosts
	contestants := []contestant{{"a source", func() (outcome, error) { return l.withSource(&own) }}}
	if !b.alone {
		if classPath, err := kafkatest.ClassPath(b.ctx, "connect-mirror", mirrorVersion); err != nil {
			fmt.Fprintln(os.Stderr, "MirrorMaker is missing:", err)
		} else {
			contestants = append(contestants,
				contestant{"MirrorMaker", func() (outcome, error) { return l.withMirrorMaker(classPath, &mirrored) }})
		}
	}
	all, err := alternate(b.rounds, contestants...)
	if err != nil {
		return err
	}
	against := "MirrorMaker was not run"
	if len(all) > 1 {
		b.report.add(eventRow("through Kafka: backlog, with MirrorMaker", all[1], mirrored.String()))
		against = fmt.Sprintf("%.2f of the processor time of MirrorMaker and Leat",
			median(own.cpuSeconds)/median(mirrored.cpuSeconds))
	}
	b.report.add(eventRow("through Kafka: backlog, with a source", all[0], own.String()+"; "+against))
	return nil
}

// fillTopic spreads events over the partitions by Zipf's law. A last event in each partition closes all windows.
func (l *skewedBacklog) fillTopic() error {
	if err := l.kafka.CreateTopic(l.ctx, "events", skewedPartitions); err != nil {
		return err
	}
	defer syscall.Sync()
	generated, expected, n := newEvents(), newSums(false), l.scaled(skewedBytes/eventBytes)
	zipf := rand.NewZipf(rand.New(rand.NewPCG(3, 4)), 1.1, 1, skewedPartitions-1)
	began := time.Now().Add(-time.Duration(n+2*windowMs) * time.Millisecond)
	err := l.produceAll(func(yield func(*kgo.Record) bool) {
		for i := range n + skewedPartitions {
			r := &kgo.Record{Topic: "events", Timestamp: began.Add(time.Duration(i) * time.Millisecond)}
			if i < n {
				r.Partition = int32(zipf.Uint64())
				r.Value = bytes.TrimSpace(generated.one(make([]byte, 0, eventBytes+1)))
				expected.one(r.Value)
			} else {
				r.Partition = int32(i - n)
				r.Value = fmt.Appendf(nil, `{"ts":%d,"status":"end"}`, eventsBegin+n+windowMs)
			}
			if !yield(r) {
				return
			}
		}
	})
	l.events, l.rows = int64(n+skewedPartitions), expected.rows()
	return err
}

func (l *skewedBacklog) withSource(costs *backlogCosts) (out outcome, err error) {
	node, stop, err := l.startNode()
	if err != nil {
		return out, err
	}
	defer stop()
	began := time.Now()
	const source = `{"name":"prod","kafka":"prod","topics":["events"]}`
	if _, err := node.client.Sources().Create(l.ctx, []byte(source)); err != nil {
		return out, err
	}
	if err := l.query(node); err != nil {
		return out, err
	}
	out.perSecond = float64(l.events) / time.Since(began).Seconds()
	return out, l.addCosts(costs, 0, node)
}

func (l *skewedBacklog) withMirrorMaker(classPath string, costs *backlogCosts) (out outcome, err error) {
	port, err := freePort()
	if err != nil {
		return out, err
	}
	node, stop, err := l.startNode("--kafka-port", strconv.Itoa(port))
	if err != nil {
		return out, err
	}
	defer stop()
	mirror, err := l.startMirrorMaker(classPath, node, port)
	if err != nil {
		return out, err
	}
	defer mirror.kill()
	began := time.Now()
	nodeStartup, err1 := node.cpu()
	mirrorStartup, err2 := mirror.cpu()
	if err := errors.Join(err1, err2, l.query(node)); err != nil {
		return out, err
	}
	out.perSecond = float64(l.events) / time.Since(began).Seconds()
	return out, l.addCosts(costs, nodeStartup+mirrorStartup, node, mirror)
}

// startMirrorMaker returns when the first records have reached the node, whose Kafka port is port.
func (l *skewedBacklog) startMirrorMaker(classPath string, node *server, port int) (*server, error) {
	path := filepath.Join(l.data, "mm2.properties")
	text := fmt.Appendf(nil, mirrorSettings, l.brokerAddress(), fmt.Sprint("127.0.0.1:", port), runtime.NumCPU())
	if err := os.WriteFile(path, text, 0o600); err != nil {
		return nil, err
	}
	mirror := &server{log: new(bytes.Buffer)}
	mirror.cmd = exec.CommandContext(l.ctx, "java", "-Xms256M", "-Xmx2G", "-XX:+UseParallelGC", "-cp", classPath,
		"-Dorg.slf4j.simpleLogger.defaultLogLevel=error", "org.apache.kafka.connect.mirror.MirrorMaker", path)
	mirror.cmd.Stderr = mirror.log
	mirror.cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	if err := mirror.cmd.Start(); err != nil {
		return nil, fmt.Errorf("start MirrorMaker: %w", err)
	}
	for began := time.Now(); time.Since(began) < 3*startTime && l.ctx.Err() == nil; time.Sleep(50 * time.Millisecond) {
		topic, _ := node.client.Topic(l.ctx, "prod.events") // fails until MirrorMaker has created it
		for _, p := range topic.Partitions {
			if p.Next > 0 {
				return mirror, nil
			}
		}
	}
	mirror.kill()
	return nil, fmt.Errorf("MirrorMaker has copied nothing: %s", mirror.log)
}

// query runs skewedQuery until it has read all events. Unless some were late, it has to write the expected rows.
func (l *skewedBacklog) query(node *server) error {
	if _, err := node.client.Queries().Create(l.ctx, []byte(skewedQuery)); err != nil {
		return err
	}
	_, err := l.await(node, "backlog", func(q *client.Query) bool {
		time.Sleep(100 * time.Millisecond) // a status of 64 partitions takes some of the measured processor time
		return q.Rows.In == l.events && (q.Rows.Out == l.rows || q.Rows.Late > 0)
	})
	return err
}

// addCosts records what a node and further processes have used, less the processor time of their startup.
func (l *skewedBacklog) addCosts(costs *backlogCosts, startup time.Duration, node *server, others ...*server) error {
	q, err := node.client.Queries().Get(l.ctx, "backlog")
	cpu, peak := -startup, int64(0)
	for _, process := range append(others, node) {
		used, err1 := process.cpu()
		resident, err2 := process.peakBytes()
		err = errors.Join(err, err1, err2)
		cpu += used
		peak += resident
	}
	costs.cpuSeconds = append(costs.cpuSeconds, cpu.Seconds())
	costs.peakBytes = max(costs.peakBytes, peak)
	costs.late = max(costs.late, q.Rows.Late)
	return err
}
