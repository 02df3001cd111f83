package formats

import (
	"slices"
	"sync"

	"leat/codecs/registry"
)

// maxCached is the maximum number of schemas in a cache.
const maxCached = 1024

// cache has parsed schemas by ID. It is emptied when it is full, and is safe for concurrent use.
type cache struct {
	mu      sync.Mutex
	schemas map[int]*schema
}

// get returns nil if the schema is not cached.
func (c *cache) get(id int) *schema {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.schemas[id]
}

func (c *cache) put(s *schema) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.schemas == nil || len(c.schemas) >= maxCached {
		c.schemas = map[int]*schema{}
	}
	c.schemas[s.id] = s
}

// parse returns a registered schema in parsed form. It compares the texts, because the mode IMPORT can give the ID of a
// removed schema to another one.
func (c *cache) parse(source *registry.Schema) *schema {
	s := c.get(source.ID)
	if s == nil || s.source.Text != source.Text || !slices.Equal(s.source.Sources, source.Sources) {
		s = parse(source)
		c.put(s)
	}
	return s
}
