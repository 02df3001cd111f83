package api

import (
	"net/http"
	"strings"
	"testing"

	"leat/api/access"
)

// A browser gets the console without a token; a program that asks for / gets what it got
// before there was one, and needs its token.
func TestConsolePage(t *testing.T) {
	t.Parallel()
	s := serve(t, func(c *Config) { c.Dev = true })
	const browser = "Accept: text/html,application/xhtml+xml,application/xml;q=0.9,*/*;q=0.8"
	page := s.do("GET", "/", http.NoBody, browser)
	policy := page.header.Get("Content-Security-Policy")
	if page.status != 200 || !strings.Contains(page.body, `<div id="app">`) || !strings.Contains(policy, "script-src 'self';") || strings.Contains(policy, "unsafe") {
		t.Errorf("%d %v %.300s", page.status, page.header, page.body)
	}
	for _, part := range strings.Split(page.body, `"`) {
		if name, found := strings.CutPrefix(part, "."); found && strings.HasPrefix(name, "/console/") {
			if a := s.do("GET", name, http.NoBody); a.status != 200 || !strings.Contains(a.header.Get("Cache-Control"), "immutable") {
				t.Errorf("%s: %d %v", name, a.status, a.header)
			}
		}
	}
	if a := s.do("HEAD", "/", http.NoBody, browser); a.status != 200 || a.body != "" {
		t.Errorf("HEAD: %d %q", a.status, a.body)
	}
	for _, accept := range []string{"Accept: */*", "Accept: application/json"} {
		s.wantError(401, "unauthorized", "GET", "/", "")
		if a := s.do("GET", "/", http.NoBody, accept, "Authorization: Bearer dev"); a.status != 200 || !strings.Contains(a.body, "POST /broker/topics") {
			t.Errorf("%s: %d %.100s", accept, a.status, a.body)
		}
	}
	for _, path := range []string{"/console/no.js", "/console/..%2fconsole.go", "/console/sources.sha256"} {
		if a := s.do("GET", path, http.NoBody); a.status != 404 {
			t.Errorf("%s: %d", path, a.status)
		}
	}
}

func TestDescribeToken(t *testing.T) {
	t.Parallel()
	open := serve(t, nil)
	open.want(200, `{"ok":true,"required":false,"grants":[{"scopes":["admin","produce","consume","kv","query","metrics","view","read"],"prefix":""}]}`, "GET", "/token", "")
	tokens, err := access.Parse("secret@produce=app.+consume")
	if err != nil {
		t.Fatal(err)
	}
	s := serve(t, func(c *Config) { c.Tokens = tokens })
	s.wantError(401, "unauthorized", "GET", "/token", "")
	a := s.do("GET", "/token", http.NoBody, "Authorization: Bearer secret")
	if want := `{"ok":true,"required":true,"grants":[{"scopes":["produce"],"prefix":"app."},{"scopes":["consume"],"prefix":""}]}`; a.body != want {
		t.Errorf("%d %s", a.status, a.body)
	}
}

// What a look into a topic asks for reaches the queries, and a filter needs their scope.
func TestBrowse(t *testing.T) {
	t.Parallel()
	s := withTopic(t, nil)
	s.want(200, "", "GET", "/broker/topics/t/records?partition=1&offset=7&limit=5000&filter=a%20%3E%201", "")
	if b := s.queries.browsed; b.Topic != "t" || b.Partition != 1 || b.From != 7 || b.Limit != 1000 || b.Filter != "a > 1" {
		t.Errorf("%+v", b)
	}
	s.want(200, "", "GET", "/broker/topics/t/records?from=2024-03-05T14:07:00Z", "")
	if b := s.queries.browsed; b.Partition != -1 || b.From != -1 || b.Since != 1709647620000 {
		t.Errorf("%+v", b)
	}
	s.wantError(400, "invalid_parameter", "GET", "/broker/topics/t/records?offset=7", "")
	s.wantError(400, "invalid_parameter", "GET", "/broker/topics/t/records?from=yesterday", "")
	s.wantError(404, "unknown_topic", "GET", "/broker/topics/no/records", "")
}

func TestNamespacesAreListed(t *testing.T) {
	t.Parallel()
	s := serve(t, nil)
	for _, key := range []string{"b/1", "a/1", "a/2", "a-b/1", "c/x/y"} {
		s.want(200, "", "POST", "/kv/"+key, "v")
	}
	s.want(200, `{"ok":true,"namespaces":["a","a-b"],"next_after":"a-b"}`, "GET", "/kv?limit=2", "")
	s.want(200, `{"ok":true,"namespaces":["b","c"],"next_after":null}`, "GET", "/kv?after=a-b", "")
}
