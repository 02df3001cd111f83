package postgres

import (
	"context"
	"encoding/json"

	"leat/connectors/sources/cdc"
	"leat/connectors/sources/postgres/slots"
	"leat/queries/source"
)

// Measure implements cdc.Database.
func (k *Kind) Measure(ctx context.Context, s cdc.Source, stored json.RawMessage) (source.Health, error) {
	p, err := decodePosition(stored)
	if err != nil {
		return source.Health{}, err
	}
	progress := slots.Progress{LSN: p.LSN, Switchover: p.Switchover}
	if p.Origin != nil {
		progress.Slot = p.Origin.Slot
	}
	return k.monitor.Measure(ctx, s, progress)
}
