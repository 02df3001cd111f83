package arch

import (
	"slices"
	"strings"
	"testing"
)

// folders has the top-level folders from the bottom to the top.
var folders = []string{
	"internal", "client", "examples", "log", "codecs", "dataflow", "operators", "queries", "cluster", "console", "api",
	"cmd", "tests",
}

// TestFoldersImportOneWay keeps the table layers from allowing an import of a higher folder.
func TestFoldersImportOneWay(t *testing.T) {
	t.Parallel()
	height := func(pkg string) int {
		folder, _, _ := strings.Cut(pkg, "/")
		return slices.Index(folders, folder)
	}
	for pkg, allowed := range layers {
		if height(pkg) < 0 {
			t.Errorf("%s is not in one of the folders %v", pkg, folders)
		}
		for _, other := range allowed {
			if height(other) > height(pkg) {
				t.Errorf("%s may import %s, which is in a higher folder", pkg, other)
			}
		}
	}
}

// TestPackageComments: each package has one comment that states its job.
func TestPackageComments(t *testing.T) {
	t.Parallel()
	comments := map[string]int{}
	for _, s := range sources(t) {
		if s.file.Doc != nil {
			comments[s.pkg]++
		}
	}
	for pkg := range layers {
		if comments[pkg] != 1 {
			t.Errorf("%s has %d package comments", pkg, comments[pkg])
		}
	}
}
