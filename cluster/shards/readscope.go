package shards

import (
	"context"

	"leat/cluster/internal/raftfault"
	"leat/internal/fault"
	"leat/internal/readscope"
	"leat/log/bus"
)

// IsLone reports whether the node runs without a cluster. Read barriers such as Confirm then cost nothing.
func (set *Set) IsLone() bool { return set.peers == nil || set.peers.IsLone() }

// WithScope returns a context for a request that reads several shards. Within it, the read barrier of each shard (see
// ConfirmShard) runs only once, and the barriers of the shards in expected run in parallel.
func (set *Set) WithScope(ctx context.Context, expected readscope.Shards) context.Context {
	if set.IsLone() {
		return ctx
	}
	return readscope.With(ctx, expected)
}

// confirmInScope makes one attempt at the read barrier of a shard. If ctx has a readscope.Scope, all callers in that
// scope share one barrier.
func (set *Set) confirmInScope(ctx context.Context, in *Shard) error {
	if set.IsLone() {
		return in.confirmOnce(ctx)
	}
	scope := readscope.FromContext(ctx)
	if scope == nil {
		return in.confirmOnce(ctx)
	}
	err := scope.Confirm(ctx, scopeNode{set}, in.ID)
	if err != nil && ctx.Err() != nil && fault.As(err) == nil {
		return raftfault.NoQuorum(err)
	}
	return err
}

// scopeNode implements readscope.Node.
type scopeNode struct{ shards *Set }

func (n scopeNode) Available() (ids []uint64) {
	for _, s := range n.shards.All() {
		if s.Leader().ID != 0 {
			ids = append(ids, s.ID)
		}
	}
	return ids
}

func (n scopeNode) Near() bool { return n.shards.near.Load() }

func (n scopeNode) Revision(shard uint64) uint64 {
	if shard == bus.MetaShard {
		return 0
	}
	return n.shards.Meta().Store.Applied()
}

func (n scopeNode) Confirm(ctx context.Context, shard uint64) error {
	return n.shards.Get(shard).confirmOnce(ctx)
}

// Start runs the read barrier of a shard in the background, and passes the result to the callback. Every failure of the
// barrier is reported as the retryable error NoQuorum, so that a request that reads the shard retries the barrier.
func (n scopeNode) Start(ctx context.Context, shard uint64, callback func(error)) {
	started := n.shards.scope.Go(func(life context.Context) {
		ctx, cancel := context.WithTimeout(ctx, ConfirmTimeout)
		defer cancel()
		defer context.AfterFunc(life, cancel)()
		err := n.Confirm(ctx, shard)
		if err != nil && fault.CodeOf(err) != raftfault.CodeNoQuorum {
			err = raftfault.NoQuorum(err)
		}
		callback(err)
	})
	if !started {
		callback(raftfault.ShuttingDown())
	}
}
