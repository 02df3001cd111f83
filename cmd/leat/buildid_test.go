package main

import (
	"regexp"
	"runtime"
	"testing"
)

func TestBuildName(t *testing.T) {
	t.Parallel()
	if got := (buildInfo{Version: "v1.2.3"}).name(); got != "v1.2.3" {
		t.Errorf("a build with a version is %q", got)
	}
	want := regexp.MustCompile(`^v[0-9.]+-dev [0-9a-f]{8}$`)
	if got := (buildInfo{Version: unversioned}).name(); runtime.GOOS == "linux" && !want.MatchString(got) {
		t.Errorf("a build without a version is %q", got)
	}
}

func TestModuleVersion(t *testing.T) {
	t.Parallel()
	for reported, want := range map[string]string{
		"v0.0.0-20260102030405-abcdef123456":       comingRelease + "-0.20260102030405-abcdef123456",
		"v0.0.0-20260102030405-abcdef123456+dirty": comingRelease + "-0.20260102030405-abcdef123456+dirty",
		"v0.3.0":  "v0.3.0",
		"(devel)": comingRelease + "-dev",
		"":        comingRelease + "-dev",
	} {
		if got := moduleVersion(reported); got != want {
			t.Errorf("moduleVersion(%q) = %q, want %q", reported, got, want)
		}
	}
}
