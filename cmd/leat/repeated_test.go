package main

import (
	"bytes"
	"io"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"leat/cmd/internal/cli"
)

// eachFlag calls visit for every flag of every command that has no subcommands. path has the words that name the
// command.
func eachFlag(visit func(path []string, f *pflag.Flag)) {
	var walk func(c *cobra.Command)
	walk = func(c *cobra.Command) {
		for _, inner := range c.Commands() {
			walk(inner)
		}
		if !c.HasSubCommands() {
			each := func(f *pflag.Flag) { visit(strings.Fields(c.CommandPath())[1:], f) }
			c.LocalFlags().VisitAll(each)
			c.InheritedFlags().VisitAll(each)
		}
	}
	walk(commandTree())
}

// TestRepeatedFlags checks that a flag with two different values either keeps both or causes a message that names it.
// Repeating the same value causes no message.
func TestRepeatedFlags(t *testing.T) {
	t.Parallel()
	var warnings bytes.Buffer
	root := commandTree()
	eachFlag(func(path []string, f *pflag.Flag) {
		values := map[string][]string{
			"bool": {"false", "true"}, "duration": {"1s", "2s"}, "durationSlice": {"1s", "2s"},
		}[f.Value.Type()]
		if values == nil {
			values = []string{"17", "29"}
		}
		c, _, _ := root.Find(path)
		settle := func(values ...string) error {
			warnings.Reset()
			args := slices.Clone(path)
			for _, value := range values {
				args = append(args, "--"+f.Name+"="+value)
			}
			if err := c.ParseFlags(args); err != nil {
				t.Fatal(err)
			}
			return newSession(nil, &warnings, args...).ResolveRepeatedFlags(c)
		}
		if err := settle(values[0], values[0]); err != nil || warnings.Len() > 0 {
			t.Errorf("%s --%s with the same value: %v, %s", path, f.Name, err, &warnings)
		}
		err := settle(values...)
		value, warning := c.Flags().Lookup(f.Name).Value.String(), warnings.String()
		kept := strings.Contains(value, values[0]) && strings.Contains(value, values[1])
		work := f.Name == "file" || strings.HasPrefix(f.Usage, "file to ")
		switch {
		case err != nil && strings.Contains(err.Error(), "--"+f.Name), kept && warning == "":
		case work || value != values[1] || !strings.Contains(warning, "--"+f.Name) ||
			strings.Contains(warning, values[1]) == (f.Name == "token"):
			t.Errorf("%s --%s: %s, %v, %s", path, f.Name, value, err, warning)
		}
	})
}

// TestLists checks that lists may have spaces, line breaks and trailing commas, and that "" and "*" are never combined
// with another value.
func TestLists(t *testing.T) {
	t.Parallel()
	file := writeFile(t, "leat.yaml", "server: [a:1, b:2]\n")
	for _, c := range []struct {
		line []string
		want string
	}{
		{[]string{"serve", "--webhook-allow", "a", "--webhook-allow", "b,c"}, "a,b,c"},
		{[]string{"serve", "--webhook-allow", "a", "--webhook-allow", ""}, ""},
		{[]string{"serve", "--cors-origin", "*", "--cors-origin", "https://a"}, "https://a"},
		{[]string{"serve", "--postgres", "a=postgres://h/d,\n b=postgres://h/e,\n"}, "a=postgres://h/d,b=postgres://h/e"},
		{[]string{"serve", "--nodes", "a:h:1:1\nb:h:2:1,"}, "a:h:1:1,b:h:2:1"},
		{[]string{"doctor", "--server", "a:1, b:2 ,c:3 d:4,"}, "http://a:1 http://b:2 http://c:3 http://d:4"},
		{[]string{"doctor", "--server=", "--config", file, "--server", "c:3"}, "http://c:3"},
	} {
		s := newSession(nil, io.Discard, c.line...)
		command, _, _ := newRoot(s).Find(c.line)
		if command.ParseFlags(c.line) != nil || s.ResolveRepeatedFlags(command) != nil || s.Configure(command) != nil {
			t.Fatalf("%q is refused", c.line)
		}
		got := command.Flags().Lookup(strings.Trim(c.line[1], "-=")).Value.String()
		if c.line[0] == "doctor" {
			nodes, err := cli.NewClient(got, "", nil, nil)
			if err != nil {
				t.Fatal(err)
			}
			got = strings.Join(nodes.Servers(), " ")
			nodes.Close()
		}
		if got != c.want {
			t.Errorf("%q: %q", c.line, got)
		}
	}
}
