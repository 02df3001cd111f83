package queries

import (
	"context"
	"encoding/json"
	"slices"

	"leat/api/gate"
	"leat/api/transport"
	"leat/codecs"
	"leat/internal/fault"
	"leat/internal/howto"
	"leat/queries/adhoc/statements"
	"leat/queries/sql/copytext"
	"leat/queries/sql/scalar"
	"leat/queries/sql/sqlstate"
	"leat/queries/sql/sqltype"
)

// SQLAnswer has the result of the last statement of a request.
type SQLAnswer struct {
	OK transport.OK `json:"ok"`
	// Earlier has the results of the other statements.
	Earlier []SQLResult `json:"earlier,omitempty"`
	SQLResult
}

// SQLResult is the result of one statement. It has either Command, or Columns and Rows.
type SQLResult struct {
	Columns []SQLColumn       `json:"columns,omitzero"`
	Rows    []json.RawMessage `json:"rows,omitzero"`
	Command string            `json:"command,omitempty"`
	Notices []string          `json:"notices,omitempty"`
}

// SQLColumn is a column of a result.
type SQLColumn struct {
	Name string `json:"name"`
	Type string `json:"type"`
	// Member is the name in the rows, if that is another one because several columns have the same Name.
	Member string `json:"member,omitempty"`
}

// rowWriter writes the rows of one result.
type rowWriter struct {
	columns []statements.Column
	encode  *scalar.RowCoder
}

func newRowWriter(columns []statements.Column) *rowWriter {
	types := make([]sqltype.Type, len(columns))
	for i, c := range columns {
		types[i] = c.Type
	}
	return &rowWriter{columns, scalar.NewRowEncoder(types)}
}

// separated appends the comma that all but the first element of a list need.
func separated(dst []byte, index int) []byte {
	if index > 0 {
		return append(dst, ',')
	}
	return dst
}

// appendColumns appends an array of SQLColumn.
func (w *rowWriter) appendColumns(dst []byte) []byte {
	dst = append(dst, '[')
	for i, c := range w.columns {
		dst = codecs.AppendJSONString(append(separated(dst, i), `{"name":`...), c.Name)
		dst = codecs.AppendJSONString(append(dst, `,"type":`...), c.Type.String())
		if c.Member != c.Name {
			dst = codecs.AppendJSONString(append(dst, `,"member":`...), c.Member)
		}
		dst = append(dst, '}')
	}
	return append(dst, ']')
}

// appendJSON appends a row in the notation of views.
func (w *rowWriter) appendJSON(dst []byte, values []codecs.Value) ([]byte, error) {
	cells, err := w.encode.Convert(values)
	if err != nil {
		return dst, err
	}
	dst = append(dst, '{')
	for i, v := range cells {
		dst = codecs.AppendJSON(append(codecs.AppendJSONString(separated(dst, i), w.columns[i].Member), ':'), v)
	}
	return append(dst, '}'), nil
}

// partBytes is the size in which the memory for an answer is reserved, and in which a download is sent.
const partBytes = 256 << 10

// jsonAnswer is the statements.Buffer that writes a SQLAnswer.
type jsonAnswer struct {
	out    []byte
	most   int
	memory *gate.Account // of the response

	completed int
	// These describe the current statement.
	writer    *rowWriter // nil if it returns no rows
	rows      int
	rowsAt    int // where they begin in out
	columnsAt int // where the columns begin in out
	notices   []string
}

func (a *jsonAnswer) Begin(following int) {
	between := `},{`
	switch {
	case a.completed == 0 && following == 0:
		between = `{"ok":true,`
	case a.completed == 0:
		between = `{"ok":true,"earlier":[{`
	case following == 0:
		between = `}],`
	}
	a.out, a.writer, a.rows, a.notices = append(a.out, between...), nil, 0, nil
}

func (a *jsonAnswer) end() { a.out = append(a.out, '}') }

func (a *jsonAnswer) Notice(text string) { a.notices = append(a.notices, text) }

func (a *jsonAnswer) Columns(columns []statements.Column) error {
	if a.writer == nil {
		a.columnsAt = len(a.out)
	}
	a.writer = newRowWriter(columns)
	a.out = append(a.writer.appendColumns(append(a.out[:a.columnsAt], `"columns":`...)), `,"rows":[`...)
	a.rowsAt = len(a.out)
	return a.checkSize()
}

func (a *jsonAnswer) Row(values []codecs.Value) (err error) {
	if a.out, err = a.writer.appendJSON(separated(a.out, a.rows), values); err != nil {
		return err
	}
	a.rows++
	return a.checkSize()
}

func (a *jsonAnswer) checkSize() error {
	if len(a.out) > a.most {
		return sqlstate.Errorf(sqlstate.ProgramLimitExceeded, "the result is over the limit of %d bytes for a response",
			a.most).
			WithHint("Add a LIMIT, or stream the rows with %s.", howto.ExportCSV)
	}
	return nil
}

func (a *jsonAnswer) Size() int { return len(a.out) }

func (a *jsonAnswer) DropRows() {
	if a.rows > 0 { // the old writer refers to the buffers of the scan
		a.out, a.rows, a.writer = slices.Clone(a.out[:a.rowsAt]), 0, newRowWriter(a.writer.columns)
	}
}

func (a *jsonAnswer) Reserve(ctx context.Context) error {
	if more := int64(cap(a.out)) - a.memory.Held(); more > 0 && a.memory.Wait(ctx, more) != nil {
		return transport.RefuseAnswer(a.memory.Budget)
	}
	return nil
}

func (a *jsonAnswer) Complete(tag string) error {
	a.completed++
	if a.writer != nil {
		a.out = append(a.out, ']')
	} else {
		a.out = codecs.AppendJSONString(append(a.out, `"command":`...), tag)
	}
	if a.notices != nil {
		text, _ := codecs.MarshalJSON(a.notices) // cannot fail
		a.out = append(append(a.out, `,"notices":`...), text...)
	}
	return nil
}

// maxHeaderNotices limits the notices in a header, of which the last ones are kept. Clients refuse a trailer of
// more than 4 KiB.
const maxHeaderNotices = 8

// streamedAnswer is the statements.Receiver that writes the rows of the last statement as CSV or NDJSON. Another
// goroutine may read header once it has got a part, and all fields once parts is closed.
type streamedAnswer struct {
	csv   bool
	parts chan answerPart
	ctx   context.Context // ends the wait for the reader of parts

	answerPart // what has not been sent
	completed  int
	last       bool
	writer     *rowWriter
	csvWriter  copytext.Writer
	fields     []copytext.Field // of a line of CSV
	header     []byte           // for columnsHeader; nil if the last statement returns no rows
	tag        string
}

type answerPart struct {
	rows    []byte
	notices []string // all so far
}

func (a *streamedAnswer) Begin(following int) { a.last = following == 0 }

func (a *streamedAnswer) Notice(text string) {
	a.notices = append(slices.Clip(a.notices[max(0, len(a.notices)+1-maxHeaderNotices):]), fault.Clip(text, 400))
}

func (a *streamedAnswer) noticesJSON() string {
	text, _ := codecs.MarshalJSON(transport.NotNil(a.notices)) // cannot fail
	return string(text)
}

func (a *streamedAnswer) Columns(columns []statements.Column) error {
	if !a.last {
		return nil
	}
	a.writer = newRowWriter(columns)
	a.header = a.writer.appendColumns(nil)
	if a.csv {
		var format copytext.Format
		format.Set("format", "csv")
		for _, c := range columns {
			a.fields = append(a.fields, copytext.Field{Text: c.Name})
		}
		a.csvWriter = copytext.NewWriter(format)
		a.rows = a.csvWriter.AppendRow(a.rows, a.fields)
	}
	return nil
}

func (a *streamedAnswer) Row(values []codecs.Value) (err error) {
	switch {
	case !a.last:
		return nil
	case a.csv:
		for i, v := range values {
			a.fields[i].Null = v.IsNull()
			if !v.IsNull() {
				a.fields[i].Text = a.writer.columns[i].Type.Format(v)
			}
		}
		a.rows = a.csvWriter.AppendRow(a.rows, a.fields)
	default:
		a.rows, err = a.writer.appendJSON(a.rows, values)
		a.rows = append(a.rows, '\n')
	}
	if err != nil || len(a.rows) < partBytes {
		return err
	}
	select {
	case a.parts <- a.answerPart:
		a.rows = make([]byte, 0, partBytes+partBytes/8)
		return nil
	case <-a.ctx.Done():
		return a.ctx.Err()
	}
}

func (a *streamedAnswer) Complete(tag string) error {
	a.completed, a.tag = a.completed+1, tag
	return nil
}
