package snapshot

import (
	"context"
	"fmt"
	"sync"

	"leat/log"
	"leat/log/bus"
	"leat/queries/sql/sqlstate"
)

// Kept is a moment that several statements share. The first of them chooses it, and pins it for all queries. The zero
// value is ready for use. It is safe for concurrent use.
type Kept struct {
	mu      sync.Mutex
	ms      int64 // 0 until it has been chosen
	release func()
	// firsts has, by the ID of a topic, the sum of the first offsets of its partitions when it was first read.
	firsts map[uint64]log.Offset
}

// moment returns the moment, and chooses it at the first call.
func (k *Kept) moment(ctx context.Context, r *Reader) (_ int64, err error) {
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.ms != 0 {
		return k.ms, nil
	}
	if !r.config.Moments.HasMoments(ctx) {
		return 0, sqlstate.Errorf(sqlstate.ObjectNotInPrerequisiteState,
			"a transaction cannot keep its moment until all nodes of the cluster have been upgraded").
			WithHint("Use the isolation level READ COMMITTED until then.")
	}
	k.firsts = map[uint64]log.Offset{}
	k.ms, k.release, err = r.config.Moments.PinAll(ctx, func(ctx context.Context) error {
		return r.config.Topics.Barrier(ctx, bus.MetaShard)
	})
	return k.ms, err
}

// IsChosen reports whether a statement has chosen the moment. k may be nil.
func (k *Kept) IsChosen() bool {
	if k == nil {
		return false
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.ms != 0
}

// Release gives up the moment, so that the next statement chooses another one. It reports whether there was one.
func (k *Kept) Release() bool {
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.ms == 0 {
		return false
	}
	k.release()
	k.ms, k.release = 0, nil
	return true
}

// checkBeginning returns an error if a topic has lost records that an earlier statement has seen.
func (k *Kept) checkBeginning(t *frozenTopic) error {
	var first log.Offset
	for _, p := range t.partitions {
		first += p.First
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	if before, known := k.firsts[t.ID]; known && before != first {
		if t.Internal {
			return errMomentLost("the oldest rows of a view have been deleted")
		}
		return errMomentLost(fmt.Sprintf("the oldest records of topic %q have been deleted", t.Name))
	}
	k.firsts[t.ID] = first
	return nil
}

func errMomentLost(why string) error {
	return sqlstate.Errorf(sqlstate.SerializationFailure,
		"the moment of the transaction can no longer be read, because %s", why).
		WithHint("Begin the transaction again. It keeps its moment for %d minutes at most.", int(bus.MaxPinTime.Minutes()))
}
