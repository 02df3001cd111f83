package maintenance

// A checkpoint calls fsync for every partition that has changed, however little. With a thousand queries, that would be
// hundreds of calls per Config.CheckpointEvery. So after an expensive checkpoint, the node skips one interval for every
// syncsPerInterval calls, but at most maxSkippedIntervals in a row. Config.RaftLogBytes still limits how much of the
// raft log a restart has to replay.
const syncsPerInterval, maxSkippedIntervals = 64, 4

// checkpointPace decides in which intervals a node writes checkpoints. The zero value is ready for use.
type checkpointPace struct {
	counted int64 // the total number of syncs before the last checkpoint
	skipped int64 // the number of intervals skipped since then
}

// next is called once per interval, and reports whether to write a checkpoint. syncs is the total number of syncs of
// all checkpoints so far.
func (p *checkpointPace) next(syncs int64) bool {
	if p.skipped < min((syncs-p.counted)/syncsPerInterval, maxSkippedIntervals) {
		p.skipped++
		return false
	}
	p.counted, p.skipped = syncs, 0
	return true
}
