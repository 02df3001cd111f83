package pgsession

import (
	"context"
	"fmt"

	"github.com/jackc/pglogrepl"

	"leat/connectors/sources/postgres/pgsql"
)

// Emit writes a logical message to the WAL, and returns its position. In the replication stream, the message follows
// all transactions that are visible now.
func (c *Control) Emit(ctx context.Context, prefix, content string) (pglogrepl.LSN, error) {
	rows, err := c.Query(ctx, `SELECT pg_logical_emit_message(true, $1, $2::text)`, prefix, content)
	if err != nil {
		return 0, fmt.Errorf("write a logical message: %w", err)
	}
	return pgsql.ParseLSN(rows[0][0]), nil
}

// CurrentSnapshot returns a snapshot that sees all transactions that are visible now.
func (c *Control) CurrentSnapshot(ctx context.Context) (pgsql.Snapshot, error) {
	rows, err := c.Query(ctx, "SELECT pg_current_snapshot()")
	if err != nil {
		return pgsql.Snapshot{}, fmt.Errorf("read the current snapshot: %w", err)
	}
	return pgsql.ParseSnapshot(rows[0][0]), nil
}

// FlushWAL makes all visible transactions durable, including those with synchronous_commit off. If necessary, it
// commits an empty logical message that has the given prefix.
func (c *Control) FlushWAL(ctx context.Context, prefix string) error {
	err := c.Exec(ctx, `SELECT pg_logical_emit_message(true, $1, '')
		WHERE pg_current_wal_flush_lsn() < pg_current_wal_insert_lsn()`, prefix)
	if err != nil {
		return fmt.Errorf("write a logical message: %w", err)
	}
	return nil
}
