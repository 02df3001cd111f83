package definitions

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"leat/codecs/jsoncodec"
	"leat/internal/fault"
	"leat/internal/howto"
	"leat/internal/loss"
	"leat/queries/spec"
	"leat/queries/sql/sqlstate"
)

// Problem is a reason why definitions are refused.
type Problem struct {
	File     string `json:"file,omitempty"` // absent if no single file is the cause
	Line     int    `json:"line,omitempty"`
	Message  string `json:"message"`
	SQLState string `json:"sqlstate,omitempty"`
	Hint     string `json:"hint,omitempty"`
}

const codeInvalid = "invalid_definitions"

// maxProblems limits the problems of an error, because one mistake makes all steps fail that depend on it.
const maxProblems = 20

// problemOf describes the error of a step.
func problemOf(s *step, err error) Problem {
	p := Problem{Message: err.Error()}
	offset, state := s.at, sqlstate.As(err)
	problems, _ := cmp.Or(fault.As(err), &fault.Error{}).Detail["problems"].([]spec.Problem)
	syntax, isSyntax := errors.AsType[*jsoncodec.SyntaxError](err)
	switch {
	case state != nil:
		p.Message, p.SQLState, p.Hint = state.Message, state.Code, state.Hint
		if state.Position > 0 && s.kind != Query {
			offset = state.Position - 1
		}
	case len(problems) > 0:
		p.Message, p.Line = problems[0].Message, problems[0].Line
	case isSyntax:
		p.Line = syntax.Line
	}
	switch {
	case fault.CodeOf(err) == loss.CodeRows:
		p.SQLState = sqlstate.ObjectNotInPrerequisiteState
		p.Hint = "A dry run with " + howto.AllowLoss + " lists all losses as warnings."
	case p.SQLState == sqlstate.DependentObjectsStillExist && s.file == nil:
		p.Hint = "Add a file for it, or remove the file of what depends on it."
	case p.SQLState == sqlstate.DependentObjectsStillExist:
		p.Hint += " To rename a column that is in use, add the new one and change its readers first, and remove the old " +
			"one in a second run."
	case p.SQLState == sqlstate.DuplicateTable && (s.kind == View || s.kind == MaterializedView):
		p.Hint = "With " + howto.Prune + ", a view or a query of another kind is dropped first."
	}
	if s.file != nil {
		p.File, p.Line = s.file.Path, cmp.Or(p.Line, s.file.line(offset))
	}
	return p
}

// String returns the problem as a compiler would print it.
func (p Problem) String() string {
	if p.File == "" {
		return p.Message
	}
	return fmt.Sprintf("%s:%d: %s", p.File, p.Line, p.Message)
}

// refusal returns the error for some problems, nil if there are none.
func refusal(problems []Problem) error {
	if problems == nil {
		return nil
	}
	return fault.New(fault.Unprocessable, codeInvalid, "%s", problems[0]).
		With("problems", problems[:min(len(problems), maxProblems)])
}

// problemsOf returns the problems of a refusal, and nil for any other error.
func problemsOf(err error) []Problem {
	problems, _ := cmp.Or(fault.As(err), &fault.Error{}).Detail["problems"].([]Problem)
	return problems
}

// checkLoss is loss.Check for a damage that no single step causes. It returns no problem if the caller has consented.
func (r *run) checkLoss(ctx context.Context, d loss.Damage) []Problem {
	warnings, err := loss.Check(ctx, d)
	if err != nil {
		return []Problem{problemOf(&step{}, err)}
	}
	for _, text := range warnings {
		r.warn(text)
	}
	return nil
}
