package torture

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"leat/internal/testenv"
	"leat/tests/nodetest"
)

// states waits until every member is voting, and node i is one or is none.
func (f *fleet) states(t *testing.T, i int, member bool) {
	t.Helper()
	c := f.dial(t)
	testenv.Succeeds(t, fmt.Sprintf("node %d is a member: %t", i, member), func() error {
		var d struct {
			Members []struct {
				ID    string `json:"id"`
				State string `json:"state"`
			} `json:"members"`
		}
		a := c.call(t.Context(), "GET", "/cluster/members", nil, "")
		if a.status != 200 || a.read(&d) != nil {
			return fmt.Errorf("%d %s", a.status, a.body)
		}
		found := false
		for _, m := range d.Members {
			found = found || m.ID == fmt.Sprintf("n%d", i)
			if m.State != "voting" {
				return errors.New(m.ID + " is " + m.State)
			}
		}
		if found != member {
			return errors.New(string(a.body))
		}
		return nil
	})
}

// shardState is a shard in the answer of GET /cluster.
type shardState struct {
	Kind   string `json:"kind"`
	Leader string `json:"leader_id"`
}

// shardsOf returns the shards of a cluster, the metadata shard first.
func shardsOf(t *testing.T, c *client) ([]shardState, error) {
	var d struct {
		Shards []shardState `json:"shards"`
	}
	a := c.call(t.Context(), "GET", "/cluster", nil, "")
	if a.status != 200 || a.read(&d) != nil {
		return nil, fmt.Errorf("%d %s", a.status, a.body)
	}
	return d.Shards, nil
}

// moved waits until all new shards have their share, and the old ones have removed the files of what has left them.
// Before that, nodes that end one after the other have different files.
func (f *fleet) moved(t *testing.T) {
	t.Helper()
	c := f.dial(t)
	testenv.Succeeds(t, "the moves are complete", func() error {
		a := c.call(t.Context(), "GET", "/cluster", nil, "")
		if a.status != 200 || strings.Contains(string(a.body), `"filling":true`) {
			return fmt.Errorf("%d %s", a.status, a.body)
		}
		shards := make(map[string]string) // by partition
		for i, n := range f.nodes {
			if n == nil {
				continue
			}
			dirs, err := filepath.Glob(filepath.Join(f.dir, fmt.Sprintf("n%d", i), "shards", "*", "p", "*"))
			if err != nil {
				return err
			}
			for _, dir := range dirs {
				partition := filepath.Base(dir)
				shard, _, _ := strings.Cut(filepath.Base(filepath.Dir(filepath.Dir(dir))), "-")
				if other, seen := shards[partition]; seen && other != shard {
					return fmt.Errorf("%s is also in shard %s", dir, other)
				}
				shards[partition] = shard
			}
		}
		return nil
	})
}

// rejoin has a node begin again by the command, whether it runs or not.
func (f *fleet) rejoin(t *testing.T, i int) {
	t.Helper()
	if f.nodes[i] != nil {
		f.kill(i)
	}
	f.replace(t, i)
	f.launch(t, i)
	f.await(t, i)
	f.states(t, i, true)
}

// replace has the directory of a node that is down become that of a new replica.
func (f *fleet) replace(t *testing.T, i int) {
	t.Helper()
	path := nodetest.Released.MustPath(t)
	testenv.Succeeds(t, fmt.Sprintf("node %d may rejoin", i), func() error {
		cmd := exec.CommandContext(t.Context(), path, "cluster", "rejoin", "--node-id", fmt.Sprintf("n%d", i),
			"--data-dir", filepath.Join(f.dir, fmt.Sprintf("n%d", i)), "--server", f.other(i))
		cmd.Env = append(os.Environ(), "LEAT_TOKEN="+testToken)
		out, err := cmd.CombinedOutput()
		if err != nil {
			return fmt.Errorf("%w: %s", err, out)
		}
		return nil
	})
	old, err := filepath.Glob(filepath.Join(f.dir, fmt.Sprintf("n%d", i), "before-rejoin-*"))
	if err != nil || len(old) == 0 {
		t.Fatal(errors.Join(err, errors.New("rejoin has kept nothing of what the directory held")))
	}
	for _, dir := range old {
		if err := os.RemoveAll(dir); err != nil {
			t.Fatal(err)
		}
	}
}

// other is the address of a node that runs, and is not node i.
func (f *fleet) other(i int) string {
	for j, n := range f.nodes {
		if j != i && n != nil {
			return f.urls[j]
		}
	}
	return ""
}
