package view

import (
	"context"
	"fmt"
	"math"
	"slices"
	"sync/atomic"

	"golang.org/x/sync/semaphore"

	"leat/internal/fault"
	"leat/log"
	"leat/log/bus"
	"leat/queries/catalogue"
	"leat/queries/engine"
	"leat/queries/output"
)

// queryView finds the latest rows of a query's groups in the result log. If they have been
// trimmed there, it finds them in the copy that Copy describes.
type queryView struct {
	topics engine.Topics
	docs   catalogue.Documents
	shard  uint64
	id     string
	most   int                 // maximum number of groups in an index
	bytes  atomic.Int64        // memory of the indexes after the last search
	lock   *semaphore.Weighted // guards the fields below

	results *index
	copied  *index
	copy    Copy // the copy that v.copied indexes
}

func newQueryView(topics engine.Topics, docs catalogue.Documents, shard uint64, id string) *queryView {
	return &queryView{
		topics: topics, docs: docs, shard: shard, id: id, most: math.MaxInt, lock: semaphore.NewWeighted(1),
		results: newIndex(topics, output.Results.Topic(id)),
	}
}

// find returns the last row of a group, or of its window with the given start. The caller owns the row. If ctx ends,
// the indexes keep the rows read so far.
func (v *queryView) find(ctx context.Context, groups [][]byte, start *int64) (row []byte, found bool, err error) {
	if err := v.acquire(ctx); err != nil {
		return nil, false, err
	}
	defer v.release()
	err = v.consistent(ctx, func(p bus.Partition, have Copy) (bool, error) {
		var err error
		row, found, err = v.search(ctx, p, have, groups, start)
		return found, err
	})
	return row, found, err
}

// acquire locks the indexes.
func (v *queryView) acquire(ctx context.Context) error {
	if v.lock.Acquire(ctx, 1) != nil {
		return errBehind(0)
	}
	return nil
}

func (v *queryView) release() {
	v.bytes.Store(v.size())
	v.lock.Release(1)
}

// follow brings the index of the result log up to date, and returns the end of the log. The caller must have acquired
// the indexes. The error is OutOfRange if rows from an offset on have been trimmed.
func (v *queryView) follow(ctx context.Context, from log.Offset) (end log.Offset, err error) {
	p, err := v.topics.Partition(v.results.topic, 0) // the index must not go back to an earlier state
	if err != nil {
		return 0, fmt.Errorf("look at the result log: %w", err)
	}
	if from < p.First {
		return 0, fault.New(fault.OutOfRange, "offset_out_of_range", "offset %d is below the first one, %d", from, p.First)
	}
	return p.Next, v.results.follow(ctx, p.First, p.Next)
}

// lastRows returns the offsets of the last rows of all groups in the result log, from an offset on, and the end of the
// log. known is false if there are more groups than the index remembers. If two groups had the same 64-bit hash, one
// would be missing; with a million groups the chance is 1 in 30 million.
func (v *queryView) lastRows(
	ctx context.Context, from log.Offset,
) (rows []log.Offset, end log.Offset, known bool, err error) {
	if err := v.acquire(ctx); err != nil {
		return nil, 0, false, err
	}
	defer v.release()
	if end, err = v.follow(ctx, from); err != nil || v.results.floor > from {
		return nil, end, false, err
	}
	for _, at := range v.results.latest {
		if at >= from {
			rows = append(rows, at)
		}
	}
	slices.Sort(rows)
	return rows, end, true, nil
}

// spansOf returns the parts of a range of the result log that may have rows of a window.
func (v *queryView) spansOf(ctx context.Context, from, to log.Offset, start int64) ([]output.Range, error) {
	if err := v.acquire(ctx); err != nil {
		return nil, err
	}
	defer v.release()
	if _, err := v.follow(ctx, from); err != nil {
		return nil, err
	}
	var spans []output.Range
	for i, z := range v.results.zones {
		span := output.Range{Topic: v.results.topic, From: v.results.first + log.Offset(i)*zoneRows}
		span.To = min(span.From+zoneRows, to)
		if span.From = max(span.From, from); span.From < span.To && z.low <= start && start <= z.high {
			spans = append(spans, span)
		}
	}
	return spans, nil
}

// size returns the approximate memory of the indexes.
func (v *queryView) size() int64 {
	groups := len(v.results.latest)
	if v.copied != nil {
		groups += len(v.copied.latest)
	}
	return int64(groups) * groupBytes
}

// consistent calls read with the result log and the copy of its trimmed rows. If read finds nothing and rows were
// trimmed in the meantime, it calls read again.
func (v *queryView) consistent(
	ctx context.Context, read func(p bus.Partition, have Copy) (found bool, err error),
) error {
	for {
		changed := v.docs.DocsChanged(v.shard)
		have, version, err := ReadCopy(v.docs, v.shard, v.id)
		if err != nil {
			return err
		}
		p, err := v.topics.Partition(v.results.topic, 0)
		if err != nil {
			return fmt.Errorf("look at the result log: %w", err)
		}
		found := false
		if p.First <= have.Results {
			found, err = read(p, have)
		}
		// If rows were trimmed in the meantime, they are in a newer copy.
		_, present, failed := ReadCopy(v.docs, v.shard, v.id)
		switch {
		case failed != nil:
			return failed
		case !found && present != version, fault.KindOf(err) == fault.OutOfRange:
			continue
		case p.First <= have.Results:
			return err
		}
		select {
		case <-changed: // a trim is seen before its copy
		case <-ctx.Done():
			return errBehind(p.First - have.Results)
		}
	}
}

func (v *queryView) search(
	ctx context.Context, p bus.Partition, have Copy, groups [][]byte, start *int64,
) (row []byte, found bool, err error) {
	if err := v.results.follow(ctx, p.First, p.Next); err != nil {
		return nil, false, err
	}
	for _, group := range groups {
		s := search{group: group, start: start}
		settled, err := v.results.last(ctx, &s)
		if err == nil && !settled && have.From < have.End {
			err = v.last(ctx, have, &s)
		}
		if err != nil || s.row != nil {
			return s.row, s.row != nil, err
		}
	}
	return nil, false, nil
}

// last continues a search in the copy.
func (v *queryView) last(ctx context.Context, have Copy, s *search) error {
	if v.copied == nil || v.copy != have {
		v.copied, v.copy = newIndex(v.topics, output.View.Topic(v.id)), have
		v.copied.most = v.most
	}
	if err := v.copied.follow(ctx, have.From, have.End); err != nil {
		return err
	}
	_, err := v.copied.last(ctx, s)
	return err
}
