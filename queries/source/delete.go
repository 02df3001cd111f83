package source

import (
	"context"
	"errors"
	"fmt"
	"time"

	"leat/log/bus"
	"leat/queries/node/supervisor"
)

// A deletion marks the entry. The leader of the metadata shard then deletes the topics and documents, calls
// Dropper.Drop, and deletes the entry. It repeats this until it succeeds, so a crash in between does no harm.
//
// A run on a node that has not learned of the deletion can create again what was dropped. That node drops it once it
// has, see dropAfterRuns. In case it crashes before, the leader also drops it once more, see dropAgain.

const (
	// StepTime limits a call that changes the log or asks the other system, in the background.
	StepTime = 20 * time.Second
	// deleteTime limits how long Delete waits.
	deleteTime = 10 * time.Second
	// dropAgainAfter is much longer than a node continues to act as a leader after it has lost contact with the others.
	dropAgainAfter = time.Minute
	// deletedTTL is how long the entry of a deleted source is kept at most.
	deletedTTL = 15 * time.Minute
)

// DeleteOptions are the options of Delete.
type DeleteOptions struct {
	Force   bool // delete the topics even if queries read them
	Abandon bool // do not call Dropper.Drop
}

// Deleted is the result of Delete.
type Deleted struct {
	// Deleted is false if the source is still in state Deleting. The deletion continues then.
	Deleted  bool     `json:"deleted"`
	Warnings []string `json:"warnings"`
	// DropSQL is set if something may be left in the other system, see Dropper.Remains.
	DropSQL string `json:"drop_sql,omitempty"`
}

// Delete deletes a source with its topics. It waits until that is done or has failed once.
// Errors are NotFound "unknown_source", Conflict "source_has_readers" and those of the log.
func (m *Manager) Delete(ctx context.Context, name string, o DeleteOptions) (Deleted, error) {
	e, err := m.Catalogue.change(ctx, name, func(old *Entry) (*Entry, error) {
		switch {
		case old == nil:
			return nil, errUnknown(name)
		case old.Deletion != nil && (old.Deletion.Abandon || !o.Abandon):
			return old, nil
		case old.Deletion == nil && !o.Force:
			if err := m.checkUnused(ctx, old.Topics()); err != nil {
				return nil, err
			}
		}
		next := *old
		next.Shard, next.Deletion = m.Catalogue.ShardOf(old), &Deletion{Abandon: o.Abandon}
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
	if left != nil || e.Deletion.Abandon {
		d.Warnings, d.DropSQL = m.remains(e, d.Warnings)
	}
	return d, nil
}

// awaitDeletion waits until an entry is gone, and then returns nil. It returns the entry if an attempt has failed or
// the wait takes too long.
func (m *Manager) awaitDeletion(ctx context.Context, e *Entry) *Entry {
	for expired := m.Node.Clock.After(deleteTime); ; {
		changed := m.Docs.DocsChanged(bus.MetaShard)
		switch now, err := m.Catalogue.Find(e.Spec.Name); {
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
func (m *Manager) completeDeletion(ctx context.Context, e *Entry) {
	name, logged := e.Spec.Name, false
	_ = m.Node.Retry(ctx, supervisor.Attempts{ // it fails only when ctx ends
		Name: fmt.Sprintf("deletion of source %q", name),
		Try:  func() (bool, error) { return false, m.tryDeletion(ctx, e) },
		Failed: func(cause error, backoff time.Duration) time.Duration {
			message := OneLine(cause)
			if !logged {
				m.Node.Logger.Warn("sources: a deletion has failed and is tried again", "source", name, "err", cause)
			}
			logged = true
			ctx, cancel := context.WithTimeout(ctx, StepTime)
			defer cancel()
			_, _ = m.Catalogue.change(ctx, name, func(old *Entry) (*Entry, error) { // the next failure tries again
				if !sameDeletion(old, e) || old.Deletion.Error == message {
					return old, nil
				}
				next := *old
				next.Deletion = &Deletion{Abandon: old.Deletion.Abandon, Error: message}
				return &next, nil
			})
			return backoff
		},
	})
}

// sameDeletion reports whether the entry now, which may be nil, still asks for the deletion that e asked for.
func sameDeletion(now, e *Entry) bool {
	return now != nil && now.Token == e.Token && now.Deletion != nil && now.Deletion.Abandon == e.Deletion.Abandon
}

func (m *Manager) tryDeletion(ctx context.Context, e *Entry) error {
	name := e.Spec.Name
	if now, err := m.Catalogue.Latest(ctx, name); err != nil || !sameDeletion(now, e) {
		return err
	}
	// A shard without a leader must not hold up the drop.
	err := errors.Join(m.deleteTopics(ctx, name), m.release(ctx, e, nil))
	if err == nil {
		err = m.deleteDocs(ctx, e.Shard, name)
	}
	if !e.Deletion.Abandon {
		err = errors.Join(err, m.drop(ctx, e))
	}
	if err != nil {
		return err
	}
	now, err := m.Catalogue.Latest(ctx, name)
	if err != nil || !sameDeletion(now, e) {
		return err
	}
	_, err = m.Docs.Transact(ctx, bus.Txn{
		Shard: bus.MetaShard, Fence: &bus.Fence{Key: entryPrefix + name, Version: now.Revision}, Frees: true,
		Deletes: []string{entryPrefix + name, discoveryPrefix + e.Token},
		Puts:    []bus.Doc{{Key: deletedPrefix + e.Token, Value: bus.EncodeDoc(e), TTLMs: deletedTTL.Milliseconds()}},
	})
	return err
}

// drop calls Dropper.Drop, if the driver of a source has it.
func (m *Manager) drop(ctx context.Context, e *Entry) (err error) {
	defer m.Node.Recover(fmt.Sprintf("deletion of source %q", e.Spec.Name), &err)
	ctx, cancel := context.WithTimeout(ctx, StepTime)
	defer cancel()
	switch driver := m.drivers[e.Spec.Kind].(type) {
	case nil:
		return m.CheckConnection(&e.Spec)
	case Dropper:
		return driver.Drop(ctx, e)
	}
	return nil
}

// release calls Releaser.Release, if the driver of a source has it.
func (m *Manager) release(ctx context.Context, old, next *Entry) error {
	if driver, ok := m.drivers[old.Spec.Kind].(Releaser); ok {
		return driver.Release(ctx, old, next)
	}
	return nil
}

// remains adds the warning of Dropper.Remains to others, if the driver of a source has it.
func (m *Manager) remains(e *Entry, warnings []string) (_ []string, dropSQL string) {
	if driver, ok := m.drivers[e.Spec.Kind].(Dropper); ok {
		warning, dropSQL := driver.Remains(e)
		return append(warnings, warning), dropSQL
	}
	return warnings, ""
}

// dropAgain calls drop for a deleted source once more, and then deletes its last entry. That expires if the
// other system cannot be reached.
func (m *Manager) dropAgain(ctx context.Context, doc bus.Doc) {
	e, err := bus.DecodeDoc[Entry](doc)
	if err == nil {
		err = e.Spec.decodeSelection(m.Kinds)
	}
	if err != nil || e.Deletion == nil || e.Deletion.Abandon {
		return
	}
	for m.Node.Sleep(ctx, dropAgainAfter) {
		if m.drop(ctx, &e) != nil {
			continue
		}
		if _, err := m.Docs.Transact(ctx, bus.Txn{Shard: bus.MetaShard, Deletes: []string{doc.Key}}); err == nil {
			return
		}
	}
}
