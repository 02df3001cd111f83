package engine

import (
	"time"

	"leat/queries/engine/internal/epochoutput"
	"leat/queries/engine/internal/state"
)

const (
	// An epoch's keyed state changes may reach changedFactor times Options.EpochBytes. They may exceed the limit for
	// output because they are written in chunks, and many of them are superseded before the epoch ends.
	changedFactor = 4
	// residentFactor is the corresponding factor for the state that watermarks release. Rows that come and go within
	// one epoch are never written, so an epoch should have room for several times the rows that wait for the watermark.
	residentFactor = 32

	// During a backlog, the time between two snapshots is snapshotFactor times the duration of the last one, up to
	// maxIntervalFactor times the usual interval. Otherwise a state whose entries change all the time, such as many sets,
	// would take longer to save than to compute. Writing a snapshot to the logs takes several times as long as encoding
	// it.
	snapshotFactor    = 30
	maxIntervalFactor = 10
)

// pacer decides when an epoch ends.
//
// Invariant: with Options.FixedEpochs, the decision does not depend on how long the epoch has lasted.
type pacer struct {
	flow     *flow
	epoch    *epochoutput.Output
	keyed    *state.Keyed
	deferral *deferral

	lastCommit   time.Time     // when the current epoch began
	snapshotTime time.Duration // how long the last state snapshot took to encode
}

// isDue reports whether to commit the epoch. The answer does not affect results.
func (p *pacer) isDue() bool {
	o := p.flow.options
	if p.epoch.Read >= o.EpochRows || p.epoch.Bytes() >= o.EpochBytes || p.keyed.IsOverLimit() {
		return true
	}
	if p.deferral.isAllowed() {
		return !o.FixedEpochs && p.flow.clock.Now().Sub(p.lastCommit) >= o.EpochInterval
	}
	if p.flow.plan.IsOnce() && o.FixedEpochs { // nothing is saved, so an epoch would only flush the caches
		return false
	}
	keyed := p.keyed.ChangedBytes() * int64(o.EpochBytes) / p.mostKeyedBytes() // scaled so that its limit is EpochBytes
	if keyed >= int64(o.EpochBytes) || p.deferral.isActive() {
		return true
	}
	changed := keyed+p.flow.graph.ChangedBytes()/residentFactor >= int64(o.EpochBytes)
	if o.FixedEpochs {
		return changed
	}
	lasted := p.flow.clock.Now().Sub(p.lastCommit)
	return (changed || lasted >= o.EpochInterval) && lasted >= p.shortestEpoch()
}

// mostKeyedBytes returns the size of the keyed state changes at which the epoch ends. During a backlog the limit is
// higher if much other state has changed, because every additional epoch would write all rows that wait for the
// watermark.
func (p *pacer) mostKeyedBytes() int64 {
	usual, resident := int64(changedFactor*p.flow.options.EpochBytes), p.flow.graph.ChangedBytes()
	if changedFactor*resident <= usual || !p.flow.hasBacklog() {
		return usual
	}
	return min(changedFactor*resident, int64(residentFactor*p.flow.options.EpochBytes))
}

// noteSnapshot records how long an epoch commit took to encode the state. If the epoch read no records and only
// continued the previous epoch's output, the two durations are added.
func (p *pacer) noteSnapshot(took time.Duration) {
	if p.epoch.Read > 0 {
		p.snapshotTime = 0
	}
	p.snapshotTime += took
}

// shortestEpoch returns the minimum duration of an epoch that is not full.
func (p *pacer) shortestEpoch() time.Duration {
	if !p.flow.hasBacklog() {
		return 0
	}
	return min(snapshotFactor*p.snapshotTime, maxIntervalFactor*p.flow.options.EpochInterval)
}
