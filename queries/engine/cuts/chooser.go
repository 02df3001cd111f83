package cuts

import (
	"context"
	"slices"
	"time"

	"leat/queries/engine/activity"
	"leat/queries/moments"
)

// A job usually takes the newest cut of its inputs. But if a reader of its results has pinned a moment, it first takes
// the cut of that moment, so that its checkpoint can say where that is in the results.
//
// Invariants:
//
//  1. The pins are read after the newest cut. A pin is known before its moment comes, so no cut passes it unnoticed.
//  2. Each pinned moment is taken or given up once, in ascending order.

const (
	// pinTimeout is how long a pinned moment may keep a job from a newer cut.
	pinTimeout = 3 * time.Second
	// A stream waits for a cut for streamTimeout. It then reads without one until streamRetry has passed.
	streamTimeout, streamRetry = time.Second, 10 * time.Second
	// reportWaitAfter is the time after which the status says what a cut lacks.
	reportWaitAfter = time.Second
)

// chooser decides which cut a job takes next.
type chooser struct {
	seeker moments.Seeker
	// aligns is false if the newest round of each input is enough. That is so for the results of a single query.
	aligns bool
	stream bool           // see Scope.Stream
	pinned func() []int64 // the moments that are pinned for the job, ascending; nil unless it is in step

	doneMs   int64        // the last pinned moment that has been taken or given up
	last     *moments.Cut // the result of the last search
	unusable *moments.Cut // the same if that was no cut that the job could take, and otherwise nil
}

// pending returns the pinned moments that the job has yet to take.
func (c *chooser) pending() []int64 {
	if c.pinned == nil {
		return nil
	}
	if list := slices.DeleteFunc(c.pinned(), func(ms int64) bool { return ms <= c.doneMs }); len(list) > 0 {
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
	case c.hasTimedOut(): // it would pass its own pin
		c.seeker.Unpin()
		return finder.At(ctx, c.seeker.Topics, 0)
	}
	return c.seeker.Try(ctx)
}

// pinnedBefore returns the cut of the first pinned moment that the newest cut may pass, even if it is not whole yet. It
// returns the newest one if there is no such moment.
func (c *chooser) pinnedBefore(
	ctx context.Context, newest *moments.Cut, canTake func(*moments.Cut) bool,
) (*moments.Cut, error) {
	for _, ms := range c.pending() {
		if !newest.MayExceed(ms) {
			break
		}
		cut, err := c.seeker.Finder.At(ctx, c.seeker.Topics, ms)
		switch {
		case err != nil:
			return nil, err
		case cut.IsWhole() && canTake(cut):
			c.doneMs = ms
			return cut, nil
		case cut.IsWhole(), cut.Lost, c.seeker.Waited() >= pinTimeout && (newest.IsWhole() || c.stream):
			c.doneMs = ms
		case c.aligns:
			return cut, nil
		default: // the query that the job reads has the same pin, and has not got there
			return newest, nil
		}
	}
	return newest, nil
}

// hasTimedOut reports whether a stream should read on although it has no cut.
func (c *chooser) hasTimedOut() bool {
	if !c.stream || c.unusable == nil || c.seeker.Waited() < streamTimeout {
		return false
	}
	return c.unusable.Ms == 0 || !slices.Contains(c.pending(), c.unusable.Ms)
}

// await is Follower.changes for a job that wants a newer cut.
func (c *chooser) await(ctx context.Context) (list []<-chan struct{}, most time.Duration, outdated bool, err error) {
	switch {
	case c.unusable != nil && (c.aligns || c.stream):
		list, most, err = c.seeker.Await(ctx, c.unusable)
		return list, most, most == 0, err
	case c.last == nil || c.last.Ms != 0:
		return nil, 0, true, nil
	}
	list, outdated, err = c.seeker.Finder.Changes(c.last)
	return list, CheckInterval, outdated, err
}

// wait says what the next cut lacks, once that has lasted for some time.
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
