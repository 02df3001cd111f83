package queries

import (
	"context"
	"errors"
	"fmt"
	"math"

	"leat/codecs"
	"leat/internal/fault"
	"leat/log"
	"leat/log/bus"
	"leat/queries/engine"
	"leat/queries/output"
)

// A view returns the latest row of a group even after that row has been trimmed from the result log. Before rows are
// trimmed, those that a view may still need are copied, with their keys, to the topic "$view/{id}". Each trim writes a
// new copy after the old one. A copy has about one row for every group that the result log ever had.

// viewRows is the document "view/{id}" in the shard of the query. The records From to End of the
// view topic are the copy: for every group, its latest row before offset Results of the result
// log, in the order of the results. The document changes in the transaction that trims the
// results up to there.
//
// Its version is a fence. Writing a copy begins by writing the document, so records of an earlier
// attempt cannot be mixed in. Records outside the range belong to attempts that did not finish.
type viewRows struct {
	From    log.Offset `json:"from"`
	End     log.Offset `json:"end"`
	Results log.Offset `json:"results"`
}

func viewRowsKey(id string) string { return "view/" + id }

func readViewRows(docs Documents, shard uint64, id string) (v viewRows, version uint64, err error) {
	doc, err := docs.Doc(shard, viewRowsKey(id))
	if err != nil || doc.Version == 0 {
		return v, 0, err
	}
	v, err = bus.DecodeDoc[viewRows](doc)
	return v, doc.Version, err
}

// viewBlockBytes is roughly the size of a transaction that copies rows.
const viewBlockBytes = 256 << 10

// trimGrouped trims the result log of a query with groups if that is worth another copy: it must
// drop as many rows as the last copy has, or an eighth of the log. With gain, it must also free
// more than the copy takes.
func (t *trimmer) trimGrouped(
	ctx context.Context, q *storedQuery, p bus.Partition, before log.Offset, gain bool,
) error {
	have, version, err := readViewRows(t.Docs, q.Shard, q.ID)
	if err != nil {
		return err
	}
	rows, copied := before-p.First, have.End-have.From
	lingers := !gain && t.retention(q).TTLMs > 0 && t.lingers(q, p.First)
	if !lingers && (rows < copied || rows < (p.Next-p.First)/8) {
		return nil
	}
	c := newCollector(t.Topics, []logRange{{output.View.Topic(q.ID), have.From, have.End},
		{output.Results.Topic(q.ID), p.First, before}})
	if c.withdraws = q.spec.Withdraws(); c.withdraws {
		if c.closed, err = closedBefore(t.Docs, q); err != nil {
			return err
		}
		// Read this after the checkpoint, so that it includes all withdrawals from closed
		// windows.
		end, err := t.Topics.Partition(output.Results.Topic(q.ID), 0)
		if err != nil {
			return err
		}
		c.behind = logRange{output.Results.Topic(q.ID), before, end.Next}
	}
	if gain {
		c.most = int64(copied + rows/2)
	}
	w := viewWriter{docs: t.Docs, shard: q.Shard, id: q.ID, saved: have, version: version}
	err = output.Open(ctx, t.Topics, output.View.Topic(q.ID), q.Shard)
	if err == nil {
		err = c.collect(ctx, w.add)
	}
	if errors.Is(err, errManyRows) {
		t.futile[q.ID] = rows
		return nil
	}
	if err == nil {
		err = w.finish(ctx, before)
	}
	return err
}

// lingers reports whether the first row is older than the retention by more than an eighth.
func (t *trimmer) lingers(q *storedQuery, first log.Offset) bool {
	older := bus.Retention{TTLMs: t.retention(q).TTLMs + t.retention(q).TTLMs/8}
	due, err := t.Storage.Due(output.Results.Topic(q.ID), 0, older)
	return err == nil && due > first
}

// closedBefore returns the time such that all windows that start before it have closed, except long sessions. Rows of
// closed windows are never withdrawn.
func closedBefore(docs Documents, q *storedQuery) (start int64, err error) {
	saved, _, err := engine.LoadCheckpoint(docs, q.Shard, q.ID)
	if q.spec.Tables() { // their rows belong to no window
		return math.MinInt64, err
	}
	return saved.ClosedBefore(q.spec.Window.LongestMs()), err
}

// viewWriter writes a new copy to the view topic, after the previous one.
type viewWriter struct {
	docs    Documents
	shard   uint64
	id      string
	saved   viewRows // the document as stored
	version uint64
	from    log.Offset
	end     log.Offset
	begun   bool
}

// add appends rows of the copy.
func (w *viewWriter) add(ctx context.Context, rows log.Block) error {
	t := bus.Txn{Appends: []bus.Append{{Topic: output.View.Topic(w.id), Block: rows}}}
	if !w.begun {
		t.Puts = w.document(w.saved)
	}
	base, err := w.transact(ctx, t)
	switch {
	case err != nil:
		return err
	case !w.begun:
		w.from, w.begun = base, true
	case base != w.end:
		return fault.New(fault.Internal, "internal", "rows for the view of query %s were appended at %d, not at %d",
			w.id, base, w.end)
	}
	w.end = base + log.Offset(rows.Count)
	return nil
}

// finish activates the copy and trims the rows that it replaces.
func (w *viewWriter) finish(ctx context.Context, results log.Offset) error {
	t := bus.Txn{Trims: []bus.Trim{{Topic: output.Results.Topic(w.id), Before: results}}}
	next := viewRows{From: w.from, End: w.end, Results: results}
	if !w.begun { // all rows were withdrawn, so there is nothing to copy
		next.From, next.End = w.saved.End, w.saved.End
	}
	t.Trims = append(t.Trims, bus.Trim{Topic: output.View.Topic(w.id), Before: next.From})
	t.Puts = w.document(next)
	_, err := w.transact(ctx, t)
	return err
}

func (w *viewWriter) document(v viewRows) []bus.Doc {
	return []bus.Doc{{Key: viewRowsKey(w.id), Value: bus.EncodeDoc(v)}}
}

// transact runs a transaction that is fenced by the document, and returns the offset of the appended rows.
func (w *viewWriter) transact(ctx context.Context, t bus.Txn) (base log.Offset, err error) {
	t.Frees = true
	t.Shard, t.Fence = w.shard, &bus.Fence{Key: viewRowsKey(w.id), Version: w.version}
	result, err := w.docs.Transact(ctx, t)
	if err != nil {
		return 0, fmt.Errorf("keep rows for the view of query %s: %w", w.id, err)
	}
	if len(t.Puts) > 0 {
		w.version = result.Versions[0]
	}
	if len(t.Appends) > 0 {
		base = result.Bases[0]
	}
	return base, nil
}

// startOf returns the start of a row's window as a number; MinInt64 for running groups, which
// have no window.
func startOf(start codecs.Value) int64 {
	if start.Kind == codecs.Int {
		return start.Int()
	}
	return math.MinInt64
}
