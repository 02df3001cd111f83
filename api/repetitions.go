package api

import (
	"context"

	"leat/internal/fault"
	"leat/internal/readscope"
	"leat/log/bus"
)

// The sender of a webhook or a CloudEvent may change the body when it repeats an ID, for example to count its attempts.
// Such a request has produceOptions.anyBody. It succeeds and stores nothing, where others get "idempotency_conflict".

// repeated returns the result for records whose ID is stored with another body. Their position is not known.
func repeated(count int) bus.Appended {
	return bus.Appended{Partition: bus.AnyPartition, Count: count, Duplicate: true}
}

// appendPart appends records of a request, and forwards them to the leader if necessary.
func (h *produceHandler) appendPart(ctx context.Context, p *produceOptions, a bus.Append) (bus.Appended, error) {
	done, err := h.node.Forwarding.Append(ctx, a)
	if p.anyBody && fault.CodeOf(err) == "idempotency_conflict" {
		return repeated(a.Block.Count), nil
	}
	return done, err
}

// isStoredElsewhere reports whether one of the other partitions knows an idempotency key. With key_field, another body
// may choose other partitions, which would take it for new.
func (h *produceHandler) isStoredElsewhere(
	ctx context.Context, t *bus.Topic, key string, isOther func(partition int32) bool,
) (bool, error) {
	ctx = readscope.With(ctx, readscope.All)
	for partition := range t.Partitions {
		if !isOther(partition) {
			continue
		}
		if known, err := h.node.KnowsKey(ctx, t.Name, partition, key); known || err != nil {
			return known, err
		}
	}
	return false, nil
}
