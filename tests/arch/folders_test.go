package arch

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// folders has the top-level folders and the layers of queries, from the bottom to the top. A package imports nothing
// from a higher folder. Connectors implement the interfaces of sources and sinks, so they come right after these.
var folders = []string{
	"internal", "client", "examples", "log", "codecs", "dataflow", "operators",
	"queries/expr", "queries/relation", "queries/sql", "queries/spec",
	"queries/node", "queries/output", "queries/source", "queries/sink", "connectors",
	"queries/plan", "queries/stored", "queries/engine", "queries/results", "queries/manage",
	"queries/adhoc", "queries/definitions", "queries/querytest",
	"cluster", "console", "api", "cmd", "tests",
}

// ban forbids imports that the order of the folders would allow. Each of its folders includes the folders below it.
type ban struct {
	in      string // the folders whose packages it applies to, separated by spaces
	imports string // the folders that they must not import
	except  string // the folders among those that they may import all the same
	reason  string
}

var bans = []ban{
	{
		in: "client", imports: "internal",
		reason: "other programs import it, and cannot import internal packages",
	},
	{
		in: "log codecs dataflow operators queries connectors cluster console api", imports: "client",
		reason: "a node does not call its own HTTP interface",
	},
	{
		in: "cluster", imports: "codecs dataflow operators queries connectors",
		reason: "it replicates bytes without knowing what they mean",
	},
	{
		in: "queries api console", imports: "cluster connectors", except: "cluster/kv",
		reason: "they declare the interfaces that they need, and the node's wiring supplies them",
	},
	{
		in: "api", imports: "dataflow operators",
		reason: "it runs queries only through the packages in queries",
	},
}

// within reports whether a package is in or below one of the folders in a list that is separated by spaces.
func within(pkg, list string) bool {
	return slices.ContainsFunc(strings.Fields(list), func(folder string) bool {
		return pkg == folder || strings.HasPrefix(pkg, folder+"/")
	})
}

// height returns the position of a package's folder in folders, or -1.
func height(pkg string) int {
	return slices.IndexFunc(folders, func(folder string) bool { return within(pkg, folder) })
}

// forTests reports whether a package only helps tests, as its name says.
func forTests(pkg string) bool {
	return strings.HasSuffix(pkg, "test") || within(pkg, "internal/testenv internal/simnet log/crashfs queries/querytest tests")
}

// importRefusal returns why a package must not import another package of the module, or "" if it may.
func importRefusal(pkg, imported string) string {
	if height(imported) > height(pkg) {
		return "it is in a higher folder"
	}
	if forTests(imported) && !forTests(pkg) {
		return "it is for tests"
	}
	for _, b := range bans {
		if within(pkg, b.in) && within(imported, b.imports) && !within(imported, b.except) {
			return b.reason
		}
	}
	return ""
}

// TestImports checks the imports of all files except tests.
func TestImports(t *testing.T) {
	t.Parallel()
	for _, s := range sources(t) {
		if height(s.pkg) < 0 {
			t.Errorf("%s is not in one of the folders %v", s.path, folders)
		}
		if s.test {
			continue
		}
		for _, path := range s.imports() {
			if path == "log" {
				t.Errorf("%s: the standard library's log is not used here; slog is", s.path)
			}
			imported, ours := strings.CutPrefix(path, "leat/")
			if !ours {
				continue
			}
			if reason := importRefusal(s.pkg, imported); reason != "" {
				t.Errorf("%s may not import %s: %s", s.path, imported, reason)
			}
		}
	}
}

func TestImportRefusal(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		pkg, imported string
		allowed       bool
	}{
		{"queries/plan", "operators/top", true},
		{"operators/top", "queries/plan", false},
		{"queries/manage", "connectors", false},
		{"connectors/sinks/files", "queries/sink", true},
		{"connectors/sinks/files", "queries/engine", false},
		{"queries/manage", "cluster", false},
		{"cluster/fsm", "queries/output", false},
		{"api/keys", "cluster/kv", true},
		{"api/keys", "cluster", false},
		{"queries/plan", "queries/engine", false},
		{"queries/sql/scalar", "queries/spec", false},
		{"queries/stored/checkpoint", "queries/engine/activity", false},
		{"queries/results/view", "queries/stored/checkpoint", true},
		{"queries/engine", "log/crashfs", false},
		{"queries/querytest", "log/crashfs", true},
	} {
		if reason := importRefusal(c.pkg, c.imported); (reason == "") != c.allowed {
			t.Errorf("%s imports %s: got the refusal %q, want allowed = %v", c.pkg, c.imported, reason, c.allowed)
		}
	}
}

// TestFoldersInArchitecture checks that the table in ARCHITECTURE.md has the enforced order.
func TestFoldersInArchitecture(t *testing.T) {
	t.Parallel()
	page, err := os.ReadFile(filepath.Join(root, "ARCHITECTURE.md"))
	if err != nil {
		t.Fatal(err)
	}
	var listed []string
	for _, row := range regexp.MustCompile("(?m)^\\| `([a-z/]+)` \\|").FindAllSubmatch(page, -1) {
		listed = append(listed, string(row[1]))
	}
	if !slices.Equal(listed, folders) {
		t.Errorf("the table has %v, want %v", listed, folders)
	}
}

// TestPackageComments: each package has one comment that states its job.
func TestPackageComments(t *testing.T) {
	t.Parallel()
	comments := map[string]int{}
	for _, s := range sources(t) {
		count := comments[s.pkg]
		if s.file.Doc != nil {
			count++
		}
		comments[s.pkg] = count
	}
	for pkg, count := range comments {
		if count != 1 {
			t.Errorf("%s has %d package comments", pkg, count)
		}
	}
}
