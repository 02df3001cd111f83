package main

import (
	"cmp"
	"math"
	"strings"

	"github.com/spf13/cobra"

	"leat/cmd/internal/cli"
	"leat/cmd/internal/input"
)

// argumentsOf returns the names of the arguments in the usage line of a command, without its flags. An argument in
// brackets is optional, and one that ends with "..." may be repeated.
func argumentsOf(c *cobra.Command) []string {
	names := strings.Fields(c.Use)[1:]
	for i, name := range names {
		if strings.HasPrefix(strings.TrimLeft(name, "["), "-") {
			return names[:i]
		}
	}
	return names
}

// checkArguments returns an error if the number of arguments is not that of the usage line. For a command group, the
// error suggests similar subcommands.
func checkArguments(c *cobra.Command, args []string) error {
	if c.HasSubCommands() && len(args) > 0 {
		if err := input.RefuseSQL(args...); err != nil {
			return err
		}
		message := ""
		c.SuggestionsMinimumDistance = 2
		if near := c.SuggestionsFor(args[0]); len(near) > 0 {
			message = ", did you mean " + strings.Join(near, " or ") + "?"
		}
		return cli.Usagef("unknown command %q for %q%s", args[0], c.CommandPath(), message)
	}
	least, most := 0, 0
	for _, name := range argumentsOf(c) {
		most++
		if !strings.HasPrefix(name, "[") {
			least++
		}
		if strings.HasSuffix(strings.TrimSuffix(name, "]"), "...") {
			most = math.MaxInt
		}
	}
	if len(args) >= least && len(args) <= most {
		return nil
	}
	if err := input.RefuseSQL(args...); err != nil && c.HasParent() && c.Parent().Name() == "query" {
		return err
	}
	_, form, _ := strings.Cut(c.Use, " ")
	return cli.Usagef("%q takes %s; see %q", c.CommandPath(), cmp.Or(form, "no arguments"), c.CommandPath()+" --help")
}
