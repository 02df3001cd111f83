package queries

import (
	"context"
	"net/http"
	"time"

	"leat/api/httperror"
	"leat/api/transport"
	"leat/internal/fault"
	"leat/queries/manage/change"
)

// methods has the values of the parameter state.
var methods = map[string]change.Method{
	"": change.Cheapest, "keep": change.ByEdit, "replace": change.ByReplace, "rebuild": change.ByRebuild,
}

// replacementWait is how long a request waits for a replacement to take over or to be refused.
const replacementWait = 3 * time.Second

// Put answers PUT /queries/{name} with Created. It gives the query a spec, or creates it.
func (h *Handler) Put(req *transport.Request) error {
	name, err := queryName(req)
	if err != nil {
		return err
	}
	written, plain, err := h.readSpec(req)
	if err != nil {
		return err
	}
	// A spec that cannot be parsed or has no name is refused below, with a list of all its problems.
	if named := nameIn(plain); named != "" && named != name {
		return fault.New(fault.Invalid, "invalid_query",
			"The spec has the name %q, but the URL has %q: use the same name in both", httperror.Clip(named), name).
			With("pointer", "/name")
	}
	state, err := req.Params.Choice("state", "", "keep", "rebuild", "replace")
	if err != nil {
		return err
	}
	dryRun, err := req.Params.Flag("dry_run")
	if err != nil {
		return err
	}
	how := methods[state]
	switch _, err = h.query(req); {
	case dryRun && nodeParam(req) != "":
		return httperror.InvalidParameter("node", "cannot be combined with dry_run")
	case isUnknown(err) && !dryRun:
		return h.create(req, answerTo(how), written, plain)
	case err != nil:
		return err
	case dryRun:
		return h.assess(req, name, how, written)
	case how == change.ByEdit && nodeParam(req) != "":
		return httperror.InvalidParameter("node", "cannot be combined with state=keep; use state=rebuild to move the query")
	}
	return h.changeSpec(req, name, how, written)
}

// answerTo returns the answer to a request with a method, if nothing is being rebuilt.
func answerTo(how change.Method) (a Created) {
	if how == change.ByReplace || how == change.ByRebuild {
		a.Rebuilding = new(false)
	}
	return a
}

// changeSpec gives an existing query a spec.
func (h *Handler) changeSpec(req *transport.Request, name string, how change.Method, spec []byte) error {
	var c change.Changed
	err := h.withSpec(req, func(ctx context.Context) (err error) {
		if c, err = h.queries.Changes.Change(ctx, how, spec); err == nil && how != change.Cheapest {
			c.Warnings = append(c.Warnings, h.queries.Changes.BrokenViews(ctx, name)...)
		}
		return err
	})
	rebuilding := c.Rebuilding()
	if err == nil && c.Method == change.ByReplace {
		ctx, cancel := context.WithTimeout(req.Deadline(), replacementWait)
		defer cancel()
		rebuilding, err = h.queries.Changes.AwaitReplacement(ctx, name)
		c.Warnings = append(c.Warnings, h.queries.Changes.ReplacementWarnings(name)...)
	}
	if how != change.Cheapest {
		auditQuery(req, how.Action(), name, err)
	} else if err != nil || !c.Existing {
		auditQuery(req, c.Method.Action(), name, err)
	}
	if err != nil {
		return h.audience(req).Error(err)
	}
	a := answerTo(how)
	a.Name, a.Method, a.Warnings = name, c.Method, c.Warnings
	if c.Rebuilding() {
		a.Rebuilding = &rebuilding
	}
	return h.sendAccepted(req, http.StatusOK, a)
}

// assess answers a dry run. It changes nothing.
func (h *Handler) assess(req *transport.Request, name string, how change.Method, spec []byte) error {
	a, audience := Created{Name: name}, h.audience(req)
	err := h.withSpec(req, func(ctx context.Context) (err error) {
		a.Assessment, a.Warnings, err = h.queries.Changes.Assess(ctx, how, spec)
		return err
	})
	if err != nil {
		return audience.Error(err)
	}
	a.Assessment, a.Warnings = a.Redacted(audience.Text), transport.NotNil(audience.Texts(a.Warnings))
	return req.SendValue(http.StatusOK, transport.TypeJSON, a)
}
