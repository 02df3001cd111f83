package snapshot

import (
	"context"

	"leat/codecs"
	"leat/codecs/jsoncodec"
	"leat/log"
	"leat/log/bus"
	"leat/queries/node/workload"
	"leat/queries/sql/sqlstate"
)

// listedDocBytes is about the size of a bus.Doc, whose key and value are shared with the store.
const listedDocBytes = 64

// readNamespace returns a record {"key", "value"} for each of the keys that exists. nil stands for all keys.
func (r *Reader) readNamespace(ctx context.Context, name string, keys [][]byte, maxBytes int64) (log.Block, error) {
	if r.config.Spaces == nil {
		return log.Block{}, nil
	}
	account := workload.NewAccount(ctx)
	return bus.RetryMoving(ctx, func() (rows log.Block, err error) {
		shard, prefix := r.config.Spaces.Space(name)
		if err := r.config.Confirm(ctx, shard); err != nil {
			return rows, err
		}
		docs, fits := make([]bus.Doc, len(keys)), true
		if keys == nil {
			docs, fits, err = r.docsWithin(shard, prefix, maxBytes/4)
		}
		for i := 0; i < len(keys) && err == nil; i++ {
			docs[i], err = r.config.Docs.Doc(shard, prefix+string(keys[i]))
		}
		var row []byte
		for _, doc := range docs {
			if doc.Version != 0 {
				row = appendEntry(row[:0], doc.Key[len(prefix):], doc.Value)
				rows.Add(nil, row)
			}
			if !fits || int64(len(rows.Bytes)) > maxBytes/4 { // the block grows by copying, and reading copies it too
				return rows, sqlstate.Errorf(sqlstate.OutOfMemory, "namespace %q is too large for one statement", name).
					WithHint("Select its rows by key.")
			}
			if err := account.Set(int64(cap(rows.Bytes) + len(docs)*listedDocBytes)); err != nil {
				return rows, err
			}
		}
		return rows, err
	})
}

// boundedLister is implemented by a Config.Docs that may have to fetch documents from another node.
type boundedLister interface {
	DocsWithin(shard uint64, prefix string, maxBytes int64) (docs []bus.Doc, fits bool, err error)
}

// docsWithin returns the documents with a prefix. If fits is false, their rows exceed maxBytes, and it returns only the
// first ones.
func (r *Reader) docsWithin(shard uint64, prefix string, maxBytes int64) (docs []bus.Doc, fits bool, err error) {
	if bounded, ok := r.config.Docs.(boundedLister); ok {
		return bounded.DocsWithin(shard, prefix, maxBytes)
	}
	docs, err = r.config.Docs.Docs(shard, prefix)
	return docs, true, err
}

// appendEntry appends the row of a key. A value that is not JSON becomes a string.
func appendEntry(dst []byte, key string, value []byte) []byte {
	dst = append(codecs.AppendJSONString(append(dst, `{"key":`...), key), `,"value":`...)
	if jsoncodec.Valid(value) != nil {
		return append(codecs.AppendJSONString(dst, string(value)), '}')
	}
	return append(append(dst, value...), '}')
}
