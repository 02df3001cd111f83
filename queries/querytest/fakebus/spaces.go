package fakebus

import (
	"strings"
	"sync"

	"leat/internal/fault"
)

// SpaceShard is the shard of all namespaces, which is not that of the queries.
const SpaceShard uint64 = 3

// Spaces provides key-value namespaces whose documents are stored in a Bus.
type Spaces struct {
	mu   sync.Mutex
	full bool
}

// Space implements sink.Namespaces.
func (s *Spaces) Space(namespace string) (uint64, string) {
	return SpaceShard, "kv/" + namespace + "/"
}

// Check implements sink.Namespaces: a key is not empty, and a value has at most 200 bytes.
func (s *Spaces) Check(key string, value []byte) error {
	switch {
	case key == "":
		return fault.New(fault.Invalid, "invalid_key", "the key is empty")
	case len(value) > 200:
		return fault.New(fault.TooLarge, "value_too_large", "the value is too large")
	}
	return nil
}

// Room implements sink.Namespaces.
func (s *Spaces) Room(uint64) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.full {
		return fault.New(fault.Exhausted, "quota_exceeded", "the shard is full")
	}
	return nil
}

// SetFull sets whether the shard is full.
func (s *Spaces) SetFull(full bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.full = full
}

// Namespace returns the content of a namespace, by key.
func (b *Bus) Namespace(name string) map[string]string {
	found := map[string]string{}
	prefix := "kv/" + name + "/"
	for _, doc := range b.Stored(SpaceShard, prefix) {
		found[strings.TrimPrefix(doc.Key, prefix)] = string(doc.Value)
	}
	return found
}
