package transport

import (
	"bufio"
	"io"
	"math"
	"net/http"
	"runtime/debug"
	"slices"
	"strconv"
	"strings"
	"time"

	"leat/api/access"
	"leat/api/gate"
	"leat/api/httperror"
	"leat/internal/tick"
)

// Status is something that the heartbeats of a stream report. When it changes, a heartbeat is due at once.
type Status interface {
	// Signal returns a channel that is closed when the status may have changed since the last call of Changed.
	Signal() <-chan struct{}
	// Changed reports whether the status differs from the last one that was sent.
	Changed() bool
}

// Stream writes a streaming response, as NDJSON or as server-sent events.
//
// In NDJSON, an item is a line, and an event is a line {"name":value}; the last event is a line with the value alone.
// In server-sent events, an item is the data of an unnamed event with an ID, and an event is the data of a named event.
type Stream struct {
	Events bool   // server-sent events, not NDJSON
	Buffer []byte // a read buffer for the handler; it counts against the budget of answers
	Status Status // may be nil

	server *Server
	permit *Permit
	memory gate.Account // for out and Buffer
	out    []byte       // not yet written
	w      *bufio.Writer
	sent   time.Time // of the last write that had something
}

// Stream begins a streaming response. run writes it after the handler has returned. It has to return when a flush fails
// and after the last event. allow is called again when the tokens change.
func (r *Request) Stream(scopes access.Scope, allow func(access.Grants) error, run func(*Stream)) error {
	request := r.http.Context()
	s := &Stream{server: r.server, permit: r.Permit(scopes, allow), sent: time.Now(), Events: r.WantsEvents()}
	contentType := TypeNDJSON
	if s.Events {
		contentType = TypeEvents
	}
	setHead(&request.Response, http.StatusOK, contentType)
	r.SetHeader("Cache-Control", "no-store")
	if r.Method() == http.MethodHead {
		return nil
	}
	s.memory.Budget = r.Answers()
	if c, ok := request.Conn().(*conn); ok {
		s.memory.Client = c.Conn
		c.stream.Store(true)
		c.permit.Store(&s.permit.grounds)
	}
	path := strings.Clone(httperror.Clip(r.http.Path()))
	s.server.running.Add(1)
	s.server.streams.Add(1)
	send := func(w *bufio.Writer) {
		defer s.server.running.Done()
		defer s.server.streams.Add(-1)
		defer func() {
			if cause := recover(); cause != nil {
				s.server.logger.Error("a stream panicked", "path", path, "cause", cause, "stack", string(debug.Stack()))
			}
		}()
		defer s.memory.Set(0)
		s.w = w
		run(s)
	}
	if request.Request.Header.IsHTTP11() {
		request.SetBodyStreamWriter(send)
		return nil
	}
	r.hijack(func(body io.Writer) (string, error) { // fasthttp would send chunks to HTTP/1.0 too
		w := bufio.NewWriter(body)
		send(w)
		return "", w.Flush()
	}, func(error) {}) // it is normal that a client leaves a stream
	return nil
}

// WantsEvents reports whether a stream is sent as server-sent events.
func (r *Request) WantsEvents() bool { return strings.Contains(r.HeaderList("Accept"), TypeEvents) }

// ResumeFrom returns the position where a stream begins. That is address, the position from the query parameters,
// unless a browser reconnects: it requests the same URL again with the ID of the last event it received, and the stream
// begins step after that ID. again is true then.
func (r *Request) ResumeFrom(address, step int64) (from int64, again bool, err error) {
	const name = "Last-Event-ID"
	last := string(r.Header(name))
	if last == "" {
		return address, false, nil
	}
	id, err := strconv.ParseInt(last, 10, 64)
	if err != nil || id < 0 || id == math.MaxInt64 {
		return 0, false, httperror.InvalidParameter(name, "has to be a number from an event's id, not %q",
			httperror.Clip(last))
	}
	return id + step, r.WantsEvents(), nil
}

// Item adds one item. data appends it as a single line.
func (s *Stream) Item(id int64, data func(dst []byte) []byte) {
	s.ID(id)
	s.Unnumbered(data)
}

// Unnumbered is like Item, for an item after which a client cannot resume.
func (s *Stream) Unnumbered(data func(dst []byte) []byte) {
	if !s.Events {
		s.out = append(data(s.out), '\n')
		return
	}
	s.out = append(s.out, "data: "...)
	s.out = append(data(s.out), "\n\n"...)
}

// ID gives the next event an id, so that a client can resume after it.
func (s *Stream) ID(id int64) {
	if s.Events {
		s.out = append(s.out, "id: "...)
		s.out = append(strconv.AppendInt(s.out, id, 10), '\n')
	}
}

// TextID is like ID, for an id that is no number. It must not have a line break.
func (s *Stream) TextID(id string) {
	if s.Events {
		s.out = append(s.out, "id: "+id+"\n"...)
	}
}

// ForgetID makes a browser that reconnects after the next event request the stream from its beginning.
func (s *Stream) ForgetID() {
	if s.Events {
		s.out = append(s.out, "id:\n"...)
	}
}

// Event adds an event that is not an item.
func (s *Stream) Event(name string, value []byte) {
	if s.Events {
		s.out = append(append(s.out, "event: "+name+"\ndata: "...), value...)
		s.out = append(s.out, "\n\n"...)
		return
	}
	s.out = append(append(s.out, `{"`+name+`":`...), value...)
	s.out = append(s.out, "}\n"...)
}

// Full reports whether the buffered data is large enough for a Flush.
func (s *Stream) Full() bool { return len(s.out) >= writePart }

// Last writes the last event.
func (s *Stream) Last(name string, value []byte) {
	if err := s.permit.Renew(); err != nil {
		s.refuse(err)
		return
	}
	s.end(name, value)
	s.write()
}

// Fail writes an error as the last event.
func (s *Stream) Fail(err error) { s.Last("error", httperror.Append(nil, httperror.Classify(err))) }

// Flush sends the buffered data. It returns false if the stream has ended, because the client has disconnected or its
// token was revoked. In the second case the error is sent as the last event.
func (s *Stream) Flush() bool {
	if err := s.permit.Renew(); err != nil {
		s.refuse(err)
		return false
	}
	return s.write()
}

// end adds the last event.
func (s *Stream) end(name string, value []byte) {
	if s.Events {
		s.Event(name, value)
	} else {
		s.out = append(append(s.out, value...), '\n')
	}
}

// refuse discards the buffered data and sends the error that ends the stream.
func (s *Stream) refuse(err error) {
	s.out = s.out[:0]
	s.end("error", httperror.Append(nil, httperror.Classify(err)))
	s.write()
}

// Budget returns the budget in which the memory of the stream counts.
func (s *Stream) Budget() *gate.Budget { return s.memory.Budget }

// BeginRead is gate.Budget.BeginRead for a read into Buffer.
func (s *Stream) BeginRead() gate.Read { return s.memory.Budget.BeginRead() }

// TryReserve replaces the reservation of the stream by one for its buffers and for further items of itemBytes. It
// returns false if memory is short.
func (s *Stream) TryReserve(itemBytes int) bool {
	s.memory.Set(0)
	return s.memory.Take(int64(cap(s.Buffer) + max(cap(s.out), len(s.out)+itemBytes)))
}

// Reserve is like TryReserve, but waits for the memory. It drops Buffer before it waits.
func (s *Stream) Reserve(itemBytes int) error {
	if s.TryReserve(itemBytes) {
		return nil
	}
	size := len(s.Buffer) + len(s.out) + itemBytes
	s.out, s.Buffer = append([]byte(nil), s.out...), nil
	return s.server.reserve(&s.memory, int64(size), thisResponse)
}

// pipeBytes is the largest write to fasthttp, which keeps copies of the last five while the client does not read.
const pipeBytes = 16 << 10

// write sends the buffered data. Large buffers count against the budget of answers until the stream waits. If the
// budget is exhausted, the stream ends with an error and the client can resume it.
func (s *Stream) write() bool {
	fits := s.memory.TrySet(max(s.memory.Held(), int64(cap(s.out)+cap(s.Buffer))))
	if !fits {
		s.out, s.Buffer = nil, nil
		s.end("error", httperror.Append(nil, RefuseAnswer(s.memory.Budget)))
	}
	if len(s.out) > 0 {
		s.sent = time.Now()
	}
	out := s.out
	s.out = out[:0]
	for part := range slices.Chunk(out, pipeBytes) {
		if _, err := s.memory.Write(flushing{s.w}, part); err != nil {
			return false
		}
	}
	return fits
}

// flushing is a writer that flushes after each write.
type flushing struct{ w *bufio.Writer }

func (f flushing) Write(p []byte) (int, error) {
	n, _ := f.w.Write(p) // Flush repeats the error
	return n, f.w.Flush()
}

// Wake is the reason why Stream.Wait returned.
type Wake uint8

// The reasons why Wait returns.
const (
	Arrived   Wake = iota // there may be something to send
	Heartbeat             // send a heartbeat
	Ended                 // the server is shutting down or the token was revoked; the last event has been sent
)

// Wait waits for arrived, or until the client has been sent nothing for the time between heartbeats.
func (s *Stream) Wait(arrived <-chan struct{}) Wake {
	return s.wait(func(heartbeat <-chan time.Time) int {
		select {
		case <-s.permit.Replaced():
			return tokensReplaced
		case <-s.server.stopping:
			return serverStopping
		case <-heartbeat:
			return heartbeatDue
		case <-s.statusSignal():
			return statusChanged
		case <-arrived:
			return firstArrival
		}
	})
}

// WaitAny is like Wait, for the first of several channels of any type.
func (s *Stream) WaitAny(arrivals []any) Wake {
	return s.wait(func(heartbeat <-chan time.Time) int {
		own := []any{s.permit.Replaced(), s.server.stopping, heartbeat, s.statusSignal()}
		return tick.Receive(append(own, arrivals...)...)
	})
}

func (s *Stream) statusSignal() <-chan struct{} {
	if s.Status == nil {
		return nil
	}
	return s.Status.Signal()
}

// The indexes of the channels that a stream waits for.
const (
	tokensReplaced = iota
	serverStopping
	heartbeatDue
	statusChanged
	firstArrival
)

// wait implements Wait. receive blocks until a channel is ready, and returns its index.
func (s *Stream) wait(receive func(heartbeat <-chan time.Time) int) Wake {
	if cap(s.out)+cap(s.Buffer) > freeBytes {
		s.out, s.Buffer = nil, nil // keep little memory while waiting
	}
	s.memory.Set(0)
	timer := time.NewTimer(s.server.limits.Heartbeat - time.Since(s.sent))
	defer timer.Stop()
	for {
		switch receive(timer.C) {
		case tokensReplaced:
			if err := s.permit.Renew(); err != nil {
				s.refuse(err)
				return Ended
			}
		case serverStopping:
			s.Fail(httperror.ShuttingDown())
			return Ended
		case heartbeatDue:
			return Heartbeat
		case statusChanged:
			if s.Status.Changed() {
				return Heartbeat
			}
		default:
			return Arrived
		}
	}
}

// Stopping reports whether the server is shutting down. If so, it sends the last event.
func (s *Stream) Stopping() bool {
	if !s.server.Stopping() {
		return false
	}
	s.Fail(httperror.ShuttingDown())
	return true
}
