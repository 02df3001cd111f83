package transport

import (
	"context"
	"net"
)

// WhileConnected returns a context that ends with ctx, with the request, or when the client closes the connection. It
// is for reading a lot and for waiting, not for changes.
func (r *Request) WhileConnected(ctx context.Context) context.Context {
	ctx, end := context.WithCancel(r.stamped(ctx))
	r.AtEnd(end)
	r.AtEnd(r.server.gate.OnHangup(r.socket(), end).Begin().End)
	return ctx
}

// HungUp reports whether the client has closed the connection.
func (r *Request) HungUp() (gone bool) {
	r.server.gate.OnHangup(r.socket(), func() { gone = true }).Check()
	return gone
}

// socket returns the connection below TLS, nil if it is not known.
func (r *Request) socket() net.Conn {
	if connection, ok := r.http.Context().Conn().(*conn); ok {
		return connection.socket()
	}
	return nil
}
