package queries

import (
	"context"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"leat/internal/fault"
	"leat/log"
	"leat/log/bus"
	"leat/queries/manage"
	"leat/queries/querytest"
	"leat/queries/querytest/fakebus"
	"leat/queries/stored/checkpoint"
)

// slowStateBus is a bus on which the state logs can be slow to read. Like a real log, it records when a checkpoint was
// written.
type slowStateBus struct {
	*fakebus.Bus
	slow, failsOnce atomic.Bool
	updatedMs       atomic.Int64
}

func (b *slowStateBus) Read(topic string, p int32, from log.Offset, maxBytes int, buf []byte) (log.Frames, error) {
	if topic != "in" && !strings.Contains(topic, "result") {
		if b.failsOnce.Swap(false) {
			return log.Frames{}, fault.New(fault.Unavailable, "not_ready", "it is being repaired")
		}
		for b.slow.Load() {
			time.Sleep(time.Second) // virtual time
		}
	}
	return b.Bus.Read(topic, p, from, maxBytes, buf)
}

func (b *slowStateBus) Transact(ctx context.Context, t bus.Txn) (bus.TxnResult, error) {
	for _, doc := range t.Puts {
		if strings.HasPrefix(doc.Key, checkpoint.Key("")) {
			b.updatedMs.Store(time.Now().UnixMilli())
		}
	}
	return b.Bus.Transact(ctx, t)
}

func (b *slowStateBus) Doc(shard uint64, key string) (bus.Doc, error) {
	doc, err := b.Bus.Doc(shard, key)
	doc.UpdatedMs = b.updatedMs.Load()
	return doc, err
}

// TestRestoringIsNotStalled: no node calls a query stalled while it restores its state, although its last epoch and
// its next record are old.
func TestRestoringIsNotStalled(t *testing.T) {
	t.Parallel()
	for _, afterError := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			b := &slowStateBus{Bus: querytest.Bus(t, []string{`{"t":1,"k":"a"}`})}
			leaders := &leadership{changed: make(chan struct{})}
			var nodes []*managed
			for _, node := range []string{"one", "two"} {
				m := startManager(t, b.Bus, node, func(c *manage.ManagerConfig) {
					c.Topics, c.Docs, c.Leaders = b, b, nodeLeadership{leaders, node}
				})
				defer m.stop()
				nodes = append(nodes, m)
			}
			defer b.slow.Store(false)
			nodes[0].create(liveSpec)
			leaders.move("one")
			time.Sleep(time.Second) // virtual time
			nodes[0].must(nodes[0].Changes.Pause)
			querytest.Append(t, b.Bus, 0, `{"t":2,"k":"a"}`)
			time.Sleep(5 * time.Minute)
			b.slow.Store(true)
			b.failsOnce.Store(afterError)
			nodes[0].must(nodes[0].Changes.Resume)
			for second := range 90 {
				time.Sleep(time.Second)
				for _, m := range nodes {
					if s := m.status("q"); second > 20 && (!s.Restoring || len(s.Waiting) != 1 || s.Waiting[0].Reason != "start") ||
						len(s.Waiting) > 0 && s.Waiting[0].Reason == "stalled" {
						t.Fatalf("after %d s, %s says %+v, restoring: %t", second+1, m.config.Owner, s.Waiting, s.Restoring)
					}
				}
			}
			b.slow.Store(false)
			time.Sleep(5 * time.Second)
			for _, m := range nodes {
				if s := m.status("q"); s.Restoring || s.Waiting != nil || s.Rows.In != 2 {
					t.Errorf("%s says %+v", m.config.Owner, s)
				}
			}
		})
	}
}
