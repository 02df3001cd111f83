// Package sample looks at some records of the topics that a query reads. They may show that its spec does not mean what
// its author intends. If they contradict it, a new or changed query is refused, and the error names a spelling that is
// accepted whatever the records are. If later records may fit, as with an optional field, there is only a warning.
//
// Package plan says what a query expects of its records. This package knows nothing else about the query.
package sample

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"

	"leat/codecs"
	"leat/codecs/debezium"
	"leat/queries/expr"
	"leat/queries/spec"
	"leat/queries/spec/advice"
	"leat/queries/spec/lower"
	"leat/queries/spec/sqltable"
	"leat/queries/sql/scalar"
)

// Source is a topic with what a query expects of its records.
type Source struct {
	Query advice.Subject
	Table *sqltable.Definition // by which SQL reads the topic; nil if a spec does

	Topic    string
	Format   codecs.Format     // nil = JSON without frames
	Envelope bool              // the records have one
	Options  *debezium.Options // how the values in the envelope are converted; nil = only decimals

	Paths       []codecs.Path // the fields that the query reads
	Copied      []codecs.Path // those that "select" passes on as they are
	EventTime   int           // index in Paths; any other number if the event time is not a field
	Unit        codecs.TimeUnit
	Ambiguities []lower.Ambiguity
	Needs       []Need
	Members     []string // of the output rows, if these are whole records of a known type

	IsSelect      bool // the query is a SELECT, which must not wait for a sample in the usual case
	Converts      bool // its times are compared by their types
	WaitsForTimes bool // the event times decide which rows the query emits
	MergesTypes   bool // the query aggregates or joins Avro or Protobuf records, and ignores their types

	// Decode decodes fields from records. It returns nil if there is nothing to decode, or a schema is missing.
	Decode func(ctx context.Context, paths []codecs.Path, records [][]byte) *codecs.Columns
	// Converter returns a decoder for records with an envelope that converts their values, even if Options is nil.
	Converter func(paths []codecs.Path) *debezium.Decoder
}

// Need is a member of whole records that a sink names.
type Need struct {
	Member string
	Option string // of the sink, which has the name
}

// sampler decodes fields from the records that are looked at, like Source.Decode.
type sampler func(paths []codecs.Path) *codecs.Columns

// sampler gets the records once, when they are first needed.
func (s *Source) sampler(ctx context.Context, records func(topic string) [][]byte) sampler {
	values := sync.OnceValue(func() [][]byte { return records(s.Topic) })
	return func(paths []codecs.Path) *codecs.Columns {
		if len(paths) == 0 {
			return nil
		}
		return s.Decode(ctx, paths, values())
	}
}

// Mistakes describes how some records of the source contradict the query.
func (s *Source) Mistakes(ctx context.Context, records func(topic string) [][]byte) []string {
	sample := s.sampler(ctx, records)
	mistakes := s.misreadFields(sample)
	if s.WaitsForTimes && !s.statesUnit() {
		if unit := s.misreadTimes(sample); isCertain(unit) {
			mistakes = append(mistakes, MisreadTimes(s.Query, s.Topic, s.Unit, unit))
		}
	}
	mistakes = append(mistakes, s.mixedTypes(sample), s.unopenedEnvelope(sample))
	return slices.DeleteFunc(mistakes, func(text string) bool { return text == "" })
}

// Warnings returns the warnings about a new query that follow from the last records of the source.
func (s *Source) Warnings(ctx context.Context, r Reader) spec.Warnings {
	sample := s.sampler(ctx, r.Last)
	warnings := slices.Concat(s.noticeNames(sample), s.noticeNeeds(sample), s.noticeHeader(r))
	if s.Format != nil {
		warnings = append(warnings, NoticeGUIDs(s.Topic, r.Outer(s.Topic))...)
	}
	isConverted := s.Unit == codecs.UnstatedUnit && s.statesUnit() // by the decoder of its table
	if unit := s.misreadTimes(sample); unit != codecs.UnstatedUnit && !isConverted {
		warnings = append(warnings, MisreadTimes(s.Query, s.Topic, s.Unit, unit))
	}
	return warnings
}

// statesUnit reports whether the source or its table names the unit of the event times.
func (s *Source) statesUnit() bool {
	return s.Unit != codecs.UnstatedUnit || s.Table != nil && s.Table.Option("event_time_unit") != ""
}

// misreadTimes returns misread for the event times.
func (s *Source) misreadTimes(sample sampler) codecs.TimeUnit {
	if at := s.EventTime; at >= 0 && at < len(s.Paths) {
		if columns := sample(s.Paths[at : at+1]); columns != nil {
			return misread(&columns.Cols[0], columns.Rows, s.Unit)
		}
	}
	return codecs.UnstatedUnit
}

// isCertain reports whether a result of misread shows a mistake. A count of days may as well be the milliseconds since
// the start of a recording.
func isCertain(unit codecs.TimeUnit) bool { return unit != codecs.UnstatedUnit && !unit.CountsDays() }

// mixedTypes describes the record types in a sample if there are several, and the query does not tell them apart.
func (s *Source) mixedTypes(sample sampler) string {
	if !s.MergesTypes {
		return ""
	}
	var names []string
	columns := sample([]codecs.Path{codecs.RecordType})
	for row := 0; columns != nil && row < columns.Rows; row++ {
		if v := columns.Cols[0].Value(row); v.Kind == codecs.String && !slices.Contains(names, v.Str) {
			names = append(names, v.Str)
		}
	}
	slices.Sort(names)
	if len(names) < 2 {
		return ""
	}
	option := advice.Set("message", names[0])
	one, all := "add "+s.Query.Spell(option)+" to "+s.Query.Source(s.Topic), `the "filter" of that source`
	if s.Query.IsSQL {
		one, all = s.Query.AddToSource(s.Topic, option), "WHERE"
	}
	return fmt.Sprintf("topic %q has records of the types %s, which the query would mix: for one of them, %s; for "+
		"several, write record_type() in ('%s') in %s", s.Topic, ShortList(names), one, strings.Join(names, "', '"), all)
}

// Names returns the warnings about names that the query expects and the given records do not have.
func (s *Source) Names(ctx context.Context, records func(topic string) [][]byte) spec.Warnings {
	warnings := s.noticeNames(s.sampler(ctx, records))
	if s.Envelope {
		warnings = append(warnings, s.noticeColumns(s.decodeChanges(ctx, s.Paths, records(s.Topic)))...)
	}
	return warnings
}

// noticeNeeds warns about members that a sink names and whole records do not have.
func (s *Source) noticeNeeds(sample sampler) (warnings spec.Warnings) {
	var members []string
	for _, name := range s.Members {
		members = append(members, expr.FieldText(codecs.MemberPath(name)))
	}
	if members == nil && !s.Envelope && s.Needs != nil {
		members = membersOf(sample([]codecs.Path{codecs.NewPath()}), 0)
	}
	for _, n := range s.Needs {
		path := codecs.MemberPath(n.Member)
		if members == nil || slices.Contains(members, expr.FieldText(path)) {
			continue
		}
		text := fmt.Sprintf("%q of the sink names %s, which the sampled records of topic %q do not have",
			n.Option, expr.FieldText(path), s.Topic)
		if meant := meantBy(path, members); meant != "" {
			text += "; did you mean " + meant + "?"
		}
		warnings = append(warnings, text)
	}
	return warnings
}

// misread returns the unit that the numbers in a column seem to have, if that is not the unit as which they are read.
// It returns UnstatedUnit if the numbers are plausible as they are or do not agree on another unit.
func misread(times *codecs.Column, rows int, as codecs.TimeUnit) codecs.TimeUnit {
	stated := as != codecs.UnstatedUnit
	if !stated {
		as = codecs.Milliseconds
	}
	found := codecs.UnstatedUnit
	for row := range rows {
		v := times.Value(row)
		if v.IsNull() {
			continue
		}
		unit := codecs.ApparentUnit(v)
		if unit == codecs.UnstatedUnit || unit == as || stated && unit.CountsDays() ||
			found != codecs.UnstatedUnit && found != unit {
			return codecs.UnstatedUnit
		}
		found = unit
	}
	return found
}

// MisreadTimes returns a warning about event times that are read in one unit and seem to have another.
func MisreadTimes(query advice.Subject, topic string, as, seems codecs.TimeUnit) string {
	if query.IsSQL && sqlConversions[seems] != "" {
		tables := query.TablesOf(topic)
		if i := slices.IndexFunc(tables, func(d *sqltable.Definition) bool { return d.TimeColumn() != nil }); i >= 0 {
			return misreadDays(query, tables[i], as, seems)
		}
	}
	asIs := ""
	if as == codecs.UnstatedUnit {
		ms := advice.Set("event_time_unit", "ms")
		asIs = "; if they are milliseconds, state " + query.Spell(ms)
		if query.IsSQL {
			asIs = "; if they are milliseconds, run " + query.OnTable(topic, ms, query.Spell(ms))
		}
	}
	if seems == codecs.Dates {
		return fmt.Sprintf("each event time of topic %q may be a date, like 20240305, and is read as %s since 1970: write "+
			`dates like 2024-03-05, or convert a field x with "event_time": %q, with HHmmss in the format for a `+
			`time of day, and give the source a "time_zone"%s`, topic, as, seems.Conversion("x"), asIs)
	}
	if seems.CountsDays() {
		return fmt.Sprintf(`the event times of topic %q are read as %s since 1970, so they are all on 1970-01-01, and may `+
			`be %s: "event_time": %q converts a field x with such days to times in UTC, and "event_time_unit": "ms" `+
			`says that they are milliseconds`, topic, as, seems, seems.Conversion("x"))
	}
	unit := advice.Set("event_time_unit", seems.Name())
	return fmt.Sprintf("the event times of topic %q are read as %s since 1970 and seem to be %s: %s reads them so%s",
		topic, as, seems, query.OnTable(topic, unit, query.Spell(unit)+" in "+query.Source(topic)), asIs)
}

// sqlConversions has the expressions that convert a numeric column to a time, for the units that no option names.
var sqlConversions = map[codecs.TimeUnit]string{
	codecs.Dates:           "to_timestamp(rpad(%s::text, 14, '0'), 'YYYYMMDDHH24MISS')",
	codecs.SpreadsheetDays: "to_timestamp((%s - 25569) * 86400)",
	codecs.EpochDays:       "to_timestamp(%s * 86400)",
}

// misreadDays is MisreadTimes for a table of SQL and one of sqlConversions. The view has to be dropped first, because
// the table cannot change in a way that breaks it.
func misreadDays(query advice.Subject, table *sqltable.Definition, as, seems codecs.TimeUnit) string {
	name := table.TimeColumn().Name
	number, converted := scalar.QuoteName(name), scalar.QuoteName(name+"_utc")
	return fmt.Sprintf("the event times of topic %q are read as %s since 1970 and may be %s: to convert them, drop "+
		"the view %q if it exists, run ALTER TABLE %s ALTER %s TYPE numeric, ADD %s timestamptz GENERATED ALWAYS AS (%s), "+
		"SET (%s), and use %[7]s in the new view",
		table.Topic, as, seems, query.Name, sqltable.QuoteTable(table.Name), number, converted,
		fmt.Sprintf(sqlConversions[seems], number), query.Spell(advice.Set("event_time", name+"_utc")))
}
