package input

import (
	"cmp"
	"fmt"
	"slices"

	"leat/dataflow"
	"leat/internal/fault"
	"leat/internal/howto"
	"leat/queries/engine/checkpoint"
	"leat/queries/plan"
)

// A topic can get more partitions while a query reads it. The query commits what it has, and begins again from that
// checkpoint with the new partitions in it. They are read from their first record on, with an idle marker at the
// watermark that the query had: so they do not hold back the watermark that the other partitions have reached. A
// bounded run has decided at its start what it reads.

// TopicWatch finds partitions that were added to the sources.
type TopicWatch struct {
	Plan   *plan.Plan
	Topics Topics
	Saved  *checkpoint.Checkpoint // always the last one that is durable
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

// WithNewPartitions adds the new partitions to the progress of the sources.
func (g *TopicWatch) WithNewPartitions() ([]checkpoint.SourceProgress, error) {
	all := slices.Clone(g.Saved.Sources)
	if g.Saved.Deferred != nil { // the job finds them when it has saved its state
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

// watermarkAt returns the watermark at a checkpoint: that of the query, or of its sources with plan.Source.Apart.
func watermarkAt(c *checkpoint.Checkpoint, of *plan.Plan, apart bool) dataflow.Time {
	w := dataflow.MaxTime
	for i := range c.Sources {
		for _, p := range c.Sources[i].Partitions {
			if !p.Finished() && of.Sources[i].Apart == apart {
				w = min(w, p.Watermark(of.Sources[i].WatermarkDelay()))
			}
		}
	}
	return w
}

// CheckTopics returns an error if a source topic does not exist, or is another one.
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

// checkSourceOrder returns an error if the checkpoint was made for a plan with other sources, or with the same ones in
// another order. A topic that is created again gets an ID that no topic had before, so it is not taken for that.
func (g *TopicWatch) checkSourceOrder() error {
	p := g.Plan
	saved := g.Saved.Sources
	if len(saved) > 0 && len(saved) != len(p.Sources) {
		return fmt.Errorf("the state is that of %d sources, and the plan has %d", len(saved), len(p.Sources))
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

// CheckReplaced returns an error if a source topic was deleted and another one has its name. Partitions are read by the
// name of the topic, so records count only if this has been checked after they were read.
func (g *TopicWatch) CheckReplaced() error {
	p := g.Plan
	for i := range g.Saved.Sources { // empty before anything has been read
		topic, ok := g.Topics.Topic(p.Sources[i].Topic)
		if of := &g.Saved.Sources[i]; ok && (topic.ID != of.TopicID || int(topic.Partitions) < len(of.Partitions)) {
			if p.IsOnce() {
				return errDeletedMeanwhile(topic.Name)
			}
			return fault.New(fault.NotFound, "unknown_topic",
				"source topic %q was deleted; the topic that has its name now is another one: "+
					"%s starts the query over with it", topic.Name, howto.RestartQuery.For(p.Name))
		}
	}
	return nil
}
