// Package overlay keeps changes of documents and topics in memory, on top of those of a cluster. Code that runs over it
// shows what a change of definitions would do, and changes nothing.
package overlay

import (
	"context"
	"slices"
	"strings"
	"sync"

	"leat/internal/fault"
	"leat/log/bus"
)

// BaseDocs are the documents below an overlay: bus.Documents without Transact, so that the overlay cannot write them.
type BaseDocs interface {
	bus.DocReader
	Docs(shard uint64, prefix string) ([]bus.Doc, error)
	DocsChanged(shard uint64) <-chan struct{}
}

// Documents has changes of the documents of the metadata shard. It is safe for concurrent use.
type Documents struct {
	stored BaseDocs

	mu      sync.Mutex
	changed map[string]bus.Doc // a deleted one has no Value
}

// firstVersion is above all stored versions, so that a cache does not take a changed document for the stored one.
const firstVersion = 1 << 62

// NewDocuments returns an overlay without changes.
func NewDocuments(stored BaseDocs) *Documents {
	return &Documents{stored: stored, changed: map[string]bus.Doc{}}
}

// Doc returns a document. A missing one has version 0.
func (d *Documents) Doc(shard uint64, key string) (bus.Doc, error) {
	d.mu.Lock()
	doc, changed := d.changed[key]
	d.mu.Unlock()
	switch {
	case !changed || shard != bus.MetaShard:
		return d.stored.Doc(shard, key)
	case doc.Value == nil:
		return bus.Doc{}, nil
	default:
		return doc, nil
	}
}

// Docs returns the documents with a key prefix, sorted by key.
func (d *Documents) Docs(shard uint64, prefix string) ([]bus.Doc, error) {
	stored, err := d.stored.Docs(shard, prefix)
	if err != nil || shard != bus.MetaShard {
		return stored, err
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	var docs []bus.Doc
	for _, doc := range stored {
		if _, changed := d.changed[doc.Key]; !changed {
			docs = append(docs, doc)
		}
	}
	for key, doc := range d.changed {
		if doc.Value != nil && strings.HasPrefix(key, prefix) {
			docs = append(docs, doc)
		}
	}
	slices.SortFunc(docs, func(a, b bus.Doc) int { return strings.Compare(a.Key, b.Key) })
	return docs, nil
}

// DocsPage is like Docs, for up to limit documents whose keys are greater than after.
func (d *Documents) DocsPage(shard uint64, prefix, after string, limit int) ([]bus.Doc, error) {
	docs, err := d.Docs(shard, prefix)
	docs = slices.DeleteFunc(docs, func(doc bus.Doc) bool { return doc.Key <= after })
	return docs[:min(len(docs), limit)], err
}

// DocsChanged reports only changes of the stored documents. Whoever changes the overlay does not wait for that.
func (d *Documents) DocsChanged(shard uint64) <-chan struct{} { return d.stored.DocsChanged(shard) }

// Confirm returns at once, because the overlay has all of its changes.
func (d *Documents) Confirm(ctx context.Context, _ uint64) error { return ctx.Err() }

// Transact applies the puts and deletes of a transaction of the metadata shard. It ignores the fence, because an
// overlay has only one writer.
func (d *Documents) Transact(_ context.Context, t bus.Txn) (result bus.TxnResult, _ error) {
	if t.Shard != bus.MetaShard || t.Appends != nil || t.Copy != nil || t.Trims != nil {
		return result, errRecords()
	}
	for _, doc := range t.Puts {
		doc.Value = append([]byte{}, doc.Value...)
		result.Versions = append(result.Versions, d.set(doc))
	}
	for _, key := range t.Deletes {
		was, _ := d.Doc(bus.MetaShard, key)
		d.set(bus.Doc{Key: key})
		result.Deleted = append(result.Deleted, was.Version != 0)
	}
	return result, nil
}

// set gives a document a version that it has had neither here nor in an overlay below.
func (d *Documents) set(doc bus.Doc) (version uint64) {
	below, _ := d.stored.Doc(bus.MetaShard, doc.Key)
	d.mu.Lock()
	defer d.mu.Unlock()
	doc.Version = max(firstVersion, below.Version, d.changed[doc.Key].Version) + 1
	d.changed[doc.Key] = doc
	return doc.Version
}

func errRecords() error {
	return fault.New(fault.Internal, "internal", "a trial of definitions cannot change records")
}
