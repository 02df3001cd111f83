package sim

import (
	"bytes"
	"fmt"
	"log/slog"
	"os"
	"regexp"
	"sync/atomic"
	"testing"
	"testing/cryptotest"
	"testing/synctest"
	"time"

	"github.com/lni/goutils/random"

	"leat/internal/testenv"
	"leat/tests/sim/child"
)

// passed is printed by a simulation that has passed.
const passed = "the simulation has passed\n"

// Test runs f in virtual time, in a new process of the test binary. It has to be the last call of a test or subtest.
// It calls t.Parallel, which neither the test nor its parents may do. It returns the output of the simulation.
//
// Libraries keep timers and channels in global pools, which two bubbles cannot share. With a process of its own, a
// simulation also depends on no earlier one, and its seed is reported after a panic too.
func Test(t *testing.T, f func(t *testing.T, seed uint64)) (output string) {
	t.Helper()
	seed := testenv.QuietSeed(t)
	if os.Getenv(child.Variable) == "" {
		t.Parallel()
		return runChild(t, seed)
	}
	slog.SetDefault(newLogger(new(atomic.Bool)))
	cryptotest.SetGlobalRandom(t, seed)
	inBubble := testenv.VirtualTime
	if os.Getenv(child.ExactVariable) != "" {
		inBubble = synctest.Test // a watchdog in real time would change the schedule
	}
	inBubble(t, func(t *testing.T) {
		defer exit(t)
		// Dragonboat seeds its election timeouts with the time.
		time.Sleep(time.Until(time.Date(2027, 1, 1, 0, 0, 0, int(seed%1e9), time.UTC)))
		random.LockGuardedRand = random.NewLockedRand()
		f(t, seed)
	})
	panic("unreachable: exit has ended the process")
}

// TestFails is like Test, for a simulation that has to fail with output that matches a regular expression.
func TestFails(t *testing.T, want string, f func(t *testing.T, seed uint64)) {
	t.Helper()
	if os.Getenv(child.Variable) != "" {
		Test(t, f)
		return
	}
	t.Parallel()
	process, replay := child.Command(t, testenv.QuietSeed(t))
	output, err := process.CombinedOutput()
	found := regexp.MustCompile(want).Find(output)
	if err == nil || found == nil {
		t.Fatalf("%s\nthe simulation has not failed with %q\nrun it again:\n%s", output, want, replay)
	}
	t.Logf("%s", found)
}

// exit ends the process of a simulation. Its bubble would never end, because fasthttp has a goroutine that does not.
func exit(t *testing.T) {
	if cause := recover(); cause != nil {
		panic(cause)
	}
	if t.Failed() {
		os.Exit(1)
	}
	fmt.Print(passed)
	os.Exit(0)
}

func runChild(t *testing.T, seed uint64) string {
	t.Helper()
	process, replay := child.Command(t, seed)
	output, err := process.CombinedOutput()
	output, _, ok := bytes.Cut(output, []byte(passed)) // other goroutines may log until the process has ended
	everything := !ok || os.Getenv(child.LogVariable) != ""
	for line := range bytes.Lines(output) {
		// The lines of t.Log are indented.
		if line[0] == ' ' || everything && !bytes.HasPrefix(line, []byte("=== ")) {
			_, _ = t.Output().Write(line)
		}
	}
	if err != nil || !ok {
		t.Fatalf("the simulation has failed: %v\nrun it again, with the logs of the nodes:\n%s", err, replay)
	}
	used := process.ProcessState.UserTime() + process.ProcessState.SystemTime()
	t.Logf("%.1f processor seconds", used.Seconds())
	return string(output)
}
