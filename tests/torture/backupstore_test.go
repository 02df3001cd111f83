package torture

import (
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"testing"

	"leat/internal/objectstore"
	"leat/internal/testenv"
	"leat/tests/nodetest"
)

// TestBackupsOnS3: three nodes make backups on a schedule, report an outage of the store, and keep only their own last
// two. A new node is restored from an incremental backup on S3, and starts again with the same settings while
// the store is down.
func TestBackupsOnS3(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	s3 := testenv.StartS3(t)
	store, err := objectstore.New("s3://lake/backups", objectstore.Options{Getenv: s3.Getenv})
	if err != nil {
		t.Fatal(err)
	}
	backUpTo := func(args ...string) (string, error) {
		path := nodetest.Released.MustPath(t)
		cmd := exec.Command(path, append([]string{"backup"}, args...)...)
		cmd.Env = append(os.Environ(), s3.Environ()...)
		out, err := cmd.CombinedOutput()
		return string(out), err
	}
	f := newFleet(t, 3, "--proxy-writes", "--backup-to", "s3://lake/backups/", "--backup-every", "1s",
		"--backup-keep", "2")
	f.environment = s3.Environ()
	f.start(t)
	c := dial(t, f.urls[0])
	c.must(t, http.MethodPost, "/broker/topics", nil, `{"name":"clicks","partitions":1}`)
	c.must(t, http.MethodPost, "/broker/topics/clicks/produce", nil, `{"id":0}`)
	const full, newer = "s3://lake/backups/leat-full.backup", "s3://lake/backups/newer"
	if out, err := backUpTo(full, "--server", f.urls[0]); err != nil {
		t.Fatal(err, out)
	}
	c.must(t, http.MethodPost, "/broker/topics/clicks/produce", nil, `{"id":1}`)
	if out, err := backUpTo(newer, "--since", full, "--server", f.urls[1]); err != nil {
		t.Fatal(err, out)
	}
	if out, _ := backUpTo(full, "--since", newer, "--server", f.urls[1]); !strings.Contains(out, "is needed to restore") {
		t.Fatalf("a backup that is needed was replaced: %s", out)
	}
	awaitRotation(t, store)
	restored := t.TempDir()
	wantRestored := func() {
		n := spawn(t, nil, s3.Environ(), restored, "--restore", newer)
		defer n.Kill()
		if ids := idsOf(t, dial(t, n.Ready(t)), "clicks"); !slices.Equal(ids, []int{0, 1}) {
			t.Fatalf("the restored node has the records %v", ids)
		}
	}
	wantRestored()

	s3.Crash()
	awaitMetric(t, c, "leat_backup_failing 1\n")
	wantRestored()
	s3.Start(t)
	awaitMetric(t, c, `leat_backup_age_seconds [\d.]+\n(?s:.*)leat_backup_every_seconds 1\n(?s:.*)leat_backup_failing 0\n`)
}

// awaitRotation waits until a scheduled backup has been deleted, and two are left beside the two other files.
func awaitRotation(t *testing.T, store *objectstore.Store) {
	seen := map[string]bool{}
	testenv.Succeeds(t, "the oldest scheduled backup is deleted", func() error {
		files, err := store.List(t.Context(), "")
		others := 0
		for _, f := range files {
			seen[f.Name] = true
			if !strings.HasSuffix(f.Name, "Z.backup") {
				others++
			}
		}
		if err != nil || len(seen) < 5 || len(files) != 4 || others != 2 {
			return fmt.Errorf("there are %v: %v", files, err)
		}
		return nil
	})
}

func awaitMetric(t *testing.T, c *client, pattern string) {
	t.Helper()
	testenv.Succeeds(t, "the metrics have "+pattern, func() error {
		if all := c.must(t, http.MethodGet, "/metrics", nil, "").body; !regexp.MustCompile(pattern).Match(all) {
			return fmt.Errorf("%.1500s", all)
		}
		return nil
	})
}
