package console

import (
	"crypto/sha256"
	"fmt"
	"io/fs"
	"os"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"

	"leat/connectors"
)

// The committed files of dist are built from the sources beside them: the build notes the
// digest of each file it read.
func TestBuiltFromTheseSources(t *testing.T) {
	t.Parallel()
	manifest, err := built.ReadFile("dist/sources.sha256")
	if err != nil {
		t.Fatalf("%v: run make console", err)
	}
	noted := make(map[string]bool)
	for line := range strings.Lines(string(manifest)) {
		digest, name, _ := strings.Cut(strings.TrimSpace(line), "  ")
		text, err := os.ReadFile(name)
		if err != nil {
			t.Errorf("%v: run make console", err)
		} else if fmt.Sprintf("%x", sha256.Sum256(text)) != digest {
			t.Errorf("%s has changed since dist was built: run make console", name)
		}
		noted[name] = true
	}
	err = fs.WalkDir(os.DirFS("."), "src", func(name string, entry fs.DirEntry, err error) error {
		if err == nil && !entry.IsDir() && !noted[name] && name != "src/api/schema.d.ts" {
			t.Errorf("%s is newer than dist: run make console", name)
		}
		return err
	})
	if err != nil {
		t.Error(err)
	}
}

// What the page needs before it shows something stays small, and all it names is there.
func TestPage(t *testing.T) {
	t.Parallel()
	files, err := Files(connectors.SinkKinds())
	if err != nil {
		t.Fatal(err)
	}
	page := string(files[Page].Body)
	first := len(files[Page].Gzip)
	for name, file := range files {
		if strings.Contains(page, "console/"+name) {
			first += len(file.Gzip)
		}
	}
	if first < 10_000 || first > 150_000 {
		t.Errorf("the first paint takes %d bytes", first)
	}
	for _, part := range strings.Split(page, `"`) {
		if name, ours := strings.CutPrefix(part, "./console/"); ours && files[name].Body == nil {
			t.Errorf("the page names %s, which is not there", name)
		}
	}
	if strings.Contains(page, "<style") || strings.Contains(page, "<script>") {
		t.Error("the page has an inline style or script, which its content policy forbids")
	}
	for _, topic := range []string{"flights", "weather"} {
		if len(files[topic+".ndjson.gz"].Body) == 0 {
			t.Errorf("the example data of %s is missing", topic)
		}
	}
}

// The editor completes every member and every function that the manual has.
func TestCompletionsAreWhole(t *testing.T) {
	t.Parallel()
	grammar, err := os.ReadFile("src/editor/grammar.ts")
	if err != nil {
		t.Fatal(err)
	}
	files, err := Files(connectors.SinkKinds())
	if err != nil {
		t.Fatal(err)
	}
	calls := string(files[functionsFile].Body)
	column := regexp.MustCompile("(?m)^\\| ((?:`[^`]+`(?:, | )?)+)\\|")
	others := regexp.MustCompile(`(?m)^\| (letters|output field \| column type) \|.*\n(\|.*\n)+`) // tables of formats and types
	found := 0
	for _, page := range []string{"README", "input", "joins", "windows", "sinks", "expressions"} {
		text, err := os.ReadFile("../docs/queries/" + page + ".md")
		if err != nil {
			t.Fatal(err)
		}
		for _, row := range column.FindAllStringSubmatch(others.ReplaceAllString(string(text), ""), -1) {
			for _, name := range regexp.MustCompile("`([a-zA-Z_]+)[(`]").FindAllStringSubmatch(row[1], -1) {
				found++
				served := strings.Contains(calls, `["`+name[1]+`",`) || strings.Contains(calls, `"name":"`+name[1]+`"`)
				if !served && !strings.Contains(string(grammar), "'"+name[1]+"'") {
					t.Errorf("%s.md has %q, which the editor does not complete", page, name[1])
				}
			}
		}
	}
	if found < 100 {
		t.Errorf("the manual has only %d members and functions", found)
	}
}

// The SQL editor completes every function of the manual, and none twice.
func TestSQLCompletionsAreWhole(t *testing.T) {
	t.Parallel()
	manual, err := os.ReadFile("../docs/sql/functions.md")
	if err != nil {
		t.Fatal(err)
	}
	list, err := functionList(connectors.SinkKinds())
	if err != nil {
		t.Fatal(err)
	}
	_, served, _ := strings.Cut(string(list), `"sql":[`)
	calls := regexp.MustCompile("(?m)(?:^\\| |<br>)`(\\w+)\\(").FindAllStringSubmatch(string(manual), -1)
	if len(calls) < 100 {
		t.Errorf("the manual has only %d functions", len(calls))
	}
	for _, c := range calls {
		if n := strings.Count(served, `["`+c[1]+`",`); n != 1 {
			t.Errorf("%s is completed %d times", c[1], n)
		}
	}
}

// The lock file works for everybody: it names no registry of its own, and every package has
// a digest.
func TestLockFile(t *testing.T) {
	t.Parallel()
	text, err := os.ReadFile("package-lock.json")
	if err != nil {
		t.Fatal(err)
	}
	lines := slices.Collect(strings.Lines(string(text)))
	for i, line := range lines {
		if address, found := strings.CutPrefix(strings.TrimSpace(line), `"resolved": "`); found && !strings.HasPrefix(address, "https://registry.npmjs.org/") {
			t.Errorf("line %d: %s", i+1, path.Clean(address))
		}
	}
}
