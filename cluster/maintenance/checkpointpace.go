package maintenance

// A checkpoint syncs each partition that has changed, however little. With a thousand queries that would be hundreds of
// syncs in every Config.CheckpointEvery. So after each syncsPerInterval of them, one such interval passes without a
// checkpoint, but at most maxSkippedIntervals in a row. Config.RaftLogBytes still limits what a start applies again.
const syncsPerInterval, maxSkippedIntervals = 64, 4

// checkpointPace decides in which intervals a node writes checkpoints. The zero value is ready for use.
type checkpointPace struct {
	counted int64 // the syncs before the last checkpoint
	skipped int64 // intervals since then
}

// next begins an interval, and reports whether it gets a checkpoint. syncs counts those of all checkpoints so far.
func (p *checkpointPace) next(syncs int64) bool {
	if p.skipped < min((syncs-p.counted)/syncsPerInterval, maxSkippedIntervals) {
		p.skipped++
		return false
	}
	p.counted, p.skipped = syncs, 0
	return true
}
