package members

import (
	"context"
	"time"

	"leat/internal/tick"
)

// saveLedgerEvery is the interval at which a node saves what it knows of the members' progress, if that has changed.
const saveLedgerEvery = 2 * time.Second

// SaveLedger saves the ledger periodically, and once more when ctx ends.
func (p *Peers) SaveLedger(ctx context.Context) {
	save := func() {
		// The previous file stays valid. A full or failing disk is reported by package maintenance.
		if err := p.Ledger.Save(&p.Members().List); err != nil {
			p.config.Logger.Debug("the progress of the members was not saved", "error", err)
		}
	}
	for range tick.Every(ctx, saveLedgerEvery) {
		save()
	}
	save()
}
