package torture

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"testing"

	"leat/internal/testenv"
	"leat/tests/nodetest"
)

// TestBackups: a client writes numbered records to two topics, one after the other, while backups are made, each since
// the one before, and a node is killed. Each has the records up to some number, no gap, and all that were acknowledged
// before it began. A node made from it continues the queries: their rows are those of the same queries over the restored records, and a
// sink has every record once.
func TestBackups(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	f := startFleet(t, 3)
	a := f.askAll(t, testenv.Rand(t))
	ask(t, a.c, "copier", `"source":{"topic":"clicks"},"sink":{"topic":"copies"}`)
	a.produce(t, 60)
	type saved struct {
		file  string
		least int // records that were acknowledged before
	}
	var backups []saved
	dir := t.TempDir()
	for round := range 3 {
		b := saved{filepath.Join(dir, strconv.Itoa(round)), a.next}
		command := []string{b.file, "--server", f.urls[round%2]}
		if round > 0 {
			command = append(command, "--since", backups[round-1].file)
		}
		ended := make(chan error, 1)
		go func() { ended <- backUp(command...) }()
		if round == 1 {
			f.kill(2)
		}
		a.produce(t, 60)
		if err := <-ended; err != nil {
			t.Fatal(err)
		}
		backups = append(backups, b)
	}
	killAll(f)
	for _, b := range backups {
		n := launch(t, t.TempDir(), "--restore", b.file)
		n.url = n.Ready(t)
		again := &asked{f: &fleet{urls: []string{n.url}, nodes: []*node{n}}, c: dial(t, n.url), r: a.r, at: a.at}
		ids := append(idsOf(t, again.c, "clicks"), idsOf(t, again.c, "views")...)
		slices.Sort(ids)
		for i, id := range ids {
			if id != i {
				t.Fatalf("record %d where %d is due, of %d", id, i, len(ids))
			}
		}
		if again.next = len(ids); again.next < b.least {
			t.Fatalf("%d records, and %d were acknowledged before the backup", again.next, b.least)
		}
		again.produce(t, 30)
		again.check(t, "a backup under load", len(ids))
		testenv.Succeeds(t, "the sink has every record once", func() error {
			if want, got := idsOf(t, again.c, "clicks"), idsOf(t, again.c, "copies"); !slices.Equal(got, want) {
				return fmt.Errorf("%d records of %d: %v", len(got), len(want), got)
			}
			return nil
		})
		n.Kill()
	}
}

func killAll(f *fleet) {
	for i, n := range f.nodes {
		if n != nil {
			f.kill(i)
		}
	}
}

// backUp runs leat backup.
func backUp(args ...string) error {
	path, err := nodetest.Released.Path()
	if err != nil {
		return err
	}
	if out, err := exec.Command(path, append([]string{"backup"}, args...)...).CombinedOutput(); err != nil {
		return fmt.Errorf("%w: %s", err, out)
	}
	return nil
}

// idsOf reads the numbers of the records of a topic with one partition.
func idsOf(t *testing.T, c *client, topic string) (ids []int) {
	t.Helper()
	a := c.must(t, http.MethodGet, "/broker/consume/"+topic+"/check/0", url.Values{"offset": {"0"}, "limit": {"1000"}}, "")
	var page struct {
		Messages []struct {
			Value string `json:"value"`
		} `json:"messages"`
	}
	if err := a.read(&page); err != nil {
		t.Fatal(err)
	}
	for _, m := range page.Messages {
		var record struct {
			ID int `json:"id"`
		}
		if err := json.Unmarshal([]byte(m.Value), &record); err != nil {
			t.Fatal(err)
		}
		ids = append(ids, record.ID)
	}
	return ids
}
