package arch

import (
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"slices"
	"testing"
)

// TestOneStatementPerLine: an if or a switch begins with a statement only if it tests the result of that statement.
// Any other statement is easy to overlook there, and belongs on its own line.
func TestOneStatementPerLine(t *testing.T) {
	t.Parallel()
	for _, s := range sources(t) {
		ast.Inspect(s.file, func(n ast.Node) bool {
			if hidden := hiddenStatement(n); hidden != nil {
				t.Errorf("%s: the condition does not test the result of this statement; give it its own line",
					s.set.Position(hidden.Pos()))
			}
			return true
		})
	}
}

// hiddenStatement returns the statement with which an if or a switch begins, if no condition tests its result.
func hiddenStatement(n ast.Node) ast.Stmt {
	var first ast.Stmt
	var conditions []ast.Expr
	switch n := n.(type) {
	case *ast.IfStmt:
		first = n.Init
		conditions = []ast.Expr{n.Cond}
	case *ast.SwitchStmt:
		first = n.Init
		if n.Tag != nil {
			conditions = []ast.Expr{n.Tag}
		}
		for _, clause := range n.Body.List {
			conditions = append(conditions, clause.(*ast.CaseClause).List...)
		}
	}
	results := assigned(first)
	tested := 0
	for _, result := range results {
		if slices.ContainsFunc(conditions, func(condition ast.Expr) bool { return mentions(condition, result) }) {
			tested++
		}
	}
	// In "a, b = x, y" there are two assignments whose effects outlast the if, so each has to be tested.
	a, ok := first.(*ast.AssignStmt)
	separate := ok && a.Tok == token.ASSIGN && len(a.Rhs) > 1
	if tested == 0 || separate && tested < len(results) {
		return first
	}
	return nil
}

// assigned returns what a statement assigns to. A call has no such result.
func assigned(s ast.Stmt) []ast.Expr {
	switch s := s.(type) {
	case *ast.AssignStmt:
		return s.Lhs
	case *ast.IncDecStmt:
		return []ast.Expr{s.X}
	}
	return nil
}

// mentions reports whether part is written somewhere in whole. The field in a.b is no mention of a variable b.
func mentions(whole, part ast.Expr) bool {
	text := types.ExprString(part)
	found := false
	ast.Inspect(whole, func(n ast.Node) bool {
		e, ok := n.(ast.Expr)
		if ok && types.ExprString(e) == text {
			found = true
		}
		if field, ok := n.(*ast.SelectorExpr); ok {
			found = found || mentions(field.X, part)
			return false
		}
		return !found
	})
	return found
}

func TestHiddenStatement(t *testing.T) {
	t.Parallel()
	for code, want := range map[string]bool{
		`if ok {}`:                                    false,
		`if err := f(); err != nil {}`:                false,
		`if v, ok := m[k]; ok { use(v) }`:             false,
		`if s.n++; s.n > 3 {}`:                        false,
		`if s.all = append(s.all, v); len(s.all)>3{}`: false,
		`if v := f(); v.ready {}`:                     false,
		`switch v := f(); { case v > 0: }`:            false,
		`if keys = append(keys, key); groups {}`:      true,
		`if v := f(); ok { use(v) }`:                  true,
		`if n = 1; s.n > 0 {}`:                        true,
		`if s.a = 1; s.b > 0 {}`:                      true,
		`if a, b = 1, 2; a > 0 {}`:                    true,
		`if a, err = f(); err != nil {}`:              false,
		`if f(); ok {}`:                               true,
		`switch n++; kind {}`:                         true,
	} {
		file, err := parser.ParseFile(token.NewFileSet(), "", "package p; func _() {"+code+"}", 0)
		if err != nil {
			t.Fatal(err)
		}
		statement := file.Decls[0].(*ast.FuncDecl).Body.List[0]
		if got := hiddenStatement(statement) != nil; got != want {
			t.Errorf("%s: hidden = %v, want %v", code, got, want)
		}
	}
}
