package reads

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"leat/cluster/fsm"
	"leat/cluster/state"
	"leat/log/bus"
)

const (
	// prefetchDistance is the round-trip time from which a Reader prefetches.
	prefetchDistance = 10 * time.Millisecond
	// maxPrefetched is the number of reads that a Reader prefetches.
	maxPrefetched = 64
	// An unused read is evicted after prefetchTTL, or after momentTTL if the read is of a pinned moment.
	prefetchTTL, momentTTL = time.Minute, 2 * time.Second
	// maxPrefetchBytes limits the documents and offsets in the prefetched answers of one Result.
	maxPrefetchBytes = 32 << 10
	// prefetchesPerSecond limits the traffic that prefetching adds for a shard.
	prefetchesPerSecond = 200
	// Prefetched answers are used for three round trips, and for maxPrefetchAge at most.
	maxPrefetchAge = time.Second
)

// prefetcher saves round trips on a node without a replica. Statements and jobs read the same few checkpoints and ends
// of partitions many times, one after the other. So each request to a distant leader also asks for the recent ones.
//
// The answers act like a follower's replica: they are all of one raft index, they may lag by a few round trips, and
// they are never older than anything else that the node has confirmed or read. It is safe for concurrent use.
type prefetcher struct {
	mu     sync.Mutex
	recent map[any]recentRead // by prefetchKey
	trips  [3]time.Duration   // of the last requests; the shortest is the estimate

	// pending maps each read whose request is in flight to its prefetched answer, or to nil if there is none.
	pending map[*pendingRead]any

	second time.Time // when sent was last reset
	sent   int

	// These are from the newest Result.
	answers       map[any]any // by prefetchKey
	index, serial uint64
	received      time.Time
}

type recentRead struct {
	question Question
	expires  time.Time
}

// pendingRead is a read that lookUp could not answer.
type pendingRead struct {
	key    any
	index  uint64 // raft index that the answer has to include
	cancel func() // cancels the read's own request; it must not block
}

// prefetchKey returns a comparable value that identifies a read, or nil if the read is not worth prefetching.
func prefetchKey(read any) any {
	switch r := read.(type) {
	case Partition:
		return r
	case Doc:
		if !strings.HasPrefix(r.Key, state.NamespacePrefix) {
			return r
		}
	case Ends:
		return fmt.Sprintf("%v %q %d", r.IDs, r.Sources, r.AtMs)
	}
	return nil
}

// lookUp returns the answer to a question if there is a recent one that includes a raft index, otherwise nil. Later
// requests prefetch the question.
func (p *prefetcher) lookUp(key any, q Question, index uint64) any {
	now := time.Now()
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.recent == nil {
		p.recent = make(map[any]recentRead)
	}
	if _, known := p.recent[key]; !known && len(p.recent) == maxPrefetched {
		p.evictOldest()
	}
	ttl := prefetchTTL
	if ends, ok := q.(question[fsm.Ends, Ends]); ok && ends.Read.AtMs != bus.Present {
		ttl = momentTTL
	}
	p.recent[key] = recentRead{q, now.Add(ttl)}
	return p.usableAnswer(key, index, now)
}

// usableAnswer returns a prefetched answer if it is recent and includes a raft index, otherwise nil. The caller holds
// p.mu.
func (p *prefetcher) usableAnswer(key any, index uint64, now time.Time) any {
	if p.index < index || now.Sub(p.received) > min(3*p.roundTrip(), maxPrefetchAge) {
		return nil
	}
	return p.answers[key]
}

// addPending registers a read. Its request is cancelled as soon as its answer has been prefetched.
func (p *prefetcher) addPending(read *pendingRead) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.pending == nil {
		p.pending = make(map[*pendingRead]any)
	}
	p.pending[read] = nil
	p.answerPending(read, time.Now()) // the answer may have arrived since lookUp
}

// removePending returns the prefetched answer to a read, or nil.
func (p *prefetcher) removePending(read *pendingRead) any {
	p.mu.Lock()
	defer p.mu.Unlock()
	a := p.pending[read]
	delete(p.pending, read)
	return a
}

func (p *prefetcher) evictOldest() {
	var oldest any
	var expires time.Time
	for key, read := range p.recent {
		if oldest == nil || read.expires.Before(expires) {
			oldest, expires = key, read.expires
		}
	}
	delete(p.recent, oldest)
}

func (p *prefetcher) roundTrip() time.Duration { return slices.Min(p.trips[:]) }

// extend adds the recent reads to a request, and returns their keys in the same order.
func (p *prefetcher) extend(r *Request, now time.Time) (keys []any) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if now.Sub(p.second) >= time.Second {
		p.second, p.sent = now, 0
		maps.DeleteFunc(p.recent, func(_ any, read recentRead) bool { return now.After(read.expires) })
	}
	if p.roundTrip() < prefetchDistance || p.sent == prefetchesPerSecond {
		return nil
	}
	p.sent++
	for key, read := range p.recent {
		keys = append(keys, key)
		r.Prefetch = append(r.Prefetch, read.question)
	}
	return keys
}

// keep replaces the answers with those of a result, even if it has none, unless a newer result has overtaken it.
func (p *prefetcher) keep(r *Request, keys []any, sent time.Time, result *Result) {
	now := time.Now()
	p.mu.Lock()
	defer p.mu.Unlock()
	if result.Index == 0 { // nobody has answered
		return
	}
	if !r.isLongPoll() {
		p.trips = [3]time.Duration{p.trips[1], p.trips[2], now.Sub(sent)}
	}
	isOlder := result.Index < p.index || result.Index == p.index && result.Serial < p.serial
	if isOlder && !sent.After(p.received) {
		return
	}
	p.index, p.serial, p.received = result.Index, result.Serial, now
	p.answers = nil
	if len(result.Prefetched) > 0 {
		p.answers = make(map[any]any, len(keys))
		for i, key := range keys {
			p.answers[key] = result.Prefetched[i]
		}
		for read := range p.pending {
			p.answerPending(read, now)
		}
	}
}

// answerPending gives a pending read its prefetched answer, if there is a usable one. The caller holds p.mu.
func (p *prefetcher) answerPending(read *pendingRead, now time.Time) {
	if a := p.usableAnswer(read.key, read.index, now); a != nil {
		p.pending[read] = a
		read.cancel()
	}
}

func (r *Request) isLongPoll() bool {
	switch r.Question.(type) {
	case question[bool, Arrival], question[uint64, DocArrival]:
		return true
	}
	return false
}

// Complete sets the fields of a result that describe the replica, after the request's Question has been answered. It
// skips failed and oversized prefetches, and drops all of them if an entry is applied concurrently.
func (r *Replica) Complete(request *Request, result *Result) {
	if len(request.Prefetch) > 0 {
		r.prefetching.Lock()
		defer r.prefetching.Unlock()
	}
	result.Serial = r.results.Add(1)
	applied := r.Store.Applied()
	left := maxPrefetchBytes
	for i, q := range request.Prefetch {
		a, err := q.Answer(r)
		size := answerBytes(a)
		if err != nil || size > left {
			continue
		}
		if result.Prefetched == nil {
			result.Prefetched = make(map[int]any, len(request.Prefetch))
		}
		result.Prefetched[i] = a
		left -= size
	}
	result.Index, result.LogMs = r.Store.Applying(), r.Store.LogTimeMs()
	if result.Index != applied {
		result.Prefetched = nil
	}
}

// answerBytes returns the size of the part of an answer whose length varies.
func answerBytes(a any) (size int) {
	switch a := a.(type) {
	case answer[bus.Doc, Doc]:
		size = len(a.Value.Value)
	case answer[fsm.Ends, Ends]:
		size = 8 * len(a.Value.Offsets)
		for _, cut := range slices.Concat(a.Value.Cuts, a.Value.Bases) {
			size += len(cut.Value)
		}
	}
	return size
}
