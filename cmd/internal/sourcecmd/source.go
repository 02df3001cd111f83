// Package sourcecmd has the command leat source, which manages the sources that follow Postgres and Kafka.
package sourcecmd

import (
	"fmt"
	"io"
	"strings"

	"github.com/spf13/cobra"

	"leat/client"
	"leat/cmd/internal/cli"
	"leat/cmd/internal/output"
	"leat/internal/howto"
	"leat/internal/usertext"
)

// Command returns the command leat source.
func Command(s *cli.Session) *cobra.Command {
	commands := []*cobra.Command{
		newSourceConnections(s), newSourceTables(s), newSourceValidate(s), newSourceCreate(s), newSourceList(s),
		newSourceShow(s), newSourceEdit(s), newSourcePause(s), newSourceResume(s), newSourceCopy(s), newSourceDelete(s),
	}
	s.ClientFlags(commands...)
	return cli.Group("source", "Follow tables of Postgres and topics of Kafka", commands...)
}

func newSourceConnections(s *cli.Session) *cobra.Command {
	return &cobra.Command{
		Use:     "connections",
		Short:   "List the connections that the node has in --postgres and --kafka",
		Example: "  leat source connections",
		RunE: s.WithClient(func(cmd *cobra.Command, c *client.Client, _ []string) error {
			list, err := c.Sources().Connections(cmd.Context())
			g := &output.Table{Header: []string{"CONNECTION", "KIND"}}
			for _, connection := range list.Connections {
				g.Add(connection.Name, connection.Kind)
			}
			return s.PrintResponse(list.JSON(), err, g.Write)
		}),
	}
}

func newSourceTables(s *cli.Session) *cobra.Command {
	var kind string
	c := &cobra.Command{
		Use:     "tables CONNECTION",
		Short:   "List the tables or topics of a connection, and say which cannot be followed",
		Example: "  leat source tables shop",
		RunE: s.WithClient(func(cmd *cobra.Command, c *client.Client, args []string) error {
			kind, err := connectionKind(cmd.Context(), c, args[0], kind)
			if err != nil {
				return err
			}
			browse := c.Sources().Tables
			g := &output.Table{Header: []string{"TABLE", "ESTIMATED ROWS", "PROBLEM"}}
			if kind == kafkaKind {
				browse = c.Sources().KafkaTopics
				g.Header = []string{"TOPIC", "ESTIMATED RECORDS", "PROBLEM"}
			}
			list, err := browse(cmd.Context(), args[0])
			for _, t := range list.Tables {
				g.Add(t.Name, t.Rows, t.Problem)
			}
			return s.PrintResponse(list.JSON(), err, g.Write)
		}),
	}
	kindFlag(c, &kind)
	return c
}

func newSourceList(s *cli.Session) *cobra.Command {
	return &cobra.Command{
		Use:   "list",
		Short: "List the sources with their lag",
		Long: `List the sources with their lag, and how much WAL Postgres retains for each. Errors and warnings are
printed to standard error.`,
		Example: "  leat source list\n  leat source list -o yaml",
		RunE: s.WithClient(func(cmd *cobra.Command, c *client.Client, _ []string) error {
			list, err := c.Sources().List(cmd.Context())
			return s.PrintResponse(list.JSON(), err, func(w io.Writer) error { return printSources(w, s.Err, list.Sources) })
		}),
	}
}

// printSources writes the table of sources to w, and their errors and warnings to warnings.
func printSources(w, warnings io.Writer, list []client.Source) error {
	g := &output.Table{Header: []string{"SOURCE", "STATE", "CONNECTION", "TABLES", "LAG", "RETAINED"}}
	for _, source := range list {
		lag, retained := "-", "-"
		if d := source.Database; d != nil && !d.Stale {
			lag, retained = usertext.Thousands(d.LagMs)+" ms", usertext.Size(d.RetainedBytes)
		}
		if offsets, known := source.LagOffsets(); known && source.State != "retrying" {
			lag = usertext.Thousands(offsets) + " offsets"
		}
		g.Add(source.Name, source.State, source.Connection, len(source.Tables), lag, retained)
	}
	err := g.Write(w)
	for _, source := range list {
		for _, warning := range append([]string{source.Error, source.Waiting}, source.Warnings...) {
			if warning != "" {
				fmt.Fprintf(warnings, "warning: %s: %s\n", source.Name, howto.Commands(warning))
			}
		}
	}
	return err
}

func newSourceShow(s *cli.Session) *cobra.Command {
	return &cobra.Command{
		Use:     "show NAME",
		Short:   "Show the status of a source and its tables",
		Example: "  leat source show shop",
		RunE: s.WithClient(func(cmd *cobra.Command, c *client.Client, args []string) error {
			source, err := c.Sources().Get(cmd.Context(), args[0])
			return s.PrintResponse(source.JSON(), err, func(w io.Writer) error { return printSource(w, &source) })
		}),
	}
}

func printSource(w io.Writer, source *client.Source) error {
	fmt.Fprintf(w, "%s is %s\n", source.Name, source.State)
	if source.Error != "" {
		fmt.Fprintf(w, "  because of: %s\n", howto.Commands(source.Error))
	}
	if source.Waiting != "" {
		fmt.Fprintf(w, "waiting: %s\n", howto.Commands(source.Waiting))
	}
	for _, warning := range source.Warnings {
		fmt.Fprintf(w, "warning: %s\n", howto.Commands(warning))
	}
	fmt.Fprintf(w, "%sconnection: %s\n", dropSQL(source.DropSQL), source.Connection)
	if d := source.Database; d != nil && d.Slot != "" {
		if d.Stale {
			fmt.Fprintf(w, "last measured at %s:\n", output.Time(d.MeasuredMs))
		}
		fmt.Fprintf(w, "lag: %s ms, %s\nslot: %s, which retains %s of WAL", usertext.Thousands(d.LagMs),
			usertext.Size(d.LagBytes), d.Slot, usertext.Size(d.RetainedBytes))
		if d.LeftBytes != nil {
			fmt.Fprintf(w, " and is lost after %s more", usertext.Size(max(0, *d.LeftBytes)))
		}
		fmt.Fprintln(w)
	}
	if len(source.Tables) == 0 {
		return nil
	}
	draw := printTables
	if source.Kind == kafkaKind {
		draw = printKafkaTopics
	}
	err := draw(w, source)
	for _, t := range source.Tables {
		// In these states, the table's Reason has already been printed.
		shown := t.State == "stopped" || source.Kind == kafkaKind && t.State == "waiting"
		if err == nil && t.Reason != "" && !shown {
			_, err = fmt.Fprintf(w, "%s: %s\n", t.Name, howto.Commands(t.Reason))
		}
	}
	return err
}

func printTables(w io.Writer, source *client.Source) error {
	fmt.Fprintln(w)
	g := &output.Table{Header: []string{"TABLE", "TOPIC", "STATE", "COPIED", "RECORDS"}}
	for _, t := range source.Tables {
		state := t.State
		if state == "copying" && t.Estimated > 0 {
			state += fmt.Sprintf(" (%d%%)", min(99, 100*t.Copied/t.Estimated))
		}
		g.Add(t.Name, t.Topic, state, t.Copied, t.Records)
	}
	return g.Write(w)
}

// dropSQL formats the SQL with which a user can drop a source's replication slot by hand, as an indented block headed
// "drop_sql:". It returns "" if sql is empty.
func dropSQL(sql string) string {
	if sql == "" {
		return ""
	}
	return "drop_sql:\n" + indented(sql)
}

// indented returns the lines of SQL, each indented and with a line end.
func indented(sql string) string {
	if sql == "" {
		return ""
	}
	return "    " + strings.ReplaceAll(strings.TrimSpace(sql), "\n", "\n    ") + "\n"
}

// printChanged prints the response to a change of a source.
func printChanged(s *cli.Session, done client.ChangedSource, err error, format string, args ...any) error {
	return s.PrintResponse(done.JSON(), err, func(w io.Writer) error {
		s.Warn(done.Warnings...)
		return output.Line(format, args...)(w)
	})
}

func newSourcePause(s *cli.Session) *cobra.Command {
	return &cobra.Command{
		Use:     "pause NAME",
		Short:   "Stop a source until it is resumed; Postgres retains WAL in the meantime",
		Example: "  leat source pause shop",
		RunE: s.WithClient(func(cmd *cobra.Command, c *client.Client, args []string) error {
			done, err := c.Sources().Pause(cmd.Context(), args[0])
			return printChanged(s, done, err, "source %s is paused", args[0])
		}),
	}
}

func newSourceResume(s *cli.Session) *cobra.Command {
	var allowLoss bool
	c := &cobra.Command{
		Use:     "resume NAME",
		Short:   "Continue a paused source where it stopped",
		Example: "  leat source resume shop",
		RunE: s.WithClient(func(cmd *cobra.Command, c *client.Client, args []string) error {
			resume := c.Sources().Resume
			if allowLoss {
				resume = c.Sources().ResumeWithLoss
			}
			done, err := resume(cmd.Context(), args[0])
			return printChanged(s, done, err, "source %s is resumed", args[0])
		}),
	}
	c.Flags().BoolVar(&allowLoss, "allow-loss", false, "continue stopped topics of Kafka at the next available record")
	return c
}

func newSourceCopy(s *cli.Session) *cobra.Command {
	return &cobra.Command{
		Use:     "copy NAME [TABLE...]",
		Short:   "Copy some tables of a source again, or all of them",
		Example: "  leat source copy shop\n  leat source copy shop orders",
		RunE: s.WithClient(func(cmd *cobra.Command, c *client.Client, args []string) error {
			done, err := c.Sources().Copy(cmd.Context(), args[0], args[1:]...)
			return printChanged(s, done, err, "source %s copies again to %s", args[0], strings.Join(done.Topics, ", "))
		}),
	}
}

func newSourceDelete(s *cli.Session) *cobra.Command {
	var options client.DeleteSourceOptions
	c := &cobra.Command{
		Use:   "delete NAME",
		Short: "Delete a source and its topics, and drop its slot",
		Long: `Delete a source and its topics, and drop its replication slot in Postgres. If the database is
unreachable, the node keeps trying in the background. --keep-slot stops that, and prints the SQL to
drop the slot yourself. Nothing is deleted in Kafka.`,
		Example: "  leat source delete shop",
		RunE: s.WithClient(func(cmd *cobra.Command, c *client.Client, args []string) error {
			done, err := c.Sources().Delete(cmd.Context(), args[0], options)
			err = s.PrintResponse(done.JSON(), err, func(w io.Writer) error {
				s.Warn(done.Warnings...)
				if _, err := io.WriteString(w, dropSQL(done.DropSQL)); err != nil || !done.Deleted {
					return err
				}
				return output.Line("source %s is deleted", args[0])(w)
			})
			if err == nil && !done.Deleted {
				return &cli.Error{Exit: cli.ExitUnavailable, Code: "source_deleting",
					Text: fmt.Sprintf("source %s is still being deleted", args[0])}
			}
			return err
		}),
	}
	c.Flags().BoolVar(&options.Force, "force", false, "the same as --allow-loss")
	cli.AllowLossFlag(c.Flags(), &options.Force)
	c.Flags().BoolVar(&options.KeepSlot, "keep-slot", false, "leave the slot in the database, where it retains WAL")
	return c
}
