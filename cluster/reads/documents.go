package reads

import (
	"strings"
	"time"

	"leat/cluster/internal/raftfault"
	"leat/cluster/state"
	"leat/internal/fault"
	"leat/log/bus"
)

// slotOf returns the slot of a key, or prefix of keys. Outside of namespaces it is the zero value.
func (r *Replica) slotOf(key string) state.Slot {
	if !strings.HasPrefix(key, state.NamespacePrefix) || !strings.Contains(key, "\x00") {
		return state.Slot{}
	}
	slot, known := r.Store.Moves().SlotOf(key)
	if r.Added && !known {
		slot.MoveState = state.Importing
	}
	return slot
}

// served returns the result of read, or the error raftfault.Moving if the key is in a namespace that has left the shard
// or has not arrived yet.
func served[A any](r *Replica, key string, read func() A) (a A, err error) {
	if r.Added && !r.slotOf(key).Serves() { // slots only arrive in added shards
		return a, raftfault.Moving()
	}
	a = read()
	if !r.slotOf(key).Serves() {
		return a, raftfault.Moving()
	}
	return a, nil
}

// Doc reads a document. If there is none, the version of the answer is 0.
type Doc struct{ Key string }

// In implements Read.
func (d Doc) In(r *Replica) (bus.Doc, error) {
	return served(r, d.Key, func() bus.Doc {
		doc, _ := r.Store.Doc(d.Key)
		return doc
	})
}

// NamespaceRevision returns a value that changes whenever a document of the namespace with a prefix does. It never asks
// another node, so ok is false unless the replica of this node is current and has the namespace.
func (r *Reader) NamespaceRevision(prefix string) (revision state.Revision, ok bool) {
	if !r.IsCurrent() {
		return revision, false
	}
	revision, err := served(r.replica, prefix, r.replica.Store.NamespacesRevision)
	return revision, err == nil
}

// Expired reads whether a missing document has expired within the last minutes of log time.
type Expired struct{ Key string }

// In implements Read.
func (e Expired) In(r *Replica) (bool, error) {
	return served(r, e.Key, func() bool { return r.Store.DocExpired(e.Key) })
}

// Docs reads up to Limit documents whose key begins with Prefix and is greater than After, sorted by key.
type Docs struct {
	Prefix, After string
	Limit         int
	// MaxBytes ends the answer with the first document that does not fit, see Fitting; 0 = no limit.
	MaxBytes int64
}

// Fitting returns how many of the documents fit into MaxBytes. Each counts with its value, its key without the prefix,
// and 16 bytes.
func (d Docs) Fitting(docs []bus.Doc) int {
	const overhead = 16
	left := d.MaxBytes
	for i := 0; i < len(docs) && d.MaxBytes > 0; i++ {
		left -= int64(len(docs[i].Key) - len(d.Prefix) + len(docs[i].Value) + overhead)
		if left < 0 {
			return i
		}
	}
	return len(docs)
}

// In implements Read.
func (d Docs) In(r *Replica) ([]bus.Doc, error) {
	return served(r, d.Prefix, func() []bus.Doc {
		docs := r.Store.Docs(d.Prefix, d.After, d.Limit)
		return docs[:min(len(docs), d.Fitting(docs)+1)]
	})
}

// Changes reads the changes after the version Since of documents whose key begins with Prefix.
type Changes struct {
	Since  uint64
	Prefix string
}

// Changed is the answer to Changes.
type Changed struct {
	Changes []bus.DocChange
	Next    uint64 // the version from which the next read continues
}

// In implements Read. The error is OutOfRange "changes_gone" if some of the changes have been dropped. If the namespace
// has moved to another shard, In first returns the changes up to the move, and then raftfault.Moving. The new shard
// continues from that version.
func (c Changes) In(r *Replica) (a Changed, err error) {
	slot, since := r.slotOf(c.Prefix), c.Since
	if slot.MoveState == state.Importing {
		return a, raftfault.Moving()
	}
	if slot.Serves() && since >= slot.Left {
		since = max(since, slot.Arrived) // its documents have no change in between
	}
	changes, next, whole := r.Store.DocChanges(since, c.Prefix)
	if now := r.slotOf(c.Prefix); !now.Serves() {
		if c.Since >= now.Left {
			return a, raftfault.Moving()
		}
		next = min(next, now.Left)
	}
	if !whole || since < slot.Arrived {
		return a, fault.New(fault.OutOfRange, "changes_gone",
			"The changes after version %d are no longer stored: list the keys again", c.Since)
	}
	return Changed{changes, next}, nil
}

// DocVersion reads the version of the last change of any document. It has no arguments, and is a number because package
// gob cannot encode an empty struct.
type DocVersion int

// In implements Read.
func (DocVersion) In(r *Replica) (uint64, error) { return r.Store.DocVersion(), nil }

// DocBytes reads the approximate memory of the documents. It has no arguments.
type DocBytes int

// In implements Read.
func (DocBytes) In(r *Replica) (int64, error) { return r.Store.DocBytes(), nil }

// DocCount reads the number of documents whose key begins with Prefix.
type DocCount struct{ Prefix string }

// In implements Read.
func (q DocCount) In(r *Replica) (int, error) { return r.Store.CountDocs(q.Prefix), nil }

// DocArrival waits until a document changes after a version, for ForMs at most, and returns the version then.
type DocArrival struct {
	After uint64
	ForMs int64
}

// noKey is a prefix that no key has, so that DocChanges returns only the version.
const noKey = "\xff"

// In implements Read.
func (d DocArrival) In(r *Replica) (uint64, error) {
	over := time.After(time.Duration(d.ForMs) * time.Millisecond)
	for {
		changed := r.Store.DocsChanged()
		if _, last, _ := r.Store.DocChanges(d.After, noKey); last > d.After {
			return last, nil
		}
		select {
		case <-changed:
		case <-over:
			return d.After, nil
		}
		if r.Store.Closed() {
			return d.After, nil
		}
	}
}
