package readscope

import "context"

type localMetadataKey struct{}

// WithLocalMetadata returns a context that reads the documents of the metadata shard without a confirmation, and
// so without a majority. It is for the references of a local document, whose targets were written before it.
func WithLocalMetadata(ctx context.Context) context.Context {
	return context.WithValue(ctx, localMetadataKey{}, true)
}

// HasLocalMetadata reports whether ctx comes from WithLocalMetadata.
func HasLocalMetadata(ctx context.Context) bool { return ctx.Value(localMetadataKey{}) != nil }
