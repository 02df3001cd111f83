package api

import (
	"context"
	"fmt"
	"sync"

	"leat/api/node"
	"leat/api/transport"
	"leat/internal/fault"
	"leat/internal/howto"
	"leat/log"
	"leat/log/bus"
)

// produceEnvelopes appends the records of envelope lines, which may name a key and a partition. The records of one
// partition are appended atomically. With an idempotency key, a retry appends only the records that are missing.
func (h *produceHandler) produceEnvelopes(req *transport.Request, p produceOptions, body []byte, bodyErr error) error {
	blocks, err := node.ReadPartition(h.node, req, &p.topic, func(int64) ([]*log.Block, error) {
		return h.splitAsBefore(req, &p, func(place placer) error { return p.common.Envelopes(body, place) })
	})
	if err := worse(err, bodyErr); err != nil {
		return err
	}
	defer h.giveBlocks(blocks)
	ctx := p.context(req)
	done, err := h.appendBlocks(ctx, &p, blocks)
	if err == nil {
		h.warnOfFormat(&p, blocks...)
	}
	return h.answer(ctx, req, &p, &done, err)
}

// spread appends the records of a block as envelopes with their keys would be.
func (h *produceHandler) spread(
	ctx context.Context, req *transport.Request, p *produceOptions, block *log.Block,
) (produced, error) {
	if err := req.Reserve(2 * int64(len(block.Bytes))); err != nil { // the blocks grow in steps
		return produced{}, err
	}
	blocks, err := h.splitAsBefore(req, p, func(place placer) error {
		cursor := block.Records(0, 0)
		for r, ok := cursor.Next(); ok; r, ok = cursor.Next() {
			to, err := place(r.Key, -1)
			if err != nil {
				return err
			}
			to.AddRecord(&r)
		}
		return cursor.Err()
	})
	if err != nil {
		return produced{}, err
	}
	defer h.giveBlocks(blocks)
	if p.anyBody && p.idempotencyKey != "" {
		found, err := h.isStoredElsewhere(ctx, &p.topic, p.idempotencyKey, func(i int32) bool { return blocks[i] == nil })
		if found || err != nil {
			return produced{Appended: repeated(block.Count), count: block.Count, parsed: h.now()}, err
		}
	}
	return h.appendBlocks(ctx, p, blocks)
}

// placer returns the block for a record with a key, which may be nil, and a partition, which may be -1.
type placer = func(key []byte, partition int32) (*log.Block, error)

// appendBlocks appends the result of split.
func (h *produceHandler) appendBlocks(ctx context.Context, p *produceOptions, blocks []*log.Block) (produced, error) {
	var parts []bus.Append
	count := 0
	for partition, block := range blocks {
		if block == nil || block.Count == 0 {
			continue
		}
		part := p.append(block)
		part.Partition, part.Key = int32(partition), nil
		if part.Partition == p.topic.Partitions {
			part.Partition = bus.AnyPartition
		}
		parts, count = append(parts, part), count+block.Count
	}
	if count == 0 {
		return produced{}, emptyBody()
	}
	parsed := h.now()
	places, err := h.appendParts(ctx, p, parts)
	return produced{Appended: together(places), places: places, batch: true, count: count, parsed: parsed}, err
}

func (h *produceHandler) giveBlocks(blocks []*log.Block) {
	for _, block := range blocks {
		if block != nil {
			h.giveBlock(block)
		}
	}
}

// splitAsBefore is like split. If the topic has gained partitions, a retry has to be split as the first call was. That
// is the split of which most records are stored under the idempotency key.
func (h *produceHandler) splitAsBefore(
	req *transport.Request, p *produceOptions, deal func(placer) error,
) ([]*log.Block, error) {
	best, most := p.topic.Partitions, 0
	var counts []int32
	if p.idempotencyKey != "" {
		counts = h.node.EarlierCounts(p.topic.ID)
	}
	if counts != nil {
		counts = append([]int32{best}, counts...)
	}
	for _, count := range counts {
		stored, err := h.countStored(p.context(req), *p, deal, min(count, p.topic.Partitions))
		if err != nil {
			return nil, err
		}
		if stored > most {
			best, most = count, stored
		}
	}
	return h.split(p, deal, best)
}

// countStored returns how many records are stored already, if their keys choose among so many partitions.
func (h *produceHandler) countStored(
	ctx context.Context, p produceOptions, deal func(placer) error, hashed int32,
) (records int, _ error) {
	blocks, err := h.split(&p, deal, hashed)
	defer h.giveBlocks(blocks)
	for partition := int32(0); err == nil && partition < hashed; partition++ {
		if block := blocks[partition]; block != nil {
			part, stored := p.append(block), false
			part.Partition = partition
			if stored, err = h.node.HasStored(ctx, part); stored {
				records += block.Count
			}
		}
	}
	return records, err
}

const repartitionAdvice = howto.Repartition + " chooses the partitions by key instead"

// split returns the records that deal places by partition, in the order of their lines. Lines with neither key nor
// partition go with the first line that has one. If there is none, they are in the last block, for any partition. Keys
// choose among the first hashed partitions.
func (h *produceHandler) split(p *produceOptions, deal func(placer) error, hashed int32) ([]*log.Block, error) {
	blocks := make([]*log.Block, p.topic.Partitions+1)
	first := int32(-1) // partition of the first line that has one
	err := deal(func(key []byte, partition int32) (*log.Block, error) {
		if p.repartition {
			partition = -1
		}
		switch {
		case partition >= p.topic.Partitions:
			return nil, fmt.Errorf("there is no partition %d, the topic has %d, numbered from 0; %s",
				partition, p.topic.Partitions, repartitionAdvice)
		case partition >= 0:
			if len(key) > 0 && p.warnings == nil && partition != h.node.KeyPartition(key, p.topic.KeyHash, p.topic.Partitions) {
				p.warnings = []string{"some lines name a partition that differs from the one that their key hashes to, so " +
					"later records with these keys may be read out of order; " + repartitionAdvice}
			}
		case p.partition != bus.AnyPartition:
			partition = p.partition
		case len(key) > 0:
			partition = h.node.KeyPartition(key, p.topic.KeyHash, hashed)
		case first >= 0:
			partition = first
		default:
			partition = p.topic.Partitions
		}
		if blocks[partition] == nil {
			blocks[partition] = h.block()
		}
		if first < 0 && partition < p.topic.Partitions {
			first = partition
			if blocks[p.topic.Partitions] != nil {
				blocks[first].Append(blocks[p.topic.Partitions])
				blocks[p.topic.Partitions].Reset()
			}
		}
		return blocks[partition], nil
	})
	if err != nil {
		return nil, err
	}
	return blocks, nil
}

// appendParts appends to several partitions concurrently.
func (h *produceHandler) appendParts(
	ctx context.Context, p *produceOptions, parts []bus.Append,
) ([]bus.Appended, error) {
	places, errs := make([]bus.Appended, len(parts)), make([]error, len(parts))
	var others sync.WaitGroup
	for i := range parts {
		appendPart := func() { places[i], errs[i] = h.appendPart(ctx, p, parts[i]) }
		if i < len(parts)-1 {
			others.Go(appendPart)
		} else {
			appendPart()
		}
	}
	others.Wait()
	return places, failureOf(places, errs)
}

// failureOf returns the error of several appends. If only some of them have succeeded, it has the number of records
// written.
func failureOf(places []bus.Appended, errs []error) (failure error) {
	written := 0
	for i, err := range errs {
		if err == nil {
			written += places[i].Count
		} else if failure == nil || fault.KindOf(err) == fault.Timeout {
			failure = err // an unknown outcome goes before errors that say that nothing was written
		}
	}
	if f := fault.As(failure); f != nil && written > 0 {
		failure = f.With("written", written)
	}
	return failure
}

// together combines the results of the partitions. If there are several, the partition of the result is
// bus.AnyPartition.
func together(places []bus.Appended) bus.Appended {
	all := places[0]
	for _, p := range places[1:] {
		all.Partition = bus.AnyPartition
		all.Count += p.Count
		all.Duplicate = all.Duplicate && p.Duplicate
		all.BatchID = max(all.BatchID, p.BatchID)
		all.QueueUs, all.CommitUs = max(all.QueueUs, p.QueueUs), max(all.CommitUs, p.CommitUs)
	}
	return all
}
