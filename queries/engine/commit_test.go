package engine

import (
	"context"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"leat/log"
	"leat/log/bus"
	"leat/queries/querytest"
	"leat/queries/querytest/fakebus"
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
		behind := &sources{readers: []*partitionReader{{end: c.backlog, stop: -1, limit: -1}}}
		p := pacer{snapshotTime: c.snapshot}
		p.flow = &flow{options: new(Options{}.withDefaults(1)), sources: behind}
		if got := p.shortestEpoch(); got != c.want {
			t.Errorf("%+v: got %v", c, got)
		}
	}
}
