package view

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"iter"

	"leat/internal/fault"
	"leat/log"
	"leat/log/bus"
	"leat/queries/output"
	"leat/queries/stored/catalogue"
)

// A view returns the latest row of a group even after that row has been trimmed from the result log. Before rows are
// trimmed, those that a view may still need are copied, with their keys, to the topic "$view/{id}". Each trim writes a
// new copy after the old one. A copy has at most about one row for every group that the result log ever had.
//
// With "keep_latest": false, the copy is empty, so a row leaves the view when it is trimmed. See purge.go.

// Copy is the document "view/{id}" in the shard of the query. The records From to End of the
// view topic are the copy: the rows before offset Results of the result log that the view still needs. The rows of a
// group are in the order of the results. The document changes in the transaction that trims the results up to there.
//
// Its version is a fence. Writing a copy begins by writing the document, so records of an earlier
// attempt cannot be mixed in. Records outside the range belong to attempts that did not finish.
type Copy struct {
	From    log.Offset `json:"from"`
	End     log.Offset `json:"end"`
	Results log.Offset `json:"results"`
	// Dropped is the offset before which all rows have left the view; 0 if none has.
	Dropped log.Offset `json:"dropped,omitempty"`
}

// Rows returns the records of the copy of the version with an ID.
func (c Copy) Rows(id string) output.Range { return output.View.Range(id, c.From, c.End) }

// CopyKey returns the key of the document that stores the Copy of a version.
func CopyKey(id string) string { return "view/" + id }

// ReadCopy returns the Copy of a version and the version of its document. Both are zero before the first trim.
func ReadCopy(docs bus.DocReader, shard uint64, id string) (v Copy, version uint64, err error) {
	return bus.LoadDoc[Copy](docs, shard, CopyKey(id))
}

// copyBlockBytes is roughly the size of a transaction that copies rows.
const copyBlockBytes = 256 << 10

// TrimOptions say when Trim is worth the new copy that it has to write.
type TrimOptions struct {
	// Overdue makes Trim drop even a few rows. Otherwise it does nothing until it can drop at least an eighth of the
	// log, and at least as many rows as the last copy has.
	Overdue bool
	// Fence, if it is set, makes Trim do nothing unless the document of the Copy has its version.
	Fence *bus.Fence
}

// StopTrims makes all trims of the results of a version fail that have been decided before the call.
func StopTrims(ctx context.Context, topics bus.Topics, docs bus.Documents, shard uint64, id string) error {
	for {
		if err := topics.Barrier(ctx, shard); err != nil {
			return err
		}
		have, version, err := ReadCopy(docs, shard, id)
		if err != nil {
			return err
		}
		w := copyWriter{docs: docs, shard: shard, id: id, version: version}
		if _, err = w.transact(ctx, bus.Txn{Puts: w.document(have)}); !bus.IsFenced(err) {
			return err
		}
	}
}

// Trim drops the results of a query before an offset, after copying those that its view still needs. p is the present
// extent of the result log.
func (v *Views) Trim(ctx context.Context, q *catalogue.Query, p bus.Partition, before log.Offset, o TrimOptions) error {
	have, version, err := ReadCopy(v.config.Docs, q.Shard, q.ID)
	if err != nil || o.Fence != nil && o.Fence.Version != version {
		return err
	}
	dropped, copied := before-p.First, have.End-have.From
	w := copyWriter{docs: v.config.Docs, shard: q.Shard, id: q.ID, saved: have, version: version}
	due := before > have.Results && (o.Overdue || dropped >= copied && dropped >= (p.Next-p.First)/8)
	if q.Parsed.DropLatest != nil && (due || copied > 0) {
		return w.dropAll(ctx, v.config.Topics, max(before, have.Results))
	}
	if !due {
		return nil
	}
	rows, err := v.rows(ctx, q, request{})
	if errors.Is(err, errNoRoom) { // the table on the full disk can still serve to free some of it
		rows, err = v.rows(ctx, q, request{anyEpoch: true})
	}
	if err != nil {
		return err
	}
	if before = min(before, rows.Offset); before <= have.Results {
		return rows.Close()
	}
	if err = output.Open(ctx, v.config.Topics, output.View.Topic(q.ID), q.Shard); err == nil {
		err = w.addAll(ctx, rows.needed(before))
	}
	if err := cmp.Or(rows.Close(), err); err != nil {
		return err
	}
	return w.finish(ctx, before)
}

// copyWriter writes a new copy to the view topic, after the previous one.
type copyWriter struct {
	docs    bus.Documents
	shard   uint64
	id      string
	saved   Copy // the document as stored
	version uint64
	from    log.Offset
	end     log.Offset
	begun   bool
}

// addAll appends the rows of the copy, in blocks.
func (w *copyWriter) addAll(ctx context.Context, records iter.Seq[record]) error {
	var block log.Block
	for r := range records {
		block.Add(r.key, r.row)
		if len(block.Bytes) >= copyBlockBytes {
			if err := w.add(ctx, block); err != nil {
				return err
			}
			block = log.Block{}
		}
	}
	if block.Count == 0 {
		return nil
	}
	return w.add(ctx, block)
}

func (w *copyWriter) add(ctx context.Context, rows log.Block) error {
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

// dropAll trims the results before an offset, and removes all rows before it from the view.
func (w *copyWriter) dropAll(ctx context.Context, topics bus.Topics, results log.Offset) error {
	if err := output.Open(ctx, topics, output.View.Topic(w.id), w.shard); err != nil {
		return err
	}
	w.saved.Dropped = results
	return w.finish(ctx, results)
}

// finish activates the copy and trims the rows that it replaces.
func (w *copyWriter) finish(ctx context.Context, results log.Offset) error {
	t := bus.Txn{Trims: []bus.Trim{{Topic: output.Results.Topic(w.id), Before: results}}}
	next := Copy{From: w.from, End: w.end, Results: results, Dropped: w.saved.Dropped}
	if !w.begun { // all rows were replaced or withdrawn, so there is nothing to copy
		next.From, next.End = w.saved.End, w.saved.End
	}
	t.Trims = append(t.Trims, bus.Trim{Topic: output.View.Topic(w.id), Before: next.From})
	t.Puts = w.document(next)
	_, err := w.transact(ctx, t)
	return err
}

func (w *copyWriter) document(v Copy) []bus.Doc {
	return []bus.Doc{{Key: CopyKey(w.id), Value: bus.EncodeDoc(v)}}
}

// transact runs a transaction that is fenced by the document, and returns the offset of the appended rows.
func (w *copyWriter) transact(ctx context.Context, t bus.Txn) (base log.Offset, err error) {
	t.Frees = true
	t.Shard, t.Fence = w.shard, &bus.Fence{Key: CopyKey(w.id), Version: w.version}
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
