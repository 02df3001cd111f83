// Package kv is the sink that keeps the latest row of each key in a key-value namespace of the cluster.
package kv

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"leat/codecs"
	"leat/log"
	"leat/log/bus"
	"leat/queries/output"
	"leat/queries/sink"
	"leat/queries/spec"
)

// Kind describes the sinks to namespaces.
var Kind = sink.Kind{
	Form: `{"kv": NAMESPACE, "key": PATH}`,
	Members: []sink.Member{
		{Name: "kv", Doc: "the namespace", Value: `"${}"`, Offers: []string{"@namespaces"}},
		{Name: "key",
			Doc: "a path or an expression, or a list of them. The parts are joined with `/`, so `[\"origin\", " +
				"\"day\"]` gives `JFK/2013-01-31`. A `/` within a part is written `%2F`, a `%` as `%25`. Required"},
		{Name: "ttl_ms", Doc: "how long a key lives after its last write; default: for ever",
			Value:     "${1:86400000}",
			Elsewhere: `"ttl_ms" applies only to "kv"; for a topic, set its retention instead`},
	},
	Others: []string{"topic", "format", "schema"},
	Read:   readNamespace,
}

// maxTTL is the largest "ttl_ms": a hundred years.
const maxTTL = 100 * 366 * 24 * 3600 * 1000

func readNamespace(r *spec.Reader, n *spec.Node) sink.Target {
	kv, ttl := n.Member("kv"), n.Member("ttl_ms")
	if n.Member("topic") != nil {
		r.Invalid(kv, `"sink" can have a "topic" or a "kv", not both`)
	}
	if n.Member("key") == nil {
		r.Invalid(n, `field "key" is missing: give the path of the field that is the key in the namespace`)
	}
	t := sink.Target{Kind: "kv", Name: r.NameOf(kv, "namespace", spec.MaxTopicName)}
	t.Namespace = t.Name
	var d options
	if ttl != nil {
		if d.ttlMs = ttl.Value.Int(); ttl.Kind != codecs.Int || d.ttlMs < 1 || d.ttlMs > maxTTL {
			r.Invalid(ttl, `"ttl_ms" must be a whole number of milliseconds from 1 to %d`, int64(maxTTL))
		}
		t.Settings, t.Manner = map[string]any{"ttl_ms": d.ttlMs}, ", for "+spec.FormatDuration(d.ttlMs)
	}
	t.Keys = sink.ReadKeys(r, n, spec.MaxGroupBy)
	sink.ReadFormat(r, n, &t)
	if t.Format.Name != "" {
		r.Invalid(n.Member("format"), `"format" applies only to "topic": a namespace always stores JSON`)
	}
	t.Options = d
	return t
}

// options are the members of a sink to a namespace.
type options struct {
	ttlMs int64 // TTL of the keys, 0 = they do not expire
}

// Driver writes to the namespaces in Config.Spaces.
type Driver struct{}

// Check implements sink.Driver.
func (Driver) Check(*sink.Target, []sink.Target) error { return nil }

// Writer implements sink.Driver.
func (Driver) Writer(c sink.Config) sink.Writer {
	return &writer{Config: c, options: c.Sink.Options.(options)}
}

// progress is the document "sink/{id}/results" in the shard of the namespace. It moves with the namespace,
// which has to be its first member, see bus.NamespaceOfProgress.
//
// It is written in the same transaction as the rows that it covers, and its version fences that
// transaction. So each row takes effect once and in the order of the log, even if transactions
// are repeated: a key never returns to an older row.
type progress struct {
	KV       string     `json:"kv"`
	Next     log.Offset `json:"next"`
	Skipped  int64      `json:"skipped,omitempty"` // rows before Next that cannot be in the namespace
	LastSkip *sink.Skip `json:"last_skip,omitempty"`
	Sealed   bool       `json:"sealed,omitempty"` // the query was restarted, so nothing more may be written
	sink.Lineage
}

// writer writes to a namespace. Each key holds its last row, and is deleted if that row is withdrawn.
type writer struct {
	sink.Config
	options

	shard   uint64 // of the namespace
	prefix  string
	saved   progress
	version uint64 // of its document
	batch   batch

	keys *namespaceKeys
	buf  []byte
}

// batch is the content of the next transaction.
type batch struct {
	puts []bus.Doc
	at   map[string]int
	gone map[string]bool // keys to delete; earlier puts of them are ignored
	next progress
	// refused has the rows that become dead letters, and halt is the error for the row at which the batch has ended.
	refused []sink.Skip
	halt    error
}

var _ sink.DifferenceWriter = (*writer)(nil)

func (t *writer) Open(ctx context.Context) error {
	t.shard, t.prefix = t.Spaces.Space(t.Sink.Namespace)
	t.keys = newNamespaceKeys(&t.Sink)
	doc, first, err := t.LoadDoc()
	if err != nil {
		return err
	}
	t.version = doc.Version
	if first != nil {
		// Write no rows yet: if this transaction arrives after the query has been deleted, it
		// must not add any.
		t.begin(progress{KV: t.Sink.Namespace, Next: first.First, Lineage: first.Lineage})
		return t.commit(ctx)
	}
	t.saved, err = bus.DecodeDoc[progress](doc)
	return err
}

// DeleteProgress deletes the progress that the sinks before an edit have left in the shards of their namespaces. If
// such a namespace moved, its document could replace that of the present sink. It skips the shard inUse, where
// the present sink reads and replaces the document; 0 stands for none.
func DeleteProgress(
	ctx context.Context, docs bus.Documents, spaces sink.Namespaces, id string, s *sink.Start, inUse uint64,
) error {
	key := sink.ProgressKey(id, output.Results)
	for _, namespace := range s.Namespaces {
		shard, prefix := spaces.Space(namespace)
		if shard == inUse {
			continue
		}
		doc, err := docs.Doc(shard, key)
		if err != nil {
			return err
		}
		if of, _ := bus.NamespaceOfProgress(doc); of != namespace {
			continue
		}
		saved, err := bus.DecodeDoc[progress](doc)
		if err == nil && saved.Edit < s.Edit {
			fence := &bus.Fence{Key: key, Version: doc.Version}
			_, err = docs.Transact(ctx, bus.Txn{Shard: shard, Fence: fence, Deletes: []string{key, prefix}}) // see commit
		}
		if err != nil {
			return fmt.Errorf("delete the progress of the sink to namespace %q: %w", namespace, err)
		}
	}
	return nil
}

func (t *writer) Next() log.Offset { return t.saved.Next }

func (t *writer) Rest(context.Context) error { return nil }

// FreeBuffers implements sink.ClusterWriter.
func (t *writer) FreeBuffers() { t.batch, t.buf = batch{}, nil }

// begin starts a batch that continues after the given progress.
func (t *writer) begin(from progress) {
	t.batch = batch{next: from, at: map[string]int{}, gone: map[string]bool{}}
}

func (t *writer) Write(ctx context.Context, to log.Offset) error {
	t.begin(t.saved)
	to = min(to, t.saved.Next+sink.BatchRows)
	end, err := t.Scan(t.saved.Next, to, sink.BatchBytes, &t.buf, nil, t.add)
	if err != nil {
		return err
	}
	if end == t.saved.Next {
		return sink.ErrShort(t.LogTopic(), end, to)
	}
	if t.batch.halt != nil && t.batch.next.Next == t.saved.Next {
		return t.batch.halt
	}
	if len(t.batch.kept(t.prefix)) > 0 {
		if err := t.Spaces.Room(t.shard); err != nil {
			return fmt.Errorf("write to namespace %q: %w", t.Sink.Namespace, err)
		}
	}
	if err := t.WriteLetters(ctx, t.batch.refused); err != nil {
		return err
	}
	return t.commit(ctx)
}

// add adds rows to the batch. first is the offset of the first one.
func (t *writer) add(first log.Offset, values, keys [][]byte) {
	b := &t.batch
	t.keys.Decode(values)
	for row, value := range values {
		at := first + log.Offset(row)
		if b.halt != nil || len(b.refused) == sink.MaxLetters {
			return
		}
		var refusal error
		if !t.IsOmitted(at) {
			refusal = t.put(row, value, output.IsWithdrawal(keys[row]))
		}
		if refusal != nil && !t.IsOutdated(at) {
			skip := sink.NewSkip(at, refusal)
			if b.halt = t.Refuse(*skip); b.halt != nil {
				return
			}
			b.refused, b.next.Skipped, b.next.LastSkip = append(b.refused, *skip), b.next.Skipped+1, skip
		}
		b.next.Next = at + 1
	}
}

// put adds a row to the batch, or the deletion of its key if it is withdrawn.
func (t *writer) put(row int, value []byte, withdrawn bool) error {
	name, err := t.keys.Key(row)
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
func (t *writer) commit(ctx context.Context) error {
	txn := bus.Txn{Shard: t.shard, Puts: t.batch.kept(t.prefix), Deletes: t.batch.deletes(t.prefix)}
	if len(txn.Puts)+len(txn.Deletes) == 0 {
		txn.Deletes = []string{t.prefix} // there is no such key, but the progress must not stay behind if the namespace moves
	}
	if err := t.SaveDoc(ctx, txn, sink.ProgressKey(t.ID, t.Sink.Log), &t.version, t.batch.next); err != nil {
		return fmt.Errorf("write to namespace %q: %w", t.Sink.Namespace, err)
	}
	t.saved = t.batch.next
	t.batch = batch{}
	return nil
}

// kept returns the puts, except those of keys that were withdrawn later in the batch.
func (b *batch) kept(prefix string) []bus.Doc {
	return slices.DeleteFunc(slices.Clone(b.puts), func(doc bus.Doc) bool { return b.gone[doc.Key[len(prefix):]] })
}

func (b *batch) deletes(prefix string) (keys []string) {
	for _, key := range slices.Sorted(maps.Keys(b.gone)) {
		keys = append(keys, prefix+key)
	}
	return keys
}
