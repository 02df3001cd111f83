package tablewrite

import (
	"context"
	"errors"
	"slices"
	"sync"

	"leat/internal/fault"
	"leat/internal/tick"
	"leat/log/bus"
)

// A statement that reads its table may wait for a producer's transaction while it holds the turn or a lock. A statement
// that does not read its table must never wait for a producer, so it must not queue behind such a statement either. If
// a producer's transaction is open in the table, it therefore bypasses ("passes") the other statements: it neither
// takes nor respects locks, and queues only with other passing statements. Its records are still committed atomically,
// and other statements treat them like those of a producer.

var errPass = errors.New("a producer's transaction is open")

// mayPass reports whether the statement would begin to pass if a producer's transaction were open.
func (w *write) mayPass() bool { return !w.passes() && !w.last.hasRead() }

func (w *write) passes() bool { return w.turn.queue.passing }

// pass releases the turn, and makes all further attempts of the statement bypass the other statements.
func (w *write) pass() {
	w.turn.leave()
	w.turn.queue.passing = true
}

// watchProducers returns the context in which the statement waits for its turn and its lock. If the statement may pass,
// that context is cancelled with errPass once a producer's transaction is open.
func (w *write) watchProducers(ctx context.Context) (_ context.Context, stop func()) {
	if !w.mayPass() {
		return ctx, func() {}
	}
	ctx, cancel := context.WithCancelCause(ctx)
	l, topic := w.log, w.topic
	var watching sync.WaitGroup
	watching.Go(func() {
		for tick.Sleep(ctx, maxPause) == nil {
			if hasOpenProducer(ctx, l, topic) {
				cancel(errPass)
			}
		}
	})
	return ctx, func() {
		cancel(nil)
		watching.Wait()
	}
}

// explainWait converts err, which has ended a wait in the context from watchProducers. If the cause is errPass, it
// makes the statement pass, and returns an error that causes an immediate retry.
func (w *write) explainWait(waiting context.Context, err error) error {
	if !errors.Is(context.Cause(waiting), errPass) {
		return err
	}
	w.pass()
	return fault.New(fault.Conflict, bus.CodePartitionChanged, "%w", errPass)
}

// hasOpenProducer reports whether a topic has records of an open transaction that does not belong to a statement. It
// ignores partitions that cannot be read, because the statement may not need them.
func hasOpenProducer(ctx context.Context, l Log, topic bus.Topic) bool {
	isOpen := func(p bus.ProducerState) bool { return p.OpenFrom >= 0 && p.ID > bus.MaxStatementProducer }
	for p := range topic.Partitions {
		if where, _ := l.Locate(topic.Name, p); where.Offline {
			continue
		}
		at, err := l.Partition(topic.Name, p)
		if err != nil || at.HeldBy == nil {
			continue
		}
		if !at.HeldBy.IsStatement() {
			return true
		}
		// HeldBy is only the oldest transaction, and may itself wait for a later one.
		if producers, _ := l.Producers(ctx, topic.Name, p); slices.ContainsFunc(producers, isOpen) {
			return true
		}
	}
	return false
}
