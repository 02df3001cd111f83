package api

import (
	"encoding/json"
	"testing"

	"leat/internal/feature"
)

func TestClusterVersionNamesWhoHoldsItBack(t *testing.T) {
	v := clusterVersion(feature.Status{Active: feature.V07, Supported: feature.V08, HeldBackBy: []feature.Member{
		{ID: "b", Reachable: true, Supported: feature.V07}, {ID: "c"},
	}})
	const want = `{"active":"0.7","supported":"0.8","held_back_by":[{"node":"b","supported":"0.7"},{"node":"c","supported":null}]}`
	if got, err := json.Marshal(v); err != nil || string(got) != want {
		t.Errorf("got %s, %v", got, err)
	}
	if got := v.String(); got != "0.7; 0.8 is held back by node b (release 0.7), node c (not reachable)" {
		t.Errorf("got %q", got)
	}
}

func TestUnknownClusterVersionIsOmitted(t *testing.T) {
	if v := clusterVersion(feature.Status{}); v != nil {
		t.Errorf("got %s", v)
	}
}
