package monitor

import (
	"fmt"
	"slices"

	"leat/internal/howto"
	"leat/log/bus"
	"leat/queries/output"
	"leat/queries/spec"
)

// TransactionWait describes the open transaction that withholds records of a topic.
func TransactionWait(topic string, h *bus.Hold) Wait {
	return Wait{
		Reason: waitTransaction,
		Message: fmt.Sprintf("transaction %q has been open since %s, and holds back the newest records of topic %q "+
			"(%d in partition %d)", output.Truncate(h.ID, maxWaitErrorBytes), spec.InstantText(h.StartedMs), topic,
			h.Records, h.Partition),
		Advice: fmt.Sprintf(`reading continues when its producer ends it, or when it times out at %s; `+
			`%s ends it now and discards its records`, spec.InstantText(h.DeadlineMs), howto.AbortTransaction.For(h.ID)),
	}
}

// TransactionCause is TransactionWait as the cause of a stale result.
func TransactionCause(topic string, h *bus.Hold) Wait {
	w := TransactionWait(topic, h)
	w.Reason = staleTransaction
	return w
}

// WithTransaction returns a copy of waits with a TransactionWait added. It follows failures, which may be why the
// transaction cannot end. It precedes a wait for event time, which may be its effect.
func WithTransaction(waits []Wait, w Wait) []Wait {
	at := slices.IndexFunc(waits, func(w Wait) bool { return w.Reason == waitPartition || w.Reason == waitSink })
	if at < 0 {
		at = len(waits)
	}
	return slices.Insert(slices.Clone(waits), at, w)
}

// OldestHold returns the oldest open transaction that withholds records of a topic, or nil. It stops at a partition
// that cannot be read, because each further one could take as long to fail. Whoever reads the records reports that.
func OldestHold(topics bus.TopicReader, name string) (oldest *bus.Hold) {
	topic, _ := topics.Topic(name)
	for p := int32(0); p < topic.Partitions && !topic.Internal && !topic.Owned; p++ {
		at, err := topics.Partition(name, p)
		if err != nil {
			break
		}
		if h := at.Hold(); h != nil && (oldest == nil || h.StartedMs < oldest.StartedMs) {
			oldest = h
		}
	}
	return oldest
}
