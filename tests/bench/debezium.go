//go:build linux

package main

import (
	"errors"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"time"
)

// debezium is Kafka Connect with Debezium's connector for the table orders. It writes JSON without schemas to a node of
// its own, and has larger batches than by default.
type debezium struct {
	*sourceBench
	broker, connect *server
}

const debeziumTopic = "peer.public.orders"

// startDebezium returns once the connector has its slot and is stopped. Without Java and Maven it returns nil.
func (s *sourceBench) startDebezium() (d *debezium, err error) {
	root, err := s.source()
	if err != nil {
		return nil, err
	}
	jars := filepath.Join(s.data, "connect-jars")
	if exec.CommandContext(s.ctx, "mvn", "-q", "-B", "-f", filepath.Join(root, "tests/protocols/testdata/kafka/connect"),
		"dependency:copy-dependencies", "-DoutputDirectory="+jars).Run() != nil {
		return nil, s.ctx.Err()
	}
	d = &debezium{sourceBench: s}
	if err := d.start(jars); err != nil {
		d.stop()
		return nil, fmt.Errorf("start Debezium: %w", err)
	}
	return d, nil
}

func (d *debezium) start(jars string) (err error) {
	var kafkaPort int
	if d.broker, kafkaPort, err = d.startWithKafkaPort("for-debezium"); err != nil {
		return err
	}
	port, err := freePort()
	if err != nil {
		return err
	}
	worker, connector := filepath.Join(d.data, "worker.properties"), filepath.Join(d.data, "connector.properties")
	_, err = d.broker.client.CreateTopic(d.ctx, debeziumTopic, new(1))
	err = errors.Join(err, os.WriteFile(worker, fmt.Appendf(nil, `bootstrap.servers=127.0.0.1:%d
listeners=http://127.0.0.1:%d
offset.storage.file.filename=%s.offsets
offset.flush.interval.ms=1000
plugin.discovery=service_load
key.converter=org.apache.kafka.connect.json.JsonConverter
value.converter=org.apache.kafka.connect.json.JsonConverter
key.converter.schemas.enable=false
value.converter.schemas.enable=false
producer.batch.size=500000
`, kafkaPort, port, worker), 0o600), os.WriteFile(connector, fmt.Appendf(nil, `name=peer
connector.class=io.debezium.connector.postgresql.PostgresConnector
database.hostname=127.0.0.1
database.port=%d
database.user=leat
database.password=unused
database.dbname=postgres
topic.prefix=peer
plugin.name=pgoutput
publication.name=peers
snapshot.mode=no_data
max.batch.size=8192
max.queue.size=32768
poll.interval.ms=10
`, d.db.port), 0o600))
	if err != nil {
		return err
	}
	d.connect, err = startAt(d.ctx, port, "java", "-Xmx2G", "-Dorg.slf4j.simpleLogger.defaultLogLevel=error", "-cp",
		filepath.Join(jars, "*"), "org.apache.kafka.connect.cli.ConnectStandalone", worker, connector)
	if err != nil {
		return err
	}
	// The first row gives the connector an offset to continue from.
	if err := errors.Join(d.awaitSlot(true), d.insert(1, 1)); err != nil {
		return err
	}
	return errors.Join(d.awaitRecords(d.broker, debeziumTopic, 1), d.set("stop"))
}

func (d *debezium) awaitSlot(active bool) error {
	return until(d.ctx, 10*time.Millisecond, func() (reached bool, err error) {
		err = d.db.QueryRow(d.ctx, `select $1 = exists(select from pg_stat_replication r
			join pg_replication_slots on active_pid = pid where slot_name = 'debezium' and r.state <> 'startup')`,
			active).Scan(&reached)
		return reached, err
	})
}

// set stops or resumes the connector.
func (d *debezium) set(action string) error {
	request, err := http.NewRequestWithContext(d.ctx, http.MethodPut,
		"http://"+d.connect.address+"/connectors/peer/"+action, nil)
	if err != nil {
		return err
	}
	answer, err := http.DefaultClient.Do(request)
	if err != nil {
		return err
	}
	_ = answer.Body.Close()
	if answer.StatusCode >= http.StatusMultipleChoices {
		return fmt.Errorf("%s the connector: %s", action, answer.Status)
	}
	return d.awaitSlot(action != "stop")
}

// reading returns a contestant that reads a backlog of rows. Its time begins with its first record, so the start of the
// connector does not count.
func (d *debezium) reading(rows int) contestant {
	return contestant{"Debezium", func() (outcome, error) {
		before, err := d.broker.client.Topic(d.ctx, debeziumTopic)
		if err != nil {
			return outcome{}, err
		}
		had := int(before.Partitions[0].Next)
		if err := d.set("resume"); err != nil {
			return outcome{}, err
		}
		if err := d.awaitRecords(d.broker, debeziumTopic, had+1); err != nil {
			return outcome{}, err
		}
		out, err := timed("", rows, func() error { return d.awaitRecords(d.broker, debeziumTopic, had+rows) }).do()
		return out, errors.Join(err, d.set("stop"))
	}}
}

func (d *debezium) stop() {
	if d != nil {
		killAll([]*server{d.connect, d.broker})
	}
}
