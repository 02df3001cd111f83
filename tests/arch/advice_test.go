package arch

import (
	"go/ast"
	"go/token"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
)

// untranslated lists what a file or a folder may name without package howto.
var untranslated = map[string][]string{
	"cluster/membership":                {"leat cluster"},     // the operator reads these when a node does not start
	"queries/adhoc/filerun":             {"--input", "--now"}, // it runs only on the command line
	"queries/manage/status/audience.go": {"leat query"},       // it reads stored messages

	// The reference of the HTTP API.
	"api/httperror/table.go":  {"GET /", "POST /", "PUT /", "DELETE /", "PATCH /"},
	"api/transport/routes.go": {"GET /"},
	"api/openapi.go":          {"GET /"},

	// Flags of other programs.
	"api":                                    {"--data-binary", "--location-trusted"},
	"internal/objectstore":                   {"--profile"},
	"connectors/sources/postgres/introspect": {"--create", "--clean", "--if-exists", "--no-publications"},
}

// TestAdviceIsTranslatable: the texts of a node name client commands, their flags and HTTP calls only through package
// howto, so that each reader gets the form that it can use. They may name "leat serve" and its flags.
func TestAdviceIsTranslatable(t *testing.T) {
	t.Parallel()
	commands, serveFlags := commandsOfManual(t)
	advice := regexp.MustCompile(`\b(leat (?:` + strings.Join(commands, "|") + `))\b|\B(--[a-z][a-z-]+)|` +
		`\b((?:GET|POST|PUT|PATCH|DELETE) /)\w`)
	for _, s := range sources(t) {
		if s.test || forTests(s.pkg) || within(s.pkg, "cmd client examples internal/howto") {
			continue
		}
		allowed := slices.Clone(serveFlags)
		for place, texts := range untranslated {
			if within(s.path, place) {
				allowed = append(allowed, texts...)
			}
		}
		ast.Inspect(s.file, func(n ast.Node) bool {
			literal := literalText(n)
			if !strings.Contains(literal, "leat ") && !strings.Contains(literal, "--") && !strings.Contains(literal, " /") {
				return true // much faster than the pattern
			}
			for _, parts := range advice.FindAllStringSubmatch(literal, -1) {
				if text := strings.Join(parts[1:], ""); !slices.Contains(allowed, text) {
					t.Errorf("%s names %q: use a constant of internal/howto", s.set.Position(n.Pos()), text)
					return false
				}
			}
			return true
		})
	}
}

// commandsOfManual returns the first words of all commands but "serve", and the flags of that.
func commandsOfManual(t *testing.T) (commands, serveFlags []string) {
	t.Helper()
	page, err := os.ReadFile(filepath.Join(root, "docs", "cli.md"))
	if err != nil {
		t.Fatal(err)
	}
	for _, section := range strings.Split(string(page), "\n## leat ")[1:] {
		if name := strings.Fields(section)[0]; name == "serve" {
			serveFlags = regexp.MustCompile(`--[a-z-]+`).FindAllString(section, -1)
		} else {
			commands = append(commands, name)
		}
	}
	return slices.Compact(commands), serveFlags
}

// literalText returns the text of a string literal or a concatenation, with a space for anything else.
func literalText(n ast.Node) string {
	switch n := n.(type) {
	case *ast.BasicLit:
		if text, err := strconv.Unquote(n.Value); err == nil {
			return text
		}
	case *ast.BinaryExpr:
		if n.Op == token.ADD {
			return literalText(n.X) + literalText(n.Y)
		}
	}
	return " "
}
