// Package server runs a whole node: it checks the settings, opens the log, the queries and the
// HTTP API, and closes them together.
package server

import (
	"cmp"
	"fmt"
	"log/slog"
	"net"
	"net/url"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"leat/api/access"
	"leat/api/hook"
	"leat/api/node"
	"leat/cmd/config"
	"leat/codecs"
	"leat/connectors"
	"leat/connectors/kafkaconn"
	"leat/connectors/sinks/files"
	"leat/connectors/sinks/postgres"
	"leat/connectors/sinks/webhook"
	"leat/internal/objectstore"
	"leat/log/bus"
	"leat/queries/spec"
)

// Settings configure a node. Check completes them.
type Settings struct {
	Host    string
	HostSet bool   // Host was set by a flag, a variable or the file
	alsoOn  string // a second host to listen on, "" = none
	Port    int
	DataDir string
	Restore string // file of a backup for a new data directory, "" = none
	Backups Backups
	Tiering Tiering
	getenv  func(string) string // of Check
	// Zoneinfo is the directory with the rules of time zones, "" = those of the program. Check has the whole process use
	// them.
	Zoneinfo string
	Dev      bool
	// AutoCreate creates a topic with its first record; OpenMetrics serves /metrics without a token.
	AutoCreate, OpenMetrics bool
	Pprof                   bool   // serve the profiles of Go's runtime
	URL                     string // URL for clients, "" = the address of the listener
	Limits                  node.Limits
	// MemoryBytes lowers the memory of the node below that of its machine or container; 0 = no limit of its own.
	MemoryBytes int64
	memory      int64 // the lower of the two; 0 if neither is known
	// StateBytes bounds the memory of the state of all queries.
	StateBytes int64
	// CommitRate is how many small commits the queries may make in a second; 0 = any number.
	CommitRate int
	// Results is the retention for queries whose spec sets none. ResultsTTL is its maximum age as configured.
	Results    bus.Retention
	ResultsTTL string
	// WebhookAllow is the list of hosts that queries may send rows to, as configured.
	WebhookAllow string
	// WebhookEnv is the list of environment variables that have the signing keys, URLs and headers of webhooks.
	WebhookEnv string
	// HookEnv is the list of environment variables that have the secrets of the webhooks that topics receive.
	HookEnv string
	// Files is the list of folders and buckets to which queries may write files.
	Files string
	// Postgres is the list of connections to Postgres that queries may name.
	Postgres string
	// KafkaClusters and KafkaRegistries are the lists of connections to Kafka, and of their schema registries.
	KafkaClusters, KafkaRegistries string

	// TokensFile names a file with the tokens, "" = none. tokensLoaded is the content that is in use.
	TokensFile   string
	tokensLoaded []byte

	refusedReloads func() map[string]bool // see api.Config; nil if nothing reloads files

	outside    connectors.Outside
	secrets    hook.Secrets
	tokens     access.Tokens
	CORSOrigin string // origins of web pages that may call the node, as configured
	origins    []string
	TLSCert    string // files, "" = HTTP is not encrypted
	TLSKey     string
	TLS        *certificates // read from the files; nil before Check
	Replication
	Kafka   Kafka
	SQLPort int // for Postgres's protocol; 0 = it is not served
	File    config.File
	// LogLevel is the configured text. Check sets Level from it.
	LogLevel string
	Level    slog.Level
	Version  string // of the program
	Machine  Machine
}

// DefaultPort is the default port for HTTP.
const DefaultPort = 1109

// Address returns host:port.
func (c *Settings) Address() string { return net.JoinHostPort(c.Host, strconv.Itoa(c.Port)) }

// Check completes the settings and returns an error if they are invalid or contradictory. The warnings are for the log.
func (c *Settings) Check(getenv func(string) string) (warnings []string, err error) {
	if c.Port < 0 || c.Port > 65535 {
		return nil, config.Errorf("--port has to be from 0 to 65535, not %d", c.Port)
	}
	if strings.TrimSpace(c.Host) == "" {
		return nil, config.Errorf("--host is empty")
	}
	if err := c.Level.UnmarshalText([]byte(cmp.Or(c.LogLevel, "info"))); err != nil {
		return nil, config.Errorf("--log-level has to be debug, info, warn or error, not %q", c.LogLevel)
	}
	if err := checkLimits(c.Limits); err != nil {
		return nil, err
	}
	if err := c.checkQueries(); err != nil {
		return nil, err
	}
	if err := checkHost(c.Host); err != nil {
		return nil, err
	}
	if c.Zoneinfo != "" {
		if err := codecs.UseZones(c.Zoneinfo); err != nil {
			return nil, config.Errorf("--zoneinfo: %v", err)
		}
	}
	if err := c.readOutside(getenv); err != nil {
		return nil, err
	}
	if err := checkURL(c.URL); err != nil {
		return nil, err
	}
	if err := c.checkBackups(getenv); err != nil {
		return nil, err
	}
	replicated, err := c.Replication.check(getenv)
	if err != nil {
		return nil, err
	}
	c.takePort()
	if warnings, err = c.readTokens(getenv); err != nil {
		return nil, err
	}
	if err := c.readOrigins(); err != nil {
		return nil, err
	}
	warnings = append(append(warnings, replicated...), c.unusedForS3(getenv)...)
	more, err := c.checkTLS()
	if err != nil {
		return nil, err
	}
	warnings = append(warnings, more...)
	warnings = append(warnings, c.listenToOthers()...)
	if err := cmp.Or(c.checkKafka(), c.checkSQLPort()); err != nil {
		return nil, err
	}
	if c.DataDir == "" {
		if c.DataDir, err = DefaultDataDir(getenv); err != nil {
			return nil, err
		}
	}
	if err := c.checkTiering(getenv); err != nil {
		return nil, err
	}
	return slices.Concat(warnings, c.mistypedPlaces(), c.backupsOutliveObjects()), nil
}

// checkQueries completes the settings that apply to all queries.
func (c *Settings) checkQueries() (err error) {
	if err := c.checkMemory(c.Machine.withDefaults().Process.Root()); err != nil {
		return err
	}
	if c.Results.TTLMs, err = spec.ParseDuration(cmp.Or(c.ResultsTTL, "0s")); err != nil {
		return config.Errorf("--results-ttl: %v", err)
	}
	switch {
	case c.Results.MaxBytes < 0:
		return config.Errorf("--results-max-bytes has to be 0 or above")
	case c.CommitRate < 0:
		return config.Errorf("--commit-rate has to be 0 or above")
	}
	return nil
}

// readOutside reads where queries may write outside of the cluster.
func (c *Settings) readOutside(getenv func(string) string) (err error) {
	if err := c.readWebhooks(getenv); err != nil {
		return err
	}
	machine := kafkaconn.Machine{Getenv: getenv}
	if c.Machine.Network != nil {
		machine.Dial = c.Machine.Network.DialContext
		c.outside.Webhooks.SetDialer(c.Machine.Network.DialContext)
	}
	if c.outside.Kafka, err = kafkaconn.Parse(c.KafkaClusters, c.KafkaRegistries, machine); err != nil {
		return config.Errorf("%v", err)
	}
	if c.outside.Files, err = files.ParsePlaces(c.Files, getenv); err != nil {
		return config.Errorf("--files: %v", err)
	}
	if c.outside.Postgres, err = postgres.ParseDatabases(c.Postgres); err != nil {
		return config.Errorf("--postgres: %v", err)
	}
	return nil
}

// readWebhooks reads the settings of the webhooks that the node sends and receives. They share no secret, or a query
// could sign what it sends to a hook.
func (c *Settings) readWebhooks(getenv func(string) string) (err error) {
	if c.secrets, err = hook.ParseSecrets(c.HookEnv, getenv); err != nil {
		return config.Errorf("--hook-env: %v", err)
	}
	ofSinks := func(name string) string { // stored sinks may use variables that are not listed
		if _, ofHooks := c.secrets[name]; ofHooks {
			return ""
		}
		return getenv(name)
	}
	if c.outside.Webhooks, err = webhook.ParseReceivers(c.WebhookAllow, c.WebhookEnv, ofSinks); err != nil {
		return config.Errorf("%v", err)
	}
	for name := range c.secrets {
		if c.outside.Webhooks.Lists(name) {
			return config.Errorf("%s is in both --hook-env and --webhook-env, so a query could forge signatures: "+
				"remove it from one of them", name)
		}
	}
	return nil
}

// KafkaConnections returns the connections that Check has parsed, or nil.
func (c *Settings) KafkaConnections() *kafkaconn.Connections { return c.outside.Kafka }

// unusedForS3 returns warnings about the settings of the AWS tools that have no effect, if the node uses S3.
func (c *Settings) unusedForS3(getenv func(string) string) []string {
	places := []string{c.Backups.To, c.Restore, c.Tiering.To}
	if !strings.Contains(c.Files, "s3://") && !slices.ContainsFunc(places, objectstore.IsURL) {
		return nil
	}
	return objectstore.Warnings(getenv)
}

// mistypedPlaces warns about folders that were probably meant as buckets. They cannot be refused, because they may
// already hold files or backups.
func (c *Settings) mistypedPlaces() (warnings []string) {
	check := func(flag string, addresses ...string) {
		for _, address := range addresses {
			if objectstore.ResemblesURL(address) {
				warnings = append(warnings, notABucket(flag, address))
			}
		}
	}
	check("--files", c.outside.Files.Addresses()...)
	check("--backup-to", c.Backups.To)
	return warnings
}

func notABucket(flag, address string) string {
	return fmt.Sprintf("%s: %q names a local folder: write s3://BUCKET/PREFIX for a bucket, or %q for that folder", flag,
		address, "./"+address)
}

// listenToOthers makes a node of a cluster without an explicit host listen on its host in the list
// of nodes as well, provided that tokens protect it.
func (c *Settings) listenToOthers() (warnings []string) {
	own := c.Own()
	if own == nil || !access.Loopback(c.Host) || access.Loopback(own.Host) {
		return nil
	}
	if !c.HostSet && !c.Dev && !c.tokens.Empty() {
		c.alsoOn = own.Host
		return nil
	}
	if c.URL != "" {
		return nil
	}
	remedy := "give --host"
	if c.tokens.Empty() {
		remedy = "set LEAT_TOKENS"
	}
	return []string{fmt.Sprintf("node %q is on %s and listens for clients on %s: only those on this machine reach it; %s",
		own.ID, own.Host, c.Host, remedy)}
}

// takePort makes a node without an explicit port listen on its port in the list of nodes.
func (c *Settings) takePort() {
	if own := c.Own(); own != nil && own.HTTPPort > 0 && c.Port == DefaultPort {
		c.Port = own.HTTPPort
	}
}

// checkTLS reads the certificate for clients.
func (c *Settings) checkTLS() (warnings []string, err error) {
	c.TLS = &certificates{cert: c.TLSCert, key: c.TLSKey, host: reachableHost(c.Host)}
	if u, err := url.Parse(c.URL); err == nil && c.URL != "" {
		c.TLS.host = u.Hostname()
		if u.Scheme == "http" && c.TLS.on() {
			warnings = append(warnings, "--url begins with http:// and clients are served over TLS; where nothing in front of the node changes that, they will not reach it")
		}
	}
	more, err := c.TLS.load(time.Now())
	return append(more, warnings...), err
}

// readOrigins reads the origins of web pages. They need a token if all of them may call the node.
func (c *Settings) readOrigins() (err error) {
	if c.origins, err = access.ParseOrigins(c.CORSOrigin); err != nil {
		return config.Errorf("--cors-origin: %v", err)
	}
	if slices.Contains(c.origins, "*") && (c.tokens.Empty() || c.Dev) {
		return config.Errorf("--cors-origin: \"*\" would let every web page use this node; name the origins, or set LEAT_TOKENS")
	}
	return nil
}

// checkHost returns an error if host contains more than a host name or address, such as a port.
func checkHost(host string) error {
	if _, _, err := net.SplitHostPort(host); err == nil || strings.Contains(host, "/") {
		return config.Errorf("--host has to be an address like 127.0.0.1, without http:// and a port, not %q; the port is --port", host)
	}
	return nil
}

// checkURL returns an error for a URL at which clients cannot reach a node.
func checkURL(address string) error {
	if address == "" {
		return nil
	}
	u, err := url.Parse(address)
	if err != nil || u.Scheme != "http" && u.Scheme != "https" || u.Host == "" || u.RawQuery != "" || u.Fragment != "" {
		return config.Errorf("--url has to be like http://leat.example:1109, not %q", address)
	}
	return nil
}

func checkLimits(l node.Limits) error {
	switch {
	case l.BodyBytes < 1<<10 || l.BodyBytes > 64<<20:
		return config.Errorf("--max-body-bytes has to be from 1024 to 67108864")
	case l.RecordBytes < 1<<10 || l.RecordBytes > l.BodyBytes:
		return config.Errorf("--max-record-bytes has to be from 1024 to --max-body-bytes")
	case l.Partitions < 1 || l.Partitions > 4096:
		return config.Errorf("--max-partitions has to be from 1 to 4096")
	}
	return nil
}

// DefaultDataDir returns the default for --data-dir: leat in the user's state directory, as the XDG Base Directory
// Specification defines it.
func DefaultDataDir(getenv func(string) string) (string, error) {
	if dir := getenv("XDG_STATE_HOME"); filepath.IsAbs(dir) {
		return filepath.Join(dir, "leat"), nil
	}
	home := getenv("HOME")
	if !filepath.IsAbs(home) {
		return "", config.Errorf("there is no home directory to keep data in: name a place with --data-dir")
	}
	return filepath.Join(home, ".local", "state", "leat"), nil
}
