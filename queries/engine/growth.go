package engine

import (
	"cmp"
	"slices"

	"leat/dataflow"
	"leat/queries/engine/checkpoint"
	"leat/queries/plan"
)

// A topic can get more partitions while a query reads it. The query commits what it has, and begins again from that
// checkpoint with the new partitions in it. They are read from their first record on, with an idle marker at the
// watermark that the query had: so they do not hold back the watermark that the other partitions have reached. A
// bounded run has decided at its start what it reads.

// growth finds partitions that were added to the sources.
type growth struct {
	plan   *plan.Plan
	topics Topics
	store  *store
}

// newPartitions returns how many partitions of a source have been added to its topic since the last checkpoint.
func (g *growth) newPartitions(source int) int {
	from := &g.plan.Sources[source]
	topic, ok := g.topics.Topic(from.Topic)
	if saved := &g.store.saved.Sources[source]; ok && !from.UntilEnd && topic.ID == saved.TopicID {
		return max(int(topic.Partitions)-len(saved.Partitions), 0)
	}
	return 0
}

// found reports whether a source has new partitions.
func (g *growth) found() bool {
	for i := range g.store.saved.Sources {
		if g.newPartitions(i) > 0 {
			return true
		}
	}
	return false
}

// withNewPartitions adds the new partitions to the progress of the sources.
func (g *growth) withNewPartitions() ([]checkpoint.SourceProgress, error) {
	all := slices.Clone(g.store.saved.Sources)
	if g.store.saved.Deferred != nil { // the job finds them when it has saved its state
		return all, nil
	}
	for i := range all {
		s, w := &all[i], watermarkAt(&g.store.saved, g.plan, g.plan.Sources[i].Apart)
		for range g.newPartitions(i) {
			number := len(s.Partitions)
			p, err := g.topics.Partition(g.plan.Sources[i].Topic, int32(number))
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
