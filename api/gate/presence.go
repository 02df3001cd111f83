package gate

import (
	"net"
	"sync/atomic"
	"time"
)

// delayedAfter is the age from which a request counts as delayed, whatever it has waited for.
const delayedAfter = time.Second

// Presence tells whether the client of a connection has abandoned its requests. It implements arrival.Client.
//
// A closed socket alone does not say so: some clients close their sending side after a request, or never read the
// response. So the socket is only examined for a delayed request, which also keeps the system call off the fast path.
type Presence struct {
	socket net.Conn // below TLS
	opened time.Time

	began     atomic.Int64 // start of the latest request, in nanoseconds after opened
	delayed   atomic.Bool
	abandoned atomic.Bool // never reset, so it includes the requests that are pipelined behind the delayed one
}

// begin starts the clock of a request.
func (p *Presence) begin(sinceOpened time.Duration) {
	p.began.Store(int64(sinceOpened))
	p.delayed.Store(false)
}

// EndRequest is called before the next request is read, which may have waited in the socket behind this one.
func (p *Presence) EndRequest() {
	now := time.Since(p.opened)
	p.check(now)
	p.begin(now)
}

// ExcludeRead subtracts a read that began at start from the age of the request, because a slow upload is no delay.
func (p *Presence) ExcludeRead(start time.Time) { p.began.Add(int64(time.Since(start))) }

// NoteDelay implements arrival.Client.
func (p *Presence) NoteDelay() { p.delayed.Store(true) }

// Abandoned implements arrival.Client.
func (p *Presence) Abandoned() bool {
	p.check(time.Since(p.opened))
	return p.abandoned.Load()
}

func (p *Presence) check(sinceOpened time.Duration) {
	age := sinceOpened - time.Duration(p.began.Load())
	if (age >= delayedAfter || p.delayed.Load()) && isClosed(p.socket) {
		p.abandoned.Store(true)
	}
}
