package postgres

import (
	"context"
	"crypto/rand"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/jackc/pglogrepl"

	"leat/connectors/sources/postgres/chunks"
	"leat/connectors/sources/postgres/pgsql"
	"leat/log"
	"leat/queries/source/store"
)

// Tables are copied one at a time, while the stream continues:
//
//  1. A logical message begins the copy. After that message, the stream has all changes of the table, in the shape of
//     the copy.
//  2. Chunks are read in key order, and stored between the changes. A chunk may be newer than the stream, because the
//     changes in between are stored after it. A row that is older than a stored change is skipped.
//  3. A second message is written after the last read. When it arrives, the newest record of each key is correct,
//     unless it predates the copy. Those keys are deleted, and the table joins the cut.

const (
	// trackedBytes limits the memory of each of the maps tableCopy.changed and tableCopy.ahead.
	trackedBytes = 8 << 20
	// trackedOverhead is about what an entry of a map takes besides its key.
	trackedOverhead = 64
	// urgentWait is how long the replication stream pauses for the next row batch while tableCopy.urgent is set. The pause
	// is limited because the goroutine that reads the table may be waiting for a lock.
	urgentWait = 100 * time.Millisecond
)

// tableCopy is the state of the table copy in progress. Until the logical message that begins the copy has arrived, the
// table is in the state Waiting.
type tableCopy struct {
	table *table
	shape shape
	from  string // the table in a FROM clause
	order chunks.KeyOrder

	keyless keylessCopy // unused if the table has a key

	rowBatches chan *chunks.RowBatch // from the reader goroutine; nil if there is none
	cancel     context.CancelFunc    // ends that goroutine

	// Every later chunk sees at least the transactions that snapshot sees. changed holds the keys that were changed by
	// streamed transactions that snapshot does not see. It maps each key to the ID of the last such transaction.
	snapshot     pgsql.Snapshot
	changed      map[string]uint32
	changedBytes int

	// urgent pauses the replication stream until the next chunk arrives. It is set when a change that snapshot does not
	// see needs a query for its TOAST values, which is slow. The next chunk's snapshot sees all changes that have
	// queued up, so these need no such query.
	urgent       bool
	lastRowBatch time.Time // when the last row batch was stored

	// emitted and arrived count the logical messages that this copy has written to the WAL and has received back.
	// awaited is the content of the last message written, or "" once it has arrived.
	emitted, arrived int
	awaited          string
	// These fields track which records may be newer than the replication stream. They hold the numbers of logical
	// messages, counted from 1. Until message allAhead has arrived, any record may be newer. For a key whose row was
	// read again after the last chunk, that lasts until message ahead[key]. needed is the highest of all these numbers.
	allAhead, needed int
	ahead            map[string]int
	aheadBytes       int
}

// copier copies the tables that need it, one at a time. The copy in progress is tableSet.copying.
type copier struct {
	*session
	tx             *transaction
	progress       *progress
	tables         *tableSet
	examiner       *examiner
	partitionCache *partitionCache
	reviewer       *reviewer
	verifier       *verifier

	idle uint64 // the last tableSet.epoch in which no table needed a copy
}

// scheduleCopy starts the next table copy if none is in progress. If the current copy is not waiting for anything,
// scheduleCopy starts its reader or writes its final logical message.
func (cp *copier) scheduleCopy() error {
	for cp.tables.copying == nil && cp.idle != cp.tables.epoch {
		t := cp.nextToCopy()
		if t == nil {
			cp.idle = cp.tables.epoch
			break
		}
		if cp.partitionCache.awaitsReconnect(t) {
			break
		}
		if err := cp.newCopy(t); err != nil {
			return err
		}
		if err := cp.verifier.save(); err != nil {
			return err
		}
	}
	switch c := cp.tables.copying; {
	case c == nil || c.rowBatches != nil || c.awaited != "":
		return nil
	case c.table.detail.Read:
		return cp.emitForCopy()
	}
	cp.startReader()
	return nil
}

// nextToCopy returns the table to copy next, or nil if none needs a copy. A table in the state Copying comes first;
// there is at most one.
func (cp *copier) nextToCopy() *table {
	for _, is := range []func(*table) bool{
		func(t *table) bool { return t.state == store.Copying },
		func(t *table) bool { return t.state == store.Waiting },
		func(t *table) bool { return t.hasQueuedCopy() && !t.isChangingColumns() },
		(*table).isRequested,
	} {
		if i := slices.IndexFunc(cp.tables.all, is); i >= 0 {
			return cp.tables.all[i]
		}
	}
	return nil
}

// newCopy makes t the current copy, unless t turns out to have a problem or to need a new connection.
func (cp *copier) newCopy(t *table) error {
	if err := cp.reviewer.observeTable(t); err != nil {
		return err
	}
	if t.state == store.Stopped || cp.partitionCache.awaitsReconnect(t) {
		return nil
	}
	c := &tableCopy{table: t, shape: t.detail.Shape, from: t.seen.Name, ahead: map[string]int{}, allAhead: 1, needed: 1}
	if t.state == store.Waiting {
		c.shape = shapeOf(t.seen)
	}
	if !c.shape.Partitioned {
		c.from = "ONLY " + c.from
	}
	var err error
	if c.order, err = chunks.LoadKeyOrder(cp.ctx, cp.control, c.shape.OID, c.shape.Columns, c.shape.Key); err != nil {
		return err
	}
	cp.tables.copying = c
	if t.state == store.Following { // no starting message is needed: all changes of t are already being stored
		cp.beginQueuedCopy()
	}
	if cp.tables.copying != nil {
		cp.rewindKeyless()
	}
	return nil
}

func (cp *copier) beginCopy(reason string) {
	t := cp.tables.copying.table
	cp.tables.reshape(t, cp.tables.copying.shape)
	t.state, t.detail.Start = store.Copying, t.writer.Next()
	t.describe(func(d *store.Table) { d.Reason, d.Request, d.Copied, d.Estimated = reason, t.Request, 0, t.seen.Rows })
}

// dropTruncated discards what the copy has read of its table, which has just been truncated.
func (cp *copier) dropTruncated() {
	cp.tables.copying.dropChunk()
	cp.rewindKeyless()
}

// dropChunk stops the reader goroutine, and discards the rows that it has read but that are not stored yet. The next
// reader will see all changes that are stored now.
func (c *tableCopy) dropChunk() {
	if c.rowBatches != nil {
		c.cancel()
	}
	c.rowBatches, c.changed, c.changedBytes = nil, nil, 0
	c.urgent = false
}

func (cp *copier) startReader() {
	cp.rewindKeyless()
	c := cp.tables.copying
	ctx, cancel := context.WithCancel(cp.ctx)
	c.rowBatches, c.cancel, c.changed = make(chan *chunks.RowBatch, 1), cancel, map[string]uint32{}
	t, rowBatches := c.table, c.rowBatches
	what := chunks.Table{
		Name: t.Name, OID: c.shape.OID, Columns: c.shape.Columns, From: c.from, Order: c.order, After: t.detail.After,
		Filter: t.seen.Filter, AwaitsAll: cp.lacksInserts(t),
	}
	if t.state == store.Copying {
		what.Layout, what.Within = t.layout, anyOf(t.detail.Partitions.Copying)
	}
	config := chunks.Config{
		Dialer: cp.dialer, Connection: cp.Connection, Control: cp.control, RunCtx: cp.ctx, Slot: cp.slot,
		ChunkBytes: cp.config.ChunkBytes, MaxRecordBytes: cp.MaxRecordBytes, Report: cp.Report, Go: cp.background,
	}
	cp.background(func() error { return chunks.Read(ctx, config, what, rowBatches) })
}

// noteChange records that the current transaction has changed the row with this key. A chunk that does not see the
// transaction then cannot overwrite the change.
func (cp *copier) noteChange(key []byte) {
	c, xid := cp.tables.copying, cp.tx.xid
	if c.rowBatches == nil || c.snapshot.Sees(xid) {
		return
	}
	known := len(c.changed)
	c.changed[string(key)] = xid
	if len(c.changed) > known {
		c.changedBytes += len(key) + trackedOverhead
	}
	if c.changedBytes > trackedBytes {
		c.dropChunk()
	}
}

// noteRead records that the row with this key has been queried directly from the table, so its record may be newer than
// the replication stream.
func (c *tableCopy) noteRead(key []byte) {
	if !c.table.detail.Read {
		return
	}
	c.needed = c.emitted + 1
	c.ahead[string(key)] = c.needed
	if c.aheadBytes += len(key) + trackedOverhead; c.aheadBytes > trackedBytes {
		c.allAhead, c.ahead, c.aheadBytes = c.needed, map[string]int{}, 0
	}
}

// mayBeAhead reports whether the record of key may reflect changes that the replication stream has not delivered yet.
func (c *tableCopy) mayBeAhead(key []byte) bool {
	return !c.table.detail.Read || max(c.allAhead, c.ahead[string(key)]) > c.arrived
}

func copyHeaders() log.Headers {
	return log.Headers(nil).Append([]byte(store.HeaderOperation), []byte(store.OpCopy))
}

// storeRowBatch handles a row batch from the reader goroutine. Usually it writes the rows to the table's topic.
func (cp *copier) storeRowBatch(p *chunks.RowBatch) error {
	c, t := cp.tables.copying, cp.tables.copying.table
	switch {
	case p.Problem != "":
		from := c.from
		if err := cp.reviewer.observeTable(t); err != nil {
			return err
		}
		if c.from != from { // the table has been renamed, and the next reader uses the new name
			return cp.verifier.save()
		}
		if cp.tables.copying == c && t.isPartlyCopied() {
			cp.tables.recopy(t, partitionsChanged)
		} else if cp.tables.copying == c { // the catalogs do not explain the problem
			cp.tables.stop(t, p.Problem)
		}
		return cp.verifier.save()
	case t.state == store.Waiting: // the copy has not begun: the reader has only waited for writers
		c.dropChunk()
		return cp.emitForCopy()
	case c.shape.isKeyless():
		return cp.storeKeyless(p)
	case p.First:
		if err := cp.noteCopiedPartitions(t, p.Partitions); err != nil {
			return err
		} else if cp.tables.copying != c {
			return cp.verifier.save()
		}
		c.snapshot, c.changedBytes, c.urgent = p.Snapshot, 0, false
		maps.DeleteFunc(c.changed, func(_ string, xid uint32) bool { return c.snapshot.Sees(xid) })
		for key := range c.changed {
			c.changedBytes += len(key) + trackedOverhead
		}
	}
	headers := copyHeaders()
	for key, row := range p.Records() {
		if _, newer := c.changed[string(key)]; !newer {
			t.writer.Put(headers, key, row)
		}
	}
	t.detail.After, t.detail.Read = p.After, p.Last
	t.describe(func(d *store.Table) { d.Copied += int64(p.Len()) })
	p.Release()
	if t.detail.Read {
		c.dropChunk()
		c.allAhead, c.needed = c.emitted+1, c.emitted+1
	}
	defer func() { c.lastRowBatch = time.Now() }() // time spent storing is not the reader's delay
	return cp.verifier.save()
}

// emitForCopy writes the logical message that begins or ends the copy. It first reads the table's definition again, and
// writes nothing if that cancels the copy.
func (cp *copier) emitForCopy() error {
	c := cp.tables.copying
	if err := cp.reviewer.observeTable(c.table); err != nil {
		return err
	}
	if cp.tables.copying == c {
		c.emitted++
		c.awaited = rand.Text()
		if _, err := cp.emit(c.awaited); err != nil {
			return err
		}
	}
	return cp.verifier.save()
}

// messageArrived begins or ends the copy if the copy is waiting for the logical message m. The new state is stored when
// the Commit message of m's transaction arrives.
func (cp *copier) messageArrived(m *pglogrepl.LogicalDecodingMessage) error {
	if c := cp.tables.copying; c == nil || c.awaited == "" || m.Prefix != cp.slot || string(m.Content) != c.awaited {
		return nil
	}
	c, t := cp.tables.copying, cp.tables.copying.table
	c.awaited, c.arrived = "", c.emitted
	if t.state == store.Waiting && cp.lacksInserts(t) {
		return cp.addInserts()
	}
	if t.state == store.Waiting {
		cp.beginCopy(t.writer.Table().Reason)
		cp.tables.reviewVersions(t)
		return cp.examiner.loadBounds(t, t.seen)
	}
	if c.needed > c.arrived { // rows were read after m was written, so another message is needed
		maps.DeleteFunc(c.ahead, func(_ string, needed int) bool { return needed <= c.arrived })
		return nil
	}
	if ok, err := cp.deleteOldKeys(t); err != nil {
		return fmt.Errorf("delete the rows that %s does not have any more: %w", t.Name, err)
	} else if !ok {
		return nil
	}
	if ok, err := cp.finishKeyless(); !ok {
		return err
	}
	cp.tables.endCopy()
	d := t.detail
	t.state = store.Following
	t.detail = detail{Shape: d.Shape, Truncated: d.Truncated, Horizon: d.Horizon, Partitions: d.Partitions, Enums: d.Enums}
	t.detail.Partitions.Copying = nil
	t.describe(nil)
	cp.Logger.Info("a table has been copied", "table", t.Name, "rows", t.writer.Table().Copied)
	return nil
}
