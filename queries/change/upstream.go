package change

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"leat/internal/fault"
	"leat/log/bus"
	"leat/queries/authz"
	"leat/queries/catalogue"
	"leat/queries/engine"
	"leat/queries/plan"
	"leat/queries/spec"
)

// A source {"query": NAME} that is not a stage reads the result log of another query. That upstream query is called the
// writer, and the downstream one the reader. The reader stores a description of the writer's version, see spec.Writer.
// When the writer gets a new version, the reader is rebuilt, see followWriters. Changes that would break a reader are
// refused, see readerguard.go.

// queryResolver implements spec.Others with the queries of the catalogue.
type queryResolver struct {
	topics    engine.Topics
	catalogue *catalogue.Catalogue
	ctx       context.Context
}

// Writer implements spec.Others.
func (o queryResolver) Writer(name, reader string) (*spec.Writer, error) {
	q, err := o.catalogue.Find(name)
	if fault.KindOf(err) == fault.NotFound { // it may just have been created through another node
		if err = o.topics.Barrier(o.ctx, bus.MetaShard); err == nil {
			q, err = o.catalogue.Find(name)
		}
	}
	if fault.KindOf(err) == fault.NotFound {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	if err := authz.CheckQuery(o.ctx, q); err != nil {
		return nil, err
	}
	if chain := o.catalogue.Chain(name, reader); chain != nil {
		return nil, fault.New(fault.Invalid, spec.CodeInvalid, `queries cannot read each other in a cycle, and here %s reads `+
			`%s: let one of them read a topic, or another query`, reader, strings.Join(chain, " reads "))
	}
	w, _, err := describe(o.ctx, o.catalogue, q)
	if err != nil && !fault.Retryable(err) {
		return nil, fault.New(fault.Invalid, spec.CodeInvalid, "query %q cannot be read, as it cannot run: %v", name, err)
	}
	return w, err
}

// Names implements spec.Others. It lists the queries that the spec may read.
func (o queryResolver) Names() (names []string) {
	list, _ := o.catalogue.All() // an entry that cannot be decoded cannot be read either
	for _, q := range list {
		if authz.CheckQuery(o.ctx, q) == nil {
			names = append(names, q.Name)
		}
	}
	return names
}

// pinnedResolver implements spec.Others. It prefers the versions that a query already reads, and looks up all other
// names.
type pinnedResolver struct {
	pinned spec.Pinned
	queryResolver
}

// Writer implements spec.Others.
func (e pinnedResolver) Writer(name, reader string) (*spec.Writer, error) {
	if w, _ := e.pinned.Writer(name, reader); w != nil {
		return w, nil
	}
	return e.queryResolver.Writer(name, reader)
}

// describe returns the description that the readers of version v store, and the plan of v.
func describe(ctx context.Context, queries *catalogue.Catalogue, v *catalogue.Query) (*spec.Writer, *plan.Plan, error) {
	p, err := queries.Compile(ctx, v)
	if err != nil {
		return nil, nil, err
	}
	w, err := queries.AsWriter(ctx, v, p)
	if err != nil {
		return nil, nil, err
	}
	t := authz.TouchedByVersion(v)
	slices.Sort(t.Topics)
	slices.Sort(t.Subjects)
	w.ID, w.Topics, w.Subjects = v.ID, slices.Compact(t.Topics), slices.Compact(t.Subjects)
	w.FirstName = v.FirstName
	return &w, p, nil
}

// newest returns the version that is being built, or else the current one.
func newest(q *catalogue.Query) *catalogue.Query { return cmp.Or(q.Rebuild, q) }
