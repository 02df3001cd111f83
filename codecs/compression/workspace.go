package compression

import (
	"bytes"
	"context"
	"sync"
)

// SmallBytes is the size up to which a result does not need a Workspace.
const SmallBytes = 2 << 20

// maxOversize is how many times larger than its last result a buffer may be and still be reused. Callers account only
// for the size that they ask for.
const maxOversize = 4

// Workspace lends a few buffers for large results. A few kilobytes can decompress to the limit of a request and then be
// refused. If each such request allocated its own buffers, their garbage would exceed any budget. The borrower of a
// buffer must not wait for memory or for other requests. A Workspace is safe for concurrent use.
type Workspace struct {
	lent chan struct{} // has an element for each buffer in use
	idle sync.Pool     // of *[]byte
}

// NewWorkspace returns a Workspace that lends at most that many buffers at a time.
func NewWorkspace(buffers int) *Workspace { return &Workspace{lent: make(chan struct{}, buffers)} }

// Result allocates the memory for the result of one decompression. Up to SmallBytes, that is memory of its own. Above,
// it is a buffer of the Workspace, until Release.
type Result struct {
	Workspace *Workspace
	MaxBytes  int // the largest size that is passed to Grow

	borrowed *[]byte
	size     int // of the last call of Grow
}

// Admit reports whether Grow may be called with a size. It returns false if the Workspace has no free buffer.
func (r *Result) Admit(size int) bool {
	if size <= SmallBytes || r.Borrowed() {
		return true
	}
	select {
	case r.Workspace.lent <- struct{}{}:
		r.borrow()
		return true
	default:
		return false
	}
}

// Wait is like Admit, but waits for a buffer until ctx ends.
func (r *Result) Wait(ctx context.Context, size int) error {
	if r.Admit(size) {
		return nil
	}
	select {
	case r.Workspace.lent <- struct{}{}:
		r.borrow()
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

func (r *Result) borrow() {
	if r.borrowed, _ = r.Workspace.idle.Get().(*[]byte); r.borrowed == nil {
		r.borrowed = new([]byte)
	}
}

// Borrowed reports whether the result is in a buffer of the Workspace.
func (r *Result) Borrowed() bool { return r.borrowed != nil }

// Grow returns a buffer with the content of full, whose capacity is size.
func (r *Result) Grow(full []byte, size int) []byte {
	r.size = size
	if !r.Borrowed() {
		return append(make([]byte, 0, size), full...)
	}
	if len(*r.borrowed) < size {
		*r.borrowed = make([]byte, size)
	}
	return append((*r.borrowed)[:0:size], full...)
}

// Keep is like Release, but returns the data from Grow in memory that stays valid. If the data has more than half of
// MaxBytes, the caller gets the borrowed buffer instead of a copy.
func (r *Result) Keep(data []byte) []byte {
	if !r.Borrowed() {
		return data
	}
	if len(data) <= r.MaxBytes/2 {
		defer r.Release()
		return bytes.Clone(data)
	}
	r.borrowed = nil
	<-r.Workspace.lent
	return data
}

// Release returns the buffer of the Workspace, if there is one. Its content must not be used afterwards.
func (r *Result) Release() {
	if r.Borrowed() && len(*r.borrowed) > maxOversize*r.size {
		*r.borrowed = nil
	}
	r.Yield()
}

// Yield is like Release for a result that will be started again. Its size is not known yet, so the Workspace keeps the
// buffer however large it is.
func (r *Result) Yield() {
	if r.Borrowed() {
		r.Workspace.idle.Put(r.borrowed)
		r.borrowed = nil
		<-r.Workspace.lent
	}
}
