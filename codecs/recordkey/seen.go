package recordkey

import (
	"context"
	"encoding/binary"
	"slices"
	"sync"
)

// Schemas is what Decoder.MixesFields and Decoder.Outdated depend on. Queries store it. It is immutable.
type Schemas struct {
	IDs []uint32 `json:"ids"` // of the key schemas that keys have had
	// Binary means that one of these keys may also have been a binary number.
	Binary bool `json:"binary,omitempty"`
}

// maxSchemas limits the IDs of a Seen.
const maxSchemas = 64

// Seen collects the Schemas of all readers of a table, which may belong to several workers and to earlier jobs. It is
// safe for concurrent use.
type Seen struct {
	mu  sync.Mutex
	all Schemas
}

// Add adds some schemas, and returns all.
func (s *Seen) Add(more Schemas) Schemas {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, id := range more.IDs {
		if len(s.all.IDs) < maxSchemas && !slices.Contains(s.all.IDs, id) {
			s.all.IDs = append(slices.Clip(s.all.IDs), id)
		}
	}
	s.all.Binary = s.all.Binary || more.Binary
	return s.all
}

// Share adds the schemas of r to seen, which may be nil, and makes r count the others there as its own. It invalidates
// an earlier Prepare if isNew is true.
func (r *Reader) Share(ctx context.Context, seen *Seen) (isNew bool, err error) {
	if r.decoder == nil || seen == nil {
		return false, nil
	}
	all := seen.Add(r.decoder.Schemas())
	if len(all.IDs) == len(r.shared.IDs) && all.Binary == r.shared.Binary {
		return false, nil
	}
	var keys [][]byte
	for _, id := range all.IDs {
		key := append(binary.BigEndian.AppendUint32([]byte{0}, id), 0)
		if all.Binary {
			key = append(key, 0, 0) // as long as a long
		}
		keys = append(keys, key)
	}
	if err := r.Prepare(ctx, keys); err != nil {
		return true, err
	}
	r.shared = all
	return true, nil
}
