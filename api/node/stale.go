package node

import (
	"context"
	"slices"
	"time"

	"leat/api/transport"
	"leat/codecs"
	"leat/queries/engine/monitor"
)

// StaleHeader has a monitor.Stale as JSON.
const StaleHeader = "Leat-Stale"

func (n *Node) staleIn(dependsOn func(shard uint64) bool) *monitor.Stale {
	return monitor.StaleByOutage(n.Outages(), time.Since, dependsOn)
}

// StaleAnywhere returns nil if this node serves all shards.
func (n *Node) StaleAnywhere() *monitor.Stale {
	return n.staleIn(func(uint64) bool { return true })
}

// StaleNamespace returns nil if this node serves the shard of the keys with prefix.
func (n *Node) StaleNamespace(prefix string) *monitor.Stale {
	return n.staleIn(func(shard uint64) bool { return shard == n.NamespaceShard(prefix) })
}

// StaleTopic returns nil if this node serves the given partitions of topic. No partitions stand for all.
func (n *Node) StaleTopic(topic string, partitions ...int32) *monitor.Stale {
	return n.staleIn(func(shard uint64) bool {
		t, _ := n.Topic(topic)
		for p := range t.Partitions {
			if len(partitions) > 0 && !slices.Contains(partitions, p) {
				continue
			}
			if at, _ := n.Locate(topic, p); at.Shard == shard {
				return true
			}
		}
		return false
	})
}

// stalePoll is how long a long poll waits on a stale node, so that clients that ignore "stale" do not spin.
const stalePoll = time.Second

// UntilStale returns the context for the wait of a long poll. It ends with ctx, with the request, or when StaleTopic is
// not nil after stalePoll.
func (n *Node) UntilStale(
	ctx context.Context, req *transport.Request, topic string, partitions ...int32,
) context.Context {
	ctx, cancel := context.WithCancel(ctx)
	timer := time.AfterFunc(stalePoll, func() { // ends with the request
		defer cancel()
		for changed := n.ServingChanged(); n.StaleTopic(topic, partitions...) == nil; changed = n.ServingChanged() {
			select {
			case <-changed:
			case <-ctx.Done():
				return
			}
		}
	})
	req.AtEnd(func() {
		timer.Stop()
		cancel()
	})
	return ctx
}

// MarkStale sets StaleHeader unless s is nil. It returns s.
func MarkStale(req *transport.Request, s *monitor.Stale) *monitor.Stale {
	if s != nil {
		text, _ := codecs.MarshalJSON(s) // cannot fail
		req.SetHeader(StaleHeader, string(text))
	}
	return s
}

// AppendStale appends the field "stale" to an open JSON object, unless s is nil.
func AppendStale(dst []byte, s *monitor.Stale) []byte {
	if s == nil {
		return dst
	}
	text, _ := codecs.MarshalJSON(s) // cannot fail
	return append(append(dst, `,"stale":`...), text...)
}

// Freshness tracks whether a stream has told its client that it is stale. It implements transport.Status.
type Freshness struct {
	node   *Node
	stale  func() *monitor.Stale
	signal <-chan struct{}
	sent   string // the last reason; "" = fresh
}

// NewFreshness returns the Freshness of a stream, and calls MarkStale for its request.
func (n *Node) NewFreshness(req *transport.Request, stale func() *monitor.Stale) *Freshness {
	f := &Freshness{node: n, stale: stale, signal: n.ServingChanged()}
	MarkStale(req, stale())
	return f
}

// Append is AppendStale for the present state.
func (f *Freshness) Append(dst []byte) []byte {
	s := f.stale()
	f.sent = reasonOf(s)
	return AppendStale(dst, s)
}

// Recovered reports whether the stream is fresh again, and has not said so yet.
func (f *Freshness) Recovered() bool { return f.sent != "" && f.stale() == nil }

// Signal implements transport.Status.
func (f *Freshness) Signal() <-chan struct{} { return f.signal }

// Changed implements transport.Status.
func (f *Freshness) Changed() bool {
	f.signal = f.node.ServingChanged()
	return reasonOf(f.stale()) != f.sent
}

func reasonOf(s *monitor.Stale) string {
	if s == nil {
		return ""
	}
	return s.Reason
}
