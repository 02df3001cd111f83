package kafka

import (
	"fmt"
	"strings"
)

// software is the library of a client, as it names itself in ApiVersions (KIP-511). It is zero if it has not done so.
type software struct{ name, version string }

// usesEpochs reports whether the library is known to detect a recreated topic by its leader epoch, and to accept a new
// leader in the same epoch. Epochs can harm other clients:
//
//   - librdkafka 2.4 to 2.6 stays with a failed leader until the epoch grows. Programs embed it under their own names,
//     so it cannot be excluded by name.
//   - librdkafka 2.1 and 2.2 does not commit an offset without an epoch once it has fetched one that has an epoch.
//   - sarama commits with the epoch that it fetched first, also when it has moved on to a later topic.
//
// The library has to name itself on every connection, or it would get epochs only on some.
func (s software) usesEpochs() bool {
	const marker = "rdkafka-" // bindings append the version of librdkafka to their own
	if i := strings.LastIndex(s.version, marker); i >= 0 {
		s = software{"librdkafka", s.version[i+len(marker):]}
	}
	switch s.name {
	case "apache-kafka-java":
		return true
	case "kafka-python":
		return s.atLeast(3, 0)
	case "librdkafka", "confluent-kafka-go", "confluent-kafka-dotnet":
		return s.atLeast(2, 8)
	}
	return false
}

// isLibrdkafka reports whether the library is librdkafka or one of its bindings.
func (s software) isLibrdkafka() bool {
	return strings.Contains(s.name+" "+s.version, "rdkafka") || strings.HasPrefix(s.name, "confluent-kafka-")
}

// atLeast reports whether the version is major.minor or later. It is false if the version cannot be parsed.
func (s software) atLeast(major, minor int) bool {
	var hasMajor, hasMinor int
	_, err := fmt.Sscanf(strings.TrimPrefix(s.version, "v"), "%d.%d", &hasMajor, &hasMinor)
	return err == nil && (hasMajor > major || hasMajor == major && hasMinor >= minor)
}
