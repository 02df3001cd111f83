package queries

import (
	"strings"
	"testing"
	"testing/synctest"

	"leat/codecs/formats"
	"leat/codecs/formatstest"
	"leat/internal/loss"
	"leat/log/bus"
	"leat/queries/manage"
	"leat/queries/plan"
	"leat/queries/querytest"
	"leat/queries/stored/catalogue"
)

func TestInferredMessageIsKept(t *testing.T) {
	t.Parallel()
	const (
		item   = `message Item { string sku = 1; }`
		order  = `message Order { int64 id = 1; }`
		refund = `message Refund { int64 id = 1; string why = 2; }`
	)
	for body, filtered := range map[string]string{
		`"source":{"topic":"in"}`:      `"source":{"topic":"in"},"filter":"id > 0"`,
		`"sql":"SELECT * FROM \"in\""`: `"sql":"SELECT * FROM \"in\" WHERE id > 0"`,
	} {
		synctest.Test(t, func(t *testing.T) {
			registry := formatstest.New()
			registry.Put("in-value", "PROTOBUF", `syntax = "proto3";`+item+order+refund)
			b := querytest.Bus(t, []string{"\x00\x00\x00\x00\x01\x02\x02\x08\x07"})
			withFormats := func(c *manage.ManagerConfig) { c.Formats = formats.New(registry) }
			m := startManager(t, b, "one", withFormats)
			check := func(after, version string, err error) {
				t.Helper()
				synctest.Wait()
				plan, _ := m.Status.Plan(t.Context(), "q", "text")
				if err != nil || !strings.Contains(string(plan), "version "+version+", message Order") {
					t.Fatalf("after %s: %v, plan %s", after, err, plan)
				}
			}
			m.create(`{"name":"q",` + body + `}`)
			m.wantResults(`{"id":7}`)
			m.stop()

			registry.Put("in-value", "PROTOBUF", `syntax = "proto3";`+refund+item+order)
			querytest.Append(t, b, 0, "\x00\x00\x00\x00\x02\x00\x08\x08")
			m = startManager(t, b, "two", withFormats)
			defer m.stop()
			check("a start of the node", "1", nil)
			edited := []byte(`{"name":"q",` + filtered + `}`)
			_, _, _, err := m.Changes.Edit(t.Context(), edited)
			check("an edit", "1", err)
			m.must(m.restartAnyway)
			check("a restart", "2", nil)
			p, _ := m.planAndRebuild(edited)
			if got := p.Sources[0].Protobuf().Inferred; got != "Order" || len(p.Row.Fields) != 1 {
				t.Errorf("a rebuild does not keep the message: inferred %q with %d fields", got, len(p.Row.Fields))
			}
		})
	}
}

func TestMessagesOf06(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		registry := formatstest.New()
		registry.Put("in-value", "PROTOBUF", `syntax = "proto2"; message A { optional int32 id = 1; extensions 2; }
			extend A { optional int32 more = 2; }`)
		b := querytest.Bus(t, []string{"\x08\x01\x10\x02"})
		config := func(c *manage.ManagerConfig) {
			c.Formats = formats.New(registry)
		}
		m := startManager(t, b, "one", config)
		m.createAs06(`{"name":"q","source":{"topic":"in"}}`)
		m.wantResults(`{"id":1}`)
		m.stop()
		m = startManager(t, b, "two", config)
		querytest.Append(t, b, 0, "\x08\x03\x10\x02")
		m.wantResults(`{"id":1}`, `{"id":3}`)
		m.stop()
	})
}

func TestRebuildOfMessageFrom06(t *testing.T) {
	t.Parallel()
	order, beat := withFrame(1, "\x00\x08\x01"), withFrame(1, "\x02\x02\x0a\x01h")
	for _, body := range []string{`"source":{"topic":"in"}`, `"sql":"SELECT * FROM \"in\""`} {
		for oldest, want := range map[string]string{order: "", "\x08\x01": "", beat: "Beat"} {
			synctest.Test(t, func(t *testing.T) {
				registry := formatstest.New()
				registry.Put("in-value", "PROTOBUF", `syntax = "proto3"; message Order { int64 id = 1; }
					message Beat { string host = 1; }`)
				m := startManager(t, querytest.Bus(t, []string{oldest, beat}), "one", func(c *manage.ManagerConfig) {
					c.Formats = formats.New(registry)
				})
				m.stop() // an upgrade could replace the query before the rebuild does
				m.createAs06(named("q", body))
				m.raiseRevision()
				p, warnings := m.planAndRebuild([]byte(named("q", body)))
				warns := strings.Contains(strings.Join(warnings, " "), "as Beat instead of Order")
				if got := p.Sources[0].Protobuf().Inferred; got != want || warns != (want != "") {
					t.Errorf("%s after %q: inferred %q with the warnings %q", body, oldest, got, warnings)
				}
			})
		}
	}
}

// raiseRevision gives the query "q" the present revision, as an upgrade does that continues its state.
func (m *managed) raiseRevision() {
	m.t.Helper()
	err := m.catalogue.Change(m.t.Context(), func(t *bus.Txn, _ *catalogue.IDs) (bool, error) {
		q, err := m.catalogue.Find("q")
		if err != nil {
			return true, err
		}
		e := q.Entry
		e.Stamp = catalogue.NewStamp(q.Semantics())
		return false, catalogue.Put(t, e)
	})
	if err != nil {
		m.t.Fatal(err)
	}
}

// planAndRebuild returns the plan of the spec in body, and the warnings of a rebuild with it. The rebuild must start.
// Unlike CompileSpec, Rebuild checks that the cluster's version has the features that the plan needs.
func (m *managed) planAndRebuild(body []byte) (*plan.Plan, []string) {
	m.t.Helper()
	p, _, problems := m.Changes.CompileSpec(m.t.Context(), body)
	if problems != nil {
		m.t.Fatal(problems)
	}
	// Rebuild can answer an unchanged spec that it refuses with existing instead of an error.
	_, warnings, existing, err := m.Changes.Rebuild(loss.WithConsent(m.t.Context(), true), body)
	if err != nil || existing {
		m.t.Fatalf("no rebuild has started: %v, warnings %q", err, warnings)
	}
	return p, warnings
}
