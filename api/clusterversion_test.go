package api

import (
	"encoding/json"
	"testing"

	"leat/internal/feature"
)

func TestClusterVersionNamesWhoHoldsItBack(t *testing.T) {
	v := clusterVersion(feature.Status{Active: feature.V05, Supported: feature.V07, HeldBackBy: []feature.Member{
		{ID: "b", Reachable: true, Supported: feature.V06}, {ID: "c"},
	}})
	const want = `{"active":"0.5","supported":"0.7","held_back_by":[{"node":"b","supported":"0.6"},{"node":"c","supported":null}]}`
	if got, err := json.Marshal(v); err != nil || string(got) != want {
		t.Errorf("got %s, %v", got, err)
	}
	if got := v.String(); got != "0.5; 0.7 is held back by node b (release 0.6), node c (not reachable)" {
		t.Errorf("got %q", got)
	}
}

func TestUnknownClusterVersionIsOmitted(t *testing.T) {
	if v := clusterVersion(feature.Status{}); v != nil {
		t.Errorf("got %s", v)
	}
}
