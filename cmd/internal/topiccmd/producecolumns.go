package topiccmd

import (
	"context"
	"fmt"
	"sync"

	"leat/client"
	"leat/cmd/internal/cli"
	"leat/codecs/recordfile"
	"leat/queries/spec/sqltable"
	"leat/queries/sql/sqltype"
)

// declaredColumns provides the columns of the SQL tables that are declared on a topic. It fetches them from the node on
// first use, so input that needs no column types, such as JSON objects, causes no request. It is safe for concurrent
// use.
type declaredColumns struct {
	load func() ([]sqltable.Member, error)

	mu      sync.Mutex
	failure error
}

func newDeclaredColumns(ctx context.Context, c *client.Client, topic string) *declaredColumns {
	return &declaredColumns{load: sync.OnceValues(func() (members []sqltable.Member, _ error) {
		// Let the request outlive an interrupt: rows that were already read are still sent, and need the column types.
		ctx, cancel := cli.GraceContext(ctx)
		defer cancel()
		columns, err := c.DeclaredColumns(ctx, topic)
		if err != nil {
			return nil, fmt.Errorf("read the declared columns of %q: %w", topic, err)
		}
		for _, column := range columns {
			m := sqltable.Member{Name: column.Name, Line: sqltable.Line{
				Format: column.Format, Position: column.Position, Delimiter: column.Delimiter, Skips: column.Skips,
			}}
			if m.Type.UnmarshalText([]byte(column.Type)) != nil { // a newer server may send an unknown type; treat it as text
				m.Type = sqltype.Of(sqltype.Text)
			}
			members = append(members, m)
		}
		return members, nil
	})}
}

// members returns the declared columns, and fetches them on the first call. A failure is reported by d.err, which
// callers must check before they send rows.
func (d *declaredColumns) members() []sqltable.Member {
	members, err := d.load()
	d.mu.Lock()
	defer d.mu.Unlock()
	d.failure = err
	return members
}

// cells returns how to parse the CSV cells of a column, given its declared SQL type. It is a recordfile.Declared.
func (d *declaredColumns) cells(column string) recordfile.Cells {
	return sqltable.CellsOf(d.members(), column)
}

// lines returns the topic's SQL tables if all of them read records as text or CSV lines, and nil otherwise. It is the
// callback for recordfile.Options.LineTables.
func (d *declaredColumns) lines() []recordfile.LineTable { return sqltable.LineTables(d.members()) }

func (d *declaredColumns) err() error {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.failure
}
