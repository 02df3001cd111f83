// Package kv has the rules for keys and their values. They hold for HTTP requests and for queries.
package kv

import (
	"context"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"

	"leat/cluster/state"
	"leat/internal/fault"
	"leat/log/bus"
)

// MaxKeyBytes is the longest key.
const MaxKeyBytes = 1024

// Limits bound what is stored. All are required.
type Limits struct {
	ValueBytes    int
	DocumentBytes int64         // memory of the documents of one shard
	Wait          time.Duration // longest wait of Fresh
}

// NamespaceStore has the methods of a node that Namespaces uses.
type NamespaceStore interface {
	NamespaceShard(prefix string) uint64
	NamespaceRevision(shard uint64, prefix string) any
	Confirm(ctx context.Context, shard uint64) error
	DocContext(ctx context.Context, shard uint64, key string) (bus.Doc, error)
}

// Memory has the memory that the documents of a shard take.
type Memory interface {
	DocBytes(shard uint64) (int64, error)
}

// Namespaces finds the documents of keys. All documents of a namespace are in one shard. It is safe for concurrent use.
type Namespaces struct {
	documents NamespaceStore
	memory    Memory
	limits    Limits
}

// New returns Namespaces over the documents of a node.
func New(documents NamespaceStore, memory Memory, limits Limits) *Namespaces {
	return &Namespaces{documents, memory, limits}
}

// Prefix begins the keys of the documents of all namespaces. The name of the namespace, a zero byte and the key follow.
const Prefix = state.NamespacePrefix

// PrefixOf returns the key prefix of the documents of a namespace.
func PrefixOf(namespace string) string { return state.PrefixOf(namespace) }

// Space returns the present shard of a namespace and the key prefix of its documents. While the namespace moves, calls
// for these documents fail with bus.CodeMoving.
func (n *Namespaces) Space(namespace string) (shard uint64, prefix string) {
	prefix = PrefixOf(namespace)
	return n.documents.NamespaceShard(prefix), prefix
}

// Fresh waits until ValueContext reflects every write that any node acknowledged before the call. If that takes
// longer than the limit, the error is Unavailable "no_quorum".
func (n *Namespaces) Fresh(ctx context.Context, namespace string) error {
	ctx, cancel := context.WithTimeout(ctx, n.limits.Wait)
	defer cancel()
	_, err := bus.RetryMoving(ctx, func() (bus.Doc, error) {
		shard, prefix := n.Space(namespace)
		if err := n.documents.Confirm(ctx, shard); err != nil {
			return bus.Doc{}, err
		}
		return n.documents.DocContext(ctx, shard, prefix) // fails if the writes have gone to another shard
	})
	return err
}

// ValueContext returns the value of a key in the state of this node and its version, which is never reused for another
// value of the key: 0 if the key does not exist or has expired. It waits while the namespace moves to another shard.
func (n *Namespaces) ValueContext(ctx context.Context, namespace, key string) ([]byte, uint64, error) {
	for {
		shard, prefix := n.Space(namespace)
		doc, err := n.documents.DocContext(ctx, shard, prefix+key)
		if !bus.IsMoving(err) {
			return doc.Value, doc.Version, err
		}
		if err := n.Fresh(ctx, namespace); err != nil {
			return nil, 0, err
		}
	}
}

// Revision returns a comparable value that changes whenever a result of ValueContext does, or nil if that is not known.
func (n *Namespaces) Revision(namespace string) any {
	return n.documents.NamespaceRevision(n.Space(namespace))
}

// Check returns the error for an invalid key or a value that is too large: Invalid "invalid_key" or TooLarge
// "value_too_large".
func (n *Namespaces) Check(key string, value []byte) error {
	if err := CheckKey(key); err != nil {
		return err
	}
	if len(value) > n.limits.ValueBytes {
		return fault.New(fault.TooLarge, "value_too_large", "The value has %d bytes, but the limit is %d", len(value),
			n.limits.ValueBytes)
	}
	return nil
}

// Room returns Exhausted "quota_exceeded" if the shard has reached its limit of documents.
func (n *Namespaces) Room(shard uint64) error {
	held, err := n.memory.DocBytes(shard)
	if err != nil {
		return err
	}
	if held >= n.limits.DocumentBytes {
		return fault.New(fault.Exhausted, "quota_exceeded",
			"The shard that stores this namespace is full: it holds %d bytes, and the limit is %d; delete some keys",
			held, n.limits.DocumentBytes).With("limit_bytes", n.limits.DocumentBytes)
	}
	return nil
}

// CheckKey returns an error for keys that are empty, too long, not UTF-8 or contain control characters, and for keys
// with a part "." or "..", which programs resolve when they treat the key as a path.
func CheckKey(key string) error {
	reason := ""
	switch {
	case key == "":
		reason = "is empty"
	case len(key) > MaxKeyBytes:
		reason = "is over " + strconv.Itoa(MaxKeyBytes) + " bytes"
	case !utf8.ValidString(key):
		reason = "is not UTF-8"
	case strings.ContainsFunc(key, func(r rune) bool { return r < 0x20 || r == 0x7f }):
		reason = "has a control character"
	default:
		for part := range strings.SplitSeq(key, "/") {
			if part == "." || part == ".." {
				reason = `has the part "` + part + `"`
			}
		}
	}
	if reason == "" {
		return nil
	}
	return fault.New(fault.Invalid, "invalid_key", "The key %s", reason)
}
