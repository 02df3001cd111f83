package checkpoint

import (
	"leat/internal/memory"
	"leat/log/bus"
	"leat/queries/stored/decoded"
)

// Cache has decoded checkpoints, because decoding one takes longer than a SELECT by key. The zero value is ready for
// use. It is safe for concurrent use.
type Cache struct{ byID memory.Cache[string, *Stored] }

// CountIn makes the cache count in a pool, of which it takes up to an eighth. See memory.Cache.CountIn.
func (s *Cache) CountIn(pool *memory.Pool) { s.byID.CountIn(pool, 8) }

// Stored is a checkpoint with the place and the time of its document.
type Stored struct {
	Checkpoint
	Shard, Version uint64
	WrittenMs      int64
}

// Load returns the checkpoint of a query, which must not be changed. It is nil if there is none, or after an error.
func (s *Cache) Load(docs bus.DocReader, shard uint64, id string) (*Stored, error) {
	doc, err := docs.Doc(shard, Key(id))
	if err != nil || doc.Version == 0 {
		return nil, err
	}
	c, _ := s.byID.Get(id)
	if c != nil && c.Shard == shard && c.Version == doc.Version {
		return c, nil
	}
	c = &Stored{Shard: shard, Version: doc.Version, WrittenMs: doc.UpdatedMs}
	if c.Checkpoint, err = bus.DecodeDoc[Checkpoint](doc); err != nil {
		return nil, err
	}
	s.byID.Put(id, c, int64(decoded.Expansion*len(doc.Value)))
	return c, nil
}
