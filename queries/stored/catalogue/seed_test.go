package catalogue

import (
	"encoding/json"
	"testing"
)

// TestLooseNames: a query that needs an upgrade only because of a fallback has exact names of keys.
func TestLooseNames(t *testing.T) {
	t.Parallel()
	for stored, want := range map[string]bool{
		`{"exact_keys":true}`:       true,
		`{"records_after_06":true}`: false,
		`{"exact_keys":true,"records_after_06":true,"sql":{"planner":3}}`: false,
		`{"revision":1,"records_after_06":true,"loose_keys_before":1}`:    true,
	} {
		var v Version
		if err := json.Unmarshal([]byte(stored), &v); err != nil {
			t.Fatal(err)
		}
		if v.hasLooseNames() != want {
			t.Errorf("%s: want %t", stored, want)
		}
	}
}
