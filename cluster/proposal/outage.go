package proposal

import "leat/cluster/internal/wire"

// Outage reports a span of log time in which producers could not write to the shard. Its
// proposal has to have the time 0, because the command has to find the log time that earlier entries have reached.
type Outage struct {
	// With NoLeader, FromMs is a time at which the shard still had a working leader, or 0, and ToMs is the election.
	// Otherwise ToMs may be in the future, and later commands with the same FromMs extend the outage.
	FromMs, ToMs int64
	Cause        OutageCause
}

// OutageCause says why producers could not write. The values are stored.
type OutageCause uint8

// The causes of an Outage.
const (
	NoLeader OutageCause = iota
	NoRoom               // a replica lacks the disk space or the memory for some writes
	DiskFull             // a replica lacks the disk space for any write
)

// Encode appends the command.
func (c Outage) Encode(dst []byte) []byte {
	body := wire.AppendUint(wire.AppendUint(begin(dst, KindOutage), c.FromMs), c.ToMs)
	return end(append(body, byte(c.Cause)), len(dst))
}

// DecodeOutage reads the body of a KindOutage.
func DecodeOutage(r *wire.Reader) Outage {
	return Outage{FromMs: r.Int(), ToMs: r.Int(), Cause: OutageCause(r.Byte())}
}
