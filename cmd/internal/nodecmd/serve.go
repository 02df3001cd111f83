// Package nodecmd has the commands leat serve, which runs a node, and leat doctor, which checks one. They share the
// flags for a node's settings.
package nodecmd

import (
	"cmp"
	"context"
	"fmt"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"leat/cluster"
	"leat/cluster/membership"
	"leat/cmd/internal/cli"
	"leat/cmd/internal/clustercmd"
	"leat/cmd/internal/output"
	"leat/cmd/server"
)

// Commands returns the commands of this package. version returns the name of the build, which a node reports.
func Commands(s *cli.Session, version func() string) []*cobra.Command {
	return []*cobra.Command{newServe(s, version), newDoctor(s)}
}

func newServe(s *cli.Session, version func() string) *cobra.Command {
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

The node reloads --tokens-file and its certificates when they change. SIGHUP also reloads the tokens
in the --config file. If the node has nothing to reload, SIGHUP stops it.`,
		Example: `  leat serve
  leat serve --port 0 --data-dir ./data
  leat serve --dev
  leat serve --config leat.yaml --data-dir ./other`,
		RunE: func(cmd *cobra.Command, _ []string) error {
			c.File, s.Endless = s.Config, true
			if err := c.FindMembership(cmd.Context(), s.Getenv, inviter(s)); err != nil {
				return err
			}
			warnings, err := c.Check(s.Getenv)
			if err != nil {
				return err
			}
			logs := &logWriter{to: s.Err}
			defer logs.Flush()
			logger := cli.NewLogger(logs, output.IsTerminal(s.Err), c.Level)
			for _, w := range warnings {
				logger.Warn(s.Reword(w))
			}
			c.Version = version()
			return server.Serve(cmd.Context(), c, server.Environment{Known: cli.ConfigKeys(cmd.Root()), Getenv: s.Getenv,
				Logger: logger, Abort: s.Abort}, func(url string) error {
				_, err := fmt.Fprintf(s.Out, "leat ready %s\n", url)
				return err
			})
		},
	}
	nodeFlags(cmd.Flags(), &c)
	return cmd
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
	flags.StringVar(&c.TokensFile, "tokens-file", "", "file with the tokens of clients, one on each line")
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
	tierFlags(flags, &c.Tiering)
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
	cli.SizeVar(flags, &c.Limits.BodyBytes, "max-body-bytes", 16<<20, "largest request body")
	cli.SizeVar(flags, &c.Limits.RecordBytes, "max-record-bytes", 1<<20, "largest record, key and value together")
	flags.IntVar(&c.Limits.Partitions, "max-partitions", 256, "most partitions of a topic")
	cli.SizeVar(flags, &c.MemoryBytes, "max-memory-bytes", 0,
		"memory of the whole node, like 2GiB (default: that of the machine or container)")
	cli.SizeVar(flags, &c.StateBytes, "max-state-bytes", 0,
		"memory for the state of all queries, like 4GiB; beyond it they continue on disk or fail (default: half of the memory)")
	flags.IntVar(&c.CommitRate, "commit-rate", 400,
		"commits per second that the queries of this node share before they wait for more records; 0 for no limit")
	flags.StringVar(&c.ResultsTTL, "results-ttl", "",
		"default time for which queries keep results, late rows and dead letters, like 7d (default: while there is "+
			"space)")
	cli.SizeVar(flags, &c.Results.MaxBytes, "results-max-bytes", 0,
		"default size limit for each of a query's results, late rows and dead letters; 0 for none")
	flags.StringVar(&c.CORSOrigin, "cors-origin", "",
		"origins of web pages that may call this node, like https://app.example.com,…; * for all")
	connectorFlags(flags, c)
	cli.ZoneFlag(flags, &c.Zoneinfo)
	describeNodeFlags(flags)
}

// connectorFlags adds the flags that list the external systems, such as databases, that sources and sinks may access.
func connectorFlags(flags *pflag.FlagSet, c *server.Settings) {
	flags.StringVar(&c.WebhookAllow, "webhook-allow", "",
		"hosts that queries may send rows to, as HOST[:PORT],…; a private or loopback address must be listed "+
			"explicitly")
	flags.StringVar(&c.WebhookEnv, "webhook-env", "",
		"environment variables that webhooks may use: NAME for a signing key or a URL, NAME@HOST for a header")
	flags.StringVar(&c.HookEnv, "hook-env", "",
		"environment variables with the secrets of the webhooks that topics receive, as NAME,…")
	flags.StringVar(&c.Files, "files", "",
		"places that queries may write files to, as NAME=FOLDER or NAME=s3://BUCKET/PREFIX,…")
	flags.StringVar(&c.Postgres, "postgres", "",
		"databases that sources may follow and queries may write to, as NAME=postgres://USER@HOST/DATABASE,…")
	flags.StringVar(&c.KafkaClusters, "kafka", "",
		"Kafka clusters that sources may read and queries may write to, as NAME=kafka://HOST:PORT,…")
	flags.StringVar(&c.KafkaRegistries, "kafka-registry", "",
		"schema registries of the clusters in --kafka, as NAME=https://HOST:PORT,…")
}

// replicaFlags adds the flags that configure the replication of shards.
func replicaFlags(flags *pflag.FlagSet, c *server.Settings) {
	flags.IntVar(&c.Replicas, "replicas", 3, "how many nodes keep a shard: 3, 5 or 7; the highest value of any node counts")
	flags.StringVar(&c.CompareEvery, "compare-every", "30s", "how often replicas compare checksums of their state")
	flags.StringVar(&c.ReplaceAfter, "replace-after", "30m",
		"time after which the replicas of an unreachable node are rebuilt on others; needs four nodes, 0 for never")
	cli.SizeVar(flags, &c.CatchUpBytes, "catch-up-bytes", 32<<30,
		"writes of a shard to keep for a node that is down; if it misses more, it copies the whole shard")
	cli.SizeVar(flags, &c.CopyRate, "copy-rate", cluster.DefaultCopyRate,
		"bytes per second at which a shard is copied to another node, like 100MiB")
}

// describeNodeFlags marks the node's flags that take lists, and binds the flags to their environment variables.
func describeNodeFlags(flags *pflag.FlagSet) {
	cli.CommaList(flags, "nodes", "join")
	cli.Cumulative(flags, ",", "cors-origin", "webhook-allow", "webhook-env", "postgres", "files", "kafka",
		"kafka-registry", "hook-env")
	for _, name := range []string{"webhook-allow", "host", "port", "url", "data-dir", "dev", "auto-create", "open-metrics",
		"log-level", "max-body-bytes", "max-record-bytes", "max-partitions", "max-state-bytes", "results-ttl",
		"results-max-bytes", "cors-origin", "webhook-env", "postgres", "files", "join", "proxy-writes", "kafka-port",
		"kafka-address", "sql-port", "replicas", "replace-after", "compare-every", "insecure-raft", "tls-cert", "tls-key",
		"catch-up-bytes", "copy-rate", "commit-rate", "kafka-session-timeout", "pprof", "kafka", "kafka-registry",
		"tokens-file", "hook-env"} {
		cli.Configurable(flags, name, "LEAT_"+strings.ToUpper(cli.ConfigKey(name)))
	}
	cli.Configurable(flags, "node-id", "LEAT_NODE_ID", "RF_HA_NODE_ID")
	cli.Configurable(flags, "nodes", "LEAT_NODES", "RF_HA_NODES")
	cli.Configurable(flags, "raft-tls", "LEAT_RAFT_TLS", "RF_HA_TLS")
	cli.Configurable(flags, "raft-tls-ca", "LEAT_RAFT_TLS_CA", "RF_HA_TLS_CA")
	cli.Configurable(flags, "raft-tls-cert", "LEAT_RAFT_TLS_CERT", "RF_HA_TLS_CERT")
	cli.Configurable(flags, "raft-tls-key", "LEAT_RAFT_TLS_KEY", "RF_HA_TLS_KEY")
	cli.Configurable(flags, "write-concern", "LEAT_WRITE_CONCERN", "RF_HA_WRITE_CONCERN")
}

// inviter returns a function that fetches a cluster's ID and member list from one of its nodes. The function uses the
// token in LEAT_TOKEN and the CA in LEAT_CA.
func inviter(s *cli.Session) func(context.Context, string) (*membership.Invitation, error) {
	return func(ctx context.Context, member string) (_ *membership.Invitation, err error) {
		defer func() {
			// The error may mention the client flags --ca, --token or --server. leat serve has none of them, so name
			// the settings that it uses instead.
			if err != nil {
				s.SetOrigin("ca", "LEAT_CA")
				s.SetOrigin("token", "LEAT_TOKEN")
				s.SetOrigin("server", cmp.Or(s.Origin("join"), "--join"))
			}
		}()
		secure, err := cli.TLSConfig(s.ExpandPath(s.Getenv("LEAT_CA")))
		if err != nil {
			return nil, err
		}
		c, err := cli.NewClient(member, s.Getenv("LEAT_TOKEN"), secure, nil)
		if err != nil {
			return nil, err
		}
		defer c.Close()
		return clustercmd.FetchInvitation(ctx, c)
	}
}

// tierFlags adds the flags of a node that concern the object store for old records.
func tierFlags(flags *pflag.FlagSet, t *server.Tiering) {
	flags.StringVar(&t.To, "tier-to", "", "shared folder or s3://BUCKET/PREFIX to which the old records of topics move")
	flags.StringVar(&t.Keep, "tier-keep", "8d", "how long an object stays in --tier-to after its records are deleted")
	for _, name := range []string{"tier-to", "tier-keep"} {
		cli.Configurable(flags, name, "LEAT_"+strings.ToUpper(cli.ConfigKey(name)))
	}
}

// backupFlags adds the flags of a node that concern backups.
func backupFlags(flags *pflag.FlagSet, c *server.Settings) {
	flags.StringVar(&c.Restore, "restore", "",
		"backup to start a new node from, a file or s3://…; an incremental one needs its predecessors in the same "+
			"folder")
	flags.StringVar(&c.Backups.To, "backup-to", "", "folder or s3://BUCKET/PREFIX for backups on a schedule")
	flags.StringVar(&c.Backups.Every, "backup-every", "24h", "time between two backups to --backup-to")
	flags.IntVar(&c.Backups.Keep, "backup-keep", 7, "how many of these backups are kept")
	for _, name := range []string{"restore", "backup-to", "backup-every", "backup-keep"} {
		cli.Configurable(flags, name, "LEAT_"+strings.ToUpper(cli.ConfigKey(name)))
	}
}
