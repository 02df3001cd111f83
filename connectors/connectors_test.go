package connectors

import (
	"testing"

	"leat/queries/querytest"
)

// TestDriversWithoutSettings: a node that has been told about no other system writes to none.
func TestDriversWithoutSettings(t *testing.T) {
	t.Parallel()
	kinds := SinkKinds()
	for member, allowed := range map[string]bool{
		`{"kv":"out","key":"k"}`:           true,
		`{"webhook":"http://127.0.0.1/x"}`: false,
		`{"postgres":"db","table":"out"}`:  false,
		`{"kafka":"prod","topic":"out"}`:   false,
		`{"files":"lake"}`:                 false,
	} {
		query := `{"name":"q","source":{"topic":"in"},"sink":` + member + `}`
		to := &querytest.Plan(t, querytest.Bus(t, nil), query, kinds[2:]...).Sinks[0].Target
		if err := kinds.Driver(to).Check(to, nil); (err == nil) != allowed {
			t.Errorf("%s: got the error %v, want allowed = %v", member, err, allowed)
		}
	}
}
