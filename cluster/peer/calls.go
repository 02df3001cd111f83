package peer

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/rpc"
	"sync/atomic"

	"leat/internal/fault"
	"leat/internal/iolock"
)

// serviceName is the name of the service in net/rpc.
const serviceName = "Node"

// callServer answers the calls of other nodes.
type callServer struct{ server *rpc.Server }

func newServer(service any) (callServer, error) {
	s := callServer{server: rpc.NewServer()}
	if err := s.server.RegisterName(serviceName, service); err != nil {
		return s, fmt.Errorf("register the calls between nodes: %w", err)
	}
	return s, nil
}

// serve answers the calls of a connection until it ends.
func (s callServer) serve(in io.Reader, conn net.Conn) { s.server.ServeCodec(newServerCodec(in, conn)) }

// caller is a connection for calls to one node.
type caller struct {
	client *rpc.Client
	conn   *listening
	// sending queues calls in front of the client's own mutex, which it holds while a write waits for the network.
	sending iolock.Mutex
}

// send writes a call, whose result goes to done. It returns after the write, or when the connection ends.
func (c *caller) send(method string, args, reply any, done chan *rpc.Call) {
	c.sending.Lock()
	defer c.sending.Unlock()
	c.client.Go(serviceName+"."+method, args, reply, done)
}

// listening is a connection that detects when the other side has closed it.
type listening struct {
	net.Conn
	gone atomic.Bool
}

// Read implements io.Reader.
func (l *listening) Read(p []byte) (int, error) {
	n, err := l.Conn.Read(p)
	if err != nil {
		l.gone.Store(true)
	}
	return n, err
}

// ErrNotSent is wrapped in the error of a call that never left this node.
var ErrNotSent = errors.New("the call was not sent")

// callsTo identifies a connection for calls.
type callsTo struct {
	node  string
	large bool
}

// Call calls a method of another node and waits for the answer, or for ctx to end:
// the call may then still be carried out. An error of the method itself is a text
// only: methods put theirs into the reply.
func (n *Network) Call(ctx context.Context, node, method string, args, reply any) error {
	return n.call(ctx, callsTo{node: node}, method, args, reply)
}

// CallLarge is like Call, for arguments that may be large. It uses another connection, so that other calls do not wait
// until a slow network has transmitted them.
func (n *Network) CallLarge(ctx context.Context, node, method string, args, reply any) error {
	return n.call(ctx, callsTo{node: node, large: true}, method, args, reply)
}

func (n *Network) call(ctx context.Context, to callsTo, method string, args, reply any) error {
	node := to.node
	c, err := n.caller(ctx, to)
	if err != nil {
		return fmt.Errorf("call %s of node %q: %w: %w", method, node, ErrNotSent, err)
	}
	done := make(chan *rpc.Call, 1)
	go c.send(method, args, reply, done) // ends after the write, or with the connection
	select {
	case call := <-done:
		err = call.Error
	case <-ctx.Done():
		return fmt.Errorf("call %s of node %q: %w", method, node, context.Cause(ctx))
	}
	if _, answered := errors.AsType[rpc.ServerError](err); err != nil && !answered {
		n.forget(to, c)
	}
	if err != nil {
		return fmt.Errorf("call %s of node %q: %w", method, node, err)
	}
	return nil
}

// caller returns a connection for calls, a new one if necessary. Calls at the same time wait for the same one.
func (n *Network) caller(ctx context.Context, to callsTo) (*caller, error) {
	n.mu.Lock()
	c := n.calls[to]
	n.mu.Unlock()
	if c != nil && !c.conn.gone.Load() {
		return c, nil
	}
	dialled := n.dialling.DoChan(fmt.Sprint(to), func() (any, error) { return n.connect(to) })
	select {
	case done := <-dialled:
		if done.Err != nil {
			return nil, done.Err
		}
		return done.Val.(*caller), nil
	case <-ctx.Done():
		return nil, context.Cause(ctx)
	}
}

// connect replaces a connection for calls that has ended.
func (n *Network) connect(to callsTo) (*caller, error) {
	n.mu.Lock()
	c := n.calls[to]
	n.mu.Unlock()
	if c != nil && !c.conn.gone.Load() {
		return c, nil // made while the caller of connect looked for one
	}
	if c != nil {
		n.forget(to, c)
	}
	conn, err := n.dial(n.life, to.node, kindCalls)
	if err != nil {
		return nil, err
	}
	c = &caller{conn: &listening{Conn: conn}}
	c.client = rpc.NewClient(c.conn)
	n.mu.Lock()
	closed := n.closed
	if !closed {
		n.calls[to] = c
	}
	n.mu.Unlock()
	if closed {
		_ = c.client.Close() // acquires the lock
		return nil, fault.New(fault.Unavailable, "shutting_down", "the node is shutting down")
	}
	return c, nil
}

// forget removes a connection that has failed.
func (n *Network) forget(to callsTo, c *caller) {
	n.mu.Lock()
	if n.calls[to] == c {
		delete(n.calls, to)
	}
	n.mu.Unlock()
	_ = c.client.Close()
}
