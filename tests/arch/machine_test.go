package arch

import (
	"go/ast"
	"regexp"
	"strings"
	"testing"
)

var (
	// machineAccess matches what opens the files or sockets of the real machine, unless harmless matches it too.
	machineAccess = regexp.MustCompile(`^((os|ioutil|exec|unix|diskfile)\.\w+|syscall\.[A-Z][a-z]\w*|log\.OS|vfs\.Default|` +
		`filepath\.(Glob|Walk|WalkDir|EvalSymlinks)|(net|tls)\.(Dial\w*|Listen([A-Z]\w*)?|Lookup\w+|\w*Resolve\w+|Load\w+)|` +
		`http\.(Get|Head|Post\w*|Client|Transport|Default\w+|ListenAndServe\w*))$`)
	harmless = regexp.MustCompile(`^(os\.(Err\w+|FileMode|PathError|Signal|Hostname)|syscall\.(Errno|Conn|RawConn))$`)
)

// unsimulated has the code of a node that may use the real machine, as prefixes of paths, by reason.
var unsimulated = map[string]string{
	"it implements the real machine": "cmd/server/machine.go cmd/server/process.go cmd/server/openfiles_ " +
		"cmd/server/uptime_ log/osfs log/space log/advice_",
	"it selects the real machine unless it is given another one": "cluster/config.go cluster/raftlog/store.go " +
		"cluster/host/files.go queries/node/localstore/adapter.go",
	"it tunes a connection if that is a socket": "api/gate/socket_ cluster/peer/tcp_",
	"it concerns the whole process":             "internal/headroom/ cmd/server/notify.go",
	"the operator's files are not in the data directory": "cmd/config/file.go cmd/server/certificates.go " +
		"cmd/server/issuecerts.go cmd/server/rafttls.go cmd/server/tokensfile.go " +
		"internal/usertext/pem.go codecs/zone.go",
	"backups, sources and sinks are outside of the cluster": "internal/objectstore/ internal/diskfile/ " +
		"cluster/backup/chain.go connectors/",
	"it copies a stream to a temporary file without a name": "codecs/recordfile/parquet.go",
}

// TestNodeUsesItsMachine checks that a node gets its files and sockets from server.Machine. The faults of tests/sim
// would not reach any others.
func TestNodeUsesItsMachine(t *testing.T) {
	t.Parallel()
	needed := map[string]bool{}
	for _, prefixes := range unsimulated {
		for prefix := range strings.FieldsSeq(prefixes) {
			needed[prefix] = false
		}
	}
	for _, s := range linkedInto("cmd/server", sources(t)) {
		for n := range ast.Preorder(s.file) {
			name, allowed := qualifiedName(n), false
			if name == "" || !machineAccess.MatchString(name) || harmless.MatchString(name) {
				continue
			}
			for prefix := range needed {
				if strings.HasPrefix(s.path, prefix) {
					needed[prefix], allowed = true, true
				}
			}
			if !allowed {
				t.Errorf("%s: %s bypasses server.Machine", s.set.Position(n.Pos()), name)
			}
		}
	}
	for prefix, used := range needed {
		if !used {
			t.Errorf("%s needs no exception", prefix)
		}
	}
}

// qualifiedName returns the text of a selector such as os.Open, and "" for other nodes.
func qualifiedName(n ast.Node) string {
	if selector, ok := n.(*ast.SelectorExpr); ok && selector.Sel.IsExported() {
		if pkg, ok := selector.X.(*ast.Ident); ok {
			return pkg.Name + "." + selector.Sel.Name
		}
	}
	return ""
}

// linkedInto returns the non-test files of pkg and of its transitive imports.
func linkedInto(pkg string, all []source) (linked []source) {
	unvisited := map[string][]source{}
	for _, s := range all {
		if !s.test {
			unvisited["leat/"+s.pkg] = append(unvisited["leat/"+s.pkg], s)
		}
	}
	for queue := []string{"leat/" + pkg}; len(queue) > 0; queue = queue[1:] {
		for _, s := range unvisited[queue[0]] {
			linked, queue = append(linked, s), append(queue, s.imports()...)
		}
		delete(unvisited, queue[0])
	}
	return linked
}
