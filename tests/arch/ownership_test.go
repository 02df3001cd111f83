package arch

import (
	"go/ast"
	"strings"
	"testing"
)

// exceptions has the files that may break a rule of TestOwnership, with the reason.
var exceptions = map[string]string{
	"recover in codecs/parquetfile/reader.go":   "the library panics on damaged files, which are the user's input",
	"recover in cluster/peer/checks.go":         "dragonboat reports an invalid message by a panic, which becomes an error",
	"recover in dataflow/keyed/disk.go":         "a failure of the disk becomes an error, and other panics continue",
	"recover in internal/headroom/headroom.go":  "a refused allocation becomes an error, and other panics continue",
	"recover in queries/sql/logical/planner.go": "receives only its own refusals, and lets other panics continue",
	"recover in cluster/start.go":               "dragonboat reports a damaged file by a panic, which becomes an error",
	"time.Sleep in api/transport/listener.go":   "polls connections for a fixed time after the server's context has ended",
}

// TestOwnership checks three rules in the product:
//
//   - A function that recovers a panic records its stack.
//   - Nothing calls time.Sleep, because no context can end it.
//   - A goroutine is started by the Go method of a group that is waited for. Otherwise, a comment on the line of the go
//     statement says who waits for it, or what ends it.
func TestOwnership(t *testing.T) {
	t.Parallel()
	for _, s := range sources(t) {
		if s.test || strings.HasPrefix(s.pkg, "tests/") {
			continue
		}
		for _, d := range s.file.Decls {
			calls := make(map[string]ast.Node)
			ast.Inspect(d, func(n ast.Node) bool {
				switch n := n.(type) {
				case *ast.CallExpr:
					calls[calledName(n)] = n
				case *ast.GoStmt:
					if at := s.set.Position(n.Pos()); !strings.Contains(s.text[at.Line-1], " // ") {
						t.Errorf("%s: use WaitGroup.Go, or say in a comment on this line what ends the goroutine", at)
					}
				}
				return true
			})
			forbid := func(name, advice string) {
				if call := calls[name]; call != nil && exceptions[name+" in "+s.path] == "" {
					t.Errorf("%s: %s", s.set.Position(call.Pos()), advice)
				}
			}
			forbid("time.Sleep", "time.Sleep cannot be cancelled; select on a timer and a context")
			if calls["fault.LogPanic"] == nil && calls["debug.Stack"] == nil {
				forbid("recover", "the stack of the panic is lost; pass the result of recover to fault.LogPanic")
			}
		}
	}
}

// calledName returns "f" or "p.f" for a call of that form, otherwise "".
func calledName(call *ast.CallExpr) string {
	switch f := call.Fun.(type) {
	case *ast.Ident:
		return f.Name
	case *ast.SelectorExpr:
		if p, ok := f.X.(*ast.Ident); ok {
			return p.Name + "." + f.Sel.Name
		}
	}
	return ""
}
