package backup

import (
	"fmt"
	"io"
	"math/rand/v2"
	"sync"
	"time"

	"leat/internal/fault"
	"leat/internal/iolock"
)

// Cut is a snapshot of a shard for a backup. It is an fsm.Snapshot on this node, or a Remote on another one.
type Cut interface {
	Index() uint64
	LogTimeMs() int64
	SizeBytes() int64
	// Skip excludes the records that were appended before a log time.
	Skip(timeMs int64) error
	// SaveState and SaveRecords write the halves of a snapshot stream, once each, in this order.
	SaveState(to io.Writer) error
	SaveRecords(to io.Writer, done <-chan struct{}) error
	// Release frees what the cut holds. Further calls have no effect.
	Release()
}

const (
	// pieceBytes is the size of a piece of a cut that another node reads.
	pieceBytes = 1 << 20
	// lease is how long a node keeps a cut for another one after the last request for it. The other node renews the
	// lease for as long as its backup runs, so it only expires if that node has failed or cannot be reached.
	lease = time.Minute
)

// Request is a request for a cut that another node keeps. Unless a field asks for something else, it reads a piece.
// Nodes of different versions exchange it, so the fields must not be renamed.
type Request struct {
	ID      uint64
	Release bool
	Renew   bool  // only renew the lease
	SkipMs  int64 // exclude the records before this log time; 0 = none
	Records bool  // the piece belongs to the second half of the stream
	// Piece is the number of the piece, from 1 on. The last piece can be requested again if its reply was lost.
	Piece uint64
}

// Reply is the reply to a Request.
type Reply struct {
	Piece     Piece
	SizeBytes int64 // of the records that remain after SkipMs
}

// Piece is a part of a cut for another node.
type Piece struct {
	Data []byte
	Last bool // of its half
}

// Cuts keeps cuts for other nodes, see Remote. The zero value is ready for use. It is safe for concurrent use.
type Cuts struct {
	mu   sync.Mutex
	open map[uint64]*openCut
}

type openCut struct {
	Cut
	expiry *time.Timer

	reading iolock.Mutex   // guards the Cut and the fields below
	stream  *io.PipeReader // of the half that is being read, nil before
	saving  sync.WaitGroup // the goroutine that writes to stream
	pieces  uint64         // number of pieces read
	last    Piece
	closed  bool
}

// Add keeps a cut until it is released or its lease expires, and returns its ID. IDs are random, so that a request
// from before a restart of this node does not find the cut of another backup.
func (c *Cuts) Add(cut Cut) (id uint64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.open == nil {
		c.open = make(map[uint64]*openCut)
	}
	id = rand.Uint64()
	c.open[id] = &openCut{Cut: cut, expiry: time.AfterFunc(lease, func() { c.release(id) })}
	return id
}

// Len returns the number of cuts.
func (c *Cuts) Len() int {
	c.mu.Lock()
	defer c.mu.Unlock()
	return len(c.open)
}

// Serve answers a request and renews the lease of its cut.
func (c *Cuts) Serve(r Request) (reply Reply, err error) {
	if r.Release {
		c.release(r.ID)
		return reply, nil
	}
	cut, err := c.renew(r.ID)
	if err != nil || r.Renew {
		return reply, err
	}
	cut.reading.Lock()
	defer cut.reading.Unlock()
	switch {
	case cut.closed:
		err = errGone()
	case r.SkipMs != 0 && cut.pieces == 0:
		err = cut.Skip(r.SkipMs)
		reply.SizeBytes = cut.SizeBytes()
	case r.SkipMs == 0 && r.Piece == cut.pieces+1:
		reply.Piece, err = cut.next(r.Records)
	case r.SkipMs == 0 && r.Piece == cut.pieces:
		reply.Piece = cut.last
	default: // it was delayed, and has been repeated since
		err = fault.New(fault.Internal, "internal", "the request for a part of the snapshot is out of order")
	}
	return reply, err
}

func errGone() error {
	return fault.New(fault.Unavailable, "not_ready",
		"the node no longer has the snapshot, because it was restarted or could not be reached for %v", lease)
}

func (c *Cuts) renew(id uint64) (*openCut, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	cut := c.open[id]
	if cut == nil {
		return nil, errGone()
	}
	cut.expiry.Reset(lease)
	return cut, nil
}

// next reads the next piece of the state, or of the records. The caller holds reading.
func (c *openCut) next(records bool) (p Piece, err error) {
	if c.stream == nil {
		save := c.SaveState
		if records {
			save = func(to io.Writer) error { return c.SaveRecords(to, nil) }
		}
		from, to := io.Pipe()
		c.stream = from
		c.saving.Go(func() {
			err := save(to)
			if err != nil {
				err = fmt.Errorf("read the snapshot: %w", err) // which may wrap io.EOF, but is not the end of the stream
			}
			_ = to.CloseWithError(err)
		})
	}
	p.Data = make([]byte, pieceBytes)
	n, err := io.ReadFull(c.stream, p.Data)
	p.Data = p.Data[:n]
	if p.Last = err == io.EOF || err == io.ErrUnexpectedEOF; p.Last { //nolint:errorlint // see above
		c.stream, err = nil, nil
	}
	if err != nil {
		return Piece{}, err
	}
	c.pieces, c.last = c.pieces+1, p
	return p, nil
}

func (c *Cuts) release(id uint64) {
	c.mu.Lock()
	cut := c.open[id]
	delete(c.open, id)
	c.mu.Unlock()
	if cut != nil {
		cut.close()
	}
}

// ReleaseAll releases all cuts.
func (c *Cuts) ReleaseAll() {
	c.mu.Lock()
	all := c.open
	c.open = nil
	c.mu.Unlock()
	for _, cut := range all {
		cut.close()
	}
}

func (c *openCut) close() {
	c.expiry.Stop()
	c.reading.Lock()
	defer c.reading.Unlock()
	c.closed = true
	if c.stream != nil {
		_ = c.stream.Close() // ends the writer
	}
	c.saving.Wait()
	c.Release()
}
