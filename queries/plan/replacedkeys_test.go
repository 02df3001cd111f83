package plan

import (
	"strings"
	"testing"

	"leat/connectors"
)

const (
	replacesID = `"lookup":{"kv":"x","key":"id","as":"id"}`
	semiJoin   = `"join":{"type":"semi","on":[["a","a"]],"left":ORDERS,"right":LINES},`
)

// TestReplacedKeys: a field is part of the key only if it has the key column's values, however it is spelled.
func TestReplacedKeys(t *testing.T) {
	t.Parallel()
	keyed := func(key string) string { return `"source":{"topic":"orders","table":{"key":` + key + `}},` }
	for _, c := range []struct{ before, stage, want string }{
		{"", keyed(`"id"`) + replacesID + `,"select":{"x":"id"}`, "(id)"},
		{"", keyed(`"id.a"`) + replacesID + `,"select":{"x":"id.a"}`, "(id.a)"},
		{"", keyed(`"id + 1"`) + replacesID + `,"select":{"x":"id + 1"}`, "(id + 1)"},
		{"", keyed(`"[\"a-b\"]"`) + `"select":{"x":"a-b"}`, "(a-b)"},
		{"", keyed(`"[\"a.b\"]"`) + `"select":{"x":"a.b"}`, "(a.b)"},
		{"", semiJoin + replacesID + `,"select":{"x":"id","y":"left.id"}`, "y"},
		{`"p":{"source":ORDERS,"select":{"id":"a"}},`, `"source":{"query":"p"},"select":{"x":"(id)"}`, "(id)"},
		{`"p":{"source":LINES,"select":{"line":"id"}},"r":{"source":{"query":"p"},"select":{"line":"line"}},`,
			`"source":{"query":"r"},"lookup":{"kv":"x","key":"line","as":"line"}`, "(line), ((line))"},
		{"", strings.Replace(semiJoin, "ORDERS", `{"topic":"orders","table":{"key":"left.id"}}`, 1) + `"select":{"x":"left.id"}`,
			"(left.id)"},
		{"", `"source":[ORDERS,CUSTOMERS],` + replacesID + `,"select":{"x":"id"}`, "(source), (id)"},
		{`"p":{"source":{"topic":"orders"}},`, `"source":{"query":"p","table":{"key":"id"}},` + replacesID +
			`,"select":{"x":"id"}`, "(id)"},
		{`"p":{"source":ORDERS,"group_by":["id"]},`, `"source":{"query":"p"},` + replacesID + `,"select":{"x":"id"}`,
			"(id)"},

		{"", keyed(`"id"`) + replacesID, "(id)"},
		{"", keyed(`"id + 1"`) + `"select":{"x":"id + 1"}`, "x"},
		{"", keyed(`"id"`) + replacesID + `,"group_by":["id"],"select":{"x":"id"}`, "x"},
		{"", `"source":RECORDS,` + replacesID + `,"select":{"x":"key()"}`, "x"},
	} {
		text := tablesOfKeys.Replace(`{"name":"q","with":{` + c.before + `"s":{` + c.stage + `}},"source":{"query":"s"}}`)
		p, _, problems := Names{Topics: specTopics{}, SinkKinds: connectors.SinkKinds()}.Compile(t.Context(), []byte(text))
		if p == nil {
			t.Fatalf("%s: %s", text, problems)
		}
		if got := (&stageOutput{stage: p.stages[len(p.stages)-2]}).title(); got != "a table by "+c.want {
			t.Errorf("%s: %s, want the key %s", text, got, c.want)
		}
	}
}

// TestSinksWithReplacedKeys: a sink key that a lookup has replaced is refused with the remedy.
func TestSinksWithReplacedKeys(t *testing.T) {
	t.Parallel()
	for members, want := range map[string]string{
		`"source":ORDERS,` + replacesID: "but a lookup replaces that field",
		semiJoin + replacesID:           "but a lookup replaces that field",
		`"with":{"s":{"source":ORDERS}},"source":{"query":"s"},` + replacesID:                           "but a lookup replaces that field",
		`"with":{"s":{"source":ORDERS,` + replacesID + `,"select":{"id":"id"}}},"source":{"query":"s"}`: `but a lookup replaces the field "id": give its value another name in "as"`,
		`"source":ORDERS,"lookup":{"kv":"x","key":"id","as":"other"}`:                                   "",
	} {
		text := tablesOfKeys.Replace(`{"name":"q",` + members + `,"sink":{"kv":"y","key":"id"}}`)
		_, warnings, problems := Names{Topics: specTopics{}, SinkKinds: connectors.SinkKinds()}.Compile(t.Context(), []byte(text))
		got, refused := strings.Join(warnings, "\n")+problems.String(), strings.HasPrefix(want, "but")
		if (problems != nil) != refused || !strings.Contains(got, want) || want == "" && got != "" {
			t.Errorf("%s: problems %q, warnings %q", text, problems, got)
		}
	}
}

// TestSinkKeysOfUnions: several tables of a union may have the same key, unless their rows are grouped by it.
func TestSinkKeysOfUnions(t *testing.T) {
	t.Parallel()
	for members, want := range map[string]string{
		``: `add "group_by": ["id"] and aggregates`, `"group_by":["id"],"aggregate":{"a":"max(a)"},`: "",
	} {
		text := tablesOfKeys.Replace(`{"name":"q","with":{"a":{"source":ORDERS},"b":{"source":ORDERS}},` +
			`"source":[{"query":"a"},{"query":"b"}],` + members + `"sink":{"kv":"y","key":"id"}}`)
		_, _, problems := Names{Topics: specTopics{}, SinkKinds: connectors.SinkKinds()}.Compile(t.Context(), []byte(text))
		if (problems == nil) != (want == "") || !strings.Contains(problems.String(), want) {
			t.Errorf("%s: %s", text, problems)
		}
	}
}
