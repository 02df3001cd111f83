package eventtime

import (
	"context"
	"time"

	"leat/log"
	"leat/log/bus"
	"leat/queries/engine/internal/input"
	"leat/queries/plan"
	"leat/queries/source/mirrors"
	"leat/queries/stored/checkpoint"
	"leat/queries/stored/moments"
)

// Config is what a Tracker needs from its job.
type Config struct {
	Plan       *plan.Plan
	Topics     bus.Topics
	Clock      bus.Clock
	Finder     *moments.Finder
	Writers    Writers // finds upstream queries; nil if there are none
	Mirrors    *mirrors.Reader
	Transient  bool // true if no later job will resume from this job's checkpoints
	Downstream *Downstream
}

// Tracker advances the watermarks of partitions that receive no records. Only the job's goroutine may use it.
type Tracker struct {
	config   Config
	sources  *timedSources
	idle     idleDetector
	upstream upstream
	logTime  logTimeFollower
}

// timedSources holds the job's input partitions and the Tracker's state for each.
type timedSources struct {
	*input.Sources
	timed []*timedPartition // the event-time state of each partition in Sources.Readers
}

// timedPartition is an input partition with the state from which its idle markers are computed.
type timedPartition struct {
	*input.Reader
	idleAt log.Offset // the end offset at which the partition was found idle, or notIdle
	// bound is the upstream query's lower bound on the event times of future rows. It is nil if there is none.
	bound     *watermarkBound
	confirmed confirmedIdle
}

// NewTracker returns a Tracker that has no partitions yet. Call Open before any method other than Guide and FixedNow.
func NewTracker(c Config) *Tracker { return &Tracker{config: c} }

// Open starts tracking the given input partitions and operators. It discards the state of any earlier call.
func (t *Tracker) Open(from *input.Sources, built *plan.Pipeline) {
	c, stateful := &t.config, built.Graph.Stateful()
	t.sources = &timedSources{Sources: from}
	for _, r := range from.Readers {
		t.sources.timed = append(t.sources.timed, &timedPartition{Reader: r, idleAt: notIdle})
	}
	t.idle = idleDetector{
		timedSources: t.sources, topics: c.Topics, clock: c.Clock, stateful: stateful || c.Downstream.Exist,
		mirrors: c.Mirrors, openedMs: c.Clock.Now().UnixMilli(),
		downstream: c.Downstream, built: built,
	}
	t.upstream = c.newUpstream(t.sources)
	if !c.Transient {
		t.logTime = newLogTimeFollower(c, t.sources, built.Graph, stateful)
	}
}

// CheckDownstream notices when the job has gained its first downstream query. From then on even a stateless job needs a
// watermark.
func (t *Tracker) CheckDownstream() {
	if t.config.Downstream.notice() {
		t.idle.stateful, t.upstream = true, t.config.newUpstream(t.sources)
	}
}

// NewMarkers returns the idle markers to commit with the next epoch, indexed like Sources.Readers. An element is nil if
// that partition has no new marker, and the list is nil if none has.
func (t *Tracker) NewMarkers(ctx context.Context) ([]*checkpoint.IdleMarker, error) {
	markers, err := t.idle.newMarkers(ctx)
	if err != nil {
		return nil, err
	}
	return t.upstream.addMarkers(markers)
}

// CheckWriters polls the upstream queries for their progress, if a poll is due. isLarge reports whether the job's state
// is above its soft limit.
func (t *Tracker) CheckWriters(ctx context.Context, isLarge func() bool) {
	t.upstream.check(ctx, isLarge)
}

// FollowLogTime advances watermarks to the log time, but only if a pending row can then be emitted. It reports whether
// any watermark moved.
func (t *Tracker) FollowLogTime(ctx context.Context) (moved bool, err error) {
	if moved, err = t.logTime.follow(ctx); moved {
		t.StopLogTimer()
	}
	return moved, err
}

// StopLogTimer cancels the scheduled poll of the log time. The next call of FollowLogTime may schedule a new one.
func (t *Tracker) StopLogTimer() { t.logTime.next = time.Time{} }

// IsLogTimeBlocked reports whether the last call of FollowLogTime was blocked by an input whose watermark cannot
// advance with the log time.
func (t *Tracker) IsLogTimeBlocked() bool { return t.logTime.blocked }

// LogTimeProgress returns the value for Checkpoint.LogTime. Downstream queries use it to derive the watermark of this
// job's results from the log time.
func (t *Tracker) LogTimeProgress() (checkpoint.LogTimeProgress, error) { return t.logTime.progress() }

// Timers returns the timers that must wake a job that has nothing to read. A timer that is not needed is nil.
func (t *Tracker) Timers() (idle, logTime, writers <-chan time.Time) {
	return t.idle.timer(), t.logTime.timer(), t.upstream.timer()
}

// IsIdle reports whether the partition with the given index in Sources.Readers has reached its "idle_timeout".
func (t *Tracker) IsIdle(reader int) bool {
	r := t.sources.timed[reader]
	return r.Source.IdleTimeout > 0 && r.idleAt == r.Next
}

// AllIdle reports whether all partitions were idle at the last call of NewMarkers.
func (t *Tracker) AllIdle() bool { return t.idle.allIdle }

// AdvancesWhenIdle reports whether "idle_advance" moves the watermark once all partitions are idle.
func (t *Tracker) AdvancesWhenIdle() bool { return t.idle.advance.applies(&t.idle) }
