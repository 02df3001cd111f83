// Package schemacmd has the command leat schema, which manages the schema registry.
package schemacmd

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strings"

	"github.com/spf13/cobra"

	"leat/client"
	"leat/cmd/internal/cli"
	"leat/cmd/internal/output"
)

// Command returns the command leat schema.
func Command(s *cli.Session) *cobra.Command {
	commands := []*cobra.Command{newSchemaList(s), newSchemaShow(s), newSchemaRegister(s), newSchemaCheck(s),
		newSchemaDelete(s), newSchemaConfig(s)}
	s.ClientFlags(commands...)
	return cli.Group("schema", "Register, check and delete schemas", commands...)
}

func newSchemaList(s *cli.Session) *cobra.Command {
	var filter client.SchemaFilter
	c := &cobra.Command{
		Use:     "list [PREFIX]",
		Short:   "List the subjects with their newest version, or all versions",
		Example: "  leat schema list\n  leat schema list station --all --deleted",
		RunE: s.WithClient(func(cmd *cobra.Command, c *client.Client, args []string) error {
			if len(args) == 1 {
				filter.Prefix = args[0]
			}
			list, err := c.Schemas().List(cmd.Context(), filter)
			g := &output.Table{Header: []string{"SUBJECT", "VERSION", "ID", "TYPE", "DELETED"}}
			for _, v := range list.Schemas {
				deleted := "no"
				if v.Deleted {
					deleted = "yes"
				}
				g.Add(v.Subject, v.Version, int64(v.ID), cmp.Or(v.Type, "AVRO"), deleted)
			}
			return s.PrintResponse(list.JSON(), err, g.Write)
		}),
	}
	c.Flags().BoolVar(&filter.All, "all", false, "list every version")
	c.Flags().BoolVar(&filter.Deleted, "deleted", false, "list deleted versions too")
	return c
}

func newSchemaShow(s *cli.Session) *cobra.Command {
	var id int
	var deleted bool
	c := &cobra.Command{
		Use:   "show [SUBJECT [VERSION]]",
		Short: "Print the text of a schema, by subject or by id",
		Long: `Print a schema as it was registered. Select it by SUBJECT and VERSION, or by --id. Without VERSION,
you get the subject's newest version. -o json and -o yaml also show the schema's other properties.`,
		Example: "  leat schema show station-value\n  leat schema show station-value 1 -o yaml\n  leat schema show --id 2",
		RunE: s.WithClient(func(cmd *cobra.Command, c *client.Client, args []string) (err error) {
			byID := cmd.Flags().Changed("id")
			if byID == (len(args) > 0) {
				return cli.Usagef("%q takes SUBJECT [VERSION], or --id", cmd.CommandPath())
			}
			var found client.Schema
			if byID {
				found, err = c.Schemas().ByID(cmd.Context(), uint32(id))
			} else {
				found, err = c.Schemas().Version(cmd.Context(), args[0], cmp.Or(secondArg(args), "latest"), deleted)
			}
			return s.PrintResponse(found.JSON(), err, func(w io.Writer) error {
				if !output.IsTerminal(w) {
					w = s.Out // the output is redirected, so do not escape control characters
				}
				return output.Line("%s", strings.TrimSuffix(found.Text, "\n"))(w)
			})
		}),
	}
	c.Flags().IntVar(&id, "id", 0, "the schema with this id")
	c.Flags().BoolVar(&deleted, "deleted", false, "show the version even if it is deleted")
	return c
}

// secondArg returns the second argument, "" if there is none.
func secondArg(args []string) string {
	if len(args) < 2 {
		return ""
	}
	return args[1]
}

func newSchemaRegister(s *cli.Session) *cobra.Command {
	var schema schemaFlags
	c := &cobra.Command{
		Use:   "register SUBJECT -f FILE",
		Short: "Make a schema the newest version of a subject",
		Long: `Register a schema as the newest version of a subject. Use the subject TOPIC-value for the values of
a topic, and TOPIC-key for its keys. If the subject already has this schema, nothing changes. A
schema that is incompatible with the earlier versions is refused.

FILE may also be an Avro container file. The imports of a .proto file are looked for in its folder
and in --proto-path, and are registered with it. For Avro and JSON Schema, name them with --import.`,
		Example: `  leat schema register station-value -f weather.avsc
  leat schema register gauge-value -f weather.proto`,
		RunE: s.WithClient(func(cmd *cobra.Command, c *client.Client, args []string) error {
			sent, err := schema.read(s, cmd)
			if err != nil {
				return err
			}
			done, err := sent.register(cmd.Context(), c.Schemas(), args[0])
			return s.PrintResponse(done.JSON(), err, func(w io.Writer) error {
				s.Warn(done.Warnings...)
				return output.Line("%s has the schema with id %d", args[0], done.ID)(w)
			})
		}),
	}
	schema.add(c)
	return c
}

func newSchemaCheck(s *cli.Session) *cobra.Command {
	var schema schemaFlags
	var version string
	c := &cobra.Command{
		Use:   "check SUBJECT -f FILE",
		Short: "Check whether a schema is compatible with a subject",
		Long: `Check whether a schema is compatible with a subject, without registering it. The subject's
compatibility level decides which versions are compared, unless you name one with --version. If the
schema is incompatible, the command prints the reasons and exits with code 4.`,
		Example: "  leat schema check station-value -f weather.avsc",
		RunE: s.WithClient(func(cmd *cobra.Command, c *client.Client, args []string) error {
			sent, err := schema.read(s, cmd)
			if err != nil {
				return err
			}
			result, err := sent.check(cmd.Context(), c.Schemas(), args[0], version)
			if err == nil && !result.Compatible {
				err = &cli.Error{Exit: cli.ExitConflict, Code: "incompatible_schema", Body: result.JSON(),
					Text: "the schema is not compatible with " + args[0] + "\n  " + strings.Join(result.Messages, "\n  ")}
			}
			return s.PrintResponse(result.JSON(), err, output.Line("the schema is compatible with %s", args[0]))
		}),
	}
	schema.add(c)
	c.Flags().StringVar(&version, "version", "", "compare with this version only: a number or latest")
	return c
}

func newSchemaDelete(s *cli.Session) *cobra.Command {
	var permanent, allowLoss bool
	c := &cobra.Command{
		Use:   "delete SUBJECT [VERSION]",
		Short: "Delete a subject, or one of its versions",
		Long: `Delete a subject, or one of its versions. This only hides the versions, so records that use their
schemas can still be read.

To remove the versions for good, run the command again with --permanent. That is refused while a query
or stored records need them, unless you add --allow-loss.`,
		Example: "  leat schema delete station-value\n  leat schema delete station-value --permanent",
		RunE: s.WithClient(func(cmd *cobra.Command, c *client.Client, args []string) error {
			how := "deleted"
			if permanent {
				how = "deleted for good"
			}
			var body json.RawMessage
			var err error
			if permanent && allowLoss {
				body, err = c.Schemas().DeleteWithLoss(cmd.Context(), args[0], secondArg(args))
			} else {
				body, err = c.Schemas().Delete(cmd.Context(), args[0], secondArg(args), permanent)
			}
			return s.PrintResponse(body, err, output.Line("%s of %s: %s", how, args[0], strings.Trim(string(body), "[]")))
		}),
	}
	c.Flags().BoolVar(&permanent, "permanent", false, "permanently remove versions that are already deleted")
	cli.AllowLossFlag(c.Flags(), &allowLoss)
	return c
}

func newSchemaConfig(s *cli.Session) *cobra.Command {
	var level, mode string
	var reset, force bool
	c := &cobra.Command{
		Use:   "config [SUBJECT]",
		Short: "Show or set compatibility levels and modes",
		Long: `Show the compatibility level and the mode of a subject, or change them with --compatibility and
--mode. Without SUBJECT, the command applies to the global defaults.

The levels are NONE, BACKWARD, FORWARD, FULL, BACKWARD_TRANSITIVE, FORWARD_TRANSITIVE and
FULL_TRANSITIVE. The modes are READWRITE, READONLY, READONLY_OVERRIDE and IMPORT.`,
		Example: `  leat schema config
  leat schema config station-value --compatibility FULL
  leat schema config station-value --reset`,
		RunE: s.WithClient(func(cmd *cobra.Command, c *client.Client, args []string) error {
			if reset && (level != "" || mode != "") {
				return cli.Usagef("--reset excludes --compatibility and --mode")
			}
			ctx := cmd.Context()
			for _, set := range []struct{ route, field, value string }{{"config", "compatibility", level},
				{"mode", "mode", mode}} {
				if err := updateSetting(ctx, c, client.Path(append([]string{set.route}, args...)...), set.field, set.value, reset,
					force); err != nil {
					return err
				}
			}
			return showConfig(ctx, s, c, args)
		}),
	}
	c.Flags().StringVar(&level, "compatibility", "", "set the level")
	c.Flags().StringVar(&mode, "mode", "", "set the mode")
	c.Flags().BoolVar(&reset, "reset", false, "remove the level and the mode")
	c.Flags().BoolVar(&force, "force", false, "set the mode IMPORT even if schemas exist")
	return c
}

// updateSetting sets the registry setting at path by sending {field: value}. It does nothing if value is "". If reset
// is true, it deletes the setting instead.
func updateSetting(ctx context.Context, c *client.Client, path, field, value string, reset, force bool) error {
	if reset {
		_, err := c.Call(ctx, client.Request{Method: http.MethodDelete, Path: path})
		if refused := (*client.Error)(nil); errors.As(err, &refused) && refused.NotFound() {
			return nil // the setting does not exist, so there is nothing to delete
		}
		return err
	}
	if value == "" {
		return nil
	}
	body, err := json.Marshal(map[string]string{field: value})
	if err != nil {
		return fmt.Errorf("encode the request: %w", err)
	}
	q := url.Values{}
	if force {
		q.Set("force", "true")
	}
	_, err = c.Call(ctx, client.Request{Method: http.MethodPut, Path: path, Query: q, Body: body})
	return err
}

// showConfig prints the settings that apply to a subject.
func showConfig(ctx context.Context, s *cli.Session, c *client.Client, args []string) error {
	var shown struct {
		Subject string `json:"subject,omitempty"`
		Level   string `json:"compatibilityLevel"`
		Mode    string `json:"mode"`
	}
	for _, call := range []string{"config", "mode"} {
		body, err := c.Call(ctx, client.Request{Method: http.MethodGet, Path: client.Path(append([]string{call}, args...)...),
			Query: url.Values{"defaultToGlobal": {"true"}}})
		if err == nil {
			err = cli.DecodeResponse(body, &shown)
		}
		if err != nil {
			return err
		}
	}
	if len(args) == 1 {
		shown.Subject = args[0]
	}
	g := &output.Table{Header: []string{"SUBJECT", "COMPATIBILITY", "MODE"}}
	g.Add(cmp.Or(shown.Subject, "(all)"), shown.Level, shown.Mode)
	return s.Print(shown, g.Write)
}
