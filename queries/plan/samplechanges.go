package plan

import (
	"bytes"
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
)

// The newest changes of a source with an envelope show the columns that its table has now.

// changes are decoded records of a source with an envelope.
type changes struct {
	// columns has the whole row, followed by the paths that were asked for.
	columns *codecs.Columns
	rows    []int // the records that have a row after the change, the newest first
	about   []debezium.Description
	plain   bool // see debezium.SkipsPlainRows
}

// newestChanges returns some of the newest changes of a source. It looks further back if the last records are all
// deletions or heartbeats.
func (n Names) newestChanges(ctx context.Context, s *source, paths []codecs.Path) (found changes) {
	for records := log.Offset(4); n.Records != nil && records <= 1024 && len(found.rows) == 0; records *= 16 {
		values, all := n.newestValues(s.topic.Name, records)
		if found = decodeChanges(ctx, s, paths, values); all {
			break
		}
	}
	return found
}

// newestValues returns up to so many of the last records of each partition, in the order of their append times. all
// means that there are no others, or that no more can be read.
func (n Names) newestValues(name string, each log.Offset) (values [][]byte, all bool) {
	const mostBytes = 8 << 20
	topic, _ := n.Topics.Topic(name)
	var records []log.Record
	size, all := 0, true
	for p := int32(0); p < topic.Partitions && size < mostBytes; p++ {
		part, err := n.Topics.Partition(name, p)
		if err != nil {
			continue
		}
		from := max(part.First, part.Next-each)
		all = all && from == part.First
		for before := log.Offset(-1); before < from && from < part.Next && size < mostBytes; {
			frames, err := n.Records.Read(name, p, from, sampleBytes, nil)
			if before = from; err != nil {
				break
			}
			cursor := frames.Records(from)
			for r, ok := cursor.Next(); ok; r, ok = cursor.Next() {
				records = append(records, log.Record{TimeMs: r.TimeMs, Value: bytes.Clone(r.Value)})
				from, size = r.Offset+1, size+len(r.Value)
			}
		}
	}
	slices.SortStableFunc(records, func(a, b log.Record) int { return cmp.Compare(a.TimeMs, b.TimeMs) })
	for i := range records {
		values = append(values, records[i].Value)
	}
	return values, all || size >= mostBytes
}

// decodeChanges decodes records, of which the last is the newest.
func decodeChanges(ctx context.Context, s *source, paths []codecs.Path, values [][]byte) changes {
	found := changes{columns: &codecs.Columns{}}
	d := s.typedDecoder(slices.Concat([]codecs.Path{{}}, paths, []codecs.Path{debezium.Op}))
	if len(values) == 0 || d.Prepare(ctx, values) != nil {
		return found
	}
	d.Decode(values, found.columns)
	found.plain = slices.Contains(d.Misfits(), debezium.SkipsPlainRows)
	for row := len(values) - 1; row >= 0; row-- {
		if slices.Contains([]string{"c", "r", "u"}, found.columns.Cols[1+len(paths)].Strs[row]) {
			found.rows, found.about = append(found.rows, row), append(found.about, d.Describe(row))
		}
	}
	return found
}

// typedDecoder returns a decoder of a source with an envelope that converts values, whatever the dialect.
func (s *source) typedDecoder(paths []codecs.Path) *debezium.Decoder {
	from := Source{Format: s.format}
	return debezium.NewTyped(paths, *cmp.Or(s.options, &debezium.Options{}), from.envelopeDecoder)
}

// rowType returns the type of the rows in the newest schema, nil if no change has one.
func (c changes) rowType() *codecs.Type {
	for _, about := range c.about {
		if about.Row != nil {
			return about.Row
		}
	}
	return nil
}

// NoticeChanges returns the warnings about a running query that come and go as its topics grow: its TableGaps, and
// those about the newest changes of the sources with an envelope, such as a column that has been renamed.
func (n Names) NoticeChanges(ctx context.Context, p *Plan) (warnings spec.Warnings) {
	for _, s := range p.stages {
		warnings = append(warnings, n.noticeChanges(ctx, s.bound, false)...)
	}
	return append(warnings, gapWarnings(n.TableGaps(ctx, p))...)
}

// noticeChanges returns warnings about the newest changes. With isNew, they include what the decoders of a running
// query report themselves.
func (n Names) noticeChanges(ctx context.Context, b *bound, isNew bool) (warnings spec.Warnings) {
	for i := range b.sources {
		if s := &b.sources[i]; s.debezium {
			newest := n.newestChanges(ctx, s, s.paths)
			if warnings = append(warnings, b.noticeColumns(i, newest)...); isNew && newest.plain {
				warnings = append(warnings, fmt.Sprintf("topic %q: %s", s.topic.Name, debezium.SkipsPlainRows))
			}
		}
	}
	return warnings
}

// noticeColumns warns about columns that the query reads and the table of source i lacks, and about values whose types
// are unknown. newest has the paths of the source. Unlike the members of other records, columns are never left out.
func (b *bound) noticeColumns(i int, newest changes) (warnings spec.Warnings) {
	s := &b.sources[i]
	if len(newest.rows) == 0 {
		return nil
	}
	about, names := newest.about[0], newest.names()
	for k, path := range s.paths {
		within, _ := debezium.Column(path)
		if len(within.Steps()) == 0 || expr.IsMeta(within) || newest.has(1+k, within, names) {
			continue
		}
		warning := fmt.Sprintf("the newest changes in topic %q have no column %s", s.topic.Name, expr.FieldText(within))
		switch meant := meantInChange(within, names); {
		case meant != "":
			warning += "; did you mean " + meant + "?"
		case about.IsDocument:
			continue // may be an optional member
		default:
			warning += "; they have " + shortList(names)
		}
		if !slices.Contains(warnings, warning) {
			warnings = append(warnings, warning)
		}
	}
	if about.Row == nil && !about.IsDocument && s.options != nil {
		warnings = append(warnings, b.noticeUntyped(i, newest)...)
	}
	return warnings
}

// names returns the columns of the newest change, or the members of all documents, in the syntax of expressions.
func (c changes) names() []string {
	rows := &codecs.Columns{}
	count := 1
	if c.about[0].IsDocument {
		count = len(c.rows)
	}
	rows.Reset(count, 1)
	for i := range count {
		rows.Cols[0].Set(i, c.columns.Cols[0].Value(c.rows[i]))
	}
	names := membersOf(rows, 0)
	for _, f := range cmp.Or(c.about[0].Row, &codecs.Type{}).Fields {
		if name := expr.FieldText(codecs.NewPath(codecs.Step{Member: f.Name})); !slices.Contains(names, name) {
			names = append(names, name)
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
func (b *bound) noticeUntyped(i int, newest changes) (warnings spec.Warnings) {
	s := &b.sources[i]
	for k, path := range s.paths {
		isTime := k == s.eventTime && b.Spec.Sources[i].Instants.Unit == codecs.UnstatedUnit ||
			slices.ContainsFunc(b.ambiguous[i], func(a expr.Ambiguity) bool {
				return a.Milliseconds && b.inRecord(a.Field).Equal(path)
			})
		isWritten := slices.ContainsFunc(b.selects, func(o Output) bool {
			_, isField := o.Expr.IsField()
			return isField && len(o.Expr.Field().Steps()) > 0 && b.inRecord(o.Expr.Field()).Equal(path)
		})
		at := slices.IndexFunc(newest.rows, func(row int) bool { return newest.columns.Cols[1+k].Kinds[row] == codecs.Int })
		if at < 0 {
			continue
		}
		v, field := newest.columns.Cols[1+k].Value(newest.rows[at]), expr.FieldText(path)
		const mostDays = 3_000_000 // beyond the year 9999
		var guess string
		switch unit := codecs.PlausibleUnit(v); {
		case unit == codecs.Microseconds && (isTime || isWritten):
			guess = fmt.Sprintf("a timestamp in microseconds: int(%s / 1000)", field)
		case isTime && v.Int() > -mostDays && v.Int() < mostDays:
			guess = fmt.Sprintf("a date in days: %s * 86400000", field)
		default:
			continue
		}
		warnings = append(warnings, fmt.Sprintf("the changes in topic %q have no schema, so their types are unknown, and %s "+
			"seems to be %s is the time in milliseconds; with value.converter.schemas.enable=true in the connector, "+
			"values are converted by their types", s.topic.Name, field, guess))
	}
	return warnings
}
