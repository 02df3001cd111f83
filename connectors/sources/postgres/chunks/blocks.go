package chunks

import (
	"errors"
	"fmt"
	"slices"

	"github.com/jackc/pgx/v5/pgconn"

	"leat/connectors/sources/postgres/pgsession"
	"leat/connectors/sources/postgres/pgsql"
)

// A table without a key is read in one transaction, in chunks that each cover a range of heap blocks. After each chunk,
// a rollback to a savepoint releases the table lock but keeps the snapshot. So DDL is blocked for at most one chunk.

// blockBytes is the default block size of Postgres.
const blockBytes = 8192

// errRewind means that the snapshot cannot be used, so the copy has to restart at the first row.
var errRewind = errors.New("the copy has to begin again")

// readBlocks reads a table without a key, by ranges of blocks. columns is the SELECT list.
func (c *reader) readBlocks(conn *pgconn.PgConn, columns string) error {
	err := c.takeSnapshot(conn)
	if err == nil {
		err = c.readRanges(conn, columns)
	}
	if errors.Is(err, errRewind) {
		c.send(&RowBatch{Rewind: true})
		return nil
	}
	return err
}

// takeSnapshot begins the transaction for the table copy, and sends the snapshot to the caller of Read in an empty
// batch. The caller has skipped some transactions in the replication stream, and the snapshot must see all of them.
// Postgres streams a transaction before making it visible, so takeSnapshot may have to retry.
func (c *reader) takeSnapshot(conn *pgconn.PgConn) error {
	answer := make(chan []uint32, 1)
	c.send(&RowBatch{Skipped: answer})
	var skipped []uint32
	select {
	case skipped = <-answer:
	case <-c.ctx.Done():
		return c.ctx.Err()
	}
	for attempt := range pgsession.ShortWaitAttempts {
		results, err := conn.Exec(c.ctx, "BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT pg_current_snapshot(); "+
			"SET LOCAL enable_seqscan = off; SAVEPOINT chunk").ReadAll()
		if err != nil {
			return err
		}
		s := pgsql.ParseSnapshot(string(results[1].Rows[0][0]))
		if !slices.ContainsFunc(skipped, func(xid uint32) bool { return !s.Sees(xid) }) {
			c.batch = &RowBatch{First: true, Snapshot: s}
			return c.sendBatch()
		}
		if err := conn.Exec(c.ctx, "ROLLBACK").Close(); err != nil {
			return err
		}
		if err := pgsession.Backoff(c.ctx, attempt); err != nil {
			return err
		}
	}
	// Some skipped transactions are still invisible. Restart the copy: the next Read waits for them without blocking
	// the replication stream.
	return errRewind
}

// filesSQL checks whether the table with the OID %[1]d has been rewritten since the snapshot was taken, using functions
// that ignore the snapshot. It returns three values: whether the table still has the same files and partitions, the
// number of blocks in its largest file, and whether the user may read ctid.
const filesSQL = `
WITH RECURSIVE tree AS (
	SELECT %[1]d::oid AS oid UNION SELECT inhrelid FROM tree JOIN pg_inherits ON inhparent = tree.oid AND NOT inhdetachpending
), files AS (SELECT oid, relfilenode FROM pg_class WHERE oid = ANY (ARRAY(TABLE tree)) AND relkind = 'r')
SELECT coalesce(bool_and(pg_relation_filenode(oid) IS NOT DISTINCT FROM relfilenode), true)
	AND NOT EXISTS (SELECT oid FROM files WHERE oid <> %[1]d EXCEPT SELECT relid::oid FROM pg_partition_tree(%[1]d)),
	max(pg_relation_size(oid)) / current_setting('block_size')::int, has_column_privilege(%[1]d::oid, 'ctid', 'SELECT')
FROM files`

// readRanges sends all rows that the snapshot sees.
func (c *reader) readRanges(conn *pgconn.PgConn, columns string) error {
	lock := "SELECT FROM " + c.From + " LIMIT 0; " + fmt.Sprintf(filesSQL, c.OID) + "; " + c.definitionSQL()
	chunkBytes := int64(c.ChunkBytes)
	// Start with a small range: TOAST values can make rows large, and the range is read from each table partition.
	for from, blocks := int64(0), max(1, chunkBytes/blockBytes>>8); ; {
		results, err := conn.Exec(c.ctx, lock).ReadAll()
		if err != nil {
			return err
		}
		condition, err := c.checkDefinition(results[2].Rows[0])
		if err != nil {
			return err
		}
		row, last := results[1].Rows[0], true
		if string(row[0]) != "t" { // the table has been rewritten, and may look empty to the snapshot
			return errRewind
		}
		// Limit the chunk to a block range if the role may read ctid. Otherwise read all rows in one chunk.
		if string(row[2]) == "t" {
			condition += fmt.Sprintf(" AND ctid >= '(%d,0)'", from)
			if last = from+blocks >= pgsql.ParseInt(string(row[1])); !last {
				condition += fmt.Sprintf(" AND ctid < '(%d,0)'", from+blocks)
			}
		}
		c.newBatch()
		c.rows, c.bytes = 0, 0
		sql := fmt.Sprintf("COPY (SELECT %s FROM %s WHERE %s) TO STDOUT; ROLLBACK TO chunk", columns, c.From, condition)
		if _, err := conn.CopyTo(c.ctx, c, sql); err != nil {
			return err
		}
		c.batch.Last = last
		if err := c.sendBatch(); err != nil || last {
			return err
		}
		from += blocks
		blocks = max(1, min(8*blocks, blocks*chunkBytes/max(int64(c.bytes), blocks*blockBytes)))
	}
}
