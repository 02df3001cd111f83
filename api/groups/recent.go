package groups

import (
	"hash/crc32"
	"sync/atomic"
	"time"

	"leat/log/bus"
)

// A presence needs no renewal during the first 1/recentShare of its timeout.
const recentShare = 16

// recentWrites remembers when this node has written presences. The log time of a document would not do, because the
// clock of this node may differ from the leader's. Keys share slots, so it never grows; a write that is displaced only
// costs a renewal. It is safe for concurrent use.
type recentWrites [4096]atomic.Pointer[presenceWrite]

type presenceWrite struct {
	key     string
	version uint64
	began   time.Time
}

func (r *recentWrites) slot(key string) *atomic.Pointer[presenceWrite] {
	return &r[crc32.ChecksumIEEE([]byte(key))%uint32(len(r))]
}

func (r *recentWrites) add(w presenceWrite) { r.slot(w.key).Store(&w) }

// has reports whether this node has written a presence so recently that it needs no renewal.
func (r *recentWrites) has(d bus.Doc) bool {
	w := r.slot(d.Key).Load()
	return w != nil && w.key == d.Key && w.version == d.Version &&
		time.Since(w.began).Milliseconds() < (d.ExpiresMs-d.UpdatedMs)/recentShare
}
