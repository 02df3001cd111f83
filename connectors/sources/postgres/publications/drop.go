package publications

import (
	"context"
	"fmt"

	"leat/connectors/sources/cdc"
	"leat/connectors/sources/postgres/pgsession"
	"leat/connectors/sources/postgres/pgsql"
)

// Drop drops the publications that the source s has created for slot. It never drops a user's publication that the spec
// names.
func Drop(ctx context.Context, c *pgsession.Control, s cdc.Source, slot string) error {
	return dropWhere(ctx, c, OwnSQL(slot, s.Options[Option]))
}

// DropSQL returns a statement with which the user can do the same as Drop.
func DropSQL(s cdc.Source, slot string) string {
	return "DO " + pgsql.QuoteText("DECLARE p name; BEGIN FOR p IN SELECT pubname FROM pg_publication WHERE "+
		OwnSQL(slot, s.Options[Option])+" LOOP EXECUTE 'DROP PUBLICATION ' || quote_ident(p); END LOOP; END") + ";"
}

// dropWhere drops the publications that match a SQL condition. The condition must include OwnSQL, so that only the
// source's publications match.
func dropWhere(ctx context.Context, c *pgsession.Control, condition string) error {
	rows, err := c.Query(ctx, "SELECT pubname FROM pg_publication WHERE "+condition)
	if err != nil {
		return fmt.Errorf("look for the publications of the source: %w", err)
	}
	for _, row := range rows {
		if err := c.Exec(ctx, "DROP PUBLICATION IF EXISTS "+pgsql.QuoteName(row[0])); err != nil {
			return fmt.Errorf("drop the publication %s: %w", row[0], err)
		}
	}
	return nil
}
