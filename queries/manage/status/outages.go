package status

import (
	"time"

	"leat/log/bus"
	"leat/queries/engine/monitor"
	"leat/queries/plan"
	"leat/queries/stored/catalogue"
)

// Health tells which shards this node cannot serve.
type Health interface {
	// Outages returns the shards that this node cannot serve, with the reasons. It never blocks.
	Outages() map[uint64]bus.Serving
	// ServingChanged returns a channel that is closed soon after Outages has changed.
	ServingChanged() <-chan struct{}
	// Age returns how long an outage has lasted. It uses a monotonic clock, not the node's wall clock.
	Age(since time.Time) time.Duration
	Locate(topic string, partition int32) (bus.Location, bool)
}

// Outage returns a staleness report if the named query depends on a shard that this node cannot serve, and otherwise
// nil. Unlike the other causes of staleness, an outage can differ between nodes.
func (sr *Reader) Outage(name string) *monitor.Stale {
	if sr.config.Health == nil {
		return nil
	}
	outages := sr.config.Health.Outages()
	return monitor.StaleByOutage(outages, sr.config.Health.Age, func(shard uint64) bool {
		q, err := sr.catalogue.Find(name)
		if err != nil {
			return false
		}
		// An unavailable input shard stops the job only if the shard has no leader at all, or if the job runs on this
		// node. A job on another node may still reach the shard.
		stopsJob := outages[shard].Reason == bus.NoLeader || sr.node.Leads(q.Shard)
		return q.Shard == shard || stopsJob && sr.readsShard(q, shard, map[string]bool{})
	})
}

// OutageChanged returns a channel that is closed when Outage may have changed.
func (sr *Reader) OutageChanged() <-chan struct{} {
	if sr.config.Health == nil {
		return nil
	}
	return sr.config.Health.ServingChanged()
}

// readsShard reports whether q reads a partition in shard, directly or through upstream queries. It skips the queries
// in visited.
func (sr *Reader) readsShard(q *catalogue.Query, shard uint64, visited map[string]bool) bool {
	if q.Parsed == nil || visited[q.Name] {
		return false
	}
	visited[q.Name] = true
	for _, in := range plan.SourcesOf(q.Parsed) {
		topic, _ := sr.topics.Topic(in.Topic)
		for p := range topic.Partitions {
			if at, _ := sr.config.Health.Locate(in.Topic, p); at.Shard == shard {
				return true
			}
		}
		if in.Writer == nil {
			continue
		}
		if writer, err := sr.catalogue.Find(in.Writer.Name); err == nil && sr.readsShard(writer, shard, visited) {
			return true
		}
	}
	return false
}

// withOutage merges two staleness reports, either of which may be nil. A shard outage takes precedence as the cause,
// because the other report is then based on outdated data. The greater of the two ages is kept.
func withOutage(stale, outage *monitor.Stale) *monitor.Stale {
	if outage == nil {
		return stale
	}
	if stale != nil && stale.AgeMs > outage.AgeMs {
		outage.AsOfMs, outage.AgeMs = stale.AsOfMs, stale.AgeMs
	}
	return outage
}
