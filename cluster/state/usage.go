package state

import "strings"

// Part is a part of the state whose memory is limited separately. Nodes exchange these numbers.
type Part uint8

const (
	Values      Part = iota // the documents of namespaces
	Idempotency             // idempotency keys and producers
	Metadata                // topics, partitions, offsets, leases, transactions and all other documents
	Parts                   // the number of parts
)

// Usage is the estimated heap memory of each Part, in bytes. No result of an operation may depend on it.
type Usage [Parts]int64

// Sum returns the memory of all parts.
func (u Usage) Sum() int64 { return u[Values] + u[Idempotency] + u[Metadata] }

// The memory of an entry in bytes, without its strings. It includes the unused capacity of trees and maps.
// TestUsageMatchesHeap compares these numbers with the heap.
const (
	PartitionBytes = 4 << 10 // with its open log

	docEntryBytes     = 68
	dueEntryBytes     = 38
	expiredEntryBytes = 56
	keyBytes          = 120
	producerBytes     = 330
	topicBytes        = 300
	offsetBytes       = 112
	noteEntryBytes    = 32
	queueBytes        = 200
	jobBytes          = 148
	jobIndexBytes     = 52
	txnRangeBytes     = 6
	objectBytes       = 128
)

// JobBytes is the memory of a job with a key.
const JobBytes = jobBytes + 2*jobIndexBytes

// Usage returns the memory of the state. It takes constant time.
func (s *State) Usage() Usage {
	u := s.usage
	u[Idempotency] += int64(s.Producers.all.Len()) * producerBytes
	u[Metadata] += int64(s.topics.Len())*topicBytes + int64(len(s.partitions))*PartitionBytes + s.noteBytes +
		int64(s.pending)*offsetBytes + int64(s.queues.all.Len())*queueBytes + int64(s.queues.jobs.Len())*jobBytes +
		int64(s.queues.byTime.Len()+s.queues.byKey.Len())*jobIndexBytes +
		int64(s.txnRanges)*txnRangeBytes + int64(s.objects)*objectBytes
	return u
}

// allocated returns about how much memory the runtime takes for n bytes: a size class, or whole pages.
func allocated(n int) int64 {
	const step, page = 16, 8 << 10
	switch {
	case n <= 256:
		return int64((n + step - 1) / step * step)
	case n <= 4*page:
		return int64(n + n/8)
	}
	return int64((n + page - 1) / page * page)
}

// PartOf returns the part in which the document with a key counts.
func PartOf(key string) Part {
	if strings.HasPrefix(key, NamespacePrefix) {
		return Values
	}
	return Metadata
}

// DocMemory returns the memory of a document. It ignores the actual lengths of its numbers, so that replacing a value
// by one of the same size needs no memory.
func DocMemory(key string, value []byte, expires bool) int64 {
	const numberBytes = 22
	bytes := allocated(len(key)+len(value)+numberBytes) + docEntryBytes
	if expires {
		bytes += dueMemory(key)
	}
	return bytes
}

func dueMemory(key string) int64 { return allocated(8+len(key)) + dueEntryBytes }

func expiredMemory(key string) int64 { return dueMemory(key) + expiredEntryBytes }

// memory returns the memory of an offset without the text of its note.
func (g groupOffset) memory() int64 {
	bytes := offsetBytes + int64(len(g.id.Group))
	if g.note != nil {
		bytes += noteEntryBytes
	}
	return bytes
}

// Track makes Retained count the documents that a view keeps in memory, until Untrack.
func (s *State) Track(v *View) {
	if s.retained == nil {
		s.retained = make(map[*View]int64)
	}
	s.retained[v] = 0
}

// Untrack undoes Track. It ignores other views.
func (s *State) Untrack(v *View) { delete(s.retained, v) }

// Retained returns the memory of the documents that have been replaced or removed, and that tracked views still have. A
// document counts once for each of these views.
func (s *State) Retained() (bytes int64) {
	for _, n := range s.retained {
		bytes += n
	}
	return bytes
}

// retain counts a document that leaves the state for the views that have it.
func (s *State) retain(version uint64, bytes int64) {
	if len(s.retained) == 0 {
		return
	}
	for v := range s.retained {
		if version <= v.docVersion {
			s.retained[v] += bytes
		}
	}
}

// Evict frees the namespaces and the idempotency keys of a state that is about to be replaced. No operation may be
// applied afterwards.
func (s *State) Evict() {
	kept := newMap[storedDoc]()
	s.docs.Scan(func(key string, d storedDoc) bool {
		if PartOf(key) != Values {
			kept.Load(key, d)
		}
		return true
	})
	s.docs, s.expired, s.expiring, s.forgetting = kept, newMap[int64](), newDueSet(), newDueSet()
	for _, p := range s.partitions {
		p.keys = keyWindow{}
	}
}
