package postgres

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgxpool"
)

// Databases are the connections to Postgres that the node's settings name.
type Databases struct {
	mu      sync.Mutex
	configs map[string]*pgxpool.Config
	pools   map[string]*pgxpool.Pool // those that have been used
}

const (
	databaseConnections = 8                // of a node to a database, unless its address has pool_max_conns
	connectTimeout      = 3 * time.Second  // unless its address has connect_timeout
	databaseTimeout     = 30 * time.Second // for each answer
	// DROP DATABASE waits 5 seconds for other sessions to end. An unused connection is closed within less than half of
	// that time, because a verification may use it once more just before.
	idleTimeout = 1500 * time.Millisecond
	idleCheck   = 250 * time.Millisecond // the interval at which the pool looks for such connections
)

// databaseAddress finds the elements of a list. An address may contain commas.
var databaseAddress = regexp.MustCompile(`(?:^|,)\s*([A-Za-z0-9_.-]+)=(postgres(?:ql)?://)`)

// ParseDatabases reads a list of NAME=postgres://…, separated by commas.
func ParseDatabases(list string) (*Databases, error) {
	d := &Databases{configs: map[string]*pgxpool.Config{}, pools: map[string]*pgxpool.Pool{}}
	found := databaseAddress.FindAllStringSubmatchIndex(list, -1)
	if list = strings.TrimSpace(list); list != "" && (found == nil || found[0][0] != 0) {
		return nil, errors.New("it has to be like warehouse=postgres://user@host/database")
	}
	for i, at := range found {
		name, end := list[at[2]:at[3]], len(list)
		if i+1 < len(found) {
			end = found[i+1][0]
		}
		address := escapeAtSigns(strings.TrimSpace(list[at[4]:end]))
		config, err := pgxpool.ParseConfig(address)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", name, err)
		}
		if !strings.Contains(address, "pool_max_conns=") {
			config.MaxConns = databaseConnections
		}
		if !strings.Contains(address, "pool_max_conn_idle_time=") {
			config.MaxConnIdleTime = idleTimeout
		}
		if !strings.Contains(address, "pool_health_check_period=") {
			config.HealthCheckPeriod = idleCheck
		}
		params := config.ConnConfig.RuntimeParams
		params["application_name"] = cmp.Or(params["application_name"], "leat")
		config.ConnConfig.ConnectTimeout = cmp.Or(config.ConnConfig.ConnectTimeout, connectTimeout)
		// This mode leaves nothing in the session and needs one round trip, so it also works through a pooler.
		config.ConnConfig.DefaultQueryExecMode = pgx.QueryExecModeExec
		config.ConnConfig.RuntimeParams["client_encoding"] = "UTF8"
		if config.ConnConfig.ValidateConnect == nil {
			config.ConnConfig.ValidateConnect = acceptsWrites
		}
		d.configs[name] = config
	}
	return d, nil
}

// escapeAtSigns percent-encodes each @ in the user and password of an address. Otherwise the rest of the password would
// be taken for a part of the host, and would appear in errors.
func escapeAtSigns(address string) string {
	scheme, rest, _ := strings.Cut(address, "://")
	authority := rest[:strings.IndexAny(rest+"/", "/?")]
	return scheme + "://" + strings.Replace(rest, "@", "%40", max(0, strings.Count(authority, "@")-1))
}

// Names returns the names of the connections, sorted. d may be nil.
func (d *Databases) Names() []string {
	if d == nil {
		return nil
	}
	return slices.Sorted(maps.Keys(d.configs))
}

// Config returns a copy of the settings of a connection, for a caller that does not use the pool. d may be nil.
func (d *Databases) Config(name string) (*pgx.ConnConfig, bool) {
	if d == nil || d.configs[name] == nil {
		return nil, false
	}
	return d.configs[name].ConnConfig.Copy(), true
}

// open returns the connections with a name. It does not connect.
func (d *Databases) open(name string) (*pgxpool.Pool, error) {
	if d == nil || d.configs[name] == nil {
		return nil, fmt.Errorf("this node has no connection %q to Postgres: add it to --postgres", name)
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.pools[name] == nil {
		pool, err := pgxpool.NewWithConfig(context.Background(), d.configs[name])
		if err != nil {
			return nil, err
		}
		d.pools[name] = pool
	}
	return d.pools[name], nil
}

// acceptsWrites refuses a connection to a standby, so that the next host of the address is tried.
func acceptsWrites(ctx context.Context, c *pgconn.PgConn) error {
	results, err := c.Exec(ctx, "show transaction_read_only").ReadAll()
	if err == nil && len(results) == 1 && len(results[0].Rows) == 1 && string(results[0].Rows[0][0]) == "on" {
		return errors.New("the database is read-only: " + readOnlyRemedy)
	}
	return err
}

// beginTransaction begins a transaction. Its settings are local, because behind a pooler other clients share the
// session. If this node is lost within a transaction, the next one must not wait long for its locks. The limits for
// locks and statements are below databaseTimeout, so that Postgres says what took long; lower ones of the user stay.
const beginTransaction = `begin isolation level read committed;
	set local timezone = 'UTC'; set local extra_float_digits = 3; set local jit = off;
	set local idle_in_transaction_session_timeout = '30s';
	select set_config(name, most, true) from (values ('lock_timeout', '10s'), ('statement_timeout', '20s')) s (name, most)
	where current_setting(name)::interval not between '1ms' and most::interval`

// transaction is a transaction in which each answer has to arrive within a timeout.
type transaction struct {
	tx      pgx.Tx
	timeout time.Duration
}

// statement is SQL with the text of its only parameter, "" if it has none.
type statement struct{ sql, argument string }

// inTransaction runs work in a transaction, and commits it unless work fails.
func inTransaction(ctx context.Context, pool *pgxpool.Pool, work func(tx *transaction) error) error {
	limited := func(step func(context.Context) error) error {
		ctx, cancel := context.WithTimeout(ctx, databaseTimeout)
		defer cancel()
		return step(ctx)
	}
	t := &transaction{timeout: databaseTimeout}
	err := limited(func(ctx context.Context) (err error) {
		t.tx, err = pool.BeginTx(ctx, pgx.TxOptions{BeginQuery: beginTransaction})
		return err
	})
	if err != nil {
		return err
	}
	defer func() { _ = limited(t.tx.Rollback) }() // it has no effect after the commit
	if err = work(t); err == nil {
		return limited(t.tx.Commit)
	}
	if sqlState(err) == readOnlyTransaction {
		pool.Reset() // after a failover, new connections may reach the new primary
	}
	return err
}

func (t *transaction) exec(ctx context.Context, sql string, args ...any) error {
	ctx, cancel := context.WithTimeout(ctx, t.timeout)
	defer cancel()
	_, err := t.tx.Exec(ctx, sql, args...)
	return err
}

// scan runs a query that returns one row.
func (t *transaction) scan(ctx context.Context, into []any, sql string, args ...any) error {
	ctx, cancel := context.WithTimeout(ctx, t.timeout)
	defer cancel()
	return t.tx.QueryRow(ctx, sql, args...).Scan(into...)
}

// attempt runs statements in one round trip. If Postgres refuses one of them, none has an effect, and the transaction
// can continue. Deferrable constraints are checked after the last statement, so that the commit cannot fail for them.
// If result is not nil, it receives the only value that the last statement returns.
func (t *transaction) attempt(ctx context.Context, statements []statement, result *string) error {
	var batch pgx.Batch
	batch.Queue("savepoint attempt")
	last := batch.Queue("set constraints all deferred")
	for _, s := range statements {
		last = batch.Queue(s.sql)
		if s.argument != "" {
			last.Arguments = []any{s.argument}
		}
	}
	if result != nil {
		last.QueryRow(func(row pgx.Row) error { return row.Scan(result) })
	}
	batch.Queue("set constraints all immediate")
	batch.Queue("release savepoint attempt")
	limited, cancel := context.WithTimeout(ctx, t.timeout)
	defer cancel()
	err := t.tx.SendBatch(limited, &batch).Close()
	if sqlState(err) == "" {
		return err
	}
	if failed := t.exec(ctx, "rollback to savepoint attempt; release savepoint attempt"); failed != nil {
		return fmt.Errorf("%v; then: %w", err, failed)
	}
	return err
}
