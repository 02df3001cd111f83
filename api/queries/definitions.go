package queries

import (
	"bytes"
	"cmp"
	"encoding/json"
	"strings"
	"time"

	"leat/api/access"
	"leat/api/httperror"
	"leat/api/node"
	"leat/api/transport"
	"leat/internal/fault"
	"leat/internal/howto"
	"leat/queries/definitions"
)

// Definitions answers the requests for all definitions at once.
type Definitions struct {
	definer *definitions.Service
	limits  node.Limits
}

// NewDefinitions returns the handler for definitions.
func NewDefinitions(d *definitions.Service, limits node.Limits) *Definitions {
	return &Definitions{d, limits}
}

// definitionTime limits a request for definitions, apart from its wait for rebuilds.
const definitionTime = 10 * time.Minute

// ExportedDefinitions answers GET /definitions.
type ExportedDefinitions struct {
	OK transport.OK `json:"ok"`
	definitions.Exported
}

// DefinitionFiles is the body of POST /definitions.
type DefinitionFiles struct {
	Files []definitions.File `json:"files"`
}

// AppliedDefinitions answers POST /definitions.
type AppliedDefinitions struct {
	OK transport.OK `json:"ok"`
	definitions.Result
}

// scopeOf returns the objects that a request is about. The token has to administer them all.
func scopeOf(req *transport.Request) (definitions.Scope, error) {
	prefix, _ := req.Params.Get("prefix")
	if !req.Grants.Allow(access.Admin, prefix) {
		return definitions.Scope{}, fault.New(fault.Forbidden, "forbidden", "The token lacks the scope admin for the "+
			"names that begin with %q; name a prefix that the token may administer with %s",
			httperror.Clip(prefix), howto.Prefix).
			With("scope", access.Admin.String())
	}
	// The guard also checks trials, so it writes nothing to the audit log. See definitions.Request.Audit.
	return definitions.Scope{Prefix: strings.Clone(prefix), Guard: SessionGuard(req.Grants, func(...any) {})}, nil
}

// Export answers GET /definitions.
func (h *Definitions) Export(req *transport.Request) (a ExportedDefinitions, _ error) {
	scope, err := scopeOf(req)
	if err == nil {
		a.Exported, err = h.definer.Export(req.WhileConnected(req.Timeout(definitionTime)), scope)
	}
	return a, err
}

// Apply answers POST /definitions.
func (h *Definitions) Apply(req *transport.Request) (a AppliedDefinitions, _ error) {
	req.HideBody() // the options of a sink may have a secret
	r := definitions.Request{Audit: auditChanges(req.Auditor())}
	var errs [5]error
	var waitMs int64
	r.Scope, errs[0] = scopeOf(req)
	r.DryRun, errs[1] = req.Params.Flag("dry_run")
	r.Prune, errs[2] = req.Params.Flag("prune")
	r.FromNow, errs[3] = req.Params.Flag("from_now")
	waitMs, errs[4] = req.Params.Integer("wait_ms", 0, maxStatementTime.Milliseconds(), time.Minute.Milliseconds())
	err := cmp.Or(errs[:]...)
	if err == nil {
		r.Files, err = readFiles(req, h.limits.BodyBytes)
	}
	if err != nil {
		return a, err
	}
	r.Wait = time.Duration(waitMs) * time.Millisecond
	ctx := req.WhileConnected(req.Timeout(definitionTime + r.Wait))
	a.Result, err = h.definer.Apply(withSamples(ctx, req), r)
	return a, err
}

func readFiles(req *transport.Request, limit int) ([]definitions.File, error) {
	body, err := req.ReadBody(limit, "body_too_large")
	if err := cmp.Or(err, req.Reserve(3*int64(len(body)))); err != nil {
		return nil, err
	}
	var sent struct { // so that the answer to GET can be sent as it is
		DefinitionFiles
		OK, Warnings json.RawMessage
	}
	d := json.NewDecoder(bytes.NewReader(body))
	d.DisallowUnknownFields()
	if err := d.Decode(&sent); err != nil {
		return nil, fault.New(fault.Invalid, "invalid_json", `The body has to be {"files": [{"path": "…", "text": "…"}]}: %s`,
			httperror.Clip(err.Error()))
	}
	return sent.Files, nil
}
