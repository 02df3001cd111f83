// Package chunks reads the existing rows of a table, on a separate connection, so that a source can copy them. It reads
// in chunks of one COPY statement each, holds locks only briefly, and yields to the user's migrations. For a table with
// a key, each chunk is a short transaction, so that the copy does not hold back vacuum.
package chunks

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgproto3"

	"leat/connectors/sources/postgres/introspect"
	"leat/connectors/sources/postgres/pgerror"
	"leat/connectors/sources/postgres/pgsession"
	"leat/connectors/sources/postgres/pgsql"
	"leat/connectors/sources/postgres/pgtext"
	"leat/internal/lists"
)

const (
	// batchBytes is the size at which Read sends a batch of rows to its caller. It is small, because the caller does
	// not process the replication stream while it stores a batch.
	batchBytes = 256 << 10
	// readBufferBytes is the size of the buffer for the socket.
	readBufferBytes = 64 << 10
)

// These texts describe changes of a table's definition to the user. Such a change stops a copy in progress, and is also
// a reason for the source to copy the table again.
const (
	TableReplaced  = "the table has been replaced by another one with the same name"
	ColumnsChanged = "the columns of the table have changed"
)

// Config holds the settings and connections that all table copies of a running source share.
type Config struct {
	Dialer     *pgsession.Dialer
	Connection string
	Control    *pgsession.Control
	// RunCtx is the context for statements on Control. It outlives a single table's copy, because canceling a statement
	// would close that shared connection.
	RunCtx context.Context
	Slot   string // the replication slot's name, used as the prefix of logical decoding messages

	ChunkBytes     int // target size of the rows that one COPY statement reads
	MaxRecordBytes int // size limit for a record: its key and value together

	// Report and Go are functions because they belong to the run, whose package imports this one.
	Report func(waiting string)    // tells the user what the copy is waiting for; "" clears it
	Go     func(work func() error) // runs work in a goroutine; an error from work stops the source
}

// Table describes a Postgres table and which of its rows to copy.
type Table struct {
	Name    string // the table's name in error messages
	OID     uint32
	Columns []introspect.Column
	From    string         // the table's SQL name for a FROM clause, possibly with ONLY
	Within  string         // SQL condition that limits the copy to some partitions, or ""
	Order   KeyOrder       // the key columns by which rows are read in order; empty if the table has no key
	After   [][]byte       // the key of the last row copied, in text format; nil to start at the first row
	Filter  uint32         // OID of the pg_publication_rel row with the row filter, or 0
	Layout  *pgtext.Layout // converts rows to records; if nil, Read only waits for in-flight writes to the table

	AwaitsAll bool // before copying, Read also waits for open write transactions on all other tables
}

// reader holds the state of one call of Read. It advances Table.After with each row.
type reader struct {
	Config
	Table
	ctx     context.Context
	batches chan<- *RowBatch

	batch       *RowBatch // the batch that Write is filling; nil between COPY statements
	spare       chan *RowBatch
	rows, bytes int // number and size of the rows that the current COPY has returned so far

	texts, keyTexts [][]byte
	unescaped       []byte
}

// rowError is a problem that stops the replication of one table, but not the whole source. Its text is shown to the
// user.
type rowError string

func (e rowError) Error() string { return string(e) }

// Read copies the rows of t, and sends them on the channel batches until all are sent or ctx ends. It reports a problem
// that affects only this table in RowBatch.Problem, and returns only errors that must stop the whole source.
func Read(ctx context.Context, config Config, t Table, batches chan<- *RowBatch) error {
	c := &reader{Config: config, Table: t, ctx: ctx, batches: batches, spare: make(chan *RowBatch, 2)}
	c.After = slices.Clone(c.After)
	for i := range c.After {
		c.After[i] = bytes.Clone(c.After[i])
	}
	// Wait for the transactions that are writing to the table, so that the copy sees their rows. The replication stream
	// cannot be relied on for these rows. They may have been written before the table was added to the publication. Or
	// the stream may be past them already, because Postgres streams a commit before it makes it visible.
	err := c.awaitLocks(writerModes)
	if err == nil && c.AwaitsAll {
		err = c.awaitAll()
	}
	if err == nil && c.Layout == nil {
		c.send(&RowBatch{Last: true})
	} else if err == nil {
		err = c.readChunks()
	}
	switch row, isRow := errors.AsType[rowError](err); {
	case err == nil || ctx.Err() != nil:
	case isRow:
		c.send(&RowBatch{Problem: string(row)})
	case pgerror.IsStatementError(err):
		c.send(&RowBatch{Problem: pgerror.Unreadable(err)})
	default:
		return fmt.Errorf("copy %s: %w", c.Name, err)
	}
	return nil
}

// readChunks reads the rest of the table. If a migration holds or requests a lock on the table, readChunks waits for
// the migration to finish, and then resumes at the next row.
func (c *reader) readChunks() error {
	for attempt := 0; ; attempt++ {
		yielded, err := c.readOnConnection()
		if err == nil || !yielded && pgerror.SQLState(err) != pgerror.LockNotAvailable {
			return err
		}
		// A table without a key must be read in a single snapshot, and closing the connection ends that snapshot.
		if len(c.Order) == 0 {
			c.send(&RowBatch{Rewind: true})
			return nil
		}
		// Send the partial batch now. The retry resumes at c.After, so it will not read these rows again.
		if c.batch != nil {
			if err := c.sendBatch(); err != nil {
				return err
			}
			attempt = 0
		}
		if err := pgsession.Backoff(c.ctx, pgsession.ShortWaitAttempts/2+attempt); err != nil {
			return err
		}
		if err := c.awaitLocks(exclusiveModes); err != nil {
			return err
		}
	}
}

// readOnConnection opens a connection, and reads chunks until the table ends or there is an error. yielded means that
// the source has terminated the connection because it was blocking another transaction.
func (c *reader) readOnConnection() (yielded bool, err error) {
	conn, err := c.Dialer.Connect(c.ctx, c.Connection, func(config *pgconn.Config) {
		// Force an index scan without parallel workers, so that selectAfter's query returns rows in key order.
		config.RuntimeParams["enable_sort"], config.RuntimeParams["max_parallel_workers_per_gather"] = "off", "0"
		config.BuildFrontend = func(r io.Reader, w io.Writer) *pgproto3.Frontend {
			return pgproto3.NewFrontend(bufio.NewReaderSize(r, readBufferBytes), w)
		}
	})
	if err != nil {
		return false, err
	}
	defer pgsession.Disconnect(conn)
	session, err := pgsession.Query(c.ctx, conn, pgsession.LimitLockWaitsSQL(pgsession.BriefLockWait))
	if err != nil {
		return false, err
	}
	stop := c.yieldToWaiters(session[0][0])
	defer func() { yielded = stop() }()
	if len(c.Order) == 0 {
		return false, c.readBlocks(conn, ColumnList(c.Columns))
	}
	// Choose the row limit so that a chunk has about ChunkBytes. Assume rows of 4 KiB at first, and then the average
	// row size of the previous chunk.
	for limit := max(1, c.ChunkBytes>>12); ; limit = max(1, min(8*limit, c.ChunkBytes/(c.bytes/c.rows))) {
		if err := c.readChunk(conn, limit); err != nil {
			return false, err
		}
		c.batch.Last = c.rows < limit
		if err := c.sendBatch(); err != nil || c.rows < limit {
			return false, err
		}
	}
}

// leavesSQL lists the leaf partitions of a table. It is appended to another statement.
const leavesSQL = `; SELECT relid::oid FROM pg_partition_tree(%d) WHERE isleaf AND level > 0`

// readChunk reads up to limit rows with one COPY statement. It sends each full batch, and leaves the remaining rows in
// c.batch for the caller to send.
func (c *reader) readChunk(conn *pgconn.PgConn, limit int) error {
	// Lock the table before taking the snapshot, because a rewritten table looks empty to an older snapshot. Lock it
	// with a SELECT, which unlike LOCK TABLE works for a role that has only column privileges.
	results, err := conn.Exec(c.ctx, "BEGIN; SELECT FROM "+c.From+" LIMIT 0; SELECT pg_current_snapshot(); "+
		c.definitionSQL()+fmt.Sprintf(leavesSQL, c.OID)).ReadAll()
	if err != nil {
		return err
	}
	filter, err := c.checkDefinition(results[3].Rows[0])
	if err != nil {
		return err
	}
	columns, from := ColumnList(c.Columns), c.From
	if c.Filter != 0 {
		from = fmt.Sprintf("(SELECT %s FROM %s WHERE %s) filtered", columns, from, filter)
	}
	if c.Within != "" {
		from = fmt.Sprintf("(SELECT %s FROM %s WHERE %s) partial", columns, from, c.Within)
	}
	c.newBatch()
	c.batch.First, c.batch.Snapshot, c.rows, c.bytes = true, pgsql.ParseSnapshot(string(results[2].Rows[0][0])), 0, 0
	for _, row := range results[4].Rows {
		c.batch.Partitions = append(c.batch.Partitions, uint32(pgsql.ParseInt(string(row[0]))))
	}
	_, err = conn.CopyTo(c.ctx, c, "COPY ("+c.Order.selectAfter(columns, from, c.After, limit)+") TO STDOUT; COMMIT")
	return err
}

// ColumnList returns the names of columns as a list for SELECT.
func ColumnList(columns []introspect.Column) string {
	return lists.Join(columns, ", ", func(c introspect.Column) string { return pgsql.QuoteName(c.Name) })
}

// definitionSQL returns a query for three things that may have changed since the copy began: the OID that the table's
// name resolves to, whether the columns still have their names, and the row filter. The table must be locked. The query
// uses functions that read the current catalogs, even in a transaction with an older snapshot.
func (c *reader) definitionSQL() string {
	var numbers, names []string
	for _, column := range c.Columns {
		numbers, names = append(numbers, fmt.Sprint(column.Number)), append(names, pgsql.QuoteText(column.Name))
	}
	filter := "'true'"
	if c.Filter != 0 {
		filter = fmt.Sprintf("(SELECT pg_get_expr(prqual, prrelid) FROM pg_publication_rel WHERE oid = %d)", c.Filter)
	}
	return fmt.Sprintf(`SELECT %s::regclass::oid, bool_and(name IS NOT DISTINCT FROM
			(pg_identify_object_as_address('pg_class'::regclass, %d, number)).object_names[3]), %s
		FROM unnest(ARRAY[%s], ARRAY[%s]) c(number, name)`, pgsql.QuoteText(strings.TrimPrefix(c.From, "ONLY ")), c.OID,
		filter, strings.Join(numbers, ", "), strings.Join(names, ", "))
}

// checkDefinition checks the result of definitionSQL, and returns the row filter as a condition.
func (c *reader) checkDefinition(row [][]byte) (filter string, err error) {
	const during = " during its copy: let the migration finish"
	switch {
	case uint32(pgsql.ParseInt(string(row[0]))) != c.OID:
		return "", rowError(TableReplaced + during)
	case string(row[1]) != "t":
		// A column was renamed or dropped. Its old name may now refer to a column that must not be copied.
		return "", rowError(ColumnsChanged + during)
	case row[2] == nil:
		return "", rowError("the row filter of the table has changed" + during)
	}
	return "(" + string(row[2]) + ")", nil
}

// Write converts one row in the text format of COPY. It relies on Postgres sending each row in a separate message.
func (c *reader) Write(line []byte) (int, error) {
	ok := c.split(line)
	if ok {
		c.keyTexts, ok = c.Layout.KeyTexts(c.keyTexts[:0], c.texts)
	}
	if !ok {
		return 0, rowError("Postgres has sent a row without its key: check the definition of the table")
	}
	b := c.batch
	from := len(b.bytes)
	b.bytes = c.Layout.AppendKey(b.bytes, c.keyTexts)
	keyEnd := len(b.bytes)
	b.bytes = c.Layout.AppendRow(b.bytes, c.texts, nil)
	size := len(b.bytes) - from
	// For a table without a key, the caller of Read checks the size instead.
	if size > c.MaxRecordBytes && len(c.keyTexts) > 0 {
		return 0, rowError(pgtext.TooLarge(b.bytes[from:keyEnd], size, c.MaxRecordBytes))
	}
	b.ends = append(b.ends, recordEnd{keyEnd, len(b.bytes)})
	c.rows, c.bytes = c.rows+1, c.bytes+size
	if c.After == nil {
		c.After = make([][]byte, len(c.keyTexts))
	}
	for i, text := range c.keyTexts {
		c.After[i] = append(c.After[i][:0], text...)
	}
	if len(b.bytes) >= batchBytes {
		if err := c.sendBatch(); err != nil {
			return 0, err
		}
		c.newBatch()
	}
	return len(line), nil
}

// split sets c.texts to the values of a line, and reports whether there is one for each column.
func (c *reader) split(line []byte) bool {
	line = bytes.TrimSuffix(line, []byte("\n"))
	escaped := bytes.IndexByte(line, '\\') >= 0
	c.texts, c.unescaped = c.texts[:0], c.unescaped[:0]
	for more := true; more; {
		text := line
		if end := bytes.IndexByte(line, '\t'); end >= 0 {
			text, line = line[:end], line[end+1:]
		} else {
			more = false
		}
		if escaped && bytes.IndexByte(text, '\\') >= 0 {
			text = c.unescape(text)
		}
		c.texts = append(c.texts, text)
	}
	return len(c.texts) == c.Layout.Columns()
}

// unescape decodes the backslash escapes in a COPY field. It returns nil for NULL.
func (c *reader) unescape(field []byte) []byte {
	if string(field) == `\N` {
		return nil
	}
	from := len(c.unescaped)
	for {
		i := bytes.IndexByte(field, '\\')
		if i < 0 || i == len(field)-1 {
			c.unescaped = append(c.unescaped, field...)
			return c.unescaped[from:]
		}
		b := field[i+1]
		if control := strings.IndexByte("bfnrtv", b); control >= 0 {
			b = "\b\f\n\r\t\v"[control]
		}
		c.unescaped, field = append(append(c.unescaped, field[:i]...), b), field[i+2:]
	}
}

func (c *reader) newBatch() {
	select {
	case used := <-c.spare:
		c.batch = &RowBatch{bytes: used.bytes[:0], ends: used.ends[:0], spare: c.spare}
	default:
		c.batch = &RowBatch{spare: c.spare}
	}
}

// sendBatch sends the current batch of rows to the caller of Read, and sets c.batch to nil.
func (c *reader) sendBatch() error {
	b := c.batch
	c.batch = nil
	// Flush the WAL, so that every transaction whose rows the COPY has read is durable. Otherwise a crash of Postgres
	// could undo rows that were copied, and the replication stream would never report that.
	if b.First {
		if err := c.Control.FlushWAL(c.RunCtx, c.Slot); err != nil {
			return err
		}
	}
	for _, text := range c.After {
		b.After = append(b.After, append([]byte{}, text...))
	}
	if !c.send(b) {
		return c.ctx.Err()
	}
	return nil
}

// send delivers a batch to the caller of Read. It returns false if c.ctx ends first.
func (c *reader) send(b *RowBatch) bool {
	select {
	case c.batches <- b:
		return true
	case <-c.ctx.Done():
		return false
	}
}
