package postgres

import (
	"cmp"
	"encoding/binary"
	"errors"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/jackc/pgx/v5/pgproto3"

	"leat/api/postgres/pgvalue"
	"leat/codecs"
	"leat/internal/fault"
	"leat/internal/howto"
	"leat/queries/adhoc/statements"
	"leat/queries/sql/sqlstate"
)

// result says how the rows of the current statement are written.
type result struct {
	described bool // the client expects the columns with which the statement was prepared
	columns   []statements.Column
	formats   formats
	copy      *copyOut // nil unless the rows are the data of a COPY
}

// errOtherColumns has the words by which drivers know that they have to prepare a statement again.
var errOtherColumns = sqlstate.Errorf(sqlstate.FeatureNotSupported, "cached plan must not change result type")

// Columns implements session.Client.
func (c *conn) Columns(columns []statements.Column) error {
	same := func(a, b statements.Column) bool { return a.Name == b.Name && a.Type.Plain() == b.Type.Plain() }
	if c.result.described && !slices.EqualFunc(c.result.columns, columns, same) {
		return errOtherColumns
	}
	c.result.columns = columns
	if c.result.copy != nil {
		c.beginCopyOut()
	} else if !c.result.described {
		c.describeRows(columns, nil)
	}
	return nil
}

func (c *conn) describeRows(columns []statements.Column, f formats) {
	if columns == nil {
		c.send(&pgproto3.NoData{})
		return
	}
	fields := make([]pgproto3.FieldDescription, len(columns))
	for i, column := range columns {
		t := column.Type
		fields[i] = pgproto3.FieldDescription{
			Name: []byte(printable(column.Name)), DataTypeOID: t.OID(), DataTypeSize: t.Length(), TypeModifier: t.Modifier(),
			Format: f.of(i),
		}
	}
	c.send(&pgproto3.RowDescription{Fields: fields})
}

// printable removes what would end a text of the protocol early. Records can have it in their names and values.
func printable(text string) string {
	return strings.ToValidUTF8(strings.ReplaceAll(text, "\x00", "\ufffd"), "\ufffd")
}

// Row implements session.Client. It writes the values straight into the message.
func (c *conn) Row(values []codecs.Value) error {
	start := len(c.out) + 1
	if c.result.copy != nil {
		c.out = c.appendCopied(append(c.out, 'd', 0, 0, 0, 0), values)
	} else {
		c.out = c.appendFields(append(c.out, 'D', 0, 0, 0, 0), values)
	}
	binary.BigEndian.PutUint32(c.out[start:], uint32(len(c.out)-start))
	return c.flushIfFull()
}

func (c *conn) appendFields(dst []byte, values []codecs.Value) []byte {
	dst, style := binary.BigEndian.AppendUint16(dst, uint16(len(values))), c.session.Settings().Style()
	for i, v := range values {
		dst = pgvalue.AppendField(dst, c.result.columns[i].Type, v, c.result.formats.isBinary(i), style)
	}
	return dst
}

func (c *conn) complete(tag string) {
	if c.result.copy != nil {
		c.endCopyOut()
	}
	if tag == "" {
		c.send(&pgproto3.EmptyQueryResponse{})
	} else {
		c.send(&pgproto3.CommandComplete{CommandTag: []byte(tag)})
	}
}

// Notice implements session.Client.
func (c *conn) Notice(text string) {
	c.notify("NOTICE", &sqlstate.Error{Code: sqlstate.SuccessfulCompletion, Message: text})
}

// Warn implements session.Client.
func (c *conn) Warn(e *sqlstate.Error) { c.notify("WARNING", e) }

func (c *conn) notify(severity string, e *sqlstate.Error) {
	if c.session.Settings().Shows(severity) {
		c.send((*pgproto3.NoticeResponse)(errorMessage(severity, e)))
	}
}

// fail sends an error after which the session continues.
func (c *conn) fail(err error) {
	if f := fault.As(err); f != nil && f.Kind == fault.Forbidden {
		c.audit(f)
	}
	e := cmp.Or(sqlstate.As(err), sqlstate.Errorf(sqlstate.InternalError, "%v", err))
	m := errorMessage("ERROR", e)
	if e.Position > 0 && e.Position <= len(c.script)+1 {
		m.Position = int32(utf8.RuneCountInString(c.script[:e.Position-1]) + 1)
	}
	if errors.Is(err, errOtherColumns) {
		m.Routine = "RevalidateCachedQuery"
	}
	c.session.Fail()
	c.send(m)
}

func errorMessage(severity string, e *sqlstate.Error) *pgproto3.ErrorResponse {
	m := &pgproto3.ErrorResponse{
		Severity: severity, SeverityUnlocalized: severity, Code: e.Code,
		Message: printable(howto.Statements(e.Message)), Hint: printable(howto.Statements(e.Hint)),
		Detail: printable(e.Detail), ConstraintName: printable(e.Constraint),
	}
	if schema, table, qualified := strings.Cut(e.Table, "."); qualified {
		m.SchemaName, m.TableName = schema, table
	} else if e.Table != "" {
		m.SchemaName, m.TableName = "public", e.Table
	}
	return m
}
