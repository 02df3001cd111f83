package api

import (
	"encoding/base64"
	"net/http"
	"strings"
	"testing"

	"leat/api/access"
)

func tokens(t testing.TB, text string) access.Tokens {
	t.Helper()
	tokens, err := access.Parse(text)
	if err != nil {
		t.Fatal(err)
	}
	return tokens
}

func TestTokens(t *testing.T) {
	t.Parallel()
	s := serve(t, func(c *Config) {
		c.Tokens = tokens(t, "root:writer@produce=log.:reader@consume=log.+consume=aux:asker@query=log.")
	})
	for _, name := range []string{"log.a", "log.b", "aux", "other"} {
		s.want(200, "", "POST", "/broker/topics", `{"name":"`+name+`"}`, "Authorization: Bearer root")
	}
	var first string
	for _, header := range []string{"", "Bearer", "Bearer ", "Bearer wrong", "Basic root", "Basic " + login("root:"), "Basic " + login("root"), "Basic " + login("a:root:"), "root", "Bearer root2", "Bearer ROOT", "Bearer " + strings.Repeat("a", 6000)} {
		a := s.do("GET", "/broker/topics", http.NoBody, "Authorization: "+header)
		checkError(t, a, 401, "unauthorized", header)
		if first == "" {
			first = a.body
		}
		if a.body != first || a.header.Get("WWW-Authenticate") != "Bearer" {
			t.Errorf("%.20q: another body: %s", header, a.body)
		}
	}
	for _, c := range []struct {
		token, method, path string
		status              int
	}{
		{"writer", "POST", "/broker/topics/log.a/produce", 200},
		{"writer", "POST", "/broker/topics/other/produce", 403},
		{"writer", "POST", "/broker/topics/unknown/produce", 403},
		{"writer", "GET", "/broker/consume/log.a/g/0", 403},
		{"writer", "DELETE", "/broker/topics/log.a", 403},
		{"writer", "GET", "/queries", 403},
		{"reader", "GET", "/broker/consume/log.a/g/0", 200},
		{"reader", "GET", "/broker/consume/aux/g/0", 200},
		{"reader", "GET", "/broker/consume/other/g/0", 403},
		{"reader", "POST", "/broker/topics/log.a/produce", 403},
		{"reader", "GET", "/broker/topics/other", 403},
		{"root", "GET", "/broker/consume/other/g/0", 200},
		{"ROOT", "GET", "/health", 200},
	} {
		a := s.do(c.method, c.path, strings.NewReader("x"), "Authorization: bearer "+c.token)
		if a.status != c.status {
			t.Errorf("%s %s %s: %d %s", c.token, c.method, c.path, a.status, a.body)
		}
		if c.status == 403 && a.json(t)["scope"] == nil {
			t.Errorf("%s: the scope is not named: %s", c.path, a.body)
		}
	}
	for token, want := range map[string]string{"writer": "log.a log.b", "reader": "aux log.a log.b", "root": "aux log.a log.b other"} {
		var names []string
		for _, topic := range s.do("GET", "/broker/topics", http.NoBody, "Authorization: Bearer "+token).json(t)["topics"].([]any) {
			names = append(names, topic.(map[string]any)["topic"].(string))
		}
		if got := strings.Join(names, " "); got != want {
			t.Errorf("%s sees %q, want %q", token, got, want)
		}
	}
}

func login(text string) string { return base64.StdEncoding.EncodeToString([]byte(text)) }

// TestTokenAsPassword: clients that log in with a name and a password send a token as the password, at every call.
func TestTokenAsPassword(t *testing.T) {
	t.Parallel()
	s := serve(t, func(c *Config) { c.Tokens = tokens(t, "root:reader@consume=log.") })
	for _, name := range []string{"", "app", "a b"} {
		s.want(200, "", "POST", "/broker/topics", `{"name":"log.a"}`, "Authorization: Basic "+login(name+":root"))
		s.want(200, "[]", "GET", "/subjects", "", "Authorization: basic "+login(name+":reader"))
	}
	s.wantError(403, "forbidden", "DELETE", "/broker/topics/log.a", "", "Authorization: Basic "+login("app:reader"))
	_, lines := s.open("/broker/stream/log.a/0", "Authorization: Basic "+login("app:reader"))
	if first := line(t, lines); !strings.HasPrefix(first, `{"meta"`) {
		t.Errorf("the stream begins with %s", first)
	}
}

func TestQueryScope(t *testing.T) {
	t.Parallel()
	s := serve(t, func(c *Config) { c.Tokens = tokens(t, "root:asker@query=log.") })
	const asker = "Authorization: Bearer asker"
	s.want(201, "", "POST", "/queries", `{"name":"mine","source":{"topic":"log.a"}}`, asker)
	s.want(201, "", "POST", "/queries", `{"name":"theirs","source":{"topic":"other"}}`, "Authorization: Bearer root")
	s.wantError(403, "forbidden", "POST", "/queries", `{"name":"x","source":{"topic":"other"}}`, asker)
	s.wantError(403, "forbidden", "POST", "/queries", `{"name":"x","source":{"topic":"log.a"},"sink":{"topic":"other"}}`, asker)
	s.wantError(403, "forbidden", "POST", "/queries", `{"name":"x","source":{"topic":"log.a"},"sink":{"kv":"other","key":"k"}}`, asker)
	s.want(201, "", "POST", "/queries", `{"name":"kept","source":{"topic":"log.a"},"sink":{"kv":"log.a","key":"k"}}`, asker)
	s.want(200, "", "DELETE", "/queries/kept", "", asker)
	s.wantError(403, "forbidden", "POST", "/queries/validate", `{"name":"x","join":{"left":{"topic":"log.a"},"right":{"topic":"other"}}}`, asker)
	s.wantError(403, "forbidden", "POST", "/queries", `not JSON`, asker)
	for _, path := range []string{"", "/results", "/plan", "/late", "/dead-letters", "/view?key=k", "/results?follow=1"} {
		s.wantError(403, "forbidden", "GET", "/queries/theirs"+path, "", asker)
	}
	s.wantError(403, "forbidden", "DELETE", "/queries/theirs", "", asker)
	if list := s.do("GET", "/queries", http.NoBody, asker).json(t)["queries"].([]any); len(list) != 1 {
		t.Errorf("sees %v", list)
	}
}

// TestQueryTouches: a token covers a query only with everything that the query reads and
// writes, and is not told what that is.
func TestQueryTouches(t *testing.T) {
	t.Parallel()
	s := serve(t, func(c *Config) { c.Tokens = tokens(t, "root:asker@query=app.") })
	const asker, root = "Authorization: Bearer asker", "Authorization: Bearer root"
	for name, member := range map[string]string{
		"lookup": `"lookup":{"kv":"salaries","key":"k","as":"v"}`, "sink": `"sink":{"topic":"salaries"}`, "kv": `"sink":{"kv":"salaries","key":"k"}`,
		"late": `"late":{"topic":"salaries"}`, "errors": `"on_error":{"topic":"salaries"}`,
	} {
		spec := `{"name":"` + name + `","source":{"topic":"app.a"},` + member + `}`
		s.wantError(403, "forbidden", "POST", "/queries", spec, asker)
		s.wantError(403, "forbidden", "POST", "/queries/validate", spec, asker)
		s.wantError(403, "forbidden", "POST", "/queries/preview", spec, asker)
		s.want(201, "", "POST", "/queries", spec, root)
		for _, call := range []string{
			"GET ", "GET /results", "GET /results?follow=1", "GET /late", "GET /dead-letters", "GET /plan", "GET /view?key=k",
			"POST /pause", "POST /resume", "POST /retry", "POST /restart", "DELETE ",
		} {
			method, path, _ := strings.Cut(call, " ")
			a := s.do(method, "/queries/"+name+path, http.NoBody, asker)
			if a.status != 403 || strings.Contains(a.body, "salaries") {
				t.Errorf("%s of %s: %d %s", call, name, a.status, a.body)
			}
		}
		a := s.do("POST", "/queries", strings.NewReader(`{"name":"`+name+`","source":{"topic":"app.a"}}`), asker)
		if a.status != 409 || strings.Contains(a.body, "differences") {
			t.Errorf("another spec for %s: %d %s", name, a.status, a.body)
		}
	}
	if list := s.do("GET", "/queries", http.NoBody, asker).json(t)["queries"].([]any); len(list) != 0 {
		t.Errorf("sees %v", list)
	}
	s.want(201, "", "POST", "/queries", `{"name":"own","source":{"topic":"app.a"},"lookup":{"kv":"app.side","key":"k","as":"v"}}`, root)
	s.want(200, "", "GET", "/queries/own", "", asker)
}

func TestOpenServerTrustsNoWebPage(t *testing.T) {
	t.Parallel()
	s := serve(t, nil)
	s.wantError(403, "cross_origin", "POST", "/broker/topics", `{"name":"t"}`, "Origin: https://evil.example")
	s.want(200, "", "POST", "/broker/topics", `{"name":"t"}`, "Origin: http://"+s.address)
	got := s.raw("GET /broker/topics HTTP/1.1\r\nHost: evil.example\r\nConnection: close\r\n\r\n")
	refused(t, "a rebound name", got, 403, "cross_origin")
	s.want(200, "", "GET", "/broker/topics", "", "Authorization: Bearer anything") // open: any token is ignored
}
