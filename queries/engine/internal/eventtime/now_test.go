package eventtime

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"leat/dataflow"
	"leat/internal/fault"
	"leat/queries/engine/internal/input"
	"leat/queries/plan"
	"leat/queries/querytest"
	"leat/queries/stored/checkpoint"
)

// timedJob is what a NowKeeper works with: a source, and operators in which one row waits.
type timedJob struct {
	answer    completeness
	err       error
	questions int
	due       dataflow.Time
	now       dataflow.Now // of the operators
}

func (j *timedJob) completeUpTo(context.Context, []checkpoint.Position, dataflow.Time) (completeness, error) {
	j.questions++
	return j.answer, j.err
}

func (j *timedJob) SetNow(now dataflow.Now) { j.now = now }

func (j *timedJob) Due() (dataflow.Time, error) { return j.due, nil }

// keeper returns a NowKeeper at the time 10 with the given sources.
func (j *timedJob) keeper(sources ...timeSource) *NowKeeper {
	j.now = dataflow.Now{Time: 10, Settled: 10}
	readers := &input.Sources{Partitions: make([]plan.Partitions, len(sources))}
	return &NowKeeper{Now: j.now, operators: j, sources: sources, readers: readers, clock: querytest.BubbleClock{}}
}

func TestTimeFollowsTheSlowestSource(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		job, other := &timedJob{due: 40}, &timedJob{answer: completeness{time: 50}}
		k := job.keeper(job, other)
		follow := func(answer, want dataflow.Time) {
			t.Helper()
			job.answer.time = answer
			if due, err := k.Follow(t.Context()); err != nil || job.now != (dataflow.Now{Time: want, Settled: 10}) || due != (want >= 40) {
				t.Fatalf("after %d: now is %+v, due %v, error %v", answer, job.now, due, err)
			}
		}
		follow(30, 30)
		follow(dataflow.MinTime, 30)
		other.err = fault.New(fault.Unavailable, "no_leader", "no leader")
		follow(60, 30)
		other.err = nil
		follow(60, 30) // it does not wait for that source in every epoch
		time.Sleep(sourceTimeout)
		follow(60, 50)
		k.Settle()
		if job.now != (dataflow.Now{Time: 50, Settled: 50}) {
			t.Errorf("now is %+v after the changes", job.now)
		}
		if p, err := k.Progress(); err != nil || p.Time != 50 || p.Settled != 50 || p.Due == nil || *p.Due != 40 {
			t.Errorf("progress %+v, error %v", p, err)
		}
		other.err = fault.New(fault.Corrupt, "corrupt_record", "damaged")
		if _, err := k.Follow(t.Context()); err == nil {
			t.Error("a lasting error only holds the time back")
		}
	})
}

func TestWaitingForTheNextRow(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		job       timedJob
		due       bool
		wait      time.Duration
		questions int
	}{
		"no row waits":         {job: timedJob{due: dataflow.MaxTime}},
		"it was due before":    {job: timedJob{due: 10}, due: true},
		"it has become due":    {job: timedJob{due: 20, answer: completeness{20, 20}}, due: true, questions: 1},
		"in a moment":          {job: timedJob{due: 21, answer: completeness{20, 20}}, wait: minTimeCheck, questions: 1},
		"in a second":          {job: timedJob{due: 1020, answer: completeness{20, 20}}, wait: time.Second, questions: 1},
		"much later":           {job: timedJob{due: 1 << 50, answer: completeness{20, 20}}, wait: MaxTimeCheck, questions: 1},
		"the source is behind": {job: timedJob{due: 30, answer: completeness{20, 9000}}, wait: sourceTimeout / 4, questions: 1},
		"the source is down": {
			job:  timedJob{due: 20, answer: completeness{20, 20}, err: fault.New(fault.Unavailable, "no_leader", "no leader")},
			wait: sourceTimeout, questions: 1,
		},
	} {
		k := c.job.keeper(&c.job)
		due, err := k.Await(t.Context())
		if err != nil || due != c.due || k.wait != c.wait || c.job.questions != c.questions {
			t.Errorf("%s: due %v, wait %v, %d questions, error %v", name, due, k.wait, c.job.questions, err)
		}
	}
}
