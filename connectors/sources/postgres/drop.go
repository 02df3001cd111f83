package postgres

import (
	"context"

	"leat/connectors/sources/cdc"
	"leat/connectors/sources/postgres/pgsql"
	"leat/connectors/sources/postgres/slots"
)

// Drop implements cdc.Database. It leaves a publication that the user has named.
func (k *Kind) Drop(ctx context.Context, s cdc.Source) error {
	c, err := k.dialer.OpenControl(ctx, s.Connection)
	if err != nil {
		return err
	}
	defer c.Close()
	if err := slots.Drop(ctx, c, slots.Name(s)); err != nil {
		return err
	}
	return dropPublications(ctx, c, ownPublicationsSQL(slots.Name(s), s.Options[publicationOption]))
}

// DropSQL implements cdc.Database.
func (*Kind) DropSQL(s cdc.Source) string {
	return dropSQL(s, slots.Name(s))
}

// dropSQL returns statements that drop a slot and the publications of its source, if they exist.
func dropSQL(s cdc.Source, slot string) string {
	named := s.Options[publicationOption]
	return slots.DropSQL(slot) + " DO " + pgsql.QuoteText("DECLARE p name; BEGIN FOR p IN SELECT pubname FROM pg_publication "+
		"WHERE "+ownPublicationsSQL(slot, named)+" LOOP EXECUTE 'DROP PUBLICATION ' || quote_ident(p); END LOOP; END") + ";"
}
