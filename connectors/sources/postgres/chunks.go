package postgres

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

	"leat/connectors/sources/postgres/pgerror"
	"leat/connectors/sources/postgres/pgsession"
	"leat/connectors/sources/postgres/pgsql"
	"leat/connectors/sources/postgres/pgtext"
)

const (
	// pieceBytes is the size from which the rows of a chunk are passed on. A change waits at most for one such piece.
	pieceBytes = 256 << 10
	// readBufferBytes is the size of the buffer for the socket.
	readBufferBytes = 64 << 10
)

// piece has some rows of a chunk, as records.
type piece struct {
	bytes []byte
	ends  []recordEnd
	after [][]byte // the texts of the key of the last row so far

	first      bool           // of its chunk
	snapshot   pgsql.Snapshot // not newer than that of its chunk
	partitions []uint32       // the OIDs of those that its chunk reads, if it is the first piece
	last       bool           // of the table
	problem    string         // why the table cannot be read, and what helps; the other fields are empty then

	// These are for a table without a key. A piece that has one of them has nothing else.
	skipped chan<- []uint32 // the reader is about to take its snapshot, and waits for keylessCopy.skipped
	rewind  bool            // see errRewind

	spare chan<- *piece
}

// recordEnd has the positions in piece.bytes at which the key and the row of a record end.
type recordEnd struct{ key, row int }

// release lets the reader use the memory of the piece again.
func (p *piece) release() {
	select {
	case p.spare <- p:
	default:
	}
}

// chunkReader reads a table on a connection of its own. Each chunk is one short transaction, so that the copy does not
// keep Postgres from vacuuming.
type chunkReader struct {
	run    *run // only its constant fields are used
	name   string
	shape  shape
	from   string
	within string // the condition for the rows of a partial copy, or ""
	order  keyOrder
	filter uint32         // see introspect.Relation
	layout *pgtext.Layout // nil if the reader only has to wait for the writers of the table
	pieces chan<- *piece

	awaitsAll bool // it also has to wait for the writers of all other tables

	ctx         context.Context
	after       [][]byte // the texts of the key of the last row; nil before the first
	piece       *piece   // being filled; nil between chunks
	spare       chan *piece
	rows, bytes int // of the current chunk

	texts, keyTexts [][]byte
	unescaped       []byte
}

// rowError is the error for a row that stops its table.
type rowError string

func (e rowError) Error() string { return string(e) }

// read sends pieces until the table or ctx ends. It returns only errors that concern the whole run.
func (c *chunkReader) read(ctx context.Context) error {
	c.ctx, c.spare = ctx, make(chan *piece, 2)
	c.after = slices.Clone(c.after)
	for i := range c.after {
		c.after[i] = bytes.Clone(c.after[i])
	}
	// The transactions that are writing now may have written before the table was published. Or their changes may be
	// stored already, because Postgres streams a commit before it makes it visible.
	err := c.awaitLocks(writerModes)
	if err == nil && c.awaitsAll {
		err = c.awaitAll()
	}
	if err == nil && c.layout == nil {
		send(ctx, c.pieces, &piece{last: true})
	} else if err == nil {
		err = c.readChunks()
	}
	switch row, isRow := errors.AsType[rowError](err); {
	case err == nil || ctx.Err() != nil:
	case isRow:
		send(ctx, c.pieces, &piece{problem: string(row)})
	case pgerror.IsRefusal(err):
		send(ctx, c.pieces, &piece{problem: pgerror.Unreadable(err)})
	default:
		return fmt.Errorf("copy %s: %w", c.name, err)
	}
	return nil
}

// The modes of the locks of transactions that have written to a table or altered it, and of those that keep
// out readers.
const (
	writerModes    = "{RowExclusiveLock,AccessExclusiveLock}"
	exclusiveModes = "{AccessExclusiveLock}"
)

// holdersSQL finds the transactions that have locked the table $1 or its partitions in one of the modes $2.
const holdersSQL = `
WITH RECURSIVE tree AS (SELECT $1::oid AS oid UNION SELECT inhrelid FROM tree JOIN pg_inherits ON inhparent = tree.oid)
SELECT DISTINCT virtualtransaction, coalesce(pid, 0) FROM pg_locks
WHERE relation IN (SELECT oid FROM tree) AND database = (SELECT oid FROM pg_database WHERE datname = current_database())
AND granted AND mode = ANY ($2::text[])`

// awaitLocks waits for the transactions that have the table locked now, without joining the queue for the lock.
func (c *chunkReader) awaitLocks(modes string) error {
	r := c.run
	var awaited [][]string
	for attempt := 0; ; attempt++ {
		writers, err := r.control.Query(r.ctx, holdersSQL, fmt.Sprint(c.shape.OID), modes)
		if err != nil {
			return err
		}
		if attempt > 0 {
			writers = slices.DeleteFunc(writers, func(w []string) bool {
				prepared := w[1] == "0" // PREPARE TRANSACTION gives the locks another owner
				return !prepared && !slices.ContainsFunc(awaited, func(a []string) bool { return a[0] == w[0] })
			})
		}
		if awaited = writers; len(awaited) == 0 {
			return nil
		}
		if attempt == pgsession.PatientAttempts {
			defer r.Report("")
		}
		if attempt >= pgsession.PatientAttempts {
			if err := r.control.ReportBlockers(r.ctx, r.Report, "to copy "+c.name, `(SELECT $1::int)`,
				awaited[0][1]); err != nil {
				return err
			}
		}
		if err := pgsession.Pause(c.ctx, attempt); err != nil {
			return err
		}
	}
}

// readChunks reads the rest of the table. It gives way to a migration that has locked the table or waits for it, and
// then continues with the next row.
func (c *chunkReader) readChunks() error {
	for attempt := 0; ; attempt++ {
		gaveWay, err := c.readOnConnection()
		if err == nil || !gaveWay && pgerror.SQLState(err) != pgerror.LockNotAvailable {
			return err
		}
		if c.shape.isKeyless() { // its snapshot has ended with the connection
			send(c.ctx, c.pieces, &piece{rewind: true})
			return nil
		}
		if c.piece != nil { // c.after includes its rows
			if err := c.sendPiece(); err != nil {
				return err
			}
			attempt = 0
		}
		if err := pgsession.Pause(c.ctx, pgsession.PatientAttempts/2+attempt); err != nil {
			return err
		}
		if err := c.awaitLocks(exclusiveModes); err != nil {
			return err
		}
	}
}

// readOnConnection reads chunks until the table ends or there is an error. gaveWay means that the source has ended the
// connection for the sake of another transaction.
func (c *chunkReader) readOnConnection() (gaveWay bool, err error) {
	r := c.run
	conn, err := r.kind.dialer.Connect(c.ctx, r.Connection, func(config *pgconn.Config) {
		// The rows have to come from the index, in one process.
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
	stop := r.giveWay(session[0][0])
	defer func() { gaveWay = stop() }()
	if c.shape.isKeyless() {
		return false, c.readBlocks(conn, c.shape.columnList())
	}
	// The first chunk is meant for rows of 4 KiB, and each further one for rows like those before.
	for limit := max(1, r.config.ChunkBytes>>12); ; limit = max(1, min(8*limit, r.config.ChunkBytes/(c.bytes/c.rows))) {
		if err := c.readChunk(conn, limit); err != nil {
			return false, err
		}
		c.piece.last = c.rows < limit
		if err := c.sendPiece(); err != nil || c.rows < limit {
			return false, err
		}
	}
}

// leavesSQL follows another statement, and lists the partitions of a table that have rows of their own.
const leavesSQL = `; SELECT relid::oid FROM pg_partition_tree(%d) WHERE isleaf AND level > 0`

// readChunk sends all pieces of a chunk but the last.
func (c *chunkReader) readChunk(conn *pgconn.PgConn, limit int) error {
	// The lock comes first, because a table that has been rewritten looks empty to an older snapshot. Unlike LOCK TABLE,
	// a query needs no more than the right to read some columns.
	results, err := conn.Exec(c.ctx, "BEGIN; SELECT FROM "+c.from+" LIMIT 0; SELECT pg_current_snapshot(); "+
		c.definitionSQL()+fmt.Sprintf(leavesSQL, c.shape.OID)).ReadAll()
	if err != nil {
		return err
	}
	filter, err := c.checkDefinition(results[3].Rows[0])
	if err != nil {
		return err
	}
	columns, from := c.shape.columnList(), c.from
	if c.filter != 0 {
		from = fmt.Sprintf("(SELECT %s FROM %s WHERE %s) filtered", columns, from, filter)
	}
	if c.within != "" {
		from = fmt.Sprintf("(SELECT %s FROM %s WHERE %s) partial", columns, from, c.within)
	}
	c.newPiece()
	c.piece.first, c.piece.snapshot, c.rows, c.bytes = true, pgsql.ParseSnapshot(string(results[2].Rows[0][0])), 0, 0
	for _, row := range results[4].Rows {
		c.piece.partitions = append(c.piece.partitions, uint32(pgsql.ParseInt(string(row[0]))))
	}
	_, err = conn.CopyTo(c.ctx, c, "COPY ("+c.order.selectAfter(columns, from, c.after, limit)+") TO STDOUT; COMMIT")
	return err
}

// columnList returns the stored columns as a list for SELECT.
func (s shape) columnList() string {
	names := make([]string, len(s.Columns))
	for i, column := range s.Columns {
		names[i] = pgsql.QuoteName(column.Name)
	}
	return strings.Join(names, ", ")
}

// definitionSQL returns a query for what may have changed since the copy began: the OID of the table with its name,
// whether the columns still have their names, and the row filter. The table has to be locked. Its functions read the
// present catalogs, even in a transaction with an older snapshot.
func (c *chunkReader) definitionSQL() string {
	var numbers, names []string
	for _, column := range c.shape.Columns {
		numbers, names = append(numbers, fmt.Sprint(column.Number)), append(names, pgsql.QuoteText(column.Name))
	}
	filter := "'true'"
	if c.filter != 0 {
		filter = fmt.Sprintf("(SELECT pg_get_expr(prqual, prrelid) FROM pg_publication_rel WHERE oid = %d)", c.filter)
	}
	return fmt.Sprintf(`SELECT %s::regclass::oid, bool_and(name IS NOT DISTINCT FROM
			(pg_identify_object_as_address('pg_class'::regclass, %d, number)).object_names[3]), %s
		FROM unnest(ARRAY[%s], ARRAY[%s]) c(number, name)`, pgsql.QuoteText(strings.TrimPrefix(c.from, "ONLY ")), c.shape.OID,
		filter, strings.Join(numbers, ", "), strings.Join(names, ", "))
}

// checkDefinition takes the row of definitionSQL, and returns the condition for the rows that are published.
func (c *chunkReader) checkDefinition(row [][]byte) (filter string, err error) {
	const during = " during its copy: let the migration finish"
	switch {
	case uint32(pgsql.ParseInt(string(row[0]))) != c.shape.OID:
		return "", rowError(replaced + during)
	case string(row[1]) != "t": // a name may now be that of a column that is left out
		return "", rowError(columnsChanged + during)
	case row[2] == nil:
		return "", rowError("the row filter of the table has changed" + during)
	}
	return "(" + string(row[2]) + ")", nil
}

// Write converts a row in the text format of COPY. Postgres sends each row in a message of its own.
func (c *chunkReader) Write(line []byte) (int, error) {
	ok := c.split(line)
	if ok {
		c.keyTexts, ok = c.layout.KeyTexts(c.keyTexts[:0], c.texts)
	}
	if !ok {
		return 0, rowError("Postgres has sent a row without its key: check the definition of the table")
	}
	p := c.piece
	from := len(p.bytes)
	p.bytes = c.layout.AppendKey(p.bytes, c.keyTexts)
	keyEnd := len(p.bytes)
	p.bytes = c.layout.AppendRow(p.bytes, c.texts, nil)
	size := len(p.bytes) - from
	if size > c.run.MaxRecordBytes && len(c.keyTexts) > 0 { // see addRow for a row without a key
		return 0, rowError(pgtext.TooLarge(p.bytes[from:keyEnd], size, c.run.MaxRecordBytes))
	}
	p.ends = append(p.ends, recordEnd{keyEnd, len(p.bytes)})
	c.rows, c.bytes = c.rows+1, c.bytes+size
	if c.after == nil {
		c.after = make([][]byte, len(c.keyTexts))
	}
	for i, text := range c.keyTexts {
		c.after[i] = append(c.after[i][:0], text...)
	}
	if len(p.bytes) >= pieceBytes {
		if err := c.sendPiece(); err != nil {
			return 0, err
		}
		c.newPiece()
	}
	return len(line), nil
}

// split sets c.texts to the values of a line, and reports whether there is one for each column.
func (c *chunkReader) split(line []byte) bool {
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
	return len(c.texts) == c.layout.Columns()
}

// unescape returns the value of a field with backslashes, or nil for NULL.
func (c *chunkReader) unescape(field []byte) []byte {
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

func (c *chunkReader) newPiece() {
	select {
	case used := <-c.spare:
		c.piece = &piece{bytes: used.bytes[:0], ends: used.ends[:0], spare: c.spare}
	default:
		c.piece = &piece{spare: c.spare}
	}
}

// sendPiece gives c.piece away.
func (c *chunkReader) sendPiece() error {
	p := c.piece
	c.piece = nil
	// A crash of Postgres must not undo a transaction that the chunk has seen, because the stream would not say so.
	if p.first {
		if err := c.run.control.FlushWAL(c.run.ctx, c.run.slot); err != nil {
			return err
		}
	}
	for _, text := range c.after {
		p.after = append(p.after, append([]byte{}, text...))
	}
	if !send(c.ctx, c.pieces, p) {
		return c.ctx.Err()
	}
	return nil
}
