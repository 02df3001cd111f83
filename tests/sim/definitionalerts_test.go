package sim_test

import (
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	"leat/internal/testenv"
	"leat/tests/sim"
)

// The receiver is on the simulated network.
const (
	receiverIP      = "127.2.0.1"
	receiverAddress = receiverIP + ":8080"
)

// alerts models two queries that append the events above a threshold to a webhook and to a topic.
type alerts struct {
	name, key, threshold int
	events               int   // the number so far, which is also the next id
	due                  []int // the ids that each sink has to get

	mu       sync.Mutex
	received map[string]int // ids by idempotency key
}

func (a *alerts) files() []definitionFile {
	return []definitionFile{
		{"alerts.sql", fmt.Sprintf(`CREATE TABLE events (id int, v int) WITH (partitions = 1); CREATE TABLE sent (id int);
			CREATE MATERIALIZED VIEW copy%d WITH (sink.topic = 'sent') AS SELECT id FROM events WHERE v > %d`, a.name, a.threshold)},
		{"queries/page.json", fmt.Sprintf(`{"name": "page%d", "source": {"topic": "events"}, "filter": "v > %d",
			"sink": {"webhook": "http://%s/?key=%d", "batch": 1}}`, a.name, a.threshold, receiverAddress, a.key)},
	}
}

func (a *alerts) serve(c *sim.Cluster) {
	a.received = map[string]int{}
	listener, err := c.Net.Boot(receiverIP).Listen(receiverAddress)
	c.Must(err)
	go func() { c.Must(http.Serve(listener, a)) }() // it ends with the simulation
}

func (a *alerts) ServeHTTP(_ http.ResponseWriter, r *http.Request) {
	var row struct{ ID int }
	if json.NewDecoder(r.Body).Decode(&row) != nil {
		return // the node has been killed
	}
	a.mu.Lock()
	a.received[r.Header.Get("Idempotency-Key")] = row.ID
	a.mu.Unlock()
	time.Sleep(time.Second) // so that edits interrupt requests
}

// insert returns a statement that adds events on both sides of the threshold.
func (a *alerts) insert() string {
	var rows []string
	for _, v := range []int{a.threshold, a.threshold + 1, 99} {
		rows = append(rows, fmt.Sprintf("(%d, %d)", a.events, v))
		if v > a.threshold {
			a.due = append(a.due, a.events)
		}
		a.events++
	}
	return "INSERT INTO events VALUES " + strings.Join(rows, ", ")
}

// check waits until each sink has each due row exactly once.
func (a *alerts) check(c *sim.Cluster) {
	testenv.Succeeds(c.T, fmt.Sprint("the sinks have ", a.due), func() error {
		sent := answerOf(c, "SELECT '[' || string_agg(id::text, ' ' ORDER BY id) || ']' FROM sent")
		a.mu.Lock()
		defer a.mu.Unlock()
		if !strings.Contains(sent, fmt.Sprint(a.due)) || !slices.Equal(slices.Sorted(maps.Values(a.received)), a.due) {
			return fmt.Errorf("the topic has %s, and the webhook %v", sent, a.received)
		}
		return nil
	})
}

// expire deletes all events. The queries must have read them.
func (a *alerts) expire(c *sim.Cluster) {
	c.Admin.Retry("POST", "/broker/delete-before", fmt.Sprintf(`{"topic":"events","partition":0,"before_offset":%d}`, a.events))
}
