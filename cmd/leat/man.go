package main

import (
	"cmp"
	"os"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/cobra/doc"
	"github.com/spf13/pflag"
)

func newMan() *cobra.Command {
	return &cobra.Command{
		Use:   "man DIRECTORY",
		Short: "Write the manual pages of all commands",
		Long: `Write a manual page for each command to DIRECTORY. man(1) finds them if it is in the manual path:

  leat man ~/.local/share/man/man1
  man leat-topic-create`,
		Example: "  leat man man1",
		ValidArgsFunction: func(*cobra.Command, []string, string) ([]string, cobra.ShellCompDirective) {
			return nil, cobra.ShellCompDirectiveFilterDirs
		},
		RunE: func(c *cobra.Command, args []string) error {
			if err := os.MkdirAll(args[0], 0o755); err != nil {
				return err
			}
			b := readBuild()
			date, _ := time.Parse(time.RFC3339, b.Time) // use the git commit's time, for reproducible packages
			date = cmp.Or(date, time.Unix(0, 0).UTC())
			quoteHelp(c.Root())
			return doc.GenManTree(c.Root(), &doc.GenManHeader{Date: &date, Source: "leat " + b.Version}, args[0])
		},
	}
}

// quoteHelp escapes the help of a command and its subcommands, because cobra/doc reads it as Markdown. Descriptions
// keep their line breaks, because they contain commands and lists.
func quoteHelp(c *cobra.Command) {
	escape := strings.NewReplacer(`\`, `\\`, "*", `\*`, "_", `\_`, "<", `\<`, "[", `\[`).Replace
	c.DisableAutoGenTag = true
	c.Long = "```\n" + cmp.Or(c.Long, c.Short) + "\n```"
	c.LocalFlags().VisitAll(func(f *pflag.Flag) {
		_, usage := pflag.UnquoteUsage(f)
		f.Usage = escape(usage)
	})
	for _, inner := range c.Commands() {
		quoteHelp(inner)
	}
}
