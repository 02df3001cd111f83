package view

import (
	"bufio"
	"bytes"
	"context"
	"io"
	"slices"

	"leat/codecs"
	"leat/codecs/recordfile"
	"leat/queries/output"
)

// exportBytes is the size of the pieces in which rows are written.
const exportBytes = 64 << 10

// WriteNDJSON writes the rows, one on each line. They are complete only if Close returns nil too.
func (rows *Rows) WriteNDJSON(ctx context.Context, to io.Writer) error {
	w := bufio.NewWriterSize(to, exportBytes)
	for row := range rows.All(ctx) {
		_, _ = w.Write(output.OneLine(row)) // the next write reports the error
		if err := w.WriteByte('\n'); err != nil {
			return err
		}
	}
	return w.Flush()
}

// maxColumns is the number of columns that a spreadsheet can have.
const maxColumns = 1 << 14

// WriteCSV writes the rows as recordfile.TableWriter does. They are complete only if Close returns nil too.
func (rows *Rows) WriteCSV(ctx context.Context, to io.Writer) error {
	columns, err := rows.columns(ctx)
	if err != nil || len(columns) == 0 {
		return err
	}
	w := bufio.NewWriterSize(to, exportBytes)
	defer func() { _ = w.Flush() }() // after an error, the output ends with a whole line
	table, err := recordfile.NewTableWriter(w, columns, ',')
	if err != nil {
		return err
	}
	for row := range rows.All(ctx) {
		if err := table.Append(asObject(row)); err != nil {
			return err
		}
	}
	return w.Flush()
}

// columns returns the members that the query gives its rows, followed by those that only the rows tell: the members of
// whole records, and those from before an edit.
func (rows *Rows) columns(ctx context.Context) ([]string, error) {
	names, known := rows.query.Parsed.Rows.Members, map[string]bool{}
	for _, name := range names {
		known[name] = true
	}
	for row := range rows.All(ctx) {
		codecs.EachPart(asObject(row), func(name, _ []byte) {
			if !known[string(name)] {
				known[string(name)], names = true, append(names, string(name))
			}
		})
		if len(names) > maxColumns {
			return nil, errTooLarge(`the rows have more than %d different fields: name the columns in "select", or use `+
				"format=ndjson", maxColumns)
		}
	}
	return names, nil
}

// asObject returns a row that is an object, and makes any other row the field "value" of one.
func asObject(row []byte) []byte {
	if row = bytes.TrimSpace(row); bytes.HasPrefix(row, []byte("{")) {
		return row
	}
	return slices.Concat([]byte(`{"value":`), row, []byte("}"))
}
