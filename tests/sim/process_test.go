package sim_test

import (
	"os"
	"os/exec"
	"strings"
	"testing"

	"leat/tests/sim"
)

// failingOutput runs a test that has to fail in a new process, with only the given LEAT_ variables.
func failingOutput(t *testing.T, test string, variables ...string) string {
	t.Helper()
	child := exec.CommandContext(t.Context(), os.Args[0], "-test.run=^"+test+"$")
	child.Env = append(variables, "TMPDIR="+t.TempDir())
	output, err := child.CombinedOutput()
	if err == nil {
		t.Fatalf("%s passes with %s:\n%s", test, variables, output)
	}
	return string(output)
}

func TestFailurePrintsOneCommand(t *testing.T) {
	if os.Getenv("LEAT_SIM_FAIL") != "" {
		sim.Test(t, func(t *testing.T, _ uint64) { t.Error("on purpose") })
		return
	}
	output := failingOutput(t, t.Name(), "LEAT_SEED=7", "LEAT_SIM_FAIL=1")
	if strings.Count(output, "go test") != 1 || !strings.Contains(output, "LEAT_SEED=7 LEAT_SIM_FAIL='1' ") {
		t.Errorf("want one command, with the seed and the variables:\n%s", output)
	}
}

func TestWrongVariablesAreRefused(t *testing.T) {
	for variable, want := range map[string]string{
		"LEAT_SIM_WORKLOADS=queue,queue": `has "queue" twice`,
		"LEAT_SIM_FAULTS=flood":          `has "flood", which is none of`,
		"LEAT_SIM_LOG=loud":              "want debug, info, warn or error",
	} {
		if output := failingOutput(t, "TestRandom", variable); !strings.Contains(output, want) {
			t.Errorf("%s: want %q in:\n%s", variable, want, output)
		}
	}
}
