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
//
// A partition floats if it is read from its oldest record, or if anyStart is true. The results of another query never
// float, because they are kept until they are read. If there is nothing to read, the query has read all there is, and
// nothing floats.
func FirstCheckpoint(topics bus.Topics, p *plan.Plan, atCuts, anyStart bool) (checkpoint.Checkpoint, error) {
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
	for i, s := range c.Sources {
		for number, at := range found[p.Sources[i].Topic].partitions {
			if start := s.Partitions[number].From; p.Sources[i].Writer == nil && (anyStart || start == at.First) {
				s.Partitions[number].Floating = &at.Next
			}
		}
	}
	hasRecords := func(at checkpoint.PartitionProgress) bool { return at.Floating != nil && *at.Floating > at.From }
	if !c.HasPartition(hasRecords) {
		for _, s := range c.Sources {
			Anchor(s.Partitions)
		}
	}
	return c, nil
}

// Anchor fixes the start of some partitions in a first checkpoint.
func Anchor(partitions []checkpoint.PartitionProgress) {
	for i := range partitions {
		partitions[i].Floating = nil
	}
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
