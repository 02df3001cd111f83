package protocols

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"leat/internal/testenv"
	"leat/tests/nodetest"
)

// TestKafkaTelegraf has Telegraf send metrics to a topic, and read them from there. "make test-clients" leaves it out, because
// building Telegraf takes minutes.
func TestKafkaTelegraf(t *testing.T) {
	const install = "GOBIN=$PWD exec go install -tags custom,inputs.file,inputs.kafka_consumer,outputs.file,outputs.kafka," +
		"parsers.influx,serializers.influx github.com/influxdata/telegraf/cmd/telegraf@v1.37.2"
	c := newKafkaClients(t, "kafka", download{"telegraf", nil, []string{"sh", "-c", install}})
	if _, err := nodetest.Dial(t, c.URL).CreateTopic(t.Context(), "metrics", new(1)); err != nil {
		t.Fatal(err)
	}
	dir := filepath.Join(c.dir, "telegraf")
	if err := os.WriteFile(filepath.Join(dir, "sent"), []byte("visits,city=Oslo n=1i 1767323045000000000\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	cmd := exec.Command("./telegraf", "--config", "telegraf.conf")
	cmd.Dir, cmd.Env = dir, append(os.Environ(), "BROKER="+c.address())
	telegraf := testenv.Start(t, cmd)
	testenv.Succeeds(t, "Telegraf reads what it has sent", func() error {
		read, err := os.ReadFile(filepath.Join(dir, "read"))
		if err == nil && strings.HasPrefix(string(read), "read,city=Oslo n=1i 1767323045000000000\n") {
			return nil
		}
		return fmt.Errorf("it writes %q, %v, and prints\n%s", read, err, telegraf.Logs)
	})
}
