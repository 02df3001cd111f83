package gate

import (
	"maps"
	"net"
	"slices"
	"sync"
	"time"
)

// HangupPoll is the interval at which a gate checks whether the clients of long requests have disconnected.
const HangupPoll = 250 * time.Millisecond

// Hangup notices that a client has closed its connection while nobody reads from it. A nil *Hangup notices nothing.
type Hangup struct {
	hangups   *hangups
	socket    int32
	simulated simulatedSocket // replaces socket
	notify    func()
}

// OnHangup returns the Hangup of a socket, or nil if the system cannot tell. notify is called at every poll between
// Begin and End that finds the client gone, and possibly once shortly after End.
func (g *Gate) OnHangup(c net.Conn, notify func()) *Hangup {
	if socket, ok := socketOf(c); ok {
		return &Hangup{hangups: &g.hangups, socket: socket, notify: notify}
	}
	if simulated, ok := c.(simulatedSocket); ok {
		return &Hangup{hangups: &g.hangups, simulated: simulated, notify: notify}
	}
	return nil
}

// Check polls the socket now.
func (h *Hangup) Check() {
	if h != nil {
		notifyHungUp([]*Hangup{h})
	}
}

// Begin begins the polling, and returns h. End has to be called before the socket is closed.
func (h *Hangup) Begin() *Hangup {
	if h != nil {
		h.hangups.add(h)
	}
	return h
}

// End ends the polling.
func (h *Hangup) End() {
	if h != nil {
		h.hangups.remove(h)
	}
}

// hangups polls all sockets together in one goroutine, because a timer and a system call for each of thousands of
// waiting clients would slow down the others. The zero value is ready for use. It is safe for concurrent use.
type hangups struct {
	mu      sync.Mutex
	all     map[*Hangup]struct{}
	polling bool
}

func (c *hangups) add(client *Hangup) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.all == nil {
		c.all = make(map[*Hangup]struct{})
	}
	c.all[client] = struct{}{}
	if !c.polling {
		c.polling = true
		go c.poll() // ends at its first tick without clients
	}
}

func (c *hangups) remove(client *Hangup) {
	c.mu.Lock()
	defer c.mu.Unlock()
	delete(c.all, client)
}

// poll checks all clients again and again until there are none.
func (c *hangups) poll() {
	tick := time.NewTicker(HangupPoll)
	defer tick.Stop()
	var clients []*Hangup
	for range tick.C {
		clients = c.list(clients[:0])
		if len(clients) == 0 {
			return
		}
		notifyHungUp(clients)
	}
}

// list appends all clients to dst. If there are none, the polling ends.
func (c *hangups) list(dst []*Hangup) []*Hangup {
	c.mu.Lock()
	defer c.mu.Unlock()
	dst = slices.AppendSeq(dst, maps.Keys(c.all))
	c.polling = len(dst) > 0
	return dst
}
