package arrival

import (
	"context"
	"errors"
	"slices"
)

// ErrAbandoned is wrapped in the error for a write that was not executed because its client has left.
var ErrAbandoned = errors.New("the client closed its connection while the write was waiting, so it was not carried out")

// Client is the sender of a request. It has to be safe for concurrent use.
type Client interface {
	// Abandoned reports whether the request has been delayed and the client has left. It does not block, and it stays
	// true once it has been.
	Abandoned() bool
	// NoteDelay marks the request as delayed, whatever its age.
	NoteDelay()
}

// ClientOf returns the client of a request, or nil.
func ClientOf(ctx context.Context) Client {
	if s := FromContext(ctx); s != nil {
		return s.Client
	}
	return nil
}

// Abandoned is Client.Abandoned. It is false for a context without a client.
func Abandoned(ctx context.Context) bool {
	c := ClientOf(ctx)
	return c != nil && c.Abandoned()
}

// NoteDelay is Client.NoteDelay. It does nothing for a context without a client.
func NoteDelay(ctx context.Context) {
	if c := ClientOf(ctx); c != nil {
		c.NoteDelay()
	}
}

// WithoutClient returns a context for writes that complete or undo earlier ones, even if the client has left.
func WithoutClient(ctx context.Context) context.Context { return WithClients(ctx, nil) }

// WithClients returns a context for a write on behalf of several clients, which replace that of ctx. The write is
// abandoned if any of them has left. Nil elements are ignored.
func WithClients(ctx context.Context, all []Client) context.Context {
	s := FromContext(ctx)
	if s == nil {
		return ctx
	}
	present := slices.DeleteFunc(slices.Clone(all), func(c Client) bool { return c == nil })
	return NewContext(ctx, &Stamp{At: s.At, Shard: s.Shard, Client: clients(present)})
}

type clients []Client

func (all clients) Abandoned() bool { return slices.ContainsFunc(all, Client.Abandoned) }

func (all clients) NoteDelay() {
	for _, c := range all {
		c.NoteDelay()
	}
}
