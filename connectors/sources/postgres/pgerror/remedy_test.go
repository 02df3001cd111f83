package pgerror

import (
	"context"
	"fmt"
	"io"
	"io/fs"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5/pgconn"

	"leat/internal/fault"
)

// TestAdvise covers the errors that a shared test server cannot produce. testRemedies in the parent package covers the
// others.
func TestAdvise(t *testing.T) {
	refusal := func(code, message string) error {
		return fmt.Errorf("do something: %w", &pgconn.PgError{Code: code, Message: message})
	}
	for _, c := range []struct {
		err  error
		want string // "" if the error has to stay as it is
	}{
		{io.ErrUnexpectedEOF, "server is running"},
		{&fs.PathError{Op: "write", Path: "index", Err: io.ErrShortWrite}, "disk of the node"},
		{refusal("28000", "no pg_hba.conf entry for host"), "allow the user"},
		{refusal("55000", "logical decoding requires wal_level >= logical"), "SET wal_level = logical"},
		{refusal("53300", "number of requested standby connections exceeds max_wal_senders"), "raise max_wal_senders"},
		{refusal("53400", "all replication slots are in use"), "raise max_replication_slots"},
		{refusal("53100", "could not write to file"), "disk space"},
		{refusal("55P03", "canceling statement due to lock timeout"), "pg_locks"},
		{refusal("XX000", "unexpected"), "server's log"},
		{advised{io.EOF}, ""},
		{context.Canceled, ""},
		{fault.New(fault.Unavailable, "not_ready", "no leader"), ""},
	} {
		added := strings.TrimPrefix(Advise(c.err).Error(), c.err.Error())
		if !strings.Contains(added, c.want) || c.want == "" && added != "" {
			t.Errorf("%v gets %q, want %q", c.err, added, c.want)
		}
	}
}
