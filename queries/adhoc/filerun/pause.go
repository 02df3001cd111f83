package filerun

import (
	"io"
	"os"
	"time"
)

// shortPause is how long the rows of a table wait for more input before its columns are determined, and longWait how
// long they wait for the whole sample of a slow input.
const (
	shortPause = time.Second
	longWait   = 10 * time.Second
)

// pausable is a file that may give its content slowly, like a pipe.
type pausable struct {
	in      io.Reader
	began   time.Time     // of the first call of pauses
	pending chan struct{} // closed at the end of a read in the background; nil if there is none
	buf     []byte
	rest    []byte // part of buf that has been read but not returned
	err     error  // of the read in the background
}

// pauses waits a moment, and reports whether nothing has come, or the input has been slow for long.
func (p *pausable) pauses() bool {
	if p.began.IsZero() {
		p.began = time.Now()
	}
	if time.Since(p.began) > longWait {
		return true
	}
	if p.pending == nil {
		if p.buf == nil {
			p.buf = make([]byte, 64<<10)
		}
		done := make(chan struct{})
		p.pending = done
		go func() { // Read waits for done
			defer close(done)
			n, err := p.in.Read(p.buf)
			p.rest, p.err = p.buf[:n], err
		}()
	}
	select {
	case <-p.pending:
		return false
	case <-time.After(shortPause):
		return true
	}
}

// Read implements io.Reader.
func (p *pausable) Read(b []byte) (int, error) {
	if p.pending == nil {
		return p.in.Read(b)
	}
	<-p.pending
	n := copy(b, p.rest)
	if p.rest = p.rest[n:]; len(p.rest) > 0 {
		return n, nil
	}
	p.pending = nil
	return n, p.err
}

// isRegular reports whether a file has all of its content.
func isRegular(in io.Reader) bool {
	file, ok := in.(*os.File)
	if !ok {
		return false
	}
	info, err := file.Stat()
	return err == nil && info.Mode().IsRegular()
}
