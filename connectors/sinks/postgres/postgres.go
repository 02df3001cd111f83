// Package postgres is the sink that writes rows to a table of Postgres, each of them exactly once. It creates the table
// if that is missing, and changes the columns of its own tables when the rows need it.
package postgres

import (
	"slices"
	"strings"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"

	"leat/codecs"
	"leat/internal/fault"
	"leat/log"
	"leat/queries/sink"
	"leat/queries/sink/remote"
	"leat/queries/spec"
)

// Kind describes the sinks to tables.
var Kind = sink.Kind{
	Form: `{"postgres": CONNECTION, "table": NAME}`,
	Members: []sink.Member{
		{Name: "postgres", Doc: "a connection of the [node](../configuration.md#postgres)", Value: `"${}"`},
		{Name: "table", Doc: "the table, such as `sales` or `shop.sales`; created if missing", Value: `"${}"`},
		{Name: "key", Doc: "output fields, including all of `group_by`: a row replaces the one with the same key. " +
			"Without it, all rows are added"},
		{Name: sink.KeepTypes.Name, Value: "false",
			Doc: "`false`: new columns for durations are `bigint`, and times in the key are cut to milliseconds"},
	},
	Read: readTable,
}

func readTable(r *spec.Reader, n *spec.Node) sink.Target {
	connection, _ := r.Text(n.Member("postgres"))
	d := options{connection: connection}
	if at := n.Member("table"); at == nil {
		r.Invalid(n, `field "table" is missing: the name of the table to write to`)
	} else if text, ok := r.Text(at); ok {
		d.table = strings.Split(text, ".")
		if len(d.table) > 2 || slices.Contains(d.table, "") || slices.Contains(d.table, positions) {
			r.Invalid(at, `"table" has to be the name of a table, like "sales" or "shop.sales"`)
		}
	}
	format := codecs.FormatSpec{KeepTypes: true}
	if m := n.Member(sink.KeepTypes.Name); m != nil {
		format.KeepTypes = r.Flag(m)
	}
	return sink.Target{
		Kind: "postgres", Name: connection + "/" + strings.Join(d.table, "."), Keys: sink.ReadKeys(r, n, spec.MaxGroupBy),
		Columns: true, MaxName: maxColumnName, Remote: true, Options: d, Format: format, Database: connection,
	}
}

// options are the members of a sink to a table.
type options struct {
	connection string
	table      pgx.Identifier
}

// Check implements sink.Driver. d may be nil.
func (d *Databases) Check(to *sink.Target, _ []sink.Target) error {
	_, err := d.open(to.Options.(options).connection)
	return err
}

// Writer implements sink.Driver. d may be nil.
func (d *Databases) Writer(c sink.Config) sink.Writer {
	return &tableWriter{
		Writer: remote.Writer{Config: c}, options: c.Sink.Options.(options), databases: d, limit: sink.BatchRows,
	}
}

// tableWriter writes rows to a table.
//
// The table leat_sinks has the position of each sink: the offset of the next row. It changes in the same transaction as
// the rows, so each row takes effect once, whatever fails. The document in the cluster follows it, for the status and
// for trimming.
//
// A refused row that the sink may pass is noted beside the position, and then becomes a dead letter together with a
// change of the document. So it becomes one once, too.
//
// A transaction has one batch of rows, or whole rounds if the query has them, see tableRound.
type tableWriter struct {
	remote.Writer
	options
	databases *Databases
	buf       []byte
	pool      *pgxpool.Pool
	at        log.Offset   // the position
	refused   []refusedRow // as stored beside the position
	limit     int          // the most rows of the next transaction
	// shape is the table as it was last described, nil if it has to be described again. Each transaction checks it
	// before the commit.
	shape *tableShape
	// rowType is the type of the rows when it was last needed, nil before.
	rowType *codecs.Type
	// widest is the result of WidestRowType when the table last needed a change, or else rowType as it was then.
	widest *codecs.Type
	// inUTC has the members that are declared as timestamps without a zone, and are written with a Z nevertheless, as
	// those of a source are. Their values are no reason to look at the table again.
	inUTC map[string]bool
	noted *tableKeys // nil if the sink does not note its keys in leat_keys
	// retriedRun is the run of the results if the writer writes the rows of a retry.
	retriedRun string
	// migration is nil unless the tables of the query have changed since the last round.
	migration *migration
}

var (
	_ sink.RoundWriter      = (*tableWriter)(nil)
	_ sink.DifferenceWriter = (*tableWriter)(nil)
	_ sink.Verifier         = (*tableWriter)(nil)
)

// retryable makes an error one after which the rows are written again, unless it is a fault already.
func (t *tableWriter) retryable(err error) error {
	if f := fault.As(err); f != nil {
		return err
	}
	return fault.New(fault.Unavailable, "not_ready", "write to %s: %w%s", t.Sink.Target, err, t.remedy(err))
}
