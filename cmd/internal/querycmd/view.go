package querycmd

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/spf13/cobra"

	"leat/client"
	"leat/cmd/internal/cli"
	"leat/cmd/internal/output"
	"leat/cmd/internal/outputfile"
	"leat/cmd/internal/rows"
	"leat/codecs"
	"leat/operators"
)

// viewFlags are the flags of leat query view.
type viewFlags struct {
	keys           []string
	start          int64
	order          client.ViewOrder
	format, offset string
	to             string
	follow         bool
}

func newQueryView(s *cli.Session) *cobra.Command {
	var f viewFlags
	c := &cobra.Command{
		Use:   "view NAME",
		Short: "Print the latest row of each group, or of one",
		Long: `Print the current rows of a query, which are the latest row of each group. Use --key to select a
single group. Write --key '"5"' for the string "5" instead of the number.`,
		Example: `  leat query view delays_by_day
  leat query view delays_by_day --key JFK
  leat query view delays_by_day --order -worst_delay --limit 10
  leat query view delays_by_day --filter 'worst_delay > 60' --format csv
  leat query view delays_by_day --to latest.parquet
  leat query view delays_by_day --follow
  leat query view delays_by_day --key JFK --window-start 1356998400000`,
		RunE: s.WithClient(func(cmd *cobra.Command, c *client.Client, args []string) error {
			return f.run(cmd, s, c.Queries(), args[0])
		}),
	}
	flags := c.Flags()
	flags.StringArrayVar(&f.keys, "key", nil, "value of a group_by field; once for each field, in their order")
	flags.Int64Var(&f.start, "window-start", 0,
		"start of the window, in milliseconds since 1970; the latest one by default")
	flags.StringVar(&f.order.Filter, "filter", "", "expression that selects rows, like 'total > 100'")
	flags.StringVar(&f.order.By, "order", "", "fields to sort by, like city,-total; - means descending")
	flags.IntVar(&f.order.Limit, "limit", 0, "rows to print, at most 1000 (default 100); with --format or --to, all by default")
	flags.StringVar(&f.order.After, "after", "", "print the next page; pass the value that the previous page printed")
	flags.StringVar(&f.format, "format", "", "print a snapshot of all rows as csv, ndjson or prometheus")
	flags.StringVar(&f.to, "to", "", "file for a snapshot of all rows: .parquet, .avro, .ndjson, .csv or .tsv")
	cli.SingleValued(flags, "to")
	flags.BoolVar(&f.follow, "follow", false, "print the rows, and then every change")
	flags.StringVar(&f.offset, "offset", "", "with --follow, print only the changes since an offset that -o json printed")
	return c
}

func (f *viewFlags) run(cmd *cobra.Command, s *cli.Session, queries client.Queries, name string) error {
	ctx := cmd.Context()
	if cmd.Flags().Changed("window-start") {
		f.order.WindowStart = &f.start
	}
	selects := f.order.Filter != "" || f.format != "" || f.follow
	switch {
	case f.to != "" && (f.keys != nil || f.format != "" || f.follow):
		return cli.Usagef("--to does not go with --key, --format or --follow")
	case f.to != "" && rows.FileKind(f.to) == "":
		return outputfile.ErrExtension()
	case selects && f.keys != nil:
		return cli.Usagef("--key does not go with --filter, --format or --follow; select the row with --filter")
	case f.format != "" && !slices.Contains([]string{"csv", "ndjson", "prometheus"}, f.format):
		return cli.Usagef("--format has to be csv, ndjson or prometheus, not %q", f.format)
	case f.follow && (f.format != "" || f.order.Limit > 0 || f.order.After != ""):
		return cli.Usagef("--follow does not go with --format, --limit or --after; -o json prints a change on each line")
	case f.offset != "" && !f.follow:
		return cli.Usagef("--offset goes with --follow; --after continues after a page")
	case f.follow:
		return f.printChanges(ctx, s, queries, name)
	case f.to != "":
		return f.writeTo(ctx, s, queries, name)
	case f.format != "":
		to := s.Out
		if output.IsTerminal(to) {
			to = s.Text()
		}
		done, err := queries.DownloadView(ctx, name, f.order, f.format, to)
		s.Warn(done.Warnings...)
		warnIfStale(s, done.Stale)
		return err
	case selects || cmd.Flags().Changed("order") || f.order.Limit > 0 || f.order.After != "":
		return f.printPage(ctx, s, queries, name)
	}
	found, err := queries.View(ctx, name, f.keys, f.order.WindowStart)
	if refused, ok := errors.AsType[*client.Error](err); ok {
		found.Stale, found.Warnings = refused.Stale, refused.Warnings
	}
	if err != nil || s.Format == output.FormatTable { // on success, JSON and YAML output includes the warnings
		s.Warn(found.Warnings...)
	}
	warnIfStale(s, found.Stale)
	return s.PrintResponse(found.JSON(), err, func(w io.Writer) error {
		if found.Row == nil {
			return f.drawPage(ctx, s, queries, name, w, found.Rows, found.Next)
		}
		return printViewRows(w, []json.RawMessage{found.Row}, "")
	})
}

// warnIfStale prints how stale the rows are, and why. It prints nothing if stale is nil, or if the cause is an outage,
// which the session's client has already reported.
func warnIfStale(s *cli.Session, stale *client.Stale) {
	if stale != nil && !stale.IsOutage() {
		s.Warn(output.Printable(stale.String()))
	}
}

// writeTo writes the rows of a view to the file of --to.
func (f *viewFlags) writeTo(ctx context.Context, s *cli.Session, queries client.Queries, query string) error {
	row, err := resultType(ctx, queries, query)
	if err != nil {
		return err
	}
	// The rows of a view are never withdrawals, so drop the field that marks withdrawals from the row type. If the user
	// has a field of the same name, that field is still written.
	if row != nil {
		row.Fields = slices.DeleteFunc(row.Fields, func(f codecs.TypeField) bool {
			return f.Name == operators.WithdrawnMember
		})
	}
	name := s.ExpandPath(f.to)
	written, err := outputfile.Write(ctx, s, name, query, row, func(put func([]byte) error) error {
		done, err := queries.DownloadView(ctx, query, f.order, "ndjson", outputfile.SplitLines(put))
		s.Warn(done.Warnings...)
		warnIfStale(s, done.Stale)
		return err
	})
	if err != nil {
		return err
	}
	if written == 0 && s.Format == output.FormatTable && f.selectsAll() {
		noteEmptyView(ctx, s, queries, query)
	}
	return s.Print(map[string]any{"ok": true, "file": name, "rows": written},
		output.Line("%s to %s", output.Plural(written, "row"), name))
}

func (f *viewFlags) printPage(ctx context.Context, s *cli.Session, queries client.Queries, name string) error {
	page, err := queries.ViewInOrder(ctx, name, f.order)
	warnIfStale(s, page.Stale)
	return s.PrintResponse(page.JSON(), err, func(w io.Writer) error {
		s.Warn(page.Warnings...)
		return f.drawPage(ctx, s, queries, name, w, page.Rows, page.Next)
	})
}

// drawPage prints a page of a view. If the view is empty, it says so.
func (f *viewFlags) drawPage(ctx context.Context, s *cli.Session, queries client.Queries, name string, w io.Writer,
	rows []json.RawMessage, next string) error {
	if len(rows) > 0 || next != "" || !f.selectsAll() {
		return printViewRows(w, rows, next)
	}
	noteEmptyView(ctx, s, queries, name)
	return nil
}

func (f *viewFlags) selectsAll() bool {
	return f.order.Filter == "" && f.order.After == "" && f.order.WindowStart == nil
}

// noteEmptyView says that a view is empty, with the reason if the query has written no row.
func noteEmptyView(ctx context.Context, s *cli.Session, queries client.Queries, name string) {
	// Ignore errors: a token that has only the "view" scope is not allowed to read the query's results.
	if results, err := queries.Rows(ctx, name, client.Results, 0, 1); err == nil && results.NoRows != nil {
		noteNoRows(s, *results.NoRows)
	} else {
		fmt.Fprintln(s.Err, "leat: the view has no rows")
	}
}

// printViewRows prints rows of a view, and how to get the next page.
func printViewRows(w io.Writer, rows []json.RawMessage, next string) error {
	g, err := resultTable(rows)
	if err != nil {
		return fmt.Errorf("draw the rows: %w", err)
	}
	if err := g.Write(w); err != nil || next == "" {
		return err
	}
	_, err = fmt.Fprintf(w, "more: --after %s\n", next)
	return err
}

// printChanges prints the rows of a view, and then its changes as the server sends them.
func (f *viewFlags) printChanges(ctx context.Context, s *cli.Session, queries client.Queries, name string) error {
	s.Endless = true
	changes, err := queries.FollowView(ctx, name, f.order, f.offset)
	if err != nil {
		return err
	}
	defer changes.Close()
	var outage cli.Outage
	var stale *client.Stale // the staleness last reported to the user; nil if the view is fresh
	printer := &rowPrinter{w: s.Out}
	for {
		change, err := changes.Next()
		s.Warn(change.Warnings...)
		if change.Offset != "" && !change.Stale.IsOutage() {
			if stale != nil && change.Stale == nil {
				fmt.Fprintln(s.Err, "leat: the result is fresh again")
			} else if stale == nil || stale.Reason != change.Stale.Reason {
				warnIfStale(s, change.Stale)
			}
			stale = change.Stale
		}
		switch {
		case outage.Retry(ctx, err):
			continue
		case err != nil:
		case s.Format != output.FormatTable:
			var line []byte
			if line, err = json.Marshal(change); err == nil {
				err = output.WriteItem(s.Out, s.Format, line)
			}
		case change.Row != nil:
			err = printer.print(change.Row)
		case change.Key != "":
			_, err = fmt.Fprintf(s.Text(), "withdrawn: %s\n", change.Key)
		}
		if err != nil {
			return err
		}
	}
}
