package simnet

import "net"

// Tap makes the host call open for each new connection. open must not use the network. Unless the function that it
// returns is nil, each Write calls that with its bytes before it sends them. That function may change the network.
func (h *Host) Tap(open func(local, remote *net.TCPAddr) (written func([]byte))) {
	h.net.change(func() { h.tap = open })
}

func (c *conn) startTap() {
	if c.host.tap != nil {
		c.tap = c.host.tap(c.address, c.peer.address)
	}
}
