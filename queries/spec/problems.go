package spec

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"leat/internal/fault"
)

// The error codes of problems with a spec.
const (
	CodeInvalid        = "invalid_query"
	CodeUnsupported    = "unsupported"
	codeUnboundedState = "unbounded_state"
	CodeUnknownTopic   = "unknown_topic"
)

// Problem is one problem with a spec.
//
// Pointer is the JSON pointer (RFC 6901) of the value: of the member itself if it should not be
// there, of the object if a member is missing. Line and Column say where the value begins, or the
// name of a member that should not be there. Both count from 1, Column in characters.
type Problem struct {
	Pointer string      `json:"pointer"`
	Message string      `json:"message"`
	Line    int         `json:"line"`
	Column  int         `json:"column"`
	SQL     *SQLProblem `json:"statement,omitempty"`
	Code    string      `json:"-"`
	Kind    fault.Kind  `json:"-"`

	offset int // byte offset of Line and Column, by which problems are sorted
}

// Problems are all problems with a spec in the order of the text, up to 100 each from parsing
// and from compiling. An empty list means that the spec is valid.
type Problems []Problem

// Fault returns the error for the list, nil for an empty list. The first problem decides kind, code, message and
// position; the detail "problems" has all of them.
func (p Problems) Fault() *fault.Error {
	if len(p) == 0 {
		return nil
	}
	first := p[0]
	return &fault.Error{
		Kind: first.Kind, Code: first.Code, Message: first.Message,
		Detail: map[string]any{
			"pointer": first.Pointer, "line": first.Line, "column": first.Column,
			"problems": []Problem(p),
		},
	}
}

// String returns the problems, one per line.
func (p Problems) String() string {
	var b strings.Builder
	for _, problem := range p {
		fmt.Fprintf(&b, "%d:%d %s: %s\n", problem.Line, problem.Column, problem.Pointer, problem.Message)
	}
	return b.String()
}

func (p Problems) sort() {
	slices.SortStableFunc(p, func(a, b Problem) int { return cmp.Compare(a.offset, b.offset) })
}

// Warnings describe behaviour of a valid query that its author may not expect.
type Warnings []string

// Mistake is a part of a well-formed spec that cannot be meant as it is written. Text names the spelling of each
// possible meaning. A new or changed query with a mistake is refused. A stored one keeps its plan, so that an edit can
// correct it without losing the state.
type Mistake struct {
	At   *Node
	Text string
	// Stops means that a stored query does not run either. It is not set if a later schema or record may fit the spec.
	Stops bool
}

// ProblemsOf returns the problems with which some mistakes in q are refused.
func (q *Query) ProblemsOf(mistakes []Mistake) Problems {
	r := q.Reporter()
	for _, m := range mistakes {
		r.Invalid(cmp.Or(m.At, q.SQL, q.At), "%s", m.Text)
	}
	return r.Problems()
}

// And merges two lists of problems with the same text.
func (p Problems) And(more Problems) Problems {
	all := append(slices.Clone(p), more...)
	all.sort()
	return all
}

// Reporter collects the problems of one text.
type Reporter struct {
	doc      *document
	problems Problems
	found    int // number of problems, of which the first maxProblems are kept
}

// maxProblems bounds the list for a spec that repeats a mistake.
const maxProblems = 100

// Found returns the number of problems so far, including those beyond maxProblems.
func (r *Reporter) Found() int { return r.found }

// Problems returns the problems found, in the order of the text.
func (r *Reporter) Problems() Problems {
	r.problems.sort()
	return r.problems
}

// Add reports a problem with the value of n.
func (r *Reporter) Add(n *Node, kind fault.Kind, code, format string, args ...any) {
	r.at(n, n.start, kind, code, fmt.Sprintf(format, args...))
}

// AddName reports a problem with the presence of member n.
func (r *Reporter) AddName(n *Node, kind fault.Kind, code, format string, args ...any) {
	r.at(n, n.nameStart, kind, code, fmt.Sprintf(format, args...))
}

// Invalid reports that the value of n is not accepted.
func (r *Reporter) Invalid(n *Node, format string, args ...any) {
	r.at(n, n.start, fault.Invalid, CodeInvalid, fmt.Sprintf(format, args...))
}

// Unsupported reports that member n is documented but not available in this version.
func (r *Reporter) Unsupported(n *Node, what string) {
	r.at(n, n.nameStart, fault.Unprocessable, CodeUnsupported, what+" is not available in this version")
}

func (r *Reporter) at(n *Node, offset int, kind fault.Kind, code, message string) {
	if r.found++; r.found > maxProblems {
		return
	}
	line, column := r.doc.position(offset)
	r.problems = append(r.problems, Problem{
		Pointer: n.Pointer(), Message: message, Line: line, Column: column,
		Code: code, Kind: kind, offset: offset,
	})
}
