package retention

import (
	"context"
	"math"

	"leat/log"
	"leat/log/bus"
	"leat/queries/output"
	"leat/queries/results/view"
	"leat/queries/stored/catalogue"
	"leat/queries/stored/checkpoint"
)

// Results are not trimmed before all queries that read them have done so. A reader may be created through another node
// while a trim is on its way. So before it decides where it starts, it calls view.StopTrims, which writes the document
// that fences each trim of the results. When the trimmer sees a new version of that document, it waits for the
// catalogue. Every trim is therefore either applied before the reader starts, or made with the knowledge of it.

// fence is a version of the document of view.Copy in a shard.
type fence struct{ shard, version uint64 }

// neededByReaders returns the first offset in the results of a version that another query has yet to read, and the
// fence under which that holds.
func (t *Trimmer) neededByReaders(ctx context.Context, q *catalogue.Query) (from log.Offset, f *bus.Fence, err error) {
	_, version, err := view.ReadCopy(t.Docs, q.Shard, q.ID)
	if err != nil {
		return 0, nil, err
	}
	if now := (fence{q.Shard, version}); version != 0 && t.fences[q.ID] != now {
		if err := t.Topics.Barrier(ctx, bus.MetaShard); err != nil {
			return 0, nil, err
		}
		t.fences[q.ID] = now
	}
	from, err = t.unread(q)
	return from, &bus.Fence{Key: view.CopyKey(q.ID), Version: version}, err
}

// unread returns the first offset in the results of a version that another query has yet to read; MaxInt64 if there is
// none.
func (t *Trimmer) unread(q *catalogue.Query) (from log.Offset, err error) {
	from = math.MaxInt64
	readers, err := t.Catalogue.Readers(q.Name)
	if err != nil {
		return 0, err
	}
	for _, reader := range readers {
		jobs := reader.Jobs()
		w, _ := jobs[len(jobs)-1].Reads.Writer(q.Name, reader.Name)
		if w != nil && w.ID != q.ID && q.Parsed != nil && q.HasHistory() {
			return 0, nil // the reader will be computed again from these results, which no view has
		}
		for _, v := range jobs {
			next, err := t.nextOf(v, output.Results.Topic(q.ID))
			if err != nil {
				return 0, err
			}
			from = min(from, next)
		}
	}
	return from, nil
}

// nextOf returns the offset from which a version will read a log with one partition; MaxInt64 if it will not.
func (t *Trimmer) nextOf(v *catalogue.Query, topic string) (next log.Offset, err error) {
	next = math.MaxInt64
	if v.Parsed == nil {
		return next, nil
	}
	for i, source := range v.Parsed.Topics() {
		if source.Topic != topic {
			continue
		}
		saved, _, err := checkpoint.Load(t.Docs, v.Shard, v.ID)
		if err != nil || i >= len(saved.Sources) { // it has not started
			return 0, err
		}
		if !saved.Completed {
			next = min(next, saved.Sources[i].Partitions[0].Offset)
		}
	}
	return next, nil
}
