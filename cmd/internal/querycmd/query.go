// Package querycmd has the command leat query, which manages continuous queries, prints their results, and runs
// queries once, on a node or over files.
package querycmd

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"leat/client"
	"leat/cmd/internal/cli"
	"leat/cmd/internal/input"
	"leat/cmd/internal/output"
	"leat/internal/howto"
	"leat/internal/usertext"
)

// Command returns the command leat query.
func Command(s *cli.Session) *cobra.Command {
	commands := []*cobra.Command{
		newQueryCreate(s), newQueryList(s), newQueryShow(s), newQueryResults(s), newQueryView(s), newQueryPlan(s),
		newQueryTop(s), newQueryValidate(s), newQueryLate(s), newQueryDead(s),
	}
	commands = append(append(commands, newQueryActions(s)...), newQueryEdit(s), newQueryRun(s))
	s.ClientFlags(commands...)
	commands = append(commands, newQueryTest(s)) // "leat query test" needs no server, so it gets no client flags
	return cli.Group("query", "Start, watch and delete queries, and run them once", commands...)
}

// specCommand sets up c to read a query spec from the file given with -f and pass it to send. If the server accepts the
// spec, the command prints the line that the callback outcome returns.
func specCommand(s *cli.Session, c *cobra.Command,
	send func(queries client.Queries, ctx context.Context, spec []byte) (client.Accepted, error),
	outcome func(ctx context.Context, c *client.Client, name string) string) *cobra.Command {
	var file string
	c.Flags().StringVarP(&file, "file", "f", "", "file with the query spec, - for the standard input")
	cli.SingleValued(c.Flags(), "file")
	c.RunE = s.WithClient(func(cmd *cobra.Command, c *client.Client, _ []string) error {
		spec, err := input.ReadSpec(s, file)
		if err != nil {
			return err
		}
		accepted, err := send(c.Queries(), cmd.Context(), spec)
		return s.PrintResponse(accepted.JSON(), err, func(w io.Writer) error {
			s.Warn(accepted.Warnings...)
			return output.Line("%s", outcome(cmd.Context(), c, accepted.Name))(w)
		})
	})
	return c
}

func newQueryCreate(s *cli.Session) *cobra.Command {
	var node string
	var allowLoss bool
	create := func(q client.Queries, ctx context.Context, spec []byte) (client.Accepted, error) {
		if allowLoss {
			q = q.AllowingLoss()
		}
		return q.On(node).Create(ctx, spec)
	}
	c := specCommand(s, &cobra.Command{
		Use:     "create -f SPEC.json",
		Short:   "Start a query, unless it already exists with the same spec",
		Example: "  leat query create -f delays_by_day.json",
	}, create, createdOutcome)
	nodeFlag(c, &node, "the node with the least load")
	cli.AllowLossFlag(c.Flags(), &allowLoss)
	return c
}

// nodeFlag adds --node to c. defaultText describes the flag's default in the help.
func nodeFlag(c *cobra.Command, node *string, defaultText string) {
	c.Flags().StringVar(node, "node", "", "node that runs the query (default: "+defaultText+")")
	cli.SingleValued(c.Flags(), "node")
}

// createdOutcome returns the line that "leat query create" prints. The line reports the query's current state, because
// a query that already existed may be paused or failed.
func createdOutcome(ctx context.Context, c *client.Client, name string) string {
	switch stateOf(ctx, c, name) {
	case "paused":
		return fmt.Sprintf(`query %s is paused; "leat query resume %[1]s" continues it`, name)
	case "failed":
		return fmt.Sprintf(`query %s has failed; "leat query show %[1]s" says why`, name)
	}
	return "query " + name + " is running"
}

// stateOf returns the state of a query, or "" if its status cannot be read.
func stateOf(ctx context.Context, c *client.Client, name string) string {
	status, _ := c.Queries().Get(ctx, name) // safe to ignore: the command has already succeeded
	return status.State
}

func newQueryValidate(s *cli.Session) *cobra.Command {
	return specCommand(s, &cobra.Command{
		Use:     "validate -f SPEC.json",
		Short:   "Check a query spec and list all problems",
		Example: "  leat query validate -f delays_by_day.json",
	}, client.Queries.Validate, func(context.Context, *client.Client, string) string { return "the spec is good" })
}

func newQueryList(s *cli.Session) *cobra.Command {
	return &cobra.Command{
		Use:     "list",
		Short:   "List the queries with their counters",
		Long:    `List the queries with their counters. The column NOTE marks those that need attention.`,
		Example: "  leat query list\n  leat query list -o yaml",
		RunE: s.WithClient(func(cmd *cobra.Command, c *client.Client, _ []string) error {
			list, err := c.Queries().List(cmd.Context())
			return s.PrintResponse(list.JSON(), err, func(w io.Writer) error { return printQueries(w, s.Err, list.Queries) })
		}),
	}
}

// printQueries writes the table of queries to w. Queries with problems get a summary in the column NOTE, and their full
// errors and warnings go to the second writer.
func printQueries(w, warnings io.Writer, list []client.Query) error {
	g := &output.Table{Header: []string{"QUERY", "STATE", "LAG", "IN", "USED", "FILTERED", "LATE", "DEAD", "OUT"}}
	noted := slices.ContainsFunc(list, func(q client.Query) bool { return statusNote(&q) != "" })
	if noted {
		g.Header = append(g.Header, "NOTE")
	}
	var reasons []string
	for i := range list {
		q := &list[i]
		row := []any{q.Name, q.State, q.Lag(), q.Rows.In, q.Rows.Used, q.Rows.Filtered, q.Rows.Late,
			q.Rows.Dead + q.Rows.FailedPanes, q.Rows.Out}
		if noted {
			row = append(row, statusNote(q))
		}
		g.Add(row...)
		if statusNote(q) == "" {
			continue
		}
		for v := q; v != nil; v = v.Rebuild {
			if v.State == "failed" || v.State == "paused" && v.Error != nil {
				reasons = append(reasons, fmt.Sprintf("%s: %v", q.Name, v.Error))
			}
			for _, warning := range v.Warnings {
				reasons = append(reasons, q.Name+": "+warning)
			}
		}
	}
	err := g.Write(w)
	for _, reason := range reasons {
		fmt.Fprintf(warnings, "warning: %s\n", howto.Commands(reason))
	}
	return err
}

// statusNote returns the column NOTE of "leat query list": a few words on why a query writes no rows or not all of
// them. It is "" for a healthy query.
func statusNote(q *client.Query) string {
	var notes []string
	if q.State == "failed" {
		notes = append(notes, "has failed")
	}
	if q.State == "paused" && q.Error != nil {
		notes = append(notes, "paused after crashes")
	}
	if c := q.CatchingUp; c != nil && q.State == "running" {
		notes = append(notes, fmt.Sprintf("catching up (%d%%)", 100*(c.Records-c.Left)/max(1, c.Records)))
	}
	if q.Stale != nil {
		notes = append(notes, fmt.Sprintf("stale (%v old)", q.Stale.Age()))
	}
	for _, w := range q.Waiting {
		if q.Restoring && w.Reason == "start" {
			notes = append(notes, "restoring its state")
		} else {
			notes = append(notes, "waiting ("+w.Reason+")")
		}
	}
	if slices.ContainsFunc(q.Sinks, func(s client.Sink) bool { return s.Skipped > 0 }) {
		notes = append(notes, "sink skipped rows")
	}
	if q.Rebuild != nil && statusNote(q.Rebuild) != "" {
		notes = append(notes, "rebuild "+statusNote(q.Rebuild))
	}
	return strings.Join(slices.Compact(notes), ", ")
}

func newQueryShow(s *cli.Session) *cobra.Command {
	return &cobra.Command{
		Use:     "show NAME",
		Short:   "Show the status of a query",
		Example: "  leat query show delays_by_day",
		RunE: s.WithClient(func(cmd *cobra.Command, c *client.Client, args []string) error {
			q, err := c.Queries().Get(cmd.Context(), args[0])
			return s.PrintResponse(q.JSON(), err, func(w io.Writer) error { return printQuery(w, &q) })
		}),
	}
}

// stateText returns the size of a query's state as text. If part of the state is on disk, it adds the sizes in memory
// and on disk.
func stateText(q *client.Query) string {
	text := usertext.Thousands(q.StateBytes) + " bytes"
	if q.StateDiskBytes > 0 {
		text += fmt.Sprintf("; %s in memory, %s on disk, %s reads from disk", usertext.Size(q.StateMemoryBytes),
			usertext.Size(q.StateDiskBytes), usertext.Thousands(q.StateMisses))
	}
	return text
}

// printRebuild prints the progress of q.Rebuild, which must not be nil.
func printRebuild(w io.Writer, q *client.Query) {
	next := q.Rebuild
	fmt.Fprintf(w, "a new spec is %s: %s rows read, %s records left\n", next.State, usertext.Thousands(next.Rows.In),
		usertext.Thousands(next.Lag()))
	if next.Node != q.Node && next.Node != "" {
		fmt.Fprintf(w, "  on node %s\n", next.Node)
	}
	if next.Error != nil {
		fmt.Fprintf(w, "  because of: %s\n", howto.Commands(fmt.Sprint(next.Error)))
	}
	for _, wait := range next.Waiting {
		fmt.Fprintf(w, "  waiting: %s; %s\n", howto.Commands(wait.Message), howto.Commands(wait.Advice))
	}
}

func printQuery(w io.Writer, q *client.Query) error {
	fmt.Fprintf(w, "%s is %s\n", q.Name, q.State)
	if q.Error != nil {
		fmt.Fprintf(w, "  because of: %s\n", howto.Commands(fmt.Sprint(q.Error)))
	}
	if q.Stale != nil {
		fmt.Fprintln(w, howto.Commands(q.Stale.String()))
	}
	if c := q.CatchingUp; c != nil && c.Left > 0 {
		fmt.Fprintf(w, "catching up: %s of %s records read; it writes no rows until it has read all\n",
			usertext.Thousands(c.Records-c.Left), usertext.Thousands(c.Records))
	} else if c != nil && len(q.Waiting) == 0 {
		fmt.Fprintf(w, "catching up: all %s records read; it is writing the rows\n", usertext.Thousands(c.Records))
	}
	if q.Rebuild != nil {
		printRebuild(w, q)
	}
	for _, warning := range q.Warnings {
		fmt.Fprintf(w, "warning: %s\n", howto.Commands(warning))
	}
	fmt.Fprintf(w, "rows: %s\nstate: %s\n", formatRowCounts(q.Rows), stateText(q))
	for _, j := range q.Joins {
		fmt.Fprintln(w, unmatchedText(j))
	}
	if now := q.Now; now != nil && now.DueMs != nil {
		fmt.Fprintf(w, "now(): %s; the next row enters or leaves at %s\n", output.Time(now.TimeMs), output.Time(*now.DueMs))
	} else if now != nil {
		fmt.Fprintf(w, "now(): %s\n", output.Time(now.TimeMs))
	}
	fmt.Fprintf(w, "on disk: %s MiB of results, %s of late rows, %s of dead letters\n",
		usertext.Thousands(q.ResultsBytes>>20), usertext.Thousands(q.LateBytes>>20), usertext.Thousands(q.DeadBytes>>20))
	for _, sink := range q.Sinks {
		fmt.Fprintf(w, "%s to %s %s: %s written", sink.Log, sink.Kind, sink.Name, usertext.Thousands(sink.Written))
		if sink.Skipped > 0 {
			fmt.Fprintf(w, ", %s skipped", usertext.Thousands(sink.Skipped))
		}
		if sink.Error != "" {
			fmt.Fprintf(w, "; waiting: %s", howto.Commands(sink.Error))
		}
		fmt.Fprintln(w)
	}
	if q.Node != "" {
		fmt.Fprintf(w, "node: %s\n", q.Node)
	}
	if q.Readers != nil {
		fmt.Fprintf(w, "read by: %s\n", strings.Join(q.Readers, ", "))
	}
	fmt.Fprintln(w)
	g := &output.Table{Header: []string{"TOPIC", "PARTITION", "OFFSET", "LAG", "WATERMARK", "HOLDS"}}
	sources := sourceNames(q)
	for i, p := range q.Partitions {
		watermark, holds := "-", ""
		if p.Watermark != nil {
			watermark = output.Time(*p.Watermark)
		}
		switch {
		case p.FollowsLogTime && p.Lag == 0 && p.HeldBy == nil:
			holds = "log time"
		case p.Holds:
			holds = "yes"
		case p.Idle:
			holds = "idle"
		}
		g.Add(sources[i], p.Partition, p.Offset, p.Lag, watermark, holds)
	}
	return g.Write(w)
}

// unmatchedText returns the status line that says how many rows of a join have found no match.
func unmatchedText(j client.Join) string {
	text := fmt.Sprintf("rows without a partner in %s: %s left", j.Step, usertext.Thousands(j.UnmatchedLeft))
	if j.UnmatchedRight != nil {
		text += fmt.Sprintf(", %s right", usertext.Thousands(*j.UnmatchedRight))
	}
	return text
}

// sourceNames returns, for each input partition of q, the name of its topic or upstream query.
func sourceNames(q *client.Query) []string {
	var status struct{ Partitions []struct{ Query string } }
	_ = json.Unmarshal(q.JSON(), &status) // cannot fail: q was decoded from this JSON
	names := make([]string, len(q.Partitions))
	for i, p := range q.Partitions {
		names[i] = p.Topic
		if i < len(status.Partitions) && status.Partitions[i].Query != "" {
			names[i] = "query " + status.Partitions[i].Query
		} else if p.Source != "" {
			names[i] += " (source " + p.Source + ")"
		}
	}
	return names
}

// formatRowCounts describes the row counts of a query in words.
func formatRowCounts(r client.RowCounts) string {
	text := fmt.Sprintf("%s in = %s used + %s filtered + %s late + %s dead-lettered; %s out", usertext.Thousands(r.In),
		usertext.Thousands(r.Used), usertext.Thousands(r.Filtered), usertext.Thousands(r.Late), usertext.Thousands(r.Dead),
		usertext.Thousands(r.Out))
	if r.FailedPanes > 0 {
		text += fmt.Sprintf(", %s rows of groups or joins dead-lettered", usertext.Thousands(r.FailedPanes))
	}
	return text
}

func newQueryPlan(s *cli.Session) *cobra.Command {
	var mermaid bool
	c := &cobra.Command{
		Use:     "plan NAME",
		Short:   "Show the operators of a query",
		Example: "  leat query plan delays_by_day\n  leat query plan delays_by_day --mermaid",
		RunE: s.WithClient(func(cmd *cobra.Command, c *client.Client, args []string) error {
			format := "json"
			if s.Format == output.FormatTable {
				format = "text"
			}
			if mermaid {
				format = "mermaid"
			}
			body, err := c.Queries().Plan(cmd.Context(), args[0], format)
			if err != nil {
				return err
			}
			if format == "json" {
				return output.WriteDocument(s.Out, s.Format, body)
			}
			_, err = fmt.Fprintf(s.Text(), "%s\n", bytes.TrimRight(body, "\n"))
			return err
		}),
	}
	c.Flags().BoolVar(&mermaid, "mermaid", false, "as a diagram in the language of mermaid.js")
	return c
}

// newQueryActions returns the commands that pause, resume, restart, delete and retry a query.
func newQueryActions(s *cli.Session) []*cobra.Command {
	var commands []*cobra.Command
	var node string
	var allowLoss bool
	for _, action := range []struct {
		name, short, outcome string
		do                   func(queries client.Queries, ctx context.Context, name string) (client.Answer, error)
	}{
		{"pause", "Stop a query until it is resumed", "is paused", client.Queries.Pause},
		{"resume", "Continue a paused or failed query where it stopped", "is running", client.Queries.Resume},
		{"restart", "Start a query over, with empty state and results", "begins again", client.Queries.Restart},
		{"delete", "Stop a query and delete its state and results", "is deleted", client.Queries.Delete},
	} {
		commands = append(commands, &cobra.Command{
			Use:     action.name + " NAME",
			Short:   action.short,
			Example: "  leat query " + action.name + " delays_by_day",
			RunE: s.WithClient(func(cmd *cobra.Command, c *client.Client, args []string) error {
				queries := c.Queries().On(node)
				if allowLoss {
					queries = queries.AllowingLoss()
				}
				done, err := action.do(queries, cmd.Context(), args[0])
				var answer struct{ Warnings []string }
				if json.Unmarshal(done.JSON(), &answer) == nil {
					s.Warn(answer.Warnings...)
				}
				return s.PrintResponse(done.JSON(), err, func(w io.Writer) error {
					outcome := action.outcome
					if action.name == "resume" {
						outcome = resumedOutcome(stateOf(cmd.Context(), c, args[0]), answer.Warnings)
					}
					return output.Line("query %s %s", args[0], outcome)(w)
				})
			}),
		})
		if action.name == "delete" || action.name == "restart" {
			cli.AllowLossFlag(commands[len(commands)-1].Flags(), &allowLoss)
		}
		if action.name == "restart" {
			nodeFlag(commands[len(commands)-1], &node, "the node with the least load")
		}
	}
	return append(commands, newQueryRetry(s))
}

func newQueryRetry(s *cli.Session) *cobra.Command {
	return &cobra.Command{
		Use:     "retry NAME",
		Short:   "Send the rows that the sink of a query has refused once more",
		Example: "  leat query retry delays_by_day",
		RunE: s.WithClient(func(cmd *cobra.Command, c *client.Client, args []string) error {
			done, err := c.Queries().Retry(cmd.Context(), args[0])
			s.Warn(done.Warnings...)
			return s.PrintResponse(done.JSON(), err,
				output.Line("query %s sends %s again", args[0], output.Plural(int(done.Retried), "row")))
		}),
	}
}

// resumedOutcome returns the text that "leat query resume" prints about the query's state. A query that is "failed"
// without a warning from the server is about to restart, so it is reported as running.
func resumedOutcome(state string, warnings []string) string {
	switch {
	case state == "completed":
		return "has completed, and reads nothing more"
	case state == "failed" && len(warnings) > 0:
		return "has failed, and is not resumed"
	}
	return "is running"
}
