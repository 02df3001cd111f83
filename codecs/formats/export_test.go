package formats

import "leat/codecs"

// MaxWriters is maxWriters.
const MaxWriters = maxWriters

// Kept is how many decoders of schemas a decoder keeps.
func Kept(d codecs.FramedDecoder) int {
	return len(d.(*decoder).byID) + len(d.(*decoder).byFingerprint)
}

// KeptBytes returns the memory of the parsed schemas that a decoder keeps, and the limit that one more may exceed.
func KeptBytes(d codecs.FramedDecoder) (bytes, limit int64) {
	return d.(*decoder).schemaBytes, minDecoderBytes
}
