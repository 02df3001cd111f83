package feature

import (
	"strings"
	"testing"

	"leat/internal/fault"
)

// TestEachFeatureIsGated: a feature without a definition would be allowed beside any release.
func TestEachFeatureIsGated(t *testing.T) {
	for f := None + 1; f < count; f++ {
		err := Oldest.Require(None, f)
		if f.String() == "" || fault.CodeOf(err) != "not_ready" || !strings.Contains(err.Error(), f.String()) {
			t.Errorf("feature %d at the oldest version: %v", f, err)
		}
		if err := Latest.Require(f); err != nil || !Source(nil).Has(f) {
			t.Errorf("feature %d at the latest version: %v", f, err)
		}
	}
}

// TestNumbersOfReleases pins the numbers that the releases store and send.
func TestNumbersOfReleases(t *testing.T) {
	for v, want := range map[Version]string{
		0: "0.1", 17: "0.2", 29: "0.3", 37: "0.4", 40: "0.4", 41: "0.5", 46: "0.5", 47: "0.6", 48: "0.7", 49: "0.8",
		50: "later than 0.8",
	} {
		if got := v.String(); got != want {
			t.Errorf("version %d is %q, want %q", v, got, want)
		}
	}
}
