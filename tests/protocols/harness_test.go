// Package protocols holds no code. Its tests start nodes as processes, and use them as clients do: over the protocols of
// Kafka and Postgres, the schema registry and HTTP. Tests of failover run their nodes in the simulation.
package protocols

import (
	"flag"
	"strings"
	"testing"

	"leat/tests/nodetest"
)

var _ = flag.Bool("update", false, "rewrite the outputs in testdata/sqlclients") // testenv.Golden reads it

func TestMain(m *testing.M) { nodetest.Main(m) }

// The nodes of these tests have the race detector if the tests have it.
var (
	start      = nodetest.Tested.Start
	launch     = nodetest.Tested.Launch
	launchWith = nodetest.Tested.LaunchWith
)

// outcome has the standard output and the standard error of a command.
type outcome struct{ out, err string }

// leat runs a command of the program, which may end with any exit code.
func leat(t testing.TB, args ...string) outcome {
	t.Helper()
	var out, errs strings.Builder
	cmd := nodetest.Tested.Command(nodetest.Deadline(t), t, args...)
	cmd.Stdout, cmd.Stderr = &out, &errs
	if err := cmd.Run(); err != nil && (cmd.ProcessState == nil || !cmd.ProcessState.Exited()) {
		t.Fatalf("leat %q: %v\n%s", args, err, &errs)
	}
	return outcome{out.String(), errs.String()}
}
