package sim_test

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"leat/internal/testenv"
	"leat/tests/sim"
)

// TestDefinitions edits random definitions in a cluster, every second time while a node is killed. After each edit, the
// export makes an empty node with the same export, and all views have the rows that the new ones have there.
func TestDefinitions(t *testing.T) {
	testenv.Slow(t)
	sim.Test(t, func(t *testing.T, seed uint64) {
		c := sim.Start(t, seed, 3)
		c.Admin.HTTP.Timeout = time.Minute
		r, definitions, inserts := c.Rand, newFolder(c.Rand), "SELECT 1"
		applyFiles(c, definitions.files(), "")
		for round := range 4 {
			awaitSpreadLeaders(c)
			for _, table := range definitions.all[:3] {
				insert := fmt.Sprintf("INSERT INTO %s (k, v) VALUES (%d, %d), (%d, 1)", table.name, r.IntN(4), r.IntN(50), 4+r.IntN(4))
				inserts += "; " + insert
				answerOf(c, insert)
			}
			for _, n := range c.Nodes() {
				n.Disk.SetSyncDelay(5 * time.Millisecond) // so that reads and kills fall between the steps of an edit
			}
			definitions.edit()
			files := definitions.files()
			if round%2 == 0 {
				keepReading(c, definitions.all[:definitions.kept])
				applyFiles(c, files, "&prune=1")
				c.StopClients()
			} else {
				postFiles(c, files, fmt.Sprint("prune=1&wait_ms=", r.IntN(300)))
				victim := c.Shuffled()[0]
				sim.Kill(victim)
				applyFiles(c, files, "&prune=1")
				victim.Start()
				c.AwaitReady()
			}
			if changes := applyFiles(c, files, "&prune=1&dry_run=1"); changes != 0 {
				t.Fatalf("round %d: %d changes are left", round, changes)
			}
			definitions.compareWithNew(c, inserts)
		}
	})
}

func postFiles(c *sim.Cluster, files []definitionFile, parameters string) sim.Response {
	body, err := json.Marshal(map[string]any{"files": files})
	c.Must(err)
	r := c.Admin.Call("POST", "/definitions?"+parameters, string(body))
	if r.Status == 422 {
		c.Fatalf("%s\nare refused: %s", body, r)
	}
	return r
}

// applyFiles repeats the request until the cluster has all definitions.
func applyFiles(c *sim.Cluster, files []definitionFile, moreParameters string) (changes int) {
	c.T.Helper()
	testenv.Succeeds(c.T, "the definitions are applied", func() error {
		var result struct{ Changes, Rebuilding []any }
		if r := postFiles(c, files, "wait_ms=2000"+moreParameters); r.Decode(&result) != nil || len(result.Rebuilding) > 0 {
			return fmt.Errorf("%s", r)
		}
		changes = len(result.Changes)
		return nil
	})
	return changes
}

func exportFiles(c *sim.Cluster) []definitionFile {
	var exported struct{ Files []definitionFile }
	c.Must(c.Admin.Call("GET", "/definitions", "").Decode(&exported))
	return exported.Files
}

// answerOf returns the rows of a statement and its notices.
func answerOf(c *sim.Cluster, statement string) (text string) {
	c.T.Helper()
	testenv.Succeeds(c.T, statement, func() error {
		var result struct {
			Rows    json.RawMessage
			Notices []string
		}
		r := c.Admin.Call("POST", "/sql", statement)
		if r.Decode(&result) != nil || strings.Contains(fmt.Sprint(result.Notices), "behind") {
			return fmt.Errorf("%s", r)
		}
		// Why a view is empty depends on the changes that it has seen, and so on the time at which it began.
		isAboutEmpty := func(notice string) bool { return strings.Contains(notice, " is empty: ") }
		text = fmt.Sprintf("%s%q", result.Rows, slices.DeleteFunc(result.Notices, isAboutEmpty))
		return nil
	})
	return text
}

// keepReading starts a client that reads views through all nodes. No read may fail.
func keepReading(c *sim.Cluster, views []*definition) {
	c.Go("reader", 10*time.Millisecond, func(client *sim.Client) error {
		client.HTTP.Timeout = time.Minute
		client.FailOver()
		name := views[client.Rand.IntN(len(views))].name
		if err := client.Call("POST", "/sql", "TABLE "+name).Failure(); err != nil {
			c.Fatalf("read %s: %v", name, err)
		}
		return nil
	})
}

func (f *folder) compareWithNew(c *sim.Cluster, inserts string) {
	exported, other := exportFiles(c), sim.Start(c.T, c.Rand.Uint64(), 1)
	defer other.Nodes()[0].Stop()
	applyFiles(other, exported, "")
	if again := exportFiles(other); !slices.Equal(exported, again) {
		c.Fatalf("the export\n%v\nhas become\n%v", exported, again)
	}
	answerOf(other, inserts)
	for _, d := range f.all {
		if d.gone {
			continue
		}
		statement := "SELECT * FROM " + d.name + " ORDER BY k, v"
		if got, want := answerOf(c, statement), answerOf(other, statement); got != want {
			c.Fatalf("%s has\n%s\nbut a new one has\n%s\nwith %v", d.name, got, want, exported)
		}
	}
}
