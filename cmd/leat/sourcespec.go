package main

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"leat/client"
)

// sourceSpecCommand completes a command that sends the spec of a source, which comes from a file or from arguments.
// outcome returns its output if the server accepts the spec.
func (s *session) sourceSpecCommand(c *cobra.Command,
	send func(sources client.Sources, ctx context.Context, spec []byte) (client.AcceptedSource, error),
	outcome func(name string) string) *cobra.Command {
	var file, connection, publication string
	c.Flags().StringVarP(&file, "file", "f", "", "file with the spec, - for the standard input")
	c.Flags().StringVar(&connection, "connection", "", "name of the database in --postgres of the nodes (default: NAME)")
	c.Flags().StringVar(&publication, "publication", "", "an existing publication to use")
	once(c.Flags(), "file", "connection", "publication")
	c.RunE = s.asking(func(cmd *cobra.Command, c *client.Client, args []string) (err error) {
		var spec []byte
		switch {
		case file != "" && len(args) == 0 && connection == "" && publication == "":
			spec, err = s.readSpec(file)
		case file == "" && len(args) > 1:
			spec, err = json.Marshal(struct {
				Name        string   `json:"name"`
				Postgres    string   `json:"postgres"`
				Publication string   `json:"publication,omitempty"`
				Tables      []string `json:"tables"`
			}{args[0], cmp.Or(connection, args[0]), publication, args[1:]})
		default:
			err = usage("%q takes either a name and tables, or only -f SPEC.json; see %q", cmd.CommandPath(),
				cmd.CommandPath()+" --help")
		}
		if err != nil {
			return err
		}
		done, err := send(c.Sources(), cmd.Context(), spec)
		return s.acceptedSource(done, err, outcome(done.Name))
	})
	return c
}

// acceptedSource prints the answer to a spec.
func (s *session) acceptedSource(done client.AcceptedSource, err error, outcome string) error {
	return s.answer(done.JSON(), err, func(w io.Writer) error {
		for _, p := range done.Warnings {
			fmt.Fprintf(s.err, "warning: %s\n%s", p.Message, indented(p.SQL))
		}
		return line("%s %s", outcome, strings.Join(done.Topics, ", "))(w)
	})
}

func newSourceCreate(s *session) *cobra.Command {
	return s.sourceSpecCommand(&cobra.Command{
		Use:   "create [NAME] [TABLE...] [-f SPEC.json]",
		Short: "Copy tables to topics and follow their changes",
		Long: `Copy tables to topics and follow their changes. The table orders of the source shop gets the topic
shop.orders. The same source may be created again.`,
		Example: "  leat source create shop orders customers\n  leat source create -f shop.json",
	}, client.Sources.Create, func(name string) string { return "source " + name + " writes to" })
}

func newSourceValidate(s *session) *cobra.Command {
	return s.sourceSpecCommand(&cobra.Command{
		Use:     "validate [NAME] [TABLE...] [-f SPEC.json]",
		Short:   "List everything that has to be changed in the database for a source, with the SQL",
		Example: "  leat source validate shop orders customers\n  leat source validate -f shop.json",
	}, client.Sources.Validate, func(string) string { return "the spec is good; its topics are" })
}

func newSourceEdit(s *session) *cobra.Command {
	var file string
	var add, remove []string
	var force bool
	c := &cobra.Command{
		Use:   "edit NAME [-f SPEC.json]",
		Short: "Add tables to a source, or remove tables and their topics",
		Long: `Add tables to a source, or remove tables and their topics. The other tables are not copied again.
Without -f, --add and --remove, the spec opens in the editor that VISUAL or EDITOR names.`,
		Example: "  leat source edit shop --add products --remove customers\n  leat source edit shop -f shop.json",
		RunE: s.asking(func(cmd *cobra.Command, c *client.Client, args []string) error {
			send := func(spec []byte, err error) error {
				if err != nil {
					return err
				}
				done, err := c.Sources().Put(cmd.Context(), args[0], spec, force)
				return s.acceptedSource(done, err, "source "+args[0]+" writes to")
			}
			if file != "" && len(add)+len(remove) > 0 {
				return usage("-f has the whole spec: give it without --add and --remove")
			}
			if file != "" {
				return send(s.readSpec(file))
			}
			source, err := c.Sources().Get(cmd.Context(), args[0])
			if err != nil {
				return err
			}
			if len(add)+len(remove) > 0 {
				return send(withTables(&source, add, remove))
			}
			text, err := readableSpec(source.Spec)
			if err != nil {
				return err
			}
			return s.editSpec(cmd.Context(), args[0], text, send)
		}),
	}
	c.Flags().StringVarP(&file, "file", "f", "", "file with the spec, - for the standard input")
	once(c.Flags(), "file")
	c.Flags().StringArrayVar(&add, "add", nil, "table to add; once for each")
	c.Flags().StringArrayVar(&remove, "remove", nil, "table to remove; once for each")
	c.Flags().BoolVar(&force, "force", false, "delete the topics of removed tables even if queries read them")
	return c
}

// withTables returns the spec of a source with more and fewer tables. A table is named as in the spec or the status.
func withTables(source *client.Source, add, remove []string) ([]byte, error) {
	var spec map[string]any
	if err := json.Unmarshal(source.Spec, &spec); err != nil {
		return nil, fmt.Errorf("read the spec: %w", err)
	}
	tables, _ := spec["tables"].([]any)
	find := func(name string) int {
		written := slices.IndexFunc(tables, func(table any) bool {
			renamed, _ := table.(map[string]any)
			return renamed["table"] == name || table == name
		})
		if written >= 0 {
			return written
		}
		return slices.IndexFunc(source.Tables, func(t client.SourceTable) bool { return t.Name == name || t.Topic == name })
	}
	removed, next := map[int]bool{}, []any{}
	for _, name := range remove {
		if removed[find(name)] = true; removed[-1] {
			return nil, &failure{exit: exitNotFound, code: "unknown_table", text: fmt.Sprintf(
				"source %s has no table %q; %q lists its tables", source.Name, name, "leat source show "+source.Name)}
		}
	}
	for i, table := range tables {
		if !removed[i] {
			next = append(next, table)
		}
	}
	for i, name := range add {
		if at := find(name); (at < 0 || removed[at]) && !slices.Contains(add[:i], name) {
			next = append(next, name)
		}
	}
	spec["tables"] = next
	return json.Marshal(spec)
}
