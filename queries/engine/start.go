package engine

import (
	"context"
	"fmt"

	"leat/dataflow"
	"leat/internal/fault"
	"leat/log/bus"
	"leat/queries/engine/checkpoint"
	"leat/queries/plan"
	tablestore "leat/queries/source/store"
	"leat/queries/spec"
)

// firstCheckpoint decides where a query begins to read and where a bounded run ends. With atCuts, the end of a source
// that follows cuts is left open, see cuts.endBounded.
func firstCheckpoint(topics Topics, p *plan.Plan, atCuts bool) (checkpoint.Checkpoint, error) {
	c := checkpoint.Checkpoint{Query: p.Name}
	found := map[string]foundTopic{}
	for i := range p.Sources {
		source := &p.Sources[i]
		topic, known := found[source.Topic]
		if !known {
			var err error
			if topic, err = findTopic(topics, source.Topic); err != nil {
				return c, err
			}
			found[source.Topic] = topic
		}
		s, err := topic.firstProgress(topics, source)
		if err != nil {
			return c, err
		}
		if atCuts && source.Cuts {
			s.Partitions[0].Stop = nil
		}
		c.Sources = append(c.Sources, s)
	}
	return c, nil
}

// foundTopic is a topic as it was when the query began. The sources of a self-join share it, so that both sides have
// the same records although more are being appended.
type foundTopic struct {
	id         uint64
	partitions []bus.Partition
}

func findTopic(topics Topics, name string) (found foundTopic, err error) {
	topic, ok := topics.Topic(name)
	if !ok {
		return found, errNoTopic(name)
	}
	found.id = topic.ID
	for i := range topic.Partitions {
		p, err := topics.Partition(name, i)
		if err != nil {
			return found, fmt.Errorf("look at %s/%d: %w", name, i, err)
		}
		found.partitions = append(found.partitions, p)
	}
	return found, nil
}

func (t *foundTopic) firstProgress(topics Topics, source *plan.Source) (s checkpoint.SourceProgress, err error) {
	s = checkpoint.SourceProgress{TopicID: t.id, Partitions: make([]checkpoint.PartitionProgress, len(t.partitions))}
	for i, p := range t.partitions {
		start, err := source.StartIn(topics, p)
		if err != nil {
			return s, err
		}
		s.Partitions[i].Offset, s.Partitions[i].From = start, start
		if source.UntilEnd {
			stop := max(start, p.Acknowledged())
			s.Partitions[i].Stop = &stop
		}
	}
	return s, nil
}

func errNoTopic(name string) error {
	return fault.New(fault.NotFound, spec.CodeUnknownTopic, "source topic %q does not exist", name)
}

// fixedTime returns the value of now() for the first checkpoint of a bounded run, nil for other runs. It is called
// before the ends of the partitions are taken, so that these include all records before it.
func (c *claimer) fixedTime(ctx context.Context) (*checkpoint.NowProgress, error) {
	if !c.plan.Timed() || !hasFixedTime(c.plan, c.transient) {
		return nil, nil
	}
	now := dataflow.MinTime
	if len(c.plan.Sources) == 0 {
		now = dataflow.Time(c.clock.Now().UnixMilli())
	}
	for _, topic := range c.plan.Topics() {
		times, err := c.topics.LogTimes(ctx, topic, int64(dataflow.MinTime))
		if err != nil {
			return nil, fmt.Errorf("ask for the log time of topic %q: %w", topic, err)
		}
		for _, at := range times {
			now = max(now, dataflow.Time(at.LogMs))
		}
	}
	now, err := c.limitToCuts(now)
	return &checkpoint.NowProgress{Time: now, Settled: now}, err
}

// limitToCuts returns now() for a bounded run. It is not after the clock of a source that the run reads, if that is
// known.
func (c *claimer) limitToCuts(now dataflow.Time) (dataflow.Time, error) {
	for _, name := range c.plan.Topics() {
		topic, _ := c.topics.Topic(name)
		if !topic.Owned || c.transient {
			continue
		}
		p, err := c.topics.Partition(name, 0)
		if err != nil {
			return 0, fmt.Errorf("look at %s: %w", name, err)
		}
		cut, err := tablestore.LoadCut(c.store.docs, p.Shard, topic.Source())
		if err != nil {
			return 0, fmt.Errorf("ask for the time of source %q: %w", topic.Source(), err)
		}
		if cut.ClockMs > 0 {
			now = min(now, dataflow.Time(cut.ClockMs))
		}
	}
	return now, nil
}
