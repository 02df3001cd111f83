package kafka

import (
	"context"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"leat/connectors/kafkaconn"
)

// dial returns a client whose only seed is the one that answers first. A client keeps sending some requests to each of
// its seeds, and would wait for a timeout whenever it picks one whose machine is down.
func dial(ctx context.Context, connection *kafkaconn.Connection, options ...kgo.Opt) (*kgo.Client, error) {
	ctx, cancel := context.WithTimeout(ctx, setupTimeout)
	scout, err := connection.NewClient(kgo.WithContext(ctx))
	if err != nil {
		cancel()
		return nil, err
	}
	defer scout.Close()
	defer cancel()
	type answer struct {
		seed string
		err  error
	}
	seeds := scout.OptValue(kgo.SeedBrokers).([]string)
	answers := make(chan answer, len(seeds))
	for i, broker := range scout.SeedBrokers() {
		go func() { // ends with ctx
			_, err := broker.Request(ctx, &kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{}})
			answers <- answer{seeds[i], err}
		}()
	}
	for range seeds {
		a := <-answers
		if a.err == nil {
			return connection.NewClient(append(options, kgo.SeedBrokers(a.seed))...)
		}
		if err == nil {
			err = a.err
		}
	}
	return nil, connection.Explain(err)
}
