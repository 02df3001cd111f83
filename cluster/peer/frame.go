package peer

import (
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"net"
	"slices"
	"time"

	"github.com/lni/dragonboat/v4/raftio"
	pb "github.com/lni/dragonboat/v4/raftpb"

	"leat/internal/fault"
)

// A frame is, little endian:
//
//	0        4         8
//	+--------+---------+---------------------------- - - -
//	| length | CRC32C  | body of that length
//	+--------+---------+---------------------------- - - -
//
// On a connection for raft the body is a MessageBatch of dragonboat, on one for a snapshot a Chunk. An empty
// frame ends a snapshot. The receiver answers with an empty frame once it has processed everything before.
const (
	frameHeader   = 8
	maxFrameBytes = 512 << 20 // more than a raft message with the largest possible entry
	keptBytes     = 2 << 20   // a buffer larger than this is not kept
	pieceBytes    = 256 << 10 // written at once, each with its own timeout: a large frame may take long on a slow link
)

const (
	helloTimeout = 2 * time.Second
	writeTimeout = 10 * time.Second // to write a piece of a frame
	endTimeout   = 10 * time.Second // for the answer at the end of an incomplete snapshot
	acceptPause  = 100 * time.Millisecond
	// userTimeout is how long sent data may remain unacknowledged, or the other side may take no more, before the
	// connection is closed.
	userTimeout = 3 * time.Second
	// stallTimeout replaces userTimeout and writeTimeout on connections for snapshots. Their receiver writes to its disk,
	// which may stall, and the snapshot would begin again.
	stallTimeout = time.Minute
	// reconnectPause is the time between two attempts to connect to a node.
	reconnectPause = 100 * time.Millisecond
)

var errFrame = errors.New("the checksum of a frame does not hold")

// marshaller is a message of dragonboat.
type marshaller interface {
	MarshalTo([]byte) (int, error)
}

// sender writes frames. One goroutine uses it.
type sender struct {
	conn    net.Conn
	timeout time.Duration // to write a piece of a frame, 0 = writeTimeout
	buf     []byte
}

// send writes a message as one frame; size is at least what it encodes to.
func (s *sender) send(m marshaller, size int) error {
	if cap(s.buf) < frameHeader+size {
		s.buf = make([]byte, frameHeader+size)
	}
	buf := s.buf[:cap(s.buf)]
	n, err := m.MarshalTo(buf[frameHeader:])
	if err != nil {
		return fmt.Errorf("encode a message: %w", err)
	}
	if cap(s.buf) > keptBytes {
		s.buf = nil
	}
	return s.write(buf[:frameHeader+n])
}

// write fills in the header of a frame and sends it.
func (s *sender) write(frame []byte) error {
	body := frame[frameHeader:]
	binary.LittleEndian.PutUint32(frame, uint32(len(body)))
	binary.LittleEndian.PutUint32(frame[4:], crc32.Checksum(body, crc32.MakeTable(crc32.Castagnoli)))
	for len(frame) > 0 {
		if err := s.conn.SetWriteDeadline(time.Now().Add(cmp.Or(s.timeout, writeTimeout))); err != nil {
			return err
		}
		n, err := s.conn.Write(frame[:min(len(frame), pieceBytes)])
		if err != nil {
			return err
		}
		frame = frame[n:]
	}
	return nil
}

// readFrame reads the next frame, into buf if it fits there.
func readFrame(r io.Reader, buf []byte) (body []byte, err error) {
	var head [frameHeader]byte
	if _, err := io.ReadFull(r, head[:]); err != nil {
		return nil, err
	}
	size := binary.LittleEndian.Uint32(head[:])
	if size > maxFrameBytes {
		return nil, fault.New(fault.Invalid, codeMalformed, "a frame of %d bytes", size)
	}
	// Memory grows with the received bytes, so that a wrong length costs nothing.
	for body = buf[:0]; len(body) < int(size); {
		have := len(body)
		body = slices.Grow(body, min(int(size)-have, max(have, keptBytes)))
		body = body[:min(int(size), cap(body))]
		if _, err := io.ReadFull(r, body[have:]); err != nil {
			return nil, err
		}
	}
	if crc32.Checksum(body, crc32.MakeTable(crc32.Castagnoli)) != binary.LittleEndian.Uint32(head[4:]) {
		return nil, errFrame
	}
	return body, nil
}

// snapshotConn sends the chunks of a snapshot.
type snapshotConn struct {
	sender
	release func() bool // detaches the connection from the context that closes it
	ended   bool        // nothing more can be sent
}

var _ raftio.ISnapshotConnection = (*snapshotConn)(nil)

// SendChunk sends a chunk. After the last one, it waits until the other side has processed them all.
//
// Raft begins a new snapshot if the follower has not answered within ten ticks after the last call has returned. The
// new snapshot would replace this one at a receiver that is still reading, so a slow receiver would never get any.
func (c *snapshotConn) SendChunk(chunk pb.Chunk) error {
	if err := c.send(&chunk, chunk.Size()); err != nil {
		c.ended = true
		return err
	}
	if chunk.IsLastChunk() {
		c.end(stallTimeout)
	}
	return nil
}

// end sends the empty frame, and waits for the answer. A missing answer is no error: the receiver also closes the
// connection if it has this snapshot already, and raft learns from the follower what it has.
func (c *snapshotConn) end(timeout time.Duration) {
	if c.ended {
		return
	}
	c.ended = true
	var empty [frameHeader]byte
	if c.write(empty[:]) == nil && c.conn.SetReadDeadline(time.Now().Add(timeout)) == nil {
		_, _ = readFrame(c.conn, empty[:])
	}
}

// Close closes the connection. If the snapshot is incomplete, it first waits until the other side has dropped it.
func (c *snapshotConn) Close() {
	c.end(endTimeout)
	c.release()
	_ = c.conn.Close()
}
