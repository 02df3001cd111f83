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

// currency knows how many decimal places money has in the database. It is safe for concurrent use.
//
// The source's connections override lc_monetary, and a session keeps the settings of the database and the role that it
// has started with. So only a new connection can tell, and one is opened only if a table has a column of money.
type currency struct {
	dialer     *pgsession.Dialer
	connection string

	mu    sync.Mutex
	used  bool // a column of money has been observed
	shift int8 // see pgtext.Type; it is valid if used is true
}

// readShift asks a new session, which has the lc_monetary of the address, the role, the database or the server.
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
	// the encoding lacks the currency's symbol, so applications have to use another locale too
	if pgerror.IsStatementError(err) {
		return 0, nil
	} else if err != nil {
		return 0, err
	}
	return int8(pgsql.ParseInt(rows[0][0]) - pgtext.MoneyPlaces), nil
}

// describe gives the columns of money their decimal places.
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

// RefreshCurrency asks the database again, and reports whether the decimal places of money have changed. If the
// database takes no more connections, they stay as they are.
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
