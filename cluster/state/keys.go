package state

import (
	"crypto/sha256"

	"leat/log"
)

// A shard remembers at most ShardKeys idempotency keys, and each of its partitions at most its last KeyWindow. In a
// full window a new key replaces the oldest one; a retry with that one is then stored again. If so many
// partitions use keys that ShardKeys would be exceeded, all windows are halved, see keyWindowOf. KeysAtRisk tells
// which keys a new one would replace, so that callers can refuse it while these are young.
const (
	KeyWindow = 1 << 16
	ShardKeys = 1 << 20

	keyShare = 8 // 1/keyShare of a window is kept free of young keys
)

// keyWindowOf returns how many keys each partition of a shard remembers, a power of two.
func keyWindowOf(partitions int) int {
	window := KeyWindow
	for window > 1 && window*partitions > ShardKeys {
		window /= 2
	}
	return window
}

// KeyHash identifies an idempotency key: it is the first half of its SHA-256, which makes collisions
// negligible.
type KeyHash [16]byte

// HashKey hashes an idempotency key.
func HashKey(key string) KeyHash {
	sum := sha256.Sum256([]byte(key))
	return KeyHash(sum[:16])
}

// BodyHash detects another body under the same key. It is the first eight bytes of the SHA-256 of the encoded
// block.
func BodyHash(block []byte) [8]byte {
	sum := sha256.Sum256(block)
	return [8]byte(sum[:8])
}

// KeyEntry describes the records that were written with an idempotency key.
type KeyEntry struct {
	Base  log.Offset
	Count int
	Body  [8]byte
}

// keyWindow remembers the last keys in order of arrival.
type keyWindow struct {
	kept   []keyed
	places map[KeyHash]uint64 // by key: its number, counted over all keys ever added
	gone   uint64             // the number of kept[0]: how many keys have been removed
}

type keyed struct {
	key   KeyHash
	entry KeyEntry
}

func (w *keyWindow) memory() int64 { return int64(len(w.kept)) * keyBytes }

func (w *keyWindow) find(key KeyHash) (KeyEntry, bool) {
	number, ok := w.places[key]
	if !ok {
		return KeyEntry{}, false
	}
	return w.kept[number-w.gone].entry, true
}

// add adds a new key, and removes the oldest ones beyond a number.
func (w *keyWindow) add(key KeyHash, e KeyEntry, window int) {
	if _, known := w.places[key]; known {
		return
	}
	if w.places == nil {
		w.places = make(map[KeyHash]uint64)
	}
	w.places[key] = w.gone + uint64(len(w.kept))
	w.kept = append(w.kept, keyed{key, e})
	if len(w.kept) > window {
		delete(w.places, w.kept[0].key)
		w.kept = w.kept[1:]
		w.gone++
	}
}

// atRisk returns the youngest key that would be removed if a new one and 1/keyShare of the window were added, to allow
// for calls in progress. ok is false if none would be.
func (w *keyWindow) atRisk(window int) (e KeyEntry, ok bool) {
	if i := len(w.kept) - window + window/keyShare - 1; i >= 0 {
		return w.kept[i].entry, true
	}
	return KeyEntry{}, false
}

// KeyPlace is the place of the record of an idempotency key.
type KeyPlace struct {
	ID   PartitionID
	Base log.Offset
}

// KeysAtRisk returns the youngest key of each partition that would be removed soon if this key were added; none if
// it is known already. There are several only if the new key would make all windows smaller.
func (s *State) KeysAtRisk(id PartitionID, key KeyHash) []KeyPlace {
	p := s.partitions[id]
	if p == nil {
		return nil
	}
	if _, known := p.keys.find(key); known {
		return nil
	}
	now, then := keyWindowOf(s.keyed), keyWindowOf(s.keyed+1)
	if len(p.keys.kept) > 0 || now == then {
		if e, ok := p.keys.atRisk(now); ok {
			return []KeyPlace{{ID: id, Base: e.Base}}
		}
		return nil
	}
	var risks []KeyPlace
	for id, p := range s.partitions {
		if e, ok := p.keys.atRisk(then); ok {
			risks = append(risks, KeyPlace{ID: id, Base: e.Base})
		}
	}
	return risks
}

// shrink keeps only the newest keys, as many as window, and frees the memory of the others.
func (w *keyWindow) shrink(window int) {
	if len(w.kept) <= window {
		return
	}
	kept := w.kept[len(w.kept)-window:]
	*w = keyWindow{}
	for _, k := range kept {
		w.add(k.key, k.entry, window)
	}
}

// shareKeys makes room for the keys of another partition.
func (s *State) shareKeys() {
	s.keyed++
	window := keyWindowOf(s.keyed)
	if window == keyWindowOf(s.keyed-1) {
		return
	}
	for _, p := range s.partitions {
		before := p.keys.memory()
		p.keys.shrink(window)
		s.usage[Idempotency] += p.keys.memory() - before
	}
}
