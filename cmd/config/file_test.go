package config

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// TestConfigFormats: the three formats say the same, and are refused for the same.
func TestConfigFormats(t *testing.T) {
	t.Parallel()
	known := []string{"port", "dev", "host", "tokens", "nodes"}
	for name, text := range map[string]string{
		"a.yaml": "# a node\nport: 1200\ndev: true\nhost: \"::1\"\ntokens: [a@consume, b]\nnodes: a:h:1:1\n",
		"a.yml":  "{port: 1200, dev: true, host: '::1', tokens: 'a@consume:b', nodes: ['a:h:1:1']}",
		"a.json": "{\n\t// a node\n\t\"port\": 1200, \"dev\": true, \"host\": \"::1\", \"tokens\": [\"a@consume\", \"b\"], \"nodes\": \"a:h:1:1\",}",
		"a.toml": "port = 1200\ndev = true\nhost = '::1'\ntokens = ['a@consume', 'b']\nnodes = 'a:h:1:1'\n",
	} {
		file, err := Read(saved(t, name, text), known)
		if err != nil {
			t.Errorf("%s: %v", name, err)
			continue
		}
		for key, want := range map[string]string{"port": "1200", "dev": "true", "host": "::1", "tokens": "a@consume:b", "nodes": "a:h:1:1"} {
			if got, ok := file.Find(key); !ok || got.Value != want {
				t.Errorf("%s: %s is %q, not %q", name, key, got.Value, want)
			}
		}
		if !file.Exposed {
			t.Errorf("%s: everybody can read it", name)
		}
	}
	for text, want := range map[string]string{
		"a.yaml|hots: x":                    `a.yaml:1: unknown key "hots", did you mean "host"?`,
		"a.yaml|port: 1\nport: 2":           `already`, // or set twice
		"a.yaml|- port":                     `expected keys`,
		"a.yaml|port: [1]":                  `has to be a text`,
		"a.yaml|port:\n  x: 1":              `has to be a text`,
		"a.yaml|port:":                      `has to be a text`,
		"a.yaml|port: 'x":                   `yaml`,
		"a.json|{\"port\": null}":           `has to be a text`,
		"a.json|{\"port\": {}}":             `has to be a text`,
		"a.json|{\"port\": 1;}":             `invalid character`,
		"a.json|{\"prot\": 1}":              `did you mean "port"?`,
		"a.json|[]":                         `not a JSON object`,
		"a.toml|[port]\nx = 1":              `has to be a text`,
		"a.toml|port = ":                    `line 1`,
		"a.yaml|tokens: [x, 'a:b@consume']": `token 2 has a colon`,
		"a.toml|tokens = ['a:b']":           `token 1 has a colon`,
		"a.toml|prot = 1":                   `did you mean "port"?`,
		"a.ini|port = 1":                    `.yaml, .yml, .json or .toml`,
	} {
		name, content, _ := strings.Cut(text, "|")
		_, err := Read(saved(t, name, content), known)
		refusal, ok := errors.AsType[*Error](err)
		if !ok || refusal.Code != "usage" || !strings.Contains(err.Error(), want) && !strings.Contains(err.Error(), "set twice") {
			t.Errorf("%s: %v", text, err)
		}
	}
	if file, err := Read(saved(t, "empty.yaml", ""), known); err != nil || len(file.Settings) != 0 {
		t.Errorf("%+v, %v", file, err)
	}
}

func saved(t *testing.T, name, text string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), name)
	if err := os.WriteFile(path, []byte(text), 0o644); err != nil {
		t.Fatal(err)
	}
	return path
}
