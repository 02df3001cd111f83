package simnet

import (
	"bytes"
	"cmp"
	"context"
	"maps"
	"net"
	"net/netip"
	"os"
	"slices"
	"sync"
	"syscall"
	"time"

	"leat/internal/tick"
)

const (
	// synInterval is the time between two attempts to open a connection, and synAttempts their number.
	synInterval = time.Second
	synAttempts = 127

	firstEphemeralPort = 32768
)

// Host is a process with an IP address of its own. It ends with Kill or PowerOff.
type Host struct {
	net       *Network
	ip        string
	listeners map[uint16]*listener // by port
	ports     uint16               // the number of ephemeral ports that it has used
	ended     bool
	off       bool
	frozen    bool
	capturing bool
	captured  []*conn
	tap       func(local, remote *net.TCPAddr) func([]byte) // see Tap
}

// Boot returns a new host. An earlier host with that IP address has to have ended.
func (n *Network) Boot(ip string) *Host {
	h := &Host{net: n, ip: ip, listeners: map[uint16]*listener{}}
	n.change(func() { n.hosts[ip] = h })
	return h
}

// IP returns the address of the host.
func (h *Host) IP() string { return h.ip }

// Kill ends the process. Its machine delivers what it has written, closes its connections, and refuses new ones.
func (h *Host) Kill() {
	h.net.change(func() { h.end(h.frozen) })
}

// PowerOff ends the machine. Its peers get no answer until the next Boot, which resets their connections.
func (h *Host) PowerOff() {
	h.net.change(func() {
		h.off = true
		h.end(true)
	})
}

func (h *Host) end(dropWrites bool) {
	for _, c := range slices.Clone(h.net.conns) {
		switch {
		case c.host != h:
		case dropWrites:
			c.abort(net.ErrClosed)
		default:
			c.close()
		}
	}
	h.ended, h.frozen = true, false
}

// Freeze stops the process, or lets it continue. Its machine still accepts connections and bytes, but the process gets
// none of them, and what it writes is held back.
func (h *Host) Freeze(frozen bool) {
	h.net.change(func() {
		h.frozen = frozen
		for _, port := range slices.Sorted(maps.Keys(h.listeners)) {
			h.listeners[port].changed.Broadcast()
		}
	})
}

func (h *Host) address(port uint16) *net.TCPAddr {
	if port == 0 {
		h.ports++
		port = firstEphemeralPort | h.ports
	}
	return &net.TCPAddr{IP: net.ParseIP(h.ip), Port: int(port)}
}

// Listen listens on an address of the host. Port 0 stands for an ephemeral port.
func (h *Host) Listen(address string) (net.Listener, error) {
	h.net.mu.Lock()
	defer h.net.mu.Unlock()
	at, err := netip.ParseAddrPort(address)
	switch {
	case err != nil:
	case at.Addr().String() != h.ip && !at.Addr().IsUnspecified():
		err = syscall.EADDRNOTAVAIL
	case h.listeners[at.Port()] != nil:
		err = syscall.EADDRINUSE
	default:
		l := &listener{host: h, address: h.address(at.Port()), changed: sync.NewCond(&h.net.mu)}
		h.listeners[uint16(l.address.Port)] = l
		return l, nil
	}
	return nil, opError("listen", err)
}

// DialContext connects to an address, which takes one round trip.
func (h *Host) DialContext(ctx context.Context, _, address string) (net.Conn, error) {
	to, err := netip.ParseAddrPort(address)
	if err != nil {
		return nil, opError("dial", err)
	}
	ip := to.Addr().String()
	h.net.mu.Lock()
	wait := h.net.delay(h.ip, ip) + h.net.delay(ip, h.ip)
	h.net.mu.Unlock()
	for range synAttempts {
		if err := tick.Sleep(ctx, wait); err != nil {
			return nil, opError("dial", err)
		}
		if c, err := h.connect(ip, to.Port()); c != nil || err != nil {
			return c, err
		}
		wait = synInterval
	}
	return nil, opError("dial", syscall.ETIMEDOUT)
}

// connect returns neither a connection nor an error if the other machine does not answer.
func (h *Host) connect(ip string, port uint16) (net.Conn, error) {
	n := h.net
	n.mu.Lock()
	defer n.mu.Unlock()
	other := n.hosts[ip]
	switch {
	case h.ended:
		return nil, opError("dial", syscall.ENETDOWN)
	case h.frozen || !n.carries(h.ip, ip) || !n.carries(ip, h.ip) || n.link(h.ip, ip).Firewall:
		return nil, nil
	case other == nil || other.ended || other.listeners[port] == nil:
		return nil, opError("dial", syscall.ECONNREFUSED)
	}
	l := other.listeners[port]
	near, far := newConn(h, h.address(0)), newConn(other, l.address)
	near.peer, far.peer, near.dialed = far, near, true
	near.startTap()
	far.startTap()
	n.conns = append(n.conns, near, far)
	if other.capturing {
		far.capture = new(bytes.Buffer)
		other.captured = append(other.captured, far)
	}
	l.backlog = append(l.backlog, far)
	l.changed.Broadcast()
	return near, nil
}

// opError wraps err as package net does. Clients depend on that: franz-go retries only an os.SyscallError.
func opError(op string, err error) error {
	if errno, ok := err.(syscall.Errno); ok {
		call := cmp.Or(map[string]string{"dial": "connect", "listen": "bind"}[op], op)
		err = os.NewSyscallError(call, errno)
	}
	return &net.OpError{Op: op, Net: "tcp", Err: err}
}

type listener struct {
	host    *Host
	address *net.TCPAddr
	changed *sync.Cond
	backlog []*conn
	closed  bool
}

func (l *listener) Accept() (net.Conn, error) {
	l.host.net.mu.Lock()
	defer l.host.net.mu.Unlock()
	for !l.closed && (len(l.backlog) == 0 || l.host.frozen) {
		l.changed.Wait()
	}
	if l.closed {
		return nil, opError("accept", net.ErrClosed)
	}
	c := l.backlog[0]
	l.backlog = l.backlog[1:]
	return c, nil
}

func (l *listener) Close() error {
	l.host.net.mu.Lock()
	defer l.host.net.mu.Unlock()
	if l.closed {
		return opError("close", net.ErrClosed)
	}
	l.closed = true
	delete(l.host.listeners, uint16(l.address.Port))
	for _, c := range l.backlog {
		c.abort(net.ErrClosed)
	}
	l.changed.Broadcast()
	return nil
}

func (l *listener) Addr() net.Addr { return l.address }
