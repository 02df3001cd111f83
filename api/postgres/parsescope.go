package postgres

import (
	"context"

	"leat/internal/readscope"
)

// parseScope lets Execute reuse the confirmations of Parse. Most drivers send both together. That is also the
// condition: a client that sends Execute later expects to see what has been written in between.
type parseScope struct {
	scope *readscope.Scope // nil if there is none to reuse
	bytes int              // of the unanswered messages that had arrived when the scope began
}

// begin returns the context for a Parse, behind which some bytes have already arrived.
func (p *parseScope) begin(ctx context.Context, buffered int) context.Context {
	p.scope, p.bytes = readscope.New(ctx), buffered
	return readscope.NewContext(ctx, p.scope)
}

// advance is called for each message before it is answered.
func (p *parseScope) advance(kind byte, size int) {
	p.bytes -= size
	if p.bytes < 0 || kind != 'B' && kind != 'D' && kind != 'E' {
		*p = parseScope{}
	}
}

// take returns the context for an Execute. Only the first one gets the scope, because it may write.
func (p *parseScope) take(ctx context.Context) context.Context {
	ctx = readscope.NewContext(ctx, p.scope)
	p.scope = nil
	return ctx
}
