package cuts

import (
	"context"
	"fmt"
	"slices"
	"time"

	"leat/dataflow"
	"leat/log"
	"leat/queries/engine/activity"
	"leat/queries/engine/checkpoint"
	"leat/queries/engine/input"
	"leat/queries/moments"
	"leat/queries/plan"
)

// The inputs of a job show a state that they had together only at the offsets of a cut, see package moments. So its
// readers stop at the cut that the job has taken, and the job emits changes only while all of them are there. Its
// results then have cuts too: see rounds.
//
// A job whose rows are a stream writes them as they come. It stops at cuts only to tell its readers where these are in
// its results. So it passes them while it has a large backlog, or if there has been none for some time.
//
// Compaction may remove a record before the job's cut because of a later record with the same key. So a cut does not
// count if a reader has passed a gap since it was taken, and compaction may be the cause. The cut of a moment
// may be older than a gap that has been passed before, so it does not count if compaction is already beyond it.
//
// Invariants:
//
//  1. A reader does not pass its limit. Only take and takeBacklog move it.
//  2. The cut counts as reached only if it is whole, and each reader is exactly at its end there.
//  3. The clock of a cut is used only while that cut is reached.

// CheckInterval is the longest time that a job waits for a document with a cut to change. It may have moved to another shard
// in the meantime.
const CheckInterval = time.Second

// Follower are the readers of a job that follow cuts, with the cut that the job has taken. A nil *cuts has none.
type Follower struct {
	topics   input.Topics
	docs     moments.Documents
	chooser  chooser
	stream   bool // see Scope.Stream
	members  []*cutMember
	byReader []*cutMember // nil for the readers that follow no cuts
	sources  []*sourceCut

	taken *moments.Cut // nil before the first, and while a stream reads beyond it
}

// cutMember is a reader that follows cuts. A topic may have several.
type cutMember struct {
	*input.Reader
	number  int // in Sources.Readers
	topicID uint64
	of      *sourceCut // nil unless it reads the table of a source
	table   describedTable
}

// add makes a reader follow the cuts. It reads nothing until one has been taken.
func (c *Follower) add(r *input.Reader, number int, topicID uint64) *cutMember {
	m := &cutMember{Reader: r, number: number, topicID: topicID}
	r.Limit, c.members = r.Next, append(c.members, m)
	if r.Source.Cuts && r.Source.Writer == nil {
		m.of = c.sourceOf(r.Topic)
		m.of.members = append(m.of.members, m)
	}
	if topics := &c.chooser.seeker.Topics; !slices.Contains(*topics, r.Topic) {
		*topics = append(*topics, r.Topic)
	}
	return m
}

// FollowerConfig is what a follower of cuts needs from its job.
type FollowerConfig struct {
	Topics input.Topics
	Docs   moments.Documents
	Finder *moments.Finder
	Clock  moments.Clock
	// Pinned returns the moments that are pinned for the job, in ascending order. It is nil if the job stops at none.
	Pinned func() []int64
}

// NewFollower makes the readers in scope follow cuts. from is the checkpoint from which the readers were created.
func NewFollower(c FollowerConfig, scope Scope, readers []*input.Reader, from *checkpoint.Checkpoint) *Follower {
	all := &Follower{topics: c.Topics, docs: c.Docs, stream: scope.Stream, byReader: make([]*cutMember, len(readers))}
	all.chooser = chooser{seeker: moments.Seeker{Finder: c.Finder, Clock: c.Clock}, stream: scope.Stream, pinned: c.Pinned}
	for number, r := range readers {
		if scope.has(r.Source) {
			all.byReader[number] = all.add(r, number, from.Sources[r.Input].TopicID)
		}
	}
	isAlone := len(all.chooser.seeker.Topics) == 1 && all.members[0].Source.Writer != nil
	all.chooser.aligns = scope.aligned && !isAlone
	return all
}

// skipPinsBeforeTrims is for a job that has not ended a round. The rows that a view has kept of trimmed results lack
// those that were replaced before the trim, so they do not lead to the moments that are pinned already.
func (c *Follower) skipPinsBeforeTrims() {
	isTrimmed := func(m *cutMember) bool { return m.Source.Writer != nil && m.Source.Table && m.First != 0 }
	if pending := c.chooser.pending(); pending != nil && slices.ContainsFunc(c.members, isTrimmed) {
		c.chooser.doneMs = slices.Max(pending)
	}
}

// take lets the readers go on to the next cut if there is one, and stores their limits in ends.
func (c *Follower) take(ctx context.Context, ends []log.Offset) error {
	if c == nil {
		return nil
	}
	cut, err := c.chooser.next(ctx, c.canTake)
	switch {
	case err != nil:
		return fmt.Errorf("find offsets at which the inputs belong together: %w", err)
	case cut != nil:
		err = c.moveTo(cut)
	case c.chooser.hasTimedOut():
		c.moveToEnds()
	}
	c.storeLimits(ends)
	return err
}

// takeBacklog lets the readers of a stream go on to the ends of their partitions, if more records than most are left
// and no moment is pinned. It reports whether it has. So a partition with a backlog does not delay the others.
func (c *Follower) takeBacklog(ends []log.Offset, most int) bool {
	if c == nil || !c.stream {
		return false
	}
	left := 0
	for _, m := range c.members {
		left += int(m.End - m.Next)
	}
	if left <= most || c.chooser.pending() != nil || c.MomentMs() != 0 && !c.IsReached() {
		return false
	}
	c.moveToEnds()
	c.storeLimits(ends)
	return true
}

func (c *Follower) storeLimits(ends []log.Offset) {
	for _, m := range c.members {
		ends[m.number] = m.Limit
		if m.Finished() {
			ends[m.number] = m.Next
		}
	}
}

// endIn returns where a reader stops at a cut. ok is false if the cut lacks its partition.
func (m *cutMember) endIn(cut *moments.Cut) (end log.Offset, ok bool) {
	if m.of != nil {
		return cut.Sources[m.of.name].Topics[m.topicID].End, true
	}
	if ends := cut.Offsets[m.Topic]; int(m.Partition) < len(ends) {
		return ends[m.Partition], true
	}
	return 0, false
}

// canTake reports whether the job can reach a cut. For a stream, the newest cut does not count if the job is there
// already while a query has written more. The job would otherwise wait without a limit for that query to end a round.
func (c *Follower) canTake(cut *moments.Cut) bool {
	if !c.canReach(cut) {
		return false
	}
	waits := false
	for _, m := range c.members {
		if end, _ := m.endIn(cut); !c.stream || cut.Ms != 0 || end > m.Next {
			return true
		}
		waits = waits || m.Source.Writer != nil && m.End > m.Next
	}
	return !waits
}

// canReach reports whether no reader has passed a cut. The newest cut of a source always counts, because a table that
// is being copied is read beyond it. So do the present ends of a topic, beyond which a query may have been told to
// start.
func (c *Follower) canReach(cut *moments.Cut) bool {
	return !slices.ContainsFunc(c.members, func(m *cutMember) bool {
		end, ok := m.endIn(cut)
		return !m.Finished() && (!ok || end < m.Next && (cut.Ms != 0 || m.Source.Writer != nil))
	})
}

// moveTo sets the limits of the readers to a cut.
func (c *Follower) moveTo(cut *moments.Cut) error {
	c.taken = cut
	for _, s := range c.sources {
		if err := c.load(s, cut.Sources[s.name]); err != nil {
			return err
		}
	}
	for _, m := range c.members {
		end, _ := m.endIn(cut)
		m.Limit, m.Gap = max(end, m.Next), false
		if m.of != nil {
			m.Limit = m.of.limitOf(m)
		}
		if cut.Ms != 0 && !m.Finished() {
			if err := c.checkCompaction(m); err != nil {
				return err
			}
		}
	}
	return nil
}

// moveToEnds sets the limits of the readers to the ends of their partitions, which are no cut.
func (c *Follower) moveToEnds() {
	c.taken = nil
	for _, m := range c.members {
		m.Limit = max(m.Limit, m.End)
	}
}

// checkGaps finds out whether compaction may have caused the gaps that the readers have passed.
func (c *Follower) checkGaps() error {
	for i := 0; c != nil && i < len(c.members); i++ {
		if m := c.members[i]; m.Gap && m.of == nil {
			if err := c.checkCompaction(m); err != nil {
				return err
			}
		}
	}
	return nil
}

// checkCompaction sets m.gap to whether records from the limit of a reader on may have replaced earlier ones. Otherwise
// its gaps are aborted records, or those that were replaced before the cut.
func (c *Follower) checkCompaction(m *cutMember) error {
	p, err := c.topics.Partition(m.Topic, m.Partition)
	if err != nil {
		return fmt.Errorf("look at %s: %w", m, err)
	}
	m.Gap = p.CompactedTo > m.Limit
	return nil
}

// IsReached reports whether the readers have read exactly the records of a whole cut.
func (c *Follower) IsReached() bool {
	return c == nil || c.taken != nil && haveReached(c.members)
}

func haveReached(members []*cutMember) bool {
	return !slices.ContainsFunc(members, func(m *cutMember) bool { return !m.hasReached() })
}

func (m *cutMember) hasReached() bool {
	if m.Finished() {
		return true
	}
	return m.Next == m.Limit && !m.Gap && m.RereadUntil == 0 && (m.of == nil || m.of.isWhole(m))
}

// MomentMs returns the moment of the cut that the job has taken, or 0 if that has none.
func (c *Follower) MomentMs() int64 {
	if c == nil || c.taken == nil {
		return 0
	}
	return c.taken.Ms
}

// HasNextMoment reports whether the job has taken the cut of a pinned moment, and another pinned moment is waiting.
func (c *Follower) HasNextMoment() bool { return c.MomentMs() != 0 && c.chooser.pending() != nil }

// endBounded is called when the cuts have been reached. The sources with "until": "end" end there.
func (c *Follower) endBounded() {
	if c == nil {
		return
	}
	for _, m := range c.members {
		if m.Source.UntilEnd && m.Stop < 0 {
			m.StopHere()
		}
	}
}

// holdsBack reports whether only a newer cut can let a reader go on, and no further record would announce that.
func (c *Follower) holdsBack(m *cutMember) bool {
	switch {
	case m.Next < m.Limit || m.End <= m.Next:
		return false
	case c.chooser.unusable != nil:
		return true
	case m.of != nil:
		return m.of.version == 0 || m.table.held || m.of.cut.Topics[m.topicID].Whole
	}
	return m.Source.Writer != nil && c.taken != nil
}

// wantsCut reports whether the job has something to do that only a newer cut allows.
func (c *Follower) wantsCut() bool {
	return c.taken == nil || slices.ContainsFunc(c.members, func(m *cutMember) bool {
		return !m.Finished() && (!m.hasReached() || m.End > m.Next)
	})
}

// changes returns channels of which one is closed when there may be a newer cut that no new record announces, and the
// time after which the job has to look again anyway. There are none while all partitions end at a whole cut, so that
// the documents of other queries do not wake an idle one. outdated is true if there may be a newer cut already.
func (c *Follower) changes(ctx context.Context) (list []<-chan struct{}, most time.Duration, outdated bool, err error) {
	if !c.wantsCut() {
		c.chooser.seeker.Done()
		return nil, 0, false, nil
	}
	if c.chooser.hasTimedOut() && slices.ContainsFunc(c.members, func(m *cutMember) bool { return m.End > m.Limit }) {
		return nil, 0, true, nil
	}
	return c.chooser.await(ctx)
}

// Wait returns what the job waits for.
func (c *Follower) Wait() (partial activity.CutWait) {
	if c == nil {
		return partial
	}
	for _, s := range c.sources {
		if s.wait.Source != "" {
			return s.wait
		}
	}
	if c.chooser.unusable != nil {
		return c.chooser.wait()
	}
	for _, m := range c.members {
		if m.of != nil && !m.Finished() && (m.Next > m.Limit || c.holdsBack(m)) {
			partial = m.of.partWait(m)
		}
	}
	return partial
}

// ClockOf returns the clock of the cut that a source of the plan has reached, 0 if it has not or follows no database.
func (c *Follower) ClockOf(from *plan.Source) (ms int64) {
	if c == nil || c.taken == nil || !from.Cuts {
		return 0
	}
	ms, together := c.taken.ClockMs[from.Topic], c.members
	if from.Writer == nil {
		s := c.sourceOf(from.Topic)
		ms, together = s.cut.ClockMs, s.members
	}
	if !haveReached(together) {
		return 0
	}
	return ms
}

// ClockOfAll returns the lowest clockOf of the sources.
func (c *Follower) ClockOfAll(sources []plan.Source) dataflow.Time {
	clock := dataflow.MaxTime
	for i := range sources {
		clock = min(clock, dataflow.Time(c.ClockOf(&sources[i])))
	}
	return clock
}

// Close releases the moment that the job has pinned.
func (c *Follower) Close() {
	if c != nil {
		c.chooser.seeker.Done()
	}
}
