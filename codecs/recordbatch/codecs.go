package recordbatch

// Codecs is a set of types of compression.
type Codecs uint8

// Sets of codecs. None of them contains an uncompressed batch.
const (
	Zstandard Codecs = 1 << zstandard
	AllCodecs Codecs = 1<<gzipped | 1<<snappy | 1<<lz4 | Zstandard
)

// CodecNamed returns the set with the codec that has this name in Kafka's settings.
func CodecNamed(name string) (Codecs, bool) {
	switch name {
	case "gzip":
		return 1 << gzipped, true
	case "snappy":
		return 1 << snappy, true
	case "lz4":
		return 1 << lz4, true
	case "zstd":
		return Zstandard, true
	}
	return 0, false
}

// Contains reports whether a batch is compressed with one of the codecs.
func (c Codecs) Contains(batch []byte) bool {
	return len(batch) > flagsAt && c&(1<<(batch[flagsAt]&compressionMask)) != 0
}
