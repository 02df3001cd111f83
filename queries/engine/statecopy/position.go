package statecopy

import (
	"bytes"
	"context"
	"encoding/binary"

	"leat/log"
	"leat/queries/output"
	"leat/queries/stored/keyedlog"
)

// position says how far a copy has followed its log. It is stored with the entries, as next in 8 bytes and the stamp.
type position struct {
	// next is the end of the last epoch that the copy has. Before its first epoch it is the offset at which it began.
	next log.Offset
	// stamp identifies that epoch; nil if there is none. It has the Epoch, the Generation and the append time of its last
	// record, 8 bytes each. After a backup has been restored, another epoch may have the same numbers, but not that time.
	stamp []byte
}

const stampBytes = 3 * 8

func (p position) hasEpoch() bool { return p.stamp != nil }

func (p position) encode() []byte {
	return append(binary.BigEndian.AppendUint64(nil, uint64(p.next)), p.stamp...)
}

// decodePosition returns the zero position for one that has no epoch.
func decodePosition(text []byte) position {
	if len(text) != 8+stampBytes {
		return position{}
	}
	return position{next: log.Offset(binary.BigEndian.Uint64(text)), stamp: text[8:]}
}

// positionAfter returns the position of a copy whose last epoch is e.
func positionAfter(e keyedlog.End) position {
	stamp := binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(nil, e.Epoch), e.Generation)
	return position{next: e.Next, stamp: binary.BigEndian.AppendUint64(stamp, uint64(e.TimeMs))}
}

// isIn reports whether a log has the epoch of the position. It must have the record before next.
func (p position) isIn(ctx context.Context, topics output.Reader, id string) (bool, error) {
	reader := keyedlog.Reader{Topics: topics, ID: id}
	e, found, err := reader.EndBefore(ctx, p.next)
	return found && bytes.Equal(positionAfter(e).stamp, p.stamp), err
}
