package transport

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"
)

// disconnectPoll is the interval at which the server checks whether the clients of long requests have disconnected.
const disconnectPoll = 250 * time.Millisecond

// WhileConnected returns a context that ends with ctx, with the request, or when the client closes the connection. It
// is for reading a lot and for waiting, not for changes.
func (r *Request) WhileConnected(ctx context.Context) context.Context {
	ctx, end := context.WithCancel(ctx)
	r.AtEnd(end)
	if socket, ok := r.socket(); ok {
		client := &connected{socket, end}
		r.server.connected.add(client)
		r.AtEnd(func() { r.server.connected.remove(client) })
	}
	return ctx
}

// HungUp reports whether the client has closed the connection.
func (r *Request) HungUp() (gone bool) {
	if socket, ok := r.socket(); ok {
		cancelHungUp([]*connected{{socket, func() { gone = true }}})
	}
	return gone
}

// socket returns the file descriptor of the connection; ok is false if it is not known.
func (r *Request) socket() (socket int32, ok bool) {
	connection, ok := r.http.Context().Conn().(*conn)
	if !ok {
		return 0, false
	}
	if s, ok := connection.Conn.(*secured); ok {
		return socketOf(s.plain)
	}
	return socketOf(connection.Conn)
}

// connected is the client of a long request.
type connected struct {
	socket int32              // valid until the request ends
	cancel context.CancelFunc // ends the request
}

// connectedClients ends requests whose clients have disconnected. One goroutine polls all sockets together, because a
// timer and a system call for each of thousands of waiting clients would slow down the others. The zero value is ready
// for use. It is safe for concurrent use.
type connectedClients struct {
	mu      sync.Mutex
	all     map[*connected]struct{}
	polling bool
}

func (c *connectedClients) add(client *connected) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.all == nil {
		c.all = make(map[*connected]struct{})
	}
	c.all[client] = struct{}{}
	if !c.polling {
		c.polling = true
		go c.poll() // ends at its first tick without clients
	}
}

func (c *connectedClients) remove(client *connected) {
	c.mu.Lock()
	defer c.mu.Unlock()
	delete(c.all, client)
}

// poll checks all clients again and again until there are none.
func (c *connectedClients) poll() {
	tick := time.NewTicker(disconnectPoll)
	defer tick.Stop()
	var clients []*connected
	for range tick.C {
		clients = c.list(clients[:0])
		if len(clients) == 0 {
			return
		}
		cancelHungUp(clients)
	}
}

// list appends all clients to dst. If there are none, the polling ends.
func (c *connectedClients) list(dst []*connected) []*connected {
	c.mu.Lock()
	defer c.mu.Unlock()
	dst = slices.AppendSeq(dst, maps.Keys(c.all))
	c.polling = len(dst) > 0
	return dst
}
