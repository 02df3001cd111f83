package kafka

import (
	"context"
	"errors"
	"fmt"
	"time"

	"leat/codecs/formats"
	"leat/connectors/kafkaconn"
	"leat/queries/sink"
	"leat/queries/sink/remote"
)

// setupTimeout limits a step that finds or creates topics, or gets a producer ID.
const setupTimeout = 15 * time.Second

// Driver writes to the Kafka clusters of a node. The zero value has none.
type Driver struct {
	Connections *kafkaconn.Connections
	// Schemas is Leat's own registry, to which the schema IDs in kept keys refer.
	Schemas formats.Schemas
}

var _ sink.BrokerDriver = Driver{}

// Check implements sink.Driver.
func (d Driver) Check(to *sink.Target, _ []sink.Target) error {
	connection, err := d.Connections.Get(to.Connection)
	if err == nil && to.Format.Topic == connection.Names().PositionsTopic {
		err = fmt.Errorf(reservedTopic, to.Format.Topic)
	}
	return err
}

// Writer implements sink.Driver.
func (d Driver) Writer(c sink.Config) sink.Writer {
	return &writer{Writer: remote.Writer{Config: c}, driver: d, maxBytes: batchBytes, pacedBytes: firstBatchBytes}
}

// Formats implements sink.BrokerDriver.
func (d Driver) Formats(to *sink.Target) sink.Formats {
	return registryFormats{d.Connections, to.Connection}
}

// Probe implements sink.BrokerDriver.
func (d Driver) Probe(ctx context.Context, query string, s *sink.Sink) (warnings []string, err error) {
	connection, err := d.Connections.Get(s.Connection)
	if err != nil {
		return nil, err
	}
	n := namesOf(connection)
	if warnings, err = connection.Check(ctx); err != nil {
		return nil, err
	}
	if registry := connection.Registry(); registry != nil && s.HasSchema() {
		if err := registry.Ping(ctx); err != nil {
			return nil, err
		}
	}
	warnings = append(warnings, unframedWarnings(ctx, connection.Registry(), s)...)
	p, err := newProducer(ctx, connection, s, n, n.transactionalID(query, "probe"))
	if err != nil {
		return nil, err
	}
	defer p.close()
	if err := probeTopics(ctx, p.topics, s); err != nil {
		return nil, err
	}
	err = p.fence(ctx)
	if err != nil && isTransactional(s) {
		err = fmt.Errorf(`%w; "delivery": %q needs no transactions`, err, atLeastOnce)
	}
	return warnings, err
}

// unframedWarnings warns if a sink writes JSON to a topic whose consumers expect schema IDs. Such a sink needs no
// registry, so that may be nil or down.
func unframedWarnings(ctx context.Context, registry *kafkaconn.Registry, s *sink.Sink) []string {
	const patience = 2 * time.Second
	if registry == nil || s.Format.Name != "" {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	subject := s.Format.Topic + "-value"
	if versions, err := registry.Numbers(ctx, subject, false); err != nil || len(versions) == 0 {
		return nil
	}
	return []string{fmt.Sprintf(`the sink writes JSON without a schema ID, but Kafka's registry has the subject %q, so `+
		`the topic's consumers may fail: set "format" to "avro" or "protobuf" if the subject has that type, or write to `+
		`another topic`, subject)}
}

func probeTopics(ctx context.Context, t topics, s *sink.Sink) error {
	ctx, cancel := context.WithTimeout(ctx, setupTimeout)
	defer cancel()
	for _, topic := range t.neededBy(s) {
		if err := t.probe(ctx, topic); err != nil {
			return err
		}
	}
	config, err := t.loadConfig(ctx, s.Format.Topic)
	if config.compacted && s.Keys == nil {
		return errors.New(`the topic is compacted, so its records need keys: give the sink a "key"`)
	}
	return err
}

// Prepare implements sink.BrokerDriver.
func (d Driver) Prepare(ctx context.Context, s *sink.Sink) error {
	connection, err := d.Connections.Get(s.Connection)
	if err != nil {
		return err
	}
	client, err := connection.Dial(ctx)
	if err != nil {
		return err
	}
	defer client.Close()
	return topics{connection, client, connection.Names().PositionsTopic}.ensureAll(ctx, s)
}
