package files

import (
	"bufio"
	"bytes"
	"cmp"
	"io"
	"strings"

	"leat/codecs"
	"leat/codecs/compression"
	"leat/codecs/parquetfile"
	"leat/codecs/recordfile"
	"leat/connectors/sinks/internal/rawjson"
)

// fileEncoder returns a function that writes the content of a file, and adds to the misfits of the progress. The
// functions of several files may run at the same time.
type fileEncoder func(file *fileRows) (write func(io.Writer) error, err error)

const textBufferBytes = 64 << 10

// newEncoder returns the encoder for the recorded batch. If unfit is not nil, the encoder notes there the rows that
// have to be refused, and returns errUnfit for their files.
func (t *writer) newEncoder(unfit *unfitRows) fileEncoder {
	switch t.format {
	case formatNDJSON:
		return encodeLines
	case formatCSV:
		return t.encodeTable
	}
	w := parquetfile.NewWriter(io.Discard, &t.saved.Columns, parquetfile.Options{
		Rest: true, Without: t.partitionBy, Compression: t.compression,
		Misfit: func(row, rest []byte) {
			if !unfit.note(row, rest) {
				t.saved.Columns.Widen(rest)
			}
		},
	})
	return func(file *fileRows) (func(io.Writer) error, error) {
		var content bytes.Buffer
		w.Reset(&content)
		w.Misfits = t.saved.Misfits
		if file.without != "" {
			w.SetWithout(file.without)
		}
		for _, row := range file.rows {
			if err := w.Append(row); err != nil {
				return nil, err
			}
		}
		err := w.Close()
		if err == nil && unfit != nil && (unfit.isWider || len(unfit.reasons) > 0) {
			return nil, errUnfit
		}
		t.saved.Misfits = w.Misfits
		return func(to io.Writer) error {
			_, err := to.Write(content.Bytes())
			return err
		}, err
	}
}

// compressed returns a function that writes a file of text with the compression of the sink.
func (d *options) compressed(write func(io.Writer) error) func(io.Writer) error {
	if d.format == formatParquet || d.compression == "" || d.compression == "none" {
		return write
	}
	return func(to io.Writer) error {
		packer, err := compression.Method(d.compression).NewWriter(to)
		if err != nil {
			return err
		}
		return cmp.Or(write(packer), packer.Close())
	}
}

func encodeLines(file *fileRows) (func(io.Writer) error, error) {
	return func(to io.Writer) error {
		out := bufio.NewWriterSize(to, textBufferBytes)
		for _, row := range file.rows {
			_, _ = out.Write(row) // Flush returns the error
			_ = out.WriteByte('\n')
		}
		return out.Flush()
	}, nil
}

// encodeTable writes CSV as in RFC 4180. The file is not kept in memory, because the empty cells of missing members can
// make it far larger than its rows.
func (t *writer) encodeTable(file *fileRows) (func(io.Writer) error, error) {
	var header [][]byte
	columns := map[string]int{}
	for i, c := range t.saved.Columns.Fields {
		columns[c.Name], header = i, append(header, codecs.AppendJSONString(nil, c.Name))
	}
	if t.saved.Columns.Incomplete || len(header) == 0 {
		header = append(header, codecs.AppendJSONString(nil, parquetfile.Rest))
		cells := make([][]byte, len(header))
		for _, row := range file.rows {
			if misfit := fillCells(cells, columns, row); misfit != "" {
				t.saved.Misfits = parquetfile.Misfits{Rows: t.saved.Misfits.Rows + 1, Member: misfit}
			}
		}
	}
	return func(to io.Writer) error {
		out, cells := bufio.NewWriterSize(to, textBufferBytes), make([][]byte, len(header))
		line := appendCells(nil, header)
		for _, row := range file.rows {
			_, _ = out.Write(line) // Flush returns the error
			fillCells(cells, columns, row)
			line = appendCells(line[:0], cells)
		}
		_, _ = out.Write(line)
		return out.Flush()
	}, nil
}

// fillCells sets cells to the values of a row. Members without a column go to the last cell, and the result is then the
// quoted name of one of them.
func fillCells(cells [][]byte, columns map[string]int, row []byte) (misfit string) {
	clear(cells)
	var rest []byte
	codecs.EachPart(row, func(name, value []byte) {
		if at, found := columns[string(name)]; found {
			cells[at] = value
		} else {
			rest = append(append(codecs.AppendJSONText(append(rest, ','), name), ':'), value...)
			misfit = codecs.Excerpt(string(name))
		}
	})
	if rest != nil {
		rest[0] = '{'
		cells[len(cells)-1] = append(rest, '}')
	}
	return misfit
}

// appendCells appends a line with values in JSON, which are nil if they are missing. Text is always quoted, so that it
// differs from null, which is an empty cell.
func appendCells(line []byte, cells [][]byte) []byte {
	for i, value := range cells {
		if i > 0 {
			line = append(line, ',')
		}
		switch {
		case value == nil || rawjson.IsNull(value):
			if len(cells) == 1 { // readers skip blank lines
				line = append(line, `""`...)
			}
		case rawjson.IsNumber(value) || rawjson.IsBool(value):
			line = append(line, value...)
		default:
			text := strings.ReplaceAll(recordfile.GuardText(rawjson.Text(value)), `"`, `""`)
			line = append(append(append(line, '"'), text...), '"')
		}
	}
	return append(line, "\r\n"...)
}
