package snapshot

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"leat/internal/iolock"
	"leat/log/bus"
	"leat/queries/spec"
	"leat/queries/sql/sqlstate"
)

// Kept is a moment that several statements share. The first of them chooses it, and pins it for all queries. The zero
// value is ready for use. It is safe for concurrent use.
type Kept struct {
	mu      iolock.Mutex // held while the moment is pinned on all nodes
	ms      int64        // 0 until it has been chosen
	release func()
	inputs  []spec.Input      // of the statements so far
	topics  map[string]uint64 // the IDs of those inputs that no query writes
	edits   map[string]uint64 // Table.RewriteEdit of the queries among them, by ID
}

// moment returns the moment, and chooses it at the first call.
func (k *Kept) moment(ctx context.Context, r *Reader) (_ int64, err error) {
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.ms != 0 {
		return k.ms, nil
	}
	k.ms, k.release, err = r.config.Moments.PinAll(ctx, r.config.Clock, func(ctx context.Context) error {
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

// Release unpins and forgets the moment, so that the next statement chooses a new one.
func (k *Kept) Release() {
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.ms == 0 {
		return
	}
	k.release()
	k.ms, k.release, k.inputs, k.topics, k.edits = 0, nil, nil, nil, nil
}

// withEarlier records the inputs of a statement, and returns them together with those of the earlier statements. It
// fails with errMomentLost if an earlier statement read a different version of one of the queries, which may have a
// different definition, or a different topic of the same name.
func (k *Kept) withEarlier(r *Reader, inputs []spec.Input) ([]spec.Input, error) {
	k.mu.Lock()
	defer k.mu.Unlock()
	for _, in := range inputs {
		isOtherVersion := func(earlier spec.Input) bool {
			return in.Writer != nil && earlier.Writer != nil && earlier.Writer.Name == in.Writer.Name &&
				earlier.Writer.ID != in.Writer.ID
		}
		if slices.ContainsFunc(k.inputs, isOtherVersion) {
			return nil, errMomentLost("a query has been rebuilt or deleted")
		}
		if topic, exists := r.config.Topics.Topic(in.Topic); exists && in.Writer == nil && !k.noteTopic(topic) {
			return nil, errMomentLost(fmt.Sprintf("topic %q has been deleted and created again", in.Topic))
		}
		k.inputs = withInput(k.inputs, in)
	}
	return slices.Clone(k.inputs), nil
}

// noteEdits fails with errMomentLost if an edit has changed the rows of a view since an earlier statement read it.
func (k *Kept) noteEdits(tables []Table) error {
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.edits == nil {
		k.edits = map[string]uint64{}
	}
	for _, t := range tables {
		if !t.isView() {
			continue
		}
		if earlier, isRead := k.edits[t.Writer.ID]; isRead && earlier != t.RewriteEdit {
			return errMomentLost("a query has been edited")
		}
		k.edits[t.Writer.ID] = t.RewriteEdit
	}
	return nil
}

// Forget lets later statements read another topic with the given name, because the transaction has dropped it.
func (k *Kept) Forget(topic string) {
	k.mu.Lock()
	defer k.mu.Unlock()
	delete(k.topics, topic)
}

// noteTopic records the ID of t, and reports whether no other topic has been read under its name.
func (k *Kept) noteTopic(t bus.Topic) bool {
	if k.topics == nil {
		k.topics = map[string]uint64{}
	}
	k.topics[t.Name] = cmp.Or(k.topics[t.Name], t.ID)
	return k.topics[t.Name] == t.ID
}

func errMomentLost(why string) error {
	return sqlstate.Errorf(sqlstate.SerializationFailure,
		"the moment of the transaction can no longer be read, because %s", why).
		WithHint("Begin the transaction again. It keeps its moment for %d minutes at most.", int(bus.MaxPinTime.Minutes()))
}
