package statements

import (
	"leat/codecs"
	"leat/queries/sql/sqlstate"
	"leat/queries/sql/sqltype"
)

// Column is a column of a result.
type Column struct {
	Name   string
	Member string // like Name, but different for all columns of the result
	Type   sqltype.Type
}

// Receiver gets the results of statements. Its methods are called one at a time, and an error of one ends the request.
// The rows of a statement are all of its rows only if Complete follows them.
type Receiver interface {
	// Begin begins a statement, which so many others follow.
	Begin(following int)
	// Columns precedes the rows of a statement that returns rows, even if there are none.
	Columns(columns []Column) error
	// Row gets the SQL values of a row, which are valid during the call.
	Row(values []codecs.Value) error
	Notice(text string)
	// Complete ends a statement with the command tag of Postgres, such as "INSERT 0 2".
	Complete(tag string) error
}

// Warner is a Receiver that tells warnings from notices. Any other one gets a warning as a notice.
type Warner interface {
	Warn(*sqlstate.Error)
}

// noticeList is a Receiver that keeps only the notices.
type noticeList []string

func (*noticeList) Begin(int)                {}
func (*noticeList) Columns([]Column) error   { return nil }
func (*noticeList) Row([]codecs.Value) error { return nil }
func (l *noticeList) Notice(text string)     { *l = append(*l, text) }
func (*noticeList) Complete(string) error    { return nil }

func cloneRow(values []codecs.Value) []codecs.Value {
	row := make([]codecs.Value, len(values))
	for i, v := range values {
		row[i] = v.Clone()
	}
	return row
}
