package commands

import (
	"flag"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"leat/internal/testenv"
)

var update = flag.Bool("update", false, "rewrite the transcripts under testdata")

// These match the parts of a transcript that differ between runs.
var (
	anyTime         = regexp.MustCompile(`20[2-9]\d-\d\d-\d\dT\d\d:\d\d:\d\dZ`)
	anyElapsed      = regexp.MustCompile(`in [0-9.]+(ms|s|m\d+s)`)
	anyVaryingField = regexp.MustCompile(`("?(?:batch_id|created_ms|elapsed_ms|lag_ms|state_bytes|state_memory_bytes|state_disk_bytes|results_bytes|late_bytes|dead_letter_bytes|epoch|generation|version|last_epoch_ms|updated_ms|time_ms)"?: ?)[0-9.]+`)
	anyReceipt      = regexp.MustCompile(`"receipt": "[\w-]+"`)
	anyVersion      = regexp.MustCompile(`leat \S+ (\(.*\) )?go\S+ \S+`)
)

// TestTranscripts runs the commands of each transcript against a server and
// compares what they print and how they end. After a change, look at what
// "go test ./tests/commands -run TestTranscripts -update" makes of the files.
func TestTranscripts(t *testing.T) {
	testenv.Slow(t)
	testenv.NeedsLinux(t, "GNU sed, stat and wc")
	t.Parallel()
	files, err := filepath.Glob("testdata/*.txt")
	if err != nil || len(files) == 0 {
		t.Fatal("no transcripts", err)
	}
	files = append(files, ordersSession)
	for _, file := range files {
		t.Run(strings.TrimSuffix(filepath.Base(file), ".txt"), func(t *testing.T) {
			t.Parallel()
			text, err := os.ReadFile(file)
			if err != nil {
				t.Fatal(err)
			}
			got := transcript(t, string(text))
			if *update {
				if err := os.WriteFile(file, []byte(got), 0o644); err != nil {
					t.Fatal(err)
				}
			}
			if want := string(text); !*update && got != want {
				t.Errorf("%s differs; it is now\n%s", file, got)
			}
		})
	}
}

// transcript runs the lines of text that begin with "$ ", and returns them with their output. It keeps the lines that
// begin with "#".
func transcript(t *testing.T, text string) string {
	w := newWorkspace(t)
	w.orders(t)
	var b strings.Builder
	for line := range strings.Lines(text) {
		switch {
		case strings.HasPrefix(line, "#"):
			b.WriteString("\n" + line)
		case strings.HasPrefix(line, "$ "):
			b.WriteString(line)
			b.WriteString(w.normalize(w.sh(t, strings.TrimSpace(line[2:]))))
		}
	}
	return strings.TrimPrefix(b.String(), "\n")
}

// ordersSession is the path of the transcript in examples/orders.
const ordersSession = "../../examples/orders/live/session.txt"

// orders puts the files of the example orders into the directory.
func (w *workspace) orders(t *testing.T) {
	t.Helper()
	for _, dir := range []string{filepath.Dir(ordersSession), filepath.Dir(filepath.Dir(ordersSession))} {
		if err := os.CopyFS(w.dir, os.DirFS(dir)); err != nil {
			t.Fatal(err)
		}
	}
}

// normalize replaces what differs between runs.
func (w *workspace) normalize(text string) string {
	text = strings.ReplaceAll(text, w.url, "http://SERVER")
	text = anyTime.ReplaceAllString(text, "2000-01-01T00:00:00Z")
	text = anyElapsed.ReplaceAllString(text, "in 0s")
	text = anyVersion.ReplaceAllString(text, "leat VERSION")
	text = anyReceipt.ReplaceAllString(text, `"receipt": "RECEIPT"`)
	return anyVaryingField.ReplaceAllString(text, "${1}0")
}
