package engine

import (
	"context"
	"errors"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"leat/dataflow"
	"leat/log"
	"leat/log/bus"
	"leat/queries/engine/activity"
	"leat/queries/engine/internal/epochoutput"
	"leat/queries/engine/internal/epochstore"
	"leat/queries/engine/internal/input"
	"leat/queries/querytest"
	"leat/queries/querytest/fakebus"
	"leat/queries/stored/checkpoint"
)

// slowCommits is a bus on which the first epoch with results is not durable before records behind it have
// been read.
type slowCommits struct {
	*fakebus.Bus
	behind log.Offset
	read   chan struct{}
	once   sync.Once
}

func (s *slowCommits) Read(topic string, p int32, from log.Offset, max int, buf []byte) (log.Frames, error) {
	if from >= s.behind {
		s.once.Do(func() { close(s.read) })
	}
	return s.Bus.Read(topic, p, from, max, buf)
}

func (s *slowCommits) Transact(ctx context.Context, t bus.Txn) (bus.TxnResult, error) {
	if len(t.Appends) > 0 {
		<-s.read
	}
	return s.Bus.Transact(ctx, t)
}

// TestCommitsWhileReading: the job reads the next epoch while the last one is being committed. If it did not,
// all would wait for ever, which synctest reports.
func TestCommitsWhileReading(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		b := querytest.Bus(t, nil)
		for range 10 { // as many frames, one for each epoch
			querytest.Append(t, b, 0, slices.Repeat([]string{`{"t":1}`}, 10)...)
		}
		plan := querytest.Plan(t, b, `{"name":"q","source":{"topic":"in","until":"end"},"filter":"t == 1"}`)
		config := trialConfig(b, plan, Options{EpochRows: 10, BatchRows: 10, ReadBytes: 1, Workers: 1, FixedEpochs: true})
		slow := &slowCommits{Bus: b, behind: 10, read: make(chan struct{})}
		config.Topics, config.Docs = slow, slow
		if err := NewJob(config).Run(t.Context()); err != nil {
			t.Fatal(err)
		}
	})
}

// TestShortestEpoch: expensive snapshots make epochs longer, but only during a backlog.
func TestShortestEpoch(t *testing.T) {
	t.Parallel()
	const ms = time.Millisecond
	for _, c := range []struct {
		backlog        log.Offset
		snapshot, want time.Duration
	}{
		{1 << 20, 20 * ms, 600 * ms},
		{1 << 20, 900 * ms, 2000 * ms},
		{100, 900 * ms, 0},
	} {
		behind := &input.Sources{Readers: []*input.Reader{{End: c.backlog, Stop: -1, Limit: -1}}}
		p := pacer{snapshotTime: c.snapshot}
		p.flow = &flow{options: new(Options{}.withDefaults(1)), sources: behind}
		if got := p.shortestEpoch(); got != c.want {
			t.Errorf("%+v: got %v", c, got)
		}
	}
}

// heldLog applies no transaction before open is closed.
type heldLog struct {
	bus.Documents
	open chan struct{}
}

func (h heldLog) Transact(ctx context.Context, t bus.Txn) (bus.TxnResult, error) {
	<-h.open
	return h.Documents.Transact(ctx, t)
}

// newTestStore returns the store of a query "q1" whose logs are empty.
func newTestStore(t *testing.T, b *fakebus.Bus) *epochstore.Store {
	t.Helper()
	s := epochstore.New(epochstore.Config{ID: "q1", Query: "q", Shard: fakebus.DataShard, Topics: b, Docs: b, Clock: querytest.BubbleClock{}})
	if err := s.CreateLogs(t.Context()); err != nil {
		t.Fatal(err)
	}
	return s
}

// commitRig has a committer without operators. The test sets what the job would answer.
type commitRig struct {
	committer
	t       *testing.T
	bus     *fakebus.Bus
	markers []*checkpoint.IdleMarker
	inputs  error
	behind  bool
	applied int // calls of applyMarkers
}

func withCommitter(t *testing.T, test func(r *commitRig)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		r := &commitRig{t: t, bus: fakebus.New()}
		s, epoch := newTestStore(t, r.bus), new(epochoutput.NewOutput(checkpoint.RowCounts{}, make([]dataflow.Step, 1), false))
		r.commitEnv = commitEnv{
			store: s, clock: querytest.BubbleClock{}, epoch: epoch, pace: &pacer{pacerEnv: pacerEnv{epoch: epoch}},
			deferral: &deferral{deferralEnv: deferralEnv{
				flow: &flow{options: new(Options{}.withDefaults(1))}, epoch: epoch, saved: &s.Saved, latest: r.latest,
				changedBytes: func() int64 { return 0 },
			}},
			prepare:      func(context.Context) ([]*checkpoint.IdleMarker, error) { return r.markers, nil },
			checkInputs:  func() error { return r.inputs },
			seal:         func([]*checkpoint.IdleMarker, bool) (checkpoint.Checkpoint, error) { return r.describe() },
			snapshot:     func(context.Context, *checkpoint.Checkpoint) (bus.Txn, error) { return bus.Txn{}, nil },
			applyMarkers: func() { r.applied++ },
			isBehind:     func() bool { return r.behind },
			help:         func(<-chan struct{}) {},
			report:       func(activity.Phase) {},
		}
		test(r)
	})
}

// describe returns the checkpoint after an epoch in which one more record has been read.
func (r *commitRig) describe() (checkpoint.Checkpoint, error) {
	next := *r.latest()
	next.Epoch++
	next.Rows.In++
	return next, nil
}

func (r *commitRig) check(err error) {
	r.t.Helper()
	if err != nil {
		r.t.Error(err)
	}
}

// wantStored waits for the pending commits, and checks the stored checkpoint.
func (r *commitRig) wantStored(epoch uint64, records int64) {
	r.t.Helper()
	r.check(r.finish(0))
	saved, _, err := checkpoint.Load(r.bus, fakebus.DataShard, "q1")
	if err != nil || saved.Epoch != epoch || saved.Rows.In != records {
		r.t.Errorf("epoch %d with %d records is stored, want %d with %d; error %v", saved.Epoch, saved.Rows.In, epoch, records, err)
	}
}

// TestWhatACommitWaitsFor counts the epochs that a job can end while none becomes durable.
func TestWhatACommitWaitsFor(t *testing.T) {
	t.Parallel()
	const epochs = 6
	for name, c := range map[string]struct {
		mode                       commitMode
		behind, markers, completed bool
		ended                      int
	}{
		"a backlog":             {mode: commitMode{overlap: 3}, behind: true, ended: 4},
		"no backlog":            {mode: commitMode{overlap: 3}, ended: 1},
		"a backlog with state":  {mode: commitMode{overlap: 3, stateful: true}, behind: true, ended: 1},
		"no overlap is allowed": {behind: true, ended: 1},
		"idle markers":          {mode: commitMode{overlap: 3}, behind: true, markers: true},
		"the last epoch":        {mode: commitMode{overlap: 3}, behind: true, completed: true},
	} {
		withCommitter(t, func(r *commitRig) {
			held := heldLog{r.bus, make(chan struct{})}
			r.store.Docs, r.mode, r.behind = held, c.mode, c.behind
			if c.markers {
				r.markers = []*checkpoint.IdleMarker{{}}
			}
			var job sync.WaitGroup
			ended := 0
			job.Go(func() {
				for ; ended < epochs; ended++ {
					r.check(r.commit(r.t.Context(), c.completed))
				}
			})
			synctest.Wait()
			if ended != c.ended || r.applied > 0 {
				r.t.Errorf("%s: %d epochs have ended, want %d; markers were applied %d times", name, ended, c.ended, r.applied)
			}
			close(held.open)
			job.Wait()
			r.wantStored(epochs, epochs)
			if c.markers && r.applied != epochs {
				r.t.Errorf("%s: markers were applied %d times", name, r.applied)
			}
		})
	}
}

func TestChangedInputsEndNoEpoch(t *testing.T) {
	t.Parallel()
	withCommitter(t, func(r *commitRig) {
		r.inputs = ErrTablesChanged
		for _, err := range []error{r.commit(r.t.Context(), false), r.skip(r.describe)} {
			if !errors.Is(err, ErrTablesChanged) {
				r.t.Errorf("the epoch has ended with %v", err)
			}
		}
		r.check(r.saveSkipped(r.t.Context()))
		r.wantStored(0, 0)
	})
}

func TestSkippedEpochsArePartOfTheNextCommit(t *testing.T) {
	t.Parallel()
	withCommitter(t, func(r *commitRig) {
		r.check(r.skip(r.describe))
		r.check(r.skip(r.describe))
		r.wantStored(0, 0)
		r.check(r.commit(r.t.Context(), false))
		r.wantStored(1, 3)

		stopped, stop := context.WithCancel(r.t.Context())
		stop()
		r.check(r.saveSkipped(stopped))
		r.wantStored(1, 3)
		r.check(r.skip(r.describe))
		r.check(r.saveSkipped(stopped))
		r.wantStored(2, 4)
	})
}
