package protocols

import (
	"os"
	"testing"

	"leat/tests/kafkatest"
)

// apacheKafka starts the release of Apache Kafka that docs/kafka.md compares Leat with, and returns its address. It has
// Leat's defaults for partitions and retention. While working on a test, LEAT_APACHE_KAFKA=HOST:PORT saves the start by
// naming a running broker.
func apacheKafka(t *testing.T) (address string) {
	t.Helper()
	if address = os.Getenv("LEAT_APACHE_KAFKA"); address != "" {
		return address
	}
	config := kafkatest.Config{Version: "4.1.2", Settings: "num.partitions=8\nlog.retention.ms=-1"}
	return kafkatest.Start(t, config).Address(kafkatest.Plaintext)
}
