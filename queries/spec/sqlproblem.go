package spec

import (
	"fmt"
	"strconv"
	"strings"
	"unicode/utf16"
	"unicode/utf8"

	"leat/internal/fault"
	"leat/queries/sql/sqlstate"
)

// SQLProblem describes a problem with the field "sql". Position is the offset of a byte in the statement plus 1. It is
// 0 if the problem has no place, and so are Line and Column, which also count within the statement.
type SQLProblem struct {
	State    string `json:"sqlstate"`
	Message  string `json:"message"`
	Hint     string `json:"hint,omitempty"`
	Position int    `json:"-"`
	Line     int    `json:"line,omitempty"`
	Column   int    `json:"column,omitempty"`
}

// AddSQL reports an error of the statement in the member n.
func (r *Reporter) AddSQL(n *Node, err error) {
	e := sqlstate.As(err)
	if e == nil {
		r.addError(n, err)
		return
	}
	kind, code := fault.Invalid, CodeInvalid
	switch e.Code {
	case sqlstate.UndefinedTable:
		kind, code = fault.NotFound, CodeUnknownTopic
	case sqlstate.FeatureNotSupported:
		kind, code = fault.Unprocessable, CodeUnsupported
	}
	detail := &SQLProblem{State: e.Code, Message: e.Message, Hint: e.Hint, Position: e.Position}
	offset, statement := n.start, document{}
	for _, line := range n.oneOrMore() {
		if within := e.Position - 1 - len(statement.text); within >= 0 && within <= len(line.Value.Str) {
			offset = r.doc.offsetIn(line, within)
		}
		statement.text = append(append(statement.text, line.Value.Str...), '\n')
	}
	if offset != n.start {
		detail.Line, detail.Column = statement.position(e.Position - 1)
	}
	message := strings.TrimSuffix(fmt.Sprintf("%s (SQLSTATE %s). %s", e.Message, e.Code, e.Hint), ". ")
	r.at(n, offset, kind, code, message)
	if r.found <= maxProblems {
		r.problems[len(r.problems)-1].SQL = detail
	}
}

// offsetIn returns where the text has a byte of the string at n.
func (d *document) offsetIn(n *Node, index int) int {
	at := n.start + len(`"`)
	for index > 0 && d.text[at] != '"' {
		written, decoded := 1, 1
		if d.text[at] == '\\' && d.text[at+1] == 'u' {
			code, _ := strconv.ParseUint(string(d.text[at+2:at+6]), 16, 16) // the document is valid
			written, decoded = 6, utf8.RuneLen(rune(code))
			if utf16.IsSurrogate(rune(code)) {
				decoded = utf8.UTFMax / 2
			}
		} else if d.text[at] == '\\' {
			written = 2
		}
		at, index = at+written, index-decoded
	}
	return at
}
