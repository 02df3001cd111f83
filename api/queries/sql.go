package queries

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"io"
	"net/http"
	"slices"
	"strings"
	"time"
	"unicode/utf8"

	"leat/api/access"
	"leat/api/httperror"
	"leat/api/node"
	"leat/api/transport"
	"leat/codecs/jsoncodec"
	"leat/internal/fault"
	"leat/internal/usertext"
	"leat/queries/adhoc/statements"
	"leat/queries/sql/sqlstate"
	"leat/queries/sql/sqltext"
)

// SQLScopes are the scopes of which a token needs one to send statements. Each statement checks its own.
const SQLScopes = access.Query | access.Produce | access.Read

// maxStatementTime is the highest timeout_ms.
const maxStatementTime = time.Hour

// The headers of an answer in CSV or NDJSON, besides warningsHeader with the notices.
const (
	columnsHeader = "Leat-Columns" // a JSON array of SQLColumn
	commandHeader = "Leat-Command" // the tag of a statement that returns no rows
)

// Statements executes SQL and runs specs once, see statements.Executor.
type Statements interface {
	Execute(ctx context.Context, r statements.Request, to statements.Receiver) error
	RunSpec(ctx context.Context, r statements.SpecRequest) (statements.SpecSummary, error)
}

// SQL answers the requests with statements, and those with a spec that runs like a SELECT.
type SQL struct {
	statements Statements
	limits     node.Limits
}

// NewSQL returns the handler for statements.
func NewSQL(s Statements, limits node.Limits) *SQL { return &SQL{s, limits} }

// Execute answers POST /sql with SQLAnswer, or with the rows of the last statement in another format.
func (h *SQL) Execute(req *transport.Request) error {
	format, err := req.Params.Choice("format", "json", "json", "csv", "ndjson")
	ms, other := req.Params.Integer("timeout_ms", 1, maxStatementTime.Milliseconds(), 0)
	notices, third := req.Params.Choice("notices", "header", "header", "line")
	awaitSources, fourth := req.Params.Flag("await_sources")
	allowLoss, fifth := req.Params.Flag("allow_loss")
	fromNow, sixth := req.Params.Flag("from_now")
	if err := cmp.Or(err, other, third, fourth, fifth, sixth); err != nil {
		return err
	}
	if notices == "line" && format != "ndjson" {
		return fault.New(fault.Invalid, "invalid_parameter", "notices=line needs format=ndjson")
	}
	r, err := readStatements(req, h.limits.BodyBytes)
	if err != nil {
		return err
	}
	guard := newSQLGuard(req.Grants, nil, auditChanges(req.Auditor()))
	defer guard.audit(req)
	r.Guard, r.Timeout = guard, cmp.Or(time.Duration(ms)*time.Millisecond, statements.DefaultTimeout)
	r.AwaitSources, r.AllowLoss, r.FromNow = awaitSources, allowLoss, fromNow
	if format != "json" {
		return h.download(req, r, guard, format == "csv", notices == "line")
	}
	a := &jsonAnswer{out: req.Out(), memory: req.AnswerMemory(), most: h.limits.ResponseBytes}
	if err := h.statements.Execute(req.WhileConnected(req.UntilShutdown()), r, a); err != nil {
		return sqlFault(err, r.SQL, a.completed)
	}
	a.end()
	return req.SendJSON(a.out)
}

// download sends the rows while they are computed. The answer begins when the first part of them is there, so that most
// errors get their status. After a later one, the connection is closed before the end of the answer.
// noticeLine repeats the notices in a last line, for browsers, which cannot read a trailer.
func (h *SQL) download(req *transport.Request, r statements.Request, guard *sqlGuard, csv, noticeLine bool) error {
	// The deadline also ends the wait for a client that does not read.
	ctx, cancel := context.WithTimeout(req.WhileReceiving(), r.Timeout)
	a := &streamedAnswer{csv: csv, parts: make(chan answerPart), ctx: ctx}
	disconnect := req.Disconnector()
	r.Interrupt = func() {
		cancel()
		disconnect()
	}
	var failure error
	go func() { // the handler or the download waits until parts is closed
		defer close(a.parts)
		defer cancel()
		if err := h.statements.Execute(ctx, r, a); err != nil {
			failure = sqlFault(err, r.SQL, a.completed)
		} else if noticeLine {
			a.rows = append(a.rows, a.noticesJSON()+"\n"...)
		}
		a.writer, a.fields = nil, nil // they refer to the buffers of the scan, which no longer count
	}()
	first, more := <-a.parts
	if !more {
		first = a.answerPart
		if failure != nil {
			return failure
		}
	}
	contentType := transport.TypeNDJSON
	if csv {
		contentType = typeCSV
	}
	setWarnings(req, first.notices)
	if a.header != nil {
		req.SetHeader(columnsHeader, string(a.header))
	} else {
		req.SetHeader(commandHeader, a.tag)
	}
	if !more {
		return req.Send(http.StatusOK, contentType, append(req.Out(), first.rows...))
	}
	req.SetTrailer(warningsHeader, a.noticesJSON)
	req.DownloadAs(contentType, SQLScopes, guard.recheck, func(w io.Writer) (err error) {
		for part := first; more; part, more = <-a.parts {
			if err == nil {
				_, err = w.Write(part.rows)
			}
			if err != nil {
				cancel()
			}
		}
		if failure != nil { // the client reads the reason at the end of the incomplete file
			a.rows = httperror.Append(nil, httperror.Classify(httperror.Unrepeatable(failure)))
		}
		if err == nil {
			_, err = w.Write(a.rows)
		}
		return cmp.Or(err, failure)
	})
	return nil
}

// sqlFault returns the fault for an error of a script, of which some statements have been completed.
func sqlFault(err error, script string, completed int) error {
	state, f := sqlstate.As(err), fault.As(err)
	switch {
	case f != nil:
	case slices.Contains([]string{"0A", "2B", "3F", "42", "54"}, state.Code[:2]):
		f = fault.New(fault.Invalid, "invalid_sql", "%s", state.Message)
	case state.Detail != "":
		f = fault.New(fault.Unprocessable, "statement_failed", "%s: %s", state.Message, state.Detail)
	default:
		f = fault.New(fault.Unprocessable, "statement_failed", "%s", state.Message)
	}
	f = f.With("sqlstate", state.Code)
	if state.Hint != "" {
		f = f.With("hint", state.Hint)
	}
	if state.Position > 0 {
		before := script[:min(state.Position-1, len(script))]
		f = f.With("position", utf8.RuneCountInString(before)+1).With("line", strings.Count(before, "\n")+1).
			With("column", utf8.RuneCountInString(before[strings.LastIndexByte(before, '\n')+1:])+1)
	}
	if completed > 0 {
		f = f.With("completed", completed)
	}
	return f
}

// SQLRequest is the body of POST /sql, unless that is plain SQL.
type SQLRequest struct {
	SQL    string            `json:"sql"`
	Params []json.RawMessage `json:"params,omitempty"`
	Data   string            `json:"data,omitempty"` // the rows for COPY … FROM STDIN
}

func readStatements(req *transport.Request, limit int) (r statements.Request, err error) {
	req.HideBody() // the options of a sink may have a secret
	body, err := req.ReadBody(limit, "body_too_large")
	if err := cmp.Or(err, req.Reserve(3*int64(len(body)))); err != nil {
		return r, err
	}
	if text, err := usertext.Decode(body); err == nil { // otherwise the parser says where the text is not valid
		body = text
	}
	if !bytes.HasPrefix(bytes.TrimSpace(body), []byte("{")) {
		if r.SQL = string(body); sqltext.MayHaveLostLines(r.SQL) {
			return r, sqlFault(sqlstate.Errorf(sqlstate.SyntaxError, "the only line of the body ends with a -- comment").
				WithHint("Send a file with curl --data-binary, because -d joins its lines, or remove the comment."), "", 0)
		}
	} else if r, err = decodeStatements(body); err != nil {
		return r, err
	}
	for range sqltext.Split(r.SQL) {
		return r, nil
	}
	return r, sqlFault(sqlstate.Errorf(sqlstate.SyntaxError, "the body has no statement").WithHint(
		`Send SQL, or {"sql": …, "params": […]}. Send a file with curl --data-binary, because -d joins its lines.`), "", 0)
}

func decodeStatements(body []byte) (r statements.Request, err error) {
	var sent struct {
		SQLRequest
		Params json.RawMessage `json:"params"` // its size is checked before it is decoded
	}
	d := json.NewDecoder(bytes.NewReader(body))
	d.DisallowUnknownFields()
	if err = jsoncodec.Valid(body); err == nil {
		err = d.Decode(&sent)
	}
	if err != nil {
		return r, fault.New(fault.Invalid, "invalid_json", `The body has to be SQL, or {"sql": "…", "params": […]}: %s`,
			httperror.Clip(err.Error()))
	}
	r.SQL, r.CopyData = sent.SQL, sent.Data
	if r.Params, err = statements.ParamsOfJSON(sent.Params); err != nil {
		return r, sqlFault(err, "", 0)
	}
	return r, nil
}
