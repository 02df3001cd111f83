package transport

import (
	"bytes"
	"context"
	"time"

	"leat/api/gate"
	"leat/internal/memory"
)

const (
	// streamedBytes limits what a stream reads before it writes. More would not be faster.
	streamedBytes = 1 << 20
	// wholePageBytes is the size up to which a page is shortened only as a last resort, because many clients take a
	// short page for the last one.
	wholePageBytes = 1 << 20
)

func (s *Server) newMeter(account *gate.Account, copies int, work string) gate.Meter {
	return gate.Meter{Account: account, Copies: copies, Context: s.base, Timeout: s.limits.MemoryTimeout, Work: work}
}

// Meter returns a meter for data that the handler reads, and of which it holds so many copies. The memory counts in
// the budget of requests until the handler returns. Request.Reserve must not be called afterwards.
//
// If ctx has a deadline, the meter waits until ctx ends. So a handler cannot succeed with data that it gave up waiting
// for.
func (r *Request) Meter(ctx context.Context, copies int) memory.Meter {
	m := r.server.newMeter(&r.memory, copies, thisRequest)
	m.Base, m.Context = r.memory.Held(), ctx
	if r.borrows { // see Reserve
		m.Timeout = 0
	} else if deadline, ok := ctx.Deadline(); ok {
		m.Timeout += time.Until(deadline)
	}
	return &m
}

// AnswerMeter returns a meter for the data of the response, of which so many copies are made. The memory counts until
// the client has read the response. A download may use the meter after the handler has returned.
func (r *Request) AnswerMeter(copies int) memory.Meter {
	account := r.AnswerMemory()
	if r.conn == nil { // that account is reused with the Request
		account = &gate.Account{Budget: account.Budget}
		r.AtEnd(func() { account.Set(0) })
	}
	m := r.server.newMeter(account, copies, thisResponse)
	m.MinSpare, m.Whole = wholePageBytes, true
	return &m
}

// Meter returns a meter for the data from which the items of the stream are made. Wait releases it.
func (s *Stream) Meter() memory.Meter {
	const copies = 2 // the data and the items
	m := &streamMeter{s.server.newMeter(&s.memory, copies, thisResponse), s}
	m.MaxSpare = streamedBytes
	return m
}

type streamMeter struct {
	gate.Meter
	stream *Stream
}

// Release keeps the output buffer of the stream, unless others need its memory.
func (m *streamMeter) Release() {
	if s := m.stream; !s.TryReserve(0) {
		s.out = bytes.Clone(s.out)
	}
}
