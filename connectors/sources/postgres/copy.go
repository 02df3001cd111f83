package postgres

import (
	"context"
	"crypto/rand"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/jackc/pglogrepl"

	"leat/connectors/sources/postgres/chunks"
	"leat/connectors/sources/postgres/pgsql"
	"leat/log"
	"leat/queries/source/store"
)

// The tables are copied one after the other, beside the stream:
//
//  1. A logical message begins the copy. The stream after it has all changes of the table, in the copy's shape.
//  2. Chunks are read in the order of the key, and stored between the changes. A chunk that is newer than the stream
//     does no harm, because the changes in between follow it. A row that is older than a stored change is left out.
//  3. Another message follows the last read. When it arrives, the newest record of each key is right, unless it is from
//     before the copy. Those keys are deleted, and the table joins the cut.

const (
	// trackedBytes limits the memory for each of the sets of keys in a tableCopy.
	trackedBytes = 8 << 20
	// trackedOverhead is about what an entry of a map takes besides its key.
	trackedOverhead = 64
	// urgentWait is the time without a piece after which the stream stops waiting for an urgent copy, because its reader
	// may be waiting for a lock.
	urgentWait = 100 * time.Millisecond
)

// tableCopy is the copy that is in progress. Its table is in the state Waiting during the first step.
type tableCopy struct {
	table *table
	shape shape
	from  string // the table in a FROM clause
	order chunks.KeyOrder

	keyless keylessCopy // unused if the table has a key

	pieces chan *chunks.Piece // from the goroutine that reads; nil if there is none
	cancel context.CancelFunc // ends that goroutine

	// snapshot is not newer than that of any chunk that is yet to come. changed has the keys that the stream has changed
	// in transactions which it does not see, each with the last of them.
	snapshot     pgsql.Snapshot
	changed      map[string]uint32
	changedBytes int

	// A change that snapshot does not see may need a query for its long values, which is far slower than the stream. The
	// copy is urgent then: the stream waits for the next chunk, whose snapshot sees all changes that have queued up.
	urgent    bool
	lastPiece time.Time // when it was stored

	// The messages are numbered from 1. awaited is the content of the last one, or "" if that has arrived.
	emitted, arrived int
	awaited          string
	// Until the message with the number allAhead has arrived, any record may be newer than the stream. ahead has that
	// number for the keys that were read later. needed is the greatest of them all.
	allAhead, needed int
	ahead            map[string]int
	aheadBytes       int
}

// scheduleCopy starts the next copy or the next step of the current one, if it is time for that.
func (r *run) scheduleCopy() error {
	for r.copy == nil && r.idle != r.epoch {
		t := r.nextToCopy()
		if t == nil {
			r.idle = r.epoch
			break
		}
		if r.awaitsRenewal(t) {
			break
		}
		if err := r.newCopy(t); err != nil {
			return err
		}
		if err := r.save(); err != nil {
			return err
		}
	}
	switch c := r.copy; {
	case c == nil || c.pieces != nil || c.awaited != "":
		return nil
	case c.table.detail.Read:
		return r.emitForCopy()
	}
	r.startReader()
	return nil
}

// nextToCopy returns nil if no table needs a copy. At most one table is in the state Copying, and it comes first.
func (r *run) nextToCopy() *table {
	for _, is := range []func(*table) bool{
		func(t *table) bool { return t.state == store.Copying },
		func(t *table) bool { return t.state == store.Waiting },
		func(t *table) bool { return t.hasQueuedCopy() && !t.isChangingColumns() },
		(*table).isRequested,
	} {
		if i := slices.IndexFunc(r.tables, is); i >= 0 {
			return r.tables[i]
		}
	}
	return nil
}

// newCopy sets r.copy, unless the table turns out to have a problem or to need a new stream.
func (r *run) newCopy(t *table) error {
	if err := r.inspect(t); err != nil || t.state == store.Stopped || r.awaitsRenewal(t) {
		return err
	}
	c := &tableCopy{table: t, shape: t.detail.Shape, from: t.seen.Name, ahead: map[string]int{}, allAhead: 1, needed: 1}
	if t.state == store.Waiting {
		c.shape = shapeOf(t.seen)
	}
	if !c.shape.Parted {
		c.from = "ONLY " + c.from
	}
	var err error
	if c.order, err = chunks.LoadKeyOrder(r.ctx, r.control, c.shape.OID, c.shape.Columns, c.shape.Key); err != nil {
		return err
	}
	r.copy = c
	if t.state == store.Following { // the stream has all of its changes already
		r.beginQueuedCopy()
	}
	if r.copy != nil {
		r.rewindKeyless()
	}
	return nil
}

func (r *run) beginCopy(reason string) {
	t := r.copy.table
	r.reshape(t, r.copy.shape)
	t.state, t.detail.Start = store.Copying, t.writer.Next()
	t.describe(func(d *store.Table) { d.Reason, d.Request, d.Copied, d.Estimated = reason, t.Request, 0, t.seen.Rows })
}

func (r *run) endCopy() {
	r.dropChunk()
	r.copy = nil
	r.epoch++
}

// copyOf returns the copy that is in progress if it is that of t, and otherwise nil.
func (r *run) copyOf(t *table) *tableCopy {
	if r.copy != nil && r.copy.table == t {
		return r.copy
	}
	return nil
}

// endCopyOf ends the copy of t, if it is in progress.
func (r *run) endCopyOf(t *table) {
	if r.copyOf(t) != nil {
		r.endCopy()
	}
}

// followRename makes a copy of t that is in progress use the name that was observed last.
func (r *run) followRename(t *table) {
	if c := r.copyOf(t); c != nil {
		if name := strings.TrimPrefix(c.from, "ONLY "); name != t.seen.Name {
			r.dropChunk()
			c.from = strings.TrimSuffix(c.from, name) + t.seen.Name
		}
	}
}

// dropTruncated discards what the copy has read of its table, which has just been truncated.
func (r *run) dropTruncated() {
	r.dropChunk()
	r.rewindKeyless()
}

// dropChunk discards the rows that have been read but not stored. The next reader sees all changes that are stored now.
func (r *run) dropChunk() {
	c := r.copy
	if c.pieces != nil {
		c.cancel()
	}
	c.pieces, c.changed, c.changedBytes = nil, nil, 0
	c.urgent = false
}

func (r *run) startReader() {
	r.rewindKeyless()
	c := r.copy
	ctx, cancel := context.WithCancel(r.ctx)
	c.pieces, c.cancel, c.changed = make(chan *chunks.Piece, 1), cancel, map[string]uint32{}
	config := chunks.Config{
		Dialer: r.kind.dialer, Connection: r.Connection, Control: r.control, RunCtx: r.ctx, Slot: r.slot,
		ChunkBytes: r.config.ChunkBytes, MaxRecordBytes: r.MaxRecordBytes, Report: r.Report, Go: r.background,
	}
	t, pieces := c.table, c.pieces
	what := chunks.Table{
		Name: t.Name, OID: c.shape.OID, Columns: c.shape.Columns, From: c.from, Order: c.order, After: t.detail.After,
		Filter: t.seen.Filter, AwaitsAll: r.lacksInserts(t),
	}
	if t.state == store.Copying {
		what.Layout, what.Within = t.layout, anyOf(t.detail.Parts.Copying)
	}
	r.background(func() error { return chunks.Read(ctx, config, what, pieces) })
}

// noteChange keeps the chunk that is being read from overwriting a change that it does not see.
func (r *run) noteChange(key []byte) {
	c, xid := r.copy, r.transaction.xid
	if c.pieces == nil || c.snapshot.Sees(xid) {
		return
	}
	known := len(c.changed)
	c.changed[string(key)] = xid
	if len(c.changed) > known {
		c.changedBytes += len(key) + trackedOverhead
	}
	if c.changedBytes > trackedBytes {
		r.dropChunk()
	}
}

// noteRead notes that the record of a key may be newer than the stream.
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

// mayBeAhead reports whether the record of a key may be newer than the stream.
func (c *tableCopy) mayBeAhead(key []byte) bool {
	return !c.table.detail.Read || max(c.allAhead, c.ahead[string(key)]) > c.arrived
}

func copyHeaders() log.Headers {
	return log.Headers(nil).Append([]byte(store.HeaderOperation), []byte(store.OpCopy))
}

// storePiece stores what the reader has sent.
func (r *run) storePiece(p *chunks.Piece) error {
	c, t := r.copy, r.copy.table
	switch {
	case p.Problem != "":
		from := c.from
		if err := r.inspect(t); err != nil {
			return err
		}
		if c.from != from { // the table has been renamed, and the next reader uses the new name
			return r.save()
		}
		if r.copy == c && t.isPartlyCopied() {
			r.copyAgain(t, partitionsChanged)
		} else if r.copy == c { // the catalogs do not explain it
			r.stop(t, p.Problem)
		}
		return r.save()
	case t.state == store.Waiting: // the reader has only waited for the writers of the table
		r.dropChunk()
		return r.emitForCopy()
	case c.shape.isKeyless():
		return r.storeKeyless(p)
	case p.First:
		if err := r.noteCopiedPartitions(t, p.Partitions); err != nil {
			return err
		} else if r.copy != c {
			return r.save()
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
		r.dropChunk()
		c.allAhead, c.needed = c.emitted+1, c.emitted+1
	}
	defer func() { c.lastPiece = time.Now() }() // a slow log is not the reader's delay
	return r.save()
}

// emitForCopy writes the message that begins or ends the copy, if the table is still as the copy expects.
func (r *run) emitForCopy() error {
	c := r.copy
	if err := r.inspect(c.table); err != nil {
		return err
	}
	if r.copy == c {
		c.emitted++
		c.awaited = rand.Text()
		if _, err := r.control.Emit(r.ctx, r.slot, c.awaited); err != nil {
			return err
		}
	}
	return r.save()
}

// messageArrived begins or ends the copy if it is waiting for the logical message m. The commit of the message's
// transaction stores that.
func (r *run) messageArrived(m *pglogrepl.LogicalDecodingMessage) error {
	if c := r.copy; c == nil || c.awaited == "" || m.Prefix != r.slot || string(m.Content) != c.awaited {
		return nil
	}
	c, t := r.copy, r.copy.table
	c.awaited, c.arrived = "", c.emitted
	if t.state == store.Waiting && r.lacksInserts(t) {
		return r.addInserts()
	}
	if t.state == store.Waiting {
		r.beginCopy(t.writer.Table().Reason)
		r.reviewVersions(t)
		return r.loadBounds(t, t.seen)
	}
	if c.needed > c.arrived { // rows have been read since the message was written, so another one follows
		maps.DeleteFunc(c.ahead, func(_ string, needed int) bool { return needed <= c.arrived })
		return nil
	}
	if ok, err := r.deleteOldKeys(t); err != nil {
		return fmt.Errorf("delete the rows that %s does not have any more: %w", t.Name, err)
	} else if !ok {
		return nil
	}
	if ok, err := r.finishKeyless(); !ok {
		return err
	}
	r.endCopy()
	d := t.detail
	t.state = store.Following
	t.detail = detail{Shape: d.Shape, Truncated: d.Truncated, Horizon: d.Horizon, Parts: d.Parts, Enums: d.Enums}
	t.detail.Parts.Copying = nil
	if t.suspicion == nil {
		t.keepIdentity(t.seen)
	}
	t.describe(nil)
	r.Logger.Info("a table has been copied", "table", t.Name, "rows", t.writer.Table().Copied)
	return nil
}
