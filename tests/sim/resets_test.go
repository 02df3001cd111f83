package sim_test

import (
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"leat/internal/simnet"
	"leat/tests/sim"
	"leat/tests/sim/kafkaclient"
)

// TestKafkaClientRetriesAfterReset: franz-go repeats a request whose simulated connection is reset, as it does with a
// real one. The workloads fail on any error that it returns.
func TestKafkaClientRetriesAfterReset(t *testing.T) {
	sim.Test(t, func(t *testing.T, seed uint64) {
		c := sim.Start(t, seed, 1)
		client, node, machine := kafkaclient.New(c, c.Admin), c.Nodes()[0].IP, c.Admin.Host.IP()
		brokers, err := new(kmsg.MetadataRequest).RequestWith(t.Context(), client)
		c.Must(err)
		broker := client.Broker(int(brokers.Brokers[0].NodeID))
		request := func() error {
			_, err := broker.RetriableRequest(t.Context(), new(kmsg.MetadataRequest))
			return err
		}
		c.Must(request())
		c.Net.SetLink(node, machine, simnet.Link{Cut: true})
		time.AfterFunc(100*time.Millisecond, func() {
			c.Net.Reset(node, machine)
			c.Net.Heal()
		})
		c.Must(request())
	})
}
