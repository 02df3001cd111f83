package queries

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"leat/internal/fault"
	"leat/log"
	"leat/queries/engine"
	"leat/queries/manage"
	"leat/queries/querytest"
	"leat/queries/querytest/fakebus"
)

// stallingBus lets a test block a job when it reads the topic "lines" at or after a given offset.
type stallingBus struct {
	*fakebus.Bus
	from    log.Offset
	resumed chan struct{}
	fails   bool // the read then ends the job
}

func (b *stallingBus) Read(topic string, p int32, from log.Offset, maxBytes int, buf []byte) (log.Frames, error) {
	if topic == "lines" && from >= b.from && maxBytes > 1 && maxBytes < 1000 { // the job, not the status
		<-b.resumed
		if b.fails {
			return log.Frames{}, fault.New(fault.Unavailable, "not_ready", "stalled")
		}
	}
	return b.Bus.Read(topic, p, from, maxBytes, buf)
}

// shop has orders in the topic "in", and their line items in the topic "lines".
type shop struct {
	t *testing.T
	*stallingBus
}

func newShop(t *testing.T) shop {
	s := shop{t, &stallingBus{Bus: querytest.Bus(t, nil), from: 1 << 30, resumed: make(chan struct{})}}
	if err := s.CreateTopic("lines", 1); err != nil {
		t.Fatal(err)
	}
	return s
}

// add appends one record for each id to the topics.
func (s shop) add(from, to int, topics ...string) {
	for _, topic := range topics {
		for id := from; id < to; id++ {
			if err := s.Append(topic, 0, fmt.Appendf(nil, `{"id":%d}`, id)); err != nil {
				s.t.Fatal(err)
			}
		}
	}
}

// start starts a node whose epochs have a few records.
func (s shop) start(owner string) *managed {
	return startManager(s.t, s.Bus, owner, func(c *manage.ManagerConfig) {
		c.Topics, c.Options = s.stallingBus, engine.Options{BatchRows: 5, EpochRows: 5, ReadBytes: 100, Workers: 1}
	})
}

const withoutLines = `{"name":"q","join":{"type":"left","on":[["id","id"]],"left":{"topic":"in","table":{"key":"id"}},` +
	`"right":{"topic":"lines","table":{"key":"id"}}},"filter":"right == nil","select":{"id":"left.id"}}`

func (m *managed) wantCatchingUp(name string, records int64) {
	m.t.Helper()
	s := m.status(name)
	if s.Rebuild != nil {
		s = *s.Rebuild
	}
	if c := s.CatchingUp; c == nil || c.Records != records || c.Left <= 0 || c.Left >= records {
		m.t.Errorf("catching up: %+v, want a part of %d records", c, records)
	}
}

// TestCatchingUp: an alert over two tables emits no false row while one table is read far behind the other. This is
// checked at the start, for records that arrive meanwhile, after a restart in the middle, and after a pause.
func TestCatchingUp(t *testing.T) {
	t.Parallel()
	const anti = `"join":{"type":"anti","on":[["id","id"]],"left":{"query":"orders"},` +
		`"right":{"topic":"lines","table":{"key":"id"}}},"select":{"id":"id"}}`
	for name, spec := range map[string]string{
		"tables": withoutLines,
		"groups of a stream": `{"name":"q","with":{"orders":{"source":{"topic":"in"},"group_by":["id"],` +
			`"aggregate":{"n":"count()"},"max_state_bytes":1000000}},` + anti,
	} {
		t.Run(name, func(t *testing.T) { synctest.Test(t, func(t *testing.T) { checkCatchingUp(t, spec) }) })
	}
}

func checkCatchingUp(t *testing.T, spec string) {
	s := newShop(t)
	s.add(0, 50, "in", "lines")
	s.add(-1, 0, "in")
	s.from, s.fails = 20, true
	m := s.start("one")
	m.create(spec)
	m.wantCatchingUp("q", 101)
	m.wantResults()
	close(s.resumed)
	m.stop()

	s.from, s.fails, s.resumed = 40, false, make(chan struct{})
	m = s.start("two")
	m.wantCatchingUp("q", 101)
	s.add(50, 70, "in", "lines")
	m.wantResults()
	close(s.resumed)
	m.wantResults(`{"id":-1}`)
	if c := m.status("q").CatchingUp; c != nil {
		t.Errorf("still catching up: %+v", c)
	}
	m.stop()

	s.add(70, 120, "in", "lines")
	s.add(-1, 0, "lines")
	m = s.start("three")
	m.wantResults(`{"id":-1}`, `{"id":-1,"withdrawn":true}`)
	s.add(120, 121, "in")
	m.wantResults(`{"id":-1}`, `{"id":-1,"withdrawn":true}`, `{"id":120}`)
	m.stop()
}

// TestRebuildWaitsForRows: the old version stays current until the new one has written its rows, even if the new one's
// backlog is less than a second old.
func TestRebuildWaitsForRows(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := newShop(t)
		s.SetTime(time.Now().Add(time.Hour).UnixMilli())
		s.add(0, 50, "in", "lines")
		s.add(-1, 0, "in")
		m := s.start("one")
		m.create(withoutLines)
		s.from = 20
		if _, err := m.rebuild(strings.Replace(withoutLines, `"id":"left.id"`, `"order":"left.id"`, 1)); err != nil {
			t.Fatal(err)
		}
		m.wantCatchingUp("q", 101)
		if m.status("q").Rebuild == nil {
			t.Error("the new spec has replaced the old one")
		}
		close(s.resumed)
		time.Sleep(3 * time.Second)
		m.wantResults(`{"id":-1}`, `{"order":-1}`)
		m.stop()
	})
}

// TestChangeOnBothSides: a change that reaches a join through both of its sides changes each row once. Here the mean
// follows the rows, so none of them is ever above it.
func TestChangeOnBothSides(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		b := querytest.Bus(t, []string{`{"id":1,"x":1}`, `{"id":2,"x":1}`})
		m := startManager(t, b, "one")
		m.create(`{"name":"q","with":{"rows":{"source":{"topic":"in","table":{"key":"id"}}},
			"all":{"source":{"query":"rows"},"aggregate":{"mean":"avg(x)"}}},
			"join":{"left":{"query":"rows"},"right":{"query":"all"}},"select":{"id":"left.id","above":"left.x > right.mean"}}`)
		want := []string{`{"id":1,"above":false}`, `{"id":2,"above":false}`}
		m.wantResults(want...)
		for x := 2; x < 4; x++ { // more changes than a join has in one batch
			var records []string
			for id := range 1500 {
				records = append(records, fmt.Sprintf(`{"id":%d,"x":%d}`, id+1, x))
			}
			if err := b.Append("in", 0, bytesOf(records)...); err != nil {
				t.Fatal(err)
			}
			if out := m.status("q").Rows.Out; out != 1500 {
				t.Errorf("%d rows have been written", out)
			}
		}
		m.stop()
	})
}

func bytesOf(texts []string) (list [][]byte) {
	for _, text := range texts {
		list = append(list, []byte(text))
	}
	return list
}
