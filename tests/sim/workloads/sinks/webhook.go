package sinks

import (
	"encoding/json"
	"io"
	"net/http"
	"strings"
	"sync"

	"leat/tests/sim"
)

// The webhook is on the simulated network.
const (
	hookIP      = "127.2.0.1"
	hookAddress = hookIP + ":8080"
)

// webhook checks that a repeated request has the same body.
type webhook struct {
	cluster *sim.Cluster

	mu     sync.Mutex
	bodies map[string]string // by idempotency key
}

func serveWebhook(c *sim.Cluster) *webhook {
	w := &webhook{cluster: c, bodies: make(map[string]string)}
	listener, err := c.Net.Boot(hookIP).Listen(hookAddress)
	c.Must(err)
	go func() { c.Must(http.Serve(listener, w)) }() // it ends with the simulation
	return w
}

func (w *webhook) ServeHTTP(_ http.ResponseWriter, r *http.Request) {
	body, err := io.ReadAll(r.Body)
	if err != nil {
		return // the node has crashed
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	key := r.Header.Get("Idempotency-Key")
	if before, repeated := w.bodies[key]; repeated && before != string(body) {
		w.cluster.Fatalf("request %s is repeated as %s, and was %s", key, body, before)
	}
	w.bodies[key] = string(body)
}

// rows returns the rows that a query has sent, without those of repeated requests.
func (w *webhook) rows(query string) (all []string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for key, body := range w.bodies {
		if !strings.HasPrefix(key, query+"/") {
			continue
		}
		var rows []json.RawMessage
		w.cluster.Must(json.Unmarshal([]byte(body), &rows))
		for _, row := range rows {
			all = append(all, string(row))
		}
	}
	return all
}
