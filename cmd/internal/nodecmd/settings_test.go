package nodecmd

import (
	"bytes"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"leat/cmd/internal/cli"
	"leat/cmd/server"
)

// configured returns the settings of a node for an environment and a command line, and the text on standard error.
func configured(t *testing.T, env map[string]string, args ...string) (*server.Settings, string, error) {
	t.Helper()
	var told bytes.Buffer
	s := cli.NewSession(t.Context(), cli.Shell{Err: &told, Getenv: func(name string) string { return env[name] }}, nil)
	var c server.Settings
	root := &cobra.Command{Use: "leat", SilenceErrors: true, SilenceUsage: true}
	s.RootFlags(root)
	cmd := &cobra.Command{Use: "node", RunE: func(cmd *cobra.Command, _ []string) error { return s.Configure(cmd) }}
	nodeFlags(cmd.Flags(), &c)
	root.AddCommand(cmd)
	root.SetArgs(append([]string{"node"}, args...))
	err := root.Execute()
	c.File = s.Config
	return &c, told.String(), err
}

// TestSettingsAreNormalized checks that quotes and line breaks around a value are removed and ~ is expanded, whether
// the value comes from a flag, a variable or the file.
func TestSettingsAreNormalized(t *testing.T) {
	t.Parallel()
	home := t.TempDir()
	file := filepath.Join(home, "leat.yaml")
	if err := os.WriteFile(file, []byte("data_dir: ~/data\nhost: '\"127.0.0.2\"'\ntls_cert: \"~/c.pem\\n\"\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	for name, c := range map[string]struct {
		env  map[string]string
		args []string
	}{
		"flags":       {nil, []string{"--data-dir=~/data", "--host", "127.0.0.2\r\n", "--tls-cert='~/c.pem'"}},
		"environment": {map[string]string{"LEAT_DATA_DIR": `"~/data"`, "LEAT_HOST": "127.0.0.2\n", "LEAT_TLS_CERT": "'~/c.pem'\r"}, nil},
		"file":        {nil, []string{"--config", "~/leat.yaml"}},
	} {
		env := map[string]string{"HOME": home, "LEAT_PORT": "\"0\"\n"}
		for k, v := range c.env {
			env[k] = v
		}
		got, told, err := configured(t, env, c.args...)
		if err != nil || told != "" || got.DataDir != filepath.Join(home, "data") || got.Host != "127.0.0.2" || got.TLSCert != filepath.Join(home, "c.pem") || got.Port != 0 {
			t.Errorf("%s: %q %q %q %d, %s, %v", name, got.DataDir, got.Host, got.TLSCert, got.Port, told, err)
		}
	}
	if got, _, err := configured(t, map[string]string{"LEAT_AUTO_CREATE": "no", "LEAT_PROXY_WRITES": "On"}); err != nil || got.AutoCreate || !got.Replication.ProxyWrites {
		t.Errorf("switches: %+v, %v", got, err)
	}
	if _, _, err := configured(t, nil, "--max-body-bytes", "16 bananas"); err == nil || !strings.Contains(err.Error(), `--max-body-bytes`) {
		t.Errorf("a size with an unknown unit: %v", err)
	}
	if _, _, err := configured(t, map[string]string{"LEAT_HOST": "a\nb"}); err == nil || !strings.Contains(err.Error(), "--host has a line end") {
		t.Errorf("a line end inside: %v", err)
	}
	list := "a:127.0.0.1:1:1,\n b:127.0.0.1:2:1"
	if got, _, err := configured(t, map[string]string{"LEAT_NODES": list + "\n"}); err != nil || got.Nodes != "a:127.0.0.1:1:1,b:127.0.0.1:2:1" {
		t.Errorf("a list over two lines: %q, %v", got.Nodes, err)
	}
}

// TestDirectoryCalledTilde: data that lies in a directory that is really called ~ stays in
// use.
func TestDirectoryCalledTilde(t *testing.T) {
	t.Chdir(t.TempDir())
	if err := os.MkdirAll("~/data", 0o700); err != nil {
		t.Fatal(err)
	}
	env := map[string]string{"HOME": "/home/u", "LEAT_DATA_DIR": "~/data"}
	if got, told, err := configured(t, env); err != nil || got.DataDir != "/home/u/data" || told != "" {
		t.Errorf("without data: %q, %s, %v", got.DataDir, told, err)
	}
	if err := os.WriteFile("~/data/identity.json", nil, 0o600); err != nil {
		t.Fatal(err)
	}
	if got, told, err := configured(t, env); err != nil || got.DataDir != "~/data" || !strings.Contains(told, "move it") {
		t.Errorf("with data: %q, %s, %v", got.DataDir, told, err)
	}
}
