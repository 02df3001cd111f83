package pgsession

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/jackc/pgx/v5/pgconn"

	"leat/connectors/sources/postgres/introspect"
)

// Control is a connection for short statements. It is safe for concurrent use. If the context of a call ends during a
// statement, the connection is closed for all of its users.
type Control struct {
	Timeout time.Duration
	Version int // the major version of the server
	mu      sync.Mutex
	conn    *pgconn.PgConn
}

// NewControl wraps an open connection. Unlike OpenControl, it does not set lock_timeout.
func NewControl(conn *pgconn.PgConn, timeout time.Duration) *Control {
	return &Control{Timeout: timeout, Version: introspect.MajorVersion(conn), conn: conn}
}

// OpenControl opens a Control whose statements wait at most controlLockWait for a lock.
func (d *Dialer) OpenControl(ctx context.Context, connection string) (*Control, error) {
	conn, err := d.Connect(ctx, connection, nil)
	if err != nil {
		return nil, err
	}
	c := NewControl(conn, d.Timeout)
	if err := c.Exec(ctx, LimitLockWaitsSQL(controlLockWait)); err != nil {
		c.Close()
		return nil, fmt.Errorf("set lock_timeout: %w", err)
	}
	return c, nil
}

// Close closes the connection.
func (c *Control) Close() { Disconnect(c.conn) }

// Use calls work with exclusive access to the connection, and with a context that ends after c.Timeout.
func (c *Control) Use(ctx context.Context, work func(context.Context, *pgconn.PgConn) error) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	ctx, cancel := context.WithTimeout(ctx, c.Timeout)
	defer cancel()
	return work(ctx, c.conn)
}

// Query runs one statement and returns its rows, with "" for NULL.
func (c *Control) Query(ctx context.Context, sql string, args ...string) (rows [][]string, err error) {
	err = c.Use(ctx, func(ctx context.Context, conn *pgconn.PgConn) error {
		rows, err = Query(ctx, conn, sql, args...)
		return err
	})
	return rows, err
}

// Exec runs one statement and discards its rows.
func (c *Control) Exec(ctx context.Context, sql string, args ...string) error {
	_, err := c.Query(ctx, sql, args...)
	return err
}

// Script runs several statements as one transaction, and returns the rows of the last.
func (c *Control) Script(ctx context.Context, sql string) (rows [][][]byte, err error) {
	err = c.Use(ctx, func(ctx context.Context, conn *pgconn.PgConn) error {
		results, err := conn.Exec(ctx, sql).ReadAll()
		if err == nil {
			rows = results[len(results)-1].Rows
		}
		return err
	})
	return rows, err
}

// Query runs one statement on conn and returns its rows, with "" for NULL.
func Query(ctx context.Context, conn *pgconn.PgConn, sql string, args ...string) ([][]string, error) {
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
