package api

import (
	"net/http"
	"strings"
	"testing"

	"leat/api/access"
)

// TestOtherOrigins: pages of the configured origins may call the node, and browsers learn that before they send a token.
func TestOtherOrigins(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ setting, tokens, origin, allowed, credentials string }{
		{"https://app.example.com/, http://localhost:3000", "root", "https://app.example.com", "https://app.example.com", "true"},
		{"https://app.example.com:443,http://localhost:3000", "", "http://localhost:3000", "http://localhost:3000", "true"},
		{"https://app.example.com", "root", "https://app.example.com.evil.example", "", ""},
		{"https://app.example.com", "", "http://app.example.com", "", ""},
		{"*", "root", "https://app.example.com", "*", ""},
		{"", "root", "https://app.example.com", "", ""},
	} {
		origins, err := access.ParseOrigins(c.setting)
		if err != nil {
			t.Fatal(err)
		}
		s := serve(t, func(config *Config) {
			config.Origins = origins
			if c.tokens != "" {
				config.Tokens = tokens(t, c.tokens)
			}
		})
		check := func(what string, a answer, status int) {
			t.Helper()
			if a.status != status || a.header.Get("Access-Control-Allow-Origin") != c.allowed || a.header.Get("Access-Control-Allow-Credentials") != c.credentials {
				t.Errorf("%s from %s with %q: %d %v", what, c.origin, c.setting, a.status, a.header)
			}
		}
		from := "Origin: " + c.origin
		if c.setting == "" {
			check("OPTIONS", s.do("OPTIONS", "/broker/topics", http.NoBody, from, "Access-Control-Request-Method: POST"), 405)
			continue
		}
		asked := s.do("OPTIONS", "/broker/topics", http.NoBody, from, "Access-Control-Request-Method: PATCH",
			"Access-Control-Request-Headers: authorization,leat-header-source")
		check("OPTIONS", asked, 204)
		if !strings.Contains(asked.header.Get("Access-Control-Allow-Methods"), "PATCH") ||
			asked.header.Get("Access-Control-Allow-Headers") != "authorization,leat-header-source" {
			t.Errorf("the browser may send only %v", asked.header)
		}
		created := 200
		if c.allowed == "" && c.tokens == "" {
			created = 403
		}
		check("POST", s.do("POST", "/broker/topics", strings.NewReader(`{"name":"t"}`), from, "Authorization: Bearer root"), created)
		check("an error", s.do("GET", "/none", http.NoBody, from), 404)
	}
	for _, setting := range []string{"app.example.com", "https://app.example.com/x", "null", "https://*.example.com", "*,https://a.example", "ftp://a"} {
		if _, err := access.ParseOrigins(setting); err == nil {
			t.Errorf("%q is accepted", setting)
		}
	}
}
