package access

import (
	"fmt"
	"strings"
	"testing"
)

func accepts(t Tokens, secret string) bool {
	_, ok := t.Find(Sent([]byte("Bearer " + secret)))
	return ok
}

func TestParseTokens(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]string{
		"a@producer": "unknown scope", "a@": "unknown scope", ":": "empty", "a:": "empty", "a:a": "same", "@admin": "empty", "a@admin+": "unknown scope",
		"a@admin,b@consume": "a colon separates tokens", "a@metrics=app.": "for all topics",
	} {
		_, _, err := Parse(text)
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: %v, want %q", text, err, want)
		}
	}
	_, _, err := Parse("s3cret@nope")
	if strings.Contains(fmt.Sprint(err), "s3cret") || !strings.Contains(fmt.Sprint(err), "admin, produce, consume, kv, query, metrics") {
		t.Errorf("the message gives the token away, or does not name the scopes: %v", err)
	}
	parsed, warnings, err := Parse("token1@scope:token2")
	if err != nil || len(warnings) != 1 || parsed.Empty() {
		t.Errorf("%v %q", err, warnings)
	}
	if known, warnings, err := Parse("one,two"); err != nil || len(warnings) != 1 || !strings.Contains(warnings[0], "separate tokens with a colon") || !accepts(known, "one,two") {
		t.Errorf("tokens with a comma between them: %v %q", err, warnings)
	}
	if _, warnings, err := Parse("Bearer one"); err != nil || len(warnings) != 1 || !strings.Contains(warnings[0], "remove it") {
		t.Errorf("a token with its scheme: %v %q", err, warnings)
	}
	if grants, ok := parsed.Find(Sent([]byte("Bearer token1"))); !ok || !grants.Allow(Admin, "x") {
		t.Error("the placeholder scope is not everything")
	}
	if accepts(parsed, "token1@scope") {
		t.Error("the scopes are taken for a part of the token")
	}
}

func TestCheckBind(t *testing.T) {
	t.Parallel()
	some, _, err := Parse("a")
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		address string
		tokens  Tokens
		dev, ok bool
	}{
		{"127.0.0.1:1109", Tokens{}, false, true}, {"[::1]:1109", Tokens{}, true, true}, {"localhost:1109", Tokens{}, false, true},
		{"127.9.9.9:1", Tokens{}, false, true}, {":1109", Tokens{}, false, false}, {"0.0.0.0:1109", Tokens{}, false, false},
		{"[::]:1109", Tokens{}, false, false}, {"10.0.0.1:1109", Tokens{}, false, false}, {"localhost.evil.example:1", Tokens{}, false, false},
		{"10.0.0.1:1109", some, false, true}, {"10.0.0.1:1109", some, true, false},
	} {
		if err := CheckBind(c.address, c.tokens, c.dev); (err == nil) != c.ok {
			t.Errorf("%s, dev %v: %v", c.address, c.dev, err)
		}
	}
}
