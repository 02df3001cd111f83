package main

import (
	"fmt"
	"io"
	"log/slog"
	"os"
	"strings"

	"leat/cluster"
	"leat/cmd/server"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

func newServe(s *session) *cobra.Command {
	var c server.Settings
	cmd := &cobra.Command{
		Use:   "serve",
		Short: "Run a node",
		Long: `Run a node. When it is ready, it prints its address:

  leat ready http://HOST:PORT

Logs go to standard error. By default, the node requires no token and listens only on loopback. To
listen on other addresses, first configure tokens, for example in LEAT_TOKENS.

On SIGTERM or SIGINT, the node finishes its open requests and exits. A second signal ends it at
once.

SIGHUP reloads the tokens from the --config file, and the certificate from --tls-cert and --tls-key.
If the node has nothing to reload, SIGHUP stops it.`,
		Example: `  leat serve
  leat serve --port 0 --data-dir ./data
  leat serve --dev
  leat serve --config leat.yaml --data-dir ./other`,
		RunE: func(cmd *cobra.Command, _ []string) error {
			c.File, s.endless = s.file, true
			if err := c.FindMembership(cmd.Context(), s.getenv, s.invitation); err != nil {
				return err
			}
			warnings, err := c.Check(s.getenv)
			if err != nil {
				return err
			}
			logs := &logWriter{to: s.err}
			defer logs.Flush()
			logger := newLogger(logs, c.Level)
			for _, w := range warnings {
				logger.Warn(s.origins.reword(w))
			}
			c.Version = readBuild().name()
			return server.Serve(cmd.Context(), c, server.Environment{Known: configKeys(cmd.Root()), Getenv: s.getenv,
				Logger: logger, Abort: s.abort}, func(url string) error {
				_, err := fmt.Fprintf(s.out, "leat ready %s\n", url)
				return err
			})
		},
	}
	nodeFlags(cmd.Flags(), &c)
	return cmd
}

// abort ends the process at once, for a node that cannot shut down cleanly.
func (s *session) abort(err error) { os.Exit(s.report(fmt.Errorf("the node stopped: %w", err))) }

// newLogger returns a logger that writes text to a terminal, and JSON otherwise.
func newLogger(w io.Writer, level slog.Level) *slog.Logger {
	options := &slog.HandlerOptions{Level: level}
	stream := w
	if queue, ok := w.(*logWriter); ok {
		stream = queue.to
	}
	if terminal(stream) {
		return slog.New(slog.NewTextHandler(w, options))
	}
	return slog.New(slog.NewJSONHandler(w, options))
}

// hostFlag is the value of --host.
type hostFlag struct{ node *server.Settings }

func (f hostFlag) String() string {
	if f.node == nil {
		return ""
	}
	return f.node.Host
}

func (f hostFlag) Set(host string) error {
	f.node.Host, f.node.HostSet = host, true
	return nil
}

// Type returns the type of a plain string flag.
func (f hostFlag) Type() string { return "string" }

// nodeFlags adds the flags for the settings of a node.
func nodeFlags(flags *pflag.FlagSet, c *server.Settings) {
	c.Host = "127.0.0.1"
	flags.Var(hostFlag{c}, "host",
		"address to listen on; if unset, a cluster node with tokens also listens on its host in --nodes")
	flags.IntVar(&c.Port, "port", server.DefaultPort, "port to listen on, 0 for any free one")
	flags.IntVar(&c.Kafka.Port, "kafka-port", 0, "port for clients of Kafka's protocol, 0 for none")
	flags.StringVar(&c.Kafka.Address, "kafka-address", "",
		"HOST:PORT under which Kafka's clients reach the node (default: the host of --url, and --kafka-port)")
	flags.DurationVar(&c.Kafka.Session, "kafka-session-timeout", server.DefaultKafkaSession,
		"how long a consumer with group.protocol=consumer may be silent before it loses its partitions")
	flags.IntVar(&c.SQLPort, "sql-port", 0, "port for psql and other clients of Postgres's protocol, 0 for none")
	flags.StringVar(&c.URL, "url", "", "address under which clients reach the node (default: where it listens)")
	flags.StringVar(&c.TLSCert, "tls-cert", "", "PEM file with the certificate for HTTPS, then its intermediate certificates")
	flags.StringVar(&c.TLSKey, "tls-key", "", "PEM file with the key of --tls-cert")
	flags.StringVar(&c.DataDir, "data-dir", "", "directory of the data (default: ~/.local/state/leat)")
	flags.BoolVar(&c.Dev, "dev", false, `development mode: clients need the token "dev"`)
	flags.BoolVar(&c.AutoCreate, "auto-create", true, "create a topic when a record is first produced to it")
	flags.BoolVar(&c.OpenMetrics, "open-metrics", false, "answer GET /metrics without a token")
	flags.BoolVar(&c.Pprof, "pprof", false, "serve Go's profiles at /debug/pprof to tokens with the scope admin")
	flags.StringVar(&c.LogLevel, "log-level", "info", "least severe messages to log: debug, info, warn or error")
	flags.StringVar(&c.NodeID, "node-id", "", "name of this node (default: 1)")
	flags.StringVar(&c.Nodes, "nodes", "", "all nodes of the cluster, as id:host:raft_port:priority[:http_port],…")
	flags.StringVar(&c.Join, "join", "", "address of a member of the cluster that a new node joins")
	backupFlags(flags, c)
	flags.BoolVar(&c.ProxyWrites, "proxy-writes", false,
		"forward writes to the leader, instead of answering 307 with its address")
	replicaFlags(flags, c)
	flags.BoolVar(&c.InsecureRaft, "insecure-raft", false,
		"let nodes connect without TLS, in a network that only they can reach")
	flags.BoolVar(&c.RaftTLS.On, "raft-tls", false, "encrypt the connections between nodes, and accept members only")
	flags.StringVar(&c.RaftTLS.CA, "raft-tls-ca", "", "PEM file with the CA of all nodes' certificates")
	flags.StringVar(&c.RaftTLS.Cert, "raft-tls-cert", "",
		"PEM file with this node's certificate, which names its id or host")
	flags.StringVar(&c.RaftTLS.Key, "raft-tls-key", "", "PEM file with the key of --raft-tls-cert")
	flags.StringVar(&c.WriteConcern, "write-concern", "sync-majority",
		"what a produce call waits for: async, sync-majority, sync-all or a number of nodes")
	sizeVar(flags, &c.Limits.BodyBytes, "max-body-bytes", 16<<20, "largest request body")
	sizeVar(flags, &c.Limits.RecordBytes, "max-record-bytes", 1<<20, "largest record, key and value together")
	flags.IntVar(&c.Limits.Partitions, "max-partitions", 256, "most partitions of a topic")
	sizeVar(flags, &c.MemoryBytes, "max-memory-bytes", 0,
		"memory of the whole node, like 2GiB (default: that of the machine or container)")
	sizeVar(flags, &c.StateBytes, "max-state-bytes", 0,
		"memory for the state of all queries, like 4GiB; beyond it they continue on disk or fail (default: half of the memory)")
	flags.IntVar(&c.CommitRate, "commit-rate", 400,
		"commits per second that the queries of this node share before they wait for more records; 0 for no limit")
	flags.StringVar(&c.ResultsTTL, "results-ttl", "",
		"default time for which queries keep results, late rows and dead letters, like 7d (default: while there is "+
			"space)")
	sizeVar(flags, &c.Results.MaxBytes, "results-max-bytes", 0,
		"default size limit for each of a query's results, late rows and dead letters; 0 for none")
	flags.StringVar(&c.CORSOrigin, "cors-origin", "",
		"origins of web pages that may call this node, like https://app.example.com,…; * for all")
	connectorFlags(flags, c)
	zoneFlag(flags, &c.Zoneinfo)
	describeNodeFlags(flags)
}

// connectorFlags adds the flags that name the systems that sources and sinks may use.
func connectorFlags(flags *pflag.FlagSet, c *server.Settings) {
	flags.StringVar(&c.WebhookAllow, "webhook-allow", "",
		"hosts that queries may send rows to, as HOST[:PORT],…; a private or loopback address must be listed "+
			"explicitly")
	flags.StringVar(&c.WebhookEnv, "webhook-env", "",
		"environment variables that webhooks may use as signing keys, as NAME,…")
	flags.StringVar(&c.Files, "files", "",
		"places that queries may write files to, as NAME=FOLDER or NAME=s3://BUCKET/PREFIX,…")
	flags.StringVar(&c.Postgres, "postgres", "",
		"databases that sources may follow and queries may write to, as NAME=postgres://USER@HOST/DATABASE,…")
	flags.StringVar(&c.KafkaClusters, "kafka", "",
		"Kafka clusters that sources may read and queries may write to, as NAME=kafka://HOST:PORT,…")
	flags.StringVar(&c.KafkaRegistries, "kafka-registry", "",
		"schema registries of the clusters in --kafka, as NAME=https://HOST:PORT,…")
}

// replicaFlags adds the flags that say how the replicas of shards are kept.
func replicaFlags(flags *pflag.FlagSet, c *server.Settings) {
	flags.IntVar(&c.Replicas, "replicas", 3, "how many nodes keep a shard: 3, 5 or 7; the highest value of any node counts")
	flags.StringVar(&c.CompareEvery, "compare-every", "30s", "how often replicas compare checksums of their state")
	flags.StringVar(&c.ReplaceAfter, "replace-after", "30m",
		"time after which the replicas of an unreachable node are rebuilt on others; needs four nodes, 0 for never")
	sizeVar(flags, &c.CatchUpBytes, "catch-up-bytes", 32<<30,
		"writes of a shard to keep for a node that is down; if it misses more, it copies the whole shard")
	sizeVar(flags, &c.CopyRate, "copy-rate", cluster.DefaultCopyRate,
		"bytes per second at which a shard is copied to another node, like 100MiB")
}

// describeNodeFlags says which flags of a node are lists, and which variables set them.
func describeNodeFlags(flags *pflag.FlagSet) {
	commaList(flags, "nodes", "join")
	addsUp(flags, ",", "cors-origin", "webhook-allow", "webhook-env", "postgres", "files", "kafka", "kafka-registry")
	for _, name := range []string{"webhook-allow", "host", "port", "url", "data-dir", "dev", "auto-create", "open-metrics",
		"log-level", "max-body-bytes", "max-record-bytes", "max-partitions", "max-state-bytes", "results-ttl",
		"results-max-bytes", "cors-origin", "webhook-env", "postgres", "files", "join", "proxy-writes", "kafka-port",
		"kafka-address", "sql-port", "replicas", "replace-after", "compare-every", "insecure-raft", "tls-cert", "tls-key",
		"catch-up-bytes", "copy-rate", "commit-rate", "kafka-session-timeout", "pprof", "kafka", "kafka-registry"} {
		configurable(flags, name, "LEAT_"+strings.ToUpper(configKey(name)))
	}
	configurable(flags, "node-id", "LEAT_NODE_ID", "RF_HA_NODE_ID")
	configurable(flags, "nodes", "LEAT_NODES", "RF_HA_NODES")
	configurable(flags, "raft-tls", "LEAT_RAFT_TLS", "RF_HA_TLS")
	configurable(flags, "raft-tls-ca", "LEAT_RAFT_TLS_CA", "RF_HA_TLS_CA")
	configurable(flags, "raft-tls-cert", "LEAT_RAFT_TLS_CERT", "RF_HA_TLS_CERT")
	configurable(flags, "raft-tls-key", "LEAT_RAFT_TLS_KEY", "RF_HA_TLS_KEY")
	configurable(flags, "write-concern", "LEAT_WRITE_CONCERN", "RF_HA_WRITE_CONCERN")
}
