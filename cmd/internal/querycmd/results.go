package querycmd

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"leat/client"
	"leat/cmd/internal/cli"
	"leat/cmd/internal/output"
	"leat/cmd/internal/outputfile"
	"leat/cmd/internal/rows"
	"leat/codecs"
	"leat/internal/howto"
	logs "leat/queries/output"
)

// rowRange is the range of rows to print.
type rowRange struct {
	offset int64
	limit  int  // the maximum number of rows to print; 0 if there is no limit
	given  bool // whether the --limit flag was set
	// recomputed selects the results of the present spec alone, see client.Queries.Recomputed.
	recomputed bool
}

// pages returns a function that reads one of a query's outputs. With mark, changes have _op, _offset and _key.
func (r rowRange) pages(
	ctx context.Context, queries client.Queries, query, log string, mark bool,
) func(offset int64, limit int) (client.Rows, error) {
	version := ""
	return func(offset int64, limit int) (client.Rows, error) {
		switch {
		case r.recomputed:
			page, err := queries.Recomputed(ctx, query, version, mark, offset, limit)
			version = page.Version
			return page, err
		case mark:
			return queries.Changes(ctx, query, offset, limit)
		}
		return queries.Rows(ctx, query, log, offset, limit)
	}
}

func (r *rowRange) flags(c *cobra.Command) {
	c.Flags().Int64Var(&r.offset, "offset", 0, "offset of the first row")
	c.Flags().IntVar(&r.limit, "limit", 100, "most rows to print, 0 for all there are")
}

func (r *rowRange) check(cmd *cobra.Command) error {
	r.given = cmd.Flags().Changed("limit")
	if r.offset < 0 || r.limit < 0 {
		return cli.Usagef("--offset and --limit have to be 0 or above")
	}
	return nil
}

// newRowCommand returns a command that prints one of a query's outputs, such as its late rows or dead letters. The
// parameter log selects the output, and draw formats its rows as a table.
func newRowCommand(s *cli.Session, use, log, short, example string,
	draw func([]json.RawMessage) (*output.Table, error)) *cobra.Command {
	var r rowRange
	c := &cobra.Command{
		Use: use, Short: short, Example: example,
		RunE: s.WithClient(func(cmd *cobra.Command, c *client.Client, args []string) error {
			if err := r.check(cmd); err != nil {
				return err
			}
			return r.print(cmd.Context(), s, c.Queries(), args[0], log, draw)
		}),
	}
	r.flags(c)
	return c
}

// print prints the range of rows from one of a query's outputs. log selects results, late rows or dead letters.
func (r rowRange) print(ctx context.Context, s *cli.Session, queries client.Queries, query, log string,
	draw func([]json.RawMessage) (*output.Table, error)) error {
	page, err := r.pages(ctx, queries, query, log, false)(r.offset, r.limit)
	if err != nil {
		return err
	}
	return s.Print(struct {
		OK       bool              `json:"ok"`
		Rows     []json.RawMessage `json:"rows"`
		Next     int64             `json:"next_offset"`
		Complete *bool             `json:"complete,omitempty"`
		Skipped  int64             `json:"skipped,omitempty"`
		NoRows   *client.Wait      `json:"no_rows,omitempty"`
		Changes  bool              `json:"changes,omitempty"`
		Warnings []string          `json:"warnings,omitempty"`
		PastEnd  int64             `json:"past_end,omitempty"`
		Stale    *client.Stale     `json:"stale,omitempty"`
	}{
		true, page.Rows, page.Next, page.Complete, page.Skipped, page.NoRows, page.Changes, page.Warnings, page.PastEnd,
		page.Stale,
	}, func(w io.Writer) error {
		defer warnIfStale(s, page.Stale)
		defer s.Warn(page.Warnings...)
		noteSkipped(s, page.Skipped)
		if page.NoRows != nil {
			noteNoRows(s, *page.NoRows)
		}
		if log == client.Results && len(page.Rows) > 0 {
			defer r.noteOnTable(ctx, s, queries, query)
		}
		if len(page.Rows) == r.limit && !r.given {
			defer output.NoteLimit(s.Err, "row", r.limit)
		}
		g, err := draw(page.Rows)
		if err != nil || len(g.Rows) == 0 {
			return err
		}
		return g.Write(w)
	})
}

// noteSkipped tells the user how many of the requested rows were skipped because they have been deleted.
func noteSkipped(s *cli.Session, rows int64) {
	if rows > 0 {
		fmt.Fprintf(s.Err, "leat: left out %s that have been deleted\n", output.Plural(int(rows), "row"))
	}
}

// noteNoRows prints why a query has no new rows, with advice.
func noteNoRows(s *cli.Session, why client.Wait) {
	fmt.Fprintf(s.Err, "leat: no new rows: %s\n  %s\n", output.Printable(howto.Commands(why.Message)),
		output.Printable(howto.Commands(why.Advice)))
}

// noteOnTable warns if the printed results are a changelog rather than the current rows, or include rows from before a
// rebuild. It prints nothing if the query's status cannot be read.
func (r rowRange) noteOnTable(ctx context.Context, s *cli.Session, queries client.Queries, query string) {
	status, err := queries.Get(ctx, query)
	if err != nil {
		return
	}
	r.noteRebuild(s, &status)
	if status.Changes && (r.offset == 0 || !r.recomputed && r.offset <= status.ResultsFrom) {
		fmt.Fprintf(s.Err, "leat: these are changes, and later rows replace earlier ones; \"leat query view %s\" "+
			"prints the latest\n", query)
	}
}

// noteRebuild warns if the range begins with rows from before the last rebuild.
func (r rowRange) noteRebuild(s *cli.Session, status *client.Query) {
	if r.offset < status.ResultsFrom && !r.recomputed {
		fmt.Fprintf(s.Err, "leat: the rows before offset %d are from before the last rebuild; "+
			"\"--offset %[1]d\" prints only the new ones\n", status.ResultsFrom)
	}
}

// printOpen prints the rows of the open windows of a query.
func (r rowRange) printOpen(ctx context.Context, s *cli.Session, queries client.Queries, query string) error {
	open, err := queries.Open(ctx, query, r.limit)
	return s.PrintResponse(open.JSON(), err, func(w io.Writer) error {
		defer warnIfStale(s, open.Stale)
		defer s.Warn(open.Warnings...)
		if len(open.Rows) == 0 {
			fmt.Fprintln(s.Err, "leat: no open window has a row")
			return nil
		}
		if open.Truncated {
			defer fmt.Fprintf(s.Err, "leat: these are the first %s of the open windows\n", output.Plural(len(open.Rows), "row"))
		}
		g, _ := resultTable(open.Rows)
		return g.Write(w)
	})
}

func newQueryResults(s *cli.Session) *cobra.Command {
	var follow, open bool
	var to string
	var r rowRange
	c := &cobra.Command{
		Use:   "results NAME",
		Short: "Print the rows a query has produced",
		Long: `Print the rows that a query has written. If there are none, a note on standard error says why.

If a query reads tables or has groups with "emit": "changes", its results are a log of changes. For only the
current rows, use "leat query view".`,
		Example: `  leat query results delays_by_day
  leat query results delays_by_day --offset 3 --limit 3 -o json
  leat query results delays_by_day --to delays.parquet
  leat query results delays_by_day --open
  leat query results delays_by_day --follow`,
		RunE: s.WithClient(func(cmd *cobra.Command, c *client.Client, args []string) error {
			if err := r.check(cmd); err != nil {
				return err
			}
			if open && (follow || to != "" || r.offset != 0) {
				return cli.Usagef("--open does not go with --follow, --to or --offset")
			}
			if r.recomputed && (open || follow) {
				return cli.Usagef("--recomputed does not go with --open or --follow")
			}
			if open {
				return r.printOpen(cmd.Context(), s, c.Queries(), args[0])
			}
			if !follow && to == "" {
				return r.print(cmd.Context(), s, c.Queries(), args[0], client.Results, resultTable)
			}
			if !r.given {
				r.limit = 0
			}
			switch {
			case to == "":
			case follow:
				return cli.Usagef("--to writes what there is and does not go with --follow")
			case rows.FileKind(to) == "":
				return outputfile.ErrExtension()
			default:
				return r.writeTo(cmd.Context(), s, c.Queries(), args[0], s.ExpandPath(to))
			}
			return r.follow(cmd.Context(), s, c.Queries(), args[0])
		}),
	}
	r.flags(c)
	c.Flags().BoolVar(&follow, "follow", false, "print rows as they come, until the query is complete; no limit by default")
	c.Flags().BoolVar(&open, "open", false, "print what the windows that have not closed yet contain so far")
	c.Flags().BoolVar(&r.recomputed, "recomputed", false,
		"print the rows of the present spec alone, with those that a replacement has recomputed")
	c.Flags().StringVar(&to, "to", "", "file to write the rows to: .parquet, .avro, .ndjson, .csv or .tsv; no limit by default")
	cli.SingleValued(c.Flags(), "to")
	return c
}

func resultTable(rows []json.RawMessage) (*output.Table, error) {
	g := output.RowTable(rows)
	formatWindowBounds(g)
	return g, nil
}

// formatWindowBounds formats the columns window_start and window_end as times.
func formatWindowBounds(g *output.Table) {
	for i, name := range g.Header {
		if name != "window_start" && name != "window_end" {
			continue
		}
		for _, row := range g.Rows {
			if n, err := strconv.ParseInt(row[i], 10, 64); err == nil {
				// Convert to milliseconds, because the bounds of an SQL window may be in another unit.
				ms, _ := codecs.Moment(codecs.IntValue(n))
				row[i] = output.Time(ms)
			}
		}
	}
}

func newQueryLate(s *cli.Session) *cobra.Command {
	return newRowCommand(s, "late NAME", client.Late, "Print the rows that came too late for their window",
		"  leat query late delays_by_schedule --limit 5", lateTable)
}

// reject is a late row or a dead letter of a query.
type reject = logs.Reject

func decodeRejects(rows []json.RawMessage) ([]reject, error) {
	records := make([]reject, len(rows))
	for i, row := range rows {
		if err := cli.DecodeResponse(row, &records[i]); err != nil {
			return nil, err
		}
	}
	return records, nil
}

// rejectTable formats late rows or dead letters as a table. Its columns are the topic, partition and offset, then those
// in header, then the record's value. A STAGE column is added if any row names a stage.
func rejectTable(rows []json.RawMessage, header []string, cells func(*reject) []any) (*output.Table, error) {
	records, err := decodeRejects(rows)
	origin := []string{"TOPIC", "PARTITION", "OFFSET"}
	if slices.ContainsFunc(records, func(l reject) bool { return l.Stage != "" }) {
		origin = append(origin, "STAGE")
	}
	g := &output.Table{Header: slices.Concat(origin, header, []string{"VALUE"})}
	for _, l := range records {
		from := []any{l.Topic, output.Optional(l.Partition), output.Optional(l.Offset), nil}
		if l.Stage != "" {
			from[3] = l.Stage
		}
		g.Add(slices.Concat(from[:len(origin)], cells(&l), []any{truncate(l.Value)})...)
	}
	return g, err
}

func lateTable(rows []json.RawMessage) (*output.Table, error) {
	return rejectTable(rows, []string{"EVENT TIME", "WATERMARK", "WINDOW START", "WINDOW END"}, func(l *reject) []any {
		return []any{output.Time(l.EventTime), output.Time(l.Watermark), output.Time(l.WindowStart), output.Time(l.WindowEnd)}
	})
}

func newQueryDead(s *cli.Session) *cobra.Command {
	return newRowCommand(s, "dead-letters NAME", client.DeadLetters,
		"Print the rows that a query could not process, with the reasons", "  leat query dead-letters delays_by_day", deadLetterTable)
}

func deadLetterTable(rows []json.RawMessage) (*output.Table, error) {
	return rejectTable(rows, []string{"OPERATOR", "REASON"}, func(l *reject) []any {
		return []any{l.Operator, l.Reason}
	})
}

// truncate shortens a record so that it fits into a table.
func truncate(value []byte) string {
	const most = 60
	if runes := []rune(string(value[:min(len(value), 4*most)])); len(runes) > most {
		return string(runes[:most]) + "…"
	}
	return string(value)
}

// follow prints rows as the server sends them.
func (r rowRange) follow(ctx context.Context, s *cli.Session, queries client.Queries, query string) error {
	s.Endless = true
	rows, err := queries.Follow(ctx, query, r.offset, r.limit)
	if err != nil {
		return err
	}
	defer rows.Close()
	noted := map[string]bool{}
	rows.OnNoRows(func(why client.Wait) {
		if !noted[why.Reason] { // the same reason can recur after every window; print it only once
			noted[why.Reason] = true
			noteNoRows(s, why)
		}
	})
	rows.OnWarning(func(text string) { s.Warn(text) })
	rows.OnStale(func(stale *client.Stale) {
		if stale == nil {
			fmt.Fprintln(s.Err, "leat: the result is fresh again")
		}
		warnIfStale(s, stale)
	})
	var outage cli.Outage
	printer := &rowPrinter{w: s.Out}
	for {
		row, err := rows.Next()
		noteSkipped(s, row.Skipped)
		if outage.Retry(ctx, err) {
			continue
		}
		switch {
		case errors.Is(err, io.EOF):
			return nil
		case err != nil:
			return err
		case s.Format != output.FormatTable:
			err = output.WriteItem(s.Out, s.Format, row.JSON())
		default:
			err = printer.print(row.Row)
		}
		if err != nil {
			return err
		}
	}
}

// rowPrinter prints a stream of rows as a table. It does not know the later rows, so a column is widened when a value
// does not fit.
type rowPrinter struct {
	w         io.Writer
	header    []string
	widths    []int
	held      [][]string // the lines that have not been printed yet
	heldBytes int
}

// A rowPrinter flushes its buffer when the buffer reaches one of these limits.
const (
	maxHeldLines = 1000
	maxHeldBytes = 64 << 10
)

// print prints a row at once.
func (p *rowPrinter) print(row json.RawMessage) error { return errors.Join(p.add(row), p.flush()) }

// add buffers a row until the next flush, so that the buffered rows are aligned with each other.
func (p *rowPrinter) add(row json.RawMessage) error {
	g := output.RowTable([]json.RawMessage{slices.Clone(row)})
	formatWindowBounds(g)
	newHeader := !slices.Equal(g.Header, p.header)
	if newHeader || len(p.held) >= maxHeldLines || p.heldBytes+len(row) > maxHeldBytes {
		if err := p.flush(); err != nil {
			return err
		}
	}
	if newHeader {
		p.header, p.widths = g.Header, make([]int, len(g.Header))
		p.hold(g.Header)
	}
	p.hold(g.Rows[0])
	p.heldBytes += len(row)
	return nil
}

func (p *rowPrinter) hold(cells []string) {
	line := make([]string, len(cells))
	for i, cell := range cells {
		line[i] = output.Printable(cell)
		p.widths[i] = max(p.widths[i], len(line[i]))
	}
	p.held = append(p.held, line)
}

// flush prints the buffered lines.
func (p *rowPrinter) flush() error {
	lines := p.held
	p.held, p.heldBytes = nil, 0
	for _, cells := range lines {
		var b strings.Builder
		for i, cell := range cells {
			fmt.Fprintf(&b, "%-*s  ", p.widths[i], cell)
		}
		if _, err := fmt.Fprintln(p.w, strings.TrimRight(b.String(), " ")); err != nil {
			return err
		}
	}
	return nil
}
