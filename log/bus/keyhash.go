package bus

import "slices"

// KeyHash is the hash function by which the keys of records choose a partition. It belongs to a topic for good. The
// numbers are stored.
type KeyHash uint8

const (
	XXHash  KeyHash = iota
	Murmur2         // as in Kafka's client for Java
	CRC32           // as in librdkafka
)

func keyHashes() []string { return []string{"xxhash", "murmur2", "crc32"} }

func (h KeyHash) String() string { return keyHashes()[h] }

// ParseKeyHash returns the hash function with a name.
func ParseKeyHash(name string) (h KeyHash, ok bool) {
	i := slices.Index(keyHashes(), name)
	return KeyHash(max(i, 0)), i >= 0
}
