package server

import (
	"bytes"
	"crypto/sha256"
	"log/slog"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"leat/api/access"
	"leat/cmd/config"
)

func saveFile(t *testing.T, path, text string) string {
	t.Helper()
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

func position(tokens access.Tokens, secret string) int {
	return tokens.Position(sha256.Sum256([]byte(secret)))
}

const generated = "q7Zk+0/fT3xLw9Vb2A=="

func noVariables(string) string { return "" }

// TestTokensFile: the file may have lines, or whatever LEAT_TOKENS may have.
func TestTokensFile(t *testing.T) {
	t.Parallel()
	c := Settings{Host: "0.0.0.0", TokensFile: filepath.Join(t.TempDir(), "tokens")}
	for _, text := range []string{
		"A:b@consume", "A\nb@consume\n", "\ufeffA\r\nb@consume\r\n", "A:\nb@consume", `"A:b@consume"`,
		"A\nb@consume\nc#d@kv", "# boss: ann\n\n  A\n  # reader\n'b@consume'\n",
	} {
		saveFile(t, c.TokensFile, strings.Replace(text, "A", generated, 1))
		warnings, err := c.readTokens(noVariables)
		grants, _ := c.tokens.Find(sha256.Sum256([]byte("b")))
		if err != nil || len(warnings) > 0 || position(c.tokens, generated) != 1 || position(c.tokens, "b") != 2 ||
			!grants.Have(access.Consume) || grants.Have(access.Admin) {
			t.Errorf("%q: %q, %v", text, warnings, err)
		}
	}
	if err := os.Chmod(c.TokensFile, 0o644); err != nil {
		t.Fatal(err)
	}
	if warnings, err := c.readTokens(noVariables); err != nil || len(warnings) != 1 {
		t.Errorf("a file for all: %q, %v", warnings, err)
	}
}

// TestTokensFileRefused: a node does not start with a file that is unusable, or that competes with other tokens.
func TestTokensFileRefused(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ text, variable, configured, why string }{
		{text: "", why: "has no tokens"},
		{text: "# none\n", why: "has no tokens"},
		{text: "a\nb@nope", why: "token 2 has an unknown scope"},
		{text: "# team\na # owner: ann\n", why: "line 2 has a comment after a token"},
		{text: "a\t#ann", why: "line 1 has a comment after a token"},
		{text: "a", variable: "b", why: "and in LEAT_TOKENS"},
		{text: "a", configured: "b", why: `and in "tokens" in leat.yaml`},
	} {
		configured := []config.Setting{{Key: config.TokensKey, Value: c.configured}}
		s := Settings{
			Host: "127.0.0.1", TokensFile: saveFile(t, filepath.Join(t.TempDir(), "tokens"), c.text),
			File: config.File{Name: "leat.yaml", Settings: configured},
		}
		_, err := s.readTokens(func(name string) string { return map[string]string{"LEAT_TOKENS": c.variable}[name] })
		if err == nil || !strings.Contains(err.Error(), c.why) {
			t.Errorf("%+v: %v", c, err)
		}
	}
	missing := Settings{Host: "127.0.0.1", TokensFile: filepath.Join(t.TempDir(), "tokens")}
	if _, err := missing.readTokens(noVariables); err == nil || !strings.Contains(err.Error(), "--tokens-file") {
		t.Errorf("no file: %v", err)
	}
}

// TestReloadTokensFile: a hangup takes the tokens from their own file, also if there is a configuration file.
func TestReloadTokensFile(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	c := Settings{
		Host: "127.0.0.1", TokensFile: saveFile(t, filepath.Join(dir, "tokens"), "a"),
		File: config.File{Name: filepath.Join(dir, "leat.json")},
	}
	if _, err := c.readTokens(noVariables); err != nil {
		t.Fatal(err)
	}
	var logged bytes.Buffer
	tokens := c.tokens
	logger := slog.New(slog.NewTextHandler(&logged, nil))
	o := Environment{Known: []string{config.TokensKey}, Getenv: noVariables, Logger: logger}
	r := newReload(c, o, func(next access.Tokens) error {
		tokens = next
		return nil
	})
	for _, step := range []struct{ tokens, configuration, accepted, logged, refused string }{
		{"b@admin", "{}", "b", "were reloaded", ""},
		{"", "{}", "b", "has no tokens", "tokens-file"},
		{"a", "{}", "b", "add @admin", "tokens-file"},
		{"c@nope", "{}", "b", "unknown scope", "tokens-file"},
		{"b@admin", `{"tokens":"c"}`, "b", "both in --tokens-file", "config"},
	} {
		logged.Reset()
		saveFile(t, c.TokensFile, step.tokens)
		saveFile(t, c.File.Name, step.configuration)
		r.refresh()
		log := logged.String()
		if position(tokens, step.accepted) != 1 || !strings.Contains(log, step.logged) || strings.Count(log, "\n") != 1 {
			t.Errorf("%+v: logged %s", step, log)
		}
		want := map[string]bool{"config": step.refused == "config", "tokens-file": step.refused == "tokens-file"}
		if got := r.refusals(); !maps.Equal(got, want) {
			t.Errorf("%+v: refused %v", step, got)
		}
	}
}

// TestSuspiciousTokens: a node neither starts with them, nor takes them while it runs.
func TestSuspiciousTokens(t *testing.T) {
	t.Parallel()
	const allScopes = "would be a token with all scopes"
	for text, why := range map[string]string{
		"tokens:\n  - boss":           allScopes,
		"null":                        "placeholder",
		"<no value>":                  "placeholder",
		"alice: s@consume":            allScopes,
		"// owner: alice":             allScopes,
		"s@consume=shop.# owner: bob": allScopes,
		"--------------------":        allScopes,
		"a token for the operators":   allScopes,
		"s@admin:#" + generated:       allScopes,
		generated[:5]:                 allScopes,
		"s@admin\nalice":              allScopes,
		"${LEAT_ADMIN_TOKEN}@admin":   "not expanded",
		"s@consume=":                  "empty prefix",
		"s@consume=+produce=shop.":    "empty prefix",
	} {
		c := Settings{Host: "127.0.0.1", TokensFile: saveFile(t, filepath.Join(t.TempDir(), "tokens"), text)}
		if _, err := c.readTokens(noVariables); err == nil || !strings.Contains(err.Error(), why) {
			t.Errorf("%q at the start: %v", text, err)
		}
		_, _, err := parseTokensFile(c.TokensFile, []byte(generated+"\n"+text), []byte(generated))
		if err == nil || !strings.Contains(err.Error(), why) {
			t.Errorf("%q in a reload: %v", text, err)
		}
	}
}

// TestPlacesOfTokens: each place accepts a plain token and refuses a variable. Only Ayder's has the scope "scope".
func TestPlacesOfTokens(t *testing.T) {
	t.Parallel()
	for _, place := range []string{"LEAT_TOKENS", ayderTokens, "file", "configuration"} {
		for text, accepted := range map[string]bool{
			"dev": true, "'$ADMIN'": false, "dev@kv=": false, "dev@scope:b@read": place == ayderTokens,
		} {
			c := Settings{Host: "127.0.0.1"}
			switch place {
			case "file":
				c.TokensFile = saveFile(t, filepath.Join(t.TempDir(), "tokens"), text)
			case "configuration":
				c.File.Settings = []config.Setting{{Key: config.TokensKey, Value: text}}
			}
			_, err := c.readTokens(func(name string) string { return map[string]string{place: text}[name] })
			grants, _ := c.tokens.Find(sha256.Sum256([]byte("dev")))
			if (err == nil) != accepted || grants.Have(access.Admin) != accepted {
				t.Errorf("%q in %s: %v", text, place, err)
			}
		}
	}
}

// TestTokenErrorsHaveNoSecrets: errors are logged, and a secret may stand where a scope is expected.
func TestTokenErrorsHaveNoSecrets(t *testing.T) {
	t.Parallel()
	for _, text := range []string{"a@consume SECRET@produce", "admin@SECRET", "a@kv,SECRET", "SECRET@kv:SECRET@kv", "SECRET"} {
		if _, _, err := parseTokensFile("tokens", []byte(text), nil); err == nil || strings.Contains(err.Error(), "SECRET") {
			t.Errorf("%q: %v", text, err)
		}
	}
}
