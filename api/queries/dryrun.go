package queries

import (
	"net/http"

	"leat/api/httperror"
	"leat/api/transport"
	"leat/queries/manage/change"
	"leat/queries/plan/sample"
)

// assess answers PUT /queries/{name}?dry_run=1 with Created. It changes nothing.
func (h *Handler) assess(req *transport.Request, how change.Method, spec []byte) error {
	switch {
	case how == "":
		return httperror.InvalidParameter("dry_run", `needs the parameter "state"`)
	case nodeParam(req) != "":
		return httperror.InvalidParameter("node", "cannot be combined with dry_run")
	}
	name, err := h.query(req)
	if err != nil {
		return err
	}
	a, audience := Created{Name: name}, h.audience(req)
	err = h.retryUnknown(req, func() (err error) {
		ctx := withSamples(withLimits(req.Deadline(), req), req)
		defer sample.Release(ctx)
		a.Assessment, a.Warnings, err = h.queries.Changes.Assess(ctx, how, spec)
		return err
	})
	if err != nil {
		return audience.Error(err)
	}
	a.Assessment, a.Warnings = a.Redacted(audience.Text), transport.NotNil(audience.Texts(a.Warnings))
	return req.SendValue(http.StatusOK, transport.TypeJSON, a)
}
