package sink

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"leat/codecs"
	"leat/log"
	"leat/log/bus"
	"leat/queries/output"
	"leat/queries/spec"
)

var namespaceKind = Kind{
	Form: `{"kv": NAMESPACE, "key": PATH}`,
	Members: []Member{
		{Name: "kv", Doc: "the namespace", Value: `"${}"`, Offers: []string{"@namespaces"}},
		{Name: "key", Doc: "a path or expression, or a list of them, which `/` joins: `[\"origin\", \"day\"]` gives " +
			"`JFK/2013-01-31`. A `/` within a part is written `%2F`, a `%` as `%25`. Required"},
		{Name: "ttl_ms", Doc: "how long a key lives after its last write; default: for ever",
			Value:     "${1:86400000}",
			Elsewhere: `"ttl_ms" goes with "kv"; what a topic keeps is its retention`},
	},
	Others: []string{"topic", "format", "schema"},
	read:   readNamespace,
}

// maxTTL is the largest "ttl_ms": a hundred years.
const maxTTL = 100 * 366 * 24 * 3600 * 1000

func readNamespace(r *spec.Reader, n *spec.Node) Target {
	kv, ttl := n.Member("kv"), n.Member("ttl_ms")
	if n.Member("topic") != nil {
		r.Invalid(kv, `"sink" has a "topic" or a "kv", not both`)
	}
	if n.Member("key") == nil {
		r.Invalid(n, `member "key" is missing: the path of the member that names a row in the namespace`)
	}
	t := Target{Kind: "kv", Name: r.NameOf(kv, "namespace", spec.MaxTopicName)}
	t.Namespace = t.Name
	var d namespaceDriver
	if ttl != nil {
		if d.ttlMs = ttl.Value.Int(); ttl.Kind != codecs.Int || d.ttlMs < 1 || d.ttlMs > maxTTL {
			r.Invalid(ttl, `"ttl_ms" is a whole number of milliseconds from 1 to %d`, int64(maxTTL))
		}
		t.Settings, t.Manner = map[string]any{"ttl_ms": d.ttlMs}, ", for "+spec.FormatDuration(d.ttlMs)
	}
	t.Keys = readKeys(r, n, spec.MaxGroupBy)
	if readFormat(r, n, &t); t.Format.Name != "" {
		r.Invalid(n.Member("format"), `a namespace has JSON: "format" goes with "topic"`)
	}
	t.driver = d
	return t
}

type namespaceDriver struct {
	ttlMs int64 // TTL of the keys, 0 = they do not expire
}

func (namespaceDriver) check(*Outside, []Target) error { return nil }

func (d namespaceDriver) writer(c Config) writer {
	return &namespaceWriter{Config: c, namespaceDriver: d}
}

// Namespaces are the key-value namespaces to write to. Errors are faults.
type Namespaces interface {
	// Space returns the present shard of a namespace and the prefix of its keys. Transactions with such keys fail once
	// the namespace has left that shard.
	Space(namespace string) (shard uint64, prefix string)
	// Check returns an error for a key or value that the namespace would not accept from a client.
	Check(key string, value []byte) error
	// Room returns an Exhausted fault if the shard currently accepts no more documents.
	Room(shard uint64) error
}

// namespaceProgress is the document "sink/{id}/results" in the shard of the namespace. It moves with the namespace,
// which has to be its first member, see bus.NamespaceOfProgress.
//
// It is written in the same transaction as the rows that it covers, and its version fences that
// transaction. So each row takes effect once and in the order of the log, even if transactions
// are repeated: a key never returns to an older row.
type namespaceProgress struct {
	KV       string     `json:"kv"`
	Next     log.Offset `json:"next"`
	Skipped  int64      `json:"skipped,omitempty"` // rows before Next that cannot be in the namespace
	LastSkip *Skip      `json:"last_skip,omitempty"`
	Sealed   bool       `json:"sealed,omitempty"` // the query was restarted, so nothing more may be written
}

// namespaceWriter writes to a namespace. Each key holds its last row, and is deleted if that row is withdrawn.
type namespaceWriter struct {
	Config
	namespaceDriver

	shard   uint64 // of the namespace
	prefix  string
	saved   namespaceProgress
	version uint64 // of its document
	batch   namespaceBatch

	keys *namespaceKeys
	buf  []byte
}

// namespaceBatch is the content of the next transaction.
type namespaceBatch struct {
	puts []bus.Doc
	at   map[string]int
	gone map[string]bool // keys to delete; earlier puts of them are ignored
	next namespaceProgress
}

func (t *namespaceWriter) open(ctx context.Context) error {
	t.shard, t.prefix = t.Spaces.Space(t.Sink.Namespace)
	t.keys = newNamespaceKeys(&t.Sink)
	doc, err := t.Docs.Doc(t.shard, key(t.ID, t.Sink.Log))
	if err != nil {
		return err
	}
	if doc.Version == 0 {
		// Write no rows yet: if this transaction arrives after the query has been deleted, it
		// must not add any.
		t.begin(namespaceProgress{KV: t.Sink.Namespace})
		return t.commit(ctx)
	}
	t.version = doc.Version
	if t.saved, err = bus.DecodeDoc[namespaceProgress](doc); err == nil && t.saved.Sealed {
		return errSealed()
	}
	return err
}

func (t *namespaceWriter) next() log.Offset { return t.saved.Next }

func (t *namespaceWriter) rest(context.Context) error { return nil }

// begin starts a batch that continues after the given progress.
func (t *namespaceWriter) begin(from namespaceProgress) {
	t.batch = namespaceBatch{next: from, at: map[string]int{}, gone: map[string]bool{}}
}

func (t *namespaceWriter) write(ctx context.Context, to log.Offset) error {
	t.begin(t.saved)
	to = min(to, t.saved.Next+batchRows)
	end, err := output.Scan(t.Logs, t.log(), t.saved.Next, to, batchBytes, &t.buf, t.add)
	if err != nil {
		return err
	}
	if end == t.saved.Next {
		return errShort(t.log(), end, to)
	}
	t.batch.next.Next = end
	if len(t.batch.kept(t.prefix)) > 0 {
		if err := t.Spaces.Room(t.shard); err != nil {
			return fmt.Errorf("write to namespace %q: %w", t.Sink.Namespace, err)
		}
	}
	return t.commit(ctx)
}

// add adds rows to the batch. first is the offset of the first one.
func (t *namespaceWriter) add(first log.Offset, values, keys [][]byte) {
	t.keys.decode(values)
	for row, value := range values {
		if err := t.put(row, value, output.IsWithdrawal(keys[row])); err != nil {
			t.batch.next.Skipped++
			t.batch.next.LastSkip = skipOf(first+log.Offset(row), err)
		}
	}
}

// put adds a row to the batch, or the deletion of its key if it is withdrawn.
func (t *namespaceWriter) put(row int, value []byte, withdrawn bool) error {
	name, err := t.keys.key(row)
	if err != nil {
		return err
	}
	if withdrawn {
		if err := t.Spaces.Check(string(name), nil); err != nil {
			return err
		}
		t.batch.gone[string(name)] = true
		return nil
	}
	i, again := t.batch.at[string(name)]
	var key string
	if again {
		key = t.batch.puts[i].Key
	} else {
		key = t.prefix + string(name)
	}
	if err := t.Spaces.Check(key[len(t.prefix):], value); err != nil {
		return err
	}
	if !again {
		i = len(t.batch.puts)
		t.batch.at[key[len(t.prefix):]] = i
		t.batch.puts = append(t.batch.puts, bus.Doc{Key: key, TTLMs: t.ttlMs})
	}
	t.batch.puts[i].Value = append(t.batch.puts[i].Value[:0], value...)
	delete(t.batch.gone, key[len(t.prefix):])
	return nil
}

// commit writes the batch.
func (t *namespaceWriter) commit(ctx context.Context) error {
	txn := bus.Txn{Shard: t.shard, Puts: t.batch.kept(t.prefix), Deletes: t.batch.deletes(t.prefix)}
	if len(txn.Puts)+len(txn.Deletes) == 0 {
		txn.Deletes = []string{t.prefix} // there is no such key, but the progress must not stay behind if the namespace moves
	}
	if err := t.save(ctx, txn, key(t.ID, t.Sink.Log), &t.version, t.batch.next); err != nil {
		return fmt.Errorf("write to namespace %q: %w", t.Sink.Namespace, err)
	}
	t.saved = t.batch.next
	t.batch = namespaceBatch{}
	return nil
}

// kept returns the puts, except those of keys that were withdrawn later in the batch.
func (b *namespaceBatch) kept(prefix string) []bus.Doc {
	return slices.DeleteFunc(slices.Clone(b.puts), func(doc bus.Doc) bool { return b.gone[doc.Key[len(prefix):]] })
}

func (b *namespaceBatch) deletes(prefix string) (keys []string) {
	for _, key := range slices.Sorted(maps.Keys(b.gone)) {
		keys = append(keys, prefix+key)
	}
	return keys
}
