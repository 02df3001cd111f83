package sink

import (
	"bytes"
	"context"

	"leat/log/bus"
	"leat/queries/output"
)

func (t *namespaceWriter) seal(ctx context.Context, v *Version) error {
	name, saved := key(v.ID, output.Results), namespaceProgress{KV: t.Sink.Namespace}
	doc, err := t.Docs.Doc(t.shard, name)
	if err == nil && doc.Version != 0 {
		saved, err = bus.DecodeDoc[namespaceProgress](doc)
	}
	if err != nil || saved.Sealed {
		return err
	}
	saved.Sealed = true
	return t.save(ctx, bus.Txn{Shard: t.shard, Deletes: []string{t.prefix}}, name, &doc.Version, saved) // see commit
}

func (*namespaceWriter) diverged() bool { return false }

func (*namespaceWriter) keysOf(v *Version) rowKeys { return newNamespaceKeys(&v.Sink) }

func (t *namespaceWriter) sweep(ctx context.Context, s *sweep) (deleted int64, err error) {
	if err := t.Logs.Barrier(ctx, t.shard); err != nil {
		return 0, err
	}
	err = s.eachStale(ctx, func(v *Version, rows []sweptRow) error {
		t.begin(t.saved)
		for i := range rows {
			own, err := t.owns(v, &rows[i])
			if err != nil {
				return err
			}
			if own {
				t.batch.gone[string(rows[i].key)] = true
			}
		}
		if len(t.batch.gone) == 0 {
			return nil
		}
		deleted += int64(len(t.batch.gone))
		return t.commit(ctx)
	})
	return deleted, err
}

// owns reports whether a stale key exists and, as far as that is known, nobody else has given it another value.
func (t *namespaceWriter) owns(v *Version, r *sweptRow) (bool, error) {
	doc, err := t.Docs.Doc(t.shard, t.prefix+string(r.key))
	if err != nil || doc.Version == 0 {
		return false, err
	}
	// The key has an earlier row if the sink has not written this one. The rows of a view are not in the order of the log,
	// which matters if several groups have the same key.
	unknown := !r.written || t.Spaces.Check(string(r.key), r.value) != nil || v.View.To > v.View.From && !v.Sink.Unique
	return unknown || bytes.Equal(doc.Value, r.value), nil
}
