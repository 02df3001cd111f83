package status

import (
	"leat/queries/engine/monitor"
	"leat/queries/stored/catalogue"
)

// SinkCause says that a sink cannot write to a topic, which is named as for writers.Index.SinksTo. Otherwise it returns
// the zero Wait.
func (sr *Reader) SinkCause(topic string) monitor.Wait {
	if s, found := sr.waitingSink(topic); found {
		return monitor.SinkCause(s.Version.Name, s.To)
	}
	return monitor.Wait{}
}

// waitingSink returns a sink that cannot write to a topic. It ignores errors, which the status of the writer reports.
func (sr *Reader) waitingSink(topic string) (_ catalogue.Sink, found bool) {
	sinks, _ := sr.config.Writers.SinksTo(topic)
	for _, s := range sinks {
		q := s.Version
		if sr.config.Health != nil {
			if _, isOut := sr.config.Health.Outages()[q.Shard]; isOut { // the readers of the topic do not wait for it
				continue
			}
		}
		stored, _ := sr.config.Checkpoints.Load(sr.docs, q.Shard, q.ID)
		if stored == nil {
			continue
		}
		report, _ := monitor.Published(sr.docs, q.Shard, q.ID, &stored.Checkpoint)
		if report.Sinks[monitor.SinkKey(s.To)] != "" {
			return s, true
		}
	}
	return catalogue.Sink{}, false
}

// addWaitingSink adds to the total a sink that cannot write to an input. The query itself is not stalled by that.
func (g *ageCalculator) addWaitingSink(total *staleness, in *input) {
	if in.UntilEnd {
		return
	}
	s, found := g.waitingSink(in.Topic)
	if !found {
		return
	}
	q, topic := s.Version, s.To.Log.Topic(s.Version.ID)
	sinceMs := q.CreatedMs // if the row is one of an earlier version, or cannot be found
	progress, _ := g.catalogue.SinkProgress(q, &s.To)
	if p, err := g.topics.Partition(topic, 0); err == nil && (progress.Done > 0 || q.Earlier == nil) {
		sinceMs = max(sinceMs, g.appendedMs(topic, p, progress.Done, sinceMs))
	}
	total.external, total.asOfMs = true, min(total.asOfMs, sinceMs)
	total.reportCause(monitor.SinkCause(q.Name, s.To), "")
}
