package tablewrite

import (
	"context"
	"maps"
	"slices"

	"golang.org/x/sync/errgroup"

	"leat/internal/fault"
	"leat/log"
	"leat/log/bus"
)

// parallelAppends is the number of partitions to which a statement appends at the same time.
const parallelAppends = 16

// writeLocked locks partitions and writes the records. If the partitions have changed since the last attempt, it first
// runs the statement again, over the records that they had when they were locked.
func (w *write) writeLocked(ctx context.Context, partitions []int32) error {
	if w.locksAll {
		partitions = allPartitions(w.topic)
	}
	lock, err := w.awaitLock(ctx, partitions)
	if lock == nil {
		return err
	}
	defer lock.Abort()
	if !w.last.holdsAt(lock.Ends()) {
		if err := w.computeAt(ctx, lock.Ends()); err != nil {
			return err
		}
	}
	batch := w.newBatch()
	defer batch.answer()
	batch.accept(ctx, func(other *Attempt) bool { return other.holdsAt(lock.Ends()) })
	w.prepareEarly(ctx, lock, batch.all)
	if err := w.appendAll(ctx, lock, batch.all); err != nil {
		return batch.settle(err)
	}
	return batch.settle(lock.Commit(batch.onBehalfOf(ctx)))
}

// earlyPreparer is a bus.Lock that can prepare its commit during the appends.
type earlyPreparer interface{ PrepareEarly(ctx context.Context) }

// prepareEarly prepares the commit of lock during the appends. It does so only if they will be quick, because readers
// of moments wait for a prepared transaction. A prepared lock is lost if it meets a producer's transaction, so a
// statement tries this only once.
func (w *write) prepareEarly(ctx context.Context, lock bus.Lock, a *Attempt) {
	if p, ok := lock.(earlyPreparer); ok && a.isSmall() && !w.metProducer && !w.preparedEarly {
		w.preparedEarly = true
		p.PrepareEarly(ctx)
	}
}

// awaitLock waits for the statement's turn, and then locks partitions. If another statement has accepted the records as
// an offer in the meantime, it returns a nil lock and the outcome of that statement's commit.
func (w *write) awaitLock(ctx context.Context, partitions []int32) (bus.Lock, error) {
	var own *offer
	if !w.last.hasRead() {
		own = w.offer(ctx, w.last)
	}
	ctx, stop := w.watchProducers(ctx)
	defer stop()
	if accepted, err := w.takeTurn(ctx, own); accepted {
		return nil, err
	} else if err != nil {
		return nil, w.explainWait(ctx, err)
	}
	begin := w.log.Lock
	if w.passes() {
		begin = w.log.BeginPassing
	}
	lock, err := begin(ctx, w.topic, partitions)
	if err != nil {
		return nil, w.explainWait(ctx, err)
	}
	return lock, nil
}

// computeAt runs the statement over the locked partitions, up to the offsets in ends.
func (w *write) computeAt(ctx context.Context, ends map[int32]log.Offset) error {
	if err := w.awaitStable(ctx, ends); err != nil {
		return err
	}
	if err := w.compute(ctx, ends); err != nil {
		return err
	}
	if !w.last.holdsAt(ends) {
		w.last, w.locksAll, w.alone = nil, true, true
		return fault.New(fault.Conflict, bus.CodePartitionChanged, "the statement needs a partition that it has not locked")
	}
	return nil
}

func (w *write) appendAll(ctx context.Context, lock bus.Lock, a *Attempt) error {
	appending, ctx := errgroup.WithContext(ctx)
	appending.SetLimit(parallelAppends)
	for partition, list := range a.records {
		p := &lockedPartition{
			log: w.log, lock: lock, topic: w.topic.Name, partition: partition, blocks: list, next: lock.Ends()[partition],
			newer: map[string]log.Record{}, covered: map[string]bool{},
		}
		if a.hasRead() {
			p.rowKey = w.statement.RowKeys()
		}
		appending.Go(func() error { return p.write(ctx) })
	}
	return appending.Wait()
}

// lockedPartition appends the records of a statement to one partition.
//
// The statement takes effect when it gets its lock, but a lock does not stop producers. A record that a producer
// appends afterwards is therefore logically newer, even if it precedes the statement's record for the same row in the
// log. If the statement sees the producer's record in time, it omits its own. Otherwise it appends a copy of the
// producer's record after its own, before it commits.
type lockedPartition struct {
	log       Log
	lock      bus.Lock
	topic     string
	partition int32
	blocks    []log.Block
	rowKey    func(*log.Record) []byte // nil if the records do not depend on the rows that they replace

	next    log.Offset            // the records before this offset have been scanned
	keys    map[string]bool       // the keys in blocks; nil until a producer has appended a record
	newer   map[string]log.Record // the latest record of a producer for each of these keys
	covered map[string]bool       // the keys in newer whose latest record in the partition is the statement's
}

func (p *lockedPartition) write(ctx context.Context) error {
	for _, block := range p.blocks {
		if err := p.catchUp(ctx); err != nil {
			return err
		}
		if err := p.append(ctx, p.withoutReplaced(block)); err != nil {
			return err
		}
	}
	for len(p.covered) > 0 {
		if err := p.catchUp(ctx); err != nil {
			return err
		}
		var copies log.Block
		for _, key := range slices.Sorted(maps.Keys(p.covered)) {
			copies.AddRecord(new(p.newer[key]))
		}
		clear(p.covered)
		if err := p.append(ctx, copies); err != nil {
			return err
		}
	}
	return nil
}

// catchUp scans the records of producers up to the current end of the partition.
func (p *lockedPartition) catchUp(ctx context.Context) error {
	if p.rowKey == nil {
		return nil
	}
	at, err := p.log.Partition(p.topic, p.partition)
	if err == nil {
		_, err = p.advance(ctx, at.End())
	}
	return err
}

// advance scans the records of producers from p.next up to the offset to. It returns the keys that it has set in
// p.newer.
func (p *lockedPartition) advance(ctx context.Context, to log.Offset) (found map[string]bool, _ error) {
	if p.rowKey == nil || to <= p.next {
		return nil, nil
	}
	if p.keys == nil {
		p.keys = map[string]bool{}
		for r := range recordsOf(p.blocks...) {
			p.keys[string(r.Key)] = true
		}
	}
	records, err := p.lock.Committed(ctx, p.partition, bus.OffsetRange{From: p.next, To: to}, func(r *log.Record) bool {
		return p.keys[string(p.rowKey(r))]
	})
	p.next, found = to, map[string]bool{}
	for i := range records {
		key := string(p.rowKey(&records[i]))
		p.newer[key], found[key] = records[i], true
		delete(p.covered, key)
	}
	return found, err
}

// withoutReplaced returns the records of block that no producer has superseded.
func (p *lockedPartition) withoutReplaced(block log.Block) (rest log.Block) {
	if len(p.newer) == 0 {
		return block
	}
	for r := range recordsOf(block) {
		if _, replaced := p.newer[string(r.Key)]; !replaced {
			rest.AddRecord(r)
		}
	}
	return rest
}

// append appends block. If a producer's record for one of its keys got in just before it, the key is added to
// p.covered.
func (p *lockedPartition) append(ctx context.Context, block log.Block) error {
	if block.Count == 0 {
		return nil
	}
	base, err := p.lock.Append(ctx, p.partition, block)
	if err != nil {
		return err
	}
	overtaken, err := p.advance(ctx, base)
	p.next = base + log.Offset(block.Count)
	if err != nil || len(overtaken) == 0 {
		return err
	}
	for r := range recordsOf(block) {
		if key := string(p.rowKey(r)); overtaken[key] {
			p.covered[key] = true
		}
	}
	return nil
}
