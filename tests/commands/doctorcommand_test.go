package commands

import (
	"encoding/json"
	"errors"
	"net"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"leat/internal/testenv"
)

// finding is the result of one check of leat doctor.
type finding struct{ Check, Status, Message string }

// TestDoctorOfARunningNode: the port is answered, the server is ready, and the data
// directory has nothing in it that was not there.
func TestDoctorOfARunningNode(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	server := start(t, dir)
	_, port, err := net.SplitHostPort(strings.TrimPrefix(server.URL, "http://"))
	if err != nil {
		t.Fatal(err)
	}
	got := leat(t, "", nil, "doctor", "--data-dir", dir, "--port", port, "-o", "json")
	var report struct {
		OK     bool
		Checks []finding
	}
	if err := json.Unmarshal([]byte(got.out), &report); err != nil || len(report.Checks) != 9 {
		t.Fatalf("%v: %s%s", err, got.out, got.err)
	}
	for _, check := range report.Checks {
		switch check.Check {
		case "port", "server", "directory", "settings", "memory":
			if check.Status != "ok" {
				t.Errorf("%+v", check)
			}
		}
	}
	if !strings.Contains(got.out, "answered by a leat") || !strings.Contains(got.out, server.URL+" is ready") {
		t.Errorf("it does not know the node: %s", got.out)
	}
	left, err := filepath.Glob(filepath.Join(dir, ".leat-doctor*"))
	if err != nil || len(left) > 0 {
		t.Errorf("left behind: %v, %v", left, err)
	}
	// --ready is what a container asks, with the environment of the node.
	env := map[string]string{"LEAT_HOST": "0.0.0.0", "LEAT_PORT": port}
	if got := leat(t, "", env, "doctor", "--ready"); got.exit != exitOK {
		t.Errorf("exit %d, %s", got.exit, got.err)
	}
	server.Terminate(t)
	if got := leat(t, "", env, "doctor", "--ready"); got.exit != exitUnavailable {
		t.Errorf("exit %d after the end", got.exit)
	}
	if got := leat(t, "", nil, "doctor", "--data-dir", dir, "--server", server.URL, "--port", "0"); got.exit != exitFailure {
		t.Errorf("exit %d with a server that is named and gone: %s", got.exit, got.out)
	}
}

// TestDoctorOfMembers: on a cluster of processes all is well; without one of them it says
// which, and that no other may be lost.
func TestDoctorOfMembers(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	m := startMembers(t)
	ask := func() (lines []string) {
		t.Helper()
		got := leat(t, "", nil, "doctor", "--data-dir", t.TempDir(), "--server", m.url["a"], "--port", "0", "-o", "json")
		var report struct{ Checks []finding }
		if err := json.Unmarshal([]byte(got.out), &report); err != nil {
			t.Fatalf("%v: %s%s", err, got.out, got.err)
		}
		for _, f := range report.Checks {
			lines = append(lines, f.Check+" "+f.Status+": "+f.Message)
		}
		return lines
	}
	wait := func(want ...string) {
		t.Helper()
		testenv.Succeeds(t, strings.Join(want, ", "), func() error {
			lines := ask()
			for _, w := range want {
				if !slices.ContainsFunc(lines, func(l string) bool { return strings.HasPrefix(l, w) }) {
					return errors.New(strings.Join(lines, "\n"))
				}
			}
			return nil
		})
	}
	wait("member a ok", "member b ok", "member c ok", "quorum ok", "shards ok", "versions ok", "clocks ok")
	m.nodes["c"].Kill()
	wait("member a ok", "member b ok", "member c fail", "quorum warn: 2 of 3", "shards ok")
}
