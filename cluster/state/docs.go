package state

import (
	"cmp"
	"encoding/binary"
	"math"
	"sort"
	"strings"
	"unsafe"

	"leat/cluster/internal/wire"
)

// Doc is a stored document. Value must not be changed. Times are log time.
type Doc struct {
	Value     []byte
	Version   uint64
	CreatedMs int64
	UpdatedMs int64
	ExpiresMs int64 // it expires when log time reaches this; 0 = never
}

// storedDoc is a document as the State keeps it: an encoded Put without its tag, so that one allocation has the
// document and its key.
type storedDoc string

// read returns the key and the document, which share the memory of d.
func (d storedDoc) read() (key string, doc Doc) {
	return readPut(&wire.Reader{Rest: unsafe.Slice(unsafe.StringData(string(d)), len(d))})
}

// readPut reads the fields of a Put. The results share the memory of r.
func readPut(r *wire.Reader) (key string, doc Doc) {
	name := r.View()
	doc = Doc{Value: r.View(), Version: r.Uint(), CreatedMs: r.Int(), UpdatedMs: r.Int(), ExpiresMs: r.Int()}
	return unsafe.String(unsafe.SliceData(name), len(name)), doc
}

// Change is a change of a document. Later changes have higher versions.
type Change struct {
	Key     string
	Version uint64
	Value   []byte // nil if the document is gone
	Gone    bool
	Expired bool // it was not deleted but has expired
}

// RememberExpiredMs is how long, in log time, Expired reports an expired document.
const RememberExpiredMs = 5 * 60 * 1000

// docOverhead is what DocBytes counts for a document besides its key and value, and expiredOverhead for the record of
// an expired one besides twice its key.
const (
	docOverhead     = 160
	expiredOverhead = 110
)

// Doc finds a document; Version is 0 if there is none.
func (s *State) Doc(key string) Doc {
	stored, ok := s.docs.Get(key)
	if !ok {
		return Doc{}
	}
	_, d := stored.read()
	return d
}

// DocsFrom visits the documents whose key is at least from, in order, until
// visit returns false.
func (s *State) DocsFrom(from string, visit func(key string, d Doc) bool) {
	s.docs.Ascend(from, func(_ string, d storedDoc) bool { return visit(d.read()) })
}

// CountDocs returns the number of documents whose key begins with prefix, without visiting them all.
func (s *State) CountDocs(prefix string) int {
	key := func(i int) string {
		key, _, _ := s.docs.GetAt(i)
		return key
	}
	first := sort.Search(s.docs.Len(), func(i int) bool { return key(i) >= prefix })
	return sort.Search(s.docs.Len()-first, func(i int) bool { return !strings.HasPrefix(key(first+i), prefix) })
}

// Expired reports whether a document with this key has expired recently.
func (s *State) Expired(key string) bool {
	_, ok := s.expired.Get(key)
	return ok
}

// DocVersion returns the version of the last change. The version increases with every change of any document and is
// never reused.
func (s *State) DocVersion() uint64 { return s.docVersion }

// Revision identifies the contents of the namespaces in a State. It is neither stored nor replicated.
type Revision struct {
	counter *uint64 // tells States apart without keeping them in memory
	writes  uint64
}

// NamespacesRevision returns a value that changes whenever a document of any namespace does. Unlike DocVersion, it
// ignores other documents, such as the checkpoints of queries.
func (s *State) NamespacesRevision() Revision { return Revision{s.namespaceWrites, *s.namespaceWrites} }

// DocBytes is the size of the documents and of the records of expired ones, as the quota of a shard counts it. See
// Usage for their memory.
func (s *State) DocBytes() int64 { return s.docBytes }

// NextExpiryMs is when the next document or idempotency key expires, 0 if none does.
func (s *State) NextExpiryMs() int64 {
	first, ok := s.expiring.Min()
	if !ok {
		return s.keysDueMs
	}
	atMs, _ := splitDue(first)
	return min(atMs, cmp.Or(s.keysDueMs, atMs))
}

// TakeChanges returns the changes of documents since the last call.
func (s *State) TakeChanges() []Change {
	taken := s.changes
	s.changes = nil
	return taken
}

// SetReplaying reports whether many operations are replayed from a file. Documents may be missing or old until it is
// called with false.
func (s *State) SetReplaying(is bool) {
	if s.replay != nil {
		s.replay.settle()
		s.replay = nil
	}
	if is {
		s.replay = &docReplay{state: s, dueMs: s.nextDueMs(), maxBytes: math.MaxInt64}
	}
}

// LimitReplay limits the memory that the current replay needs besides the state.
func (s *State) LimitReplay(bytes int64) { s.replay.maxBytes = bytes }

func (s *State) note(c Change) {
	s.docSweep.step(s.docs, s.docBytes)
	if strings.HasPrefix(c.Key, NamespacePrefix) {
		*s.namespaceWrites++
	}
	if !s.silent {
		s.changes = append(s.changes, c)
		s.Slots.track(&c)
	}
}

func docBytes(key string, d Doc) int64 { return int64(len(key) + len(d.Value) + docOverhead) }

func expiredBytes(key string) int64 { return int64(2*len(key) + expiredOverhead) }

func (s *State) putDoc(stored storedDoc) {
	key, d := stored.read()
	s.docVersion = max(s.docVersion, d.Version)
	write := docWrite{key: key, doc: stored, bytes: docBytes(key, d), expiresMs: d.ExpiresMs}
	write.memory = DocMemory(key, d.Value, d.ExpiresMs > 0)
	switch {
	case s.replay != nil:
		s.replay.add(write)
	case s.ascending:
		s.storeDoc(&write, s.docs.Load)
	default:
		s.storeDoc(&write, s.docs.Set)
	}
	s.note(Change{Key: key, Version: d.Version, Value: d.Value})
}

func (s *State) deleteDoc(key string, version uint64) {
	s.docVersion = max(s.docVersion, version)
	if s.replay != nil {
		s.replay.add(docWrite{key: key})
	}
	if s.replay != nil || s.unputDoc(key) { // a file has no Delete of a document that was not there
		s.note(Change{Key: key, Version: version, Gone: true})
	}
}

// storeDoc stores a document by a method of the tree.
func (s *State) storeDoc(w *docWrite, set func(string, storedDoc) (storedDoc, bool)) {
	if had, ok := set(w.key, w.doc); ok {
		s.forgetDoc(had)
	} else {
		s.docSweep.inserted = true
	}
	s.usage[PartOf(w.key)] += w.memory
	s.docBytes += w.bytes
	if w.expiresMs > 0 {
		s.expiring.Insert(due(w.expiresMs, w.key))
	}
	s.forgetExpired(w.key)
}

// unputDoc removes a document, and reports whether there was one.
func (s *State) unputDoc(key string) bool {
	d, ok := s.docs.Delete(key)
	if ok {
		s.forgetDoc(d)
	}
	return ok
}

// forgetDoc undoes the bookkeeping of storeDoc.
func (s *State) forgetDoc(stored storedDoc) {
	key, d := stored.read()
	s.docBytes -= docBytes(key, d)
	s.usage[PartOf(key)] -= DocMemory(key, d.Value, d.ExpiresMs > 0)
	s.retain(d.Version, DocMemory(key, d.Value, false))
	s.docSweep.noteRemoved(len(stored))
	if d.ExpiresMs > 0 {
		s.expiring.Delete(due(d.ExpiresMs, key))
	}
}

// expire removes the documents that have expired, in the order of time and key, and the records of those that
// expired long ago.
func (s *State) expire() {
	if s.replay != nil {
		if s.logTimeMs < s.replay.dueMs {
			return
		}
		s.replay.settle()
		defer func() { s.replay.dueMs = s.nextDueMs() }()
	}
	for {
		first, ok := s.expiring.Min()
		if !ok {
			break
		}
		atMs, key := splitDue(first)
		if atMs > s.logTimeMs {
			break
		}
		if s.Slots.Refuses(key) {
			s.expiring.Delete(first)
			s.Slots.held = append(s.Slots.held, first)
			continue
		}
		s.unputDoc(key)
		s.rememberExpired(key, atMs)
		s.docVersion++
		s.note(Change{Key: key, Version: s.docVersion, Gone: true, Expired: true})
	}
	for {
		first, ok := s.forgetting.Min()
		if !ok {
			return
		}
		atMs, key := splitDue(first)
		if atMs > s.logTimeMs {
			return
		}
		s.forgetExpired(key)
	}
}

// nextDueMs is the log time at which expire has something to do, as far as no writes wait.
func (s *State) nextDueMs() int64 {
	next := int64(math.MaxInt64)
	for _, times := range []dueSet{s.expiring, s.forgetting} {
		if first, ok := times.Min(); ok {
			atMs, _ := splitDue(first)
			next = min(next, atMs)
		}
	}
	return next
}

func (s *State) rememberExpired(key string, atMs int64) {
	s.docBytes += expiredBytes(key)
	s.usage[PartOf(key)] += expiredMemory(key)
	forget := due(atMs+RememberExpiredMs, key)
	_, key = splitDue(forget) // so that both share their memory
	s.expired.Set(key, atMs)
	s.forgetting.Insert(forget)
}

func (s *State) forgetExpired(key string) {
	if atMs, ok := s.expired.Delete(key); ok {
		s.docBytes -= expiredBytes(key)
		s.usage[PartOf(key)] -= expiredMemory(key)
		s.forgetting.Delete(due(atMs+RememberExpiredMs, key))
	}
}

// due makes a key that sorts by time, then by document.
func due(atMs int64, key string) string {
	return string(binary.BigEndian.AppendUint64(nil, uint64(atMs))) + key
}

func splitDue(d string) (atMs int64, key string) {
	return int64(binary.BigEndian.Uint64([]byte(d[:8]))), d[8:]
}
