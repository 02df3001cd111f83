package protocols

import (
	"os"
	"os/exec"
	"strings"
	"testing"

	"leat/internal/testenv"
)

// TestPprof passes the token to Go's tool as docs/operations/monitoring.md does.
func TestPprof(t *testing.T) {
	testenv.Slow(t) // the tool is compiled when it is first used
	t.Parallel()
	n := launchWith(t, t.TempDir(), []string{"LEAT_TOKENS=s3cret"}, "--pprof")
	url := strings.Replace(n.Ready(t), "://", "://:s3cret@", 1) + "/debug/pprof/"
	for path, want := range map[string]string{
		"profile?seconds=1": "Type: cpu", "goroutine": "leat/cluster", "heap?gc=1": "leat/",
	} {
		cmd := exec.CommandContext(t.Context(), "go", "tool", "pprof", "-top", url+path)
		cmd.Env = append(os.Environ(), "PPROF_TMPDIR="+t.TempDir())
		if out, err := cmd.CombinedOutput(); err != nil || !strings.Contains(string(out), want) {
			t.Errorf("%s: %v\n%s", path, err, out)
		}
	}
	testenv.Succeeds(t, "the audit log has the call", func() error { return n.Logged(`"path":"/debug/pprof/profile"`) })
}
