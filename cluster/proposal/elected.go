package proposal

import "leat/cluster/internal/wire"

// Elected says when the shard has got its leader. It needs feature.Gaps. Its proposal has to have the time 0, because
// the command has to find the log time from before the election.
type Elected struct {
	ServedMs int64 // a log time at which the shard still had a working leader; 0 if unknown
	AtMs     int64
}

// Encode appends the command.
func (c Elected) Encode(dst []byte) []byte {
	return end(wire.AppendUint(wire.AppendUint(begin(dst, KindElected), c.ServedMs), c.AtMs), len(dst))
}

// DecodeElected reads the body of a KindElected.
func DecodeElected(r *wire.Reader) Elected { return Elected{ServedMs: r.Int(), AtMs: r.Int()} }
