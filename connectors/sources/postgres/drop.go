package postgres

import (
	"context"

	"leat/connectors/sources/cdc"
	"leat/connectors/sources/postgres/publications"
	"leat/connectors/sources/postgres/slots"
)

// Drop implements cdc.Database. It does not drop a user's publication that the spec names.
func (k *Kind) Drop(ctx context.Context, s cdc.Source) error {
	c, err := k.dialer.OpenControl(ctx, s.Connection)
	if err != nil {
		return err
	}
	defer c.Close()
	if err := slots.Drop(ctx, c, slots.Name(s)); err != nil {
		return err
	}
	return publications.Drop(ctx, c, s, slots.Name(s))
}

// DropSQL implements cdc.Database.
func (*Kind) DropSQL(s cdc.Source) string {
	return slots.CleanupSQL(s, slots.Name(s))
}
