package queries

import (
	"context"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"leat/log"
	"leat/log/bus"
	"leat/queries/manage"
	"leat/queries/output"
	"leat/queries/querytest/fakebus"
)

// lateResults is a bus that delays result commits until it is released, and then wakes no sink. A waiting sink thus
// finds that the query has caught up, while it still has rows to write.
type lateResults struct {
	*fakebus.Bus
	released chan struct{}
}

func isResultLog(topic string) bool { return strings.HasPrefix(topic, output.Results.Topic("")) }

func (b lateResults) Transact(ctx context.Context, t bus.Txn) (bus.TxnResult, error) {
	if slices.ContainsFunc(t.Appends, func(a bus.Append) bool { return isResultLog(a.Topic) }) {
		select {
		case <-b.released:
		case <-ctx.Done():
		}
	}
	return b.Bus.Transact(ctx, t)
}

func (b lateResults) Wait(topic string, p int32, after log.Offset) (<-chan struct{}, error) {
	if isResultLog(topic) {
		return nil, nil
	}
	return b.Bus.Wait(topic, p, after)
}

// TestSweepWaitsForTheSink: the target has the rows of the new run before it loses those of the old one.
func TestSweepWaitsForTheSink(t *testing.T) {
	t.Parallel()
	inBubble(t, kvTarget, func(s *swept) {
		s.put(1, 10)
		s.send(false, below(50), `"id"`)
		s.wantView(1)
		s.call(s.Changes.Pause)
		s.put(1, 60, 2, 20)
		s.stop()
		late := lateResults{s.bus, make(chan struct{})}
		s.option = func(c *manage.ManagerConfig) { c.Topics, c.Docs = late, late }
		s.start(s.bus)
		var written, early atomic.Bool
		s.bus.Watch(func(t bus.Txn) {
			if slices.ContainsFunc(t.Puts, func(d bus.Doc) bool { return d.Key == "kv/out/2" }) {
				written.Store(true)
			}
			if slices.Contains(t.Deletes, "kv/out/1") {
				early.Store(!written.Load())
			}
		})
		s.call(s.restartAnyway)
		time.Sleep(1050 * time.Millisecond) // between two polls of the sink
		close(late.released)
		s.want(`{"id":2,"v":20}`)
		if early.Load() {
			s.t.Error("the stale key was deleted before the new row was written")
		}
	})
}
