package queries

import (
	"time"

	"leat/log/bus"
	"leat/queries/catalogue"
	"leat/queries/monitor"
)

// heldInput is the oldest of the open transactions that withhold records from a query. Hold is nil if there is none.
type heldInput struct {
	topic string
	*bus.Hold
}

// add takes another partition into account. h may be nil.
func (in *heldInput) add(topic string, h *bus.Hold) {
	if h != nil && (in.Hold == nil || h.StartedMs < in.StartedMs) {
		in.topic, in.Hold = topic, h
	}
}

// isOld reports whether the transaction is worth a warning. A healthy producer nearly always has a young one.
func (in heldInput) isOld(now time.Time) bool {
	return in.Hold != nil && now.Sub(time.UnixMilli(in.StartedMs)) >= monitor.StaleAfter
}

// heldInput returns the transaction that a query with this status waits for.
func (s *Status) heldInput() (in heldInput) {
	for _, p := range s.Partitions {
		in.add(p.Topic, p.HeldBy)
	}
	return in
}

// addTopic takes the partitions of a topic into account. It stops at one that cannot be read, because each further one
// could take as long to fail. Whoever reads the records reports that error.
func (in *heldInput) addTopic(topics Topics, name string) {
	topic, _ := topics.Topic(name)
	for p := int32(0); p < topic.Partitions && !topic.Internal && !topic.Owned; p++ {
		at, err := topics.Partition(name, p)
		if err != nil {
			return
		}
		in.add(name, at.Hold())
	}
}

// heldInput returns the oldest transaction in the topics that a query follows without end.
func (c *ManagerConfig) heldInput(q *catalogue.Query) (in heldInput) {
	if q.Parsed == nil {
		return in
	}
	for _, source := range q.Parsed.Topics() {
		if !source.UntilEnd {
			in.addTopic(c.Topics, source.Topic)
		}
	}
	return in
}
