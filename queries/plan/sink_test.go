package plan

import (
	"strings"
	"testing"

	"leat/connectors"
	"leat/log/bus"
	"leat/queries/querytest/fakebus"
)

func TestSinkPlanText(t *testing.T) {
	t.Parallel()
	b := busWithIn(t, 1)
	text := planOf(t, b, `{"name":"q","source":{"topic":"in"},"sink":{"topic":"out","key":"a.b"},"late":{"topic":"l"},"on_error":{"topic":"d"}}`).String()
	if want := "  write results to topic out, key a.b\n  write late rows to topic l\n  write dead letters to topic d\n"; !strings.HasSuffix(text, want) {
		t.Errorf("got %s", text)
	}
	plan := planOf(t, b, `{"name":"q","source":{"topic":"in"},"sink":{"kv":"ns","key":["a.b","c"],"ttl_ms":5000}}`)
	if want := "  write results to kv ns, key a.b/c, for 5s\n"; !strings.HasSuffix(plan.String(), want) {
		t.Errorf("got %s", plan)
	}
	if want := `"inputs":["results"],"detail":{"kv":"ns","ttl_ms":5000}}]}`; !strings.HasSuffix(string(plan.JSON()), want) {
		t.Errorf("got %s", plan.JSON())
	}
	text = planOf(t, b, `{"name":"q","source":{"topic":"in"},"on_error":"stop"}`).String()
	if want := "  stop at the first row that fails\n"; !strings.HasSuffix(text, want) {
		t.Errorf("got %s", text)
	}
}

func TestSinkSpecs(t *testing.T) {
	t.Parallel()
	b := busWithIn(t, 2)
	if err := b.CreateTopic("narrow", 1); err != nil {
		t.Fatal(err)
	}
	if _, err := b.CreateOwned(t.Context(), "shop.orders", 2); err != nil {
		t.Fatal(err)
	}
	const grouped = `"group_by":["k","a.b"],"window":{"tumbling":10},"aggregate":{"n":"count()"},`
	for _, c := range []struct{ members, pointer, message string }{
		{`"sink":{"topic":"out","key":"x.y"}`, "", ""},
		{`"sink":{"topic":"narrow"}`, "", ""},
		{grouped + `"sink":{"topic":"narrow","key":"a.b"}`, "", ""},
		{grouped + `"late":{"topic":"narrow"}`, "", ""},
		{grouped + `"sink":{"topic":"out","key":"kk"}`, "/sink/key", `did you mean "k"?`},
		{`"select":{"z":"x"},"sink":{"topic":"out","key":"x"}`, "/sink/key", "no field"},
		{`"sink":{"topic":"in"}`, "/sink/topic", "already"},
		{`"sink":{"topic":"o"},"on_error":{"topic":"o"}`, "/on_error/topic", "already"},
		{`"sink":{"topic":"$results/1"}`, "/sink/topic", "characters"},
		{`"sink":{"topic":"` + strings.Repeat("a", 250) + `"}`, "/sink/topic", "characters"},
		{`"sink":{"topic":"` + strings.Repeat("a", 249) + `"}`, "", ""},
		{`"sink":{"topic":"shop.orders"}`, "/sink/topic", `belongs to source "shop"`},
		{`"on_error":{"topic":"shop.orders"}`, "/on_error/topic", `belongs to source "shop"`},
		{grouped + `"late":{"topic":"shop.orders"}`, "/late/topic", `belongs to source "shop"`},
		{`"sink":{}`, "/sink", "missing"},
		{`"sink":"out"`, "/sink", "string"},
		{`"sink":{"topic":"o","key":["a"]}`, "/sink/key", "string"},
		{`"sink":{"topic":"o","ttl_ms":5}`, "/sink/ttl_ms", "retention"},
		{`"sink":{"webhook":"http://x"}`, "", ""},
		{`"sink":{"webhook":"https://x/a?b=c","batch":1,"headers":{"X-Key":"v"},"secret_env":"HOOK"}`, "", ""},
		{`"sink":{"webhook":"x:80"}`, "/sink/webhook", "URL like"},
		{`"sink":{"webhook":"ftp://x"}`, "/sink/webhook", "URL like"},
		{`"sink":{"webhook":"http://x","topic":"o"}`, "/sink/topic", "whole rows"},
		{`"sink":{"webhook":"http://x","key":"x"}`, "/sink/key", "whole rows"},
		{`"sink":{"webhook":"http://x","batch":0}`, "/sink/batch", "1 to"},
		{`"sink":{"webhook":"http://x","headers":{"a b":"c"}}`, "/sink/headers/a b", "not a valid header name"},
		{`"sink":{"webhook":"http://x","headers":{"a":"b\nc"}}`, "/sink/headers/a", "control"},
		{`"sink":{"webhook":"http://x","headers":{"idempotency-key":"c"}}`, "/sink/headers/idempotency-key", "set by"},
		{`"sink":{"webhook":"http://x","secret_env":"s3cr3t!"}`, "/sink/secret_env", "variable"},
		{`"sink":{"webhook":"http://x","withdrawals":"no"}`, "/sink/withdrawals", "true or false"},
		{`"sink":{"topic":"o","key":"x","withdrawals":false}`, "/sink/withdrawals", "keep a copy"},
		{`"sink":{"kv":"o","key":"x","withdrawals":false}`, "/sink/withdrawals", "keep a copy"},
		{`"sink":{"postgres":"o","table":"t","withdrawals":false}`, "/sink/withdrawals", "keep a copy"},
		{`"sink":{"files":"o","withdrawals":false}`, "/sink/withdrawals", "keep a copy"},
		{`"sink":{"topic":"o","batch":5}`, "/sink/batch", "webhook"},
		{`"select":{"k":"x"},"sink":{"postgres":"w","table":"shop.t","key":["k"]}`, "", ""},
		{grouped + `"sink":{"postgres":"w","table":"t","key":["k","a.b","window_start"]}`, "", ""},
		{grouped + `"sink":{"postgres":"w","table":"t","key":"a"}`, "/sink/key", `no field "a"`},
		{`"select":{"k":"x"},"sink":{"postgres":"w","table":"t","key":"upper(k)"}`, "/sink/key", `no field "upper(k)"`},
		{`"sink":{"postgres":"w","table":"t"}`, "", ""},
		{`"sink":{"postgres":"w","table":"t","key":["a","b"]}`, "", ""},
		{`"sink":{"postgres":"w","table":"t","key":"a.b"}`, "/sink/key", `give it a name in "select"`},
		{`"sink":{"postgres":"w","table":"t","key":"key()"}`, "/sink/key", `give it a name in "select"`},
		{`"select":{"k":"x"},"sink":{"postgres":"w"}`, "/sink", `"table" is missing`},
		{`"select":{"k":"x"},"sink":{"postgres":"w","table":"a.b.c"}`, "/sink/table", "shop.sales"},
		{`"select":{"k":"x"},"sink":{"postgres":7,"table":"t"}`, "/sink/postgres", "string"},
		{`"select":{"k":"x"},"sink":{"postgres":"w","table":"t","topic":"o"}`, "/sink/topic", "not both"},
		{`"select":{"k":"x"},"sink":{"postgres":"w","table":"t","ttl_ms":5}`, "/sink/ttl_ms", "kv"},
		{`"sink":{"topic":"o","table":"t"}`, "/sink/table", `applies only to "postgres"`},
		{grouped + `"having":"n > 1","emit":"changes","sink":{"postgres":"w","table":"t"}`, "/sink", `"key"`},
		{`"late":{"webhook":"http://x"}`, "/late/webhook", "unknown field"},
		{`"sink":{"kv":"ns","key":"x.y","ttl_ms":5,"format":"json"}`, "", ""},
		{`"sink":{"kv":"ns","key":["x.y","z"]}`, "", ""},
		{`"sink":{"kv":"in","key":"x"}`, "", ""},
		{grouped + `"sink":{"kv":"ns","key":["k","a.b","window_start"]}`, "", ""},
		{grouped + `"sink":{"kv":"ns","key":["k","kk"]}`, "/sink/key/1", `did you mean "k"?`},
		{`"sink":{"kv":"ns"}`, "/sink", `"key" is missing`},
		{`"sink":{"kv":"ns","topic":"o","key":"k"}`, "/sink/kv", "not both"},
		{`"sink":{"kv":"a/b","key":"k"}`, "/sink/kv", "characters"},
		{`"sink":{"kv":7,"key":"k"}`, "/sink/kv", "string"},
		{`"sink":{"kv":"ns","key":[]}`, "/sink/key", "list"},
		{`"sink":{"kv":"ns","key":["a",1]}`, "/sink/key/1", "string"},
		{`"sink":{"kv":"ns","key":"k","ttl_ms":0}`, "/sink/ttl_ms", "1 to"},
		{`"sink":{"kv":"ns","key":"k","ttl_ms":"5s"}`, "/sink/ttl_ms", "milliseconds"},
		{`"late":{"kv":"ns"}`, "/late/kv", "unknown field"},
		{`"sink":{"topic":"o","format":"avro"}`, "/sink/format", "not available"},
		{`"sink":{"topic":"o","format":"xml"}`, "/sink/format", "json"},
		{`"late":{"topic":"o","key":"k"}`, "/late/key", "unknown field"},
		{`"on_error":"stop"`, "", ""},
		{`"on_error":"ignore"`, "/on_error", "topic"},
	} {
		_, _, problems := Names{Topics: b, SinkKinds: connectors.SinkKinds()}.Compile(t.Context(), []byte(`{"name":"q","source":{"topic":"in"},`+c.members+`}`))
		switch {
		case c.pointer == "" && len(problems) > 0:
			t.Errorf("%s: %v", c.members, problems)
		case c.pointer != "" && (len(problems) != 1 || problems[0].Pointer != c.pointer || !strings.Contains(problems[0].Message, c.message)):
			t.Errorf("%s: %v, want %s …%s…", c.members, problems, c.pointer, c.message)
		}
	}
}

// busWithIn returns a bus with a topic "in" that has the given number of partitions.
func busWithIn(t *testing.T, partitions int32) *fakebus.Bus {
	t.Helper()
	b := fakebus.New()
	if err := b.CreateTopic("in", partitions); err != nil {
		t.Fatal(err)
	}
	return b
}

func planOf(t *testing.T, topics bus.TopicReader, query string) *Plan {
	t.Helper()
	plan, _, problems := Names{Topics: topics, SinkKinds: connectors.SinkKinds()}.Compile(t.Context(), []byte(query))
	if plan == nil {
		t.Fatal(problems)
	}
	return plan
}
