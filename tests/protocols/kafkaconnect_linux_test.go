package protocols

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"leat/internal/testenv"
	"leat/tests/nodetest"
)

// TestKafkaClientConnect follows a table of Postgres with Debezium, joins it in a query, and writes the table and the results
// of the query back into Postgres with Debezium's JDBC sink.
func TestKafkaClientConnect(t *testing.T) {
	c := newKafkaClients(t, "kafka", maven("connect"))
	database := testenv.StartPostgres(t, "wal_level=logical")
	database.Query(t, `create table customers (id int primary key, city text, since timestamptz);
		insert into customers values (1, 'Oslo', '2026-01-02 03:04:05.678901Z'), (2, 'Rome', null), (3, 'Bern', null)`)
	connect := c.connect(t)
	at, err := url.Parse(database.Address)
	if err != nil {
		t.Fatal(err)
	}
	source := debeziumSettings(t, database, "shop")
	source["table.include.list"] = "public.customers"
	connect.start(t, "customers", source)
	sink := map[string]string{
		"connector.class": "io.debezium.connector.jdbc.JdbcSinkConnector", "connection.url": "jdbc:postgresql://" + at.Host + "/postgres",
		"connection.username": "leat", "connection.password": "any", "insert.mode": "upsert", "schema.evolution": "basic",
	}
	copied := maps.Clone(sink)
	maps.Copy(copied, map[string]string{"topics": "shop.public.customers", "collection.name.format": "copy",
		"primary.key.mode": "record_key", "delete.enabled": "true"})
	connect.start(t, "copy", copied)
	await := func(table, statement, want string) {
		t.Helper()
		testenv.Succeeds(t, "the rows are in table "+table, func() error {
			if database.Query(t, "select to_regclass('"+table+"')") == "" {
				return fmt.Errorf("there is no table, and Connect prints\n%s", connect.Logs)
			}
			if got := database.Query(t, statement); got != want {
				return fmt.Errorf("they are\n%s", got)
			}
			return nil
		})
	}
	const rows = "select id, city, since at time zone 'UTC' from copy order by id"
	await("copy", rows, "1|Oslo|2026-01-02 03:04:05.678901\n2|Rome|\n3|Bern|")
	testenv.Succeeds(t, "the end of the snapshot is committed", func() error { // or there would be another one
		text, err := connect.call("GET", "/connectors/customers/offsets", nil)
		if err == nil && !strings.Contains(string(text), `"snapshot_completed":true`) {
			err = fmt.Errorf("%s", text)
		}
		return err
	})
	connect.Kill()
	database.Query(t, "update customers set city = 'Paris' where id = 2; delete from customers where id = 3")
	connect = c.connect(t) // which reads its connectors and their offsets from compacted topics
	await("copy", rows, "1|Oslo|2026-01-02 03:04:05.678901\n2|Paris|")

	orders := []*kgo.Record{
		{Topic: "orders", Value: []byte(`{"id":10,"customer":1}`)}, {Topic: "orders", Value: []byte(`{"id":11,"customer":2}`)},
	}
	if err := c.client(t).ProduceSync(nodetest.Deadline(t), orders...).FirstErr(); err != nil {
		t.Fatal(err)
	}
	nodetest.Dial(t, c.URL).MustStart(t, []byte(`{"name":"cities","join":{"on":[["customer","payload.after.id"]],
		"left":{"topic":"orders","event_time":"produce_time","idle_timeout":"1s","idle_advance":true},
		"right":{"topic":"shop.public.customers","event_time":"payload.source.ts_ms","idle_timeout":"1s","idle_advance":true,
			"table":{"ttl":"365d"}}},
		"select":{"schema":"{type: 'struct', fields: [{field: 'id', type: 'int64'}, {field: 'city', type: 'string'}]}",
			"payload":"{id: left.id, city: right.payload.after.city}"},
		"sink":{"topic":"cities"}}`))
	maps.Copy(sink, map[string]string{"topics": "cities", "primary.key.mode": "record_value", "primary.key.fields": "id"})
	connect.start(t, "cities", sink)
	await("cities", "select id, city from cities order by id", "10|Oslo\n11|Paris")
}

// worker is a process of Kafka Connect.
type worker struct {
	*testenv.Process
	url string
}

// connect starts Kafka Connect with a configuration as people write it, and waits until it serves its REST API.
func (c *kafkaClients) connect(t *testing.T) *worker {
	t.Helper()
	w := &worker{url: fmt.Sprintf("http://127.0.0.1:%d", testenv.Ports(t, 1))}
	settings := "bootstrap.servers=" + c.address() + `
listeners=` + w.url + `
group.id=connect
config.storage.topic=connect-configs
offset.storage.topic=connect-offsets
status.storage.topic=connect-status
offset.flush.interval.ms=1000
key.converter=org.apache.kafka.connect.json.JsonConverter
value.converter=org.apache.kafka.connect.json.JsonConverter
plugin.discovery=service_load
`
	dir := filepath.Join(c.dir, "connect")
	if err := os.WriteFile(filepath.Join(dir, "worker.properties"), []byte(settings), 0o600); err != nil {
		t.Fatal(err)
	}
	args := append(jvm(256, filepath.Join(dir, "jars")), "-Dorg.slf4j.simpleLogger.defaultLogLevel=warn",
		"org.apache.kafka.connect.cli.ConnectDistributed", "worker.properties")
	cmd := exec.Command("java", args...)
	cmd.Dir = dir
	w.Process = testenv.Start(t, cmd)
	testenv.Succeeds(t, "Connect answers", func() error {
		_, err := w.call("GET", "/connectors", nil)
		if err != nil {
			err = fmt.Errorf("%w\n%s", err, w.Logs)
		}
		return err
	})
	return w
}

func (w *worker) call(method, path string, body []byte) ([]byte, error) {
	request, err := http.NewRequest(method, w.url+path, bytes.NewReader(body))
	if err != nil {
		return nil, err
	}
	request.Header.Set("Content-Type", "application/json")
	answer, err := http.DefaultClient.Do(request)
	if err != nil {
		return nil, err
	}
	defer answer.Body.Close()
	text, err := io.ReadAll(answer.Body)
	if err == nil && answer.StatusCode/100 != 2 {
		err = fmt.Errorf("%s %s: %s: %s", method, path, answer.Status, text)
	}
	return text, err
}

// start starts a connector and waits until its task runs.
func (w *worker) start(t *testing.T, name string, config map[string]string) {
	t.Helper()
	body, err := json.Marshal(config)
	if err != nil {
		t.Fatal(err)
	}
	testenv.Succeeds(t, "connector "+name+" is created", func() error { // which fails while workers share the connectors
		_, err := w.call("PUT", "/connectors/"+name+"/config", body)
		return err
	})
	testenv.Succeeds(t, "connector "+name+" runs", func() error {
		text, err := w.call("GET", "/connectors/"+name+"/status", nil)
		if err == nil && strings.Count(string(text), `"state":"RUNNING"`) != 2 { // that of the connector, and of its task
			err = fmt.Errorf("%s", text)
		}
		return err
	})
}
