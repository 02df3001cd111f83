package postgres

import (
	"bytes"
	"context"
	"slices"
	"strings"
	"time"

	"github.com/jackc/pgx/v5/pgproto3"
	"github.com/jackc/pgx/v5/pgtype"

	"leat/api/gate"
	"leat/api/postgres/pgvalue"
	"leat/codecs"
	"leat/queries/adhoc/statements"
	"leat/queries/sql/copytext"
	"leat/queries/sql/sqlstate"
	"leat/queries/sql/sqltype"
)

// copyOut is a COPY … TO STDOUT. Each row is one message, because clients rely on that.
type copyOut struct {
	format copytext.Format
	writer copytext.Writer
	fields []copytext.Field
	header string // of the binary format, until it has been sent
}

// copyFormats returns the code of a format, for the whole data and for each column.
func copyFormats(f copytext.Format, columns int) (code byte, codes []uint16) {
	if f.Binary {
		code = pgtype.BinaryFormatCode
	}
	return code, slices.Repeat([]uint16{uint16(code)}, columns)
}

// CopyOut implements session.Client.
func (c *conn) CopyOut(f copytext.Format) {
	out := &copyOut{format: f, writer: copytext.NewWriter(f), header: pgvalue.CopyHeader}
	c.result = result{copy: out, formats: formats{pgtype.BinaryFormatCode}}
}

func (c *conn) beginCopyOut() {
	out := c.result.copy
	for _, column := range c.result.columns {
		out.fields = append(out.fields, copytext.Field{Text: column.Name})
	}
	code, codes := copyFormats(out.format, len(out.fields))
	c.send(&pgproto3.CopyOutResponse{OverallFormat: code, ColumnFormatCodes: codes})
	if out.format.Header {
		c.send(&pgproto3.CopyData{Data: out.writer.AppendRow(nil, out.fields)})
	}
}

func (c *conn) appendCopied(dst []byte, values []codecs.Value) []byte {
	out := c.result.copy
	if out.format.Binary {
		dst, out.header = append(dst, out.header...), ""
		return c.appendFields(dst, values)
	}
	for i, v := range values {
		out.fields[i].Null = v.IsNull()
		if !v.IsNull() {
			out.fields[i].Text = c.result.columns[i].Type.FormatIn(v, c.session.Settings().Style())
		}
	}
	return out.writer.AppendRow(dst, out.fields)
}

func (c *conn) endCopyOut() {
	if out := c.result.copy; out.format.Binary {
		c.send(&pgproto3.CopyData{Data: []byte(out.header + pgvalue.CopyTrailer)})
	}
	c.send(&pgproto3.CopyDone{})
}

// CopyIn implements session.Client. The data is held until it has ended, because a COPY with a bad row stores nothing.
func (c *conn) CopyIn(ctx context.Context, f copytext.Format, columns []statements.Column) (string, error) {
	code, codes := copyFormats(f, len(columns))
	c.send(&pgproto3.CopyInResponse{OverallFormat: code, ColumnFormatCodes: codes})
	_ = c.Flush() // after an error, the next read fails
	c.copied.Set(0)
	data := copyBuffer{conn: c}
	if err := c.receiveCopied(ctx, &data); err != nil {
		return "", err
	}
	c.stamp.At = c.arrived // the request is complete only with its data
	if !f.Binary {
		return withoutEndMark(data.String()), nil
	}
	types := make([]sqltype.Type, len(columns))
	for i, column := range columns {
		types[i] = column.Type
	}
	text := copyBuffer{conn: c}
	err := pgvalue.CopyAsText([]byte(data.String()), types, text.add)
	return text.String(), err
}

func (c *conn) receiveCopied(ctx context.Context, into *copyBuffer) (err error) {
	defer c.readUntil(time.Time{})
	for err == nil {
		if into.Len() > gate.FreeBytes && c.in.Buffered() < headBytes { // a person who types rows may take longer
			c.readUntil(time.Now().Add(c.config.Limits.Timeout))
		}
		switch kind, body, fatal := c.receive(c.config.Limits.MessageBytes); {
		case fatal != nil:
			err = fatal
			c.end(err)
		case kind == 'H', kind == 'S': // a driver sends them before it knows that the statement is a COPY
		case kind == 'f':
			err = sqlstate.Errorf(sqlstate.QueryCanceled, "COPY from stdin failed: %.200s", bytes.TrimRight(body, "\x00"))
		case kind == 'c':
			return nil
		case kind != 'd':
			err = violation("unexpected message type %d during COPY from stdin", kind)
			c.end(err)
		case ctx.Err() != nil:
			err = statements.ErrCanceled
		default:
			err = into.add(body)
		}
	}
	return err
}

// withoutEndMark removes a last line \., which psql sends.
func withoutEndMark(data string) string {
	rest, marked := strings.CutSuffix(strings.TrimRight(data, "\r\n"), `\.`)
	if marked && (rest == "" || strings.HasSuffix(rest, "\n") || strings.HasSuffix(rest, "\r")) {
		return rest
	}
	return data
}

// copyBuffer collects data, and charges its memory.
type copyBuffer struct {
	strings.Builder
	conn *conn
}

func (b *copyBuffer) add(data []byte) error {
	if b.conn.reserve(&b.conn.copied, len(data)+len(data)/2) != nil { // with the room into which it grows
		return sqlstate.Errorf(sqlstate.OutOfMemory, "the node cannot hold more than %d MiB for this COPY", b.Len()>>20).
			WithHint("Copy the rows in several parts.")
	}
	b.Write(data)
	return nil
}
