package queries

import (
	"leat/api/httperror"
	"leat/api/transport"
	"leat/queries/stored/authz"
)

// auditChanges returns a function that writes a change to the audit log with write, unless the change has certainly
// failed.
func auditChanges(write func(details ...any)) func(authz.Change) {
	return func(c authz.Change) {
		if c.Err != nil && !c.IsUncertain() {
			return
		}
		details := []any{"action", c.Action, c.Kind, httperror.Clip(c.Name)}
		if c.FormerName != "" {
			details = append(details, "renamed_from", c.FormerName)
		}
		if c.Err != nil {
			details = append(details, "outcome", "unknown")
		}
		write(details...)
	}
}

// auditQuery writes the change of a query to the audit log. err is the result of the change.
func auditQuery(req *transport.Request, action, name string, err error) {
	auditChanges(req.Auditor())(authz.Change{Action: action, Kind: "query", Name: name, Err: err})
}
