package main

import (
	"context"
	"errors"
	"strconv"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"leat/cmd/internal/cli"
	"leat/cmd/internal/clustercmd"
	"leat/cmd/internal/definitioncmd"
	"leat/cmd/internal/democmd"
	"leat/cmd/internal/kvcmd"
	"leat/cmd/internal/nodecmd"
	"leat/cmd/internal/querycmd"
	"leat/cmd/internal/schemacmd"
	"leat/cmd/internal/sourcecmd"
	"leat/cmd/internal/sqlcmd"
	"leat/cmd/internal/topiccmd"
)

// run runs one command line and returns the exit code.
func run(ctx context.Context, sh cli.Shell, args []string) int {
	s := cli.NewSession(ctx, sh, args)
	root := newRoot(s)
	root.SetArgs(args)
	root.SetIn(sh.In)
	root.SetOut(sh.Out)
	root.SetErr(s.Err)
	return s.Finish(root.ExecuteContext(ctx))
}

func newRoot(s *cli.Session) *cobra.Command {
	root := &cobra.Command{
		Use:   "leat",
		Short: "A stream engine with its own durable log",
		Long: `Leat keeps records in a durable, partitioned log and runs continuous queries
over them. "leat demo" shows it at work on real data; "leat serve" starts a node;
the other commands talk to a node over HTTP.

Ctrl-C or SIGTERM makes a command stop reading and finish its work: it sends the records that it has
read, or commits those that it has printed. The exit code is then 1, except for commands that
normally run until they are interrupted. A second interrupt ends the command at once.

An interrupted --to leaves a valid file with the rows so far, and never replaces an existing file.

Exit codes: 0 ok, 1 failure, 2 usage, 3 not found, 4 conflict, 5 unavailable.`,
		SilenceErrors: true,
		SilenceUsage:  true,
		RunE: func(c *cobra.Command, _ []string) error {
			return c.Help()
		},
		PersistentPreRunE: func(c *cobra.Command, _ []string) error {
			if err := s.ResolveRepeatedFlags(c); err != nil {
				return err
			}
			if err := s.Configure(c); err != nil {
				return err
			}
			lower := strings.ToLower(s.Format)
			if cli.CheckFormat(lower) == nil || c.Name() == "sql" && sqlcmd.StreamsRows(lower) {
				s.Format = lower
				return nil
			}
			return cli.CheckFormat(s.Format)
		},
	}
	root.SetFlagErrorFunc(func(c *cobra.Command, err error) error {
		var unknown *pflag.NotExistError
		if serve, _, _ := root.Find([]string{"serve"}); c == root && errors.As(err, &unknown) &&
			serve.Flags().Lookup(unknown.GetSpecifiedName()) != nil {
			return cli.Usagef("%v; a node is run by %q, which has that flag", err, serve.CommandPath())
		}
		var invalid *pflag.InvalidValueError
		var number *strconv.NumError
		if errors.As(err, &invalid) && errors.As(err, &number) && number.Func != "ParseBool" {
			return cli.Usagef("--%s has to be a whole number, not %q; see %q", invalid.GetFlag().Name, invalid.GetValue(),
				c.CommandPath()+" --help")
		}
		return cli.Usagef("%v; see %q", err, c.CommandPath()+" --help")
	})
	s.RootFlags(root)
	root.AddCommand(nodecmd.Commands(s, func() string { return readBuild().name() })...)
	root.AddCommand(topiccmd.Commands(s)...)
	root.AddCommand(definitioncmd.Commands(s)...)
	root.AddCommand(clustercmd.Commands(s)...)
	root.AddCommand(democmd.Command(s), querycmd.Command(s), sqlcmd.Command(s), sourcecmd.Command(s),
		schemacmd.Command(s), kvcmd.Command(s), newCompletion(s), newMan(), newVersion(s))
	addVersionFlag(root)
	setArgumentRules(s, root)
	return root
}
