// Package registry registers schemas at several nodes at once.
package registry

import (
	"errors"
	"fmt"
	"net/http"
	"sync"
	"time"

	"leat/internal/testenv"
	"leat/tests/history"
	"leat/tests/sim"
)

// round is the interval at which all clients register one of two new schemas, at the same moment.
const round = time.Second

// Workload checks that a schema has one id, that no id is skipped or used twice, and that every node knows an id as
// soon as a client does.
func Workload() sim.Workload { return sim.Workload{Name: "registry", Start: start} }

// ledger has the ids that clients were given.
type ledger struct {
	mu      sync.Mutex
	ids     map[string]int
	schemas map[int]string
	highest int
}

func start(c *sim.Cluster) (check func()) {
	l := &ledger{ids: make(map[string]int), schemas: make(map[int]string)}
	began := time.Now()
	for range 3 {
		number := 0 // of the schema whose registration has to be repeated
		c.GoRecorder("registry/client", round/10, func(client *history.Client) error {
			if number == 0 {
				time.Sleep(round - time.Since(began)%round)
				number = 2*int(time.Since(began)/round) + client.Rand.IntN(2)
			}
			id, err := l.register(client, number)
			if err != nil {
				return err
			}
			number = 0
			return l.read(client, id)
		})
	}
	c.GoRecorder("registry/reader", round/2, func(client *history.Client) error {
		l.mu.Lock()
		id := l.highest
		l.mu.Unlock()
		if id == 0 {
			return errors.New("no schema is registered")
		}
		return l.read(client, id)
	})
	return func() {
		for _, n := range c.Nodes() {
			for id := 1; id <= l.highest; id++ {
				testenv.Succeeds(c.T, "a schema is read", func() error { return l.read(c.Admin.RecorderAt(n), id) })
			}
		}
		c.Logf("registry: %d schemas", len(l.ids))
	}
}

func (l *ledger) register(c *history.Client, number int) (id int, err error) {
	schema := fmt.Sprintf(`{"type":"fixed","name":"f%d","size":%[1]d}`, number)
	var answer struct{ ID int }
	path := fmt.Sprintf("/subjects/fixed%d/versions", number)
	if _, err := c.Do(http.MethodPost, path, fmt.Sprintf(`{"schema":%q}`, schema), &answer); err != nil {
		return 0, err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if known, ok := l.ids[schema]; ok && known != answer.ID {
		c.Fail(fmt.Errorf("%s has the ids %d and %d", schema, known, answer.ID))
	}
	l.ids[schema], l.highest = answer.ID, max(l.highest, answer.ID)
	l.record(c, answer.ID, schema)
	return answer.ID, nil
}

// read reads a schema that has to exist.
func (l *ledger) read(c *history.Client, id int) error {
	var answer struct{ Schema string }
	if _, err := c.Do(http.MethodGet, fmt.Sprint("/schemas/ids/", id), "", &answer); err != nil {
		return err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.record(c, id, answer.Schema)
	return nil
}

// record needs mu.
func (l *ledger) record(c *history.Client, id int, schema string) {
	if known, ok := l.schemas[id]; ok && known != schema {
		c.Fail(fmt.Errorf("id %d is both %s and %s", id, known, schema))
	}
	l.schemas[id] = schema
}
