package postgres

import (
	"context"

	"leat/connectors/sources/cdc"
	"leat/connectors/sources/postgres/pgsql"
)

// Drop implements cdc.Database. It leaves a publication that the user has named.
func (k *Kind) Drop(ctx context.Context, s cdc.Source) error {
	c, err := k.dialer.OpenControl(ctx, s.Connection)
	if err != nil {
		return err
	}
	defer c.Close()
	if err := dropSlot(ctx, c, slotName(s)); err != nil {
		return err
	}
	return dropPublications(ctx, c, ownPublicationsSQL(slotName(s), s.Options[publicationOption]))
}

// DropSQL implements cdc.Database.
func (*Kind) DropSQL(s cdc.Source) string {
	return dropSQL(slotName(s), s.Options[publicationOption])
}

// dropSQL returns statements that drop a slot and the publications of its source, if they exist. named is the
// publication that the spec names, or "".
func dropSQL(slot, named string) string {
	return dropSlotSQL(slot) + " DO " + pgsql.QuoteText("DECLARE p name; BEGIN FOR p IN SELECT pubname FROM pg_publication "+
		"WHERE "+ownPublicationsSQL(slot, named)+" LOOP EXECUTE 'DROP PUBLICATION ' || quote_ident(p); END LOOP; END") + ";"
}

func dropSlotSQL(name string) string {
	return "SELECT pg_drop_replication_slot(slot_name) FROM pg_replication_slots WHERE slot_name = " +
		pgsql.QuoteText(name) + ";"
}
