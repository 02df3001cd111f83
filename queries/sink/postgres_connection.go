package sink

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"strings"
	"sync"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"
)

// Databases are the connections to Postgres that the node's settings name.
type Databases struct {
	mu      sync.Mutex
	configs map[string]*pgxpool.Config
	pools   map[string]*pgxpool.Pool // those that have been used
}

const (
	databaseConnections = 8 // of a node to a database, unless its address has pool_max_conns
	databaseTimeout     = 30 * time.Second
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
		address := strings.TrimSpace(list[at[4]:end])
		config, err := pgxpool.ParseConfig(address)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", name, err)
		}
		if !strings.Contains(address, "pool_max_conns=") {
			config.MaxConns = databaseConnections
		}
		if config.ConnConfig.ConnectTimeout == 0 {
			config.ConnConfig.ConnectTimeout = connectTimeout
		}
		config.AfterConnect = func(ctx context.Context, c *pgx.Conn) error {
			// If this node is lost within a transaction, the next one must not wait long for its locks.
			_, err := c.Exec(ctx, "set timezone = 'UTC'; set idle_in_transaction_session_timeout = '30s'")
			return err
		}
		d.configs[name] = config
	}
	return d, nil
}

// open returns the connections with a name. It does not connect.
func (d *Databases) open(name string) (*pgxpool.Pool, error) {
	if d == nil || d.configs[name] == nil {
		return nil, fmt.Errorf("this node has no connection %q to Postgres: name it in --postgres", name)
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
