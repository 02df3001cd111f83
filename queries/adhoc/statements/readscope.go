package statements

import (
	"context"

	"leat/internal/readscope"
	"leat/queries/spec/sqltable"
	"leat/queries/sql"
)

// withReadScope returns the context of a statement. Its tables are known only after the catalogue has been confirmed,
// so a statement that reads asks all shards together with that, and later waits only for those that it needs. A lookup
// that has run before asks just the shards that it needed then.
//
// Changes of definitions, subscriptions and statements that wait for sources depend on writes that follow their own
// start, so they get no scope.
func (e *execution) withReadScope(ctx context.Context, p *Prepared) context.Context {
	if e.AwaitSources || p.subscribes() {
		return readscope.Without(ctx)
	}
	expected := readscope.All
	switch c := p.Command.(type) {
	case *sql.Update, *sql.Delete, *sql.Explain:
	case *sql.Insert:
		// Most tables with a key have a compacted topic. An INSERT into such a table looks its keys up.
		if at, _ := e.config.Log.Partition(sqltable.NameOf(c.Name), 0); !at.Compacted && c.Conflict == nil && c.HasValues() {
			expected = readscope.None
		}
	case *sql.Select:
		if known := readscope.Shards(p.shards.Load()); known != readscope.None && !e.Transaction.changesReads() {
			expected = known
		}
	default:
		return readscope.Without(ctx)
	}
	return readscope.With(ctx, expected)
}

// noteShards remembers the shards that the kept plan of a statement has confirmed.
func (p *Prepared) noteShards(ctx context.Context) {
	if scope := readscope.FromContext(ctx); scope != nil {
		p.shards.Store(uint64(scope.Used()))
	}
}
