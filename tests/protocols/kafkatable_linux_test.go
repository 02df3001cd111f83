package protocols

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"net/url"
	"strings"
	"testing"

	"leat/client"
	"leat/internal/testenv"
	"leat/tests/nodetest"
)

// TestKafkaClientTables follows tables of Postgres with Debezium. Its parts share one process of Connect.
func TestKafkaClientTables(t *testing.T) {
	c := downloadKafkaClients(t, "kafka", maven("connect"))
	database, second := testenv.StartPostgres(t, "wal_level=logical"), testenv.StartPostgres(t)
	c.kafkaNode = startKafka(t, t.TempDir(), 0, "--postgres", "copy="+second.Address)
	connect, node := c.connect(t), nodetest.Dial(t, c.URL)
	t.Run("join", func(t *testing.T) { joinTables(t, connect, node, database) })
	t.Run("copy", func(t *testing.T) { copyEveryType(t, connect, node, database, second) })
}

// debeziumSettings returns the settings that a connector needs to follow a database. Its topics begin with prefix.
func debeziumSettings(t *testing.T, database *testenv.Postgres, prefix string) map[string]string {
	t.Helper()
	at, err := url.Parse(database.Address)
	if err != nil {
		t.Fatal(err)
	}
	return map[string]string{
		"connector.class": "io.debezium.connector.postgresql.PostgresConnector", "plugin.name": "pgoutput",
		"database.hostname": at.Hostname(), "database.port": at.Port(), "database.dbname": "postgres",
		"database.user": "leat", "database.password": "any", "topic.prefix": prefix,
	}
}

// joinTables joins two tables and sums their rows into keys. After updates, deletions, changed primary keys, changes that
// come again and another snapshot, the keys have Postgres's own answer.
func joinTables(t *testing.T, connect *worker, node *nodetest.Client, database *testenv.Postgres) {
	database.Query(t, `create table customers (id int primary key, city text);
		create table orders (id int primary key, customer int references customers on update cascade, status text, total numeric(10,2));
		insert into customers values (1, 'Oslo'), (2, 'Rome'), (3, 'Bern');
		insert into orders select i, 1 + i % 3, case when i % 4 = 0 then 'paid' else 'open' end, i * 1.37 from generate_series(1, 40) i`)
	connector := debeziumSettings(t, database, "shop")
	connector["schema.include.list"] = "public"
	connector["lsn.flush.mode"] = "manual" // so that Postgres keeps the changes for a connector that goes back
	connect.start(t, "shop", connector)
	testenv.Succeeds(t, "the tables have topics", func() error {
		_, err := node.Topic(t.Context(), "shop.public.orders")
		return err
	})
	node.MustStart(t, []byte(`{"name":"open_value_by_city","join":{"on":[["customer","id"]],
		"left":{"topic":"shop.public.orders","table":{"envelope":"debezium"}},
		"right":{"topic":"shop.public.customers","table":{"envelope":"debezium"}}},
		"filter":"left.status == \"open\"","group_by":["right.city"],
		"aggregate":{"orders":"count()","value":"sum(left.total)"},"sink":{"kv":"open_value","key":"right.city"}}`))
	same := func(after string) {
		t.Helper()
		want := database.Query(t, `select city, count(*), sum(total) from orders join customers c on c.id = customer
			where status = 'open' group by city order by city collate "C"`)
		testenv.Succeeds(t, "the keys follow "+after, func() error {
			got, err := totals(t, node.KV("open_value"))
			if err == nil && got != want {
				err = fmt.Errorf("they are\n%s\nand should be\n%s\nConnect prints\n%s", got, want, connect.Logs)
			}
			return err
		})
	}
	same("the snapshot")
	var offsets []byte // at the end of the snapshot
	testenv.Succeeds(t, "the end of the snapshot is committed", func() (err error) {
		offsets, err = connect.call("GET", "/connectors/shop/offsets", nil)
		if err == nil && !bytes.Contains(offsets, []byte(`"snapshot_completed":true`)) {
			err = fmt.Errorf("%s", offsets)
		}
		return err
	})
	for _, change := range []string{
		"update orders set status = 'paid' where id in (1, 2, 3); update orders set total = total * 2, status = 'open' where id = 4",
		"delete from orders where id between 5 and 9", "update customers set city = 'Paris' where id = 2",
		"update orders set id = id + 1000 where id > 30; update customers set id = 30 where id = 3",
		"begin; delete from orders where customer = 1; delete from customers where id = 1; commit",
		"insert into customers values (1, 'Oslo'); insert into orders values (101, 1, 'open', -0.01), (102, null, 'open', 5)",
	} {
		database.Query(t, change)
		same(change)
	}
	connect.back(t, "shop", offsets)
	database.Query(t, "insert into customers values (4, 'Lima'); insert into orders values (50, 4, 'open', 1e7)")
	same("a connector that repeats all changes")
	connect.back(t, "shop", nil)
	database.Query(t, "update customers set city = 'Cusco' where id = 4")
	same("another snapshot")
}

// totals returns the results of the query by key, as Postgres prints rows.
func totals(t *testing.T, keys client.KV) (string, error) {
	list, err := keys.List(t.Context(), client.KeyRange{})
	var rows []string
	for _, k := range list.Keys {
		var row struct{ Orders, Value json.Number }
		v, failed := keys.Get(t.Context(), k.Key)
		err = errors.Join(err, failed, json.Unmarshal(v.Value, &row))
		rows = append(rows, fmt.Sprintf("%s|%s|%s", k.Key, row.Orders, row.Value))
	}
	return strings.Join(rows, "\n"), err
}

// back has a connector go on from earlier offsets, or begin again without any.
func (w *worker) back(t *testing.T, name string, offsets []byte) {
	t.Helper()
	at := "/connectors/" + name
	method := "PATCH"
	if offsets == nil {
		method = "DELETE"
	}
	for _, step := range []struct {
		method, path string
		body         []byte
	}{{"PUT", at + "/stop", nil}, {method, at + "/offsets", offsets}, {"PUT", at + "/resume", nil}} {
		testenv.Succeeds(t, step.method+" "+step.path, func() error { // the connector stops a little later
			_, err := w.call(step.method, step.path, step.body)
			return err
		})
	}
}
