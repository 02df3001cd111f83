package main

import (
	"strings"
	"testing"

	"leat/cmd/internal/cli"
)

func TestFlagOfServeWithoutServe(t *testing.T) {
	t.Parallel()
	got := leat(t.Context(), "", nil, "--port", "1109")
	if got.exit != cli.ExitUsage || !strings.Contains(got.err, `"leat serve"`) {
		t.Errorf("exit %d, %s", got.exit, got.err)
	}
	if got = leat(t.Context(), "", nil, "--prot", "1109"); got.exit != cli.ExitUsage || strings.Contains(got.err, "serve") {
		t.Errorf("exit %d, %s", got.exit, got.err)
	}
}
