package state

import (
	"cmp"
	"crypto/sha256"

	"leat/log"
)

// A partition remembers each idempotency key until its KeyEntry.UntilMs, and in any case a window of its last
// KeyWindow keys. A retry with a key that it has forgotten is stored again. If so many partitions use keys that their
// windows would exceed ShardKeys, all windows are halved, see keyWindowOf. Only the admission of memory limits the keys
// beyond the windows.
//
// Keys without a time have no such protection. KeysAtRisk tells which of them a new one would replace, so that callers
// can refuse it while these are young.
const (
	KeyWindow = 1 << 16
	ShardKeys = 1 << 20
	// KeyLifeMs is the log time for which a key is remembered at least.
	KeyLifeMs = 5 * 60 * 1000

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
	// UntilMs is the log time before which the key is not forgotten, or 0.
	UntilMs int64
}

// KeyUntilMs returns KeyEntry.UntilMs for a new key. It is in whole seconds, so that a shard seldom looks for keys to
// forget.
func (s *State) KeyUntilMs() int64 { return (s.logTimeMs + KeyLifeMs + 999) / 1000 * 1000 }

// keyWindow remembers the last keys in order of arrival.
type keyWindow struct {
	kept   []keyed
	places map[KeyHash]uint64 // by key: its number, counted over all keys ever added
	gone   uint64             // the number of kept[0]: how many keys have been removed
	peak   int                // the most keys that places has had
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

// add adds a key unless it is known.
func (w *keyWindow) add(key KeyHash, e KeyEntry) {
	if _, known := w.places[key]; known {
		return
	}
	if w.places == nil {
		w.places = make(map[KeyHash]uint64)
	}
	w.places[key] = w.gone + uint64(len(w.kept))
	w.kept = append(w.kept, keyed{key, e})
	w.peak = max(w.peak, len(w.kept))
}

// trim forgets the oldest keys beyond a window, as far as their time is up. It returns when it can forget more, or 0.
func (w *keyWindow) trim(window int, nowMs int64) (dueMs int64) {
	for len(w.kept) > window && w.kept[0].entry.UntilMs <= nowMs {
		delete(w.places, w.kept[0].key)
		w.kept = w.kept[1:]
		w.gone++
	}
	if kept := w.kept; len(kept) < w.peak*2/3 { // a map never frees memory
		*w = keyWindow{}
		for _, k := range kept {
			w.add(k.key, k.entry)
		}
	}
	if len(w.kept) > window {
		return w.kept[0].entry.UntilMs
	}
	return 0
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

// trimKeys deletes the expired idempotency keys of a partition.
func (s *State) trimKeys(p *Partition) {
	before := p.keys.memory()
	if dueMs := p.keys.trim(keyWindowOf(s.keyed), s.logTimeMs); dueMs > 0 {
		s.keysDueMs = min(dueMs, cmp.Or(s.keysDueMs, dueMs))
	}
	s.usage[Idempotency] += p.keys.memory() - before
}

// trimAllKeys is trimKeys for every partition.
func (s *State) trimAllKeys() {
	s.keysDueMs = 0
	for _, p := range s.partitions {
		s.trimKeys(p)
	}
}

// shareKeys makes room for the keys of another partition.
func (s *State) shareKeys() {
	s.keyed++
	if keyWindowOf(s.keyed) != keyWindowOf(s.keyed-1) {
		s.trimAllKeys()
	}
}
