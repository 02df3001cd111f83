package queries

import (
	"context"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"leat/codecs"
	"leat/codecs/formats"
	"leat/codecs/formatstest"
	"leat/connectors"
	"leat/internal/fault"
	"leat/queries/manage"
	"leat/queries/node/supervisor"
	"leat/queries/plan"
	"leat/queries/querytest"
)

// Three versions of a schema: v2 adds a field and widens another, and v3 drops one.
const (
	eventV1 = `{"type":"record","name":"Event","fields":[{"name":"t","type":{"type":"long","logicalType":"timestamp-millis"}},` +
		`{"name":"k","type":"string"},{"name":"v","type":"int"},{"name":"old","type":"string"}]}`
	eventV2 = `{"type":"record","name":"Event","fields":[{"name":"t","type":{"type":"long","logicalType":"timestamp-millis"}},` +
		`{"name":"extra","type":["null","string"],"default":null},{"name":"k","type":"string"},{"name":"v","type":"long"},{"name":"old","type":"string"}]}`
	eventV3 = `{"type":"record","name":"Event","fields":[{"name":"v","type":"long"},{"name":"k","type":"string"},{"name":"t","type":"long"}]}`
)

// TestTopicEvolves: a topic's schema changes under a running query. The query keeps its pinned schema, also across
// restarts of the process, until the query itself is restarted.
func TestTopicEvolves(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		registry := formatstest.New()
		v1 := registry.Put("in-value", "AVRO", eventV1)
		b := querytest.Bus(t, []string{querytest.Avro(t, v1, eventV1, `{"t":1,"k":"a","v":1,"old":"x"}`)})
		withFormats := func(c *manage.ManagerConfig) { c.Formats = formats.New(registry) }
		m := startManager(t, b, "one", withFormats)
		m.create(`{"name":"q","source":{"topic":"in"}}`)
		rows := []string{`{"t":1,"k":"a","v":1,"old":"x"}`}
		m.wantResults(rows...)

		registry.Lag() // of this node behind the node that registers the schema
		v2 := registry.Put("in-value", "AVRO", eventV2)
		querytest.Append(t, b, 0, querytest.Avro(t, v2, eventV2, `{"t":2,"k":"b","v":2,"old":"y","extra":"z"}`), querytest.Avro(t, 0, eventV1, `{"t":3,"k":"c","v":3,"old":"z"}`))
		rows = append(rows, `{"t":2,"k":"b","v":2,"old":"y"}`, `{"t":3,"k":"c","v":3,"old":"z"}`)
		m.wantResults(rows...)
		if s := m.status("q"); len(s.Warnings) > 0 {
			t.Errorf("a wider number causes the warnings %q", s.Warnings)
		}
		m.stop()

		m = startManager(t, b, "two", withFormats)
		querytest.Append(t, b, 0, querytest.Avro(t, 0, eventV1, `{"t":4,"k":"d","v":4,"old":"o"}`))
		rows = append(rows, `{"t":4,"k":"d","v":4,"old":"o"}`)
		m.wantResults(rows...)
		plan, err := m.Status.Plan(t.Context(), "q", "text")
		if err != nil || !strings.Contains(string(plan), "format: avro, schema in-value version 1") {
			t.Errorf("plan %s, %v", plan, err)
		}
		m.must(m.restartAnyway)
		if plan, err = m.Status.Plan(t.Context(), "q", "text"); err != nil || !strings.Contains(string(plan), "format: avro, schema in-value version 2") {
			t.Errorf("plan after a restart of the query %s, %v", plan, err)
		}
		synctest.Wait()
		if s := m.status("q"); s.Rows.In != 4 || len(s.Warnings) > 0 {
			t.Errorf("version 2 reads all, and the status is %+v", s)
		}
		m.stop()
	})
}

// Two versions of a nested schema. The second widens fields that a query may or may not use.
const (
	tripV1 = `{"type":"record","name":"Trip","fields":[{"name":"t","type":"long"},{"name":"legs","type":{"type":"array","items":
		{"type":"record","name":"Leg","fields":[{"name":"from","aliases":["origin"],"type":"string"},{"name":"miles","type":"int"},
			{"name":"class","type":{"type":"enum","name":"Class","symbols":["OTHER","Y"],"default":"OTHER"}},{"name":"seat","type":"int"}]}}}]}`
	tripV2 = `{"type":"record","name":"Trip","fields":[{"name":"t","type":"long"},{"name":"legs","type":{"type":"array","items":
		{"type":"record","name":"Leg","fields":[{"name":"origin","type":"string"},{"name":"miles","type":"int"},
			{"name":"class","type":{"type":"enum","name":"Class","symbols":["Y","J"]}},{"name":"seat","type":"string"}]}}}]}`
)

// TestNestedEvolution: nested fields of a schema change under a running query. Unused fields may change in any way. For
// used fields, aliases and defaults apply, and an incompatible change causes a warning.
func TestNestedEvolution(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		registry := formatstest.New()
		v1 := registry.Put("in-value", "AVRO", tripV1)
		b := querytest.Bus(t, []string{querytest.Avro(t, v1, tripV1, `{"t":1,"legs":[{"from":"JFK","miles":1,"class":"Y","seat":7}]}`)})
		m := startManager(t, b, "one", func(c *manage.ManagerConfig) { c.Formats = formats.New(registry) })
		m.create(`{"name":"q","source":{"topic":"in"},"filter":"t < 3","select":{"from":"legs[0].from","class":"legs[0].class"}}`)
		rows := []string{`{"from":"JFK","class":"Y"}`}
		m.wantResults(rows...)
		v2 := registry.Put("in-value", "AVRO", tripV2)
		querytest.Append(t, b, 0, querytest.Avro(t, v2, tripV2, `{"t":2,"legs":[{"origin":"EWR","miles":2,"class":"J","seat":"7A"}]}`))
		rows = append(rows, `{"from":"EWR","class":"OTHER"}`)
		m.wantResults(rows...)
		if s := m.status("q"); len(s.Warnings) > 0 || s.Rows.DeadLettered > 0 {
			t.Errorf("what is not used does not fit, and the status is %+v", s)
		}
		m.must(m.Changes.Delete)

		m.create(`{"name":"q","source":{"topic":"in","schema":"in-value:1"},"select":{"from":"legs[0].from","seat":"legs[0].seat"}}`)
		m.wantResults(`{"from":"JFK","seat":7}`, `{"from":"EWR","seat":"7A"}`)
		m.stop()
		m = startManager(t, b, "two", func(c *manage.ManagerConfig) { c.Formats = formats.New(registry) })
		want := `topic "in": the schema with the id 2 does not fit the schema in-value version 1, so the fields that differ are read as written: field "seat" of Leg: string cannot be read as int`
		if s := m.status("q"); len(s.Warnings) != 1 || s.Warnings[0] != want {
			t.Errorf("warnings after a restart of the process %q, want %q", s.Warnings, want)
		}
		m.stop()
	})
}

// TestRegistryUnavailable: rows wait while the registry cannot be reached.
func TestRegistryUnavailable(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		registry := formatstest.New()
		registry.Put("in-value", "AVRO", eventV3)
		b := querytest.Bus(t, []string{querytest.Avro(t, 1, eventV3, `{"t":1,"k":"a","v":1}`)})
		m := startManager(t, b, "one", func(c *manage.ManagerConfig) { c.Formats = formats.New(registry) })
		m.create(`{"name":"q","source":{"topic":"in"},"select":{"k":"k"}}`)
		m.wantResults(`{"k":"a"}`)
		registry.Lag()
		v2 := registry.Put("in-value", "AVRO", eventV2)
		registry.Break(fault.New(fault.Unavailable, "no_quorum", "nobody is there"))
		querytest.Append(t, b, 0, querytest.Avro(t, v2, eventV2, `{"t":2,"k":"b","v":2,"old":"y"}`))
		if s := m.status("q"); s.State != "running" || s.Rows.DeadLettered != 0 || s.Rows.In != 1 {
			t.Errorf("status %+v", s)
		}
		registry.Break(nil)
		for range 60 { // virtual time
			<-querytest.BubbleClock{}.After(supervisor.FirstBackoff)
		}
		m.wantResults(`{"k":"a"}`, `{"k":"b"}`)
		m.stop()
	})
}

// TestPreviewFormats: a preview reads as a query would.
func TestPreviewFormats(t *testing.T) {
	t.Parallel()
	registry := formatstest.New()
	v3 := registry.Put("in-value", "AVRO", eventV3)
	b := querytest.Bus(t, []string{querytest.Avro(t, v3, eventV3, `{"t":1,"k":"a","v":1}`), querytest.Avro(t, 0, eventV3, `{"t":2,"k":"b","v":2}`)})
	m := manage.NewManager(manage.ManagerConfig{Topics: b, Docs: b, SinkKinds: connectors.SinkKinds(), Clock: querytest.Clock{}, Owner: "one", Formats: formats.New(registry)})
	p, err := m.Previews.Preview(context.Background(), []byte(`{"name":"q","source":{"topic":"in"},"select":{"k":"k","w":"v * 2"}}`), 10, 10)
	if err != nil {
		t.Fatal(err)
	}
	querytest.WantRows(t, "preview", p.Rows, `{"k":"a","w":2}`, `{"k":"b","w":4}`)
}

// silentFormats are formats whose registry does not respond.
type silentFormats struct {
	plan.Formats
	silent atomic.Bool
}

func (f *silentFormats) Source(ctx context.Context, spec codecs.FormatSpec) (codecs.Format, error) {
	if f.silent.Load() {
		<-ctx.Done()
		return nil, fault.New(fault.Unavailable, "no_quorum", "no majority answers")
	}
	return f.Formats.Source(ctx, spec)
}

// TestPlanningHonoursTheContext: planning stops waiting for schemas when the caller's context ends.
func TestPlanningHonoursTheContext(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		b := querytest.Bus(t, []string{`{"t":1,"k":"a"}`})
		known := &silentFormats{Formats: formats.New(formatstest.New())}
		m := startManager(t, b, "one", func(c *manage.ManagerConfig) { c.Formats = known })
		defer m.stop()
		m.create(liveSpec)
		known.silent.Store(true)
		ctx, stop := context.WithTimeout(t.Context(), time.Second)
		defer stop()
		if plan, err := m.Status.Plan(ctx, "q", "text"); fault.KindOf(err) != fault.Unavailable {
			t.Errorf("plan %s, %v", plan, err)
		}
	})
}
