package sim_test

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"leat/cmd/server"
	"leat/connectors/sources/cdc"
	"leat/internal/testenv"
	"leat/queries/source"
	"leat/queries/spec"
	"leat/tests/sim"
)

// TestDefinitions edits random definitions in a cluster, every second time while a node is killed. Meanwhile a source is
// migrated, queries are renamed, and input expires. After each edit:
//
//   - The files, or the export, give an empty node the same export. With all input, its views have the same rows.
//   - Each sink that appends has each row once.
//   - A dry run has no changes exactly if its files would give an empty node the same export.
func TestDefinitions(t *testing.T) {
	testenv.Slow(t)
	sim.Test(t, func(t *testing.T, seed uint64) {
		r := rand.New(rand.NewPCG(seed, 0))
		definitions, inserts := newFolder(r), "SELECT 1"
		c := definitions.start(t, 3)
		definitions.alerts.serve(c)
		applyFiles(c, definitions.files(), "")
		for round := range 4 {
			awaitSpreadLeaders(c)
			for _, table := range definitions.all[:3] {
				insert := fmt.Sprintf("INSERT INTO %s (k, v) VALUES (%d, %d), (%d, 1)", table.name, r.IntN(4), r.IntN(50), 4+r.IntN(4))
				if table.keyed {
					insert += " ON CONFLICT (k) DO UPDATE SET v = excluded.v"
				}
				inserts += "; " + insert
				answerOf(c, insert)
			}
			if round == 2 {
				definitions.changeThreshold(c)
			}
			events := definitions.alerts.insert()
			inserts += "; " + events
			answerOf(c, events)
			for _, n := range c.Nodes() {
				n.Disk.SetSyncDelay(5 * time.Millisecond) // so that reads and kills fall between the steps of an edit
			}
			definitions.edit(round%2 == 1)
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
			definitions.alerts.check(c)
			if r.IntN(2) == 0 {
				files = withSecret(exportFiles(c), files)
			}
			definitions.compareWithNew(c, files, inserts)
			definitions.checkDiff(c, definitions.variant())
			definitions.alerts.expire(c)
		}
	})
}

// start starts a cluster that can reach the database. Each cluster has a network of its own.
func (f *folder) start(t *testing.T, nodes int) *sim.Cluster {
	c := sim.Start(t, f.r.Uint64(), nodes, func(s *server.Settings) {
		s.WebhookAllow, s.Machine.Databases = receiverAddress, []source.Kind{cdc.NewKind(&f.database)}
	})
	c.Admin.HTTP.Timeout = time.Minute
	return c
}

// changeThreshold changes the alerts from now on. Without that option, they would be replaced.
func (f *folder) changeThreshold(c *sim.Cluster) {
	f.alerts.threshold += 10 - 20*f.r.IntN(2)
	testenv.Succeeds(c.T, "the new threshold replaces the query", func() error {
		if r := sendFiles(c, f.files(), "prune=1&dry_run=1"); r.Status != 200 || !strings.Contains(r.String(), `"rebuild"`) {
			return fmt.Errorf("%s", r)
		}
		return nil
	})
	applyFiles(c, f.files(), "&from_now=1")
	time.Sleep(time.Second) // an edit does not wait until the job has the new spec
}

func (f *folder) checkDiff(c *sim.Cluster, files []definitionFile) {
	other := f.start(c.T, 1)
	defer other.Nodes()[0].Stop()
	applyFiles(other, files, "")
	changes, has, wanted := applyFiles(c, files, "&prune=1&dry_run=1"), exportFiles(c), exportFiles(other)
	has, wanted = withSecret(has, f.files()), withSecret(wanted, files)
	if (changes == 0) != slices.Equal(has, wanted) {
		c.Fatalf("a dry run finds %d changes between\n%v\nand\n%v", changes, has, wanted)
	}
}

func sendFiles(c *sim.Cluster, files []definitionFile, parameters string) sim.Response {
	body, err := json.Marshal(map[string]any{"files": files})
	c.Must(err)
	return c.Admin.Call("POST", "/definitions?"+parameters, string(body))
}

// postFiles is sendFiles for files that must not be refused, unless the wait for their source was too short.
func postFiles(c *sim.Cluster, files []definitionFile, parameters string) sim.Response {
	r := sendFiles(c, files, parameters)
	if r.Status == 422 && !strings.Contains(string(r.Body), "may lack recent migrations") {
		c.Fatalf("%s\nare refused: %s", files, r.Body)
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

var webhookPath = regexp.MustCompile(`/\?key=\d+`)

// withSecret fills in the mask in exported files, with the path that the webhook has in the files that were applied.
func withSecret(exported, applied []definitionFile) []definitionFile {
	path := webhookPath.FindString(fmt.Sprint(applied))
	for i := range exported {
		exported[i].Text = strings.ReplaceAll(exported[i].Text, "/"+spec.Mask, path)
	}
	return exported
}

// answerOf returns the rows of a statement and its notices.
func answerOf(c *sim.Cluster, statement string) (text string) {
	c.T.Helper()
	testenv.Succeeds(c.T, statement, func() error {
		var result struct {
			Rows    json.RawMessage
			Notices []string
		}
		r := c.Admin.Call("POST", "/sql?await_sources=true", statement)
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

func (f *folder) compareWithNew(c *sim.Cluster, files []definitionFile, inserts string) {
	exported, other := exportFiles(c), f.start(c.T, 1)
	defer other.Nodes()[0].Stop()
	applyFiles(other, files, "")
	if again := exportFiles(other); !slices.Equal(exported, again) {
		c.Fatalf("the export\n%v\nhas become\n%v", exported, again)
	}
	answerOf(other, inserts)
	for _, at := range []*sim.Cluster{c, other} {
		if got := answerOf(at, "TABLE highest"); !strings.Contains(got, `"l0"`) {
			c.Fatalf("the highest label is %s", got)
		}
	}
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
