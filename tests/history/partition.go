package history

import (
	"fmt"
	"hash/crc32"
	"sync"
	"time"
)

// appended is one attempt to append records.
type appended struct {
	call, ret int64
	ids       []uint64
	key       string // of idempotency, "" = none
	outcome   Outcome
	stored    stored
}

// consumed is one read that was answered.
type consumed struct {
	call, ret   int64
	from, limit int64
	page        page
	stale       bool // the node may have been behind
}

// trimmed is one attempt to delete before an offset.
type trimmed struct {
	call, ret int64
	before    int64
	outcome   Outcome
	deleted   int64
}

// record is where a record was seen, by an acknowledgement or a read.
type record struct {
	at     int64 // -1 = nowhere yet
	call   int64 // when the request began that was acknowledged, 0 = none
	timeMs int64 // its append time, 0 = not read yet
	keyed  bool
}

// stored is the answer to an append.
type stored struct {
	at        int64 // the offset of its first record
	duplicate bool
}

// page is the answer to a read.
type page struct {
	ids       []uint64
	offsets   []int64
	next      int64
	skipped   int64
	truncated bool
}

// Tally counts what the checks have found.
type Tally struct {
	Operations   int // that were linearized
	Acknowledged int // records
	Lost         int // acknowledged records that are not at their offset
	Doubled      int // records at more than one offset
}

// Partition is the history of a partition that nobody else writes to. It keeps the offsets of records for good, and
// operations until the next Check. It is safe for concurrent use.
type Partition struct {
	Topic  string
	Number int
	// HasRetention says that the nodes delete records by themselves.
	HasRetention bool

	clock clock

	mu          sync.Mutex
	lastID      uint64
	first, next int64 // at the last Check
	seen        int64 // one past the last offset seen
	records     map[uint64]*record
	at          map[int64]uint64
	appends     []appended
	reads       []consumed
	trims       []trimmed
	wrong       []error
	tally       Tally
}

// NewPartition returns the history of an empty partition.
func NewPartition(topic string, number int) *Partition {
	p := &Partition{Topic: topic, Number: number, clock: newClock()}
	p.records, p.at = make(map[uint64]*record), make(map[int64]uint64)
	p.lastID = uint64(crc32.ChecksumIEEE([]byte(p.String()))) * 1e9 // no two partitions have the same record
	return p
}

func (p *Partition) String() string { return fmt.Sprintf("%s/%d", p.Topic, p.Number) }

// Tally returns the counts so far.
func (p *Partition) Tally() Tally {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.tally
}

// send notes records that are about to be sent.
func (p *Partition) send(ids []uint64, keyed bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, id := range ids {
		p.records[id] = &record{at: -1, keyed: keyed}
	}
}

func (p *Partition) problem(format string, args ...any) {
	p.wrong = append(p.wrong, fmt.Errorf("%s: "+format, append([]any{p}, args...)...))
}

// saw notes that a record lies at an offset. An offset holds one record for good,
// and a record has one offset.
func (p *Partition) saw(id uint64, offset int64) {
	r := p.records[id]
	if r == nil {
		p.problem("record %d at offset %d was never sent here", id, offset)
		return
	}
	if have, known := p.at[offset]; known && have != id {
		p.tally.Lost++
		p.problem("offset %d holds record %d and then record %d", offset, have, id)
	}
	if r.at >= 0 && r.at != offset {
		p.tally.Doubled++
		p.problem("record %d (idempotency key: %t) lies at offset %d and at offset %d", id, r.keyed, r.at, offset)
	}
	r.at = offset
	p.at[offset] = id
	p.seen = max(p.seen, offset+1)
}

// sawTime notes the append time of a record, which is the same on all replicas.
func (p *Partition) sawTime(id uint64, ms int64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if r := p.records[id]; r != nil {
		if r.timeMs != 0 && r.timeMs != ms {
			p.problem("record %d has the times %d and %d", id, r.timeMs, ms)
		}
		r.timeMs = ms
	}
}

func (p *Partition) appended(a appended) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.appends = append(p.appends, a)
	if a.outcome != Done {
		return
	}
	for i, id := range a.ids {
		p.saw(id, a.stored.at+int64(i))
		if r := p.records[id]; r != nil && r.call == 0 {
			r.call = a.call
			p.tally.Acknowledged++
		}
	}
}

func (p *Partition) consumed(c consumed) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.reads = append(p.reads, c)
	for i, id := range c.page.ids {
		p.saw(id, c.page.offsets[i])
	}
	if n := len(c.page.offsets); n > 0 && (c.page.next != c.page.offsets[n-1]+1 || c.page.offsets[0] < c.from) {
		p.problem("a read from %d answers offsets %d to %d and next %d",
			c.from, c.page.offsets[0], c.page.offsets[n-1], c.page.next)
	}
	if span := c.page.next - c.from; span != int64(len(c.page.ids))+c.page.skipped {
		p.problem("a read from %d to %d answers %d records and skipped %d",
			c.from, c.page.next, len(c.page.ids), c.page.skipped)
	}
}

func (p *Partition) trimmed(c trimmed) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.trims = append(p.trims, c)
}

// End returns one past the last offset that was seen.
func (p *Partition) End() int64 {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.seen
}

// keeps checks that the last hundred records below first, which have been deleted, are older than ttl.
func (p *Partition) keeps(first int64, ttl time.Duration) {
	since := p.clock.now() - int64(ttl)
	p.mu.Lock()
	defer p.mu.Unlock()
	for offset := max(0, first-100); offset < first; offset++ {
		id, known := p.at[offset]
		if r := p.records[id]; known && r != nil && r.call > max(0, since+early) {
			p.problem("record %d at offset %d is gone too early: the first is %d", id, offset, first)
		}
	}
}

// settle checks the operations since its last call. first and next are the partition's offsets at the time at. All
// records between them have been read.
func (p *Partition) settle(first, next, at int64) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.totals(first, next)
	if len(p.wrong) > 0 {
		return p.wrong[0]
	}
	if err := p.order(first, next, at); err != nil {
		return err
	}
	p.tally.Operations += len(p.appends) + len(p.reads) + len(p.trims)
	p.first, p.next = first, next
	p.appends, p.reads, p.trims = nil, nil, nil
	return nil
}

// totals makes the checks that do not depend on the order of operations.
func (p *Partition) totals(first, next int64) {
	if first < p.first || next < p.next {
		p.problem("it went from [%d, %d) back to [%d, %d)", p.first, p.next, first, next)
	}
	for i := range p.appends {
		a := &p.appends[i]
		if over := a.stored.at + int64(len(a.ids)) - next; a.outcome == Done && over > 0 {
			p.tally.Lost += min(int(over), len(a.ids))
			p.problem("records were acknowledged at offset %d, and it ends at %d", a.stored.at, next)
		}
	}
	for offset := max(p.next, first); offset < next; offset++ {
		if _, known := p.at[offset]; !known {
			p.problem("nothing is at offset %d of [%d, %d)", offset, first, next)
		}
	}
}
