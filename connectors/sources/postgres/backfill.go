package postgres

import (
	"slices"
	"time"

	"leat/connectors/sources/postgres/introspect"
	"leat/connectors/sources/postgres/pgtext"
	"leat/log"
	"leat/queries/source/store"
)

// backfill is the stored progress of rewriting the records that have outdated columns. The topic is read from its
// beginning, a few records at a time, and superseded records are skipped. The progress is stored together with the new
// records, so the backfill resumes after a failure.
type backfill struct {
	PendingColumns []string   `json:"pending_columns"` // added, dropped or renamed; some records lag behind
	At             log.Offset `json:"at,omitempty"`    // the records before this offset are done
	// Earlier lists the ranges of records that still have old columns, starting at offset At. The records after the
	// last range are up to date.
	Earlier []recordRange `json:"earlier,omitempty"`
	// Missing has, by attnum, the JSON value that each added column has in older rows.
	Missing map[int16]string `json:"missing"`
}

// recordRange is a range of records with the same columns. It begins where the one before it ends.
type recordRange struct {
	End     log.Offset `json:"end"`
	Names   []string   `json:"names"`
	Numbers []int16    `json:"numbers"`

	// These are set by prepare.
	current *pgtext.Layout // the table's present layout
	own     *pgtext.Layout // the layout of this range's records; usable only for SplitRow
	from    []int          // for each column of current: its position in own, or -1
	missing [][]byte       // for each column of current: its value if from is -1
	values  [][]byte       // scratch memory
}

// changedNames returns the column names that are in only one of a and b, or that refer to different columns in them.
func changedNames(a, b []introspect.Column) (names []string) {
	for _, pair := range [][2][]introspect.Column{{a, b}, {b, a}} {
		for _, c := range pair[0] {
			if i := indexOfNumber(pair[1], c.Number); i < 0 || pair[1][i].Name != c.Name {
				names = append(names, c.Name)
			}
		}
	}
	return names
}

// markPending compares the columns of t with the given ones, and adds the names that differ to the backfill's
// PendingColumns. It reports whether any differ. The caller must call t.describe to store the result.
func (t *table) markPending(columns []introspect.Column) bool {
	names := changedNames(t.detail.Shape.Columns, columns)
	if names == nil {
		return false
	}
	if t.detail.Backfill == nil {
		t.detail.Backfill = &backfill{Missing: map[int16]string{}}
	}
	f := t.detail.Backfill
	f.PendingColumns = slices.Compact(slices.Sorted(slices.Values(append(names, f.PendingColumns...))))
	return true
}

// endRange appends a range to f.Earlier. It covers the offsets from the end of the previous range up to end, whose
// records have the given columns.
func (f *backfill) endRange(columns []introspect.Column, end log.Offset) {
	if n := len(f.Earlier); end == f.At || n > 0 && end == f.Earlier[n-1].End {
		return
	}
	g := recordRange{End: end}
	for _, c := range columns {
		g.Names, g.Numbers = append(g.Names, c.Name), append(g.Numbers, c.Number)
	}
	f.Earlier = append(f.Earlier, g)
}

// splitRecord appends the column values of row to dst, in the order of the table's present columns, even if row was
// written with older columns. row must be the newest record of its key, and offset is its offset.
func (t *table) splitRecord(dst [][]byte, offset log.Offset, row []byte) (_ [][]byte, ok bool) {
	f := t.detail.Backfill
	if f == nil || len(f.Earlier) == 0 || offset >= f.Earlier[len(f.Earlier)-1].End {
		return t.layout.SplitRow(dst, row)
	}
	g := &f.Earlier[0]
	for i := 1; offset >= g.End; i++ {
		g = &f.Earlier[i]
	}
	if g.current != t.layout {
		g.prepare(t)
	}
	if g.values, ok = g.own.SplitRow(g.values[:0], row); !ok {
		return dst, false
	}
	for i, from := range g.from {
		if from >= 0 {
			dst = append(dst, g.values[from])
		} else {
			dst = append(dst, g.missing[i])
		}
	}
	return dst, true
}

func (g *recordRange) prepare(t *table) {
	var own shape
	for _, name := range g.Names {
		own.Columns = append(own.Columns, introspect.Column{Column: store.Column{Name: name}})
	}
	g.current, g.own, g.from, g.missing = t.layout, newLayout(own), nil, nil
	for _, c := range t.detail.Shape.Columns {
		g.from = append(g.from, slices.Index(g.Numbers, c.Number))
		g.missing = append(g.missing, []byte(t.detail.Backfill.Missing[c.Number]))
	}
}

// backfiller runs the backfills of tableSet.changing in round-robin order, between batches of the replication stream.
type backfiller struct {
	*session
	progress *progress
	tables   *tableSet
	migrator *migrator
	verifier *verifier

	// Until the time backfillAfter, pending replication messages go first. So they get at least half of the time.
	backfillAfter time.Time

	values [][]byte // buffer
	row    []byte   // buffer
}

// backfillReady returns a closed channel if backfillNext should run now, and otherwise nil.
func (bf *backfiller) backfillReady() <-chan struct{} {
	if len(bf.tables.changing) == 0 || !slices.ContainsFunc(bf.tables.changing, bf.canBackfill) ||
		len(bf.stream.Batches()) > 0 && time.Now().Before(bf.backfillAfter) {
		return nil
	}
	ready := make(chan struct{})
	close(ready)
	return ready
}

func (bf *backfiller) canBackfill(t *table) bool {
	return t.migration == nil || bf.progress.reached >= t.migration.until
}

// backfillNext rewrites one batch of records for the next table in the queue.
func (bf *backfiller) backfillNext() error {
	began, i := time.Now(), slices.IndexFunc(bf.tables.changing, bf.canBackfill)
	t := bf.tables.changing[i]
	bf.tables.changing = slices.Delete(bf.tables.changing, i, i+1)
	if t.state != store.Following {
		return nil
	}
	bf.migrator.endMigration(t)
	if t.detail.Backfill != nil {
		if err := bf.backfillSome(t); err != nil {
			return err
		}
	}
	if t.detail.Backfill != nil {
		bf.tables.changing = append(bf.tables.changing, t)
	} else if t.hasQueuedCopy() {
		bf.tables.epoch++ // makes the copier look for the queued copy again
	}
	bf.backfillAfter = time.Now().Add(time.Since(began))
	return bf.verifier.save()
}

// backfillSome rewrites the next records of t, and ends the backfill after the last one.
func (bf *backfiller) backfillSome(t *table) (err error) {
	f, headers := t.detail.Backfill, copyHeaders()
	if len(f.Earlier) > 0 {
		if err := bf.progress.mark(); err != nil {
			return err
		}
		nothing := make([][]byte, len(t.detail.Shape.Columns))
		f.At, err = t.writer.LiveRecords(f.At, f.Earlier[len(f.Earlier)-1].End, func(record log.Record) {
			var ok bool
			if t.state != store.Following {
				return
			}
			if bf.values, ok = t.splitRecord(bf.values[:0], record.Offset, record.Value); !ok {
				bf.tables.recopy(t, columnsChanged)
				return
			}
			bf.row = t.layout.AppendRow(bf.row[:0], nothing, bf.values)
			if size := len(record.Key) + len(bf.row); size > bf.MaxRecordBytes {
				bf.tables.stop(t, pgtext.TooLarge(record.Key, size, bf.MaxRecordBytes))
				return
			}
			t.writer.Put(headers, record.Key, bf.row)
		})
	}
	if f.Earlier = slices.DeleteFunc(f.Earlier, func(g recordRange) bool { return g.End <= f.At }); len(f.Earlier) == 0 {
		t.detail.Backfill = nil
	}
	t.describe(nil)
	return err
}
