package input

import (
	"cmp"
	"fmt"
	"slices"

	"leat/dataflow"
	"leat/internal/fault"
	"leat/internal/howto"
	"leat/log/bus"
	"leat/queries/plan"
	"leat/queries/stored/checkpoint"
)

// A topic can gain partitions while a query reads it. The job then commits its epoch, and restarts from the resulting
// checkpoint. It reads each new partition from the first record. A new partition starts with an idle marker at the
// query's current watermark, so the watermark does not regress. A bounded run ignores new partitions.

// TopicWatch notices when the source topics of a job get more partitions, or are deleted or replaced.
type TopicWatch struct {
	Plan   *plan.Plan
	Topics bus.Topics
	Saved  *checkpoint.Checkpoint // points to the job's last durable checkpoint
}

// newPartitions returns how many partitions of a source have been added to its topic since the last checkpoint.
func (g *TopicWatch) newPartitions(source int) int {
	from := &g.Plan.Sources[source]
	topic, ok := g.Topics.Topic(from.Topic)
	if saved := &g.Saved.Sources[source]; ok && !from.UntilEnd && topic.ID == saved.TopicID {
		return max(int(topic.Partitions)-len(saved.Partitions), 0)
	}
	return 0
}

// HasNewPartitions reports whether a source has new partitions.
func (g *TopicWatch) HasNewPartitions() bool {
	for i := range g.Saved.Sources {
		if g.newPartitions(i) > 0 {
			return true
		}
	}
	return false
}

// WithNewPartitions returns a copy of Saved.Sources that includes the new partitions.
func (g *TopicWatch) WithNewPartitions() ([]checkpoint.SourceProgress, error) {
	all := slices.Clone(g.Saved.Sources)
	// The saved operator state is older than the checkpoint. Add no partitions until the state has caught up.
	if g.Saved.Deferred != nil {
		return all, nil
	}
	for i := range all {
		s, w := &all[i], watermarkAt(g.Saved, g.Plan, g.Plan.Sources[i].Apart)
		for range g.newPartitions(i) {
			number := len(s.Partitions)
			p, err := g.Topics.Partition(g.Plan.Sources[i].Topic, int32(number))
			if err != nil {
				return nil, err
			}
			added := checkpoint.PartitionProgress{Offset: p.First, Guided: s.Partitions[0].Guided}
			if w != dataflow.MinTime {
				added.Idle = &checkpoint.IdleMarker{Offset: p.First, Watermark: w}
			}
			s.Began = cmp.Or(s.Began, number)
			s.Partitions = append(slices.Clip(s.Partitions), added)
		}
	}
	return all, nil
}

// watermarkAt returns the lowest watermark of the unfinished partitions in checkpoint c. It considers only inputs whose
// plan.Source.Apart flag equals the apart argument.
func watermarkAt(c *checkpoint.Checkpoint, queryPlan *plan.Plan, apart bool) dataflow.Time {
	w := dataflow.MaxTime
	for i := range c.Sources {
		for _, p := range c.Sources[i].Partitions {
			if !p.Finished() && queryPlan.Sources[i].Apart == apart {
				w = min(w, p.Watermark(queryPlan.Sources[i].WatermarkDelay()))
			}
		}
	}
	return w
}

// CheckTopics returns an error if a source topic has been deleted or replaced, or if the checkpoint is incompatible
// with the plan.
func (g *TopicWatch) CheckTopics() error {
	p := g.Plan
	for i := range p.Sources {
		name := p.Sources[i].Topic
		if _, ok := g.Topics.Topic(name); ok {
			continue
		}
		if p.IsOnce() && len(g.Saved.Sources) > 0 {
			return errDeletedMeanwhile(name)
		}
		return errNoTopic(name)
	}
	if err := g.checkSourceOrder(); err != nil {
		return p.Misfit(err)
	}
	return g.CheckReplaced()
}

// checkSourceOrder returns an error if the checkpoint and the plan differ in the number or order of their sources. It
// matches topics by ID and ignores unknown IDs, so it does not detect a recreated topic; CheckReplaced does.
func (g *TopicWatch) checkSourceOrder() error {
	p := g.Plan
	saved := g.Saved.Sources
	if len(saved) > 0 && len(saved) != len(p.Sources) {
		return fmt.Errorf("the saved state has %d sources, but the plan has %d", len(saved), len(p.Sources))
	}
	var ids []uint64
	names := p.Topics()
	for _, name := range names {
		topic, _ := g.Topics.Topic(name)
		ids = append(ids, topic.ID)
	}
	for i := range saved {
		if at := slices.Index(ids, saved[i].TopicID); at >= 0 && ids[i] != saved[i].TopicID {
			return fmt.Errorf("source %d is topic %q in the state, and %q in the plan", i+1, names[at], names[i])
		}
	}
	return nil
}

func errDeletedMeanwhile(topic string) error {
	return fault.New(fault.NotFound, "unknown_topic", "topic %q was deleted while it was being read", topic)
}

// CheckReplaced returns an error if a source topic was deleted and recreated. Reads identify a topic by name, so they
// cannot detect this. The job must therefore call CheckReplaced between reading records and committing the epoch.
func (g *TopicWatch) CheckReplaced() error {
	p := g.Plan
	// If the query has not read anything yet, its checkpoint lists no sources, and there is nothing to check.
	for i := range g.Saved.Sources {
		topic, ok := g.Topics.Topic(p.Sources[i].Topic)
		if of := &g.Saved.Sources[i]; ok && (topic.ID != of.TopicID || int(topic.Partitions) < len(of.Partitions)) {
			if p.IsOnce() {
				return errDeletedMeanwhile(topic.Name)
			}
			return fault.New(fault.NotFound, "unknown_topic",
				"source topic %q was deleted and created again: %s with %s starts the query over with the new topic",
				topic.Name, howto.RestartQuery.For(p.Name), howto.AllowLoss)
		}
	}
	return nil
}
