package queries

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"leat/internal/fault"
	"leat/log"
	"leat/log/bus"
	"leat/queries/engine"
	"leat/queries/engine/monitor"
	"leat/queries/manage"
	"leat/queries/manage/status"
	"leat/queries/querytest"
	"leat/queries/querytest/fakebus"
)

// faultyBus is a bus on which one method at a time can be made to fail.
type faultyBus struct {
	*fakebus.Bus
	fault atomic.Value // a string: "disk", "read", "barrier", "commit", "sink shard" or "shard"; "" for none
}

func (b *faultyBus) has(fault string) bool { return b.fault.Load() == fault }

// hang blocks while the bus has a fault.
func (b *faultyBus) hang(ctx context.Context, fault string) {
	for b.has(fault) && ctx.Err() == nil {
		time.Sleep(time.Second) // virtual time
	}
}

func (b *faultyBus) Transact(ctx context.Context, t bus.Txn) (bus.TxnResult, error) {
	switch {
	case b.has("disk") && t.Shard == fakebus.DataShard && !t.Frees:
		return bus.TxnResult{}, fault.New(fault.DiskFull, "disk_full", "the disk is full")
	case b.has("sink shard") && t.Shard == fakebus.SpaceShard:
		return bus.TxnResult{}, fault.New(fault.Unavailable, "no_leader", "no leader")
	case len(t.Appends) > 0:
		b.hang(ctx, "commit")
	}
	return b.Bus.Transact(ctx, t)
}

func (b *faultyBus) Read(topic string, p int32, from log.Offset, maxBytes int, buf []byte) (log.Frames, error) {
	if b.has("read") && topic == "in" {
		return log.Frames{}, fault.New(fault.Unavailable, "not_ready", "it is being repaired")
	}
	return b.Bus.Read(topic, p, from, maxBytes, buf)
}

func (b *faultyBus) Doc(shard uint64, key string) (bus.Doc, error) {
	if b.has("shard") && shard != bus.MetaShard {
		return bus.Doc{}, fault.New(fault.Unavailable, "no_quorum", "no replica answers")
	}
	return b.Bus.Doc(shard, key)
}

func (b *faultyBus) Barrier(ctx context.Context, shard uint64, topics ...string) error {
	b.hang(ctx, "barrier")
	return b.Bus.Barrier(ctx, shard, topics...)
}

// wantWait checks that the query "q" is running and has a wait whose text contains all parts, and no other reason. The
// reason "" stands for no wait.
func (m *managed) wantWait(reason string, parts ...string) status.Status {
	m.t.Helper()
	s := m.status("q")
	if s.State != stateRunning || (reason == "") != (len(s.Waiting) == 0) || len(s.Warnings) != len(s.Waiting) ||
		slices.ContainsFunc(s.Waiting, func(w monitor.Wait) bool { return w.Reason != reason }) {
		m.t.Fatalf("%s is %s with %+v and %q, want %q", m.config.Owner, s.State, s.Waiting, s.Warnings, reason)
	}
	for _, part := range parts {
		if !strings.Contains(s.Warnings[0], part) {
			m.t.Errorf("%s warns %q, without %q", m.config.Owner, s.Warnings[0], part)
		}
	}
	return s
}

// TestStallIsReported: every node reports why a query is stalled, continuously, until it advances again.
func TestStallIsReported(t *testing.T) {
	t.Parallel()
	const windows = `{"name":"q","source":{"topic":"in","event_time":"t"},"window":{"tumbling":"10ms"},"aggregate":{"n":"count()"}}`
	const toKV = `{"name":"q","source":{"topic":"in"},"sink":{"kv":"ns","key":"k"}}`
	for name, tt := range map[string]struct {
		spec, reason string
		parts        []string
	}{
		"disk":       {windows, "error", []string{"the disk is full", "free disk space"}},
		"read":       {windows, "error", []string{"in/0", "it is being repaired"}},
		"barrier":    {windows, "start", []string{"waiting for the shards", "GET /cluster"}},
		"commit":     {windows, "stalled", []string{"committed nothing", "POST /queries/q/pause"}},
		"no leader":  {windows, "leader", []string{"has no leader"}},
		"not run":    {windows, "stalled", []string{"committed nothing"}},
		"full store": {toKV, "sink", []string{"sink kv ns", "the shard is full", "delete keys"}},
		"sink shard": {toKV, "sink", []string{"sink kv ns", "no leader"}}, // it has no progress yet
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				b := &faultyBus{Bus: querytest.Bus(t, []string{`{"t":1,"k":"a"}`, `{"t":2,"k":"a"}`, `{"t":12,"k":"a"}`})}
				spaces, leaders := &fakebus.Spaces{}, &leadership{changed: make(chan struct{})}
				var nodes []*managed
				for _, node := range []string{"one", "two"} {
					m := startManager(t, b.Bus, node, func(c *manage.ManagerConfig) {
						c.Topics, c.Docs, c.Spaces, c.Leaders = b, b, spaces, nodeLeadership{leaders, node}
					})
					defer m.stop()
					nodes = append(nodes, m)
				}
				nodes[0].create(tt.spec)
				b.fault.Store(name)
				spaces.SetFull(name == "full store")
				if name == "not run" {
					leaders.move("three") // which has no manager
				} else if name != "no leader" {
					leaders.move("one")
				}
				time.Sleep(70 * time.Second) // virtual time
				for range 30 {
					time.Sleep(700 * time.Millisecond)
					for _, m := range nodes {
						s := m.wantWait(tt.reason, tt.parts...)
						if (s.Error != "") != (tt.reason == "error") ||
							tt.reason == "sink" && (len(s.Sinks) != 1 || s.Sinks[0].Error == "" || s.Sinks[0].Lag != 3) {
							t.Fatalf("%s has the error %q and the sinks %+v", m.config.Owner, s.Error, s.Sinks)
						}
					}
				}
				b.fault.Store("")
				spaces.SetFull(false)
				leaders.move("one")
				time.Sleep(20 * time.Second)
				for _, m := range nodes {
					if s := m.wantWait(""); s.Rows.In != 3 || s.Error != "" || len(s.Sinks) > 0 && s.Sinks[0].Lag != 0 {
						t.Errorf("status %+v", s)
					}
				}
				if left := b.Stored(fakebus.DataShard, "waiting/"); len(left) > 0 {
					t.Errorf("%s is left", left[0].Value)
				}
			})
		})
	}
}

// TestListWithoutTheShard: a query whose shard cannot be read is listed as waiting. It has not failed.
func TestListWithoutTheShard(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		b := &faultyBus{Bus: querytest.Bus(t, []string{`{"t":1}`})}
		m := startManager(t, b.Bus, "one", func(c *manage.ManagerConfig) { c.Topics, c.Docs = b, b })
		defer m.stop()
		m.create(`{"name":"q","source":{"topic":"in"}}`)
		synctest.Wait()
		b.fault.Store("shard")
		s := m.Status.List(t.Context())[0]
		if s.State != stateRunning || len(s.Waiting) != 1 || !strings.Contains(s.Waiting[0].Message, "no replica answers") ||
			!slices.Equal(s.Touched.Topics, []string{"in"}) {
			t.Errorf("%+v", s)
		}
	})
}

// TestQuietPartition: a query that waits for a partition without records says so, and keeps its state when the advice
// is followed. A query that emits changes does not wait while it has memory left.
func TestQuietPartition(t *testing.T) {
	t.Parallel()
	const (
		source  = `{"topic":"in","event_time":"t"}`
		windows = `"source":` + source + `,"window":{"tumbling":"1s"},"aggregate":{"n":"count()"}`
		totals  = `"source":` + source + `,"group_by":["k"],"ttl":"10s","aggregate":{"n":"count()"},"emit":"changes"`
		stopped = "has stopped reading"
		rows    = 200
	)
	for name, tt := range map[string]struct {
		members      string
		lead, budget int64
		says         string // "" if the query does not wait
	}{
		"small windows":             {members: windows, says: "rows wait for event time"},
		"large windows":             {members: windows, lead: 5000, says: stopped},
		"distinct":                  {members: `"source":` + source + `,"distinct":{"by":["k"],"within":"1s"}`, lead: 5000, says: stopped},
		"join":                      {members: `"join":{"left":` + source + `,"right":` + source + `,"on":[["k","k"]],"window":{"within":"1s"}}`, lead: 5000, says: stopped},
		"totals":                    {members: totals, lead: 5000},
		"totals after distinct":     {members: totals + `,"distinct":{"by":["k"],"within":"1s"}`, lead: 5000, says: stopped},
		"totals near their limit":   {members: totals + `,"max_state_bytes":20000`, lead: 5000, says: stopped},
		"totals on a node with few": {members: totals, lead: 5000, budget: 20000, says: stopped},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				var records []string
				for i := range rows {
					records = append(records, fmt.Sprintf(`{"t":%d,"k":"key %d"}`, 1000*i, i))
				}
				b := querytest.Bus(t, records, records[:1])
				m := startManager(t, b, "one", func(c *manage.ManagerConfig) {
					c.Options, c.StateBytes = engine.Options{BatchRows: 1, LeadBytes: tt.lead}, tt.budget
				})
				defer m.stop()
				text := `{"name":"q",` + tt.members + "}"
				m.create(text)
				time.Sleep(61 * time.Second) // virtual time
				before := m.status("q")
				if tt.says == "" {
					m.wantWait("")
					if before.Rows.In != rows+1 {
						t.Errorf("%d records were read", before.Rows.In)
					}
					return
				}
				if w := before.Waiting; len(w) != 1 || w[0].Reason != "partition" || !strings.Contains(w[0].Message, tt.says) ||
					!strings.Contains(w[0].Message, `partition 1 of topic "in"`) || !strings.Contains(w[0].Advice, "idle_timeout") ||
					(before.Partitions[0].Lag > 0) != (tt.says == stopped) {
					t.Fatalf("it is %s (%s) and waits for %+v, at %+v", before.State, before.Error, w, before.Partitions)
				}
				text = strings.ReplaceAll(text, `"event_time"`, `"idle_timeout":"5s","event_time"`)
				if _, _, _, err := m.Changes.Edit(t.Context(), []byte(text)); err != nil {
					t.Fatal(err)
				}
				pass(b, 5000)
				if s := m.status("q"); s.Waiting != nil || s.Partitions[0].Lag > 0 || s.Rows.Out < rows-2 || s.Rows.Late > 0 {
					t.Errorf("after the edit: %+v, at %+v", s.Rows, s.Partitions)
				}
			})
		})
	}
}

// TestSkippedRowsAreAWarning: the status says how many rows a sink has skipped and why, until the advice is followed.
func TestSkippedRowsAreAWarning(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		b := querytest.Bus(t, []string{`{"i":1,"k":"a"}`, `{"i":2,"k":null}`})
		m := kvManager(t, b, &fakebus.Spaces{}, "one")
		defer m.stop()
		m.create(`{"name":"q","source":{"topic":"in"},"sink":{"kv":"ns","key":"k"}` + withErrorTopic + `}`)
		if w := m.status("q").Warnings; len(w) != 1 || !strings.Contains(w[0], "skipped 1 of its rows") ||
			!strings.Contains(w[0], "k is part of the key, and cannot be null") || !strings.Contains(w[0], "state=rebuild") {
			t.Fatalf("warnings %q", w)
		}
		if _, err := m.rebuild(`{"name":"q","source":{"topic":"in"},"sink":{"kv":"ns","key":"i"}}`); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Minute) // virtual time
		m.wantWait("")
		if b.Namespace("ns")["2"] == "" {
			t.Errorf("keys: %v", b.Namespace("ns"))
		}
	})
}
