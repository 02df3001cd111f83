package protocols

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"leat/internal/testenv"
)

// apacheSettings configure one process as broker and controller. The arguments are the ports of both and the directory
// for the data. The number of partitions and the retention are Leat's defaults, and the rest saves time and memory.
const apacheSettings = `process.roles=broker,controller
node.id=1
listeners=PLAINTEXT://127.0.0.1:%[1]d,CONTROLLER://127.0.0.1:%[2]d
controller.listener.names=CONTROLLER
controller.quorum.voters=1@127.0.0.1:%[2]d
log.dirs=%[3]s
num.partitions=8
log.retention.ms=-1
offsets.topic.num.partitions=1
offsets.topic.replication.factor=1
transaction.state.log.num.partitions=1
transaction.state.log.replication.factor=1
transaction.state.log.min.isr=1
transaction.abort.timed.out.transaction.cleanup.interval.ms=500
group.initial.rebalance.delay.ms=0
log.cleaner.dedupe.buffer.size=4194304
log.index.size.max.bytes=65536
`

// apacheKafka starts Apache Kafka for this test and returns its address. The downloads of the test have to include
// maven("broker"). While working on a test, LEAT_APACHE_KAFKA=HOST:PORT saves the start by naming a running broker.
func (c *kafkaClients) apacheKafka(t *testing.T) (address string) {
	t.Helper()
	if address = os.Getenv("LEAT_APACHE_KAFKA"); address != "" {
		return address
	}
	port, dir := testenv.Ports(t, 2), filepath.Join(c.dir, "broker")
	settings := fmt.Appendf(nil, apacheSettings, port, port+1, filepath.Join(dir, "data"))
	if err := os.WriteFile(filepath.Join(dir, "server.properties"), settings, 0o600); err != nil {
		t.Fatal(err)
	}
	java := func(args ...string) []string {
		return append(append(jvm(384, "jars"), "-Dorg.slf4j.simpleLogger.defaultLogLevel=warn"), args...)
	}
	c.run(t, "broker", "", "java",
		java("kafka.tools.StorageTool", "format", "--cluster-id", "bGVhdC1jb21wYXJpc29uIQ", "--config", "server.properties")...)
	cmd := exec.Command("java", java("kafka.Kafka", "server.properties")...)
	cmd.Dir = dir
	broker := testenv.Start(t, cmd)
	address = fmt.Sprintf("127.0.0.1:%d", port)
	client, err := kgo.NewClient(kgo.SeedBrokers(address))
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	testenv.Succeeds(t, "Apache Kafka answers", func() error {
		ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
		defer cancel()
		if err := client.Ping(ctx); err != nil {
			return fmt.Errorf("%w\n%s", err, broker.Logs)
		}
		return nil
	})
	return address
}
