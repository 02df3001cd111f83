package queries

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"leat/internal/fault"
	"leat/log"
	"leat/log/bus"
	"leat/queries/manage"
	"leat/queries/querytest"
	"leat/queries/querytest/fakebus"
	"leat/queries/spec"
)

// halfCreatedBus is a bus on which a topic can be in the topic table, but not open in its shard. That is the state
// between the two steps of creating a topic.
type halfCreatedBus struct {
	*fakebus.Bus
	mu    sync.Mutex
	named map[string]bool
	fails map[string]int // how many creations of a log stop halfway
}

func (b *halfCreatedBus) half(name string) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.named[name]
}

func (b *halfCreatedBus) CreateInternal(ctx context.Context, name string, shard uint64) (bus.Topic, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for kind := range b.fails {
		if strings.HasPrefix(name, "$"+kind+"/") && b.fails[kind] > 0 {
			b.fails[kind]--
			b.named[name] = true
			return bus.Topic{}, fault.New(fault.Unavailable, "no_quorum", "the leader is another one")
		}
	}
	delete(b.named, name)
	return b.Bus.CreateInternal(ctx, name, shard)
}

func (b *halfCreatedBus) Topic(name string) (bus.Topic, bool) {
	if t, ok := b.Bus.Topic(name); ok || !b.half(name) {
		return t, ok
	}
	return bus.Topic{Name: name, Partitions: 1, Internal: true}, true
}

func errNotOpen(name string) error {
	return fault.New(fault.NotFound, spec.CodeUnknownTopic, "there is no topic %q", name)
}

func (b *halfCreatedBus) Partition(name string, p int32) (bus.Partition, error) {
	if b.half(name) {
		return bus.Partition{}, errNotOpen(name)
	}
	return b.Bus.Partition(name, p)
}

func (b *halfCreatedBus) Read(name string, p int32, from log.Offset, most int, buf []byte) (log.Frames, error) {
	if b.half(name) {
		return log.Frames{}, errNotOpen(name)
	}
	return b.Bus.Read(name, p, from, most, buf)
}

func (b *halfCreatedBus) Wait(name string, p int32, after log.Offset) (<-chan struct{}, error) {
	if b.half(name) {
		return nil, errNotOpen(name)
	}
	return b.Bus.Wait(name, p, after)
}

func (b *halfCreatedBus) Transact(ctx context.Context, t bus.Txn) (bus.TxnResult, error) {
	for i := range t.Appends {
		if b.half(t.Appends[i].Topic) {
			return bus.TxnResult{}, errNotOpen(t.Appends[i].Topic)
		}
	}
	return b.Bus.Transact(ctx, t)
}

// TestHalfCreatedLog: a query and its sinks start even if the previous owner was stopped halfway through creating their
// logs.
func TestHalfCreatedLog(t *testing.T) {
	t.Parallel()
	for _, kind := range []string{"results", "late", "dead", "state"} {
		for _, sink := range []string{"", `,"sink":{"topic":"out","key":"k"}`, `,"sink":{"kv":"ns","key":"k"}`} {
			t.Run(fmt.Sprint(kind, sink), func(t *testing.T) {
				t.Parallel()
				synctest.Test(t, func(t *testing.T) {
					plain := querytest.Bus(t, []string{`{"t":1,"k":"a"}`, `{"t":2,"k":"a"}`, `{"t":12,"k":"a"}`})
					b := &halfCreatedBus{Bus: plain, named: map[string]bool{}, fails: map[string]int{kind: 2}}
					m := startManager(t, plain, "one", func(c *manage.ManagerConfig) {
						c.Topics, c.Docs, c.Sinks, c.Spaces = b, b, plain.Sinks(), &fakebus.Spaces{}
					})
					defer m.stop()
					m.create(strings.TrimSuffix(liveSpec, "}") + sink + "}")
					time.Sleep(time.Minute) // virtual time, longer than the pauses between tries
					m.wantResults(firstRow)
					s := m.status("q")
					if s.State != stateRunning || s.Error != "" || len(s.Sinks) > 0 && s.Sinks[0].Written != 1 {
						t.Errorf("status %+v", s)
					}
					if b.fails[kind] > 0 {
						t.Errorf("nobody has made the log of %s", kind)
					}
				})
			})
		}
	}
}

// TestPartitionNotOpen: a query does not fail if its topic exists, but a partition is temporarily not open on this
// node.
func TestPartitionNotOpen(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		plain := querytest.Bus(t, []string{`{"t":1,"k":"a"}`, `{"t":2,"k":"a"}`})
		b := &halfCreatedBus{Bus: plain, named: map[string]bool{"in": true}}
		shut := func(is bool) {
			b.mu.Lock()
			defer b.mu.Unlock()
			b.named["in"] = is
		}
		m := startManager(t, plain, "one", func(c *manage.ManagerConfig) { c.Topics = b })
		defer m.stop()
		m.create(liveSpec)
		if s := m.status("q"); s.State != stateRunning || !strings.Contains(s.Error, "not open yet") {
			t.Errorf("before the partition is open: %s, %q", s.State, s.Error)
		}
		shut(false)
		time.Sleep(time.Minute)
		if s := m.status("q"); s.State != stateRunning || s.Error != "" || s.Rows.In != 2 {
			t.Errorf("status %+v", s)
		}
		shut(true)
		querytest.Append(t, plain, 0, `{"t":12,"k":"a"}`)
		if s := m.status("q"); s.State != stateRunning || !strings.Contains(s.Error, "not open yet") {
			t.Errorf("while the partition is closed: %s, %q", s.State, s.Error)
		}
		shut(false)
		time.Sleep(time.Minute)
		m.wantResults(firstRow)
		shut(true)
		if err := plain.DeleteTopic(context.Background(), "in"); err != nil {
			t.Fatal(err)
		}
		shut(false)
		time.Sleep(time.Minute)
		if s := m.status("q"); s.State != stateFailed || !strings.Contains(s.Error, `source topic "in" does not exist`) {
			t.Errorf("after the topic is gone: %s, %q", s.State, s.Error)
		}
	})
}
