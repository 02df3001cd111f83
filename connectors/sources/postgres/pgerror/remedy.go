package pgerror

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"strings"

	"leat/internal/fault"
	"leat/internal/howto"
)

// advised is an error whose message includes a remedy.
type advised struct{ error }

func (e advised) Unwrap() error { return e.error }

// Advised marks an error whose text already has a remedy, so that Advise leaves it alone.
func Advised(err error) error { return advised{err} }

// Advise appends advice for the user to a database or connection error, unless the error already has some. It does not
// change errors that have a fault.Kind, because those come from Leat itself and are already explained.
func Advise(err error) error {
	if _, has := errors.AsType[advised](err); has || err == nil || fault.As(err) != nil ||
		errors.Is(err, context.Canceled) {
		return err
	}
	return advised{fmt.Errorf("%w; %s", err, remedy(err))}
}

// remedy returns the advice for err. It goes by the SQLSTATE, because the message is in the language of the server. In
// the message it looks only for the names of settings and files, which are never translated.
func remedy(err error) string {
	const retries = "the source tries again by itself; if this lasts, "
	_, isLocal := errors.AsType[*fs.PathError](err)
	switch code, text := SQLState(err), err.Error(); {
	case isLocal:
		return retries + "check the disk of the node that runs it"
	case code == "" || strings.HasPrefix(code, "08") || strings.HasPrefix(code, "57"):
		// There is no SQLSTATE, or its class is connection exception or operator intervention.
		return retries + "check that the server is running, and that the nodes reach it at the address in --postgres"
	case strings.Contains(text, "pg_hba.conf"):
		return "allow the user to connect from each node in pg_hba.conf, and reload the server"
	case strings.HasPrefix(code, "28") || code == "3D000": // the user, password or database name is wrong
		return "correct the address in --postgres, or create the user or the database that it names"
	case strings.Contains(text, "wal_level"):
		return "as a superuser, run ALTER SYSTEM SET wal_level = logical, and restart the server"
	case strings.Contains(text, "max_wal_senders"):
		return "stop another replica, or raise max_wal_senders and restart the server"
	case code == TooManyConnections:
		return "end idle connections, or raise max_connections or the CONNECTION LIMIT of the user or the database"
	case code == "53400":
		return "drop a slot that is no longer used, or raise max_replication_slots and restart the server"
	case strings.HasPrefix(code, "53"): // SQLSTATE class 53: Postgres lacks resources, such as disk space or memory
		return "give the server more disk space or memory; the source then continues by itself"
	case code == "42501":
		return "grant the missing right: " + howto.ValidateSource + " prints the statement"
	case code == LockNotAvailable || strings.HasPrefix(code, "40"):
		// A statement timed out waiting for a lock, or Postgres rolled back the transaction, as after a deadlock.
		return retries + "end the transaction that holds the lock, which pg_locks shows"
	}
	return retries + "run " + howto.ValidateSource + ", and look for the cause in the server's log"
}

// Unreadable explains to the user why Postgres refuses to read a table, and what to do.
func Unreadable(refusal error) string {
	help := "remove the cause, which the log of the server has with the statement"
	switch code := SQLState(refusal); {
	case strings.HasPrefix(code, "22") || strings.HasPrefix(code, "54"):
		// A value is invalid (SQLSTATE class 22) or exceeds a limit of Postgres (class 54).
		help = `correct or delete the row that has this value, or leave its column out with "exclude"`
	case code == "42501":
		help = remedy(refusal)
	case strings.HasPrefix(code, "XX"): // SQLSTATE class XX: an internal error, such as corrupted data
		help = "repair the table, for example with REINDEX or from a backup"
	}
	return fmt.Sprintf("Postgres refuses to read the table (%v): %s", refusal, help)
}
