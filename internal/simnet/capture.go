package simnet

import "slices"

// Stream is the incoming half of a connection that a host has accepted.
type Stream struct {
	// Bytes are all that had arrived when Captured was called. They must not be modified.
	Bytes []byte

	conn *conn
}

// Capture makes the host keep a copy of what arrives on the connections that it accepts from now on.
func (h *Host) Capture() {
	h.net.change(func() { h.capturing, h.captured = true, nil })
}

// Captured returns the connections since the last call of Capture, oldest first. It includes closed ones.
func (h *Host) Captured() (streams []Stream) {
	h.net.mu.Lock()
	defer h.net.mu.Unlock()
	for _, c := range h.captured {
		streams = append(streams, Stream{Bytes: slices.Clip(c.capture.Bytes()), conn: c})
	}
	return streams
}

// Reset breaks the connection at both ends, and drops its bytes in flight.
func (s Stream) Reset() {
	s.conn.host.net.change(func() {
		s.conn.abort(errReset)
		s.conn.peer.abort(errReset)
	})
}
