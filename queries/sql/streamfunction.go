package sql

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/sqlc-dev/oliphant/ast"

	"leat/codecs"
	"leat/queries/relation"
	"leat/queries/sql/logical"
	"leat/queries/sql/scalar"
	"leat/queries/sql/sqlstate"
	"leat/queries/sql/sqltype"
)

const (
	// maxOverlap is the number of hopping windows that a row may be in, as in specs.
	maxOverlap = 10_000
	// foreverMs is how long a version of as_of() is valid by default: a hundred years.
	foreverMs = 36500 * 24 * int64(time.Hour/time.Millisecond)

	wrongTimeType = "the time must be a timestamp or an integer of milliseconds, not type %s"
)

// streamUsage shows how a function that takes a table is called. It returns "" for other names.
func streamUsage(name string) string {
	switch name {
	case "tumble":
		return "Write FROM tumble(orders, at, INTERVAL '1 hour') GROUP BY window_start."
	case "hop":
		return "Write FROM hop(orders, at, INTERVAL '5 minutes', INTERVAL '1 hour') GROUP BY window_start, with the " +
			"time between windows before their length."
	case "session":
		return "Write FROM session(clicks, at, INTERVAL '30 minutes') GROUP BY visitor, window_start, window_end."
	case "as_of":
		return "Write FROM orders o JOIN as_of(prices, o.at) p ON p.article = o.article."
	}
	return ""
}

func isStreamFunction(name string) bool { return streamUsage(name) != "" }

func (p place) misused(function, format string, args ...any) {
	p.refuse(sqlstate.Errorf(sqlstate.InvalidParameterValue, format, args...).WithHint("%s", streamUsage(function)))
}

// streamFunction binds tumble(), hop(), session() or as_of().
func (l *level) streamFunction(name string, f *ast.FuncCall) from {
	at, args := place(f.Location), f.Args
	var zone *ast.Node
	if name == "tumble" && len(args) == 4 || name == "hop" && len(args) == 5 {
		args, zone = args[:len(args)-1], args[len(args)-1]
	}
	if n := len(args); n != 3 && name != "hop" && (name != "as_of" || n != 2) || n != 4 && name == "hop" {
		at.misused(name, "%s() does not take %d arguments", name, n)
	}
	var lengths []int64
	for _, n := range args[2:] {
		length := placeOf(n).check(scalar.Coerce(l.constant(n, name+"()"), sqltype.Of(sqltype.Interval)))
		ms, ok := logical.Milliseconds(length)
		if !ok || ms <= 0 {
			placeOf(n).unsupported("a length that is not a positive number of milliseconds",
				"For months and years, write GROUP BY date_trunc('month', at).")
		}
		lengths = append(lengths, ms)
	}
	table := l.tableArgument(name, args[0])
	switch name {
	case "tumble":
		return l.withWindows(name, table, args[1], zone, relation.Window{TumblingMs: lengths[0]})
	case "session":
		return l.withWindows(name, table, args[1], zone, relation.Window{SessionMs: lengths[0]})
	case "hop":
		if every, size := lengths[0], lengths[1]; l.Describe == nil && (every > size || (size-1)/every >= maxOverlap) {
			at.misused(name, "a row must be in 1 to %d windows", maxOverlap)
		}
		return l.withWindows(name, table, args[1], zone, relation.Window{EveryMs: lengths[0], HoppingMs: lengths[1]})
	}
	scan, is := table.rows.Op.(logical.Scan)
	if !is || table.rows.IsProbed() {
		placeOf(args[0]).misused(name, "as_of() takes a topic or the table of a source")
	}
	scan.Versioned, scan.AsOf, scan.TTLMs = true, l.expr(args[1]), append(lengths, foreverMs)[0]
	table.rows, table.items[0].key = l.New(scan), nil
	return table
}

// tableArgument binds an argument that is the name of a table, or a subquery.
func (l *level) tableArgument(function string, n *ast.Node) from {
	if link := n.GetSubLink(); link.GetSubLinkType() == ast.SubLinkType_EXPR_SUBLINK {
		return l.projected(l.query(link.Subselect.GetSelectStmt(), l)).item(function)
	}
	path := identifiers(n.GetColumnRef().GetFields())
	if path == nil {
		placeOf(n).misused(function, "the first argument of %s() must be the name of a table", function)
	}
	last := len(path) - 1
	v := &ast.RangeVar{Relname: path[last], Location: int32(placeOf(n))}
	if last > 0 {
		v.Catalogname, v.Schemaname = strings.Join(path[:last-1], "."), path[last-1]
	}
	return l.table(v)
}

// withWindows adds the bounds of windows to a table. They hide columns with the same names.
func (l *level) withWindows(function string, table from, column, zone *ast.Node, w relation.Window) from {
	l.names, l.rows = table.names, table.rows
	t, at := l.resolve(l.expr(column)), placeOf(column)
	switch base := t.Type.Base; {
	case t.Type.IsInteger():
		t = at.check(scalar.Cast(t, sqltype.Of(sqltype.Int8)))
	case base == sqltype.Date:
		t = at.check(scalar.Cast(t, sqltype.Of(sqltype.Timestamp)))
	case t.Type.IsNumber() || t.Type.IsText():
		at.refuse(sqlstate.Errorf(sqlstate.InvalidParameterValue, wrongTimeType, t.Type).
			WithHint("Declare the column as timestamptz, with event_time_unit = 's' if its numbers are seconds. %s",
				streamUsage(function)))
	case t.Type.Array || base != sqltype.Timestamp && base != sqltype.TimestampTZ:
		at.misused(function, wrongTimeType, t.Type)
	}
	if relation.BeginsAtMidnight(cmp.Or(w.TumblingMs, w.EveryMs)) && t.Type.Base != sqltype.Timestamp {
		w = logical.InZone(w, l.windowZone(function, at, zone))
		l.bound.NamesZone = l.bound.NamesZone || zone != nil
		l.bound.InheritsZone = l.bound.InheritsZone || zone == nil && w.Calendar != nil
	} else if zone != nil {
		placeOf(zone).misused(function, "a time zone applies only to windows of days over a timestamptz or an integer")
	}
	op := logical.Windows{Window: w, Time: t, Unit: logical.UnitOf(l.rows, t)}
	if op.Unit == codecs.Seconds {
		l.roundToSeconds(function, &op.Window)
	}
	op.Start, op.End = l.Column(relation.WindowStart, t.Type.Plain()), l.Column(relation.WindowEnd, t.Type.Plain())
	if w.SessionMs == 0 {
		l.rows = l.New(op, l.rows)
	} else if l.grouping.session == nil {
		l.grouping.session, l.grouping.sessionAt = &op, at
	} else {
		at.unsupported("a second session() in FROM", "Group each of them in a subquery.")
	}
	fields := slices.DeleteFunc(slices.Clone(table.fields), func(f field) bool {
		return f.name == relation.WindowStart || f.name == relation.WindowEnd
	})
	fields = append(fields, field{name: op.Start.Name, value: op.Start}, field{name: op.End.Name, value: op.End})
	windowed := result{rows: l.rows, fields: fields}.item(table.items[0].name)
	windowed.items[0].records = table.items[0].records
	return windowed
}

// windowZone returns the time zone of windows of days: the given argument, or else that of the tables in l.rows.
func (l *level) windowZone(function string, at place, given *ast.Node) string {
	if given != nil {
		name := placeOf(given).check(scalar.Coerce(l.constant(given, function+"()"), sqltype.Of(sqltype.Text))).Value.Str
		if _, err := codecs.ParseZone(name); err != nil {
			placeOf(given).misused(function, "%v", err)
		}
		return name
	}
	var streams, tables []string
	for _, n := range l.rows.Nodes() {
		if scan, is := n.Op.(logical.Scan); is && scan.Table.Zone != "" && scan.Table.Changes {
			tables = append(tables, scan.Table.Zone)
		} else if is && scan.Table.Zone != "" {
			streams = append(streams, scan.Table.Zone)
		}
	}
	if streams == nil {
		streams = tables
	}
	zones := slices.Compact(slices.Sorted(slices.Values(streams)))
	if len(zones) > 1 {
		at.refuse(sqlstate.Errorf(sqlstate.InvalidParameterValue, "the tables have the time zones %s",
			strings.Join(zones, " and ")).WithHint("Add a last argument to %s(), such as '%s'.", function, zones[0]))
	}
	return cmp.Or(zones...)
}

// roundToSeconds rounds up the lengths of windows whose bounds are integers of seconds, for stored queries.
func (l *level) roundToSeconds(function string, w *relation.Window) {
	for _, ms := range []*int64{&w.TumblingMs, &w.EveryMs, &w.HoppingMs, &w.SessionMs} {
		rounded := (*ms + 999) / 1000 * 1000
		if rounded != *ms {
			l.bound.Mistakes = append(l.bound.Mistakes, fmt.Sprintf("the time of %s() counts whole seconds, so a length "+
				"cannot be %d ms: write '%d seconds', or declare the column as timestamptz", function, *ms, rounded/1000))
		}
		*ms = rounded
	}
}

// assignSessions adds the bounds of sessions to the rows that are about to be grouped. Each combination of the other
// keys has sessions of its own.
func (l *level) assignSessions(keys []logical.Output, sets int) {
	op := *l.grouping.session
	bounds := logical.Reads(op.Start, op.End)
	for _, k := range keys {
		if !logical.Reads(k.Expr).Meets(bounds) {
			op.Partition = append(op.Partition, k.Expr)
		}
	}
	if len(op.Partition) == len(keys) || sets > 1 || l.rows.Free.Meets(bounds) {
		l.grouping.sessionAt.misused("session", "the bounds of sessions must be in GROUP BY, and cannot be used before it")
	}
	l.rows = l.New(op, l.rows)
}
