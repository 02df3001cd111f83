// Package definitioncmd has the commands leat export, diff and apply. They synchronize a folder of files with the
// definitions of a cluster's tables, queries and other objects.
package definitioncmd

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"leat/client"
	"leat/cmd/internal/cli"
	"leat/cmd/internal/output"
	"leat/internal/howto"
	"leat/internal/tick"
	"leat/internal/usertext"
)

// Commands returns the commands of this package.
func Commands(s *cli.Session) []*cobra.Command {
	return []*cobra.Command{newExport(s), newDiff(s), newApply(s)}
}

// applyRun is one run of leat diff or leat apply.
type applyRun struct {
	*cli.Session
	options client.ApplyOptions
	client  *client.Client
	folder  string
	files   []client.DefinitionFile
	leftOut []string // warnings about the files that are not sent
}

// sourceWait is how long the node may wait for lagging source connectors to catch up. If they do not, it rejects the
// definition files.
const sourceWait = 30 * time.Second

func newDiff(s *cli.Session) *cobra.Command {
	r := &applyRun{Session: s, options: client.ApplyOptions{DryRun: true, Wait: sourceWait}}
	return r.command(r.diff, &cobra.Command{
		Use:   "diff DIR",
		Short: "Show what applying a folder of definitions would change",
		Long: `Compare the definitions in a folder with those of the cluster, and check all changes without making
them. The list includes the queries that are rebuilt because they depend on a change.

The exit code is 0 without changes, 4 with changes, and 1 if the changes would be refused.`,
		Example: "  leat diff definitions",
	})
}

func newApply(s *cli.Session) *cobra.Command {
	r := &applyRun{Session: s}
	return r.command(r.apply, &cobra.Command{
		Use:   "apply DIR",
		Short: "Make the cluster match a folder of definitions",
		Long: `Create and change the objects that a folder defines, and wait until all rebuilds have finished. Nothing
is changed unless all changes pass their checks. If the command is interrupted, rebuilds go on, and
running it again continues. Tables, topics, sources and subjects are never dropped.`,
		Example: "  leat apply definitions --prune",
	})
}

func (r *applyRun) command(run func(context.Context) error, c *cobra.Command) *cobra.Command {
	c.RunE = r.WithClient(func(cmd *cobra.Command, c *client.Client, args []string) (err error) {
		r.client, r.folder = c, args[0]
		if r.files, r.leftOut, err = readFolder(r.folder); err != nil {
			return err
		}
		if r.Format == output.FormatTable { // with -o json or -o yaml, the warnings are part of the output
			r.Warn(r.leftOut...)
		}
		return r.withProblems(run(cmd.Context()))
	})
	c.Flags().StringVar(&r.options.Prefix, "prefix", "", prefixUsage)
	c.Flags().BoolVar(&r.options.Prune, "prune", false, "drop the plain views and queries that have no file")
	cli.FromNowFlag(c.Flags(), &r.options.FromNow)
	cli.AllowLossFlag(c.Flags(), &r.options.AllowLoss)
	r.ClientFlags(c)
	return c
}

func (r *applyRun) diff(ctx context.Context) error {
	planned, err := r.client.ApplyDefinitions(ctx, r.files, r.options)
	if err != nil {
		return err
	}
	r.Warn(planned.Warnings...)
	if len(planned.Rebuilding) > 0 {
		r.Warn("earlier changes are still being computed for " + strings.Join(planned.Rebuilding, ", "))
	}
	planned.Warnings = append(planned.Warnings, r.leftOut...)
	result := struct {
		OK bool `json:"ok"`
		client.AppliedDefinitions
	}{true, planned}
	err = r.Print(result, func(w io.Writer) error { return printChanges(w, planned.Changes, true) })
	if err == nil && len(planned.Changes) > 0 {
		return cli.SilentExit(cli.ExitConflict)
	}
	return err
}

// send sends the definition files to the node. It first lets the node wait for only a second, so that the progress of
// query rebuilds can be shown early. That may be too short for a lagging source connector to catch up, so if the node
// rejects the definitions, send retries once with the longer timeout sourceWait.
func (r *applyRun) send(ctx context.Context) (client.AppliedDefinitions, error) {
	options := r.options
	options.Wait = time.Second
	applied, err := r.client.ApplyDefinitions(ctx, r.files, options)
	if refused, ok := errors.AsType[*client.Error](err); ok && refused.Code == "invalid_definitions" {
		options.Wait = sourceWait
		return r.client.ApplyDefinitions(ctx, r.files, options)
	}
	return applied, err
}

func (r *applyRun) apply(ctx context.Context) error {
	first, err := r.send(ctx)
	if err != nil {
		return err
	}
	r.Warn(first.Warnings...)
	if r.Format == output.FormatTable {
		err = printChanges(r.Text(), first.Changes, false)
	}
	last := first
	for err == nil && len(last.Rebuilding) > 0 {
		if err = r.awaitRebuilds(ctx, last.Rebuilding); err == nil {
			last, err = r.send(ctx)
		}
	}
	if err != nil {
		return err
	}
	for _, text := range last.Warnings {
		if !slices.Contains(first.Warnings, text) {
			r.Warn(text)
			first.Warnings = append(first.Warnings, text)
		}
	}
	done := map[string]any{"ok": true, "changes": first.Changes, "warnings": append(first.Warnings, r.leftOut...)}
	return r.Print(done, func(w io.Writer) error {
		switch {
		case len(first.Changes) > 0:
			return output.Line("applied %s", output.Plural(len(first.Changes), "change"))(w)
		case len(first.Rebuilding) > 0:
			return output.Line("the rebuilds have finished")(w)
		}
		return nil
	})
}

// awaitRebuilds prints the progress of the named queries' rebuilds until one rebuild has finished or failed. It returns
// after 30 seconds at the latest, so that the caller can ask the node again: only the node knows whether a query is
// still waiting for an upstream query.
func (r *applyRun) awaitRebuilds(ctx context.Context, names []string) error {
	const pause, polls = 500 * time.Millisecond, 60
	seen, reportEvery := map[string]bool{}, 10
	for poll := range polls {
		for _, name := range names {
			q, err := r.client.Queries().Get(ctx, name)
			next := q.Rebuild
			switch {
			case err != nil || q.State == "paused" || next == nil && (seen[name] || len(seen) == 0 && poll > 0):
				return ctx.Err()
			case next == nil: // this query's rebuild has not begun, because an upstream query is rebuilt first
				continue
			case next.State == "failed" && name == names[0]:
				// Only the first query's failure is final. The others may fail because an upstream query is not rebuilt
				// yet.
				return fmt.Errorf("the rebuild of %s has failed: %v; it keeps running with its earlier definition", name, next.Error)
			case poll%reportEvery == 0:
				fmt.Fprintf(r.Err, "rebuilding %s: %s\n", name, rebuildProgress(next))
			}
			seen[name] = true
		}
		if err := tick.Sleep(ctx, pause); err != nil {
			return err
		}
	}
	return nil
}

func rebuildProgress(next *client.Query) string {
	text := fmt.Sprintf("%s rows read, %s records left", usertext.Thousands(next.Rows.In), usertext.Thousands(next.Lag()))
	if len(next.Waiting) > 0 {
		text += "; " + howto.Commands(next.Waiting[0].Message)
	}
	return text
}

func printChanges(w io.Writer, changes []client.DefinitionChange, withAssessments bool) error {
	if len(changes) == 0 {
		return output.Line("no changes")(w)
	}
	var b strings.Builder
	for _, c := range changes {
		fmt.Fprintf(&b, "%s %s %s", c.Action, c.Kind, c.Name)
		if c.RenamedFrom != "" {
			fmt.Fprintf(&b, " (renamed from %s)", c.RenamedFrom)
		}
		if c.Unchecked {
			b.WriteString(" (checked when its source has been applied)")
		}
		b.WriteString("\n")
		for text := range strings.Lines(c.Diff) {
			b.WriteString("    " + text)
		}
		if withAssessments && c.Assessment != nil {
			for _, line := range cli.AssessmentLines(c.Assessment) {
				b.WriteString("  " + line + "\n")
			}
		}
	}
	_, err := io.WriteString(w, b.String())
	return err
}

// withProblems rewrites the error with which the node rejected the definition files, so that it lists each problem as
// "file:line: message". It returns other errors unchanged.
func (r *applyRun) withProblems(err error) error {
	refused, ok := errors.AsType[*client.Error](err)
	var body struct {
		Problems []client.DefinitionProblem
		Changes  []client.DefinitionChange
	}
	if !ok || json.Unmarshal(refused.JSON, &body) != nil || body.Problems == nil {
		return err
	}
	f := cli.Classify(err)
	f.Text = "the definitions are refused (invalid_definitions)"
	if refused.Code == "partly_applied" {
		f.Text = "the definitions have been applied only in part (partly_applied)"
	}
	for _, c := range body.Changes {
		f.Text += fmt.Sprintf("\nstored: %s %s %s", c.Action, c.Kind, c.Name)
	}
	for _, p := range body.Problems {
		f.Text += "\n"
		if p.File != "" {
			f.Text += fmt.Sprintf("%s:%d: ", filepath.Join(r.folder, p.File), p.Line)
		}
		f.Text += howto.Commands(p.Message)
		if p.Hint != "" {
			f.Text += "\n  hint: " + howto.Commands(p.Hint)
		}
	}
	return f
}
