package confirmation

import (
	"testing"
	"time"

	"leat/log/bus"
	"leat/queries/node/supervisor"
	"leat/queries/querytest/fakebus"
)

const topicID = 7

// scene is also the clock of its publishers.
type scene struct {
	*testing.T
	bus *fakebus.Bus
	now time.Time
}

func newScene(t *testing.T) *scene {
	t.Parallel()
	return &scene{t, fakebus.New(), time.UnixMilli(1e12)}
}

func (s *scene) Now() time.Time                       { return s.now }
func (s *scene) After(time.Duration) <-chan time.Time { return nil }

func (s *scene) publisher() *Publisher {
	return NewPublisher(s.bus, supervisor.Node{Clock: s}, fakebus.DataShard, "prod")
}

// fetch confirms the first partitions once a second.
func (s *scene) fetch(p *Publisher, partitions int32, times int, f Fetch) {
	s.Helper()
	for range times {
		s.now = s.now.Add(time.Second)
		f.Sent = s.now
		for partition := range partitions {
			p.Confirm(topicID, partition, f)
		}
		if err := p.Publish(s.Context()); err != nil {
			s.Fatal(err)
		}
	}
}

func (s *scene) wantSilence(partition int32, seconds int64) {
	s.Helper()
	t, err := Load(s.bus, fakebus.DataShard, "prod", topicID)
	if got := t.Partition(partition); err != nil || got.SilentMs() != seconds*1000 {
		s.Errorf("partition %d is %+v, %v, want %d s of silence", partition, got, err, seconds)
	}
}

func TestOnlyConfirmedTimeIsSilence(t *testing.T) {
	s := newScene(t)
	p := s.publisher()
	s.fetch(p, 2, 12, Fetch{End: 5})
	s.wantSilence(1, 10)
	s.fetch(p, 1, 10, Fetch{End: 5})
	s.wantSilence(0, 20)
	s.wantSilence(1, 10)
	s.fetch(p, 2, 10, Fetch{End: 5, Open: true})
	s.fetch(p, 2, 2, Fetch{End: 5})
	s.wantSilence(1, 11)
	p.Interrupt(topicID, 1)
	s.fetch(p, 2, 1, Fetch{End: 5})
	s.wantSilence(1, 11)
	s.fetch(p, 2, 1, Fetch{End: 6})
	s.wantSilence(1, 0)
}

func TestNewRunContinuesSilence(t *testing.T) {
	s := newScene(t)
	old, next := s.publisher(), s.publisher()
	s.fetch(old, 2, 12, Fetch{End: 5})
	s.fetch(next, 1, 7, Fetch{End: 5})
	s.wantSilence(0, 15)
	s.wantSilence(1, 10)
	if err := old.Publish(t.Context()); !bus.IsFenced(err) {
		t.Errorf("the old run got %v", err)
	}
	next.Keep(nil)
	s.fetch(next, 0, 1, Fetch{})
	if left := s.bus.Stored(fakebus.DataShard, topicKey("prod", topicID)); len(left) > 0 {
		t.Errorf("the document of a removed topic is left: %s", left[0].Value)
	}
}

func TestIdleSourceWritesOnlyHeartbeats(t *testing.T) {
	s := newScene(t)
	p, bytes := s.publisher(), 0
	s.fetch(p, 1000, 2, Fetch{})
	s.bus.Watch(func(txn bus.Txn) {
		for _, doc := range txn.Puts {
			bytes += len(doc.Value)
		}
	})
	s.fetch(p, 1000, 10, Fetch{})
	s.wantSilence(999, 10)
	if bytes > 200 {
		t.Errorf("ten writes had %d bytes", bytes)
	}
}
