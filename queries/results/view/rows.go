package view

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"iter"
	"math"

	"leat/internal/fault"
	"leat/internal/memory"
	"leat/internal/readscope"
	"leat/log"
	"leat/queries/output"
	"leat/queries/stored/catalogue"
)

// Rows are the rows of a view at the end of one epoch, or of one round if the query has rounds. They do not hold up the
// query or other readers. They are not safe for concurrent use.
type Rows struct {
	// Offset is the end of that epoch or round in the result log of the query's version. The changes since begin there.
	Offset log.Offset

	table  *table
	cursor cursor
	index  index
	from   []byte // see request
	filter *filter
	copy   Copy // says which rows of the table have left the view
	// For needed: see logs.keepsWindows and logs.closed.
	keepsWindows bool
	closed       int64

	// These are set by OpenView.
	views *Views
	query *catalogue.Query
	limit int
	mark  mark

	meter    memory.Meter // nil if the rows do not count
	reserved int          // bytes

	stopped error // why selected has not returned all rows
}

// SetMeter makes the reader of the rows wait for their memory. The caller releases it.
func (rows *Rows) SetMeter(m memory.Meter) { rows.meter = m }

// reserve waits for memory. If it returns false, Close returns the error.
func (rows *Rows) reserve(bytes int) bool {
	if rows.meter != nil && bytes > rows.reserved && rows.stopped == nil {
		rows.reserved, rows.stopped = bytes, rows.meter.Reserve(bytes)
	}
	return rows.stopped == nil
}

func (rows *Rows) reserveSpare(bytes int) bool {
	return rows.meter == nil || rows.meter.ReserveSpare(bytes)
}

// Resume returns the offset with which FollowView gives the changes of the rows.
func (rows *Rows) Resume() string { return rows.mark.String() }

// All returns the rows in order. Each is valid until the next one. They are complete only if Close returns nil.
func (rows *Rows) All(ctx context.Context) iter.Seq[json.RawMessage] {
	return func(yield func(json.RawMessage) bool) {
		for r := range rows.selected(ctx) {
			if !yield(output.Readable(r.row)) {
				return
			}
		}
	}
}

// triedRows is the number of rows on which Check tries the filter.
const triedRows = 1000

// Check tries the filter on the first rows, so that a download can be refused before it begins. It must not be called
// while rows are being read.
func (rows *Rows) Check() error {
	if f := rows.filter; f != nil {
		n := 0
		for r := range rows.records() {
			f.holds(r.row)
			if n++; n == triedRows || f.failure != nil {
				break
			}
		}
	}
	return rows.filter.err()
}

// Warnings says why the filter may not select the rows that were meant.
func (rows *Rows) Warnings() []string { return rows.filter.warnings() }

// Close has to be called once. It returns the error of the filter, or a fault that can be retried if rows could not be
// read.
func (rows *Rows) Close() error { return cmp.Or(rows.cursor.Close(), rows.stopped, rows.filter.err()) }

// selected returns the records that pass the filter, up to the limit.
func (rows *Rows) selected(ctx context.Context) iter.Seq[record] {
	return func(yield func(record) bool) {
		n := 0
		for r := range rows.records() {
			if ctx.Err() != nil {
				rows.stopped = fault.New(fault.Unavailable, codeBehind, "reading the view timed out before all rows were "+
					"read; try again")
				return
			}
			if !rows.filter.holds(r.row) {
				if rows.filter.err() != nil || rows.filter.failsFromHereOn(&rows.index.ordering) {
					return
				}
				continue
			}
			if n++; !yield(r) || n == rows.limit {
				return
			}
		}
	}
}

func (rows *Rows) records() iter.Seq[record] {
	return func(yield func(record) bool) {
		// A cursor on disk holds its entry, so its memory is reserved before it is known which one that is.
		if rows.table.name.Disk && !rows.reserve(int(rows.table.largest.Load())) {
			return
		}
		for r := range scanPrefix(rows.cursor, rows.table.prefix(rows.index.Space), rows.from) {
			if rows.meter != nil && len(r.encoded) > rows.reserved {
				rows.table.noteEntry(len(r.encoded))
				if !rows.reserve(len(r.encoded)) {
					return
				}
			}
			if !rows.copy.hasDropped(r.at) && !yield(r) {
				return
			}
		}
	}
}

func (rows *Rows) isEmpty() bool {
	for range rows.records() {
		return false
	}
	return true
}

// latest returns the latest row of a group. It is valid until the cursor moves.
func (rows *Rows) latest(group []byte) (_ record, found bool) {
	r, found := rows.table.latest(rows.cursor, group)
	if !found || rows.copy.hasDropped(r.at) {
		return record{}, false
	}
	return r, true
}

// needed returns the rows before a position that the view has, or may have again after withdrawals. Those of a group
// are in the order of the log.
func (rows *Rows) needed(before log.Offset) iter.Seq[record] {
	return func(yield func(record) bool) {
		c, t := rows.cursor, rows.table
		for r := range rows.records() {
			list := []record{r}
			if rows.keepsWindows {
				key := bytes.Clone(c.Key())
				list = t.neededWindows(c, r.group, rows.closed, func(*record) {})
				c.SeekGE(key)
			}
			for _, r := range list {
				if r.at < before && !rows.copy.hasDropped(r.at) && !yield(r) {
					return
				}
			}
		}
	}
}

// scanPrefix returns the records whose keys begin with a prefix, from those on whose keys continue with from. Each is
// valid until the cursor moves.
func scanPrefix(c cursor, prefix, from []byte) iter.Seq[record] {
	return func(yield func(record) bool) {
		for ok := c.SeekGE(append(prefix, from...)); ok && bytes.HasPrefix(c.Key(), prefix); ok = c.Next() {
			if !yield(decodeRecord(c.Value())) {
				return
			}
		}
	}
}

// request says which rows are wanted.
type request struct {
	by     ordering
	from   []byte // the first key in the index, without its prefix
	filter *filter
	window *int64
	// anyEpoch accepts the epoch that the table has. Otherwise it has to reach the end of the logs.
	anyEpoch bool
	// purges makes the request delete the rows that have left the view. Only RunViews does that for large views, unless
	// it does not follow them.
	purges bool
	// yields is called between two batches with the number of records that are left. If it returns true, the request
	// ends with errBehind. It may be nil.
	yields func(left log.Offset) bool
}

// rows returns a snapshot of the view of a version.
func (v *Views) rows(ctx context.Context, q *catalogue.Query, want request) (rows *Rows, err error) {
	err = v.read(ctx, q, func(l *logs) (err error) {
		rows, err = v.open(ctx, l, want)
		return err
	})
	return rows, err
}

// read calls do with the present logs of a version. It calls it again if rows were trimmed meanwhile, or if the store
// on disk has failed. A damaged store is replaced. After a second failure, as on a full disk, it uses memory.
func (v *Views) read(ctx context.Context, q *catalogue.Query, do func(*logs) error) error {
	for l, failures := v.logsOf(q), 0; ; {
		changed := v.config.Docs.DocsChanged(q.Shard)
		err := l.load()
		if err == nil {
			l.disk = v.config.Folder != nil && failures < 2 && v.belongsOnDisk(l)
			err = do(l)
		}
		_, ofDisk := errors.AsType[diskError](err)
		switch f := fault.As(err); {
		case err == nil || f != nil && f.Code == codeBehind:
			return err
		case ctx.Err() != nil:
			return errBehind(0)
		case ofDisk:
			failures++
			continue
		case fault.KindOf(err) != fault.OutOfRange:
			return err
		}
		if now, _, err := ReadCopy(v.config.Docs, q.Shard, q.ID); err == nil && now == l.copy {
			select {
			case <-changed: // a trim is seen before its copy
			case <-ctx.Done():
			}
		}
	}
}

// open brings a table up to date and returns a snapshot of it. It works in batches, between which other requests get
// their turn. If ctx ends, the table keeps the batches so far.
func (v *Views) open(ctx context.Context, l *logs, want request) (rows *Rows, err error) {
	_, gotHaving := l.query.Places.Withdrawals()
	name := tableName{ID: l.query.ID, Disk: l.disk, GotHaving: gotHaving && l.keepsWindows()}
	if want.window != nil {
		all, err := v.open(ctx, l, request{})
		if err != nil {
			return nil, err
		}
		defer func() { _ = all.Close() }() // logs.scan has checked its error
		l, name.Windowed, name.Window = l.inWindow(*want.window, all), true, *want.window
	}
	for left := l.results.Next - l.copy.first(); rows == nil && err == nil; {
		var t *table
		if t, err = v.tables.get(name); err != nil {
			break
		}
		if ctx.Err() != nil || t.lock.Acquire(ctx, 1) != nil {
			return nil, errBehind(left)
		}
		if rows, err = v.step(ctx, t, l, &want); rows == nil && err == nil && !l.disk {
			err = v.tables.fit(t)
		}
		left = max(t.header.Target, l.results.Next) - t.header.Next
		t.lock.Release(1)
	}
	return rows, err
}

// step does one batch of the work that a table needs for a request. If none is needed, it returns the rows.
func (v *Views) step(ctx context.Context, t *table, l *logs, want *request) (*Rows, error) {
	switch usable, err := t.canFollow(ctx, l); {
	case err != nil:
		return nil, err
	case !usable:
		return nil, v.tables.drop(ctx, t)
	}
	h, now := &t.header, v.config.Clock.Now()
	ix := h.indexFor(want.by)
	if ix != nil {
		ix.used = now
	}
	switch {
	case h.Next < h.Target || h.Next < l.results.Next && (!want.anyEpoch || h.Next <= l.copy.Results):
		left := max(h.Target, l.results.Next) - h.Next
		if want.yields != nil && want.yields(left) {
			return nil, errBehind(left)
		}
		size := v.reserveBatch(left, v.batchBytes, v.planGroups)
		defer v.config.Memory.Release(size.reserved)
		return nil, t.advance(ctx, l, now, size)
	case h.Purged < l.copy.Dropped && (want.purges || !l.disk || !v.hasReplica(l.query)):
		return nil, t.purge(ctx, l.copy, v.batchBytes)
	case want.by.Path == nil:
		ix = &index{Space: latestSpace}
	case ix == nil || ix.Missing != nil:
		size := v.batchBytes
		if t.name.Disk && v.longRun.TryLock() {
			defer v.longRun.Unlock()
			size = v.runBytes
		}
		run := v.reserveBatch(h.Next-l.copy.first(), size, 0)
		defer v.config.Memory.Release(run.reserved)
		return nil, t.buildIndex(ctx, want.by, now, run.bytes)
	}
	rows := &Rows{
		Offset: h.Next, table: t, index: *ix, from: want.from, filter: want.filter, keepsWindows: l.keepsWindows(),
		copy: l.copy,
	}
	rows.closed = l.closed
	if h.Next < l.results.Next {
		rows.closed = math.MinInt64
	}
	c, err := t.store.cursor(t.bounds())
	if err != nil {
		return nil, err
	}
	rows.cursor = c
	return rows, nil
}

// canFollow reports whether a table can follow the logs. A new table begins at their first record.
func (t *table) canFollow(ctx context.Context, l *logs) (bool, error) {
	h := &t.header
	if h.Name.ID == "" {
		*h = header{Name: t.name, Copy: l.copy, Next: l.copy.first(), Target: l.copy.first(), Purged: l.copy.Dropped}
		t.verified = true
	}
	// The table is ahead if another request has seen a later trim, or if the replica is still applying its raft log.
	ahead := func() bool { return h.Copy.Results > l.copy.Results || !t.verified && h.Target > l.results.Next }
	if ahead() {
		if err := cmp.Or(l.topics.Barrier(readscope.Without(ctx), l.query.Shard), l.load()); err != nil || ahead() {
			return false, err
		}
	}
	if !t.verified {
		ms, _ := output.TimeAt(l.topics, l.topic, 0, h.Target-1)
		t.verified = ms == h.TargetMs || h.Target == l.results.First
	}
	trimmed := h.Next < l.copy.Results && h.Copy != l.copy
	return t.verified && !trimmed && !t.dropped, nil
}
