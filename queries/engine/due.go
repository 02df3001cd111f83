package engine

import "time"

const (
	// changedFactor is how much larger the changed keyed state of an epoch may be than its output. It is written in
	// chunks, and much of it may not last until then.
	changedFactor = 4
	// residentFactor is the same for the state that watermarks release. Rows that come and go within one epoch are never
	// written, so an epoch should have room for several times the rows that wait for the watermark.
	residentFactor = 32

	// While a job has a backlog, it works snapshotFactor times as long between two snapshots as the last one took, up to
	// maxIntervalFactor times the usual interval. Otherwise a state in which most entries change all the time, such as
	// many sets, would take longer to save than to compute. The logs take several times as long as the snapshot itself
	// to write it.
	snapshotFactor    = 30
	maxIntervalFactor = 10
)

// due reports whether to commit the epoch. The answer does not affect results.
func (j *Job) due() bool {
	o := &j.options
	if j.epoch.read >= o.EpochRows || j.epoch.bytes() >= o.EpochBytes || j.keyed.isCramped() {
		return true
	}
	if j.deferral.isAllowed() {
		return !o.FixedEpochs && j.clock.Now().Sub(j.lastCommit) >= o.EpochInterval
	}
	if j.plan.IsOnce() && o.FixedEpochs { // nothing is saved, so an epoch would only flush the caches
		return false
	}
	keyed := j.keyed.changedBytes() * int64(o.EpochBytes) / j.mostKeyedBytes() // as a share of EpochBytes
	if keyed >= int64(o.EpochBytes) || j.deferral.isActive() {
		return true
	}
	changed := keyed+j.flow.graph.ChangedBytes()/residentFactor >= int64(o.EpochBytes)
	if o.FixedEpochs {
		return changed
	}
	lasted := j.clock.Now().Sub(j.lastCommit)
	return (changed || lasted >= o.EpochInterval) && lasted >= j.shortestEpoch()
}

// mostKeyedBytes returns the size of the changed keyed state at which the epoch ends. If much other state has changed,
// it is larger during a backlog, because each further epoch would write all rows that wait for the watermark.
func (j *Job) mostKeyedBytes() int64 {
	usual, resident := int64(changedFactor*j.options.EpochBytes), j.flow.graph.ChangedBytes()
	if changedFactor*resident <= usual || !j.flow.hasBacklog() {
		return usual
	}
	return min(changedFactor*resident, int64(residentFactor*j.options.EpochBytes))
}

// noteSnapshot records how long a commit has taken to encode the state. An epoch that only continues the output of the
// one before counts together with that.
func (j *Job) noteSnapshot(took time.Duration) {
	if j.epoch.read > 0 {
		j.snapshotTime = 0
	}
	j.snapshotTime += took
}

// shortestEpoch returns how long an epoch lasts at least, unless it is full.
func (j *Job) shortestEpoch() time.Duration {
	if !j.flow.hasBacklog() {
		return 0
	}
	return min(snapshotFactor*j.snapshotTime, maxIntervalFactor*j.options.EpochInterval)
}
