package queries

import (
	"context"
	"encoding/json"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"leat/codecs/formats"
	"leat/codecs/formatstest"
	"leat/log/bus"
	"leat/queries/manage"
	"leat/queries/querytest"
	"leat/queries/spec"
	"leat/queries/stored/catalogue"
)

// storeSpec puts a query "q" into the catalogue without checks, as an older release may have stored it.
func (m *managed) storeSpec(stamp catalogue.Stamp, text string) {
	m.t.Helper()
	err := m.catalogue.Change(m.t.Context(), func(t *bus.Txn, ids *catalogue.IDs) (bool, error) {
		v := catalogue.Version{ID: ids.Next(), Spec: json.RawMessage(text), Shard: m.bus.NewShard(""), Stamp: stamp}
		return false, catalogue.Put(t, catalogue.Entry{Name: "q", Version: v})
	})
	if err != nil {
		m.t.Fatal(err)
	}
}

// TestResendIsNeverRefused: each call accepts a query's existing spec, even if that spec would be refused for a new
// query.
func TestResendIsNeverRefused(t *testing.T) {
	t.Parallel()
	for reason, members := range map[string]string{
		"never true":   `"source":{"topic":"in"},"filter":"string(a) == 1"`,
		"no topic":     `"source":{"topic":"gone"}`,
		"no field":     `"source":{"topic":"typed"},"select":{"a":"removed"}`,
		"is empty":     `"source":{"topic":"in"},"group_by":[{"x":""}],"window":{"tumbling":10},"aggregate":{"n":"count()"}`,
		"/sink/":       `"source":{"topic":"in"},"sink":{"webhook":"http://127.0.0.1:1/x","secret_env":"NOT_ALLOWED"}`,
		"/retired: un": `"source":{"topic":"in"},"retired":1`,
	} {
		t.Run(reason, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				b, registry := querytest.Bus(t, nil), formatstest.New()
				registry.Put("typed-value", "AVRO", readAvro)
				if err := b.CreateTopic("typed", 1); err != nil {
					t.Fatal(err)
				}
				m := startManager(t, b, "one", func(c *manage.ManagerConfig) { c.Formats = formats.New(registry) })
				m.stop()
				m.storeSpec(catalogue.Stamp{}, `{"name":"q",`+members+`}`)
				checkResend(t, m, members, reason)
			})
		})
	}
}

func checkResend(t *testing.T, m *managed, members, reason string) {
	calls := map[string]func(context.Context, []byte) (string, spec.Warnings, bool, error){
		"create": m.Changes.Create, "edit": m.Changes.Edit, "rebuild": m.Changes.Rebuild,
	}
	for verb, call := range calls {
		text := "// " + verb + "\n{ " + members + ",\n \"name\": \"q\" }"
		name, warnings, existing, err := call(t.Context(), []byte(text))
		if err != nil || name != "q" || !existing || !strings.Contains(strings.Join(warnings, "\n"), reason) {
			t.Errorf("%s: %q, %q, %t, %v", verb, name, warnings, existing, err)
		}
		if slices.ContainsFunc(warnings, saysNotRebuilt) != (verb == "rebuild") {
			t.Errorf("%s: warnings %q", verb, warnings)
		}
		if q, _ := m.catalogue.Find("q"); q.ID != "1" || q.Rebuild != nil || (q.Text == text) != (verb != "create") {
			t.Errorf("after %s: %+v", verb, q.Entry)
		}
		for _, other := range []string{`"name":"r"`, `"name":"q","max_state_bytes":1`, `"name":"q","name":"q"`} {
			if _, _, _, err := call(t.Context(), []byte(`{`+other+`,`+members+`}`)); err == nil {
				t.Errorf("%s accepts %s", verb, other)
			}
		}
	}
	if warnings, err := m.Changes.Validate(t.Context(), []byte(`{"name":"q",`+members+`}`)); err != nil || warnings == nil {
		t.Errorf("validate: %q, %v", warnings, err)
	}
}

// TestResendDuringRebuild: resending the spec of a rebuild lets it continue, and resending the current spec cancels it,
// even if neither compiles.
func TestResendDuringRebuild(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		b := querytest.Bus(t, nil)
		m := startManager(t, b, "one")
		m.stop()
		m.create(liveSpec)
		next := strings.Replace(liveSpec, "count()", "count(k)", 1)
		if _, _, _, err := m.Changes.Rebuild(t.Context(), []byte(next)); err != nil {
			t.Fatal(err)
		}
		if err := b.DeleteTopic(t.Context(), "in"); err != nil {
			t.Fatal(err)
		}
		for _, text := range []string{next, liveSpec} {
			_, _, _, err := m.Changes.Rebuild(t.Context(), []byte(text))
			if q, _ := m.catalogue.Find("q"); err != nil || (q.Rebuild != nil) != (text == next) {
				t.Errorf("%s: %v, %+v", text, err, q.Entry)
			}
		}
	})
}
