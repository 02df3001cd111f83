package readscope

import "context"

type localMetadataKey struct{}

// WithLocalMetadata returns a context in which documents of the metadata shard are read from the local replica, without
// a confirmation and thus without needing a majority. Use it to follow references from a document that the node already
// has: their targets were written earlier, so the node has them too.
func WithLocalMetadata(ctx context.Context) context.Context {
	return context.WithValue(ctx, localMetadataKey{}, true)
}

// HasLocalMetadata reports whether ctx comes from WithLocalMetadata.
func HasLocalMetadata(ctx context.Context) bool { return ctx.Value(localMetadataKey{}) != nil }
