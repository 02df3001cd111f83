package consumergroups

import (
	"fmt"
	"maps"
	"sync"

	"leat/tests/sim/kafkaclient"
)

// history has the commits of a group. It is safe for concurrent use.
type history struct {
	mu           sync.Mutex
	highest      [partitions]int64   // of the acknowledged commits
	acknowledged map[position]string // the IDs of their members
	unknown      map[attempt]bool    // commits that may still take effect
}

type position struct {
	partition int32
	offset    int64
}

type attempt struct {
	position
	member string
}

func newHistory() *history {
	return &history{acknowledged: map[position]string{}, unknown: map[attempt]bool{}}
}

func (h *history) latest() [partitions]int64 {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.highest
}

// committed adds an acknowledged commit. It returns an error if that offset has been committed before.
func (h *history) committed(claim kafkaclient.Claim, offset int64) error {
	h.mu.Lock()
	defer h.mu.Unlock()
	at := position{claim.Partition, offset}
	if other, ok := h.acknowledged[at]; ok {
		return fmt.Errorf("both member %s and %+v have committed offset %d", other, claim, offset)
	}
	h.acknowledged[at] = claim.MemberID
	h.highest[at.partition] = max(h.highest[at.partition], offset)
	return nil
}

// unanswered adds a commit whose outcome is unknown.
func (h *history) unanswered(claim kafkaclient.Claim, offset int64) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.unknown[attempt{position{claim.Partition, offset}, claim.MemberID}] = true
}

// fetched returns an error if an offset is below one that had been acknowledged before the fetch. Only an unanswered
// commit may cause that, and only by overwriting later commits of the same member.
func (h *history) fetched(claim kafkaclient.Claim, offset, before int64) error {
	h.mu.Lock()
	defer h.mu.Unlock()
	p := claim.Partition
	member, valid := h.acknowledged[position{p, before}]
	if offset >= before || !valid {
		return nil
	}
	if !h.unknown[attempt{position{p, offset}, member}] {
		return fmt.Errorf("%+v fetches offset %d after member %s has committed %d", claim, offset, member, before)
	}
	maps.DeleteFunc(h.acknowledged, func(at position, _ string) bool { return at.partition == p && at.offset > offset })
	h.highest[p] = offset
	return nil
}
