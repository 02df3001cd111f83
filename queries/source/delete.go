package source

import (
	"context"
	"errors"
	"fmt"
	"time"

	"leat/internal/howto"
	"leat/log/bus"
	"leat/queries/engine/supervisor"
)

// A deletion marks the entry. The leader of the metadata shard then deletes the topics and documents, drops the slot,
// and deletes the entry. It repeats this until it succeeds, so a crash in between does no harm.
//
// A run on a node that has not learned of the deletion can still create the slot again. That node drops it once it
// has, see dropAfterRuns. In case it crashes before, the leader also drops the slot once more, see dropAgain.

const (
	// stepTime limits a call that changes the log or asks the database, in the background.
	stepTime = 20 * time.Second
	// deleteTime limits how long Delete waits.
	deleteTime = 10 * time.Second
	// dropAgainAfter is much longer than a node continues to act as a leader after it has lost contact with the others.
	dropAgainAfter = time.Minute
	// deletedTTL is how long the entry of a deleted source is kept at most.
	deletedTTL = 15 * time.Minute
)

// DeleteOptions are the options of Delete.
type DeleteOptions struct {
	Force    bool // delete the topics even if queries read them
	KeepSlot bool // do not ask the database, and leave the slot there
}

// Deleted is the result of Delete.
type Deleted struct {
	// Deleted is false if the source is still in state Deleting. The deletion continues then.
	Deleted  bool     `json:"deleted"`
	Warnings []string `json:"warnings"`
	// DropSQL is set if the slot may still exist. With it an administrator can release the slot.
	DropSQL string `json:"drop_sql,omitempty"`
}

// Delete deletes a source with its topics, and releases its slot. It waits until that is done or has failed once.
// Errors are NotFound "unknown_source", Conflict "source_has_readers" and those of the log.
func (m *Manager) Delete(ctx context.Context, name string, o DeleteOptions) (Deleted, error) {
	e, err := m.catalogue.change(ctx, name, func(old *entry) (*entry, error) {
		switch {
		case old == nil:
			return nil, errUnknown(name)
		case old.Deletion != nil && (old.Deletion.KeepSlot || !o.KeepSlot):
			return old, nil
		case old.Deletion == nil && !o.Force:
			if err := m.checkUnread(old.topics()); err != nil {
				return nil, err
			}
		}
		next := *old
		next.Shard, next.Deletion = m.catalogue.shardOf(old), &deletion{KeepSlot: o.KeepSlot}
		return &next, nil
	})
	if err != nil {
		return Deleted{}, err
	}
	left := m.awaitDeletion(ctx, e)
	d := Deleted{Deleted: left == nil, Warnings: []string{}}
	if left != nil && left.Deletion != nil && left.Deletion.Error != "" {
		d.Warnings = append(d.Warnings, left.Deletion.Error)
	}
	if left != nil || e.Deletion.KeepSlot {
		d.Warnings, d.DropSQL = append(d.Warnings, deletingWarning(e)), m.dropSQL(e)
	}
	return d, nil
}

func deletingWarning(e *entry) string {
	if e.Deletion.KeepSlot {
		return "the slot stays in the database and retains its log (WAL) until you drop it with the SQL in drop_sql"
	}
	return "the deletion continues until the database has released the slot. To give up, run " +
		howto.AbandonSource.For(e.Spec.Name) + ", and drop the slot with the SQL in drop_sql if the database still exists"
}

func (m *Manager) dropSQL(e *entry) string {
	restored, err := m.config.Docs.Doc(bus.MetaShard, bus.RestoredKey)
	if kind := m.kind(e.Spec.Kind); kind != nil && err == nil {
		return kind.DropSQL(e.source(restored.Version))
	}
	return ""
}

// awaitDeletion waits until an entry is gone, and then returns nil. It returns the entry if an attempt has failed or
// the wait takes too long.
func (m *Manager) awaitDeletion(ctx context.Context, e *entry) *entry {
	for expired := m.node.Clock.After(deleteTime); ; {
		changed := m.config.Docs.DocsChanged(bus.MetaShard)
		switch now, err := m.catalogue.find(e.Spec.Name); {
		case err != nil:
			return e
		case now == nil || now.Token != e.Token:
			return nil
		case now.Deletion != nil && now.Deletion.Error != "":
			return now
		}
		select {
		case <-changed:
		case <-expired:
			return e
		case <-ctx.Done():
			return e
		}
	}
}

// completeDeletion deletes a source whose entry is marked, and keeps trying until ctx ends.
func (m *Manager) completeDeletion(ctx context.Context, e *entry) {
	name, logged := e.Spec.Name, false
	_ = m.node.Retry(ctx, supervisor.Attempts{ // it fails only when ctx ends
		Name: fmt.Sprintf("deletion of source %q", name),
		Try:  func() (bool, error) { return false, m.tryDeletion(ctx, e) },
		Failed: func(cause error, backoff time.Duration) time.Duration {
			message := oneLine(cause)
			if !logged {
				m.node.Logger.Warn("sources: a deletion has failed and is tried again", "source", name, "err", cause)
			}
			logged = true
			ctx, cancel := context.WithTimeout(ctx, stepTime)
			defer cancel()
			_, _ = m.catalogue.change(ctx, name, func(old *entry) (*entry, error) { // the next failure tries again
				if !sameDeletion(old, e) || old.Deletion.Error == message {
					return old, nil
				}
				next := *old
				next.Deletion = &deletion{KeepSlot: old.Deletion.KeepSlot, Error: message}
				return &next, nil
			})
			return backoff
		},
	})
}

// sameDeletion reports whether the entry now, which may be nil, still asks for the deletion that e asked for.
func sameDeletion(now, e *entry) bool {
	return now != nil && now.Token == e.Token && now.Deletion != nil && now.Deletion.KeepSlot == e.Deletion.KeepSlot
}

func (m *Manager) tryDeletion(ctx context.Context, e *entry) error {
	name := e.Spec.Name
	if now, err := m.catalogue.latest(ctx, name); err != nil || !sameDeletion(now, e) {
		return err
	}
	// A shard without a leader must not keep the slot from being dropped.
	err := m.deleteTopics(ctx, name)
	if err == nil {
		err = m.deleteDocs(ctx, e.Shard, name)
	}
	if !e.Deletion.KeepSlot {
		err = errors.Join(err, m.drop(ctx, e))
	}
	if err != nil {
		return err
	}
	now, err := m.catalogue.latest(ctx, name)
	if err != nil || !sameDeletion(now, e) {
		return err
	}
	_, err = m.config.Docs.Transact(ctx, bus.Txn{
		Shard: bus.MetaShard, Fence: &bus.Fence{Key: entryPrefix + name, Version: now.revision}, Frees: true,
		Deletes: []string{entryPrefix + name, discoveryPrefix + e.Token},
		Puts:    []bus.Doc{{Key: deletedPrefix + e.Token, Value: bus.EncodeDoc(e), TTLMs: deletedTTL.Milliseconds()}},
	})
	return err
}

// drop releases the slot of a source.
func (m *Manager) drop(ctx context.Context, e *entry) (err error) {
	defer m.node.Recover(fmt.Sprintf("deletion of source %q", e.Spec.Name), &err)
	ctx, cancel := context.WithTimeout(ctx, stepTime)
	defer cancel()
	s, err := m.catalogue.source(ctx, e)
	if err != nil {
		return err
	}
	kind, err := m.connected(&e.Spec)
	if err == nil {
		err = kind.Drop(ctx, s)
	}
	if err != nil {
		return fmt.Errorf("the slot could not be dropped: %w", err)
	}
	return nil
}

// dropAgain drops the slot of a deleted source once more, and then deletes its last entry. That expires if the
// database cannot be reached.
func (m *Manager) dropAgain(ctx context.Context, doc bus.Doc) {
	e, err := bus.DecodeDoc[entry](doc)
	if err != nil || e.Deletion == nil || e.Deletion.KeepSlot {
		return
	}
	for m.node.Sleep(ctx, dropAgainAfter) {
		if m.drop(ctx, &e) != nil {
			continue
		}
		if _, err := m.config.Docs.Transact(ctx, bus.Txn{Shard: bus.MetaShard, Deletes: []string{doc.Key}}); err == nil {
			return
		}
	}
}
