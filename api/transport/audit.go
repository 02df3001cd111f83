package transport

import (
	"net/http"
	"slices"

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

// Auditor returns a function that writes a line about the request to the audit log at once. details are keys and
// values. Any goroutine may call the function, also after the handler has returned.
func (r *Request) Auditor() func(details ...any) {
	s, call := r.server, r.event()
	return func(details ...any) {
		event := call
		event.At, event.Details = s.config.Clock(), slices.Concat(call.Details, details)
		s.gate.Audit(s.base, s.logger, event)
	}
}

// event returns an event that identifies the client and the call.
func (r *Request) event() gate.Event {
	c := r.http.Context()
	return gate.Event{
		At: r.Started, Token: r.token(), Credentials: r.credentials, From: c.RemoteAddr(),
		Details: []any{"method", string(c.Method()), "path", httperror.Clip(string(c.Path()))},
	}
}

// audit writes the call to the audit log if it needs the scope admin, or was refused because of its token. A download
// does not count as a call that only reads.
func (r *Request) audit(route *Route, err error) {
	f := fault.As(err)
	refused := f != nil && (f.Kind == fault.Unauthorized || f.Kind == fault.Forbidden)
	if !refused && route.Scope != access.Admin && r.audited == nil {
		return
	}
	c, event := r.http.Context(), r.event()
	event.ReadOnly = route.Method == http.MethodGet && !r.isDownload
	event.Details = append(event.Details, "status", c.Response.StatusCode())
	event.Details = append(event.Details, r.audited...)
	switch {
	case refused:
		event.Refusal = f
	case r.body != nil && len(*r.body) > 0 && !r.secret:
		event.Details = append(event.Details, "body", httperror.Clip(string(*r.body)))
	}
	r.server.gate.Audit(r.server.base, r.server.logger, event)
}
