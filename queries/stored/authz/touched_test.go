package authz

import (
	"slices"
	"testing"

	"leat/connectors"
	"leat/queries/stored/catalogue"
)

// TestTouched: whatever a spec reads or writes is found, in specs with mistakes too.
func TestTouched(t *testing.T) {
	t.Parallel()
	for spec, want := range map[string][]string{
		`{"name":"q","source":{"topic":"in"},"lookup":{"kv":"side","key":"k","as":"v"},` +
			`"sink":{"topic":"out"},"late":{"topic":"l"},"on_error":{"topic":"e"}}`: {"in", "side", "out", "l", "e"},
		`{"join":{"left":{"topic":"a"},"right":{"topic":"b"}},` +
			`"sink":{"kv":"space","key":"k"},"on_error":"stop"}`: {"a", "b", "space"},
		`{"name":"q","source":{"topic":"in"},"sink":{"topic":"out","frmat":"avro"},` +
			`"select":{"topic":"\"x\""}}`: {"in", "out"},
		`{"name":"q","source":{"topic":"in"},"sink":{"files":"lake","path":"shop/orders/"}}`: {"in", "shop/orders"},
		`{"name":"q","source":{"topic":"in"},"sink":{"files":"lake"}}`:                       {"in", "q"},
		`[`: nil, `[]`: nil, `{}`: nil,
	} {
		if got := TouchedBySpec([]byte(spec), connectors.SinkKinds()); !slices.Equal(got.Topics, want) {
			t.Errorf("%s: %q, want %q", spec, got.Topics, want)
		}
	}
	q := catalogue.Parse(catalogue.Entry{Version: catalogue.Version{
		Spec: []byte(`{"name":"q","source":{"topic":"in"}}`), Formats: []string{"7/2/a/b-value", "json", ""},
	}}, connectors.SinkKinds())
	if got := TouchedByQuery(q); !slices.Equal(got.Subjects, []string{"a/b-value"}) {
		t.Errorf("subjects %q", got.Subjects)
	}
}
