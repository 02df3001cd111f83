package protocols

import (
	"os"
	"path/filepath"
	"testing"
)

// testTruncation takes records away from the broker after they have been copied. It then gets more than it has lost, so
// only the leader epochs show that the logs have diverged.
func (e *existingKafka) testTruncation(t *testing.T) {
	e.createTopic(t, "cut", 1)
	e.post(t, "/sources", `{"name":"truncated","kafka":"prod","topics":["cut"]}`)
	e.produce(t, "cut", 0, "kept")
	segment := filepath.Join(e.kafka.Brokers[0].DataDir, "cut-0", "00000000000000000000.log")
	before, err := os.Stat(segment)
	noError(t, err)
	e.produce(t, "cut", 0, "lost")
	awaitValues(t, e.local, "truncated.cut", "kept", "lost")
	e.post(t, "/sources/truncated/pause", "{}")
	e.kafka.Kill()
	noError(t, os.Truncate(segment, before.Size()))
	noError(t, e.kafka.Start(t.Context()))
	e.produce(t, "cut", 0, "new", "newer")
	e.post(t, "/sources/truncated/resume", "{}")
	e.awaitStatus(t, "/sources/truncated", `"state":"stopped"`, "truncated in Kafka to offset 1")
	e.post(t, "/sources/truncated/resume?allow_loss=1", "{}")
	awaitValues(t, e.local, "truncated.cut", "kept", "lost", "new", "newer")
}
