//go:build linux

package main

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"syscall"
	"time"

	"leat/tests/kafkatest"
)

// kafkaLoads is a process with Kafka's own client, see testdata/kafka/Load.java.
type kafkaLoads struct {
	*settings
	cmd     *exec.Cmd
	ask     io.WriteCloser
	answers *bufio.Scanner
	warm    map[bool]bool // whether Java has compiled the client, for one producer and for several
}

// kafkaLoad is a load of Kafka's client.
type kafkaLoad struct {
	bytes, partitions, producers int
	sync                         bool // of each batch, by Kafka; Leat always does
}

func (l kafkaLoad) String() string {
	sending := "large batches"
	if l.producers > 1 {
		sending = fmt.Sprintf("%d producers", l.producers)
	}
	return fmt.Sprintf("%s, %d B, %s", sending, l.bytes, plural(l.partitions, "partition"))
}

// kafkaBench compares a node with Apache Kafka by the same clients.
type kafkaBench struct {
	*bench
	classPath string    // of Kafka
	brokers   [2]broker // the node and Apache Kafka
}

// broker is a server of Kafka's protocol.
type broker struct {
	name, address string
	process       *server
	start         time.Duration // until it was ready
	topics        string        // folder with all topics, without the logs of raft
}

// withKafka returns a function that starts both brokers and calls measure. Without Java and Maven there are no rows.
func (b *bench) withKafka(measure func(*kafkaBench) error) func() error {
	return func() error {
		own := *b
		own.data = filepath.Join(b.data, "brokers")
		defer os.RemoveAll(own.data)
		kafka, err := own.prepareKafka()
		if kafka == nil {
			return err
		}
		defer kafka.Kill()
		began := time.Now()
		leat, port, err := own.startWithKafkaPort("leat")
		if err != nil {
			return err
		}
		defer leat.kill()
		ours := broker{"leat", "127.0.0.1:" + strconv.Itoa(port), leat, time.Since(began), own.data + "/leat/shards"}
		began = time.Now()
		if err := kafka.Start(b.ctx); err != nil {
			return err
		}
		only := kafka.Brokers[0]
		theirs := broker{"kafka", only.Address(kafkatest.Plaintext), &server{cmd: only.Cmd}, time.Since(began), only.DataDir}
		return measure(&kafkaBench{&own, kafka.ClassPath, [2]broker{ours, theirs}})
	}
}

// producers adds the rows for producing with franz-go and with Kafka's client, and those for the memory and the start.
func (k *kafkaBench) producers() error {
	leat, kafka, franz := k.brokers[0], k.brokers[1], franzLoads{k, kafkaValues()}
	if err := errors.Join(franz.producing(1), franz.producing(4)); err != nil {
		return err
	}
	if err := k.sendByKafka(k.classPath, leat.address, kafka.address); err != nil {
		return err
	}
	own, err1 := leat.process.residentBytes()
	others, err2 := kafka.process.residentBytes()
	k.report.add(
		row{what: "memory after the loads of Kafka's client", rate: fmt.Sprintf("%d MiB", own>>20),
			against: fmt.Sprintf("%.2f of Apache Kafka", float64(own)/float64(others))},
		row{what: "start of an empty node", rate: latency(leat.start),
			against: fmt.Sprintf("%.2f of Apache Kafka", float64(leat.start)/float64(kafka.start))})
	return errors.Join(err1, err2)
}

// sendByKafka measures Kafka's client with a node and a broker.
func (b *bench) sendByKafka(classPath, leat, kafka string) error {
	loads, err := b.startKafkaLoads(classPath)
	if err != nil {
		return err
	}
	defer loads.stop()
	for _, l := range []kafkaLoad{
		{100, 1, 1, false}, {100, 8, 1, false}, {1000, 1, 1, false}, {1000, 8, 1, false},
		{100, 1, 64, false}, {100, 8, 64, false}, {1000, 1, 64, false}, {1000, 8, 64, false},
	} {
		synced := l
		synced.sync = true
		all, err := alternate(b.rounds, loads.at("leat", leat, l), loads.at("kafka with syncs", kafka, synced),
			loads.at("kafka", kafka, l))
		if err != nil {
			return err
		}
		against := fmt.Sprintf("%.2f of Kafka with syncs, %.2f without", all[0].ratio(all[1]), all[0].ratio(all[2]))
		against += "; P99 of Kafka with syncs " + latency(all[1].quantile(0.99))
		b.report.add(rowOf("Kafka's client: "+l.String(), "records/s", 1, all[0], against))
	}
	return nil
}

// prepareKafka formats a broker of Apache Kafka. If Java, Maven or the download is missing, it says so and returns nil.
func (s *settings) prepareKafka() (*kafkatest.Cluster, error) {
	config := kafkatest.Config{Measured: true}
	port, err := freePorts(config.Ports())
	if err != nil {
		return nil, err
	}
	kafka, err := kafkatest.Prepare(s.ctx, config, filepath.Join(s.data, "kafka"), port)
	if errors.Is(err, kafkatest.ErrDownload) {
		fmt.Fprintln(os.Stderr, "Apache Kafka is missing:", err)
		return nil, s.ctx.Err()
	}
	return kafka, err
}

// startKafkaLoads starts a process with Kafka's client.
func (b *bench) startKafkaLoads(classPath string) (*kafkaLoads, error) {
	source, err := b.testdata("kafka")
	if err != nil {
		return nil, err
	}
	l := &kafkaLoads{settings: &b.settings, warm: make(map[bool]bool)}
	l.cmd = exec.CommandContext(b.ctx, "java", "-Xmx1G", "-cp", classPath,
		"-Dorg.slf4j.simpleLogger.defaultLogLevel=off", filepath.Join(source, "Load.java"))
	l.cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	l.cmd.Stderr = os.Stderr
	if l.ask, err = l.cmd.StdinPipe(); err != nil {
		return nil, fmt.Errorf("start Kafka's client: %w", err)
	}
	out, err := l.cmd.StdoutPipe()
	if err != nil {
		return nil, fmt.Errorf("start Kafka's client: %w", err)
	}
	l.answers = bufio.NewScanner(out)
	if err := l.cmd.Start(); err != nil {
		return nil, fmt.Errorf("start Kafka's client: %w", err)
	}
	return l, nil
}

// at returns a contestant that sends a load to a broker.
func (l *kafkaLoads) at(name, broker string, load kafkaLoad) contestant {
	return contestant{name, func() (out outcome, err error) {
		warmUp, several := 500*time.Millisecond, load.producers > 1
		if several {
			warmUp *= 2 // they have to connect
		}
		if !l.warm[several] {
			warmUp, l.warm[several] = 4*time.Second, true
		}
		topic := fmt.Sprintf("t-%d-%d-%t", load.bytes, load.partitions, load.sync)
		if _, err := fmt.Fprintln(l.ask, broker, topic, load.partitions, load.producers, load.bytes, load.sync,
			warmUp.Milliseconds(), l.run.Milliseconds()); err != nil {
			return out, fmt.Errorf("ask Kafka's client: %w", err)
		}
		ended := false
		for l.answers.Scan() {
			if ended = l.answers.Text() == ""; ended {
				break
			}
			var micros, records int64
			if _, err := fmt.Sscan(l.answers.Text(), &micros, &records); err != nil {
				return out, fmt.Errorf("read the answer of Kafka's client: %w", err)
			}
			for range records {
				out.latency = append(out.latency, time.Duration(micros)*time.Microsecond)
			}
		}
		if !ended {
			return out, errors.Join(errors.New("the client of Kafka has ended"), l.answers.Err(), l.ctx.Err())
		}
		out.perSecond = float64(len(out.latency)) / l.run.Seconds()
		return out, nil
	}}
}

func (l *kafkaLoads) stop() {
	_ = l.ask.Close()
	_ = l.cmd.Wait()
}

// startWithKafkaPort starts a node that serves Kafka's protocol on a free port. dir is relative to the data directory.
func (s *settings) startWithKafkaPort(dir string) (node *server, port int, err error) {
	if port, err = freePort(); err != nil {
		return nil, 0, err
	}
	node, err = start(s.ctx, "leat ready http://", s.binary, "serve", "--port", "0", "--data-dir",
		filepath.Join(s.data, dir), "--kafka-port", strconv.Itoa(port))
	return node, port, err
}
