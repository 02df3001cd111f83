package kafka

import (
	"errors"

	"leat/codecs/recordbatch"
	"leat/log/bus"
)

// The setting that says which codecs the consumers of a topic have to support, and two of its values.
const (
	compressionType          = "compression.type"
	asProduced, uncompressed = "producer", "uncompressed"
)

// excludedBy returns the codecs that consumers do not get with a value of compression.type. Where Kafka would compress
// a batch again with the codec of the topic, they get its records uncompressed.
func excludedBy(value string) (codecs recordbatch.Codecs, known bool) {
	switch value {
	case asProduced:
		return 0, true
	case uncompressed:
		return recordbatch.AllCodecs, true
	}
	named, known := recordbatch.CodecNamed(value)
	return recordbatch.AllCodecs &^ named, known
}

func checkCompressionType(value string) error {
	if _, known := excludedBy(value); !known {
		return errors.New("it is producer, uncompressed, gzip, snappy, lz4 or zstd")
	}
	return nil
}

// excludedCodecs returns the codecs that the consumers of a topic with these settings do not get.
func (s *Server) excludedCodecs(topic string, named bus.NamedSettings) recordbatch.Codecs {
	if codecs, known := excludedBy(named[compressionType]); known {
		return codecs
	}
	if t, _ := s.config.Node.Topic(topic); t.Packs {
		return 0
	}
	return recordbatch.AllCodecs
}
