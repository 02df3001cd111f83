package main

import (
	"context"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/spf13/pflag"

	"leat/cmd/internal/cli"
)

// TestManualPages: each command has a page, which shows its help as it was written.
func TestManualPages(t *testing.T) {
	t.Parallel()
	dir := filepath.Join(t.TempDir(), "man1")
	if got := leat(context.Background(), "", nil, "man", dir); got.exit != cli.ExitOK {
		t.Fatal(got.err)
	}
	plain := strings.NewReplacer(`\\`, `\`, `\&`, "", `\-`, "-")
	for _, c := range leafCommands(commandTree()) {
		name := strings.ReplaceAll(c.CommandPath(), " ", "-")
		text, err := os.ReadFile(filepath.Join(dir, name+".1"))
		if err != nil {
			t.Error(err)
			continue
		}
		page := plain.Replace(string(text))
		wanted := []string{"\n" + name + " - " + c.Short + "\n", c.UseLine(), c.Long, strings.TrimRight(c.Example, "\n")}
		c.LocalFlags().VisitAll(func(f *pflag.Flag) {
			_, usage := pflag.UnquoteUsage(f)
			if !f.Hidden {
				wanted = append(wanted, "--"+f.Name, usage)
			}
		})
		for _, want := range wanted {
			if !strings.Contains(page, want) {
				t.Errorf("the page of %q lacks %q", c.CommandPath(), want)
			}
		}
	}
}

// TestVersionFlag: --version prints what the command prints.
func TestVersionFlag(t *testing.T) {
	t.Parallel()
	flag := leat(context.Background(), "", nil, "--version")
	command := leat(context.Background(), "", nil, "version")
	if flag != command || flag.exit != cli.ExitOK || !strings.HasPrefix(flag.out, "leat ") {
		t.Errorf("--version: %+v, version: %+v", flag, command)
	}
}
