package maintenance

// A checkpoint calls fsync for every partition that has changed, however little. With a thousand queries, that would be
// hundreds of fsyncs per checkpoint. So checkpoints back off: for every syncsPerInterval fsyncs that a checkpoint made,
// the node skips one scheduled checkpoint, but at most maxSkippedIntervals in a row. Config.RaftLogBytes still limits
// how much of the raft log a restart has to replay.
const syncsPerInterval, maxSkippedIntervals = 64, 4

// checkpointPace makes checkpoints less frequent when they need many fsyncs. The zero value is ready for use.
type checkpointPace struct {
	syncsBefore int64 // the cumulative fsync count when the last checkpoint began
	skipped     int64 // the number of scheduled checkpoints skipped since the last checkpoint
}

// next reports whether to write the checkpoint that is scheduled now, or to skip it. Call it once per checkpoint
// interval. syncs is the cumulative number of fsyncs that checkpoints have made.
func (p *checkpointPace) next(syncs int64) bool {
	if p.skipped < min((syncs-p.syncsBefore)/syncsPerInterval, maxSkippedIntervals) {
		p.skipped++
		return false
	}
	p.syncsBefore, p.skipped = syncs, 0
	return true
}

// early reports whether to write a checkpoint between the scheduled ones, which it does unless they are backing off.
func (p *checkpointPace) early(syncs int64) bool {
	return syncs-p.syncsBefore < syncsPerInterval && p.next(syncs)
}
