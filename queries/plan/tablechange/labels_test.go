package tablechange

import (
	"testing"

	"leat/codecs"
	"leat/queries/spec"
)

func TestCompareLabels(t *testing.T) {
	now := &spec.SourceTable{Name: "t", NewNames: map[string]string{"former": "v"}, LabelChanges: []spec.LabelChange{
		{Column: "former", From: "old", To: "older", SchemaVersion: 1},
		{Column: "v", From: "a", To: "spare", SchemaVersion: 2},
		{Column: "v", From: "b", To: "a", SchemaVersion: 3},
		{Column: "v", From: "spare", To: "b", SchemaVersion: 4},
		{Column: "v", From: "gone", To: "gone", Removed: true, SchemaVersion: 5},
		{Column: "v", From: "back", To: "back", Removed: true, SchemaVersion: 5},
		{Column: "v", From: "back", To: "back", SchemaVersion: 6},
	}}
	for _, c := range []struct {
		text  string
		since uint64
		want  string
	}{
		{"old", 0, `the value "old" of column former of table t has been renamed to "older"`},
		{"old", 1, ""},
		{"a", 0, `the value "a" of column v of table t has been renamed to "b"`},
		{"a", 4, ""},
		{"spare", 0, ""},
		{`{x, "gone"}`, 0, `column v of table t no longer has the value "gone"`},
		{"long gone", 0, ""},
		{"back", 0, ""},
	} {
		var change Change
		paths := func(streams bool) []codecs.Path {
			if streams {
				return nil
			}
			return []codecs.Path{codecs.MemberPath("v")}
		}
		change.CompareLabels(LabelUse{Strings: []string{c.text}, Since: c.since, Paths: paths}, now)
		if change.String() != c.want {
			t.Errorf("%s since %d: the change is %q, want %q", c.text, c.since, change, c.want)
		}
	}
}
