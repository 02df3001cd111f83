package postgres

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"

	"github.com/jackc/pgx/v5/pgconn"

	"leat/connectors/sources/postgres/introspect"
	"leat/connectors/sources/postgres/pgerror"
	"leat/connectors/sources/postgres/pgsession"
	"leat/connectors/sources/postgres/pgsql"
	"leat/connectors/sources/postgres/pgtext"
	"leat/queries/source/store"
)

// currencyChanged is a reason for a copy.
const currencyChanged = "the stored amounts of money have other decimal places than lc_monetary gives them"

// currency knows how many decimal places money has in the database. It is safe for concurrent use.
//
// The source's connections override lc_monetary, and a session keeps the settings of the database and the role that it
// has started with. So only a new connection can tell, and one is opened only if a table has a column of money.
type currency struct {
	kind       *Kind
	connection string

	mu    sync.Mutex
	used  bool // a column of money has been observed
	shift int8 // see pgtext.Type; it is valid if used is true
}

func (r *run) newCurrency() *currency {
	return &currency{kind: r.kind, connection: r.Connection}
}

// readShift asks a new session, which has the lc_monetary of the address, the role, the database or the server.
func (c *currency) readShift(ctx context.Context) (int8, error) {
	const setting = "lc_monetary"
	conn, err := c.kind.dialer.Connect(ctx, c.connection, func(config *pgconn.Config) {
		delete(config.RuntimeParams, setting)
		if given, ok := c.kind.config.Connect(c.connection); ok {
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
	ctx, cancel := context.WithTimeout(ctx, c.kind.config.Timeout)
	defer cancel()
	rows, err := pgsession.Query(ctx, conn, `SELECT scale(1::money::numeric)`)
	if pgerror.IsRefusal(err) { // the encoding lacks the currency's symbol, so applications have to use another locale too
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

// refresh asks the database again, and reports whether the decimal places have changed. If the database takes no more
// connections, they stay as they are.
func (c *currency) refresh(ctx context.Context) (changed bool) {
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

// watchCurrency observes the tables whenever money has got other decimal places. No catalog has to change for that.
func (r *run) watchCurrency(observations chan<- observation) error {
	return r.every(r.config.Poll, func() error {
		if !r.catalog.currency.refresh(r.ctx) {
			return nil
		}
		seen, err := r.catalog.observe(r.ctx, r.tables)
		if err == nil {
			send(r.ctx, observations, seen)
		}
		return err
	})
}

// reviewMoney copies a table again if its amounts are being stored with other decimal places than it was observed with.
func (r *run) reviewMoney(t *table) {
	stored := t.detail.Shape.Columns
	if t.state == store.Waiting && r.copy != nil && r.copy.table == t {
		stored = r.copy.shape.Columns
	} else if t.state == store.Waiting || t.state == store.Stopped {
		return
	}
	for _, now := range t.seen.Columns {
		if now.Text.Money && slices.ContainsFunc(stored, func(was introspect.Column) bool {
			return was.Number == now.Number && was.TypeOID == now.TypeOID && was.Text.MoneyShift != now.Text.MoneyShift
		}) {
			r.copyAgain(t, currencyChanged)
			return
		}
	}
}
