// Package pgsession opens sessions with the settings that a source depends on, and runs short statements in them.
package pgsession

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"strings"
	"sync"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"leat/connectors/sources/postgres/introspect"
	"leat/connectors/sources/postgres/pgerror"
	"leat/connectors/sources/postgres/pgtext"
)

// transactionTimeoutVersion is the first major version of Postgres that has transaction_timeout.
const transactionTimeoutVersion = 17

// Dialer opens the connections of all sources on a node. It is safe for concurrent use.
type Dialer struct {
	// Lookup returns a copy of a named connection's configuration. The caller may modify the copy.
	Lookup func(connection string) (*pgx.ConnConfig, bool)
	// Timeout limits each attempt to connect, and each use of a Control.
	Timeout time.Duration

	spares sync.Map // the connections that Connect may close to make room; maps *spare to the connection's name
}

// spare is an open connection that may be closed to make room for another one.
type spare struct{ close func() }

// AddSpare registers an open connection that may be evicted. If the database reaches its connection limit, Connect
// evicts the connection by calling closeConn. The caller calls release when it is done, which also calls closeConn.
// Either way, closeConn runs only once.
func (d *Dialer) AddSpare(connection string, closeConn func()) (release func()) {
	s := &spare{closeConn}
	d.spares.Store(s, connection)
	return func() { d.closeSpare(s) }
}

func (d *Dialer) closeSpare(s *spare) {
	if _, open := d.spares.LoadAndDelete(s); open {
		s.close()
	}
}

// Settings returns the configuration of a named connection. It includes the session settings that a source depends on,
// which override the defaults of the server, the database and the role.
func (d *Dialer) Settings(connection string) (*pgconn.Config, error) {
	given, ok := d.Lookup(connection)
	if !ok {
		return nil, pgerror.Advised(fmt.Errorf("this node has no connection %q to Postgres: add it to --postgres",
			connection))
	}
	config, session := &given.Config, pgtext.Settings()
	maps.Copy(session, map[string]string{
		"statement_timeout": "0", "lock_timeout": "0", "idle_session_timeout": "0",
		"idle_in_transaction_session_timeout": "0", "jit": "off",
		"default_transaction_isolation": "read committed", "default_transaction_read_only": "off",
		// The source's commits (of logical decoding messages) must be durable, but need not wait for a standby.
		"synchronous_commit": "local",
	})
	for name, value := range session {
		maps.DeleteFunc(config.RuntimeParams, func(other, _ string) bool { return strings.EqualFold(other, name) })
		config.RuntimeParams[name] = value
	}
	config.RuntimeParams["application_name"] = cmp.Or(config.RuntimeParams["application_name"], "leat")
	config.ValidateConnect = isPrimary
	return config, nil
}

// isPrimary refuses a connection to a standby, so that the next host of the address is tried.
func isPrimary(_ context.Context, conn *pgconn.PgConn) error {
	if conn.ParameterStatus("in_hot_standby") == "on" {
		return errors.New("the server is a standby, and a source needs the primary; an address may list several hosts")
	}
	return nil
}

// Connect opens a connection. If adjust is not nil, it may change the configuration first.
//
// If the database has reached its connection limit, Connect closes the connections registered with AddSpare. It then
// retries briefly, because a closed connection counts toward the limit until its server process has ended.
func (d *Dialer) Connect(ctx context.Context, connection string, adjust func(*pgconn.Config)) (*pgconn.PgConn, error) {
	const retries = 9 // with Backoff, these retries take about half a second in total
	for attempt := 0; ; attempt++ {
		conn, err := d.Dial(ctx, connection, adjust)
		if pgerror.SQLState(err) != pgerror.TooManyConnections || attempt == retries {
			return conn, err
		}
		for s, name := range d.spares.Range {
			if name == connection {
				d.closeSpare(s.(*spare))
			}
		}
		if Backoff(ctx, attempt) != nil {
			return nil, err
		}
	}
}

// Dial is like Connect, but makes only one attempt.
func (d *Dialer) Dial(ctx context.Context, connection string, adjust func(*pgconn.Config)) (*pgconn.PgConn, error) {
	config, err := d.Settings(connection)
	if err != nil {
		return nil, err
	}
	if adjust != nil {
		adjust(config)
	}
	ctx, cancel := context.WithTimeout(ctx, d.Timeout)
	defer cancel()
	conn, err := pgconn.ConnectConfig(ctx, config)
	if err != nil {
		return nil, introspect.ConnectError(err)
	}
	sql := pgtext.EncodingSQL(conn.ParameterStatus("server_encoding"))
	if introspect.MajorVersion(conn) >= transactionTimeoutVersion {
		sql = "SET transaction_timeout = 0; " + sql
	}
	if sql != "" {
		if err := conn.Exec(ctx, sql).Close(); err != nil {
			Disconnect(conn)
			return nil, err
		}
	}
	return conn, nil
}

// Disconnect closes a connection, with a timeout of one second.
func Disconnect(conn *pgconn.PgConn) {
	ctx, cancel := context.WithTimeout(context.Background(), time.Second)
	defer cancel()
	_ = conn.Close(ctx) // Close closes the socket even if it returns an error
}
