package checkpoint

import (
	"sync"

	"leat/log/bus"
)

// maxCached is the number of checkpoints at which a Cache forgets all, so that deleted queries do not add up.
const maxCached = 4096

// Cache has decoded checkpoints, because decoding one takes longer than a SELECT by key. The zero value is ready for
// use. It is safe for concurrent use.
type Cache struct {
	mu   sync.Mutex
	byID map[string]*Stored
}

// Stored is a checkpoint with the place and the time of its document.
type Stored struct {
	Checkpoint
	Shard, Version uint64
	WrittenMs      int64
}

// Load returns the checkpoint of a query, which must not be changed. It is nil if there is none, or after an error.
func (s *Cache) Load(docs Documents, shard uint64, id string) (*Stored, error) {
	doc, err := docs.Doc(shard, Key(id))
	if err != nil || doc.Version == 0 {
		return nil, err
	}
	s.mu.Lock()
	c := s.byID[id]
	s.mu.Unlock()
	if c != nil && c.Shard == shard && c.Version == doc.Version {
		return c, nil
	}
	c = &Stored{Shard: shard, Version: doc.Version, WrittenMs: doc.UpdatedMs}
	if c.Checkpoint, err = bus.DecodeDoc[Checkpoint](doc); err != nil {
		return nil, err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.byID == nil || len(s.byID) >= maxCached {
		s.byID = map[string]*Stored{}
	}
	s.byID[id] = c
	return c, nil
}
