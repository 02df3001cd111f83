package status

import (
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"leat/internal/iolock"
	"leat/log/bus"
	"leat/queries/engine/monitor"
	"leat/queries/stored/catalogue"
)

// These TTLs limit how long the age (staleness) of a query's result stays cached. Computing an age costs several times
// as much as reading a row by key. A stale result is rechecked sooner, so that it is reported as fresh soon after the
// query catches up.
const (
	freshAgeTTL = 200 * time.Millisecond
	staleAgeTTL = 10 * time.Millisecond
)

// ageCache caches the age of the result of each view that has been read. It is safe for concurrent use.
type ageCache struct {
	byName sync.Map // maps the name of a query to its *ageCacheEntry
}

type ageCacheEntry struct {
	computing iolock.Mutex
	last      atomic.Pointer[computedAge] // nil until an age has been computed
	backlog   atomic.Pointer[backlog]     // nil until it has been measured
}

func (c *ageCache) entry(name string) *ageCacheEntry {
	entry, ok := c.byName.Load(name)
	if !ok {
		entry, _ = c.byName.LoadOrStore(name, &ageCacheEntry{})
	}
	return entry.(*ageCacheEntry)
}

type computedAge struct {
	staleness
	revision uint64 // revision of the query's catalogue entry when the age was computed
	upstream uint64 // likewise of the upstream query that causes the staleness; 0 if there is none
	expires  time.Time
}

// Stale says how old the result of a query is, and why. It returns nil if the result is fresh, or if there is no such
// query. It is cheap enough to be called for every read of a view.
func (sr *Reader) Stale(name string) *monitor.Stale {
	outage := sr.Outage(name)
	if outage != nil && outage.Reason == string(bus.DiskHangs) { // return early: reading from a hung disk would block
		return outage
	}
	q, err := sr.catalogue.Find(name)
	if err != nil {
		return nil
	}
	return withOutage(sr.StaleOf(q), outage)
}

// StaleOf is like Stale, but ignores unavailable shards. It is for SQL statements, which check the availability of
// their shards themselves.
func (sr *Reader) StaleOf(q *catalogue.Query) *monitor.Stale {
	v, now := sr.ages.entry(q.Name), sr.node.Clock.Now()
	last := v.last.Load()
	switch {
	case last == nil || last.revision != q.Revision || last.upstream != sr.revisionOf(last.query):
		v.computing.Lock()
	case now.Before(last.expires):
		return last.stale(now)
	case now.Sub(last.expires) > time.Second:
		v.computing.Lock()
	case !v.computing.TryLock(): // another goroutine is already recomputing the age
		return last.stale(now)
	}
	defer v.computing.Unlock()
	if newer := v.last.Load(); newer != last && newer.revision == q.Revision {
		return newer.stale(now)
	}
	next, ttl := &computedAge{staleness: *sr.computeAge(q, last), revision: q.Revision}, freshAgeTTL
	next.upstream = sr.revisionOf(next.query)
	if next.cause.Reason != "" {
		ttl = staleAgeTTL
	}
	// Computing an age is slow while a shard elects a leader. Cache the age for at least ten times as long as it took
	// to compute, so that most calls stay fast.
	done := sr.node.Clock.Now()
	next.expires = done.Add(max(ttl, 10*done.Sub(now)))
	v.last.Store(next)
	return next.stale(done)
}

// revisionOf returns the revision of a query's catalogue entry, or 0 if name is empty or unknown.
func (sr *Reader) revisionOf(name string) uint64 {
	if name == "" {
		return 0
	}
	q, err := sr.catalogue.Find(name)
	if err != nil {
		return 0
	}
	return q.Revision
}

// computeAge returns the staleness of q. Its age is exact only if the result is stale. last is the previous result, or
// nil.
func (sr *Reader) computeAge(q *catalogue.Query, last *computedAge) *staleness {
	if last != nil && last.cause.Reason == "" {
		g := sr.newAgeCalculator()
		g.estimates = true
		if a := g.of(q); a.cause.Reason == "" {
			return a
		}
	}
	return sr.newAgeCalculator().of(q)
}

// PruneAges drops the cached ages of all queries that are not in list. list has to be sorted by name.
func (sr *Reader) PruneAges(list []*catalogue.Query) {
	sr.ages.byName.Range(func(name, _ any) bool {
		_, found := slices.BinarySearchFunc(list, name.(string), func(q *catalogue.Query, name string) int {
			return strings.Compare(q.Name, name)
		})
		if !found {
			sr.ages.byName.Delete(name)
		}
		return true
	})
}
