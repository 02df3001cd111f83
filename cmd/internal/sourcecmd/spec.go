package sourcecmd

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"strings"

	"github.com/spf13/cobra"

	"leat/client"
	"leat/cmd/internal/cli"
	"leat/cmd/internal/input"
	"leat/cmd/internal/output"
	"leat/internal/howto"
)

// sourceSpecCommand sets up c to pass the spec of a source to send. The spec is read from the file given with -f, or
// built from the arguments and flags. If the server accepts it, the command prints the text that the callback outcome
// returns.
func sourceSpecCommand(s *cli.Session, c *cobra.Command,
	send func(sources client.Sources, ctx context.Context, spec []byte) (client.AcceptedSource, error),
	outcome func(name string) string) *cobra.Command {
	var file, connection, publication, kind string
	var tables sourceFlags
	tables.register(c)
	kindFlag(c, &kind)
	c.Flags().StringVarP(&file, "file", "f", "", "file with the spec, - for the standard input")
	c.Flags().StringVar(&connection, "connection", "", "name in --postgres or --kafka of the nodes (default: NAME)")
	c.Flags().StringVar(&publication, "publication", "", "an existing publication to use")
	cli.SingleValued(c.Flags(), "file", "connection", "publication")
	c.RunE = s.WithClient(func(cmd *cobra.Command, c *client.Client, args []string) (err error) {
		var spec []byte
		switch {
		case file != "" && len(args) == 0 && connection == "" && publication == "" && kind == "" && !tables.given():
			spec, err = input.ReadSpec(s, file)
		case file == "" && (len(args) > 1 || len(args) == 1 && len(tables.schemas) > 0):
			plain := client.SourceSpec{Name: args[0], Postgres: cmp.Or(connection, args[0]), Publication: publication}
			for _, name := range args[1:] {
				plain.Tables = append(plain.Tables, client.SourceTableSpec{Table: name})
			}
			spec, err = tables.newSpec(cmd.Context(), c, plain, kind)
		default:
			err = cli.Usagef("%q takes either a name and tables or --schema, or only -f SPEC.json; see %q",
				cmd.CommandPath(), cmd.CommandPath()+" --help")
		}
		if err != nil {
			return err
		}
		done, err := send(c.Sources(), cmd.Context(), spec)
		return printAccepted(s, done, err, outcome(done.Name))
	})
	return c
}

// printAccepted prints the response to creating, editing or validating a source.
func printAccepted(s *cli.Session, done client.AcceptedSource, err error, outcome string) error {
	return s.PrintResponse(done.JSON(), err, func(w io.Writer) error {
		for _, p := range done.Warnings {
			fmt.Fprintf(s.Err, "warning: %s\n%s", howto.Commands(p.Message), indented(p.SQL))
		}
		for _, p := range done.Notes {
			fmt.Fprintf(s.Err, "note: %s\n", howto.Commands(p.Message))
		}
		return output.Line("%s %s", outcome, cmp.Or(strings.Join(done.Topics, ", "), "none yet"))(w)
	})
}

func newSourceCreate(s *cli.Session) *cobra.Command {
	return sourceSpecCommand(s, &cobra.Command{
		Use:   "create [NAME] [TABLE...] [-f SPEC.json]",
		Short: "Copy tables of Postgres or topics of Kafka, and follow their changes",
		Long: `Copy Postgres tables to topics, and follow their changes. For example, a source named shop copies
the table orders to the topic shop.orders. It is safe to repeat the command.

If the connection is in --kafka, the arguments after NAME are topics of that cluster.`,
		Example: "  leat source create shop orders customers\n  leat source create -f shop.json",
	}, client.Sources.Create, func(name string) string { return "source " + name + " writes to" })
}

func newSourceValidate(s *cli.Session) *cobra.Command {
	return sourceSpecCommand(s, &cobra.Command{
		Use:     "validate [NAME] [TABLE...] [-f SPEC.json]",
		Short:   "Check that a database or Kafka is ready for a source, and print how to fix any problems",
		Example: "  leat source validate shop orders customers\n  leat source validate -f shop.json",
	}, client.Sources.Validate, func(string) string { return "the spec is good; its topics are" })
}

func newSourceEdit(s *cli.Session) *cobra.Command {
	var file string
	var tables sourceFlags
	var force bool
	c := &cobra.Command{
		Use:   "edit NAME [-f SPEC.json]",
		Short: "Add tables to a source, or remove tables and their topics",
		Long: `Add tables to a source, or remove tables together with their topics. The other tables are not copied
again. Flags such as --schema and --exclude add to the lists in the current spec. Without any flags,
the spec opens in your editor (VISUAL or EDITOR).`,
		Example: "  leat source edit shop --add products --remove customers\n  leat source edit shop -f shop.json",
		RunE: s.WithClient(func(cmd *cobra.Command, c *client.Client, args []string) error {
			send := func(spec []byte, err error) error {
				if err != nil {
					return err
				}
				done, err := c.Sources().Put(cmd.Context(), args[0], spec, force)
				return printAccepted(s, done, err, "source "+args[0]+" writes to")
			}
			if file != "" && tables.given() {
				return cli.Usagef("-f has the whole spec: give it without --add and --remove, or other flags for tables")
			}
			if file != "" {
				return send(input.ReadSpec(s, file))
			}
			if tables.given() {
				done, err := c.Sources().Edit(cmd.Context(), args[0], force, tables.editedSpec)
				return printAccepted(s, done, err, "source "+args[0]+" writes to")
			}
			source, err := input.GetCurrent(cmd.Context(), s, c, c.Sources().Get, args[0])
			if err != nil {
				return err
			}
			text, err := input.IndentSpec(source.Spec)
			if err != nil {
				return err
			}
			return input.EditSpec(cmd.Context(), s, args[0], text, send)
		}),
	}
	c.Flags().StringVarP(&file, "file", "f", "", "file with the spec, - for the standard input")
	cli.SingleValued(c.Flags(), "file")
	c.Flags().StringArrayVar(&tables.add, "add", nil, "table or Kafka topic to add; can be repeated")
	c.Flags().StringArrayVar(&tables.remove, "remove", nil, "table or Kafka topic to remove; can be repeated")
	tables.register(c)
	c.Flags().BoolVar(&force, "force", false, "the same as --allow-loss")
	cli.AllowLossFlag(c.Flags(), &force)
	return c
}
