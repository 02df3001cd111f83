package status

import (
	"time"

	"leat/log/bus"
	"leat/queries/catalogue"
	"leat/queries/monitor"
	"leat/queries/plan"
)

// Health tells which shards this node cannot serve.
type Health interface {
	// Outages returns the shards that this node cannot serve, with the reasons. It never blocks.
	Outages() map[uint64]bus.Serving
	// ServingChanged returns a channel that is closed soon after Outages has changed.
	ServingChanged() <-chan struct{}
	// Age returns how long an outage has lasted. It uses a monotonic clock, unlike the clock of the node.
	Age(since time.Time) time.Duration
	Locate(topic string, partition int32) (bus.Location, bool)
}

// Outage reports the named query's result as stale if it depends on a shard that this node cannot serve, and otherwise
// returns nil. Unlike the other causes that Stale reports, an outage can differ between nodes.
func (ar *ageReader) Outage(name string) *monitor.Stale {
	if ar.health == nil {
		return nil
	}
	outages := ar.health.Outages()
	return monitor.StaleByOutage(outages, ar.health.Age, func(shard uint64) bool {
		q, err := ar.catalogue.Find(name)
		if err != nil {
			return false
		}
		// If only this node has lost the shard, a job on another node still gets its input.
		stopsJob := outages[shard].Reason == bus.NoLeader || ar.node.Leads(q.Shard)
		return q.Shard == shard || stopsJob && ar.readsShard(q, shard, map[string]bool{})
	})
}

// OutageChanged returns a channel that is closed when Outage may have changed.
func (ar *ageReader) OutageChanged() <-chan struct{} {
	if ar.health == nil {
		return nil
	}
	return ar.health.ServingChanged()
}

// readsShard reports whether q reads a partition in shard, directly or through upstream queries. It skips the queries
// in visited.
func (ar *ageReader) readsShard(q *catalogue.Query, shard uint64, visited map[string]bool) bool {
	if q.Parsed == nil || visited[q.Name] {
		return false
	}
	visited[q.Name] = true
	for _, in := range plan.SourcesOf(q.Parsed) {
		topic, _ := ar.topics.Topic(in.Topic)
		for p := range topic.Partitions {
			if at, _ := ar.health.Locate(in.Topic, p); at.Shard == shard {
				return true
			}
		}
		if in.Writer == nil {
			continue
		}
		if writer, err := ar.catalogue.Find(in.Writer.Name); err == nil && ar.readsShard(writer, shard, visited) {
			return true
		}
	}
	return false
}

// withOutage combines the results of StaleOf and Outage. If there is an outage, it is reported as the cause, because
// the cause from StaleOf is then based on outdated data.
func withOutage(stale, outage *monitor.Stale) *monitor.Stale {
	if outage == nil {
		return stale
	}
	if stale != nil && stale.AgeMs > outage.AgeMs {
		outage.AsOfMs, outage.AgeMs = stale.AsOfMs, stale.AgeMs
	}
	return outage
}
