// Package lookupcache gives operators.Lookup the values of a key-value namespace. It decodes each version of a value
// once, and does not read it again while Store.Revision stays the same.
package lookupcache

import (
	"bytes"
	"errors"
	"fmt"

	"leat/codecs"
	"leat/codecs/jsoncodec"
	"leat/operators"
)

// Store has the key-value namespaces that lookups read.
type Store interface {
	// Value returns the value of a key, which must not be modified. version is different for every value that the key
	// ever had, and 0 if the key does not exist or has expired.
	Value(namespace, key string) (value []byte, version uint64, err error)
	// Revision returns a comparable value, or nil if it cannot tell. If two calls return the same one, no key of the
	// namespace has changed between them.
	Revision(namespace string) any
}

// Cache implements operators.LookupTable.
type Cache struct {
	values    Store
	namespace string
	objects   *jsoncodec.Decoder // for values that are objects
	others    *jsoncodec.Decoder // for other values, which are wrapped in an object
	columns   codecs.Columns
	record    [1][]byte
	wrapped   []byte

	known    map[string]*entry
	revision any    // of the namespace at the first key of the current or last batch
	round    uint64 // is incremented when a batch finds a new or unknown revision
	begun    bool   // the current batch has looked up a key
	bytes    int    // memory of known
	added    int    // part of it that the current batch has allocated
	most     int
}

// entry is a cached value.
type entry struct {
	round   uint64 // in which the value was last checked
	version uint64 // version of the value; 0 = the key has no value
	cells   []codecs.Value
	err     error
}

// New returns a cache for some fields of the values in a namespace. most limits the bytes that it keeps between
// batches.
func New(values Store, namespace string, fields []codecs.Path, most int) *Cache {
	within := make([]codecs.Path, len(fields))
	for i, path := range fields {
		within[i] = codecs.MemberPath("v").Concat(path)
	}
	return &Cache{
		values: values, namespace: namespace, objects: jsoncodec.New(fields), others: jsoncodec.New(within),
		known: map[string]*entry{}, most: most,
	}
}

// begin decides whether the cached values have to be checked again. It reads the revision before any value, so a value
// is never older than the revision under which it is cached.
func (t *Cache) begin() {
	revision := t.values.Revision(t.namespace)
	if revision == nil || revision != t.revision {
		t.round++
	}
	t.revision, t.begun = revision, true
}

// End implements operators.LookupTable.
func (t *Cache) End() {
	t.begun = false
	if t.bytes > t.most {
		clear(t.known)
		t.bytes, t.wrapped = 0, nil
	}
	t.added = 0
}

// Added implements operators.LookupTable.
func (t *Cache) Added() int { return t.added }

// Find implements operators.LookupTable.
func (t *Cache) Find(key []byte) ([]codecs.Value, error) {
	if !t.begun {
		t.begin()
	}
	e := t.known[string(key)]
	if e != nil && e.round == t.round {
		return e.cells, e.err
	}
	value, version, err := t.values.Value(t.namespace, string(key))
	if err != nil {
		return nil, fmt.Errorf("%w in namespace %q: %w", operators.ErrLookupFailed, t.namespace, err)
	}
	if e == nil {
		e = &entry{}
		t.known[string(key)] = e
		t.bytes += len(key) + 160
		t.added += len(key) + 160
	}
	e.round = t.round
	if e.version != version {
		t.bytes -= e.size()
		e.version, e.cells, e.err = version, nil, nil
		if version != 0 {
			e.cells, e.err = t.decode(key, value)
		}
		t.bytes += e.size()
		t.added += e.size()
	}
	return e.cells, e.err
}

func (e *entry) size() (n int) {
	for i := range e.cells {
		n += len(e.cells[i].Str) + 32
	}
	return n
}

// decode decodes a value like a record without a schema, except that it can be any JSON.
func (t *Cache) decode(key, value []byte) ([]codecs.Value, error) {
	value = bytes.TrimPrefix(value, []byte("\ufeff")) // of a file that was put there
	decoder, record := t.objects, value
	if !bytes.HasPrefix(bytes.TrimLeft(value, " \t\r\n"), []byte("{")) {
		if wrong := (*jsoncodec.SyntaxError)(nil); errors.As(jsoncodec.Valid(value), &wrong) {
			return nil, t.unreadable(key, fmt.Sprintf("not valid JSON at offset %d: %s", wrong.Offset, wrong.Reason))
		}
		t.wrapped = append(append(append(t.wrapped[:0], `{"v":`...), value...), '}')
		decoder, record = t.others, t.wrapped
	}
	t.record[0] = record
	if bad := decoder.Decode(t.record[:], &t.columns); len(bad) > 0 {
		return nil, t.unreadable(key, bad[0].Reason)
	}
	cells := make([]codecs.Value, len(t.columns.Cols))
	for i := range cells {
		cells[i] = t.columns.Cols[i].Value(0).Clone()
	}
	return cells, nil
}

func (t *Cache) unreadable(key []byte, reason string) error {
	return fmt.Errorf("the value of key %.64q in namespace %q: %s", key, t.namespace, reason)
}
