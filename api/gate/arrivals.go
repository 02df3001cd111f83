package gate

import (
	"net"
	"time"
)

// lateFor is how long after a freeze requests that were sent during it may still come in.
const lateFor = time.Minute

// Freezes tells which requests have waited while the process was frozen.
type Freezes interface {
	// Cutoff returns the time before which requests are stale, or the zero Time if there was no freeze.
	Cutoff() time.Time
}

// Arrivals tells when the requests of a connection arrived. Usually that is when they are read. But a request may have
// been in the socket during a freeze, so after one Arrivals asks the kernel until it sees a new request.
//
// Only the goroutine that reads the connection may use it, apart from Client.
type Arrivals struct {
	Client *Presence

	freezes Freezes
	socket  net.Conn
	opened  time.Time
	last    time.Time // when the last request arrived
	read    time.Time // when it was read
	stale   bool      // that request had waited in a freeze
	first   bool      // it was the first one after a recent freeze, on a connection from before it
	queued  bool      // the next request is directly behind that stale one
}

// NewArrivals returns the Arrivals of a socket that has just been accepted. freezes may be nil.
func NewArrivals(freezes Freezes, socket net.Conn) Arrivals {
	now := time.Now()
	return Arrivals{Client: &Presence{socket: socket, opened: now}, freezes: freezes, socket: socket, opened: now}
}

// Expect is called before a request is read, if clients send requests without waiting for responses. buffered says
// whether the caller has already read bytes of it.
//
// Requests that did not fit into the socket during a freeze arrive after it. They are recognized by following a stale
// request without a pause.
func (a *Arrivals) Expect(buffered bool) {
	a.Client.EndRequest()
	a.queued = a.stale && (buffered || hasUnread(a.socket))
}

// SeesNext reports whether the system can tell if the socket has unread bytes.
func (a *Arrivals) SeesNext() bool {
	_, simulated := a.socket.(simulatedSocket)
	_, known := socketOf(a.socket)
	return simulated || known
}

// HasNext reports whether the socket has bytes that have not been read. Without SeesNext it is always false.
func (a *Arrivals) HasNext() bool { return hasUnread(a.socket) }

// Next returns when the request arrived whose first bytes have just been read.
func (a *Arrivals) Next() time.Time {
	now := time.Now()
	a.Client.begin(now.Sub(a.opened))
	if a.freezes == nil {
		return now
	}
	cutoff := a.freezes.Cutoff()
	recent := now.Sub(cutoff) < lateFor
	spans := recent && a.opened.Before(cutoff)
	a.first, a.read = spans && a.read.Before(cutoff), now
	switch {
	case !a.last.Before(cutoff):
		a.last = now
	case a.queued && recent:
	default:
		idle, closed := lastReceived(a.socket)
		a.last = now.Add(-idle)
		// If the kernel was frozen too, the client's system sends the request again, even after the client has left.
		if closed && spans {
			a.last = a.opened
		}
	}
	a.stale = a.last.Before(cutoff)
	return a.last
}

// Cancelled corrects the result of Next for a request that the client cancelled before it was read. The kernel only
// knows when the last bytes arrived, and after a freeze these may be the message with which the client leaves.
func (a *Arrivals) Cancelled() time.Time {
	if a.first {
		a.last, a.stale = a.opened, true
	}
	return a.last
}
