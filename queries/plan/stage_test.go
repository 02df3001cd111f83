package plan

import (
	"fmt"
	"strings"
	"testing"

	"leat/connectors"
	"leat/queries/querytest/fakebus"
)

// chainOf returns the fields of a spec with stages s0, s1 and so on. In body, %s is the name of the previous stage.
func chainOf(stages int, first, body string) string {
	list := []string{`"s0":` + first}
	for i := 1; i < stages; i++ {
		list = append(list, fmt.Sprintf(`"s%d":%s`, i, strings.ReplaceAll(body, "%s", fmt.Sprint("s", i-1))))
	}
	return fmt.Sprintf(`"with":{%s},"source":{"query":"s%d"}`, strings.Join(list, ","), stages-1)
}

func topicIn(t *testing.T) *fakebus.Bus {
	t.Helper()
	b := fakebus.New()
	if err := b.CreateTopic("in", 2); err != nil {
		t.Fatal(err)
	}
	return b
}

func TestInvalidStages(t *testing.T) {
	t.Parallel()
	const (
		stream = `{"source":{"topic":"in"}}`
		table  = `{"source":{"topic":"in","table":{"key":"id"}}}`
		recent = `{"topic":"in","filter":"t > now()"}`
		within = `"on":[["id","id"]],"window":{"within":"1h"}}`
	)
	for _, c := range []struct{ members, pointer, says string }{
		{`"with":{"a":{"source":{"query":"b"}},"b":{"source":{"query":"a"}}},"source":{"query":"a"}`,
			"/with/b/source/query", "a reads b reads a"},
		{`"with":{"a":{"source":{"query":"a"}}},"source":{"topic":"in"}`, "/with/a/source/query", "a reads a"},
		{`"with":{"spent":` + stream + `},"source":{"query":"spend"}`, "/source/query", `"spent"`},
		{`"source":[{"topic":"in"},{"topic":"in","table":true}]`, "/source/1", `"table": {"key": "id"}`},
		{chainOf(65, stream, `{"source":{"query":"%s"}}`), "/with/s64", "65 stages, more than 64"},
		{chainOf(12, stream, `{"source":[{"query":"%s"},{"query":"%s"}]}`), "/with/s9/source", "more than 256 times"},
		{`"source":{"topic":["in","in"]}`, "/source/topic", "union"},
		{`"with":{"a":{"source":{"topic":"in"},"sink":{"topic":"out"}}},"source":{"query":"a"}`, "/with/a/sink", "top level"},
		{`"with":{"a":` + stream + `},"source":{"query":"a","event_time":"t"}`, "/source/event_time", "reads the topic"},
		{`"with":{"a":{"source":{"topic":"in"},"select":{"total":"x"}}},"source":{"query":"a"},"filter":"totl > 1"`,
			"/filter", `rows of stage "a", which have total`},
		{`"with":{"a":` + table + `},"join":{"left":{"topic":"in"},"right":{"query":"a"},"on":[["id","id"]]}`,
			"/join/right", "the left side is a stream"},
		{`"with":{"a":` + table + `},"join":{"left":{"query":"a"},"right":{"query":"a"}}`, "/join", "at most one row"},
		{`"join":{"type":"cross","left":{"topic":"in"},"right":{"topic":"in"},"on":[["id","id"]],"window":{"within":"1h"}}`,
			"/join/type", `leave out "type" and "on"`},
		{`"with":{"a":` + table + `},"source":{"topic":"a"}`, "/source/topic", `{"query": "a"}`},
		{`"source":{"topic":"in","table":{"key":"id"}},"top":{"by":"-t","n":1,"per":["k"]},"sink":{"kv":"n","key":"k"}`,
			"/sink/key", `"group_by" instead of "top"`},
		{`"source":[` + recent + `,{"topic":"in"}]`, "/source/1", `"filter" after the union`},
		{`"source":[{"topic":"in"},` + recent + `]`, "/source/1", `"filter" after the union`},
		{`"join":{"left":` + recent + `,"right":{"topic":"in"},` + within, "/join/right", `"filter" after the join`},
		{`"join":{"left":{"topic":"in"},"right":` + recent + `,` + within, "/join/right", `"filter" after the join`},
		{`"with":{"a":{"source":{"topic":"in"},"filter":"t > now()"}},"join":{"left":{"query":"a"},` +
			`"right":{"topic":"in","table":{"ttl":"1d"}},"on":[["id","id"]]}`, "/join/right", `"filter" after the join`},
	} {
		_, _, problems := Names{Topics: topicIn(t), SinkKinds: connectors.SinkKinds()}.Compile(t.Context(), []byte(`{"name":"q",`+c.members+`}`))
		if len(problems) == 0 || problems[0].Pointer != c.pointer || !strings.Contains(problems[0].Message, c.says) {
			t.Errorf("%.200s:\n%swant %s: %s", c.members, problems, c.pointer, c.says)
		}
	}
}

// TestLongChainsCompile: each of these stages uses the one before twice, so the work would double with each of them if
// anything were resolved anew for each use.
func TestLongChainsCompile(t *testing.T) {
	t.Parallel()
	const first = `{"source":{"topic":"in","table":{"key":"id"},"envelope":"debezium"},"select":{"id":"id","x":"x"}}`
	const join = `"join":{"left":{"query":"%s"},"right":{"query":"%s"},"on":[["id","id"]]}`
	for _, body := range []string{
		`{"source":{"query":"%s"},"select":{"id":"id","x":"x + x"}}`,
		`{` + join + `,"select":{"id":"left.id","x":"[left, right]"}}`,
	} {
		p, _, problems := Names{Topics: topicIn(t), SinkKinds: connectors.SinkKinds()}.Compile(t.Context(), []byte(`{"name":"q",`+chainOf(64, first, body)+`}`))
		if len(problems) > 0 {
			t.Fatal(problems)
		}
		if nodes := len(p.Nodes()); nodes > 64*5+1 {
			t.Errorf("%s: %d nodes", body, nodes)
		}
	}
}

func TestPlanOfStages(t *testing.T) {
	t.Parallel()
	p, warnings, problems := Names{Topics: topicIn(t), SinkKinds: connectors.SinkKinds()}.Compile(t.Context(), []byte(`{"name":"q","with":{
		"spent":{"source":{"topic":"in","table":true},"group_by":["customer"],"aggregate":{"total":"sum(amount)"}},
		"idle":{"source":{"topic":"in"}}},
		"join":{"left":{"topic":"in","table":true},"right":{"query":"spent"},"on":[["customer","customer"]]},
		"select":{"share":"left.amount / right.total"}}`))
	if len(problems) > 0 || len(warnings) != 1 || !strings.Contains(warnings[0], `stage "idle" does not run`) {
		t.Fatal(problems, warnings)
	}
	var got []string
	for _, n := range p.Nodes() {
		got = append(got, strings.Join(append([]string{n.ID}, n.Inputs...), "<"))
	}
	const want = "in.source in.rows<in.source left<in.rows spent.source<in.rows spent.window<spent.source " +
		"spent.rows<spent.window right<spent.rows join<left<right select<join results<select"
	if text := strings.Join(got, " "); text != want || len(p.Sources) != 1 {
		t.Errorf("%d topics, nodes\n%s, want\n%s\n%s", len(p.Sources), text, want, p)
	}
}

// TestSourcesExcludedFromWatermark: a topic for whose watermark no step waits does not hold back the others.
func TestSourcesExcludedFromWatermark(t *testing.T) {
	t.Parallel()
	const stream, table = `"source":{"topic":"in","event_time":"t"}`, `{"topic":"in","table":true}`
	const counted = stream + `,"group_by":["k"],"aggregate":{"n":"count()"}`
	for _, c := range []struct{ stage, left, want string }{
		{counted + `,"window":{"tumbling":"1h"},"emit":"changes"`, `{"query":"s"}`, "[false true]"},
		{counted + `,"window":{"tumbling":"1h"}`, `{"query":"s","table":true}`, "[false true]"},
		{stream, `{"query":"s","table":{"key":"k"}}`, "[false true]"},
		{counted + `,"max_state_bytes":1000000`, `{"query":"s"}`, "[false false]"},
	} {
		text := fmt.Sprintf(`{"name":"q","with":{"s":{%s}},"join":{"left":%s,"right":%s,"on":[["k","k"]]}}`, c.stage,
			c.left, table)
		p, _, problems := Names{Topics: topicIn(t), SinkKinds: connectors.SinkKinds()}.Compile(t.Context(), []byte(text))
		if len(problems) > 0 {
			t.Fatal(text, problems)
		}
		if got := fmt.Sprint([]bool{p.Sources[0].Apart, p.Sources[1].Apart}); got != c.want {
			t.Errorf("%s: the sources are apart: %s, want %s", text, got, c.want)
		}
	}
}
