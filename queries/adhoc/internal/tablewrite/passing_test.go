package tablewrite

import (
	"context"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"leat/log/bus"
)

// TestInsertsPassALockThatWaitsForAProducer: that holds for the node of the lock, where they would wait for their turn,
// and for another node.
func TestInsertsPassALockThatWaitsForAProducer(t *testing.T) {
	inBubble(t, func(s *scene) {
		var end func(commit bool)
		s.script(map[int]func() error{1: func() (err error) {
			end, err = s.bus.Begin("producer", "t", 0, []byte("p"))
			return err
		}})
		s.twoShards = true
		var updating sync.WaitGroup
		updating.Go(func() { s.mustWrite(s.update("a", "x")) })
		synctest.Wait()
		s.mustWrite(insert("1", "a", "y"))
		s.writer = New(s)
		s.mustWrite(insert("2", "b", "y"))
		s.twoShards = false
		s.mustWrite(insert("3", "b", "y"))
		end(true)
		updating.Wait()
		s.want("lock[0 1] pass[0 1] append append commit pass[0 1] append append commit txn txn append commit",
			"=p a=1 b=2 b=3 y=1 y=2 y=3 x=+")
	})
}

// laterProducer is a log in which a further transaction follows the oldest one of each partition.
type laterProducer struct {
	*scene
	id atomic.Int64
}

func (l *laterProducer) Producers(context.Context, string, int32) ([]bus.ProducerState, error) {
	return []bus.ProducerState{{ID: l.id.Load(), OpenFrom: 1}}, nil
}

// TestWaitingInsertPassesOnlyBecauseOfAProducer: its transaction begins after the insert has begun to wait, and behind
// the records of the lock.
func TestWaitingInsertPassesOnlyBecauseOfAProducer(t *testing.T) {
	inBubble(t, func(s *scene) {
		later := &laterProducer{scene: s}
		later.id.Store(bus.MaxStatementProducer)
		s.writer, s.twoShards = New(later), true
		end, err := s.bus.Begin(bus.LockPrefix, "t", 0, []byte("locked"))
		if err != nil {
			s.t.Fatal(err)
		}
		var clients sync.WaitGroup
		inserted := make(chan struct{})
		clients.Go(func() {
			s.mustWrite(change{compute: func(ctx context.Context, a *Attempt) error {
				err := a.ReadKeys(ctx, [][]byte{{'x'}})
				select {
				case <-inserted:
				case <-ctx.Done():
				}
				return err
			}})
		})
		synctest.Wait()
		clients.Go(func() {
			defer close(inserted)
			s.mustWrite(insert("1", "a", "x"))
		})
		time.Sleep(10 * time.Second)
		s.want("", "")
		later.id.Store(7)
		clients.Wait()
		end(true)
		s.want("pass[0 1] append append commit", "=locked a=1 x=1")
	})
}
