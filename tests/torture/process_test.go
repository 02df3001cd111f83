// Package torture runs the released program as real processes, under the faults that tests/sim cannot simulate:
// signals, frozen control groups, limited and corrupted memory, failing syncs and full file systems. It also has the
// tests that need Postgres, S3, foreign clients, shell scripts or an older release. Package tests/history checks what
// the clients were told.
package torture

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strconv"
	"testing"

	"leat/internal/testenv"
	"leat/tests/nodetest"
)

func TestMain(m *testing.M) { nodetest.Main(m) }

// node is leat serve as a process.
type node struct {
	*testenv.Process
	url string // where it serves, once it is ready
}

// launch starts leat serve and does not wait until it is ready.
func launch(t *testing.T, dir string, args ...string) *node {
	t.Helper()
	return spawn(t, nil, nil, dir, args...)
}

// spawn is launch within a command that runs another one, with more in the environment.
func spawn(t *testing.T, within, environment []string, dir string, args ...string) *node {
	t.Helper()
	path := nodetest.Released.MustPath(t)
	words := append(slices.Clone(within), append([]string{path, "serve", "--port", "0", "--data-dir", dir}, args...)...)
	cmd := exec.Command(words[0], words[1:]...)
	cmd.Env = append(os.Environ(), "LEAT_TOKENS=", "RF_BEARER_TOKENS=", "RF_HA_ENABLED=", "LEAT_HOST=", "LEAT_DEV=")
	cmd.Env = append(cmd.Env, environment...)
	n := &node{Process: testenv.Start(t, cmd)}
	watched(t, n)
	return n
}

// start starts leat serve and waits until it says that it is ready.
func start(t *testing.T, dir string) *node {
	t.Helper()
	n := launch(t, dir)
	n.url = n.Ready(t)
	return n
}

// variable reads a number from the environment.
func variable(t *testing.T, name string, otherwise int) int {
	t.Helper()
	text := os.Getenv(name)
	if text == "" {
		return otherwise
	}
	n, err := strconv.Atoi(text)
	if err != nil || n < 0 {
		t.Fatal(errors.Join(fmt.Errorf("%s=%s is not a number", name, text), err))
	}
	return n
}
