package arch

import (
	"go/ast"
	"go/types"
	"regexp"
	"testing"
)

// socketTests has the test files in and below cluster that may use the kernel's sockets, with the reason.
var socketTests = map[string]string{
	"cluster/peer/tcp_linux_test.go": "it reads a socket option",
	"cluster/backup/restore_test.go": "the S3 client dials through the kernel",
}

var opensSocket = regexp.MustCompile(
	`^((net|tls)\.(Dial.*|Listen|Listen[A-Z].*)|httptest\.New.*Server|testenv\.(Dial|Ports))$`)

// TestClusterTestsOpenNoSockets keeps these tests in virtual time, which stands still while a socket is read.
func TestClusterTestsOpenNoSockets(t *testing.T) {
	t.Parallel()
	for _, s := range sources(t) {
		if !s.test || !within(s.pkg, "cluster") || socketTests[s.path] != "" {
			continue
		}
		ast.Inspect(s.file, func(n ast.Node) bool {
			if sel, ok := n.(*ast.SelectorExpr); ok && opensSocket.MatchString(types.ExprString(sel)) {
				t.Errorf("%s: %s; use internal/simnet in testenv.VirtualTime", s.set.Position(n.Pos()), types.ExprString(sel))
			}
			return true
		})
	}
}
