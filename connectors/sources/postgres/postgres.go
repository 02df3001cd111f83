package postgres

import (
	"cmp"
	"sync"
	"time"

	"github.com/jackc/pgx/v5"

	"leat/connectors/sources/cdc"
	"leat/connectors/sources/postgres/pgsession"
	"leat/connectors/sources/postgres/publications"
	"leat/connectors/sources/postgres/slots"
)

// Config configures a Kind.
type Config struct {
	// Connect returns a copy of the settings of a connection, which the Kind may change.
	Connect func(name string) (*pgx.ConnConfig, bool)
	// Names lists the names of the connections, sorted.
	Names []string

	// The other fields have defaults.

	// Tick is how often the cut's timestamp and the slot advance while the tables do not change.
	Tick time.Duration
	// Poll is how often the source checks whether the user's roles have changed, and whether a stopped table can be
	// followed again.
	Poll time.Duration
	// Timeout is how long the source waits for a silent server. It is also set as wal_sender_timeout, which limits how
	// long the server waits for a silent source.
	Timeout time.Duration
	// ChunkBytes is about how much a copy reads in one transaction.
	ChunkBytes int
	// WarnWALBytes is the amount of retained WAL at which Measure warns.
	WarnWALBytes int64

	// neverMigrates is for tests. It makes every change of a column cause a copy, even if a backfill would do.
	neverMigrates bool
}

// Kind implements cdc.Database for Postgres. It is safe for concurrent use.
type Kind struct {
	config  Config
	dialer  *pgsession.Dialer
	monitor slots.Monitor
	probes  sync.Map // a *positionProbe for each source, by its token and connection
}

var _ cdc.Database = (*Kind)(nil)

// New returns the Kind. It does not connect.
func New(c Config) *Kind {
	c.Tick, c.Poll = cmp.Or(c.Tick, time.Second), cmp.Or(c.Poll, 5*time.Second)
	c.Timeout = cmp.Or(c.Timeout, time.Minute)
	c.ChunkBytes, c.WarnWALBytes = cmp.Or(c.ChunkBytes, 16<<20), cmp.Or(c.WarnWALBytes, 1<<30)
	dialer := &pgsession.Dialer{Lookup: c.Connect, Timeout: c.Timeout}
	monitor := slots.Monitor{Dialer: dialer, WarnWALBytes: c.WarnWALBytes}
	return &Kind{config: c, dialer: dialer, monitor: monitor}
}

// Name implements cdc.Database.
func (*Kind) Name() string { return "postgres" }

// Options implements cdc.Database.
func (*Kind) Options() []string { return []string{publications.Option} }

// Connections implements cdc.Database.
func (k *Kind) Connections() []string { return k.config.Names }
