// Package pgerror classifies the errors of Postgres, and adds advice for the user to them.
package pgerror

import (
	"errors"

	"github.com/jackc/pgx/v5/pgconn"
)

// The SQLSTATE codes that the source handles.
const (
	UndefinedObject    = "42704"
	TooManyConnections = "53300"
	ObjectInUse        = "55006"
	LockNotAvailable   = "55P03" // a statement has reached its lock_timeout
	UndefinedFile      = "58P01"
)

// SQLState returns the code of the Postgres error in err's chain, or "" if there is none.
func SQLState(err error) string {
	if e, ok := errors.AsType[*pgconn.PgError](err); ok {
		return e.Code
	}
	return ""
}

// IsStatementError reports whether Postgres has rejected a statement because of the statement itself. Other errors
// concern the connection or the server, and may be temporary.
func IsStatementError(err error) bool {
	e, ok := errors.AsType[*pgconn.PgError](err)
	if !ok || e.SeverityUnlocalized != "ERROR" || len(e.Code) < 2 {
		return false
	}
	switch e.Code[:2] {
	case "08", "40", "53", "57", "58":
		// These SQLSTATE classes are connection exception, transaction rollback, insufficient resources, operator
		// intervention and system error.
		return false
	}
	return true
}
