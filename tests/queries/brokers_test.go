package queries

import (
	"strings"
	"testing"
	"testing/synctest"

	"leat/internal/fault"
	"leat/internal/feature"
	"leat/queries/manage"
	"leat/queries/querytest"
)

// TestKafkaSinkBesideRelease06: an older node could not read the spec after a failover.
func TestKafkaSinkBesideRelease06(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		beside06 := func(c *manage.ManagerConfig) { c.Version = querytest.AtVersion(feature.V06) }
		m := startManager(t, querytest.Bus(t, nil), "one", beside06)
		defer m.stop()
		spec := `{"name":"q","source":{"topic":"in"},"sink":{"kafka":"prod","topic":"out"}}`
		_, _, _, err := m.Create(t.Context(), []byte(spec))
		if fault.KindOf(err) != fault.Unprocessable || !strings.Contains(err.Error(), "release 0.6") {
			t.Errorf("got %v, want a refusal that names the release", err)
		}
	})
}
