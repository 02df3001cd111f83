package backup

import (
	"context"
	"errors"
	"fmt"
	"io"
	"sync"
	"time"

	"leat/internal/fault"
	"leat/internal/tick"
)

const (
	// renewEvery is the interval at which the lease of a cut on another node is renewed.
	renewEvery = lease / 12
	// retryEvery is the pause before a request that was not answered is sent again.
	retryEvery = 100 * time.Millisecond
	// releaseTimeout limits the request that releases a cut. If it fails, the lease expires.
	releaseTimeout = time.Second
)

// ErrUnanswered is wrapped in the error for a Request without a reply. The other node may have executed it.
var ErrUnanswered = errors.New("the node has not answered")

// Holder describes a cut in the Cuts of another node.
type Holder struct {
	Node      string // for messages
	ID, Index uint64
	LogTimeMs int64
	SizeBytes int64
	// Call sends a request to the node. It returns when ctx ends.
	Call func(ctx context.Context, r Request) (Reply, error)
}

// Remote is a Cut that another node keeps. It renews the lease until Release, so the backup may take any time to get
// to it and to read it. Broken connections do not matter unless they last until the lease expires.
type Remote struct {
	holder   Holder
	pieces   uint64          // number of pieces read
	life     context.Context // ends with the backup, with Release, or when the cut is lost
	end      context.CancelCauseFunc
	renewing sync.WaitGroup
	released bool
}

// NewRemote returns a cut of another node. Its methods fail once ctx has ended. If the other node loses the cut before
// Release, lost is called with the reason, so that the backup can fail at once and not only when it reads this cut.
func NewRemote(ctx context.Context, h Holder, lost func(error)) *Remote {
	r := &Remote{holder: h}
	r.life, r.end = context.WithCancelCause(ctx)
	r.renewing.Go(func() {
		err := r.renew()
		if r.life.Err() == nil {
			err = fmt.Errorf("keep the snapshot on node %q: %w", h.Node, err)
			r.end(err)
			lost(err)
		}
	})
	return r
}

// renew renews the lease until that fails or r.life ends.
func (r *Remote) renew() error {
	for tick.Sleep(r.life, renewEvery) == nil {
		ctx, cancel := context.WithTimeoutCause(r.life, lease,
			fault.New(fault.Unavailable, "not_ready", "the node has not answered for %v", lease))
		_, err := r.repeat(ctx, Request{ID: r.holder.ID, Renew: true})
		cancel()
		if err != nil {
			return err
		}
	}
	return nil
}

// repeat sends a request until it is answered or ctx ends.
func (r *Remote) repeat(ctx context.Context, request Request) (Reply, error) {
	for {
		reply, err := r.holder.Call(ctx, request)
		if !errors.Is(err, ErrUnanswered) {
			return reply, err
		}
		if tick.Sleep(ctx, retryEvery) != nil {
			return Reply{}, context.Cause(ctx)
		}
	}
}

// call sends a request. It has no time limit while the node answers the renewals, however slow its disk is.
func (r *Remote) call(request Request) (Reply, error) {
	request.ID = r.holder.ID
	return r.repeat(r.life, request)
}

// Index implements Cut.
func (r *Remote) Index() uint64 { return r.holder.Index }

// LogTimeMs implements Cut.
func (r *Remote) LogTimeMs() int64 { return r.holder.LogTimeMs }

// SizeBytes implements Cut.
func (r *Remote) SizeBytes() int64 { return r.holder.SizeBytes }

// Skip implements Cut.
func (r *Remote) Skip(timeMs int64) error {
	if timeMs == 0 { // no record is older, and a Request without a time reads the state
		return nil
	}
	reply, err := r.call(Request{SkipMs: timeMs})
	r.holder.SizeBytes = reply.SizeBytes
	return err
}

// SaveState implements Cut.
func (r *Remote) SaveState(to io.Writer) error { return r.save(to, false) }

// SaveRecords implements Cut.
func (r *Remote) SaveRecords(to io.Writer, _ <-chan struct{}) error { return r.save(to, true) }

func (r *Remote) save(to io.Writer, records bool) error {
	for {
		r.pieces++
		reply, err := r.call(Request{Records: records, Piece: r.pieces})
		if err != nil {
			return err
		}
		if _, err := to.Write(reply.Piece.Data); err != nil || reply.Piece.Last {
			return err
		}
	}
}

// Release implements Cut.
func (r *Remote) Release() {
	if r.released {
		return
	}
	r.released = true
	r.end(nil)
	r.renewing.Wait()
	ctx, cancel := context.WithTimeout(context.WithoutCancel(r.life), releaseTimeout)
	defer cancel()
	_, _ = r.holder.Call(ctx, Request{ID: r.holder.ID, Release: true})
}
