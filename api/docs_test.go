package api

import (
	"bytes"
	"fmt"
	"net/http"
	"os"
	"regexp"
	"strings"
	"testing"

	"leat/api/schemas"
	"leat/api/transport"
	"leat/internal/testenv"
)

// Every example of docs/http is run, in order, against one server; -update
// writes the answers in.
func TestHTTPDocExamples(t *testing.T) {
	t.Parallel()
	pages := []string{"http", "http/topics", "http/consume", "http/kv", "http/queries", "http/sql", "http/one-time",
		"http/cluster", "http/telemetry", "http/queues", "http/webhooks"}
	docExamples(t, pages, 25, func(r *route) bool { // the tests of tests/commands run the page about definitions
		return !schemas.Owns(r.path) && !aboutSources(r) && r.path != "/definitions"
	})
}

// So are those of docs/schemas.md, which is about the registry's calls.
func TestSchemaDocExamples(t *testing.T) {
	t.Parallel()
	docExamples(t, []string{"schemas"}, 10, func(r *route) bool { return schemas.Owns(r.path) })
}

func aboutSources(r *route) bool {
	return strings.HasPrefix(r.path, "/sources") || strings.HasPrefix(r.path, "/connections")
}

// docExamples runs the examples of some pages, in order and against one server. Together, the pages
// mention every route that they are about, and have an example of each that takes a body.
func docExamples(t *testing.T, pages []string, atLeast int, about func(*route) bool) {
	s := serve(t, func(c *Config) { c.Dev, c.AutoCreate, c.Intake.Secrets = true, true, testSecrets })
	s.want(200, "", "POST", "/sql", `CREATE TABLE arrivals (airport text, delay int);
		INSERT INTO arrivals VALUES ('JFK', 42), ('EWR', 4), ('JFK', 7)`, "Authorization: Bearer dev")
	var doc []byte
	answered := map[string]bool{}
	for _, page := range pages {
		path := "../docs/" + page + ".md"
		text, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		testenv.Golden(t, path, s.runExamples(string(text), answered))
		doc = append(doc, text...)
	}
	if examples := bytes.Count(doc, []byte("\n$ curl ")); examples < atLeast {
		t.Errorf("only %d examples", examples)
	}
	for _, r := range routeTable(handlers{}) {
		if !about(&r) {
			continue
		}
		example := r.path
		if _, isExport := r.call.body.(otlpRequest); isExport { // the six differ only in their topics
			example = "/otlp/:prefix/v1/logs"
		}
		if r.call.body != nil && !answered[r.method+" "+example] {
			t.Errorf("%s have no example of %s", pages, r.name())
		}
		name := transport.Pattern(r.path)
		if want := "`" + r.method + " " + name; !bytes.Contains(doc, []byte(want+"`")) && !bytes.Contains(doc, []byte(want+"?")) {
			t.Errorf("%s do not mention %s %s", pages, r.method, name)
		}
		for _, p := range r.named() {
			p = strings.TrimSuffix(p, transport.Repeated)
			if !bytes.Contains(doc, []byte("`"+p)) && !bytes.Contains(doc, []byte(p+"=")) {
				t.Errorf("%s do not mention parameter %s", pages, p)
			}
		}
	}
}

// runExamples returns the page with the server's answers, and adds the routes that succeeded to answered.
func (s *testServer) runExamples(page string, answered map[string]bool) string {
	var out strings.Builder
	inside := false
	var receipts []string // the page has RECEIPT1 in place of the first, and so on
	for _, l := range strings.SplitAfter(page, "\n") {
		switch {
		case strings.HasPrefix(l, "```console"):
			inside = true
		case strings.HasPrefix(l, "```"):
			inside = false
		case inside && !strings.HasPrefix(l, "$ "):
			continue // an answer: written anew
		case inside:
			out.WriteString(l)
			command := strings.TrimSpace(l[2:])
			for i, receipt := range receipts {
				command = strings.ReplaceAll(command, fmt.Sprintf(`"RECEIPT%d"`, i+1), `"`+receipt+`"`)
			}
			request, a := s.curl(command)
			for _, found := range anyReceipt.FindAllStringSubmatch(a.body, -1) {
				receipts = append(receipts, found[1])
				a.body = strings.Replace(a.body, found[1], fmt.Sprint("RECEIPT", len(receipts)), 1)
			}
			out.WriteString(strings.TrimSuffix(a.body, "\n") + "\n")
			for _, r := range routeTable(handlers{}) {
				pattern := strings.ReplaceAll(regexp.MustCompile(`:\w+`).ReplaceAllString(r.path, `[^/]+`), "*", ".+")
				if a.status < 300 && regexp.MustCompile("^"+r.method+" "+pattern+"$").MatchString(request) {
					answered[r.method+" "+r.path] = true
				}
			}
			if strings.Contains(l, "delays") && strings.Contains(l, "POST") {
				s.queries.change("delays", func(q *fakeQuery) {
					q.rows = append(q.rows, []byte(`{"flight":"UA1545","dep_delay":42}`))
					q.complete = true
				})
			}
			continue
		}
		out.WriteString(l)
	}
	return out.String()
}

// curl does what a curl command line of the document does, with the token of --dev.
// request is the method and path.
func (s *testServer) curl(command string) (request string, a answer) {
	s.t.Helper()
	method, address, body := "GET", "", ""
	headers := []string{"Authorization: Bearer dev"}
	words := shellWords(command)
	for i := 1; i < len(words); i++ {
		switch words[i] {
		case "-sN", "-s":
		case "-X":
			i++
			method = words[i]
		case "-H":
			i++
			if !strings.Contains(words[i], "$TOKEN") {
				headers = append(headers, words[i])
			}
		case "-d", "--data-binary":
			i++
			body = words[i]
			if method == "GET" {
				method = "POST"
			}
		default:
			address = words[i]
		}
	}
	path, ok := strings.CutPrefix(address, "localhost:1109")
	if words[0] != "curl" || !ok {
		s.t.Fatalf("not understood: %s", command)
	}
	a = s.do(method, path, strings.NewReader(body), headers...)
	if a.status >= http.StatusInternalServerError {
		s.t.Errorf("%s: %d", command, a.status)
	}
	path, _, _ = strings.Cut(path, "?")
	return method + " " + path, a
}

// shellWords splits a command at spaces outside quotes; $'…' knows \n.
func shellWords(command string) (words []string) {
	for command = strings.TrimSpace(command); command != ""; command = strings.TrimSpace(command) {
		word := ""
		for command != "" && command[0] != ' ' {
			switch {
			case strings.HasPrefix(command, "$'"):
				text, rest, _ := strings.Cut(command[2:], "'")
				word, command = word+strings.ReplaceAll(text, `\n`, "\n"), rest
			case command[0] == '\'' || command[0] == '"':
				text, rest, _ := strings.Cut(command[1:], command[:1])
				word, command = word+text, rest
			default:
				word, command = word+command[:1], command[1:]
			}
		}
		words = append(words, word)
	}
	return words
}

func TestShellWords(t *testing.T) {
	t.Parallel()
	got := fmt.Sprintf("%q", shellWords(`curl -d '{"a b":1}' "x y"z $'l1\nl2'`))
	if want := `["curl" "-d" "{\"a b\":1}" "x yz" "l1\nl2"]`; got != want {
		t.Errorf("got %s", got)
	}
}
