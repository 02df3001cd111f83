package statements

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"unicode/utf8"

	"leat/internal/howto"
	"leat/queries/engine/monitor"
	"leat/queries/manage/status"
	logs "leat/queries/output"
	"leat/queries/spec"
	"leat/queries/spec/sqltable"
	"leat/queries/sql"
	"leat/queries/sql/pgcatalog"
	"leat/queries/sql/sqltype"
	"leat/queries/stored/catalogue"
)

// inspection makes the rows of one view in leat_catalog.
type inspection struct {
	*relations
	rows     pgcatalog.Listing
	audience *status.Audience
	// The queries and the declarations that the client may read and that the statement needs.
	continuous []*catalogue.Query
	declared   []*sqltable.Definition
}

// inspect is the pgcatalog.Inspector of a request.
func (r *relations) inspect(view pgcatalog.LeatView, rows pgcatalog.Listing) error {
	if err := r.Guard.Check(Read, ""); err != nil {
		return err
	}
	in := &inspection{relations: r, rows: rows, audience: r.audience()}
	// As in List, what cannot be decoded is left out.
	in.continuous, _ = r.queries.SQL.Queries(r.ctx)
	in.declared, _ = r.queries.Tables.Declarations(r.ctx)
	in.continuous = slices.DeleteFunc(in.continuous, func(q *catalogue.Query) bool { return !rows.Needs(q.Name) })
	in.declared = slices.DeleteFunc(in.declared, func(d *sqltable.Definition) bool { return !rows.Needs(d.Name) })
	switch view {
	case pgcatalog.Objects:
		return in.objects()
	case pgcatalog.Dependencies:
		return in.dependencies()
	case pgcatalog.Status:
		return in.eachQuery(in.status)
	case pgcatalog.LateRows:
		return in.eachQuery(func(q *catalogue.Query) error { return in.rejects(q, logs.Late) })
	}
	return in.eachQuery(func(q *catalogue.Query) error { return in.rejects(q, logs.Dead) })
}

func (in *inspection) eachQuery(add func(*catalogue.Query) error) (err error) {
	for i := 0; i < len(in.continuous) && err == nil; i++ {
		err = cmp.Or(add(in.continuous[i]), in.ctx.Err())
	}
	return err
}

func (in *inspection) objects() (err error) {
	add := func(name, kind string, definition any) {
		if err == nil {
			err = in.rows.Add(map[string]any{"name": name, "kind": kind, "definition": definition})
		}
	}
	kinds := in.queries.Tables.TableKinds(in.ctx)
	for _, name := range slices.Sorted(maps.Keys(kinds)) {
		switch {
		case !in.rows.Needs(name):
		case kinds[name] == sqltable.Topic:
			add(name, "topic", nil)
		case kinds[name] == sqltable.Source:
			add(name, "source table", nil)
		}
	}
	for _, d := range in.declared {
		add(d.Name, strings.ToLower(string(objectOf(d).kind)), func() any { return in.statementOfDeclared(in.ctx, d) })
	}
	for _, q := range in.continuous {
		add(q.Name, "materialized view", func() any {
			text, err := in.statementOfQuery(in.ctx, q.Name)
			if err != nil { // it has no SQL, or a sink that the client may not see
				return nil
			}
			return text
		})
	}
	return err
}

func (in *inspection) dependencies() error {
	add := func(name string, reads []string) (err error) {
		slices.Sort(reads)
		for _, other := range slices.Compact(reads) {
			if err == nil && !in.audience.Hides(other) {
				err = in.rows.Add(map[string]any{"name": name, "reads": other})
			}
		}
		return err
	}
	for _, d := range in.declared {
		if err := cmp.Or(add(d.Name, in.readsOfDeclared(d)), in.ctx.Err()); err != nil {
			return err
		}
	}
	return in.eachQuery(func(q *catalogue.Query) error { return add(q.Name, readsOfQuery(q)) })
}

// readsOfDeclared returns nil for a view that the client cannot read now.
func (in *inspection) readsOfDeclared(d *sqltable.Definition) []string {
	if d.Kind == sqltable.View {
		tables := in.queries.SQL.Tables(in.ctx, true)
		if q := in.bindStored(in.queries.SQL.Explicit(in.ctx, d).Select, tables); q != nil {
			return namedTables(q, tables)
		}
	} else if d.Topic != d.Name {
		return []string{d.Topic}
	}
	return nil
}

const namespaceSchema = "kv."

// readsOfQuery returns what the running version of a query names.
func readsOfQuery(q *catalogue.Query) (names []string) {
	if q.Parsed == nil {
		return nil
	}
	if s := q.Parsed.Statement; s != nil {
		names = namedTables(s.Query, s.Tables)
	} else {
		for _, name := range q.Parsed.Namespaces {
			names = append(names, namespaceSchema+name)
		}
	}
	for _, s := range q.Parsed.Topics() {
		switch {
		case s.SQLName != "" && q.Parsed.Statement != nil: // the statement may read it through a view
		case s.Writer != nil:
			names = append(names, s.Writer.Name)
		case s.Values == nil:
			names = append(names, s.Topic)
		}
	}
	return names
}

func namedTables(q *sql.Query, tables *sqltable.Catalog) (names []string) {
	for _, t := range q.Named {
		switch d := tables.Definition(t); {
		case d == nil || d.Kind == sqltable.Stage:
		case d.Kind == sqltable.Namespace:
			names = append(names, namespaceSchema+d.Name)
		default:
			names = append(names, d.Name)
		}
	}
	return names
}

func (in *inspection) status(q *catalogue.Query) error {
	s := in.queries.Status.Listed(in.ctx, q)
	var lag int64
	var watermark any
	for _, p := range s.Partitions {
		lag += p.Lag
		if p.Holds && p.Watermark != nil {
			watermark = timestampOf(*p.Watermark)
		}
	}
	why := sync.OnceValue(func() *monitor.Wait { return in.audience.Wait(in.queries.Status.WhyNoRows(in.ctx, q.Name)) })
	ofWait := func(text func(*monitor.Wait) string) func() any {
		return func() any {
			if why() == nil {
				return nil
			}
			return asText(text(why()))
		}
	}
	return in.rows.Add(map[string]any{
		"name": q.Name, "state": s.State, "rebuilding": s.Rebuild != nil, "lag": lag, "watermark": watermark,
		"rows_in": s.Rows.In, "rows_out": s.Rows.Out, "late": s.Rows.Late,
		"dead_letters": s.Rows.DeadLettered + s.Rows.FailedPanes,
		"reason":       ofWait(func(w *monitor.Wait) string { return w.Reason }),
		"message":      ofWait(func(w *monitor.Wait) string { return howto.Statements(w.Message + "; " + w.Advice) }),
	})
}

// timestampOf returns nil for milliseconds that timestamptz cannot hold.
func timestampOf(ms int64) any {
	v, err := sqltype.Of(sqltype.TimestampTZ).Parse(spec.InstantText(ms))
	if err != nil {
		return nil
	}
	return v
}

// maxRejects is how many late rows or dead letters of each query are shown.
const maxRejects = 1000

func (in *inspection) rejects(q *catalogue.Query, of logs.Log) error {
	writers := map[string]string{} // by the internal topics that have their results
	if q.Parsed != nil {
		for _, s := range q.Parsed.Topics() {
			if s.Writer != nil {
				writers[s.Topic] = s.Writer.Name
			}
		}
	}
	return in.queries.Logs.NewestRejects(q, of, maxRejects, func(r *logs.Reject) error {
		if of == logs.Late {
			r.Reason = fmt.Sprintf("its event time is %s, and the watermark had reached %s",
				spec.InstantText(r.EventTime), spec.InstantText(r.Watermark))
		}
		row := map[string]any{
			"name": q.Name, "reason": asText(in.audience.Text(r.Reason)),
			"record": func() any { return asText(string(r.Value)) },
		}
		if writer := writers[r.Topic]; r.Topic != "" && (writer == "" || !in.audience.Hides(writer)) {
			row["topic"] = cmp.Or(writer, r.Topic)
		}
		if r.Partition != nil && r.Offset != nil {
			row["record_partition"], row["record_offset"] = *r.Partition, *r.Offset
		}
		return in.rows.Add(row)
	})
}

// asText writes the bytes that the type text cannot hold as \xNN.
func asText(s string) string {
	if utf8.ValidString(s) && !strings.Contains(s, "\x00") {
		return s
	}
	var b strings.Builder
	for len(s) > 0 {
		r, size := utf8.DecodeRuneInString(s)
		if r == 0 || r == utf8.RuneError && size == 1 {
			fmt.Fprintf(&b, `\x%02x`, s[0])
		} else {
			b.WriteString(s[:size])
		}
		s = s[size:]
	}
	return b.String()
}
