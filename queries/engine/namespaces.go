package engine

import "context"

// Namespaces are the key-value namespaces of a node. They are like Values, but each read takes a context.
type Namespaces interface {
	Fresh(ctx context.Context, namespace string) error
	Revision(namespace string) any
	ValueContext(ctx context.Context, namespace, key string) (value []byte, version uint64, err error)
}

// BindValues returns Values whose reads are canceled when ctx ends, because operators have no context of their own. It
// returns nil if spaces is nil.
func BindValues(ctx context.Context, spaces Namespaces) Values {
	if spaces == nil {
		return nil
	}
	return boundValues{spaces, ctx}
}

type boundValues struct {
	Namespaces
	ctx context.Context
}

// Value implements Values.
func (v boundValues) Value(namespace, key string) (value []byte, version uint64, err error) {
	return v.ValueContext(v.ctx, namespace, key)
}
