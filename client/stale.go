package client

import (
	"encoding/json"
	"fmt"
	"net/http"
	"sync"
	"time"
)

// Stale says that a result is out of date, how old it is, and why. Either a query does not follow its inputs,
// or the node cannot serve a shard.
type Stale struct {
	// AsOfMs is the time up to which the result has all changes, in epoch milliseconds by the clocks of the nodes.
	AsOfMs int64 `json:"as_of_ms"`
	AgeMs  int64 `json:"age_ms"`
	// Reason is a word such as source_failing or table_copying; docs/sources.md has all.
	Reason  string `json:"reason"`
	Message string `json:"message"`
	Advice  string `json:"advice"`
	// Query names the query at which the cause is, if that is another one that this query reads.
	Query string `json:"query,omitempty"`
}

// Age returns the age of the result at the time of the response, rounded to seconds.
func (s *Stale) Age() time.Duration {
	return (time.Duration(s.AgeMs) * time.Millisecond).Round(time.Second)
}

// String returns the age, the cause and the remedy as one sentence.
func (s *Stale) String() string {
	return fmt.Sprintf("the result is stale, %v old: %s; %s", s.Age(), s.Message, s.Advice)
}

// IsOutage reports whether the cause is a shard that the node cannot serve. s may be nil.
func (s *Stale) IsOutage() bool { return s.isLocal() || s != nil && s.Reason == "no_leader" }

// isLocal reports whether another node may be fresh. s may be nil.
func (s *Stale) isLocal() bool {
	return s != nil && (s.Reason == "cut_off" || s.Reason == "catching_up" || s.Reason == "disk_hangs")
}

// staleOf returns the header Leat-Stale, or nil.
func staleOf(response *http.Response) (s *Stale) {
	if text := response.Header.Get("Leat-Stale"); text != "" && json.Unmarshal([]byte(text), &s) != nil {
		return nil
	}
	return s
}

// outageReporter calls Options.OnStale. It is safe for concurrent use.
type outageReporter struct {
	report func(*Stale) // may be nil

	mu    sync.Mutex
	paths map[string]bool // whose last response was stale; one to another path says nothing about the outage
}

// note takes the state of a response or a stream.
func (o *outageReporter) note(path string, s *Stale) {
	const maxPaths = 1024
	if o.report == nil {
		return
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	switch {
	case s.IsOutage() && o.paths == nil:
		o.paths = map[string]bool{path: true}
		o.report(s)
	case s.IsOutage() && len(o.paths) < maxPaths:
		o.paths[path] = true
	case !s.IsOutage() && o.paths[path]:
		o.paths = nil
		o.report(nil)
	}
}

// avoid makes later calls begin at the next server, if they would begin at host.
func (c *Client) avoid(host string) {
	if given := c.preferred.Load(); c.servers[int(given)%len(c.servers)].Host == host {
		c.preferred.CompareAndSwap(given, given+1)
	}
}
