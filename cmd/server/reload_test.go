package server

import (
	"bytes"
	"errors"
	"log/slog"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"leat/api/access"
	"leat/cmd/config"
)

// TestReloadRefused: tokens of the environment go before the file, and a refusal of
// TestReloadRefused server is passed on.
func TestReloadRefused(t *testing.T) {
	t.Parallel()
	file := filepath.Join(t.TempDir(), "leat.json")
	save := func(text string) {
		if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	save(`{"tokens":["a","b"],"host":"127.0.0.1"}`)
	environment := map[string]string{}
	var set []access.Tokens
	var logged bytes.Buffer
	r := &reload{
		settings: Settings{Host: "127.0.0.1", File: config.File{Name: file}}, known: []string{config.TokensKey, "host"},
		getenv: func(name string) string { return environment[name] },
		set:    func(tokens access.Tokens) error { set = append(set, tokens); return nil },
		logger: slog.New(slog.NewTextHandler(&logged, nil)),
	}
	if err := r.read(); err != nil || len(set) != 1 || set[0].Empty() {
		t.Fatalf("%v, %d sets", err, len(set))
	}
	if !strings.Contains(logged.String(), "next start: host") {
		t.Errorf("logged: %s", &logged)
	}
	environment["RF_BEARER_TOKENS"] = "c"
	if err := r.read(); err == nil || !strings.Contains(err.Error(), "environment") {
		t.Errorf("with tokens in the environment: %v", err)
	}
	delete(environment, "RF_BEARER_TOKENS")
	save(`{}`)
	r.settings.Host = "0.0.0.0"
	if err := r.read(); err == nil || !strings.Contains(err.Error(), "refusing to listen") {
		t.Errorf("without tokens where others reach it: %v", err)
	}
	r.settings.Host = "127.0.0.1"
	r.set = func(access.Tokens) error { return errors.New(http.StatusText(http.StatusTeapot)) }
	if err := r.read(); err == nil || !strings.Contains(err.Error(), "teapot") {
		t.Errorf("%v", err)
	}
	if len(set) != 1 {
		t.Errorf("%d sets", len(set))
	}
}
