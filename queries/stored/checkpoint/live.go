package checkpoint

// Live is the progress of a running job that its stored checkpoint does not show. Only the job's node knows it.
type Live struct {
	// Settled is the last durable epoch after which the operators held back no changes and no closed windows: up to there,
	// the results follow from all records that had been read. It is nil before the job has reached such an epoch.
	Settled *uint64
	// Unsaved is the checkpoint after records that had no effect and have not been committed yet; nil if there are none.
	// It has the Epoch of the stored checkpoint that it continues, and must not be changed.
	Unsaved *Checkpoint
}

// Latest returns a stored checkpoint, or the progress that the job has made since.
func (l *Live) Latest(stored *Checkpoint) *Checkpoint {
	if u := l.Unsaved; u != nil && u.Generation == stored.Generation && u.Epoch >= stored.Epoch {
		return u
	}
	return stored
}
