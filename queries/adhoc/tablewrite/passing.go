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

// A statement that reads its table may wait for a producer's transaction while it has the turn or a lock. One that does
// not read must never wait for a producer. So it passes the other statements if a producer's transaction is open in the
// table: it neither takes a lock nor respects one, and takes turns only with those that pass too. Its records are still
// committed all or none, and other statements treat them like those of a producer.

var errPass = errors.New("a producer's transaction is open")

// mayPass reports whether the statement has to look out for the transactions of producers.
func (w *write) mayPass() bool { return !w.passes() && !w.last.hasRead() }

func (w *write) passes() bool { return w.turn.queue.passing }

// pass lets all further attempts of the statement pass.
func (w *write) pass() {
	w.turn.leave()
	w.turn.queue.passing = true
}

// watchProducers returns the context in which the statement waits for its turn and its lock. It is cancelled with
// errPass when the statement has to pass.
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

// explainWait converts the error of a wait in a context of watchProducers.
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
