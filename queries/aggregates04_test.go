package queries

import (
	"context"
	"strings"
	"testing"
	"testing/synctest"

	"leat/queries/querytest"
)

// TestNewAggregatesWaitForUpgrade: a node of release 0.4 could not parse such a spec.
func TestNewAggregatesWaitForUpgrade(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		m := newLake(t).start(t, querytest.Bus(t, []string{`{"v":2}`}), func(c *ManagerConfig) {
			c.After04 = func(context.Context) bool { return false }
		})
		defer m.stop()
		const spec = `{"name":"q","with":{"bits":{"source":{"topic":"in"},"ttl":"1h","aggregate":{"v":"bit_or(v)"}}},"source":{"query":"bits"}}`
		if _, _, _, err := m.Create(t.Context(), []byte(spec)); err == nil || !strings.Contains(err.Error(), "0.4 has no bit_or()") {
			t.Errorf("the error is %v", err)
		}
		m.create(strings.Replace(spec, "bit_or", "max", 1))
	})
}
