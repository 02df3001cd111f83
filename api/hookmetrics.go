package api

import (
	"maps"
	"slices"
	"sync"

	"leat/api/node"
	"leat/log/bus"
)

const hookRequests = "leat_hook_requests_total"

// The outcomes of requests to a hook, besides the codes of errors.
const (
	hookStored    = "stored"
	hookDuplicate = "duplicate"
	hookHandshake = "handshake"
)

// hookCounts counts the requests to hooks by topic and outcome. Callers are anonymous, so only topics that have a hook
// may be added. It is safe for concurrent use.
type hookCounts struct {
	topics *node.Node

	mu     sync.Mutex
	counts map[string]*topicOutcomes // by name
}

type topicOutcomes struct {
	id       uint64
	requests map[string]int64
}

func (c *hookCounts) add(topic *bus.Topic, outcome string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	t := c.counts[topic.Name]
	if t == nil || t.id != topic.ID {
		if c.counts == nil {
			c.counts = map[string]*topicOutcomes{}
		}
		c.forgetDeleted()
		t = &topicOutcomes{id: topic.ID, requests: map[string]int64{}}
		c.counts[topic.Name] = t
	}
	t.requests[outcome]++
}

// forgetDeleted removes the topics that no longer exist. The caller holds mu.
func (c *hookCounts) forgetDeleted() {
	maps.DeleteFunc(c.counts, func(name string, t *topicOutcomes) bool { return c.topics.StillHas(name, t.id) != nil })
}

func (c *hookCounts) collect(out samples) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.forgetDeleted()
	for _, name := range slices.Sorted(maps.Keys(c.counts)) {
		requests := c.counts[name].requests
		for _, outcome := range slices.Sorted(maps.Keys(requests)) {
			out.add(hookRequests, float64(requests[outcome]), name, outcome)
		}
	}
}
