package arch

import (
	"go/ast"
	"go/token"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// releaseNumber matches a name with the number of a release, such as Keys04, as06 or Release03Rules.
var releaseNumber = regexp.MustCompile(`[A-Za-z]0[1-9]($|[A-Z_])`)

// TestNoReleaseNumbersInNames: only internal/feature knows which release had which feature. Other code names a stored
// format by what it does.
func TestNoReleaseNumbersInNames(t *testing.T) {
	t.Parallel()
	for _, s := range sources(t) {
		if s.test || forTests(s.pkg) || s.pkg == "internal/feature" {
			continue
		}
		if releaseNumber.MatchString(strings.TrimSuffix(path.Base(s.path), ".go")) {
			t.Errorf("%s is named after a release: name it by its job", s.path)
		}
		for n := range ast.Preorder(s.file) {
			if id, ok := n.(*ast.Ident); ok && releaseNumber.MatchString(id.Name) {
				t.Errorf("%s: %s is named after a release: name it by its job", s.set.Position(id.Pos()), id.Name)
			}
		}
	}
}

// releaseInText matches the number of a release in a comment or a string, but not a fraction or an address.
var releaseInText = regexp.MustCompile(
	`(?i)\b(releases?|version|leat|of|in|since|before|after|until|up\s+to|ran|runs?)\s+"?0\.1?\d($|[^.\d]|\.($|\D))|` +
		`\b0\.\d+\s+(or|and)\s+(earlier|older|later|newer)`)

// mayNameReleases has the package of the cluster's version, and the packages and files that read stored data. Each file
// statelog.go reads stored data too.
var mayNameReleases = []string{
	"cluster/proposal/command.go",
	"connectors/sources/postgres/upgradeshape.go",
	"internal/feature",
	"operators/aggregates/distinctlog.go",
	"operators/joins/oldindex.go",
	"operators/tables/loosealiases.go",
	"queries/engine/internal/state",
	"queries/sink/topic/repeat.go",
	"queries/source/store/table.go",
	"queries/spec/writer.go",
	"queries/stored/catalogue/entry.go",
	"queries/stored/catalogue/oldvalues.go",
	"queries/stored/catalogue/seed.go",
	"queries/stored/catalogue/stamp.go",
	"queries/stored/checkpoint",
}

// releaseIn returns the first mention of a release in the comments and strings of a file, or "".
func releaseIn(file *ast.File) string {
	for _, group := range file.Comments {
		if found := releaseInText.FindString(group.Text()); found != "" {
			return found
		}
	}
	for n := range ast.Preorder(file) {
		if text, ok := n.(*ast.BasicLit); ok && text.Kind == token.STRING && releaseInText.MatchString(text.Value) {
			return releaseInText.FindString(text.Value)
		}
	}
	return ""
}

// TestNoReleasesInTexts: only the readers of stored data and the cluster's version name a release. Anywhere else, that
// is a sign of code which is kept for an old program.
func TestNoReleasesInTexts(t *testing.T) {
	t.Parallel()
	unused := slices.Clone(mayNameReleases)
	for _, s := range sources(t) {
		if s.test || forTests(s.pkg) || path.Base(s.path) == "statelog.go" {
			continue
		}
		covers := func(allowed string) bool { return allowed == s.path || allowed == s.pkg }
		switch found := releaseIn(s.file); {
		case found == "":
		case slices.ContainsFunc(mayNameReleases, covers):
			unused = slices.DeleteFunc(unused, covers)
		default:
			t.Errorf("%s names a release (%q): say what the data or the node lacks instead", s.path, found)
		}
	}
	if len(unused) > 0 {
		t.Errorf("%v name no release: remove them from mayNameReleases", unused)
	}
}

func TestReleaseInText(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]bool{
		"Release 0.4 does not write it": true, "releases up to\n0.7.": true, "a node of 0.8": true, "as in 0.10,": true,
		"0.6 or earlier": true, "of 0.81": false, "at most 0.4 %": false, "of 0.0.0.0": false, "price * 0.9": false,
	} {
		if releaseInText.MatchString(text) != want {
			t.Errorf("%q: want %t", text, want)
		}
	}
}
