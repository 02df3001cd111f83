package main

import (
	"cmp"
	"context"
	"errors"
	"math"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"

	"leat/cmd/internal/output"
	"leat/cmd/server"
	"leat/internal/howto"
	"leat/queries/spec"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// session is one run of the program: its environment, and the flags that all commands have.
type session struct {
	*shell
	format  string
	server  string
	token   string
	ca      string // file, "" = only the CAs of the system
	file    server.ConfigFile
	args    []string // the command line
	origins origins
	// endless is set by commands that run until they are interrupted. For all others, an interrupt is a failure.
	endless bool
	// outdated is set while the answers come from a node that is behind the others.
	outdated atomic.Bool
}

// run runs one command line and returns the exit code.
func run(ctx context.Context, sh *shell, args []string) int {
	s := &session{shell: &shell{in: &interruptible{ctx: ctx, from: sh.in}, out: sh.out, err: output.TextWriter{W: sh.err},
		getenv: settingsOf(sh.getenv)}, args: args}
	root := newRoot(s)
	root.SetArgs(args)
	root.SetIn(sh.in)
	root.SetOut(sh.out)
	root.SetErr(s.err)
	err := root.ExecuteContext(ctx)
	interrupted := errors.Is(err, context.Canceled) && ctx.Err() != nil
	if err == nil || interrupted && s.endless {
		return exitOK
	}
	if code, ok := err.(exitWith); ok {
		return int(code)
	}
	if interrupted {
		err = &failure{exit: exitFailure, code: "interrupted",
			text: strings.ReplaceAll(err.Error(), context.Canceled.Error(), "interrupted")}
	}
	s.format = formatOf(args, s.getenv("LEAT_OUTPUT"), s.format)
	return s.report(err)
}

func newRoot(s *session) *cobra.Command {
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
			if err := s.settleRepeated(c, s.args); err != nil {
				return err
			}
			if err := s.configure(c); err != nil {
				return err
			}
			if lower := strings.ToLower(s.format); checkFormat(lower) == nil || c.Name() == "sql" && streamsRows(lower) {
				s.format = lower
				return nil
			}
			return checkFormat(s.format)
		},
	}
	root.SetFlagErrorFunc(func(c *cobra.Command, err error) error {
		var unknown *pflag.NotExistError
		if serve, _, _ := root.Find([]string{"serve"}); c == root && errors.As(err, &unknown) &&
			serve.Flags().Lookup(unknown.GetSpecifiedName()) != nil {
			return usage("%v; a node is run by %q, which has that flag", err, serve.CommandPath())
		}
		var invalid *pflag.InvalidValueError
		var number *strconv.NumError
		if errors.As(err, &invalid) && errors.As(err, &number) && number.Func != "ParseBool" {
			return usage("--%s has to be a whole number, not %q; see %q", invalid.GetFlag().Name, invalid.GetValue(),
				c.CommandPath()+" --help")
		}
		return usage("%v; see %q", err, c.CommandPath()+" --help")
	})
	flags := root.PersistentFlags()
	flags.StringVarP(&s.format, "output", "o", output.FormatTable, "output format: table, json or yaml")
	flags.String(configFlag, "", "configuration file: YAML, JSON or TOML")
	configurable(flags, "output", "LEAT_OUTPUT")
	configurable(flags, configFlag, "LEAT_CONFIG")
	root.AddCommand(newServe(s), newDemo(s), newTopic(s), newProduce(s), newConsume(s), newGroupCommands(s),
		newQueue(s), newQuery(s), newSQL(s), newExport(s), newDiff(s), newApply(s),
		newSource(s), newSchema(s), newKV(s), newCluster(s), newBackup(s),
		newTransactions(s), newBench(s), newDoctor(s), newCompletion(s), newMan(), newVersion(s))
	addVersionFlag(root)
	s.arguments(root)
	return root
}

// commandGroup returns a command that only has subcommands.
func commandGroup(use, short string, commands ...*cobra.Command) *cobra.Command {
	group := &cobra.Command{Use: use, Short: short, RunE: func(c *cobra.Command, _ []string) error {
		return c.Help()
	}}
	group.AddCommand(commands...)
	return group
}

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
		if err := refuseSQL(args...); err != nil {
			return err
		}
		message := ""
		c.SuggestionsMinimumDistance = 2
		if near := c.SuggestionsFor(args[0]); len(near) > 0 {
			message = ", did you mean " + strings.Join(near, " or ") + "?"
		}
		return usage("unknown command %q for %q%s", args[0], c.CommandPath(), message)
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
	if err := refuseSQL(args...); err != nil && c.HasParent() && c.Parent().Name() == "query" {
		return err
	}
	_, form, _ := strings.Cut(c.Use, " ")
	return usage("%q takes %s; see %q", c.CommandPath(), cmp.Or(form, "no arguments"), c.CommandPath()+" --help")
}

// refuseSQL returns an error if one of some arguments that a command cannot use is an SQL statement.
func refuseSQL(args ...string) error {
	if slices.ContainsFunc(args, spec.IsSQL) {
		return usage("%s", howto.Commands(spec.SQLAdvice))
	}
	return nil
}

// clientFlags adds the flags for the connection to a server.
func (s *session) clientFlags(commands ...*cobra.Command) {
	for _, c := range commands {
		c.Flags().StringVar(&s.server, "server", "http://127.0.0.1:1109",
			"address of the server, or several separated by commas, which are tried in turn")
		configurable(c.Flags(), "server", "LEAT_SERVER")
		commaList(c.Flags(), "server")
		s.tokenFlag(c)
	}
}

func (s *session) tokenFlag(c *cobra.Command) {
	c.Flags().StringVar(&s.token, "token", "", "bearer token")
	c.Flags().StringVar(&s.ca, "ca", "", "PEM file with a CA to trust besides those of the system")
	configurable(c.Flags(), "token", "LEAT_TOKEN")
	configurable(c.Flags(), "ca", "LEAT_CA")
}
