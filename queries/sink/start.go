package sink

import (
	"context"
	"fmt"

	"leat/internal/fault"
	"leat/log"
	"leat/log/bus"
	"leat/queries/output"
)

// An edit may give a log another sink, of any kind. The sinks of a log use the same key for their progress, so each
// document says which of them has written it. A sink that finds the document of a predecessor replaces it, which fences
// that predecessor.
//
// A sink that needs the view begins before the edit, and omits the rows that later ones had replaced by then. The rows
// of the view that have been trimmed from the results are in a copy, which the sink reads as if it were the part of the
// log just before the remaining results. So its position is one offset, as always. The copy stays as it is meanwhile,
// because nothing is trimmed that a sink has yet to write.

// Start says where a sink begins that an edit has given to a log. It is stored with the query.
type Start struct {
	Edit uint64     `json:"edit"` // grows with each edit
	From log.Offset `json:"from"` // earlier rows are not written, unless View is set
	// View means that the sink first gets the rows that the view had at From.
	View bool `json:"view,omitempty"`
	// Namespaces are those of the earlier sinks, whose shards may still have their progress.
	Namespaces []string `json:"namespaces,omitempty"`
}

// Lineage is the part of a progress document that all kinds of sinks have.
type Lineage struct {
	Edit uint64 `json:"edit,omitempty"` // Start.Edit of the sink that has written the document
	// Shards have the positions of this sink or of an earlier one, if that wrote to a topic.
	Shards []uint64 `json:"shards,omitempty"`
}

// Beginning is the progress of a sink that has stored none.
type Beginning struct {
	Lineage
	First log.Offset // of the first row to write
}

// ViewCopy has the rows of a view that come from the results before an offset, which have been trimmed.
type ViewCopy struct {
	Rows   output.Range
	Before log.Offset
}

// first returns the offset that the first row of the copy has for a sink.
func (v *ViewCopy) first() log.Offset { return v.Before - (v.Rows.To - v.Rows.From) }

// LoadDoc returns the document with the progress of the sink. If that is missing or belongs to a predecessor, it also
// says where the sink begins.
func (c *Config) LoadDoc() (doc bus.Doc, begin *Beginning, err error) {
	var saved commonProgress
	doc, err = c.Docs.Doc(c.Sink.ProgressShard(c.Spaces, c.Shard), ProgressKey(c.ID, c.Sink.Log))
	if err == nil && doc.Version != 0 {
		saved, err = bus.DecodeDoc[commonProgress](doc)
	}
	start := &c.Sink.Start
	switch {
	case err != nil:
		return doc, nil, err
	case saved.Sealed:
		return doc, nil, ErrSealed()
	case saved.Edit > start.Edit:
		return doc, nil, fault.New(fault.Conflict, "fenced", "an edit has given the query another sink")
	case saved.Edit == start.Edit && doc.Version != 0:
		return doc, nil, nil
	}
	begin = &Beginning{Lineage{start.Edit, saved.Shards}, c.Start}
	if start.Edit == 0 {
		return doc, begin, nil
	}
	own, err := c.Partition()
	if start.View {
		begin.First = own.First
	} else {
		begin.First = max(c.Start, start.From, saved.done(), own.First)
	}
	return doc, begin, err
}

// Scan is output.ScanHeaders for the log of the sink, which begins with Config.View. It does not leave out the rows for
// which IsOmitted holds.
func (c *Config) Scan(
	from, to log.Offset, maxBytes int, buf *[]byte, headers *[]log.Headers,
	take func(first log.Offset, values, keys [][]byte),
) (end log.Offset, err error) {
	if from >= c.View.Before {
		return output.ScanHeaders(c.Logs, c.LogTopic(), from, to, maxBytes, buf, headers, take)
	}
	shift, size := c.View.Rows.To-c.View.Before, 0
	end, err = output.ScanHeaders(c.Logs, c.View.Rows.Topic, from+shift, min(to, c.View.Before)+shift, maxBytes, buf,
		headers, func(first log.Offset, values, keys [][]byte) {
			for _, value := range values {
				size += len(value)
			}
			take(first-shift, values, keys)
		})
	if end -= shift; err != nil || end < c.View.Before || maxBytes > 0 && size >= maxBytes {
		return end, err
	}
	return c.Scan(end, to, max(0, maxBytes-size), buf, headers, take)
}

// findReplaced returns the unwritten records that a later one of their group replaces before an offset.
func (p *Pump) findReplaced(ctx context.Context, end log.Offset) (Omitted, error) {
	c, next := &p.config, p.writer.Next()
	if _, ok := p.writer.(RoundWriter); ok && c.Rounds != nil { // the first transaction may end earlier
		whole, err := c.Rounds.Whole()
		if err != nil {
			return Omitted{}, err
		}
		if whole != nil {
			end = min(end, *whole)
		}
	}
	from := max(next, c.View.Before)
	v := &Version{View: c.View.Rows, Results: c.Sink.Log.Range(c.ID, from, max(from, end))}
	v.View.From = v.View.To - (from - next)
	s := &Sweep{logs: c.Logs, most: maxSweptKeys, current: appendLogs(nil, v, nil, 0)}
	omitted, err := s.Repeats(ctx, nil)
	if err != nil {
		return omitted, fmt.Errorf("find the rows of the view: %w", err)
	}
	return omitted, nil
}
