package postgres

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/jackc/pgx/v5/pgconn"

	"leat/connectors/sources/postgres/introspect"
	"leat/connectors/sources/postgres/pgtext"
)

// The major versions of Postgres that make a difference.
const (
	failoverVersion  = 17 // slots can be synchronized to standbys, and transactions can have a time limit
	generatedVersion = 18 // publications can have generated columns
)

// settings returns the configuration for a connection, with the settings of the session that a source depends on. They
// override the defaults of the server, the database and the role.
func (k *Kind) settings(connection string) (*pgconn.Config, error) {
	given, ok := k.config.Connect(connection)
	if !ok {
		return nil, advised{fmt.Errorf("this node has no connection %q to Postgres: name it in --postgres", connection)}
	}
	config, session := &given.Config, pgtext.Settings()
	maps.Copy(session, map[string]string{
		"statement_timeout": "0", "lock_timeout": "0", "idle_session_timeout": "0",
		"idle_in_transaction_session_timeout": "0", "jit": "off",
		"default_transaction_isolation": "read committed", "default_transaction_read_only": "off",
		// The logical messages of a source have to reach the disk, but they need not wait for a standby.
		"synchronous_commit": "local",
	})
	for name, value := range session {
		maps.DeleteFunc(config.RuntimeParams, func(other, _ string) bool { return strings.EqualFold(other, name) })
		config.RuntimeParams[name] = value
	}
	if config.RuntimeParams["application_name"] == "" {
		config.RuntimeParams["application_name"] = "leat"
	}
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

// connect opens a connection. adjust may change its configuration, or be nil. If the database takes no more
// connections, connect frees those that the sources can do without, and tries again for a moment: a closed connection
// counts until its process has ended.
func (k *Kind) connect(ctx context.Context, connection string, adjust func(*pgconn.Config)) (*pgconn.PgConn, error) {
	const retries = 9 // half a second
	for attempt := 0; ; attempt++ {
		conn, err := k.dial(ctx, connection, adjust)
		if sqlState(err) != tooManyConnections || attempt == retries {
			return conn, err
		}
		for watch, name := range k.watches.Range {
			if name == connection {
				k.closeRowWatch(watch.(*rowWatch))
			}
		}
		if pause(ctx, attempt) != nil {
			return nil, err
		}
	}
}

// dial is one attempt of connect.
func (k *Kind) dial(ctx context.Context, connection string, adjust func(*pgconn.Config)) (*pgconn.PgConn, error) {
	config, err := k.settings(connection)
	if err != nil {
		return nil, err
	}
	if adjust != nil {
		adjust(config)
	}
	ctx, cancel := context.WithTimeout(ctx, k.config.Timeout)
	defer cancel()
	conn, err := pgconn.ConnectConfig(ctx, config)
	if err != nil {
		return nil, introspect.ConnectError(err)
	}
	sql := pgtext.EncodingSQL(conn.ParameterStatus("server_encoding"))
	if introspect.MajorVersion(conn) >= failoverVersion {
		sql = "SET transaction_timeout = 0; " + sql
	}
	if sql != "" {
		if err := conn.Exec(ctx, sql).Close(); err != nil {
			disconnect(conn)
			return nil, err
		}
	}
	return conn, nil
}

func disconnect(conn *pgconn.PgConn) {
	ctx, cancel := context.WithTimeout(context.Background(), time.Second)
	defer cancel()
	_ = conn.Close(ctx) // the socket is closed in any case
}

// control is a connection for short statements. It is safe for concurrent use. If the context of a call ends, the
// connection is lost for all of its users.
type control struct {
	timeout time.Duration
	version int // the major version of the server
	mu      sync.Mutex
	conn    *pgconn.PgConn
}

func (k *Kind) openControl(ctx context.Context, connection string) (*control, error) {
	conn, err := k.connect(ctx, connection, nil)
	if err != nil {
		return nil, err
	}
	c := &control{timeout: k.config.Timeout, version: introspect.MajorVersion(conn), conn: conn}
	if err := c.exec(ctx, limitLockWaitsSQL(controlLockWait)); err != nil {
		c.close()
		return nil, fmt.Errorf("set lock_timeout: %w", err)
	}
	return c, nil
}

func (c *control) close() { disconnect(c.conn) }

// use gives the connection to work alone, for a limited time.
func (c *control) use(ctx context.Context, work func(context.Context, *pgconn.PgConn) error) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	ctx, cancel := context.WithTimeout(ctx, c.timeout)
	defer cancel()
	return work(ctx, c.conn)
}

func (c *control) query(ctx context.Context, sql string, args ...string) (rows [][]string, err error) {
	err = c.use(ctx, func(ctx context.Context, conn *pgconn.PgConn) error {
		rows, err = query(ctx, conn, sql, args...)
		return err
	})
	return rows, err
}

func (c *control) exec(ctx context.Context, sql string, args ...string) error {
	_, err := c.query(ctx, sql, args...)
	return err
}

// query runs one statement and returns its rows. NULL is "".
func query(ctx context.Context, conn *pgconn.PgConn, sql string, args ...string) ([][]string, error) {
	values := make([][]byte, len(args))
	for i, arg := range args {
		values[i] = []byte(arg)
	}
	result := conn.ExecParams(ctx, sql, values, nil, nil, nil).Read()
	rows := make([][]string, len(result.Rows))
	for i, row := range result.Rows {
		for _, value := range row {
			rows[i] = append(rows[i], string(value))
		}
	}
	return rows, result.Err
}

// The error codes of Postgres that are handled.
const (
	undefinedObject    = "42704"
	tooManyConnections = "53300"
	objectInUse        = "55006"
	undefinedFile      = "58P01"
)

func sqlState(err error) string {
	if e, ok := errors.AsType[*pgconn.PgError](err); ok {
		return e.Code
	}
	return ""
}

// isRefusal reports whether Postgres has refused a statement because of that statement. Other errors are about the
// connection or the server, and may pass by themselves.
func isRefusal(err error) bool {
	e, ok := errors.AsType[*pgconn.PgError](err)
	if !ok || e.SeverityUnlocalized != "ERROR" || len(e.Code) < 2 {
		return false
	}
	switch e.Code[:2] {
	case "08", "40", "53", "57", "58": // connection, deadlock, resources, operator, system
		return false
	}
	return true
}

func quoteName(name string) string { return `"` + strings.ReplaceAll(name, `"`, `""`) + `"` }

// quoteText returns a literal for a session with standard_conforming_strings.
func quoteText(text string) string { return "'" + strings.ReplaceAll(text, "'", "''") + "'" }

// oidArray returns the text of an array of OIDs.
func oidArray(oids []uint32) string {
	return "{" + strings.ReplaceAll(strings.Trim(fmt.Sprint(oids), "[]"), " ", ",") + "}"
}

// number returns the integer that Postgres has written, or 0 for NULL.
func number(text string) int64 {
	n, _ := strconv.ParseInt(text, 10, 64)
	return n
}

// pause waits between two attempts: for a millisecond after the first, and at most a quarter of a second.
func pause(ctx context.Context, attempt int) error {
	select {
	case <-time.After(time.Millisecond << min(attempt, 8)):
		return nil
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}
