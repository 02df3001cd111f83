package main

import (
	"cmp"
	"fmt"
	"os"
	"regexp"
	"strings"
	"testing"
	"text/tabwriter"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// TestManual holds docs/cli.md to the commands; -update writes it anew.
func TestManual(t *testing.T) {
	t.Parallel()
	root := newRoot(&session{shell: osShell()})
	m := manual{client: flagsOf(t, root, "topic", "list"), node: flagsOf(t, root, "serve"), rows: flagsOf(t, root, "produce")}
	m.WriteString("# Commands\n\nMade from the help of the commands by `go test ./cmd/leat -run TestManual -update`. `leat COMMAND --help` prints the same with examples.\n")
	m.command(root)
	const path = "../../docs/cli.md"
	if *update {
		if err := os.WriteFile(path, []byte(m.String()), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	if string(text) != m.String() {
		t.Error("docs/cli.md is not what the commands say; run the command in its first lines")
	}
}

// manual is the text of docs/cli.md. Flags that many commands share are described once.
type manual struct {
	strings.Builder
	client *pflag.FlagSet // of the commands that call a node
	node   *pflag.FlagSet // of leat serve, which leat doctor has too
	rows   *pflag.FlagSet // of leat produce, some of which other commands have too
}

func flagsOf(t *testing.T, root *cobra.Command, path ...string) *pflag.FlagSet {
	c, _, err := root.Find(path)
	if err != nil {
		t.Fatal(err)
	}
	return c.LocalNonPersistentFlags()
}

// command writes a command and those in it. A command that only has others in it needs no words.
func (m *manual) command(c *cobra.Command) {
	if c.Name() == "help" {
		return
	}
	if !c.HasSubCommands() || !c.HasParent() {
		fmt.Fprintf(m, "\n## %s\n\n%s", strings.TrimSuffix(c.UseLine(), " [flags]"), fenced(cmp.Or(c.Long, c.Short+".")))
	}
	if !c.HasParent() {
		fmt.Fprintf(m, "\nAll commands have these flags, with the default after `=`:\n\n```\n%s```\n\nCommands that call a node also have:\n\n```\n%s```\n"+
			"\nA variable can set these flags and those of `leat serve`: LEAT_DATA_DIR sets `--data-dir`.\n",
			described(c.PersistentFlags(), true), described(m.client, true))
	} else if own := m.own(c); own != "" {
		fmt.Fprintf(m, "\n```\n%s```\n", own)
	}
	for _, inner := range c.Commands() {
		m.command(inner)
	}
}

// own describes the flags of a command that are not described elsewhere.
func (m *manual) own(c *cobra.Command) string {
	own := pflag.NewFlagSet("", pflag.ContinueOnError)
	var others []string
	c.LocalNonPersistentFlags().VisitAll(func(f *pflag.Flag) {
		same := func(flags *pflag.FlagSet) bool {
			other := flags.Lookup(f.Name)
			return other != nil && other.Usage == f.Usage
		}
		switch {
		case same(m.client) || c.Name() == "doctor" && same(m.node):
		case same(m.rows) && c.Name() != "produce":
			others = append(others, "--"+f.Name)
		default:
			own.AddFlag(f)
		}
	})
	list := described(own, c.Name() == "serve")
	if len(others) > 0 {
		list += fmt.Sprintf("  %s: see leat produce\n", strings.Join(others, ", "))
	}
	return list
}

// described lists flags with their defaults, as in --limit=100. With brief, it leaves out the variables whose names follow
// from those of the flags.
func described(flags *pflag.FlagSet, brief bool) string {
	var list strings.Builder
	table := tabwriter.NewWriter(&list, 0, 0, 2, ' ', 0)
	flags.VisitAll(func(f *pflag.Flag) {
		name, value, usage := "--"+f.Name, strings.Trim(f.DefValue, "[]"), f.Usage
		if f.Shorthand != "" {
			name = "-" + f.Shorthand + ", " + name
		}
		switch {
		case value == "false":
		case value == "" || value == "0" || value == "-1":
			name += "=…"
		default:
			name += "=" + value
		}
		if variable := "LEAT_" + strings.ToUpper(configKey(f.Name)); brief {
			usage = strings.Replace(strings.TrimSuffix(usage, " ["+variable+"]"), "["+variable+", ", "[", 1)
		}
		fmt.Fprintf(table, "  %s\t%s\n", name, usage)
	})
	_ = table.Flush() // a strings.Builder does not fail
	return list.String()
}

// fenced marks the indented lines of a text as code.
func fenced(text string) string {
	return regexp.MustCompile(`(?m)(^  .*\n?)+`).ReplaceAllStringFunc(text+"\n", func(lines string) string {
		return "```\n" + strings.ReplaceAll("\n"+lines, "\n  ", "\n")[1:] + "```\n"
	})
}

// TestNamesOfSettings: the names of the flag, the variable and the key of an option follow
// from each other, as docs/configuration.md says.
func TestNamesOfSettings(t *testing.T) {
	t.Parallel()
	visitOptions(newRoot(&session{shell: osShell()}), func(_ *cobra.Command, f *pflag.Flag) {
		if want := "LEAT_" + strings.ToUpper(configKey(f.Name)); f.Annotations[envAnnotation][0] != want {
			t.Errorf("the variable of --%s is %s, not %s", f.Name, f.Annotations[envAnnotation][0], want)
		}
	})
}
