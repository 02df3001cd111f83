package raftlog

import (
	"sync"

	pb "github.com/lni/dragonboat/v4/raftpb"
)

// knownTerms has the entry whose term was last looked up in each shard. After a start, dragonboat looks up the term of
// the last entry for every message that it logs, and that entry may have many megabytes.
type knownTerms struct {
	mu      sync.Mutex
	byShard map[uint64]knownTerm
}

type knownTerm struct {
	place entryPlace
	term  uint64
}

// entryPlace identifies the bytes that an entry was read from. They never change: an entry that replaces another one is
// written after it.
type entryPlace struct {
	replica, index, sequence uint64
	pos, size                int64 // of the span
}

// readTerm is like readEntries for one entry, of which only the index and the term are wanted.
func (db *DB) readTerm(r *entryReader) error {
	var one [1]span
	spans, err := db.index.acquire(one[:0], r.id, r.next, r.end)
	if err != nil || len(spans) == 0 {
		return err
	}
	s := &spans[0]
	place := entryPlace{r.id.ReplicaID, r.next, s.seg.sequence, s.pos, s.size}
	term, known := db.terms.find(r.id.ShardID, place)
	if known {
		err = s.seg.release()
	} else {
		whole := entryReader{id: r.id, next: r.next, end: r.end}
		if err := db.readSpans(&whole, spans); err != nil {
			return err
		}
		term = whole.entries[0].Term
		db.terms.keep(r.id.ShardID, knownTerm{place, term})
	}
	e := pb.Entry{Index: r.next, Term: term}
	r.entries, r.size = append(r.entries, e), r.size+uint64(e.SizeUpperLimit())
	return err
}

func (k *knownTerms) find(shard uint64, place entryPlace) (term uint64, ok bool) {
	k.mu.Lock()
	defer k.mu.Unlock()
	known := k.byShard[shard]
	return known.term, known.place == place
}

func (k *knownTerms) keep(shard uint64, known knownTerm) {
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.byShard == nil {
		k.byShard = map[uint64]knownTerm{}
	}
	k.byShard[shard] = known
}
