package transport

import (
	"net/http"

	"leat/api/access"
	"leat/api/gate"
	"leat/api/httperror"
	"leat/internal/fault"
)

// HideBody keeps the body of the request out of the audit log, because it may have a password.
func (r *Request) HideBody() { r.secret = true }

// Administers marks a call that has used the scope admin although its route does not need it. details are keys and
// values for the audit log.
func (r *Request) Administers(details ...any) { r.audited = details }

// audit writes the call to the audit log if it needs the scope admin, or was refused because of its token. A download
// does not count as a call that only reads.
func (r *Request) audit(route *Route, err error) {
	f := fault.As(err)
	refused := f != nil && (f.Kind == fault.Unauthorized || f.Kind == fault.Forbidden)
	if !refused && route.Scope != access.Admin && r.audited == nil {
		return
	}
	c := r.http.Context()
	event := gate.Event{
		At: r.Started, Token: r.token(), From: c.RemoteAddr(),
		ReadOnly: route.Method == http.MethodGet && !c.Hijacked(),
		Details: []any{
			"method", string(c.Method()), "path", httperror.Clip(string(c.Path())), "status", c.Response.StatusCode(),
		},
	}
	event.Details = append(event.Details, r.audited...)
	switch {
	case refused:
		event.Refusal = f
	case r.body != nil && len(*r.body) > 0 && !r.secret:
		event.Details = append(event.Details, "body", httperror.Clip(string(*r.body)))
	}
	r.server.gate.Audit(r.server.base, r.server.logger, event)
}
