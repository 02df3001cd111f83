package queries

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"leat/internal/fault"
	"leat/log/bus"
	"leat/queries/catalogue"
	"leat/queries/plan"
	"leat/queries/spec"
)

// A source {"query": NAME} that is not a stage reads the result log of another query, its writer. The version of the
// reader stores a description of the writer's version, see spec.Writer. When the writer gets another version, the
// reader is rebuilt, see followWriters. Changes that would break a reader are refused, see readers.go.

// others implements spec.Others with the queries of the catalogue.
type others struct {
	topics    Topics
	catalogue *catalogue.Catalogue
	ctx       context.Context
}

// Writer implements spec.Others.
func (o others) Writer(name, reader string) (*spec.Writer, error) {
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
	if err := checkAccess(o.ctx, name, touched(q)); err != nil {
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
func (o others) Names() (names []string) {
	list, _ := o.catalogue.All() // an entry that cannot be decoded cannot be read either
	for _, q := range list {
		if checkAccess(o.ctx, q.Name, touched(q)) == nil {
			names = append(names, q.Name)
		}
	}
	return names
}

// editedReads implements spec.Others for an edit, after which a query continues to read the same versions.
type editedReads struct {
	pinned spec.Pinned
	others
}

// Writer implements spec.Others.
func (e editedReads) Writer(name, reader string) (*spec.Writer, error) {
	if w, _ := e.pinned.Writer(name, reader); w != nil {
		return w, nil
	}
	return e.others.Writer(name, reader)
}

// describe returns the description of a version for its readers, and its plan.
func describe(ctx context.Context, queries *catalogue.Catalogue, v *catalogue.Query) (*spec.Writer, *plan.Plan, error) {
	p, err := queries.Compile(ctx, v)
	if err != nil {
		return nil, nil, err
	}
	w, err := queries.AsWriter(ctx, v, p)
	if err != nil {
		return nil, nil, err
	}
	t := touchedByVersion(v)
	slices.Sort(t.Topics)
	slices.Sort(t.Subjects)
	w.ID, w.Topics, w.Subjects = v.ID, slices.Compact(t.Topics), slices.Compact(t.Subjects)
	return &w, p, nil
}

// followWriters starts a rebuild of a query with the same spec if one of the queries that it reads has been rebuilt or
// restarted. A rebuild that is under way begins again.
func (m *Manager) followWriters(ctx context.Context, q *catalogue.Query) (started bool, err error) {
	if writer, err := m.catalogue.Outdated(newest(q)); writer == "" {
		return false, err
	}
	return true, m.rebuildAgain(ctx, q)
}

// newest returns the version that is being built, or else the current one.
func newest(q *catalogue.Query) *catalogue.Query { return cmp.Or(q.Rebuild, q) }

// rebuildAgain starts a rebuild with the newest spec of a query, and with its present writers and tables.
func (m *Manager) rebuildAgain(ctx context.Context, q *catalogue.Query) error {
	return m.catalogue.Change(ctx, func(t *bus.Txn, ids *catalogue.IDs) (bool, error) {
		now, err := m.catalogue.Find(q.Name)
		if err != nil || now.Revision != q.Revision { // the change of the catalogue leads to another call
			return true, nil
		}
		v := newest(now)
		next := catalogue.Version{ID: ids.Next(), Spec: v.Spec, Text: v.Text, Shard: now.Shard, Sessions: v.Sessions,
			Release: v.Release, SchemasOf: v.SchemasOf, PushesFilters: v.PushesFilters, ExactKeys: v.ExactKeys,
			LabelsSeen: v.LabelsSeen}
		if err := m.compiler.pinAgain(ctx, v, &next); err != nil {
			return true, err
		}
		e := now.Entry
		e.Rebuild = &next
		if now.Rebuild != nil {
			m.catalogue.PutCleanup(t, now.Rebuild)
		}
		return false, catalogue.Put(t, e)
	})
}
