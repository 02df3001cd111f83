// Package simnet is a TCP network in memory, for tests that run in testing/synctest.
//
// A connection never loses or reorders bytes. While its path is down they wait at the sender, whose buffer is bounded,
// and they arrive when the path is up again. Addresses are IP:PORT, and no socket of the kernel is used.
package simnet

import (
	"math/rand/v2"
	"slices"
	"sync"
	"time"
)

// Link describes the path from one IP address to another. The zero value is a healthy local network.
type Link struct {
	// Cut holds back all bytes in this direction. Neither side can open a connection.
	Cut bool
	// Firewall stops the connections that the first address opens, in both directions. Connections that the second
	// address opens keep working.
	Firewall bool
	// Delay is added to each write, and so is a random duration of up to Jitter.
	Delay, Jitter time.Duration
	// Exact makes each write take Delay and no longer, without the random delay of a healthy link.
	Exact bool
	// BytesPerSecond limits the rate of each connection; 0 = no limit.
	BytesPerSecond int
}

// Even on a healthy link, bytes take from one to two times baseDelay.
const baseDelay = 500 * time.Microsecond

// Network connects hosts. It is safe for concurrent use.
type Network struct {
	mu    sync.Mutex // also guards all hosts, listeners and connections
	rand  *rand.Rand
	hosts map[string]*Host   // the last one that was booted, by IP address
	links map[[2]string]Link // by the IP addresses of sender and receiver
	conns []*conn            // open, or with bytes in flight
}

// New returns a network whose delays depend on seed.
func New(seed uint64) *Network {
	return &Network{rand: rand.New(rand.NewPCG(seed, 1)), hosts: map[string]*Host{}, links: map[[2]string]Link{}}
}

// SetLink replaces the link from one IP address to another.
func (n *Network) SetLink(from, to string, link Link) {
	n.change(func() { n.links[[2]string{from, to}] = link })
}

// SetLinks replaces the links between two IP addresses in both directions.
func (n *Network) SetLinks(a, b string, link Link) {
	n.SetLink(a, b, link)
	n.SetLink(b, a, link)
}

// Heal makes all links healthy.
func (n *Network) Heal() {
	n.change(func() { clear(n.links) })
}

// Reset breaks all connections between two IP addresses, and drops their bytes in flight.
func (n *Network) Reset(a, b string) {
	n.change(func() {
		for _, c := range slices.Clone(n.conns) {
			if c.host.ip == a && c.peer.host.ip == b || c.host.ip == b && c.peer.host.ip == a {
				c.abort(errReset)
			}
		}
	})
}

// change calls f with the mutex held, and then lets all connections see the change.
func (n *Network) change(f func()) {
	n.mu.Lock()
	defer n.mu.Unlock()
	f()
	for _, c := range slices.Clone(n.conns) {
		c.deliver()
		c.changed.Broadcast()
	}
}

func (n *Network) link(from, to string) Link { return n.links[[2]string{from, to}] }

// carries reports whether packets get from one IP address to another.
func (n *Network) carries(from, to string) bool {
	isOff := func(ip string) bool { return n.hosts[ip] != nil && n.hosts[ip].off }
	return !n.link(from, to).Cut && !isOff(from) && !isOff(to)
}

// delay returns how long the next packet takes from one IP address to another.
func (n *Network) delay(from, to string) time.Duration {
	link := n.link(from, to)
	if link.Exact {
		return link.Delay
	}
	return baseDelay + link.Delay + time.Duration(n.rand.Int64N(int64(baseDelay+link.Jitter)))
}
