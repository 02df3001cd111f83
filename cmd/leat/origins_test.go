package main

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/spf13/pflag"

	"leat/cmd/config"
	"leat/cmd/internal/cli"
)

// TestMessagesNameTheOrigin: for every setting, the message about a wrong value names the variable or the key of the
// file that has it, and not the flag.
func TestMessagesNameTheOrigin(t *testing.T) {
	t.Parallel()
	refusing := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		http.Error(w, `{"ok":false,"error":"unauthorized","message":"No"}`, http.StatusUnauthorized)
	}))
	defer refusing.Close()
	plain := writeFile(t, "plain", "{}")
	commands := map[string][]string{ // every other command has the settings of one of these
		"serve": nil, "topic list": nil, "query run": {plain},
	}
	wrong := map[string]string{ // by the type or the name of a flag
		"bool": "perhaps", "int": "-5", "int64": "-5", "size": "-5", "duration": "-5s", "string": "a b:/?",
		"data-dir": filepath.Join(plain, "below"), "restore": filepath.Join(plain, "below"), "backup-to": "other://place",
		"tier-to": "other://place",
	}
	cluster := []string{"--nodes", "a:127.0.0.1:1:1,b:127.0.0.1:2:1", "--node-id", "a", "--raft-tls"}
	with := func(own string) (args []string) {
		for _, flag := range []string{"raft-tls-ca", "raft-tls-cert", "raft-tls-key"} {
			if flag != own {
				args = append(args, "--"+flag, plain)
			}
		}
		return append(args, cluster...)
	}
	needs := map[string][]string{
		"join": {"--node-id", "a"}, "token": {"--server", refusing.URL}, "raft-tls-ca": with("raft-tls-ca"),
		"raft-tls-cert": with("raft-tls-cert"), "raft-tls-key": with("raft-tls-key"), "zoneinfo": {"--input", plain},
	}
	tested := map[string]bool{}
	eachFlag(func(path []string, f *pflag.Flag) {
		args, runs := commands[strings.Join(path, " ")]
		if len(cli.EnvVars(f)) == 0 || tested[f.Name] {
			return
		}
		tested[f.Name] = runs
		if !runs {
			return
		}
		value := cmp.Or(wrong[f.Name], wrong[f.Value.Type()])
		args = append(append(path, args...), needs[f.Name]...)
		for place, env := range placesOfSetting(t, f, value) {
			env["HOME"] = t.TempDir()
			if strings.HasPrefix(place, "RF_HA_") {
				env[config.HAEnabled] = "1"
			}
			if f.Name != "port" {
				env["LEAT_PORT"] = "0"
			}
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute) // in case a node starts
			got := leat(ctx, "", env, args...)
			cancel()
			if got.exit == cli.ExitOK || !strings.Contains(got.err, place) || strings.Contains(got.err, "--"+f.Name+" ") {
				t.Errorf("%s from %s: exit %d, %s", f.Name, place, got.exit, got.err)
			}
		}
	})
	for name, done := range tested {
		if !done {
			t.Errorf("no command in this test has --%s", name)
		}
	}
}

// placesOfSetting returns an environment for each way to set a flag without the command line, by the name of that place.
func placesOfSetting(t *testing.T, f *pflag.Flag, value string) map[string]map[string]string {
	t.Helper()
	places := map[string]map[string]string{}
	for _, variable := range cli.EnvVars(f) {
		if !strings.HasPrefix(variable, "RF_HA_") || f.Name == "nodes" {
			places[variable] = map[string]string{variable: value}
		}
	}
	if f.Name != "config" {
		file := writeFile(t, "leat.yaml", fmt.Sprintf("%s: %q\n", cli.ConfigKey(f.Name), value))
		places["leat.yaml:1"] = map[string]string{"LEAT_CONFIG": file}
	}
	return places
}

func TestMessagesNameTheOriginOfTokens(t *testing.T) {
	t.Parallel()
	for place, env := range map[string]map[string]string{
		"LEAT_TOKENS": {"LEAT_TOKENS": "a@nothing"}, "RF_BEARER_TOKENS": {"RF_BEARER_TOKENS": "a@nothing"},
		`"tokens" in `: {"LEAT_CONFIG": writeFile(t, "leat.toml", `tokens = "a@nothing"`)},
	} {
		if got := leat(t.Context(), "", env, "serve", "--data-dir", t.TempDir()); !strings.Contains(got.err, place) {
			t.Errorf("tokens from %s: %s", place, got.err)
		}
	}
}
