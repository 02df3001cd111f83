package querycmd

import (
	"bytes"
	"context"
	"io"
	"strings"

	"github.com/spf13/cobra"

	"leat/client"
	"leat/cmd/internal/cli"
	"leat/cmd/internal/input"
	"leat/cmd/internal/output"
)

// editFlags has the flags of "leat query edit".
type editFlags struct {
	file, node                                   string
	fromNow, rebuild, replace, allowLoss, dryRun bool
}

func newQueryEdit(s *cli.Session) *cobra.Command {
	var f editFlags
	c := &cobra.Command{
		Use:   "edit NAME [-f SPEC.json]",
		Short: "Change the spec of a query",
		Long: `Change the spec of a query. Give the new spec with -f, or omit -f to open the current spec in your
editor (VISUAL or EDITOR).

Afterwards the view, sinks with a key and the queries that read this one have what a fresh run gives,
and no row is sent twice. If necessary, the new spec reads the old records while the old spec keeps
running, and the command waits until it has taken over. A change that would lose or repeat rows is
refused, unless you add --allow-loss.

--from-now keeps the state, and applies the new spec only to further records. --replace computes the
state again, even if it could be kept. --rebuild sends all rows again, with a changed or an unchanged
spec, and does not wait. To cancel a replacement or a rebuild, send the old spec.

--dry-run changes nothing, and says what the change would keep, lose and repeat. It exits with 4 if
the change would be refused.`,
		Example: "  leat query edit delays_by_day\n  leat query edit delays_by_day -f delays_by_day.json",
		RunE: s.WithClient(func(cmd *cobra.Command, c *client.Client, args []string) error {
			switch {
			case f.node != "" && !f.rebuild:
				return cli.Usagef("--node needs --rebuild, because other changes keep the query on its node")
			case f.rebuild && f.replace, f.fromNow && (f.rebuild || f.replace):
				return cli.Usagef("use only one of --from-now, --replace and --rebuild")
			}
			send := func(spec []byte, err error) error {
				if err != nil {
					return err
				}
				return f.send(cmd.Context(), s, c.Queries().On(f.node), args[0], spec)
			}
			if f.file != "" {
				return send(input.ReadSpec(s, f.file))
			}
			status, err := input.GetCurrent(cmd.Context(), s, c, c.Queries().Get, args[0])
			if err != nil {
				return err
			}
			return editQuerySpec(cmd.Context(), s, args[0], status.Text, status.Spec, send)
		}),
	}
	c.Flags().StringVarP(&f.file, "file", "f", "", "file with the query spec, - for the standard input")
	cli.SingleValued(c.Flags(), "file")
	c.Flags().BoolVar(&f.fromNow, "from-now", false, "keep the state, and apply the new spec to new records only")
	c.Flags().BoolVar(&f.rebuild, "rebuild", false, "compute the results again, from the start of the sources")
	c.Flags().BoolVar(&f.replace, "replace", false, "compute the state again, and take over without repeating rows")
	c.Flags().BoolVar(&f.dryRun, "dry-run", false, "only say what the change would keep, lose and repeat")
	cli.AllowLossFlag(c.Flags(), &f.allowLoss)
	nodeFlag(c, &f.node, "its present one")
	return c
}

// send sends a new spec in the way that the flags ask for, and prints the answer.
func (f *editFlags) send(ctx context.Context, s *cli.Session, queries client.Queries, name string, spec []byte) error {
	if f.allowLoss {
		queries = queries.AllowingLoss()
	}
	how, change := client.Cheapest, queries.Change
	switch {
	case f.fromNow:
		how, change = client.ByEdit, queries.Edit
	case f.rebuild:
		how, change = client.ByRebuild, queries.Rebuild
	case f.replace:
		how, change = client.ByReplace, queries.Replace
	}
	if f.dryRun {
		a, err := queries.DryRun(ctx, name, how, spec)
		return printAssessed(s, &a, err)
	}
	done, err := change(ctx, name, spec)
	if err == nil && done.Method == "replace" && isRebuilding(&done) {
		err = awaitReplacement(ctx, queries, &done)
	}
	if err != nil {
		return err
	}
	return printEdit(s, name, &done)
}

func isRebuilding(a *client.Accepted) bool { return a.Rebuilding != nil && *a.Rebuilding }

func printAssessed(s *cli.Session, a *client.Assessed, err error) error {
	err = s.PrintResponse(a.JSON(), err, func(w io.Writer) error {
		s.Warn(a.Warnings...)
		lines := cli.AssessmentLines(&a.Assessment)
		if lines == nil {
			lines = []string{"no changes"}
		}
		return output.Line("%s", strings.Join(lines, "\n"))(w)
	})
	if err == nil && a.Refusal != nil {
		return cli.SilentExit(cli.ExitConflict)
	}
	return err
}

// printEdit prints the answer to a new spec.
func printEdit(s *cli.Session, name string, done *client.Accepted) error {
	outcome := "has the new spec"
	switch {
	case isRebuilding(done) && done.Method == "replace":
		outcome = "is being replaced"
	case isRebuilding(done):
		outcome = "is being rebuilt"
	case done.Method == "none" && done.Rebuilding != nil:
		outcome = "has this spec, and is not being rebuilt"
	}
	answer := struct {
		OK bool `json:"ok"`
		*client.Accepted
	}{true, done}
	return s.Print(answer, func(w io.Writer) error {
		s.Warn(done.Warnings...)
		return output.Line("query %s %s", name, outcome)(w)
	})
}

// editQuerySpec opens the spec of a query in an editor, and passes the edited text to send. The editor shows
// authorText, the spec as its author wrote it, or if that is empty, an indented copy of storedJSON. If the user leaves
// that copy unchanged, storedJSON is sent instead, so that the server does not save the copy as the author's text.
func editQuerySpec(
	ctx context.Context, s *cli.Session, name, authorText string, storedJSON []byte, send func([]byte, error) error,
) error {
	if text := strings.TrimSpace(authorText); text != "" {
		return input.EditSpec(ctx, s, name, []byte(text), send)
	}
	shown, err := input.IndentSpec(storedJSON)
	if err != nil {
		return err
	}
	return input.EditSpec(ctx, s, name, shown, func(edited []byte, err error) error {
		if bytes.Equal(bytes.TrimSpace(edited), shown) {
			edited = storedJSON
		}
		return send(edited, err)
	})
}
