// Package compaction sets and deletes the keys of a compacted topic in Kafka's transactions, and aborts some of them.
// A view counts the rows of that table.
package compaction

import (
	"encoding/json"
	"fmt"
	"maps"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"leat/internal/testenv"
	"leat/log/bus"
	"leat/tests/sim"
	"leat/tests/sim/kafkaclient"
	"leat/tests/sim/simquery"
)

const (
	topic, query = "compacted", "compacted_counts"
	keys, kinds  = 12, 3
	// lastKey is written by every transaction, so a reader can tell which one it has reached.
	lastKey = "last"
)

// Workload checks that each replica keeps the last committed record of each key, that no deleted key returns, and that
// the older records are removed. The view has to agree with the table.
func Workload() sim.Workload { return sim.Workload{Name: "compaction", Start: start} }

// row is the value of a record.
type row struct {
	Key         string `json:"key"`
	Transaction int    `json:"transaction"`
	Kind        int    `json:"kind"`
}

// writer has one transaction at a time.
type writer struct {
	cluster  *sim.Cluster
	at       *sim.Client
	producer *kafkaclient.Transactor // nil after a failure
	table    map[string]row          // after the acknowledged commits
	pending  map[string]*row         // the changes of a commit that is repeated until it is acknowledged; nil deletes
	number   int                     // of the last transaction
}

func start(c *sim.Cluster) (check func()) {
	c.Admin.Retry("POST", "/broker/topics", `{"name":"`+topic+`","partitions":1,"compact":true}`)
	kafkaclient.SetTopicConfig(c, topic, bus.MaxCompactionLag, "1000")
	simquery.Create(c, query, `"source":{"topic":"`+topic+`","table":{"key":"key()"}},"group_by":["kind"],`+
		`"aggregate":{"n":"count()","total":"sum(transaction)"}`)
	w := &writer{cluster: c, at: c.NewClient("compaction/producer"), table: map[string]row{}}
	c.Go("compaction/writer", 400*time.Millisecond, w.step)
	return func() {
		testenv.Succeeds(c.T, "the last transaction commits", w.commit)
		for _, n := range c.Nodes() {
			testenv.Succeeds(c.T, n.ID+" has only the last record of each key", func() error {
				records, err := w.compare(c.Admin, n)
				if err == nil && records > keys+1 {
					time.Sleep(time.Second)
					return fmt.Errorf("it has %d records", records)
				}
				return err
			})
			testenv.Succeeds(c.T, n.ID+" has the counts of the table", func() error { return w.compareView(n) })
		}
	}
}

// step commits a transaction, reads the table, and aborts another transaction.
func (w *writer) step(client *sim.Client) error {
	if err := w.commit(); err != nil {
		return err
	}
	defer client.FailOver()
	time.Sleep(100 * time.Millisecond) // followers learn of the commit
	if _, err := w.compare(client, client.Node()); err != nil {
		return err
	}
	return w.transact(w.changes(), kgo.TryAbort)
}

// changes returns those of a new transaction.
func (w *writer) changes() map[string]*row {
	w.number++
	changes := map[string]*row{lastKey: {lastKey, w.number, 0}}
	for range 3 {
		key := fmt.Sprint("k", w.at.Rand.IntN(keys))
		changes[key] = nil
		if w.at.Rand.IntN(3) > 0 {
			changes[key] = &row{key, w.number, w.at.Rand.IntN(kinds)}
		}
	}
	return changes
}

func (w *writer) commit() error {
	if w.pending == nil {
		w.pending = w.changes()
	}
	if err := w.transact(w.pending, kgo.TryCommit); err != nil {
		return err
	}
	for key, r := range w.pending {
		delete(w.table, key)
		if r != nil {
			w.table[key] = *r
		}
	}
	w.pending = nil
	return nil
}

func (w *writer) transact(changes map[string]*row, how kgo.TransactionEndTry) (err error) {
	if w.producer == nil {
		if w.producer, err = kafkaclient.NewTransactor(w.cluster, w.at, topic, 10*time.Second); err != nil {
			return err
		}
	}
	var records []*kgo.Record
	for key, r := range changes {
		record := &kgo.Record{Topic: topic, Key: []byte(key)}
		if r != nil {
			record.Value, _ = json.Marshal(r)
		}
		records = append(records, record)
	}
	err = w.producer.ProduceRecords(records...)
	if err == nil {
		err = w.producer.End(how)
	}
	if err != nil {
		w.producer = nil
	}
	return err
}

// compare reads the topic at a node, and returns the number of its records. It returns an error if the node is behind.
func (w *writer) compare(client *sim.Client, n *sim.Node) (records int, err error) {
	table := map[string]row{}
	for offset, more := int64(0), true; more; {
		var page struct {
			Messages []struct{ Key, Value string }
			Next     int64 `json:"next_offset"`
		}
		path := fmt.Sprintf("/broker/consume/%s/reader/0?offset=%d&limit=1000", topic, offset)
		if err := client.CallAt(n, "GET", path, "").Decode(&page); err != nil {
			return 0, err
		}
		for _, m := range page.Messages {
			delete(table, m.Key)
			if m.Value != "" {
				var r row
				w.cluster.Must(json.Unmarshal([]byte(m.Value), &r))
				table[m.Key] = r
			}
		}
		records += len(page.Messages)
		offset, more = page.Next, page.Next > offset
	}
	got, want := table[lastKey].Transaction, w.table[lastKey].Transaction
	if got < want {
		return 0, fmt.Errorf("%s is at transaction %d of %d", n, got, want)
	}
	if !maps.Equal(table, w.table) {
		w.cluster.Fatalf("topic %s at %s has the rows\n%v, want\n%v", topic, n, table, w.table)
	}
	return records, nil
}

func (w *writer) compareView(n *sim.Node) error {
	type group struct{ Kind, N, Total int }
	want, got := map[int]group{}, map[int]group{}
	for _, r := range w.table {
		want[r.Kind] = group{r.Kind, want[r.Kind].N + 1, want[r.Kind].Total + r.Transaction}
	}
	var view struct{ Rows []group }
	if err := w.cluster.Admin.CallAt(n, "GET", "/queries/"+query+"/view", "").Decode(&view); err != nil {
		return err
	}
	for _, g := range view.Rows {
		got[g.Kind] = g
	}
	if !maps.Equal(got, want) {
		return fmt.Errorf("the view has %v, want %v", got, want)
	}
	return nil
}
