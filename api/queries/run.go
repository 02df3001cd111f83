package queries

import (
	"encoding/json"
	"time"

	"leat/api/access"
	"leat/api/transport"
	"leat/codecs"
	"leat/internal/fault"
	"leat/queries/adhoc/statements"
	"leat/queries/sql/sqlstate"
)

// RunScopes are the scopes of which a token needs one to run a spec once. They are those of a SELECT.
const RunScopes = access.Query | access.Read

// RunSpec answers POST /queries/run with Previewed.
func (h *SQL) RunSpec(req *transport.Request) error {
	ms, err := req.Params.Integer("timeout_ms", 1, maxStatementTime.Milliseconds(), 0)
	if err != nil {
		return err
	}
	_, spec, err := readSpecText(req)
	if err != nil {
		return err
	}
	a := &runAnswer{most: h.limits.ResponseBytes}
	a.reservedBody = reservedBody{out: append(req.Out(), `{"ok":true,"rows":[`...), budget: req.Answers()}
	summary, err := h.statements.RunSpec(req.WhileConnected(req.UntilShutdown()), statements.SpecRequest{
		Spec: spec, Guard: newSQLGuard(req.Grants, nil, nil), Timeout: time.Duration(ms) * time.Millisecond,
		Row: a.addRow,
	})
	if err == nil {
		err = a.end(&summary)
	} else if f := fault.As(err); f != nil {
		err = f
	} else {
		err = sqlFault(err, "", 0)
	}
	if err != nil {
		_ = a.Close() // cannot fail
		return err
	}
	return a.send(req)
}

// runAnswer writes a Previewed row by row.
type runAnswer struct {
	reservedBody
	most int // bytes, up to the end of the last row
	rows int
}

func (a *runAnswer) addRow(row []byte) error {
	a.out = append(separated(a.out, a.rows), row...)
	a.rows++
	if len(a.out) > a.most {
		return fault.New(fault.Unprocessable, "statement_failed", "the result is over the limit of %d bytes for a response",
			a.most).With("sqlstate", sqlstate.ProgramLimitExceeded).With("hint", statements.BoundedQueryAdvice)
	}
	return a.reserve()
}

func (a *runAnswer) end(s *statements.SpecSummary) error {
	object, err := codecs.MarshalJSON(RunSummary{
		Counts: s.Counts, Late: []json.RawMessage{}, DeadLetters: transport.NotNil(s.DeadLetters), Warnings: s.Warnings,
	})
	if err != nil {
		return err
	}
	a.out = append(append(a.out, "],"...), object[len("{"):]...)
	return a.reserve()
}
