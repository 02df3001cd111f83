package cuts

import (
	"context"
	"slices"
	"time"

	"leat/queries/engine/activity"
	"leat/queries/stored/moments"
)

// A job usually advances to the newest cut of its inputs. A downstream query or a client can pin a moment, which acts
// as a barrier: the job must stop at that moment's cut before it advances further. The job's checkpoint can then record
// which offset in the results corresponds to the moment.
//
// Invariants:
//
//  1. The job never overlooks a pin that precedes the newest cut. This holds because only future moments can be pinned,
//     and the job reads the pins after it has looked up the cut.
//  2. The job handles each pinned moment once, in ascending order: it either stops at the moment's cut or abandons it.

const (
	// pinTimeout is how long a job waits for the cut of a pinned moment before it abandons that moment.
	pinTimeout = 3 * time.Second
	// A job whose result is a stream waits at most streamTimeout for a cut. It then reads without cuts, and tries again
	// after streamRetry.
	streamTimeout, streamRetry = time.Second, 10 * time.Second
	// reportWaitAfter is how long a job waits for a cut before its status shows the reason.
	reportWaitAfter = time.Second
)

// Pins finds the moments that are pinned for a query.
type Pins struct {
	Log   moments.Log
	Query string // the query's ID
}

// list returns the pinned moments in ascending order.
func (p *Pins) list() []int64 { return p.Log.Pinned(p.Query) }

// chooser decides which cut a job takes next.
type chooser struct {
	seeker moments.Seeker
	// aligns is true if the inputs must be read up to a common moment. Otherwise the newest cut of each input is
	// enough, as for a job that reads only the results of one upstream query.
	aligns bool
	stream bool  // the job's result is a stream, not a table
	pins   *Pins // nil if the job ignores pins

	doneMs int64        // the last pinned moment that the job has chosen as a cut, or abandoned
	last   *moments.Cut // the cut that chooser.next found most recently
	// unusable is the most recently found cut if the job cannot advance to it, and nil otherwise. For example, the cut may
	// still lack the offsets of some inputs.
	unusable *moments.Cut
}

// pending returns the pinned moments that the job has neither chosen as a cut nor abandoned.
func (c *chooser) pending() []int64 {
	if c.pins == nil {
		return nil
	}
	if list := slices.DeleteFunc(c.pins.list(), func(ms int64) bool { return ms <= c.doneMs }); len(list) > 0 {
		return list
	}
	return nil
}

// next returns the cut to take, or nil if there is none now.
func (c *chooser) next(ctx context.Context, canTake func(*moments.Cut) bool) (_ *moments.Cut, err error) {
	if c.hasTimedOut() && c.seeker.Waited() >= streamRetry {
		c.seeker.Done()
	}
	newest, err := c.newest(ctx)
	if err != nil {
		return nil, err
	}
	if c.last, err = c.pinnedBefore(ctx, newest, canTake); err != nil {
		return nil, err
	}
	if !c.last.IsWhole() || !canTake(c.last) {
		if c.last.IsWhole() {
			c.seeker.Unpin()
		}
		c.unusable = c.last
		return nil, nil
	}
	if c.last == newest || newest.IsWhole() && newest.Ms == 0 {
		c.seeker.Done()
	}
	c.unusable = nil
	return c.last, nil
}

func (c *chooser) newest(ctx context.Context) (*moments.Cut, error) {
	finder := c.seeker.Finder
	switch {
	case !c.aligns:
		return finder.Newest(c.seeker.Topics)
	case c.hasTimedOut(): // the job has waited too long for a cut and reads without one, so release its pin
		c.seeker.Unpin()
		return finder.At(ctx, c.seeker.Topics, 0)
	}
	return c.seeker.Try(ctx)
}

// pinnedBefore keeps the job from skipping a pinned moment. If a pending pinned moment may precede newestCut, it
// returns the cut of the earliest such moment. Otherwise it returns newestCut. The returned cut may still lack the
// offsets of some inputs.
func (c *chooser) pinnedBefore(
	ctx context.Context, newestCut *moments.Cut, canTake func(*moments.Cut) bool,
) (*moments.Cut, error) {
	for _, ms := range c.pending() {
		if !newestCut.MayExceed(ms) {
			break
		}
		cut, err := c.seeker.Finder.At(ctx, c.seeker.Topics, ms)
		switch {
		case err != nil:
			return nil, err
		case cut.IsWhole() && canTake(cut):
			c.doneMs = ms
			return cut, nil
		case cut.IsWhole(), cut.Lost, c.seeker.Waited() >= pinTimeout && (newestCut.IsWhole() || c.stream):
			c.doneMs = ms
		case c.aligns:
			return cut, nil
		default: // the moment is pinned for the upstream query too, which has not reached it yet
			return newestCut, nil
		}
	}
	return newestCut, nil
}

// hasTimedOut reports whether a job whose result is a stream has waited too long for a cut, and should read on without
// one.
func (c *chooser) hasTimedOut() bool {
	if !c.stream || c.unusable == nil || c.seeker.Waited() < streamTimeout {
		return false
	}
	return c.unusable.Ms == 0 || !slices.Contains(c.pending(), c.unusable.Ms)
}

// await returns channels that signal a newer cut, and a timeout for waiting on them (0 for none). If outdated is true,
// a newer cut may already exist.
func (c *chooser) await(ctx context.Context) (list []<-chan struct{}, timeout time.Duration, outdated bool, err error) {
	switch {
	case c.unusable != nil && (c.aligns || c.stream):
		list, timeout, err = c.seeker.Await(ctx, c.unusable)
		return list, timeout, timeout == 0, err
	case c.last == nil || c.last.Ms != 0:
		return nil, 0, true, nil
	}
	list, outdated, err = c.seeker.Finder.Changes(c.last)
	return list, CheckInterval, outdated, err
}

// wait returns the upstream query or the shard that delays the next cut. The result is zero until the delay has lasted
// for reportWaitAfter.
func (c *chooser) wait() (w activity.CutWait) {
	switch cut := c.unusable; {
	case c.stream || c.seeker.Waited() < reportWaitAfter:
	case cut.Behind != nil:
		w.Query = cut.Behind[0].Name
	case cut.Undecided != nil:
		w.Shard = cut.Undecided[0]
	}
	return w
}
