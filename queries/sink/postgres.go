package sink

import (
	"slices"
	"strings"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"

	"leat/codecs"
	"leat/internal/fault"
	"leat/log"
	"leat/queries/spec"
)

var postgresKind = Kind{
	Form: `{"postgres": CONNECTION, "table": NAME}`,
	Members: []Member{
		{Name: "postgres", Doc: "a connection of the [node](../operations.md#postgres)", Value: `"${}"`},
		{Name: "table", Doc: "the table, such as `sales` or `shop.sales`; created if missing", Value: `"${}"`},
		{Name: "key", Doc: "a member of the output row, or a list of them: a row replaces the one with the same key. " +
			"Without it, all rows are added"},
	},
	read: readTable,
}

func readTable(r *spec.Reader, n *spec.Node) Target {
	connection, _ := r.Text(n.Member("postgres"))
	d := tableDriver{connection: connection}
	if at := n.Member("table"); at == nil {
		r.Invalid(n, `member "table" is missing: the table that gets the rows`)
	} else if text, ok := r.Text(at); ok {
		d.table = strings.Split(text, ".")
		if len(d.table) > 2 || slices.Contains(d.table, "") || slices.Contains(d.table, positions) {
			r.Invalid(at, `"table" is the name of a table, like "sales" or "shop.sales"`)
		}
	}
	return Target{
		Kind: "postgres", Name: connection + "/" + strings.Join(d.table, "."), Keys: readKeys(r, n, spec.MaxGroupBy),
		Columns: true, Refuses: true, driver: d,
	}
}

// tableDriver writes to a table of Postgres.
type tableDriver struct {
	connection string
	table      pgx.Identifier
}

func (d tableDriver) check(o *Outside, _ []Target) error {
	_, err := o.Postgres.open(d.connection)
	return err
}

func (d tableDriver) writer(c Config) writer {
	return &tableWriter{outsideWriter: outsideWriter{Config: c}, tableDriver: d, limit: batchRows}
}

// tableWriter writes rows to a table.
//
// The table leat_sinks has the position of each sink: the offset of the next row. It changes in the same transaction as
// the rows, so each row takes effect once, whatever fails. The document in the cluster follows it, for the status and
// for trimming.
//
// A row that Postgres refuses is noted beside the position, and then becomes a dead letter together with a change of
// the document. So it becomes one once, too.
//
// A transaction has one batch of rows, or whole rounds if the query has them, see tableRound.
type tableWriter struct {
	outsideWriter
	tableDriver
	pool    *pgxpool.Pool
	at      log.Offset   // the position
	refused []refusedRow // as stored beside the position
	limit   int          // the most rows of the next transaction
	// shape is the table as it was last described, nil if it has to be described again. Each transaction checks it
	// before the commit.
	shape *tableShape
	// rowType is the type of the rows when it was last needed, nil before.
	rowType *codecs.Type
	// inUTC has the members that are declared as timestamps without a zone, and are written with a Z nevertheless, as
	// those of a source are. Their values are no reason to look at the table again.
	inUTC map[string]bool
	noted *tableKeys // nil if the sink does not note its keys in leat_keys
	// migration is nil unless the tables of the query have changed since the last round.
	migration *migration
}

// retryable makes an error one after which the rows are written again, unless it is a fault already.
func (t *tableWriter) retryable(err error) error {
	if f := fault.As(err); f != nil {
		return err
	}
	return fault.New(fault.Unavailable, "not_ready", "write to %s: %w%s", t.Sink.Target, err, t.remedy(err))
}
