package plan

import (
	"strings"
	"testing"
	"time"

	"leat/codecs"
	"leat/queries/spec"
)

// TestTypesOfColumns: each kind of node derives the types of its columns from those of its inputs. A time from a table
// stays one, so that operations on it are chosen by its type.
func TestTypesOfColumns(t *testing.T) {
	t.Parallel()
	text := func(l codecs.Logical) *codecs.Type {
		return &codecs.Type{Kinds: codecs.Kinds(codecs.String), Logical: l}
	}
	names := Names{Topics: everyTopic{}, Tables: spec.PinnedTables{{
		Topic: "db.t", Name: "t", Key: []string{"id"}, Row: &codecs.Type{Kinds: codecs.Kinds(codecs.Object), Fields: []codecs.TypeField{
			{Name: "id", Type: codecs.ScalarType(codecs.Kinds(codecs.Int))},
			{Name: "day", Type: text(codecs.LogicalDate)},
			{Name: "at", Type: text(codecs.LogicalTimestamp)},
			{Name: "span", Type: text(codecs.LogicalInterval)},
			{Name: "days", Type: &codecs.Type{Kinds: codecs.Kinds(codecs.Array), Items: text(codecs.LogicalDate)}},
		}},
	}}}
	sources := strings.NewReplacer("TABLE", `{"topic":"db.t","table":true}`, "STREAM", `{"topic":"db.t"}`,
		"UNNEST", `"unnest":{"path":"days","as":"d"}`)
	for _, c := range []struct{ members, column, want string }{
		{`"source":TABLE`, "day", "date"},
		{`"source":TABLE,"filter":"at < now()"`, "span", "interval"},
		{`"source":TABLE,"select":{"x":"at + span"}`, "x", "timestamptz"},
		{`"source":TABLE,"group_by":["day"],"aggregate":{"x":"sum(span)"}`, "day", "date"},
		{`"source":TABLE,"group_by":["day"],"aggregate":{"x":"sum(span)"}`, "x", "interval or null"},
		{`"source":TABLE,"top":{"by":"at","n":2}`, "at", "timestamptz"},
		{`"join":{"type":"left","on":[["id","id"]],"left":TABLE,"right":TABLE}`, "right.day", "date or null"},
		{`"join":{"type":"semi","on":[["id","id"]],"left":TABLE,"right":TABLE}`, "day", "date"},
		{`"source":STREAM,"lag":{"by":"id","values":{"x":"day"},"within":"1h"}`, "x", "date or null"},
		{`"source":STREAM,UNNEST`, "d", "date or null"},
		{`"with":{"s":{"source":STREAM}},"source":{"query":"s"},UNNEST,"select":{"x":"at + span"}`, "x", "timestamptz"},
		{`"with":{"a":{"source":TABLE,"select":{"x":"day"}},"b":{"source":TABLE,"select":{"x":"at"}}},` +
			`"source":[{"query":"a"},{"query":"b"}]`, "x", "timestamptz"},
	} {
		p, _, problems := names.Compile(t.Context(), []byte(`{"name":"q",`+sources.Replace(c.members)+`}`))
		if p == nil {
			t.Fatalf("%s: %s", c.members, problems)
		}
		path, _ := codecs.ParsePath(c.column)
		column := p.last().rows.Type(path)
		got := column.Of.Logical.String()
		if column.Of.Kinds.Has(codecs.Null) {
			got += " or null"
		}
		if got != c.want || column.Changes == nil || !column.Changes.OfTables || column.Zone != time.UTC {
			t.Errorf("%s: %s is %s with %+v in %v, want %s from a table", c.members, c.column, got, column.Changes, column.Zone, c.want)
		}
	}
}
