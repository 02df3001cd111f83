package queries

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"leat/internal/fault"
	"leat/internal/loss"
	"leat/log"
	"leat/log/bus"
	"leat/queries/manage"
	"leat/queries/querytest"
	"leat/queries/querytest/fakebus"
)

// trimmingBus deletes records of the topic "in" at chosen points of a job.
type trimmingBus struct {
	*fakebus.Bus

	mu         sync.Mutex
	claimed    func()               // called once, after the next checkpoint is written
	trims      map[int32]log.Offset // by partition: applied right before its next read
	blocked    map[int32]bool       // partitions whose reads fail the job
	unreadable map[int32]bool       // partitions that the job has to wait for
}

// newTrimmingBus returns a manager over two partitions of five records each, whose values of n are their offsets.
func newTrimmingBus(t *testing.T) (*trimmingBus, *managed) {
	b := &trimmingBus{Bus: querytest.Bus(t, nil, nil)}
	for n := range 5 {
		b.produce(t, n)
	}
	return b, startManager(t, b.Bus, "one", func(c *manage.ManagerConfig) { c.Topics, c.Docs = b, b })
}

func (b *trimmingBus) produce(t *testing.T, n int) {
	for p := range int32(2) {
		querytest.Append(t, b.Bus, p, fmt.Sprintf(`{"n":%d,"p":%d}`, n, p))
	}
}

func (b *trimmingBus) set(change func()) {
	b.mu.Lock()
	defer b.mu.Unlock()
	change()
}

func (b *trimmingBus) trimAll(before log.Offset) {
	_, _ = b.Trim("in", 0, before), b.Trim("in", 1, before) // the test checks the rows
}

// trimAtRead deletes the records before an offset when the next job that starts is about to read them.
func (b *trimmingBus) trimAtRead(before log.Offset) {
	b.set(func() { b.claimed = func() { b.trims = map[int32]log.Offset{0: before, 1: before} } })
}

func (b *trimmingBus) Transact(ctx context.Context, t bus.Txn) (bus.TxnResult, error) {
	result, err := b.Bus.Transact(ctx, t)
	b.mu.Lock()
	defer b.mu.Unlock()
	isClaim := func(d bus.Doc) bool { return strings.Contains(string(d.Value), `"epoch":0,`) }
	if err == nil && b.claimed != nil && slices.ContainsFunc(t.Puts, isClaim) {
		b.claimed()
		b.claimed = nil
	}
	return result, err
}

func (b *trimmingBus) Read(topic string, p int32, from log.Offset, most int, buf []byte) (log.Frames, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if topic == "in" && b.blocked[p] {
		return log.Frames{}, fault.New(fault.Unavailable, "not_ready", "the partition is blocked")
	}
	if topic == "in" && b.unreadable[p] {
		return log.Frames{}, fault.New(fault.Unavailable, bus.CodeStoreUnavailable, "the store does not answer")
	}
	if before, due := b.trims[p]; topic == "in" && due && most > 1 {
		delete(b.trims, p)
		if err := b.Trim(topic, p, before); err != nil {
			return log.Frames{}, err
		}
	}
	return b.Bus.Read(topic, p, from, most, buf)
}

const (
	allRows  = `"source":{"topic":"in"}`
	totalOfN = allRows + `,"aggregate":{"sum":"sum(n)"}` + keepsGroups
)

// TestFirstReadAfterATrim: a new query begins with the records that exist when it first reads.
func TestFirstReadAfterATrim(t *testing.T) {
	t.Parallel()
	const join = `"join":{"left":{"topic":"in"},"right":{"topic":"in"},"on":[["n","n"],["p","p"]],"window":{"within":"1m"}}`
	specs := map[string]struct {
		members string
		inputs  int64
	}{
		"filter":          {allRows + `,"filter":"n >= 0"`, 1},
		"total":           {totalOfN, 1},
		"bounded":         {`"source":{"topic":"in","until":"end"}`, 1},
		"early timestamp": {`"source":{"topic":"in","start":{"timestamp":0}}`, 1},
		"self-join":       {join, 2},
		"SQL":             {`"sql":"SELECT p, count(*) FROM \"in\" GROUP BY p"`, 1},
	}
	for kind, c := range specs {
		for when, create := range map[string]func(*trimmingBus, *managed){
			"after the claim": func(b *trimmingBus, m *managed) {
				b.set(func() { b.claimed = func() { b.trimAll(2) } })
				m.create(named("q", c.members))
			},
			"at the read": func(b *trimmingBus, m *managed) {
				b.trimAtRead(2)
				m.create(named("q", c.members))
			},
			"during a pause": func(b *trimmingBus, m *managed) {
				b.set(func() { b.claimed = func() { b.blocked = map[int32]bool{0: true, 1: true} } })
				m.create(named("q", c.members))
				m.must(m.Changes.Pause)
				b.trimAll(2)
				if warnings := m.status("q").Warnings; strings.Contains(fmt.Sprint(warnings), "deleted") {
					m.t.Errorf("the paused query has the warnings %q", warnings)
				}
				b.set(func() { b.blocked = nil })
				m.must(m.Changes.Resume)
			},
		} {
			inVirtualTime(t, kind+" "+when, func(t *testing.T) {
				b, m := newTrimmingBus(t)
				defer m.stop()
				create(b, m)
				settle()
				s := m.status("q")
				if s.State == stateFailed || s.Rows.In != 6*c.inputs || strings.Contains(fmt.Sprint(s.Warnings), "deleted") {
					t.Errorf("%s with %+v: %s %q", s.State, s.Rows, s.Error, s.Warnings)
				}
			})
		}
	}
}

// TestTrimOfLaterRecords: records that arrive after a query has started count as missed only if it has begun to read.
func TestTrimOfLaterRecords(t *testing.T) {
	t.Parallel()
	for _, hasRead := range []bool{false, true} {
		inVirtualTime(t, fmt.Sprint(hasRead), func(t *testing.T) {
			b, m := newTrimmingBus(t)
			defer m.stop()
			b.set(func() { b.claimed = func() { b.blocked = map[int32]bool{0: !hasRead, 1: !hasRead} } })
			m.create(named("q", allRows))
			settle()
			m.must(m.Changes.Pause)
			b.produce(t, 5)
			b.produce(t, 6)
			b.trimAll(6)
			b.set(func() { b.blocked = nil })
			m.must(m.Changes.Resume)
			settle()
			if s := m.status("q"); (s.State == stateFailed) != hasRead || !hasRead && s.Rows.In != 2 {
				t.Errorf("%s with %+v: %s", s.State, s.Rows, s.Error)
			}
		})
	}
}

// TestTrimBetweenPartitions: a query has read one partition, and the other loses records before its first read.
func TestTrimBetweenPartitions(t *testing.T) {
	t.Parallel()
	for before, fails := range map[log.Offset]bool{2: false, 5: false, 6: true} {
		inVirtualTime(t, fmt.Sprint(before), func(t *testing.T) {
			b, m := newTrimmingBus(t)
			defer m.stop()
			b.set(func() { b.claimed = func() { b.unreadable = map[int32]bool{1: true} } })
			m.create(named("q", allRows))
			settle()
			if s := m.status("q"); s.Rows.In != 5 {
				t.Fatalf("%s with %+v: %s", s.State, s.Rows, s.Error)
			}
			b.produce(t, 5)
			b.set(func() { b.unreadable, b.trims = nil, map[int32]log.Offset{1: before} })
			time.Sleep(time.Minute)
			if s := m.status("q"); (s.State == stateFailed) != fails || !fails && s.Rows.In != 12-int64(before) {
				t.Errorf("%s with %+v: %s", s.State, s.Rows, s.Error)
			}
		})
	}
}

// TestFirstReadOfANewVersion: a new version passes deleted records only if it was accepted without some of them.
func TestFirstReadOfANewVersion(t *testing.T) {
	t.Parallel()
	const (
		byPartition = totalOfN + `,"group_by":["p"]`
		selected    = allRows + `,"select":{"n":"n"}`
	)
	for name, c := range map[string]struct {
		from, to                           string
		replace, trimmed, allowLoss, fails bool
	}{
		"rebuild":                          {from: totalOfN, to: byPartition, fails: true},
		"rebuild of a trimmed topic":       {from: totalOfN, to: byPartition, trimmed: true},
		"replacement":                      {from: totalOfN, to: byPartition, replace: true, fails: true},
		"replacement that may lose rows":   {from: totalOfN, to: byPartition, replace: true, trimmed: true, allowLoss: true},
		"replacement that needs no record": {from: allRows, to: selected, replace: true, trimmed: true},
	} {
		inVirtualTime(t, name, func(t *testing.T) {
			b, m := newTrimmingBus(t)
			defer m.stop()
			m.create(named("q", c.from))
			settle()
			if c.trimmed {
				b.trimAll(1)
			}
			b.trimAtRead(2)
			ctx, call := t.Context(), m.Changes.Rebuild
			if c.allowLoss || c.trimmed && !c.replace {
				ctx = loss.WithConsent(ctx, true)
			}
			if c.replace {
				call = m.Changes.Replace
			}
			if _, _, _, err := call(ctx, []byte(named("q", c.to))); err != nil {
				t.Fatal(err)
			}
			time.Sleep(time.Minute)
			s := m.status("q")
			if s.State == stateFailed || (s.Rebuild != nil) != c.fails || c.fails && s.Rebuild.State != stateFailed {
				t.Errorf("%s, and the new version is %+v", s.State, s.Rebuild)
			}
		})
	}
}

// TestFirstReadOfAPreview: neither the sample nor the rows of a preview depend on the records that have just gone.
func TestFirstReadOfAPreview(t *testing.T) {
	t.Parallel()
	for name, members := range map[string]string{"spec": allRows, "SQL": `"sql":"SELECT n FROM \"in\""`} {
		inVirtualTime(t, name, func(t *testing.T) {
			b, m := newTrimmingBus(t)
			defer m.stop()
			b.set(func() { b.trims = map[int32]log.Offset{0: 2, 1: 2} })
			if p, err := m.Previews.Preview(t.Context(), []byte(named("q", members)), 100, 100); err != nil || len(p.Rows) != 6 {
				t.Errorf("%d rows, %v", len(p.Rows), err)
			}
		})
	}
}
