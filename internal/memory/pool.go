package memory

import (
	"sync"
	"sync/atomic"
	"time"

	"leat/internal/fault"
	"leat/internal/tick"
	"leat/internal/usertext"
)

// Unlimited is the limit of a nil Pool. It is small enough for sums.
const Unlimited = 1 << 56

// pressureStep is the growth of a pool, in bytes, after which it checks whether others have to shrink.
const pressureStep = 1 << 20

// Pool counts the memory of one use. It is safe for concurrent use. A nil Pool counts nothing and has no limit.
type Pool struct {
	budget   *Budget
	use      Use
	priority priority
	max      int64

	used, refusals atomic.Int64
	refusedMs      atomic.Int64 // time of the last refusal, since 1970

	mu        sync.Mutex // guards the fields below, and is held during their calls
	gauges    []func() int64
	gauged    int64 // the part of used that the gauges have reported
	shrinkers []func(excess int64)
}

// Used returns the bytes that the pool has counted.
func (p *Pool) Used() int64 {
	if p == nil {
		return 0
	}
	return p.used.Load()
}

// Max returns a constant upper bound of Limit.
func (p *Pool) Max() int64 {
	if p == nil {
		return Unlimited
	}
	return p.max
}

// Limit returns the bytes that the pool may hold now. It can be less than Used.
func (p *Pool) Limit() int64 {
	if p == nil {
		return Unlimited
	}
	b := p.budget
	left := b.shared
	for i := range b.pools {
		switch other := &b.pools[i]; {
		case other == p:
		case other.priority == retained:
			left -= other.Used()
		case other.priority >= p.priority:
			left -= max(other.Used(), b.minimum)
		default:
			left -= b.minimum
		}
	}
	return min(max(left, b.minimum), p.max)
}

// Add counts memory even if it exceeds the limit. A negative number releases memory.
func (p *Pool) Add(bytes int64) {
	switch {
	case p == nil:
	case bytes > 0:
		p.grow(bytes)
	case bytes < 0:
		p.used.Add(bytes)
	}
}

// Release returns memory that was added or reserved.
func (p *Pool) Release(bytes int64) { p.Add(-bytes) }

func (p *Pool) grow(bytes int64) {
	used, b := p.used.Add(bytes), p.budget
	if used/pressureStep != (used-bytes)/pressureStep && b.used() > b.shared {
		tick.Signal(b.pressure)
	}
}

// TryReserve counts memory if it fits within the limit, and reports whether it did.
func (p *Pool) TryReserve(bytes int64) bool {
	if p == nil {
		return true
	}
	p.budget.mu.Lock()
	defer p.budget.mu.Unlock()
	if p.Used()+bytes > p.Limit() {
		return false
	}
	p.grow(bytes)
	return true
}

// Refuse counts a refusal, and returns the error for it. work names what is refused, such as "this statement".
func (p *Pool) Refuse(work string) *fault.Error {
	const code = "overloaded"
	if p == nil {
		return fault.New(fault.Unavailable, code, "the node has too little memory for %s; try again", work)
	}
	p.refusedMs.Store(time.Now().UnixMilli())
	p.refusals.Add(1)
	largest := p
	for i := range p.budget.pools {
		if other := &p.budget.pools[i]; other.priority >= p.priority && other.Used() > largest.Used() {
			largest = other
		}
	}
	return fault.New(fault.Unavailable, code,
		"the node has too little memory for %s: it uses %s of its budget of %s for %s; try again, or give it more memory",
		work, usertext.Size(largest.Used()), usertext.Size(p.budget.total), largest.use.Text())
}

// Track adds memory that its owner already counts. Budget.Balance calls gauge, which has to return quickly.
func (p *Pool) Track(gauge func() (bytes int64)) {
	if p == nil {
		return
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.gauges = append(p.gauges, gauge)
}

func (p *Pool) readGauges() {
	p.mu.Lock()
	defer p.mu.Unlock()
	var sum int64
	for _, gauge := range p.gauges {
		sum += gauge()
	}
	p.used.Add(sum - p.gauged)
	p.gauged = sum
}

// OnPressure makes Budget.Balance call shrink while the pool exceeds its limit by excess bytes. shrink frees memory, or
// signals its owner to do so. It must not block.
func (p *Pool) OnPressure(shrink func(excess int64)) {
	if p == nil {
		return
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.shrinkers = append(p.shrinkers, shrink)
}

func (p *Pool) shrink() {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, shrink := range p.shrinkers {
		if excess := p.Used() - p.Limit(); excess > 0 {
			shrink(excess)
		}
	}
}
