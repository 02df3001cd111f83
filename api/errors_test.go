package api

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"go/ast"
	"go/parser"
	gotoken "go/token"
	"net/http"
	"path/filepath"
	"slices"
	"sort"
	"strconv"
	"strings"
	"testing"

	"leat/api/httperror"
	"leat/internal/fault"
	"leat/internal/testenv"
	"leat/log/bus"
)

// kindsByName are the kinds by the names they have in the source.
func kindsByName() map[string]fault.Kind {
	return map[string]fault.Kind{
		"Internal": fault.Internal, "Invalid": fault.Invalid, "Unprocessable": fault.Unprocessable, "NotFound": fault.NotFound,
		"Conflict": fault.Conflict, "OutOfRange": fault.OutOfRange, "Precondition": fault.Precondition, "TooLarge": fault.TooLarge,
		"Unsupported": fault.Unsupported, "Unauthorized": fault.Unauthorized, "Forbidden": fault.Forbidden, "NotLeader": fault.NotLeader,
		"Unavailable": fault.Unavailable, "Timeout": fault.Timeout, "Exhausted": fault.Exhausted, "DiskFull": fault.DiskFull, "Corrupt": fault.Corrupt,
	}
}

// The codes, and the statuses of the kinds, are frozen.
func TestStatusesGolden(t *testing.T) {
	t.Parallel()
	var lines []string
	for name, kind := range kindsByName() {
		lines = append(lines, fmt.Sprintf("kind %-14s %d", name, httperror.Status(&fault.Error{Kind: kind})))
	}
	for _, e := range httperror.Table() {
		lines = append(lines, fmt.Sprintf("code %-22s %s", e.Code, e.Status))
	}
	sort.Strings(lines)
	testenv.Golden(t, "testdata/errors.golden", strings.Join(lines, "\n")+"\n")
}

func TestErrorTable(t *testing.T) {
	t.Parallel()
	table := httperror.Table()
	if !sort.SliceIsSorted(table, func(i, j int) bool { return table[i].Code < table[j].Code }) {
		t.Error("the table is not sorted by code")
	}
	known := map[string]httperror.Entry{}
	for _, e := range table {
		known[e.Code] = e
	}
	if len(known) != len(table) {
		t.Error("a code is there twice")
	}
	for code, kind := range codesInSource(t) {
		e, ok := known[code]
		if status := strconv.Itoa(httperror.Status(&fault.Error{Kind: kind, Code: code})); !ok || !strings.Contains(e.Status, status) {
			t.Errorf("code %s with status %s is not in the table as such: %+v", code, status, e)
		}
	}
	testenv.Golden(t, "../docs/errors.md", string(errorsMarkdown()))
}

// codesInSource finds the faults that the packages below this one make for HTTP clients.
func codesInSource(t *testing.T) map[string]fault.Kind {
	t.Helper()
	codes := map[string]fault.Kind{httperror.CodeRequestTimeout: fault.Invalid, httperror.CodeMethodNotAllowed: fault.Invalid, "unsupported_format": fault.Unsupported}
	names, err := filepath.Glob("*.go")
	if err != nil {
		t.Fatal(err)
	}
	below, err := filepath.Glob("*/*.go")
	if err != nil {
		t.Fatal(err)
	}
	for _, name := range append(names, below...) {
		if strings.HasSuffix(name, "_test.go") {
			continue
		}
		file, err := parser.ParseFile(gotoken.NewFileSet(), name, nil, 0)
		if err != nil {
			t.Fatal(err)
		}
		ast.Inspect(file, func(n ast.Node) bool {
			call, ok := n.(*ast.CallExpr)
			if !ok || len(call.Args) < 2 {
				return true
			}
			kind, ok1 := call.Args[0].(*ast.SelectorExpr)
			code, ok2 := call.Args[1].(*ast.BasicLit)
			if !ok1 || !ok2 || code.Kind != gotoken.STRING {
				return true
			}
			if k, ok := kindsByName()[kind.Sel.Name]; ok {
				if word, _ := strconv.Unquote(code.Value); word != "invalid_tokens" && word != "insecure_bind" { // of the start, not of HTTP
					codes[word] = k
				}
			}
			return true
		})
	}
	if len(codes) < 20 {
		t.Fatalf("only %d codes found", len(codes))
	}
	return codes
}

// TestCodesOfSpecs: what can be wrong with a spec has a row, and so a page.
func TestCodesOfSpecs(t *testing.T) {
	t.Parallel()
	file, err := parser.ParseFile(gotoken.NewFileSet(), "../queries/spec/problems.go", nil, 0)
	if err != nil {
		t.Fatal(err)
	}
	found := 0
	ast.Inspect(file, func(n ast.Node) bool {
		spec, ok := n.(*ast.ValueSpec)
		if !ok || !strings.HasPrefix(strings.ToLower(spec.Names[0].Name), "code") || len(spec.Values) != 1 {
			return true
		}
		code, err := strconv.Unquote(spec.Values[0].(*ast.BasicLit).Value)
		if err != nil {
			t.Fatal(err)
		}
		found++
		if docsOf(code) == docsOf("of_another_package") {
			t.Errorf("code %s is not in the table", code)
		}
		return true
	})
	if found < 4 {
		t.Errorf("only %d codes found", found)
	}
}

func TestDocsLinksResolve(t *testing.T) {
	t.Parallel()
	s := serve(t, nil)
	index := s.do("GET", "/docs/errors", http.NoBody)
	for _, e := range httperror.Table() {
		a := s.do("GET", docsOf(e.Code), http.NoBody)
		if a.status != 200 || !strings.HasPrefix(a.body, e.Code+" (HTTP "+e.Status+")") || !strings.Contains(index.body, docsOf(e.Code)) {
			t.Errorf("%s: %d %q", e.Code, a.status, a.body)
		}
	}
	if a := s.do("GET", docsOf("of_another_package"), http.NoBody); a.status != 200 {
		t.Errorf("the link of a code without a page: %d", a.status)
	}
	s.wantError(404, "not_found", "GET", "/docs/errors/nothing", "")
}

func TestErrorBody(t *testing.T) {
	t.Parallel()
	f := fault.New(fault.Unavailable, "no_quorum", "No \"quorum\"").With("z", 1).With("a", []int{2}).With("ok", true).With("bad", func() {})
	want := `{"ok":false,"error":"no_quorum","message":"No \"quorum\"","docs":"/docs/errors/no_quorum","retryable":true,"a":[2],"z":1}`
	if got := string(httperror.Append(nil, f)); got != want {
		t.Errorf("got  %s\nwant %s", got, want)
	}
	wrapped := fmt.Errorf("append to t: %w", fmt.Errorf("propose: %w", f))
	if got := string(httperror.Append(nil, httperror.Classify(wrapped))); got != want {
		t.Errorf("wrapped: %s", got)
	}
}

func TestNotLeaderRedirects(t *testing.T) {
	t.Parallel()
	s := withTopic(t, nil)
	s.node.failAppends(func(context.Context, bus.Append) error {
		return fault.New(fault.NotLeader, "not_leader", "Ask the leader").With("leader", "http://10.0.0.2:1109/")
	})
	produce := "/broker/topics/t/produce"
	for sent, want := range map[string]string{
		produce + "?key=a%2Fb":                           "",
		produce + "?key=p%2F%2Fq+%20%2B%00%C3%BC%3f%23&": "",
		produce + "?":                                    "",
		"http://localhost:1" + produce + "?key=a//b":     produce + "?key=a//b",
	} {
		if want == "" {
			want = sent
		}
		got := s.raw("POST " + sent + " HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\nContent-Length: 1\r\n\r\nx")
		if !strings.HasPrefix(got, "HTTP/1.1 307") || !strings.Contains(got, "\r\nLocation: http://10.0.0.2:1109"+want+"\r\n") {
			t.Errorf("%s is sent on to %.300s", sent, got)
		}
		if !strings.Contains(got, "curl -L") {
			t.Errorf("no advice in %s", got)
		}
	}
}

// TestStreamedBodyIsForwarded: a body without a length may be gone when the client is sent to
// another node, so this one has the write done.
func TestStreamedBodyIsForwarded(t *testing.T) {
	t.Parallel()
	leader := startNode(t)
	if _, err := leader.CreateTopic(t.Context(), "t", 4); err != nil {
		t.Fatal(err)
	}
	s := withTopic(t, func(c *Config) {
		c.Forwarding = leader
	})
	s.node.failAppends(func(context.Context, bus.Append) error {
		return fault.New(fault.NotLeader, "not_leader", "Ask the leader").With("leader", "http://10.0.0.2:1109")
	})
	for _, expect := range []string{"", "Expect: 100-continue\r\n"} {
		got := s.raw("POST /broker/topics/t/produce?partition=0 HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\nTransfer-Encoding: chunked\r\n" + expect + "\r\n5\r\nvalue\r\n0\r\n\r\n")
		if !strings.Contains(got, "HTTP/1.1 200 OK") {
			t.Errorf("%q is answered %s", expect, got)
		}
	}
	if end := leader.end("t", 0); end != 2 {
		t.Errorf("the leader has %d records, not 2", end)
	}
}

// errorsMarkdown is docs/errors.md. Codes that mean the same share a line. The remedies are on the pages of the node.
func errorsMarkdown() []byte {
	var b bytes.Buffer
	b.WriteString(`# Error codes

` + "```console" + `
$ curl -s localhost:1109/broker/topics -d '{}'
{"ok":false,"error":"missing_topic","message":"Topic name is required","docs":"/docs/errors/missing_topic","pointer":"/name"}
` + "```" + `

` + "`error`" + ` is one of the codes below. ` + "`docs`" + ` is the path of a page on the node that says what to do. Some errors have more fields: ` + "`pointer`, `line` and `column`" + ` point into the JSON you sent, ` + "`parameter`" + ` names a parameter, and ` + "`retryable`" + ` is true if the same call may succeed later and is [safe to repeat](http/cluster.md#which-calls-you-can-repeat).

Codes and statuses never change, messages may. The schema registry has [codes of its own](schemas.md#errors).

`)
	rows := httperror.Table()
	for len(rows) > 0 {
		first := rows[0]
		codes := ""
		rows = slices.DeleteFunc(rows, func(e httperror.Entry) bool {
			same := e.Status == first.Status && e.Meaning == first.Meaning
			if same {
				codes += ", `" + e.Code + "`"
			}
			return same
		})
		fmt.Fprintf(&b, "- %s (%s): %s\n", codes[len(", "):], first.Status, first.Meaning)
	}
	return b.Bytes()
}

// docsOf is the path of the documentation in the refusal with a code.
func docsOf(code string) string {
	var body struct {
		Docs string `json:"docs"`
	}
	_ = json.Unmarshal(httperror.Append(nil, &fault.Error{Code: code}), &body)
	return body.Docs
}

func TestSlowStoreAsksForRetry(t *testing.T) {
	t.Parallel()
	s := withTopic(t, nil)
	for _, code := range []string{bus.CodeStoreUnavailable, bus.CodeDownloading} {
		s.node.failAppends(func(context.Context, bus.Append) error { return fault.New(fault.Unavailable, code, "Slow") })
		a := s.do("POST", "/broker/topics/t/produce", strings.NewReader("x"))
		checkError(t, a, 503, bus.CodeStoreUnavailable, code)
		if a.header.Get("Retry-After") != "1" {
			t.Errorf("%s: the headers are %v", code, a.header)
		}
	}
}
