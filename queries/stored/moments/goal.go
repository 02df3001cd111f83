package moments

import (
	"context"
	"fmt"
	"time"

	"leat/log"
	"leat/log/bus"
	"leat/queries/output"
	"leat/queries/spec"
	"leat/queries/stored/checkpoint"
)

// firstEpochTime is how long a job on another node gets for the rows that follow from no record, such as a count of 0.
const firstEpochTime = 500 * time.Millisecond

// Backlog returns how far a query has to read its inputs to have what is in them now: the ends of Newest, by input and
// partition. They are nil for an input that does not exist.
func (f *Finder) Backlog(inputs []*spec.Source) (_ [][]log.Offset, err error) {
	ends := make([][]log.Offset, len(inputs))
	for i := 0; i < len(inputs) && err == nil; i++ {
		ends[i], err = f.newestEnds(inputs[i].Topic)
	}
	return ends, err
}

// newestEnds is Newest for one topic. It builds no Cut, because that takes as long as the rest of a SELECT by key.
func (f *Finder) newestEnds(name string) ([]log.Offset, error) {
	if id, isResults := output.Results.Owner(name); isResults {
		switch w, err := f.writerOf(id, name); {
		case err != nil, w.saved == nil:
			return nil, err
		case w.saved.Whole != nil:
			return []log.Offset{*w.saved.Whole}, nil
		}
	}
	topic, _ := f.Topics.Topic(name)
	var ends []log.Offset
	for p := range topic.Partitions {
		at, err := f.Topics.Partition(name, p)
		if err != nil {
			return nil, fmt.Errorf("look at %s/%d: %w", name, p, err)
		}
		if topic.Owned {
			cut, err := f.CutOf(at.Shard, topic.Source())
			return []log.Offset{cut.Topics[topic.ID].End}, err
		}
		ends = append(ends, at.Next)
	}
	return ends, nil
}

// Goal is the wait of a client for one query to process its Backlog. Unlike a cut, a goal may be passed, so it needs no
// pin and also suits a query that is not in step.
type Goal struct {
	seeker Seeker
	query  Query
	ends   [][]log.Offset

	// RewriteEdit, unless it is 0, is an edit whose rows the query has to write too, see checkpoint.Rewrite.
	RewriteEdit uint64

	// Seen is the progress of the query at the last call of Try, which must not be changed. It is nil if there is none.
	Seen *checkpoint.Checkpoint
}

// Progress says where a query is in relation to a Goal.
type Progress int

const (
	// Underway means that the query has yet to reach the goal.
	Underway Progress = iota
	// Reached means that its results have all that follows from the records before the goal.
	Reached
	// Ending means that it stops before the goal, because a rebuild is replacing it.
	Ending
	// Ended is like Ending for a query that has stopped.
	Ended
)

// NewGoal returns the goal for what the inputs of a query have now.
func (f *Finder) NewGoal(q Query, inputs []*spec.Source, clock bus.Clock) (Goal, error) {
	ends, err := f.Backlog(inputs)
	return Goal{seeker: Seeker{Finder: f, Clock: clock, Urgent: true}, query: q, ends: ends}, err
}

// Share lowers the goal to the ends that earlier goals had in the same topics, and adds its other ends to these. So a
// client that awaits several queries does not also wait for the records that arrive meanwhile.
func (g *Goal) Share(inputs []*spec.Source, byTopic map[string][]log.Offset) {
	for i, input := range inputs {
		if earlier := byTopic[input.Topic]; len(earlier) == len(g.ends[i]) {
			for p, end := range earlier {
				g.ends[i][p] = min(g.ends[i][p], end)
			}
		}
		byTopic[input.Topic] = g.ends[i]
	}
}

// Try looks at the query without waiting. job is what its job has last reported, if that runs on this node.
func (g *Goal) Try(job *checkpoint.Live, local bool) (Progress, error) {
	f := g.seeker.Finder
	saved, err := f.Checkpoints.Load(f.Docs, g.query.Shard, g.query.ID)
	if saved == nil {
		g.query.version, g.Seen = 0, nil
		return Underway, err
	}
	c := job.Latest(&saved.Checkpoint)
	g.query.version, g.Seen = saved.Version, c
	hasBegun := c.Epoch > 0 || job.Settled != nil ||
		!local && g.seeker.Clock.Now().Sub(time.UnixMilli(saved.WrittenMs)) > firstEpochTime
	switch hasEmitted := c.HasEmitted(g.ends); {
	case saved.Ends != nil && !hasEmitted && saved.Completed:
		return Ended, nil
	case saved.Ends != nil && !hasEmitted:
		return Ending, nil
	case saved.Completed, hasBegun && hasEmitted && saved.HasRewritten(g.RewriteEdit):
		return Reached, nil
	}
	return Underway, nil
}

// Wait hurries the query, and returns when the next call of Try may have another result.
func (g *Goal) Wait(ctx context.Context) error {
	return g.seeker.Wait(ctx, &Cut{Behind: []Query{g.query}, docs: []docVersion{g.query.checkpoint()}})
}
