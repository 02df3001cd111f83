package view

import (
	"context"
	"errors"
	"math"
	"slices"

	"golang.org/x/sync/semaphore"

	"leat/internal/fault"
	"leat/log"
	"leat/log/bus"
	"leat/queries/catalogue"
	"leat/queries/engine"
	"leat/queries/latest"
	"leat/queries/output"
)

// errLeftOut means that a page may have rows that do not fit into the memory of a ranking.
var errLeftOut = errors.New("rows of the page are not in memory")

// rankingKey identifies the rows of a ranking and their order.
type rankingKey struct {
	id         string // of the query
	by         string // path of the value by which rows are sorted; "" = by group
	descending bool
	windows    bool  // latest.Options.Windows
	window     int64 // start of the only window, MinInt64 for all
}

// ranking is the latest rows of a query in an order, with the position up to which its logs have been read.
type ranking struct {
	key     rankingKey
	options latest.Options
	held    int64               // memory in bytes; guarded by views.mu
	lock    *semaphore.Weighted // guards the fields below

	rows   *latest.Rows // nil before the first read
	copy   Copy         // the copy of trimmed rows with which the reading began
	copied log.Offset   // rows of the copy before this offset have been read
	next   log.Offset   // rows of the result log before this offset have been read
	buf    []byte
	views  *Views
}

// ranking returns the ranking that begins closest before a place. If there is none, it creates one that begins at
// the first row.
func (v *Views) ranking(key rankingKey, options latest.Options, after latest.Place) *ranking {
	v.mu.Lock()
	defer v.mu.Unlock()
	var best *ranking
	for _, r := range v.rankings {
		if r.key == key && !after.Before(r.options.After, options.Descending) &&
			(best == nil || best.options.After.Before(r.options.After, options.Descending)) {
			best = r
		}
	}
	if best == nil {
		return v.add(key, options)
	}
	v.rankings = slices.DeleteFunc(v.rankings, func(r *ranking) bool { return r == best })
	v.rankings = append(v.rankings, best)
	return best
}

// rankingFrom makes a ranking of the rows after a place. It replaces other rankings with the same key, except for
// the one that begins at the first row.
func (v *Views) rankingFrom(key rankingKey, options latest.Options, after latest.Place) *ranking {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.rankings = slices.DeleteFunc(v.rankings, func(r *ranking) bool {
		return r.key == key && r.options.After != latest.Place{}
	})
	options.After = after
	return v.add(key, options)
}

// add adds an empty ranking. The caller must hold mu.
func (v *Views) add(key rankingKey, options latest.Options) *ranking {
	options.MaxBytes = int(v.most / 2)
	r := &ranking{key: key, options: options, lock: semaphore.NewWeighted(1), views: v}
	v.rankings = append(v.rankings, r)
	return r
}

// hold records the memory of a ranking, and drops those that were used longest ago if all take too much. It returns
// false if the ranking itself has been dropped.
func (v *Views) hold(r *ranking, bytes int) bool {
	v.mu.Lock()
	defer v.mu.Unlock()
	r.held = int64(bytes)
	total := int64(0)
	for _, other := range v.rankings {
		total += other.held
	}
	for len(v.rankings) > 1 && total > v.most {
		total -= v.rankings[0].held
		v.rankings = slices.Delete(v.rankings, 0, 1)
	}
	return slices.Contains(v.rankings, r)
}

// page reads the new rows of the query, and returns the first rows after a place. If ctx ends, what has been read is
// kept for the next call. The error is errLeftOut if the page may need rows that are not kept.
func (r *ranking) page(
	ctx context.Context, v *queryView, q *catalogue.Query, after latest.Place, limit int,
) (page Page, err error) {
	if r.lock.Acquire(ctx, 1) != nil {
		return page, errBehind(0)
	}
	defer r.lock.Release(1)
	closed := int64(math.MinInt64)
	if r.options.Windows {
		// Read this before the end of the log, so that the log includes all withdrawals from closed windows.
		if closed, err = closedBefore(v.docs, q); err != nil {
			return page, err
		}
	}
	err = v.consistent(ctx, func(p bus.Partition, have Copy) (bool, error) {
		return false, r.follow(ctx, v, p, have)
	})
	if err != nil {
		return page, err
	}
	r.rows.Prune(closed)
	rows, next, ok := r.rows.Page(after, limit)
	if !ok {
		return page, errLeftOut
	}
	return pageOf(rows, next), nil
}

// follow reads the rows since the last call. It begins again with the copy of trimmed rows if some were trimmed before
// they were read.
func (r *ranking) follow(ctx context.Context, v *queryView, p bus.Partition, have Copy) error {
	if r.rows == nil || r.next < p.First || r.copied < r.copy.End && r.copy != have {
		r.rows = latest.New(r.options)
		r.copy, r.copied, r.next = have, have.From, have.Results
	}
	r.rows.Expect(int(r.copy.End - r.copied + p.Next - r.next))
	copied := output.View.Range(v.id, r.copied, r.copy.End)
	if err := r.read(ctx, v.topics, copied, &r.copied, r.rows.Add); err != nil {
		return err
	}
	results := output.Results.Range(v.id, r.next, p.Next)
	switch {
	case r.options.Window != nil:
		spans, err := v.spansOf(ctx, r.next, p.Next, *r.options.Window)
		if err != nil {
			return err
		}
		for _, span := range spans {
			if err := r.read(ctx, v.topics, span, &r.next, r.rows.Add); err != nil {
				return err
			}
		}
		r.next = p.Next
		return nil
	case !r.options.Windows && p.Next-r.next >= r.views.many:
		last, end, known, err := v.lastRows(ctx, r.next)
		if err != nil {
			return err
		}
		if known {
			return r.readLast(ctx, v.topics, output.Results.Range(v.id, r.next, end), last)
		}
	}
	return r.read(ctx, v.topics, results, &r.next, r.rows.Add)
}

// readLast reads the rows at the given offsets of a range of the result log. The others must be followed by later rows
// of their groups.
func (r *ranking) readLast(ctx context.Context, topics engine.Topics, span output.Range, last []log.Offset) error {
	var values, keys [][]byte
	for len(last) > 0 {
		part := output.Range{Topic: span.Topic, From: last[0], To: min(span.To, last[0]+scanRows)}
		at := part.From
		err := r.read(ctx, topics, part, &r.next, func(allValues, allKeys [][]byte) {
			values, keys = values[:0], keys[:0]
			for ; len(last) > 0 && last[0] < at+log.Offset(len(allKeys)); last = last[1:] {
				values, keys = append(values, allValues[last[0]-at]), append(keys, allKeys[last[0]-at])
			}
			at += log.Offset(len(allKeys))
			r.rows.Add(values, keys)
		})
		if err != nil {
			return err
		}
	}
	r.next = span.To
	return nil
}

// read passes the records of a range to add. at is set to the offset up to which they have been read.
func (r *ranking) read(
	ctx context.Context, topics engine.Topics, span output.Range, at *log.Offset, add func(values, keys [][]byte),
) error {
	for from := span.From; from < span.To; from = *at {
		if ctx.Err() != nil {
			return errBehind(span.To - from)
		}
		end, err := output.Scan(topics, span.Topic, from, min(span.To, from+scanRows), 0, &r.buf,
			func(_ log.Offset, values, keys [][]byte) { add(values, keys) })
		switch {
		case err != nil:
			return err
		case end == from:
			return fault.New(fault.Corrupt, "corrupt_record", "%s ends at offset %d, before %d", span.Topic, end, span.To)
		}
		*at = end
		if !r.views.hold(r, r.rows.Bytes()) {
			return errBehind(span.To - end) // other views need the memory
		}
	}
	return nil
}
