package sim

import (
	"bytes"
	"cmp"
	"fmt"
	"log/slog"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"sync/atomic"
	"testing"
	"testing/cryptotest"
	"testing/synctest"
	"time"

	"github.com/lni/goutils/random"

	"leat/internal/testenv"
)

const (
	// childVariable is set in the process that runs a simulation.
	childVariable = "LEAT_SIM_CHILD"
	// exactVariable is set by the script "exact".
	exactVariable = "LEAT_EXACT_RUNTIME"
	// realTimeLimit ends a simulation in which a goroutine spins.
	realTimeLimit = 10 * time.Minute
	// passed is printed by a simulation that has passed.
	passed = "the simulation has passed\n"
)

// Test runs f in virtual time, in a new process of the test binary. It has to be the last call of a test or subtest.
// It calls t.Parallel, which neither the test nor its parents may do. It returns the output of the simulation.
//
// Libraries keep timers and channels in global pools, which two bubbles cannot share. With a process of its own, a
// simulation also depends on no earlier one, and its seed is reported after a panic too.
func Test(t *testing.T, f func(t *testing.T, seed uint64)) (output string) {
	t.Helper()
	seed := testenv.QuietSeed(t)
	if os.Getenv(childVariable) == "" {
		t.Parallel()
		return runChild(t, seed)
	}
	slog.SetDefault(newLogger(new(atomic.Bool)))
	cryptotest.SetGlobalRandom(t, seed)
	inBubble := testenv.VirtualTime
	if os.Getenv(exactVariable) != "" {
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
	if os.Getenv(childVariable) != "" {
		Test(t, f)
		return
	}
	t.Parallel()
	child, replay := childCommand(t, testenv.QuietSeed(t))
	output, err := child.CombinedOutput()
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
	child, replay := childCommand(t, seed)
	output, err := child.CombinedOutput()
	output, _, ok := bytes.Cut(output, []byte(passed)) // other goroutines may log until the process has ended
	everything := !ok || os.Getenv(logVariable) != ""
	for line := range bytes.Lines(output) {
		// The lines of t.Log are indented.
		if line[0] == ' ' || everything && !bytes.HasPrefix(line, []byte("=== ")) {
			_, _ = t.Output().Write(line)
		}
	}
	if err != nil || !ok {
		t.Fatalf("the simulation has failed: %v\nrun it again, with the logs of the nodes:\n%s", err, replay)
	}
	t.Logf("%.1f processor seconds", (child.ProcessState.UserTime() + child.ProcessState.SystemTime()).Seconds())
	return string(output)
}

// childCommand returns the process of a simulation, and the shell command with which a developer runs it again.
func childCommand(t *testing.T, seed uint64) (child *exec.Cmd, replay string) {
	level := cmp.Or(os.Getenv(logVariable), "info")
	if new(slog.Level).UnmarshalText([]byte(level)) != nil {
		t.Fatalf("%s is %q, want debug, info, warn or error", logVariable, level)
	}
	pattern := "^" + strings.ReplaceAll(regexp.QuoteMeta(t.Name()), "/", "$/^") + "$"
	short := testenv.Count(0, 1) == 0
	args := []string{os.Args[0], "-test.v", "-test.run=" + pattern, fmt.Sprint("-test.short=", short)}
	// One thread is the cheapest way to run goroutines that mostly wake each other.
	env := append([]string{"GOMAXPROCS=1", "GOGC=400"}, os.Environ()...)
	dir, _ := os.Getwd() // that of the package, which is in tests
	runner := "go test ./tests/" + filepath.Base(dir) + " -count=1"
	if os.Getenv(exactVariable) == "" {
		args = append(args, fmt.Sprint("-test.timeout=", realTimeLimit))
	} else {
		// Dragonboat's random numbers depend on the process ID, which is 1 in a new namespace.
		args = append([]string{"unshare", "--map-root-user", "--pid", "--kill-child"}, args...)
		// Logging changes the schedule, so a run has to log as much as its replay.
		env = append(env, "GOMAXPROCS=1", "GOGC=off", logVariable+"="+level)
		runner = "tests/sim/exact"
	}
	child = exec.CommandContext(t.Context(), args[0], args[1:]...)
	child.Env = append(env, childVariable+"=1", fmt.Sprint("LEAT_SEED=", seed), "TMPDIR="+t.TempDir())
	return child, fmt.Sprintf("LEAT_SEED=%d %sLEAT_SIM_LOG=%s %s -short=%t -run '%s'",
		seed, selection(), level, runner, short, pattern)
}

// selection returns the environment variables that determine what a seed runs, as assignments for a shell.
func selection() (assignments string) {
	for _, variable := range os.Environ() {
		name, value, _ := strings.Cut(variable, "=")
		if strings.HasPrefix(name, "LEAT_SIM_") && name != logVariable {
			assignments += fmt.Sprintf("%s='%s' ", name, value)
		}
	}
	return assignments
}
