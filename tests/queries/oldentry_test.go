package queries

import (
	"context"
	"testing/synctest"

	"leat/log/bus"
	"leat/queries/querytest/fakebus"
	"leat/queries/spec"
	"leat/queries/stored/catalogue"
	"leat/queries/stored/sqlcatalog"
)

// createAs06 adds a query to the catalogue with the entry that release 0.6 would write.
func (m *managed) createAs06(text string) {
	t, c := m.t, m.config
	t.Helper()
	ctx := t.Context()
	queries := catalogue.New(c.Topics, c.Docs, c.Spaces, c.Formats, c.SinkKinds)
	tables := sqlcatalog.New(sqlcatalog.Config{
		Topics: c.Topics, Docs: c.Docs, Queries: queries, Clock: c.Clock,
		Preview: func(ctx context.Context, draft spec.Draft) ([][]byte, error) { return m.Previews.SampleOf(ctx, draft) },
	})
	names := m.Changes.PlanNames(ctx)
	stamp := catalogue.Stamp{Release: "0.4", Sessions: 1, ExactKeys: true, PushesFilters: true}
	names.Semantics = (&catalogue.Version{Stamp: stamp}).Semantics()
	names.History = nil // that release inferred no Protobuf message
	names.SQLTables = tables.Resolver(ctx, names)
	p, _, problems := names.Compile(ctx, []byte(text))
	if len(problems) > 0 {
		t.Fatal(problems.Fault())
	}
	formats, err := p.Pins(ctx)
	if err != nil {
		t.Fatal(err)
	}
	stamp.PushesFilters = p.PushesFilters()
	e := catalogue.Entry{Name: p.Name, CreatedMs: c.Clock.Now().UnixMilli(), Claim: &catalogue.Claim{}}
	e.Version = catalogue.Version{
		Spec: []byte(text), Shard: fakebus.DataShard, Zones: p.Zones(), Reads: p.Reads(), Tables: p.SourceTables(),
		StatefulNodes: p.StatefulNodes(), SQL: p.SQLPins(), Formats: formats, Stamp: stamp,
	}
	err = queries.Change(ctx, func(txn *bus.Txn, ids *catalogue.IDs) (bool, error) {
		e.ID = ids.Next()
		return false, catalogue.Put(txn, e)
	})
	if err != nil {
		t.Fatal(err)
	}
	synctest.Wait()
}
