package eventtime

import (
	"context"
	"testing"

	"leat/dataflow"
	"leat/log"
	"leat/queries/plan"
	"leat/queries/querytest"
	"leat/queries/querytest/fakebus"
	"leat/queries/spec"
	"leat/queries/stored/checkpoint"
)

// readQuery is a query that reads the topic "in", as the queryTime of its reader sees it. Log time is 1000, and the two
// records of the topic were appended at 100 and 200.
type readQuery struct {
	Writers
	*fakebus.Bus
	t     *testing.T
	saved checkpoint.Checkpoint
	time  *queryTime
}

func newReadQuery(t *testing.T) *readQuery {
	q := &readQuery{Bus: querytest.Bus(t, nil), t: t}
	if err := q.CreateTopic("results", 1); err != nil {
		t.Fatal(err)
	}
	for _, ms := range []int64{100, 200} {
		q.SetTime(ms)
		querytest.Append(t, q.Bus, 0, "{}")
	}
	q.SetTime(1000)
	results := &plan.Source{}
	results.Writer = &spec.Writer{Name: "w"}
	q.time = &queryTime{
		results: topicTime{topics: q.Bus, topic: "results"}, input: results,
		factory: &timeSourceFactory{topics: q.Bus, writers: q}, reached: dataflow.MinTime,
	}
	return q
}

func (q *readQuery) AppendedTopics(context.Context, *spec.Writer) ([]string, error) { return nil, nil }

func (q *readQuery) Progress(context.Context, *spec.Writer) ([]plan.Source, checkpoint.Frontier, error) {
	var in plan.Source
	in.Topic = "in"
	return []plan.Source{in}, q.saved.Frontier(), nil
}

// commit appends one result, and sets the writer's progress in its source to at.
func (q *readQuery) commit(at checkpoint.PartitionProgress) {
	q.saved.Sources = []checkpoint.SourceProgress{{Partitions: []checkpoint.PartitionProgress{at}}}
	if err := q.Append("results", 0, []byte("{}")); err != nil {
		q.t.Fatal(err)
	}
}

// want checks the time of a job that has read the given number of results.
func (q *readQuery) want(results log.Offset, want dataflow.Time) {
	q.t.Helper()
	if c, err := q.time.completeUpTo(q.t.Context(), []checkpoint.Position{{Next: results}}, 0); err != nil || c.time != want {
		q.t.Errorf("after %d results the time is %d, want %d; error %v", results, c.time, want, err)
	}
}

func TestTimeWaitsForTheResultsOfTheWriter(t *testing.T) {
	t.Parallel()
	q := newReadQuery(t)
	q.commit(checkpoint.PartitionProgress{Offset: 0})
	q.want(0, dataflow.MinTime)
	q.want(0, dataflow.MinTime)
	q.commit(checkpoint.PartitionProgress{Offset: 1})
	q.want(0, dataflow.MinTime)
	q.want(1, 100) // the writer stays ahead, but its first answer holds now
	q.commit(checkpoint.PartitionProgress{Offset: 2})
	q.want(1, 100)
	q.want(2, 200)
	q.want(3, 1000)
	q.SetTime(2000) // the writer is idle
	q.want(3, 2000)
}

func TestCompleteTimeOfAWriter(t *testing.T) {
	t.Parallel()
	one, two := new(log.Offset(1)), new(log.Offset(2))
	for name, c := range map[string]struct {
		saved checkpoint.Checkpoint
		at    checkpoint.PartitionProgress
		want  dataflow.Time
	}{
		"it has read everything":     {at: checkpoint.PartitionProgress{Offset: 2}, want: 1000},
		"it has a backlog":           {at: checkpoint.PartitionProgress{Offset: 1}, want: 200},
		"it holds changes":           {at: checkpoint.PartitionProgress{Offset: 2, Emitted: one}, want: 200},
		"a row is due":               {checkpoint.Checkpoint{Now: &checkpoint.NowProgress{Time: 300, Settled: 300, Due: new(int64(500))}}, checkpoint.PartitionProgress{Offset: 2}, 500},
		"no row is due":              {checkpoint.Checkpoint{Now: &checkpoint.NowProgress{Time: 300, Settled: 300}}, checkpoint.PartitionProgress{Offset: 2}, 1000},
		"it holds rows that are due": {checkpoint.Checkpoint{Now: &checkpoint.NowProgress{Time: 900, Settled: 300}}, checkpoint.PartitionProgress{Offset: 2, Emitted: two}, 300},
		"it writes its last rows":    {at: checkpoint.PartitionProgress{Offset: 2, Stop: two}, want: dataflow.MinTime},
		"it has completed":           {checkpoint.Checkpoint{Completed: true}, checkpoint.PartitionProgress{Offset: 1, Stop: one}, 1000},
	} {
		t.Run(name, func(t *testing.T) {
			q := newReadQuery(t)
			q.saved = c.saved
			q.commit(c.at)
			q.want(0, dataflow.MinTime)
			q.want(1, c.want)
		})
	}
}
