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

// The inputs of a job are consistent only at the offsets of a cut. Its readers therefore stop at the cut that the job
// has taken, and the job emits changes only while all readers are there. Its results then have cuts too, see Rounds.
//
// A job whose result is a stream writes its rows as they come. It stops at cuts only to tell other queries where those
// cuts are in its results. It skips cuts while it has a large backlog, or if it has waited too long for one.
//
// Compaction may remove a record before the cut in favor of a record after the cut with the same key. A cut is
// therefore invalid if a reader has skipped offsets since the cut was taken, and compaction may be the cause. The cut
// of a pinned moment may be older than offsets that were skipped earlier, so it is invalid as soon as compaction has
// passed it.
//
// Invariants:
//
//  1. A reader does not pass its Limit. Only take and takeBacklog move that limit.
//  2. The cut counts as reached only if it is complete, and each reader is exactly at its offset in the cut.
//  3. The database time of a cut is used only while that cut is reached.

// CheckInterval is the longest time that a job waits for a change of the document that stores a cut. The job then
// reloads the document, which may have moved to another shard.
const CheckInterval = time.Second

// Follower holds the cut that a job has taken, and stops the job's readers there. A nil *Follower follows no cuts.
type Follower struct {
	topics   input.Topics
	docs     moments.Documents
	chooser  chooser
	stream   bool // the job's result is a stream, not a table
	members  []*cutMember
	byReader []*cutMember // nil for the readers that follow no cuts
	sources  []*sourceCut

	taken *moments.Cut // the current cut; nil before the first, and while a stream job reads without cuts
}

// cutMember is a reader that follows cuts. Several of them may read the same topic.
type cutMember struct {
	*input.Reader
	number  int // its index in input.Sources.Readers
	topicID uint64
	of      *sourceCut // the database source whose table it reads; nil for other inputs
	table   describedTable
}

// add makes a reader follow cuts. The reader reads nothing until the first cut has been taken.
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

// FollowerConfig is what a Follower needs from its job.
type FollowerConfig struct {
	Topics input.Topics
	Docs   moments.Documents
	Finder *moments.Finder
	Clock  moments.Clock
	// Pinned returns the moments that are pinned for the job, in ascending order. It is nil if the job ignores pins.
	Pinned func() []int64
}

// NewFollower makes the readers that scope selects follow cuts. The readers must have been created from the given
// checkpoint.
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

// skipPinsBeforeTrims abandons the moments that are already pinned, if the job reads a view whose results have been
// trimmed. It is called for a query that has not finished its first round. Trimmed results lack the rows that were
// replaced before the trim, so the job could not compute the state at those moments.
func (c *Follower) skipPinsBeforeTrims() {
	isTrimmed := func(m *cutMember) bool { return m.Source.Writer != nil && m.Source.Table && m.First != 0 }
	if pending := c.chooser.pending(); pending != nil && slices.ContainsFunc(c.members, isTrimmed) {
		c.chooser.doneMs = slices.Max(pending)
	}
}

// take moves the readers' limits to the next cut, if there is one, and stores the limits in ends.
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

// takeBacklog lets a job whose result is a stream skip cuts, so that a partition with a backlog does not delay the
// others. If the number of unread records exceeds most and no moment is pinned, it moves the readers' limits to the
// ends of their partitions and returns true.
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

// endIn returns the reader's offset in a cut. ok is false if the cut lacks the reader's partition.
func (m *cutMember) endIn(cut *moments.Cut) (end log.Offset, ok bool) {
	if m.of != nil {
		return cut.Sources[m.of.name].Topics[m.topicID].End, true
	}
	if ends := cut.Offsets[m.Topic]; int(m.Partition) < len(ends) {
		return ends[m.Partition], true
	}
	return 0, false
}

// canTake reports whether the job can use a cut. A job whose result is a stream refuses the newest cut if it has
// already reached that cut and an upstream query has written further results. Otherwise the job could wait indefinitely
// for the upstream query to finish a round.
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

// canReach reports whether no reader has passed the cut. There are two exceptions. A reader may be beyond the newest
// cut of a source, because a table that is being copied is read that far. It may also be beyond the current end of a
// topic, if the query was told to start there.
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

// moveToEnds sets the readers' limits to the ends of their partitions. The job then has no cut.
func (c *Follower) moveToEnds() {
	c.taken = nil
	for _, m := range c.members {
		m.Limit = max(m.Limit, m.End)
	}
}

// checkGaps clears Reader.Gap for each reader whose partition has not been compacted beyond the cut. The offsets that
// such a reader has skipped do not invalidate the cut.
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

// checkCompaction sets m.Gap if compaction has passed the reader's limit, because later records may then have replaced
// records in the cut. Otherwise it clears m.Gap: any skipped records were aborted, or replaced before the cut.
func (c *Follower) checkCompaction(m *cutMember) error {
	p, err := c.topics.Partition(m.Topic, m.Partition)
	if err != nil {
		return fmt.Errorf("look at %s: %w", m, err)
	}
	m.Gap = p.CompactedTo > m.Limit
	return nil
}

// IsReached reports whether the cut is complete, and the readers have read exactly up to it.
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

// MomentMs returns the moment of the current cut, or 0 if there is no cut or it belongs to no moment.
func (c *Follower) MomentMs() int64 {
	if c == nil || c.taken == nil {
		return 0
	}
	return c.taken.Ms
}

// HasNextMoment reports whether the job has taken the cut of a pinned moment, and another pinned moment is waiting.
func (c *Follower) HasNextMoment() bool { return c.MomentMs() != 0 && c.chooser.pending() != nil }

// endBounded stops the readers of inputs with "until": "end" at the current cut. The job must have reached that cut.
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

// holdsBack reports whether reader m must wait for a newer cut, rather than for a new record. Its partition then
// already has records beyond the limit, and no further record will signal the next cut.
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

// wantsCut reports whether the job needs a newer cut to make progress.
func (c *Follower) wantsCut() bool {
	return c.taken == nil || slices.ContainsFunc(c.members, func(m *cutMember) bool {
		return !m.Finished() && (!m.hasReached() || m.End > m.Next)
	})
}

// changes returns the channels and the timeout with which to wait for a newer cut that arrives without new records. The
// results are those of CatchUp.CutChanges. The list is empty while all partitions end at a complete cut, so that writes
// to the documents of other queries do not wake an idle job.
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

// Wait returns the reason why the job has no complete cut, for its status. It does not block.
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

// ClockOf returns the database's time at the current cut for one input of the plan. It returns 0 if the input has not
// been read up to the cut, or does not come from a database.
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

// ClockOfAll returns the earliest database time among the given inputs, as reported by ClockOf.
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
