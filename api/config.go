package api

import (
	"cmp"
	"crypto/tls"
	"log/slog"
	"time"

	"leat/api/access"
	"leat/api/gate"
	"leat/api/intake"
	"leat/api/node"
	"leat/api/queries"
	"leat/api/schemas"
	"leat/api/sources"
	"leat/codecs/formats"
	"leat/codecs/recordfile"
	"leat/internal/memory"
	"leat/queries/adhoc/oneshot"
	"leat/queries/definitions"
	"leat/queries/node/workload"
)

// Readiness reports whether the node can serve: Ready returns nil, or the reason why it cannot.
type Readiness interface{ Ready() error }

// Config has the parts of a Server. Queries and the interfaces are required.
type Config struct {
	Node         node.Services
	Transactions Transactions
	// Forwarding is the same node as Node, but forwards writes to the leader instead of returning NotLeader. It is used
	// for requests whose body the client may not be able to send twice. If nil, Node is used.
	Forwarding  node.Services
	Queries     *queries.Service
	Statements  queries.Statements
	Scheduler   *workload.Scheduler // of Statements; nil = one without a limit on memory
	Definitions *definitions.Service
	Sources     sources.Service
	Browser     queries.Browser
	Schemas     schemas.Registry
	SchemaCache *formats.Cache   // nil = one of its own
	Formats     oneshot.Decoders // nil: one-shot queries and joins read JSON only
	Readiness   Readiness
	Intake      intake.Checker // its Cluster is Node by default
	Freezes     gate.Freezes   // nil = none are noticed
	Tokens      access.Tokens  // empty = no token is required, unless Dev
	Origins     []string       // of web pages that may call this node, see access.ParseOrigins
	Limits      node.Limits
	URL         string      // at which clients reach this node; "" = the address of the listener
	TLS         *tls.Config // of the connections of clients; nil = they are not encrypted
	Version     string      // of the program, "" = not shown
	NodeID      string      // the name of a lone node, or of this one among the members; "1" if empty
	Dev         bool        // accept the token "dev"
	// Backups reports on the scheduled backups; nil if the node makes none.
	Backups func() BackupStatus
	// Tier reports on the object store for old records; nil = the node has none.
	Tier func() TierStatus
	// Certificates reports on the certificates in use; nil = the node has none.
	Certificates func() CertificateExpiry
	// RefusedReloads reports by flag whether the node has refused the present contents of a file; nil = it reloads none.
	RefusedReloads func() map[string]bool
	// Memory is the budget of the node; nil = no limit.
	Memory *memory.Budget
	// CreateTemp creates a temporary file for an upload; nil = in the system's temporary directory.
	CreateTemp func() (recordfile.TempFile, error)
	// AutoCreate makes a produce request create its topic if that does not exist.
	AutoCreate bool
	// OpenMetrics allows GET /metrics without a token.
	OpenMetrics bool
	// Pprof serves the profiles of Go's runtime to the scope admin.
	Pprof bool
	// Everywhere sets the default for produce requests without mode and acks: they are answered once every node has the
	// records.
	Everywhere bool
	Rocket     bool // produce requests without mode and acks are answered once the records are queued
	Clock      func() time.Time
	Logger     *slog.Logger
}

// withDefaults returns the config with defaults for the fields that are not set.
func (c Config) withDefaults() Config {
	if c.Forwarding == nil {
		c.Forwarding = c.Node
	}
	if c.Intake.Cluster == nil {
		c.Intake.Cluster = c.Node
	}
	c.NodeID = cmp.Or(c.NodeID, "1")
	if c.Tier == nil {
		c.Tier = func() TierStatus { return TierStatus{} }
	}
	if c.Certificates == nil {
		c.Certificates = func() CertificateExpiry { return CertificateExpiry{} }
	}
	if c.RefusedReloads == nil {
		c.RefusedReloads = func() map[string]bool { return nil }
	}
	if c.Clock == nil {
		c.Clock = time.Now
	}
	if c.Logger == nil {
		c.Logger = slog.New(slog.DiscardHandler)
	}
	c.Limits = c.Limits.WithDefaults()
	return c
}
