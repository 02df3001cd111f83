package server

import (
	"log/slog"
	"net"
	"net/url"
	"strconv"
	"time"

	"leat/api/access"
	"leat/api/kafka"
	"leat/api/queries"
	"leat/cluster"
	"leat/cluster/retention"
	"leat/cmd/config"
	"leat/log/bus"
)

// Kafka has the settings of the listener for Kafka's protocol.
type Kafka struct {
	Port    int    // 0 = the protocol is not served
	Address string // HOST:PORT that clients are told, "" = the host of --url or --host, and Port
	// Session is how long a consumer with group.protocol=consumer may be silent, 0 = the default.
	Session time.Duration
}

// DefaultKafkaSession is the default of Kafka.Session.
const DefaultKafkaSession = kafka.DefaultConsumerSession

// checkKafka completes the settings for Kafka's protocol.
func (c *Settings) checkKafka() error {
	k := &c.Kafka
	switch {
	case k.Port < 0 || k.Port > 65535:
		return config.Errorf("--kafka-port has to be from 0 to 65535, not %d", k.Port)
	case k.Session != 0 && (k.Session < time.Second || k.Session > time.Hour):
		return config.Errorf("--kafka-session-timeout has to be from 1s to 1h, not %s", k.Session)
	case k.Port == 0 && k.Address != "":
		return config.Errorf("--kafka-address needs --kafka-port")
	case k.Port == 0:
		return nil
	case k.Port == c.Port:
		return config.Errorf("--kafka-port and --port are both %d", k.Port)
	}
	if k.Address == "" {
		host := reachableHost(c.Host)
		if own := c.Own(); own != nil && access.Loopback(host) && c.alsoOn != "" {
			host = c.alsoOn
		}
		if u, err := url.Parse(c.URL); err == nil && c.URL != "" {
			host = u.Hostname()
		}
		k.Address = net.JoinHostPort(host, strconv.Itoa(k.Port))
	}
	host, port, err := net.SplitHostPort(k.Address)
	if number, wrong := strconv.Atoi(port); err != nil || wrong != nil || host == "" || number < 1 || number > 65535 {
		return config.Errorf("--kafka-address has to be like leat.example:9092, not %q", k.Address)
	}
	return nil
}

// services returns what this node tells the others about its addresses.
func (k *Kafka) services() map[string]string {
	if k.Port == 0 {
		return nil
	}
	return map[string]string{kafka.ServiceName: k.Address}
}

// newKafka returns the server for Kafka's protocol. It shares the tokens and budgets of the HTTP server.
func (e *runningNode) newKafka(c *Settings, logger *slog.Logger) *kafka.Server {
	const framing = 64 << 10 // what a request has besides its records
	tls := c.TLS.server()
	if tls != nil {
		tls.NextProtos = nil
	}
	return kafka.New(kafka.Config{
		Node: asKafkaNode(e.node.Forwarding, e.node.Leaders), Gate: e.server.Gate(), TLS: tls, Address: c.Kafka.Address,
		AutoCreate: c.AutoCreate, Logger: logger.With("component", "kafka"),
		Seed: e.node.Forwarding.Admin.ScramSeed, Clock: e.clock.Now, HasStore: c.Tiering.To != "",
		Dependents: queries.ServiceOf(e.manager), Enforcers: e.enforcers,
		Limits: kafka.Limits{
			RequestBytes: c.Limits.BodyBytes + framing, RecordBytes: c.Limits.RecordBytes, Partitions: c.Limits.Partitions,
			DefaultPartitions: c.Limits.DefaultPartitions, Drain: drainTime, ConsumerSession: c.Kafka.Session,
		},
	})
}

// asKafkaNode combines the services of a cluster node to the interface that package kafka needs.
func asKafkaNode(s cluster.Services, l *cluster.Leaders) kafka.Node {
	return struct {
		*cluster.Topics
		*cluster.Consumers
		*cluster.Documents
		*retention.Storage
		*cluster.Admin
		kafka.Transactions
		kafka.Leaders
	}{s.Topics, s.Consumers, s.Documents, s.Storage, s.Admin, s.Transactions, l}
}

// kafkaSettingsCheck returns definitions.Config.CheckKafka for a node with a limit on records.
func kafkaSettingsCheck(recordBytes int, hasStore bool) func(bus.TopicSettings) ([]string, error) {
	return func(s bus.TopicSettings) ([]string, error) { return kafka.CheckNamed(s, recordBytes, hasStore) }
}
