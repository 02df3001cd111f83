package engine

import (
	"strings"
	"testing"
)

func TestExplainRelease03(t *testing.T) {
	for failure, want := range map[string]string{
		// This is what release 0.3 records for a converted query.
		"state log, offset 169831: the state log has an entry for node 254, which keeps no state": "upgrade that node",
		"state log, offset 7: the state log has an entry for node 2, which keeps no state":        "for node 2,",
	} {
		if got := ExplainRelease03(failure); !strings.Contains(got, want) {
			t.Errorf("ExplainRelease03(%q) = %q, want a text with %q", failure, got, want)
		}
	}
}
