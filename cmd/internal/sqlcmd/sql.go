// Package sqlcmd has the command leat sql, which runs SQL statements on a node.
package sqlcmd

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"leat/client"
	"leat/cmd/internal/cli"
	"leat/cmd/internal/input"
	"leat/cmd/internal/output"
	"leat/cmd/internal/outputfile"
	"leat/cmd/internal/rows"
	"leat/codecs"
	"leat/internal/howto"
	"leat/queries/sql/sqltext"
	"leat/queries/sql/sqltype"
)

// maxCopyBytes is the most that COPY takes from standard input. The rows have to fit into one request.
const maxCopyBytes = 12 << 20

// sqlRun is one run of leat sql.
type sqlRun struct {
	*cli.Session
	file, to  string
	params    []string
	timeout   time.Duration
	allowLoss bool
	fromNow   bool
	client    *client.Client
}

// Command returns the command leat sql.
func Command(s *cli.Session) *cobra.Command {
	r := &sqlRun{Session: s}
	c := &cobra.Command{
		Use:   "sql [STATEMENTS]",
		Short: "Run SQL statements",
		Long: `Run SQL statements in order, and stop at the first error. Give the statements as an argument, in a
file with -f, or on standard input. For large results, use -o csv or -o ndjson, which have no size
limit.

For COPY … FROM STDIN, put the data after the statement and end it with the line "\.", as in psql.
If no data follows the statement, it is read from standard input.`,
		Example: `  leat sql 'CREATE TABLE delays (origin text, minutes int)'
  echo JFK,12 | leat sql 'COPY delays FROM STDIN (FORMAT csv)'
  leat sql 'SELECT origin, count(*) FROM delays GROUP BY 1 ORDER BY 2 DESC'
  leat sql 'SELECT * FROM delays WHERE origin = $1' --param JFK -o csv
  leat sql 'SELECT * FROM delays' --to delays.parquet`,
		RunE: s.WithClient(r.run),
	}
	flags := c.Flags()
	flags.StringVarP(&r.file, "file", "f", "", "file with the statements; - for standard input")
	flags.StringVar(&r.to, "to", "", "file for the rows of the last statement: .parquet, .avro, .ndjson, .csv or .tsv")
	flags.StringArrayVar(&r.params, "param", nil, "value of $1; once more for $2, and so on")
	flags.DurationVar(&r.timeout, "timeout", time.Minute, "time after which a statement is cancelled, at most 1h")
	cli.AllowLossFlag(flags, &r.allowLoss)
	cli.FromNowFlag(flags, &r.fromNow)
	cli.SingleValued(flags, "file")
	cli.SingleValued(flags, "to")
	s.ClientFlags(c)
	return c
}

// StreamsRows reports whether format is csv or ndjson, the values of --output that only leat sql accepts.
func StreamsRows(format string) bool { return format == "csv" || format == "ndjson" }

func (r *sqlRun) run(cmd *cobra.Command, c *client.Client, args []string) error {
	switch {
	case r.to != "" && rows.FileKind(r.to) == "":
		return outputfile.ErrExtension()
	case r.to != "" && StreamsRows(r.Format):
		return cli.Usagef("--to does not go with -o %s; the name of the file gives its format", r.Format)
	case r.timeout < time.Millisecond || r.timeout > time.Hour:
		return cli.Usagef("--timeout has to be between 1ms and 1h")
	}
	script, err := r.script(args)
	if err != nil {
		return err
	}
	pieces := slices.Collect(sqltext.Split(script))
	r.client = c
	if len(pieces) == 0 {
		return cli.Usagef("there is no statement to run")
	}
	several := len(pieces) > 1
	if at := slices.IndexFunc(pieces, controlsTransaction); at >= 0 {
		pieces = pieces[at : at+1] // the node refuses it, and has to do so before any other statement takes effect
	}
	for i, piece := range pieces {
		statement, err := r.statement(piece)
		switch {
		case err != nil:
		case r.to != "" && i == len(pieces)-1:
			err = r.writeFile(cmd.Context(), statement)
		case StreamsRows(r.Format):
			err = r.stream(cmd.Context(), statement)
		default:
			err = r.print(cmd.Context(), statement)
		}
		if err != nil {
			return r.withPosition(err, script, piece, several)
		}
	}
	return nil
}

// controlsTransaction reports whether a statement begins or ends a transaction, or uses a savepoint.
func controlsTransaction(piece sqltext.Piece) bool {
	for first := range sqltext.Tokens(piece.Text, 0) {
		return first.Is("begin", "start", "commit", "end", "rollback", "abort", "savepoint", "release")
	}
	return false
}

func (r *sqlRun) script(args []string) (string, error) {
	switch {
	case len(args) > 0 && r.file != "":
		return "", cli.Usagef("give the statements either as the argument or with -f")
	case len(args) > 0 && strings.HasSuffix(args[0], ".sql") && !strings.Contains(args[0], " "):
		return "", cli.Usagef("to run a file, write: leat sql -f %s", args[0])
	case len(args) > 0:
		return args[0], nil
	case r.file != "" && r.file != "-":
		text, err := input.ReadText(r.file)
		return string(text), err
	}
	return r.readInput(r.In)
}

func (r *sqlRun) readInput(from io.Reader) (string, error) {
	if r.InputIsTerminal() {
		fmt.Fprintln(r.Err, "leat: reading standard input; end it with Ctrl-D")
	}
	text, err := io.ReadAll(from)
	if err == nil {
		text, err = input.DecodeText("standard input", text)
	}
	return string(text), err
}

func (r *sqlRun) statement(piece sqltext.Piece) (s client.Statement, err error) {
	s = client.Statement{SQL: piece.Text, Data: piece.Data, Timeout: r.timeout, AllowLoss: r.allowLoss, FromNow: r.fromNow}
	for _, param := range r.params {
		s.Params = append(s.Params, param)
	}
	if piece.LacksData {
		in := &io.LimitedReader{R: r.In, N: maxCopyBytes + 1}
		s.Data, err = r.readInput(in)
		if in.N == 0 {
			err = cli.Usagef(`COPY takes up to %d MiB of rows; "leat produce TABLE -f FILE" sends a file of any size`, maxCopyBytes>>20)
		}
	}
	return s, err
}

func (r *sqlRun) print(ctx context.Context, s client.Statement) error {
	result, err := r.client.Execute(ctx, s)
	return r.PrintResponse(result.JSON(), err, func(w io.Writer) error {
		r.Warn(result.Notices...)
		if result.Command != "" {
			return output.Line("%s", result.Command)(w)
		}
		table := output.RowTable(result.Rows)
		table.Header = nil
		for _, column := range result.Columns {
			table.Header = append(table.Header, column.Name)
		}
		return table.Write(w)
	})
}

// stream executes s and streams its rows to standard output. Notices and the command tag go to standard error.
func (r *sqlRun) stream(ctx context.Context, s client.Statement) error {
	result, err := r.client.OpenRows(ctx, s, r.Format)
	if err != nil {
		return err
	}
	defer func() { _ = result.Close() }()
	to := r.Out
	if output.IsTerminal(to) {
		to = r.Text()
	}
	_, err = result.WriteTo(&completeLineWriter{to: to})
	r.Warn(result.Notices...)
	if result.Command != "" {
		fmt.Fprintln(r.Err, result.Command)
	}
	return err
}

// completeLineWriter forwards only lines that end with a line break. If a download fails midway, the server appends an
// error message without a line break, which this writer therefore keeps out of the output.
type completeLineWriter struct {
	to   io.Writer
	rest []byte
}

func (w *completeLineWriter) Write(text []byte) (_ int, err error) {
	end := bytes.LastIndexByte(text, '\n') + 1
	if end > 0 {
		w.rest = append(w.rest, text[:end]...)
		_, err = w.to.Write(w.rest)
		w.rest = w.rest[:0]
	}
	w.rest = append(w.rest, text[end:]...)
	return len(text), err
}

func (r *sqlRun) writeFile(ctx context.Context, s client.Statement) error {
	result, err := r.client.OpenRows(ctx, s, "ndjson")
	if err != nil {
		return err
	}
	defer func() { _ = result.Close() }()
	if result.Command != "" {
		return cli.Usagef("the last statement has been executed (%s), but has no rows for --to", result.Command)
	}
	row := &codecs.Type{Kinds: codecs.Kinds(codecs.Object)}
	for _, column := range result.Columns {
		var t sqltype.Type
		if err := t.UnmarshalText([]byte(column.Type)); err != nil {
			return fmt.Errorf("column %q: %w", column.Name, err)
		}
		row.Fields = append(row.Fields, codecs.TypeField{Name: cmp.Or(column.Member, column.Name), Type: t.Codec()})
	}
	name := r.ExpandPath(r.to)
	written, err := outputfile.Write(ctx, r.Session, name, "result", row, func(put func([]byte) error) error {
		_, err := result.WriteTo(outputfile.SplitLines(put))
		return err
	})
	r.Warn(result.Notices...)
	if err != nil {
		return err
	}
	return r.Print(map[string]any{"ok": true, "file": name, "rows": written},
		output.Line("%s to %s", output.Plural(written, "row"), name))
}

// withPosition adds to an SQL error the script line at which it occurred, with a caret under the position. statement is
// the part of the script that failed. multiStatement is true if the script has more than one statement.
func (r *sqlRun) withPosition(err error, script string, statement sqltext.Piece, multiStatement bool) error {
	e, ok := errors.AsType[*client.Error](err)
	if !ok || e.SQLState == "" {
		return err
	}
	f := cli.Classify(err)
	f.Text = fmt.Sprintf("%s (SQLSTATE %s)", howto.Commands(e.Message), e.SQLState)
	characters := []rune(statement.Text)
	if e.Position > 0 || multiStatement {
		before := string(characters[:min(max(e.Position-1, 0), len(characters))])
		f.Text += "\n" + markPosition(script, statement.Offset+len(before))
	}
	if e.Hint != "" {
		f.Text += "\nhint: " + howto.Commands(e.Hint)
	}
	return f
}

// markPosition returns the line of text that contains the byte offset, followed by a line with a caret at that
// position.
func markPosition(text string, offset int) string {
	const reach = 60 // maximum number of characters shown on each side of the caret
	start := strings.LastIndexByte(text[:offset], '\n') + 1
	rest, _, _ := strings.Cut(text[offset:], "\n")
	before, after := []rune(text[start:offset]), []rune(strings.TrimSuffix(rest, "\r"))
	if len(before) > reach {
		before = append([]rune{'…'}, before[len(before)-reach:]...)
	}
	if len(after) > reach {
		after = append(after[:reach], '…')
	}
	label := fmt.Sprintf("line %d: ", strings.Count(text[:start], "\n")+1)
	return label + strings.ReplaceAll(string(before)+string(after), "\t", " ") + "\n" +
		strings.Repeat(" ", len(label)+len(before)) + "^"
}
