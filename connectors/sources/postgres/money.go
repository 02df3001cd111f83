package postgres

import (
	"slices"

	"leat/connectors/sources/postgres/catalog"
	"leat/connectors/sources/postgres/introspect"
	"leat/queries/source/store"
)

// currencyChanged is a reason for a copy.
const currencyChanged = "the stored amounts of money have other decimal places than lc_monetary gives them"

// watchCurrency observes the tables whenever money has got other decimal places. No catalog has to change for that.
func (r *run) watchCurrency(observations chan<- catalog.Observation) error {
	return r.every(r.config.Poll, func() error {
		if !r.catalog.RefreshCurrency(r.ctx) {
			return nil
		}
		seen, err := r.catalog.ObserveAll(r.ctx)
		if err == nil {
			send(r.ctx, observations, seen)
		}
		return err
	})
}

// reviewMoney copies a table again if its amounts are being stored with other decimal places than it was observed with.
func (r *run) reviewMoney(t *table) {
	stored := t.detail.Shape.Columns
	if c := r.copyOf(t); c != nil && t.state == store.Waiting {
		stored = c.shape.Columns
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
