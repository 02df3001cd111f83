package catalog

import (
	"context"
	"fmt"
	"strings"
	"sync"

	"github.com/jackc/pgx/v5/pgconn"

	"leat/connectors/sources/postgres/introspect"
	"leat/connectors/sources/postgres/pgerror"
	"leat/connectors/sources/postgres/pgsession"
	"leat/connectors/sources/postgres/pgsql"
	"leat/connectors/sources/postgres/pgtext"
)

// currency caches the number of decimal places of the Postgres type money. It is safe for concurrent use.
//
// That number depends on lc_monetary. Reading it takes a new connection, because the source's connections override the
// setting, and an open session does not see later changes to its default. The connection is opened only if a table has
// a money column.
type currency struct {
	dialer     *pgsession.Dialer
	connection string

	mu    sync.Mutex
	used  bool // whether a money column has been seen and the shift field has been set
	shift int8 // decimal places of money minus pgtext.MoneyPlaces; valid only if used is true
}

// readShift returns the number of decimal places of money, minus pgtext.MoneyPlaces. It opens a session with the
// lc_monetary that applications get, which comes from the connection string, the role, the database or the server.
func (c *currency) readShift(ctx context.Context) (int8, error) {
	const setting = "lc_monetary"
	conn, err := c.dialer.Connect(ctx, c.connection, func(config *pgconn.Config) {
		delete(config.RuntimeParams, setting)
		if given, ok := c.dialer.Lookup(c.connection); ok {
			for name, value := range given.RuntimeParams {
				if strings.EqualFold(name, setting) {
					config.RuntimeParams[setting] = value
				}
			}
		}
	})
	if err != nil {
		return 0, err
	}
	defer pgsession.Disconnect(conn)
	ctx, cancel := context.WithTimeout(ctx, c.dialer.Timeout)
	defer cancel()
	rows, err := pgsession.Query(ctx, conn, `SELECT scale(1::money::numeric)`)
	// The query fails if the database encoding lacks the locale's currency symbol. Assume the default decimal places.
	if pgerror.IsStatementError(err) {
		return 0, nil
	} else if err != nil {
		return 0, err
	}
	return int8(pgsql.ParseInt(rows[0][0]) - pgtext.MoneyPlaces), nil
}

// describe records the database's number of decimal places (as MoneyShift) in each money column of relations.
func (c *currency) describe(ctx context.Context, relations []introspect.Relation) (err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, r := range relations {
		for i := range r.Columns {
			text := &r.Columns[i].Text
			if !text.Money {
				continue
			}
			if !c.used {
				if c.shift, err = c.readShift(ctx); err != nil {
					return fmt.Errorf("read the decimal places of money: %w", err)
				}
				c.used = true
			}
			text.MoneyShift = c.shift
		}
	}
	return nil
}

// RefreshCurrency reads the decimal places of money again, and reports whether they have changed. If it fails, as when
// the database has reached its connection limit, it keeps the old value.
func (ob *Observer) RefreshCurrency(ctx context.Context) (changed bool) {
	c := ob.currency
	c.mu.Lock()
	used := c.used
	c.mu.Unlock()
	if !used {
		return false
	}
	shift, err := c.readShift(ctx)
	c.mu.Lock()
	defer c.mu.Unlock()
	if changed = err == nil && shift != c.shift; changed {
		c.shift = shift
	}
	return changed
}
