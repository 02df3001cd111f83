package sample

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"leat/codecs"
	"leat/codecs/debezium"
	"leat/log"
	"leat/queries/expr"
	"leat/queries/spec"
	"leat/queries/spec/advice"
	"leat/queries/spec/lower"
	"leat/queries/spec/sqltable"
	"leat/queries/sql/scalar"
)

// The newest changes of a source with an envelope show the columns that its table has now.

// changes are decoded records of a source with an envelope.
type changes struct {
	// columns has the whole row, followed by the paths that were asked for.
	columns *codecs.Columns
	rows    []int // the records that have a row after the change, the newest first
	about   []debezium.Description
}

// newestChanges returns some of the newest changes of a source. It looks further back if the last records are all
// deletions or heartbeats.
func (s *Source) newestChanges(ctx context.Context, r Reader, paths []codecs.Path) (found changes) {
	for records := log.Offset(4); r.records != nil && records <= 1024 && len(found.rows) == 0; records *= 16 {
		values, all := r.newestValues(s.Topic, records)
		found = s.decodeChanges(ctx, paths, values)
		if all {
			break
		}
	}
	return found
}

// decodeChanges decodes records, of which the last is the newest.
func (s *Source) decodeChanges(ctx context.Context, paths []codecs.Path, values [][]byte) changes {
	found := changes{columns: &codecs.Columns{}}
	d := s.Converter(slices.Concat([]codecs.Path{{}}, paths, []codecs.Path{debezium.Op}))
	if len(values) == 0 || d.Prepare(ctx, values) != nil {
		return found
	}
	d.Decode(values, found.columns)
	for row := len(values) - 1; row >= 0; row-- {
		if slices.Contains([]string{"c", "r", "u"}, found.columns.Cols[1+len(paths)].Strs[row]) {
			found.rows, found.about = append(found.rows, row), append(found.about, d.Describe(row))
		}
	}
	return found
}

// RowType returns the type of the rows in the newest changes of a source with an envelope, nil if they have no schema.
// found is false if there are no such changes.
func (s *Source) RowType(ctx context.Context, r Reader) (_ *codecs.Type, found bool) {
	newest := s.newestChanges(ctx, r, nil).about
	for _, about := range newest {
		if about.Row != nil {
			return about.Row, true
		}
	}
	return nil, newest != nil
}

// Changes returns warnings about the newest changes of a source with an envelope, such as a column that has been
// renamed.
func (s *Source) Changes(ctx context.Context, r Reader) spec.Warnings {
	if !s.Envelope {
		return nil
	}
	return s.noticeColumns(s.newestChanges(ctx, r, s.Paths))
}

// Misfit returns the warning for one of the Misfits of the decoder of a topic.
func Misfit(query advice.Subject, topic, misfit string) string {
	warning := fmt.Sprintf("topic %q: %s", topic, misfit)
	if tables := query.TablesOf(topic); tables != nil && codecs.IsTypeMisfit(misfit) {
		return warning + "; a value that does not fit its column is a dead letter: " + retypeAdvice(query, tables[0])
	}
	return warning
}

// retypeAdvice says how a query in SQL gets the new type of a column, and computes its rows again.
func retypeAdvice(query advice.Subject, table *sqltable.Definition) string {
	switch {
	case table.Kind == sqltable.Declared:
		return "change the type with ALTER TABLE " + sqltable.QuoteTable(table.Name) + " ALTER COLUMN … TYPE …"
	case query.IsSQL: // an unchanged statement would do nothing
		return "add a cast of the column to its new type with " + query.Recompute()
	}
	return query.Recompute() + " adopts the new type"
}

// noticeColumns warns about columns that the query reads and the table lacks, and about values whose types
// are unknown. newest has the paths of the source. Unlike the members of other records, columns are never left out.
func (s *Source) noticeColumns(newest changes) (warnings spec.Warnings) {
	if len(newest.rows) == 0 {
		return nil
	}
	about, members := newest.about[0], newest.members()
	names := spelled(members, fieldText)
	for k, path := range s.Paths {
		within, _ := debezium.Column(path)
		if len(within.Steps()) == 0 || expr.IsMeta(within) || newest.has(1+k, within, names) {
			continue
		}
		warning := fmt.Sprintf("the newest changes in topic %q have no column %s", s.Topic, expr.FieldText(within))
		meant := meantInChange(within, names)
		if s.Table != nil { // SQL cannot read the members of the envelope
			meant = meantBy(within, names)
		}
		switch {
		case meant != "" && s.Query.IsSQL && s.Table != nil:
			warning += "; " + s.columnAdvice(path, meant, "", members)
		case meant != "":
			warning += "; did you mean " + meant + "?"
		case about.IsDocument:
			continue // may be an optional member
		case s.Table != nil:
			warning += "; they have " + ShortList(spelled(members, scalar.QuoteName))
		default:
			warning += "; they have " + ShortList(names)
		}
		if !slices.Contains(warnings, warning) {
			warnings = append(warnings, warning)
		}
	}
	if about.Row == nil && !about.IsDocument {
		warnings = append(warnings, s.noticeUntyped(newest)...)
	}
	return warnings
}

// members returns the names of the columns of the newest change, or of the members of all documents.
func (c changes) members() []string {
	rows := &codecs.Columns{}
	count := 1
	if c.about[0].IsDocument {
		count = len(c.rows)
	}
	rows.Reset(count, 1)
	for i := range count {
		rows.Cols[0].Set(i, c.columns.Cols[0].Value(c.rows[i]))
	}
	names := memberNames(rows, 0)
	for _, f := range cmp.Or(c.about[0].Row, &codecs.Type{}).Fields {
		if !slices.Contains(names, f.Name) {
			names = append(names, f.Name)
		}
	}
	return names
}

// has reports whether the table has the column that a path begins with. column has the values at the path. Without a
// schema, any of the changes may have it, because Connect can be told to leave nulls out.
func (c changes) has(column int, within codecs.Path, names []string) bool {
	if slices.Contains(names, expr.FieldText(codecs.NewPath(within.Steps()[0]))) {
		return true
	}
	rows := c.rows
	if c.about[0].Row != nil {
		rows = rows[:1]
	}
	return slices.ContainsFunc(rows, func(row int) bool { return c.columns.Cols[column].Kinds[row] != codecs.Missing })
}

// meantInChange is meantBy, and also knows the members of the envelope.
func meantInChange(path codecs.Path, names []string) string {
	steps := path.Steps()
	for len(steps) > 1 && (steps[0].Member == "payload" || steps[0].Member == "after") {
		steps = steps[1:]
	}
	rest := codecs.NewPath(steps...)
	switch text := expr.FieldText(rest); {
	case slices.Contains(names, expr.FieldText(codecs.NewPath(steps[0]))):
		return text
	case text == "op":
		return "operation()"
	case text == "ts_ms", text == "source.ts_ms":
		return "change_time()"
	case steps[0].Member == "before":
		return "before()" + strings.TrimPrefix(text, "before")
	}
	return meantBy(rest, names)
}

// noticeUntyped warns if changes without a schema have a number that is probably a time in another unit than
// milliseconds: if the query reads it as a time, or writes it out and it looks like one.
func (s *Source) noticeUntyped(newest changes) (warnings spec.Warnings) {
	for k, path := range s.Paths {
		isTime := k == s.EventTime && !s.statesUnit() ||
			slices.ContainsFunc(s.Ambiguities, func(a lower.Ambiguity) bool { return a.Milliseconds && a.InRecord.Equal(path) })
		isWritten := slices.ContainsFunc(s.Copied, path.Equal)
		at := slices.IndexFunc(newest.rows, func(row int) bool { return newest.columns.Cols[1+k].Kinds[row] == codecs.Int })
		if at < 0 {
			continue
		}
		v, field := newest.columns.Cols[1+k].Value(newest.rows[at]), expr.FieldText(path)
		const mostDays = 3_000_000 // beyond the year 9999
		var guess, remedy string
		switch unit := codecs.PlausibleUnit(v); {
		case unit == codecs.Microseconds && (isTime || isWritten):
			guess, remedy = "a timestamp in microseconds", fmt.Sprintf(": int(%s / 1000) is the time in milliseconds", field)
			if s.Table != nil { // SQL gets here only for its event time
				option := advice.Set("event_time_unit", unit.Name())
				remedy = `: ` + s.Query.OnTable(s.Topic, option, s.Query.Spell(option)+" in "+s.Query.Source(s.Topic)) +
					` converts it`
			}
		case isTime && v.Int() > -mostDays && v.Int() < mostDays:
			guess = "a date in days"
			if s.Table == nil { // a table with an envelope cannot have a generated column
				remedy = fmt.Sprintf(": %s * 86400000 is the time in milliseconds", field)
			}
		default:
			continue
		}
		warnings = append(warnings, fmt.Sprintf("the changes in topic %q have no schema, so their types are unknown, and %s "+
			"seems to be %s%s; with value.converter.schemas.enable=true in the connector, "+
			"values are converted by their types", s.Topic, field, guess, remedy))
	}
	return warnings
}
