package fsm

import (
	"maps"
	"sync"
	"time"

	"leat/cluster/state"
	"leat/internal/fault"
	"leat/log"
)

// KeyAge is the minimum time for which an idempotency key is remembered while the cluster lacks feature.LastingKeys. It
// is twice the default timeout of a request, so that a retry after a timeout is still recognized as a duplicate.
const KeyAge = 10 * time.Second

// KeyQuota refuses a new idempotency key if the state would drop a key younger than KeyAge for it. The state only
// limits the number of keys, which is deterministic on every replica. The age of a key is that of its record.
type KeyQuota struct {
	mu  sync.Mutex
	old map[state.PartitionID]log.Offset // keys of records up to this offset are older than KeyAge
}

// Admit returns Exhausted "quota_exceeded" if the state would drop a key younger than KeyAge for a new one. It does not
// count the requests in flight, because KeysAtRisk includes a margin for them.
func (q *KeyQuota) Admit(s *Store, nowMs int64, id state.PartitionID, key state.KeyHash) error {
	for _, risk := range s.KeysAtRisk(id, key) {
		q.mu.Lock()
		known := q.old[risk.ID] >= risk.Base && q.old[risk.ID] > 0
		q.mu.Unlock()
		if known {
			continue
		}
		timeMs, err := appendTimeMs(s, risk.ID, risk.Base)
		if err != nil {
			return err
		}
		if nowMs-timeMs < KeyAge.Milliseconds() {
			return fault.New(fault.Exhausted, "quota_exceeded",
				"Too many idempotency keys within %v: try again shortly, and send more records per request or use more partitions",
				KeyAge).
				With("retryable", true)
		}
		q.mu.Lock()
		if q.old == nil {
			q.old = make(map[state.PartitionID]log.Offset)
		}
		q.old[risk.ID] = risk.Base
		q.mu.Unlock()
	}
	return nil
}

// Len returns the number of partitions that it remembers.
func (q *KeyQuota) Len() int {
	q.mu.Lock()
	defer q.mu.Unlock()
	return len(q.old)
}

// ForgetDropped removes partitions that were deleted.
func (q *KeyQuota) ForgetDropped(s *Store) {
	q.mu.Lock()
	defer q.mu.Unlock()
	maps.DeleteFunc(q.old, func(id state.PartitionID, _ log.Offset) bool { return !s.HasPartition(id) })
}

// appendTimeMs returns the append time of a record. If the record was deleted, it returns that of the first existing
// record after it, or else of the last record that was appended. For a record in the object store, it returns the time
// of the last one there.
func appendTimeMs(s *Store, id state.PartitionID, offset log.Offset) (int64, error) {
	p, _ := s.Partition(id)
	if p == nil {
		return 0, nil
	}
	for {
		t := s.Tiered(id, p)
		if offset < t.Local && len(t.Objects) > 0 {
			return t.LastMs(), nil
		}
		from := max(offset, p.First())
		frames, err := p.Read(from, 1, nil)
		if fault.KindOf(err) == fault.OutOfRange {
			continue // trimmed meanwhile
		}
		if err != nil {
			return 0, err
		}
		if frames.Empty() {
			_, last, _ := p.Tail()
			return last, nil
		}
		records := frames.Records(from)
		r, _ := records.Next()
		return r.TimeMs, records.Err()
	}
}
