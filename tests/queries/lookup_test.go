package queries

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"leat/internal/fault"
	"leat/queries/manage"
	"leat/queries/querytest"
	"leat/queries/querytest/fakebus"
)

// failingValues are namespaces that lose their leader between Fresh and the read of the key "b".
type failingValues struct {
	*fakebus.Values
	down  atomic.Bool
	hangs bool // a read waits for its context instead of failing
}

func (v *failingValues) ValueContext(ctx context.Context, namespace, key string) ([]byte, uint64, error) {
	if key != "b" || !v.down.Load() {
		return v.Values.ValueContext(ctx, namespace, key)
	}
	if v.hangs {
		<-ctx.Done()
	}
	return nil, 0, fault.New(fault.Unavailable, "no_quorum", "the shard has no leader")
}

// TestLookupWaitsForStore: if the store cannot be read, the query retries, and no row is lost or becomes a dead letter.
// A blocked read does not keep the query from stopping.
func TestLookupWaitsForStore(t *testing.T) {
	t.Parallel()
	const lookup = `"lookup":{"kv":"ns","key":"k","as":"v"},`
	const stream = `{"name":"q","source":{"topic":"in"},`
	const table = `{"name":"q","source":{"topic":"in","table":{"key":["k"]}},`
	for _, c := range []struct {
		name, spec string
		hangs      bool
	}{
		{"stream", stream + lookup + `"select":{"k":"k","v":"v"}}`, false},
		{"table", table + lookup + `"select":{"k":"k","v":"v"}}`, false},
		{"stream that is stopped", stream + lookup + `"select":{"k":"k","v":"v"}}`, true},
		{"table that is stopped", table + lookup + `"select":{"k":"k","v":"v"}}`, true},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				b := querytest.Bus(t, []string{`{"k":"a"}`, `{"k":"b"}`, `{"k":"c"}`})
				values := &failingValues{Values: &fakebus.Values{}, hangs: c.hangs}
				for _, key := range []string{"a", "b", "c"} {
					values.Put("ns", key, "1")
				}
				values.down.Store(true)
				withValues := func(c *manage.ManagerConfig) { c.Values = values }
				m := startManager(t, b, "one", withValues)
				defer func() { m.stop() }()
				m.create(c.spec)
				time.Sleep(10 * time.Second)
				if c.hangs {
					m.stop()
					values.down.Store(false)
					m = startManager(t, b, "two", withValues)
				}
				values.down.Store(false)
				time.Sleep(time.Minute)
				if s := m.status("q"); s.State != "running" || s.Rows.In != 3 || s.Rows.Out != 3 {
					t.Errorf("the query is %s and has the rows %+v, want 3 results", s.State, s.Rows)
				}
			})
		})
	}
}
