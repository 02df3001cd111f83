package change

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"leat/internal/fault"
	"leat/log/bus"
	"leat/queries/plan"
	"leat/queries/spec"
	"leat/queries/stored/authz"
	"leat/queries/stored/catalogue"
)

// A query can read the result log of another query, with {"query": NAME} as a source in its spec, unless NAME is one of
// its own stages. The upstream query is called the writer, and the downstream query the reader. The reader stores a
// spec.Writer, which describes the version that it reads. When the writer gets a new version, followWriters rebuilds
// the reader. readerGuard refuses changes that would break a reader.

// queryResolver implements spec.Others. It looks up upstream queries in the catalogue.
type queryResolver struct {
	topics    bus.Topics
	catalogue *catalogue.Catalogue
	ctx       context.Context
}

// Writer implements spec.Others.
func (o queryResolver) Writer(name, reader string) (*spec.Writer, error) {
	q, err := o.catalogue.Find(name)
	if fault.KindOf(err) == fault.NotFound { // another node may just have created the query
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
		return nil, fault.New(fault.Invalid, spec.CodeInvalid,
			`queries cannot read each other in a cycle, but %s reads `+
				`%s: let one of them read a topic, or another query`, reader, strings.Join(chain, " reads "))
	}
	w, _, err := describe(o.ctx, o.catalogue, q)
	if err != nil && !fault.Retryable(err) {
		return nil, fault.New(fault.Invalid, spec.CodeInvalid, "query %q cannot be read, because it cannot run: %v",
			name, err)
	}
	return w, err
}

// Names implements spec.Others. It lists the queries that the spec may read.
func (o queryResolver) Names() (names []string) {
	list, _ := o.catalogue.All() // safe to ignore: no spec can read a query that cannot be decoded
	for _, q := range list {
		if authz.CheckQuery(o.ctx, q) == nil {
			names = append(names, q.Name)
		}
	}
	return names
}

// pinnedResolver implements spec.Others for an existing query. For an upstream query that is already an input, it
// returns the stored spec.Writer, so that the input keeps its version. It looks up other names in the catalogue.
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

// describe compiles version v. It returns v's plan, and a spec.Writer, which describes v's results to downstream
// queries.
func describe(ctx context.Context, queries *catalogue.Catalogue, v *catalogue.Query) (*spec.Writer, *plan.Plan, error) {
	p, err := queries.Compile(ctx, v)
	if err != nil {
		return nil, nil, err
	}
	w := p.AsWriter()
	t := authz.TouchedByVersion(v)
	slices.Sort(t.Topics)
	slices.Sort(t.Subjects)
	w.ID, w.Topics, w.Subjects = v.ID, slices.Compact(t.Topics), slices.Compact(t.Subjects)
	w.FirstName, w.HasFractions = v.FirstName, w.HasFractions && !v.HasCutResults()
	return &w, p, nil
}

// newest returns the version of q that a rebuild is computing, or the current version if there is no rebuild.
func newest(q *catalogue.Query) *catalogue.Query { return cmp.Or(q.Rebuild, q) }
