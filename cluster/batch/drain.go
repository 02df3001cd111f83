package batch

// MinDrainBytes is the least size of the entries between two drains of a pipeline.
const MinDrainBytes = 4 << 20

// overlapDrainBytes is the most between two drains while proposals overlap. A follower then always has several
// uncommitted entries, so it cannot drain by itself, and it may have less memory than its leader.
const overlapDrainBytes = 32 << 20

// drain decides when a batch has to be in flight alone.
//
// Dragonboat keeps entries in an array, which it replaces when at most one of them is not applied yet. Under steady
// load that never happens, and the array holds about 400 applied entries of any size.
type drain struct {
	bytes int64 // proposed since the last drain
	due   bool  // the next batch waits for those in flight
	alone bool  // the last batch was such a one, so the next waits for it

	overlapped bool // an overlapping proposal was made since the last drain
}

// blocks reports whether the next batch has to wait until none is in flight.
func (d *drain) blocks() bool { return d.due || d.alone }

// note records that a batch is proposed. Raft may keep half of limit.
func (d *drain) note(bytes int, limit func() int64) {
	if d.due {
		*d = drain{alone: true}
		return
	}
	d.bytes += int64(bytes)
	d.alone = false
	d.due = d.bytes > MinDrainBytes && d.bytes > limit()/2 || d.overlapped && d.bytes > overlapDrainBytes
}
