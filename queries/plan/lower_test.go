package plan

import (
	"fmt"
	"strings"
	"testing"

	"leat/queries/relation"
	"leat/queries/spec"
)

// rowsText describes the properties of the output of a query.
func rowsText(n *relation.Node) string {
	var key []string
	for _, c := range n.Key {
		key = append(key, c.Name)
	}
	text := fmt.Sprintf("%s, %s, by [%s]", []string{"appends", "upserts", "retracts"}[n.Changes],
		[]string{"partitioned", "by time", "unordered"}[n.Order], strings.Join(key, " "))
	if n.OneRow {
		text += ", one row"
	}
	if n.Consolidated {
		text += ", consolidated"
	}
	return text
}

// TestPropertiesOfRows: each kind of node derives the key of its rows, and how they change, without any topic.
func TestPropertiesOfRows(t *testing.T) {
	t.Parallel()
	const (
		stream = `"source":{"topic":"in"}`
		hourly = stream + `,"window":{"tumbling":"1h"},"aggregate":{"n":"count()"}`
	)
	join := func(kind, on string) string {
		return fmt.Sprintf(`"join":{"type":%q,"on":[%s],"left":ORDERS,"right":CUSTOMERS}`, kind, on)
	}
	reading := func(stage, rest string) string { return `"with":{"s":{` + stage + `}},` + rest }
	for members, want := range map[string]string{
		stream + `,"filter":"a > 1"`:                                   "appends, partitioned, by []",
		stream + `,"distinct":{"by":"a","within":"1h"}`:                "appends, by time, by []",
		stream + `,"lag":{"by":"a","values":{"b":"b"},"within":"1h"}`:  "appends, by time, by []",
		stream + `,"filter":"t < now()"`:                               "appends, unordered, by [(number)], consolidated",
		stream + `,"filter":"t > now()"`:                               "retracts, unordered, by [(number)], consolidated",
		stream + `,"top":{"by":"a","n":2}`:                             "retracts, unordered, by [(position)]",
		stream + `,"top":{"by":"a","n":1}`:                             "retracts, unordered, by [], one row",
		stream + `,"top":{"by":"a","n":1},"window":{"tumbling":"1h"}`:  "appends, by time, by [], one row",
		stream + `,"group_by":["a"],"window":{"session":"1h"}`:         "appends, by time, by [a window_start]",
		stream + `,"group_by":["a.b"],"ttl":"1h","select":{"x":"a.b"}`: "appends, by time, by [x]",

		hourly:                       "appends, by time, by [window_start], one row",
		hourly + `,"emit":"changes"`: "upserts, by time, by [window_start]",
		hourly + `,"emit":"changes","having":"n > 1"`:                 "retracts, by time, by [window_start]",
		reading(hourly+`,"emit":"changes"`, `"source":{"query":"s"}`): "retracts, unordered, by [window_start]",
		reading(hourly, `"source":{"query":"s"}`):                     "appends, by time, by [], one row",
		reading(hourly, `"source":{"query":"s","table":true}`):        "retracts, unordered, by [window_start]",

		`"source":RECORDS`:                                      "retracts, unordered, by [key()], consolidated",
		`"source":ORDERS,"filter":"t < now()"`:                  "retracts, unordered, by [id]",
		`"source":ORDERS,"select":{"id":"a"}`:                   "retracts, unordered, by [(id)], consolidated",
		`"source":ORDERS,"select":{"x":"( id )"}`:               "retracts, unordered, by [x], consolidated",
		`"source":ORDERS,` + replacesID:                         "retracts, unordered, by [(id)], consolidated",
		`"source":ORDERS,"aggregate":{"n":"count()"}`:           "retracts, unordered, by [], one row, consolidated",
		`"source":[ORDERS,CUSTOMERS]`:                           "retracts, unordered, by [(source) id]",
		`"source":[ORDERS,LINES]`:                               "retracts, unordered, by [(source) (key 1) (key 2)]",
		join("left", `["a","id"]`):                              "retracts, unordered, by [left.id]",
		join("inner", `["id","a"]`):                             "retracts, unordered, by [right.id]",
		join("left", `["id","a"]`):                              "retracts, unordered, by [left.id right.id]",
		join("anti", `["a","a"]`):                               "retracts, unordered, by [id]",
		join("semi", `["a","a"]`) + `,"select":{"x":"left.id"}`: "retracts, unordered, by [x]",

		reading(`"source":ORDERS,"group_by":["a"]`, `"join":{"type":"full","on":[["a","a"]],"left":{"query":"s"},`+
			`"right":{"query":"s"}}`): "retracts, unordered, by [left.a right.a right.(present)]",
	} {
		q, problems := Names{}.Parse([]byte(tablesOfKeys.Replace(`{"name":"q",` + members + `}`)))
		if problems != nil {
			t.Errorf("%s: %s", members, problems)
		} else if got := rowsText(q.Rows); got != want {
			t.Errorf("%s: %s, want %s", members, got, want)
		}
	}
}

// TestJoinWithComputedKey: joined rows cannot refer to a computed table key, so the query is refused with a problem.
func TestJoinWithComputedKey(t *testing.T) {
	t.Parallel()
	got := problemsOfKey(t, `"join":{"on":[["a","a"]],"left":{"topic":"orders","table":{"key":"id + 1"}},"right":ORDERS}`)
	if got != "in a join, the key of a table must be a field path or key()" {
		t.Errorf("problems %q", got)
	}
}

// TestKeysOfOtherQueries: a reader gets a unique key from the query that it reads.
func TestKeysOfOtherQueries(t *testing.T) {
	t.Parallel()
	const (
		reads    = `"source":{"query":"w"}`
		sides    = `"left":{"query":"w"},"right":{"query":"w"}`
		fullJoin = `"join":{"type":"full","on":[["a","a"]],` + sides + `}`
		groups   = `"source":ORDERS,"group_by":["a"]`
		total    = `"source":ORDERS,"aggregate":{"a":"count()"}`
	)
	for _, c := range []struct{ writer, reader, key string }{
		{`"source":ORDERS,` + replacesID + `,"select":{"x":"id"}`, reads, "(id)"},
		{`"source":ORDERS,"select":{"x":"id"}`, reads, "x"},
		{groups, fullJoin, "left.a right.a right.(present)"},
		{`"with":{"s":{` + groups + `}},"source":{"query":"s"}`, fullJoin, "left.a right.a right.(present)"},
		{`"source":ORDERS`, fullJoin, "left.id right.id"},
		{total, fullJoin, "right.(present)"},
		{total, `"join":{"type":"full",` + sides + `}`, ""},
	} {
		names := Names{Topics: specTopics{}}
		writer, _, problems := names.Compile(t.Context(), []byte(tablesOfKeys.Replace(`{"name":"w",`+c.writer+`}`)))
		if writer == nil {
			t.Fatalf("%s: %s", c.writer, problems)
		}
		names.Others = spec.Pinned{writer.AsWriter()}
		p, _, problems := names.Compile(t.Context(), []byte(`{"name":"q",`+c.reader+`}`))
		if p == nil {
			t.Fatalf("%s: %s", c.reader, problems)
		}
		if got := rowsText(p.query.Rows); !strings.Contains(got, "by ["+c.key+"]") {
			t.Errorf("%s over %s: %s, want the key %s", c.reader, c.writer, got, c.key)
		}
		if fromKeys := p.Sources[0].resultKeys().Parts; (fromKeys != nil) != (c.key == "(id)") {
			t.Errorf("%s over %s: reads %v from the keys of records", c.reader, c.writer, fromKeys)
		}
	}
}
