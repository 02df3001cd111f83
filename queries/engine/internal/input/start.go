package input

import (
	"fmt"

	"leat/internal/fault"
	"leat/log/bus"
	"leat/queries/plan"
	"leat/queries/spec"
	"leat/queries/stored/checkpoint"
)

// FirstCheckpoint decides where a new query begins to read, and where a bounded run ends.
//
// If atCuts is true, inputs that are read from cut to cut (plan.Source.Cuts) get no stop offset yet. Package cuts sets
// their stop offsets later, when the job first reaches a consistent cut.
func FirstCheckpoint(topics bus.Topics, p *plan.Plan, atCuts bool) (checkpoint.Checkpoint, error) {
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

// foundTopic is a snapshot of a topic's offsets, taken when the query starts. Both sides of a self-join use the same
// snapshot, so concurrent appends cannot make them read different records.
type foundTopic struct {
	id         uint64
	partitions []bus.Partition
}

func findTopic(topics bus.Topics, name string) (found foundTopic, err error) {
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

func (t *foundTopic) firstProgress(topics bus.Topics, source *plan.Source) (s checkpoint.SourceProgress, err error) {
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
