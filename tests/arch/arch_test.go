// Package arch holds no code. Its tests enforce the structure: who may import whom, which folders
// may use each dependency, no clock where results must be reproducible, the size of files and
// functions, and the links of the documentation.
package arch

import (
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"testing"
	"unicode/utf8"
)

const (
	root             = "../.."
	maxFileLines     = 700
	maxFunctionLines = 70
	maxColumns       = 120
)

// source is one Go file of the module.
type source struct {
	pkg   string // directory from the root
	path  string // file from the root
	test  bool
	file  *ast.File
	set   *token.FileSet
	lines int
	text  []string
}

// sources returns the Go files of the module. The tests share them, and must not change them.
func sources(t *testing.T) []source {
	t.Helper()
	all, err := parsedSources()
	if err != nil {
		t.Fatal(err)
	}
	return all
}

var parsedSources = sync.OnceValues(parseSources)

func parseSources() ([]source, error) {
	var all []source
	err := filepath.WalkDir(root, func(path string, d fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		if d.IsDir() && (d.Name() == ".git" || d.Name() == "node_modules" || d.Name() == "testdata") {
			return filepath.SkipDir
		}
		if d.IsDir() || !strings.HasSuffix(path, ".go") {
			return nil
		}
		text, err := os.ReadFile(path)
		if err != nil {
			return err
		}
		set := token.NewFileSet()
		file, err := parser.ParseFile(set, path, text, parser.ParseComments)
		if err != nil {
			return err
		}
		rel, err := filepath.Rel(root, path)
		all = append(all, source{
			pkg: filepath.ToSlash(filepath.Dir(rel)), path: filepath.ToSlash(rel), file: file, set: set,
			test: strings.HasSuffix(path, "_test.go"), lines: strings.Count(string(text), "\n"),
			text: strings.Split(string(text), "\n"),
		})
		return err
	})
	return all, err
}

func (s *source) imports() []string {
	var paths []string
	for _, spec := range s.file.Imports {
		path, err := strconv.Unquote(spec.Path.Value)
		if err == nil {
			paths = append(paths, path)
		}
	}
	return paths
}

func TestSizes(t *testing.T) {
	t.Parallel()
	for _, s := range sources(t) {
		if s.lines > maxFileLines {
			t.Errorf("%s has %d lines, more than %d", s.path, s.lines, maxFileLines)
		}
		for _, d := range s.file.Decls {
			f, ok := d.(*ast.FuncDecl)
			if !ok || f.Body == nil {
				continue
			}
			lines := s.set.Position(f.End()).Line - s.set.Position(f.Pos()).Line + 1
			if lines > maxFunctionLines && !isTable(s.set, f) {
				t.Errorf("%s: %s has %d lines, more than %d", s.path, f.Name.Name, lines, maxFunctionLines)
			}
		}
	}
}

// TestWidths bounds lines outside tests. A text of more than half a line may stand in one piece.
func TestWidths(t *testing.T) {
	t.Parallel()
	for _, s := range sources(t) {
		if s.test {
			continue
		}
		texts := make(map[int]int) // characters in long texts, by line
		ast.Inspect(s.file, func(n ast.Node) bool {
			text, ok := n.(*ast.BasicLit)
			if !ok || text.Kind != token.STRING || len(text.Value) <= maxColumns/2 {
				return true
			}
			first, last := s.set.Position(text.Pos()).Line, s.set.Position(text.End()).Line
			for line := first; line <= last; line++ {
				texts[line] += len(text.Value)
			}
			return true
		})
		for i, line := range s.text {
			if utf8.RuneCountInString(line)-texts[i+1] > maxColumns {
				t.Errorf("%s:%d is wider than %d columns", s.path, i+1, maxColumns)
			}
		}
	}
}

// isTable tells whether most of a function is one composite literal or one
// switch over opcodes: those may be long.
func isTable(set *token.FileSet, f *ast.FuncDecl) bool {
	size := func(n ast.Node) int { return set.Position(n.End()).Line - set.Position(n.Pos()).Line + 1 }
	table := 0
	ast.Inspect(f.Body, func(n ast.Node) bool {
		switch n.(type) {
		case *ast.CompositeLit, *ast.SwitchStmt:
			table = max(table, size(n))
		}
		return true
	})
	return size(f)-table <= maxFunctionLines/2
}

// TestNoHiddenState keeps package variables constant by convention: errors,
// tables and compiled patterns, never set after they are made.
func TestNoHiddenState(t *testing.T) {
	t.Parallel()
	for _, s := range sources(t) {
		for _, d := range s.file.Decls {
			if f, ok := d.(*ast.FuncDecl); ok && f.Name.Name == "init" && f.Recv == nil {
				t.Errorf("%s: init does work nobody asked for", s.set.Position(f.Pos()))
			}
		}
		if !s.test {
			checkAssignments(t, &s)
		}
	}
}

// checkAssignments reports assignments to a file's own package variables, by
// name: a function that has a local of that name is left alone.
func checkAssignments(t *testing.T, s *source) {
	t.Helper()
	vars := make(map[string]bool)
	for _, d := range s.file.Decls {
		if gen, ok := d.(*ast.GenDecl); ok && gen.Tok == token.VAR {
			declared(gen, vars)
		}
	}
	delete(vars, "_")
	for _, d := range s.file.Decls {
		f, ok := d.(*ast.FuncDecl)
		if !ok {
			continue
		}
		locals := make(map[string]bool)
		declared(f, locals)
		ast.Inspect(f, func(n ast.Node) bool {
			a, ok := n.(*ast.AssignStmt)
			if !ok || a.Tok == token.DEFINE {
				return true
			}
			for _, left := range a.Lhs {
				if id, ok := left.(*ast.Ident); ok && vars[id.Name] && !locals[id.Name] {
					t.Errorf("%s: package variable %s is set after it was made", s.set.Position(n.Pos()), id.Name)
				}
			}
			return true
		})
	}
}

// declared adds the names that a node declares, at any depth.
func declared(n ast.Node, names map[string]bool) {
	add := func(ids []*ast.Ident) {
		for _, id := range ids {
			names[id.Name] = true
		}
	}
	ast.Inspect(n, func(n ast.Node) bool {
		switch n := n.(type) {
		case *ast.ValueSpec:
			add(n.Names)
		case *ast.Field:
			add(n.Names)
		case *ast.AssignStmt:
			for _, left := range n.Lhs {
				if id, ok := left.(*ast.Ident); ok && n.Tok == token.DEFINE {
					names[id.Name] = true
				}
			}
		}
		return true
	})
}
