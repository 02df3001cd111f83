package backup

import (
	"bytes"
	"context"
	"io"
	"math/rand/v2"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// bytesCut is a Cut of fixed contents.
type bytesCut struct {
	state, records []byte
	delay          time.Duration // of its disk
	released       atomic.Bool
}

func newBytesCut() *bytesCut {
	content := make([]byte, 4*pieceBytes+100)
	_, _ = rand.NewChaCha8([32]byte{}).Read(content)
	return &bytesCut{state: content[:pieceBytes+1], records: content[pieceBytes+1:]}
}

func (c *bytesCut) Index() uint64    { return 1 }
func (c *bytesCut) LogTimeMs() int64 { return 1 }
func (c *bytesCut) SizeBytes() int64 { return int64(len(c.records)) }
func (c *bytesCut) Release()         { c.released.Store(true) }

func (c *bytesCut) Skip(int64) error {
	time.Sleep(c.delay)
	return nil
}

func (c *bytesCut) SaveState(to io.Writer) error {
	_, err := to.Write(c.state)
	return err
}

func (c *bytesCut) SaveRecords(to io.Writer, _ <-chan struct{}) error {
	time.Sleep(c.delay)
	_, err := to.Write(c.records)
	return err
}

// link is a backup with one cut on another node, and the network between them.
type link struct {
	cut       *bytesCut
	cuts      Cuts
	remote    *Remote
	cancel    context.CancelFunc // of the backup
	lost      chan error
	down      atomic.Bool // requests do not arrive
	loseReply bool        // every second reply to a read is lost
	reads     int
	pause     time.Duration // of the receiver, at each write
	received  bytes.Buffer
}

func newLink(t *testing.T) *link {
	l := &link{cut: newBytesCut(), lost: make(chan error, 1)}
	call := func(_ context.Context, r Request) (Reply, error) {
		if l.down.Load() {
			return Reply{}, ErrUnanswered
		}
		reply, err := l.cuts.Serve(r)
		if !r.Renew && !r.Release && l.loseReply {
			if l.reads++; l.reads%2 == 1 {
				return Reply{}, ErrUnanswered
			}
		}
		return reply, err
	}
	var ctx context.Context
	ctx, l.cancel = context.WithCancel(t.Context())
	l.remote = NewRemote(ctx, Holder{ID: l.cuts.Add(l.cut), Call: call}, func(err error) { l.lost <- err })
	return l
}

func (l *link) Write(p []byte) (int, error) {
	time.Sleep(l.pause)
	return l.received.Write(p)
}

// read reads the cut like an incremental backup.
func (l *link) read() error {
	err := l.remote.Skip(1)
	if err == nil {
		err = l.remote.SaveState(l)
	}
	if err == nil {
		err = l.remote.SaveRecords(l, nil)
	}
	return err
}

// TestRemoteCutLasts: a cut on another node is read completely, however long any step takes.
func TestRemoteCutLasts(t *testing.T) {
	t.Parallel()
	for name, hinder := range map[string]func(*link){
		"earlier shards take hours": func(*link) { time.Sleep(5 * time.Hour) },
		"the receiver is slow":      func(l *link) { l.pause = time.Hour },
		"the disk is slow":          func(l *link) { l.cut.delay = time.Hour },
		"replies are lost":          func(l *link) { l.loseReply = true },
		"the network fails for a while": func(l *link) {
			l.down.Store(true)
			time.AfterFunc(lease-2*renewEvery, func() { l.down.Store(false) })
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				l := newLink(t)
				hinder(l)
				err := l.read()
				l.remote.Release()
				if want := append(bytes.Clone(l.cut.state), l.cut.records...); err != nil || !bytes.Equal(l.received.Bytes(), want) {
					t.Errorf("got %d bytes, want %d: %v", l.received.Len(), len(want), err)
				}
				if !l.cut.released.Load() || l.cuts.Len() > 0 || len(l.lost) > 0 {
					t.Errorf("released: %t, %d cuts are open, %d lost", l.cut.released.Load(), l.cuts.Len(), len(l.lost))
				}
			})
		})
	}
}

// TestAbandonedCut: both sides give up a cut within about a lease after the other one is gone, also in the middle of it.
func TestAbandonedCut(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		abandon func(*link)
		lost    bool // the backup is told
	}{
		"the backup is cancelled": {func(l *link) { l.cancel() }, false},
		"the network fails":       {func(l *link) { l.down.Store(true) }, true},
		"the other node restarts": {func(l *link) { l.cuts.ReleaseAll() }, true},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				l := newLink(t)
				defer l.remote.Release()
				if _, err := l.remote.call(Request{Piece: 1}); err != nil {
					t.Fatal(err)
				}
				c.abandon(l)
				time.Sleep(lease + 2*renewEvery)
				if !l.cut.released.Load() || (len(l.lost) > 0) != c.lost {
					t.Errorf("released: %t, %d lost", l.cut.released.Load(), len(l.lost))
				}
				if err := l.read(); err == nil {
					t.Error("the cut can still be read")
				}
			})
		})
	}
}
