package feature

import "testing"

// TestNumbersOfReleases pins the numbers that the releases store and send.
func TestNumbersOfReleases(t *testing.T) {
	for v, want := range map[Version]string{
		0: "0.6 or earlier", 47: "0.6 or earlier", 48: "0.7", 49: "0.8", 50: "0.9", 51: "later than 0.9",
	} {
		if got := v.String(); got != want {
			t.Errorf("version %d is %q, want %q", v, got, want)
		}
	}
}
