// Package postgres is the kind of source that follows Postgres by logical replication.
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

// Config has what a Kind needs.
type Config struct {
	// Connect returns a copy of the settings of a connection, which the Kind may change.
	Connect func(name string) (*pgx.ConnConfig, bool)
	// Names are those of the connections, sorted.
	Names []string

	// The other fields have defaults.

	// Tick is how often the clock of the cut and the slot advance while the tables do not change.
	Tick time.Duration
	// Poll is how often the source looks for changes of the user's roles, and for remedies for tables that have stopped.
	Poll time.Duration
	// Timeout is how long the server may be silent. It is also the server's limit for the silence of a source.
	Timeout time.Duration
	// ChunkBytes is about how much a copy reads in one transaction.
	ChunkBytes int
	// WarnWALBytes is the size of the retained WAL from which Measure warns.
	WarnWALBytes int64

	// neverMigrates is for tests: each change of a column causes a copy, as one does that cannot be followed.
	neverMigrates bool
}

// Kind follows databases of Postgres. It is safe for concurrent use.
type Kind struct {
	config  Config
	dialer  *pgsession.Dialer
	monitor slots.Monitor
	probes  sync.Map // an *asker for the token and the connection of each source
}

var _ cdc.Database = (*Kind)(nil)

// New returns the Kind. It does not connect.
func New(c Config) *Kind {
	c.Tick, c.Poll = cmp.Or(c.Tick, time.Second), cmp.Or(c.Poll, 5*time.Second)
	c.Timeout = cmp.Or(c.Timeout, time.Minute)
	c.ChunkBytes, c.WarnWALBytes = cmp.Or(c.ChunkBytes, 16<<20), cmp.Or(c.WarnWALBytes, 1<<30)
	dialer := &pgsession.Dialer{Lookup: c.Connect, Timeout: c.Timeout}
	monitor := slots.Monitor{Dialer: dialer, WarnWALBytes: c.WarnWALBytes, CleanupSQL: dropSQL}
	return &Kind{config: c, dialer: dialer, monitor: monitor}
}

// Name implements cdc.Database.
func (*Kind) Name() string { return "postgres" }

// Options implements cdc.Database.
func (*Kind) Options() []string { return []string{publications.Option} }

// Connections implements cdc.Database.
func (k *Kind) Connections() []string { return k.config.Names }
