package change

import (
	"context"
	"encoding/json"
	"fmt"
	"reflect"
	"slices"
	"strings"

	"leat/internal/fault"
	"leat/internal/howto"
	"leat/log/bus"
	"leat/queries/manage/internal/dependencies"
	"leat/queries/plan"
	"leat/queries/spec"
	"leat/queries/stored/catalogue"
)

// readerGuard prevents a change of a query from breaking the downstream queries that read it. Its methods run inside a
// catalogue transaction. A downstream query that is created concurrently is therefore either seen here, or is itself
// checked against the changed query. A readerGuard has no state.
type readerGuard struct {
	catalogue    *catalogue.Catalogue
	compiler     *compiler
	dependencies *dependencies.Graph
}

const codeHasReaders = "query_has_readers"

// checkUnread returns an error if other queries read the named query.
func (g *readerGuard) checkUnread(name string) error {
	names, err := g.dependencies.Readers(name)
	if err != nil || names == nil {
		return err
	}
	advice := "delete that query first, or replace it with another source"
	if len(names) > 1 {
		advice = "delete these queries first, or replace them with another source"
	}
	return fault.New(fault.Conflict, codeHasReaders, `query %q is read by "%s": %s`, name, strings.Join(names, `", "`),
		advice).With("readers", names)
}

func errBreaks(reader, reason string) error {
	return fault.New(fault.Conflict, codeHasReaders, "the new spec would break query %q, which depends on its results: "+
		"%s; first change or delete %[1]q, or create a query with the new spec under another name", reader, reason).
		With("readers", []string{reader})
}

// upstreamUpdates maps the name of each changed query to the new description of its results. Downstream queries store
// copies of these descriptions, which applyTo updates.
type upstreamUpdates map[string]*spec.Writer

// applyTo returns a copy of v, a version of q, with the updates in r applied to v.Reads. It returns nil if nothing
// would change. If sameID is set, an update applies only if it describes the upstream version that v already reads.
func (r upstreamUpdates) applyTo(q, v *catalogue.Query, sameID bool) *catalogue.Query {
	next, changed := v.Version, false
	next.Reads = slices.Clone(next.Reads)
	for i := range next.Reads {
		if w := r[next.Reads[i].Name]; w != nil && (!sameID || w.ID == next.Reads[i].ID) && !sameJSON(w, &next.Reads[i]) {
			next.SQL = next.SQL.WithWriter(w).WithUserTypes(&next.Reads[i], w)
			next.Reads[i], changed = *w, true
		}
	}
	if !changed {
		return nil
	}
	return q.WithVersion(next, v.Role)
}

func sameJSON(a, b *spec.Writer) bool { return slices.Equal(bus.EncodeDoc(a), bus.EncodeDoc(b)) }

// recompileDownstream recompiles the queries that read the given upstream query, directly or indirectly. inPlace is
// true if the upstream query was edited in place, and false if it is being rebuilt.
//
// It calls visit for each affected version that has a job. visit receives the stored version, a copy updated for the
// new upstream results, and the plan of that copy. The error is Conflict "query_has_readers" if a downstream query no
// longer compiles.
func (g *readerGuard) recompileDownstream(
	ctx context.Context, upstream *catalogue.Query, inPlace bool,
	visit func(v, next *catalogue.Query, p *plan.Plan) error,
) error {
	dependents, err := g.catalogue.Dependents(upstream.Name)
	if err != nil || dependents == nil {
		return err
	}
	w, _, err := describe(ctx, g.catalogue, upstream)
	if err != nil {
		return err
	}
	r := upstreamUpdates{w.Name: w}
	for _, q := range dependents {
		for _, v := range q.Jobs() {
			next := r.applyTo(q, v, inPlace)
			// If q is being rebuilt too, skip its current version, which will never read the rebuilt upstream query.
			if next == nil || !inPlace && v == q && q.Rebuild != nil {
				continue
			}
			var w *spec.Writer
			var p *plan.Plan
			next, err := g.compiler.withWidenedStages(ctx, next)
			if err == nil && inPlace {
				next = g.withFieldsThatFit(ctx, v, next)
			}
			if err == nil {
				w, p, err = describe(ctx, g.catalogue, next)
			}
			if err != nil {
				if err = g.explainBreak(ctx, v, err); err != nil {
					return err
				}
				continue
			}
			if !inPlace || v == q {
				r[q.Name] = w
			}
			if err := visit(v, next, p); err != nil {
				return err
			}
		}
	}
	return nil
}

// withFieldsThatFit returns next, which is the downstream query v after an edit of its upstream queries. If v stores
// whole rows, and the edit has added fields or changed their order, the result keeps the fields that v has had.
func (g *readerGuard) withFieldsThatFit(ctx context.Context, v, next *catalogue.Query) *catalogue.Query {
	narrow, isNarrower := next.Version, false
	narrow.Reads = slices.Clone(next.Reads)
	for i := range narrow.Reads {
		isNarrower = narrow.Reads[i].KeepMembers(v.Reads[i].Members) || isNarrower
	}
	if !isNarrower {
		return next
	}
	old, err := g.catalogue.Compile(ctx, v)
	fits := func(q *catalogue.Query) bool {
		p, err := g.catalogue.Compile(ctx, q)
		return err == nil && keepsState(p, old)
	}
	if kept := next.WithVersion(narrow, next.Role); err == nil && !fits(next) && fits(kept) {
		return kept
	}
	return next
}

// keepsState reports whether a query can continue with plan p after an edit of its upstream queries.
func keepsState(p, old *plan.Plan) bool { return p.ReadsAlike(old) || p.ContinuesWidened(old) }

// misfitOf says why the downstream query v cannot keep its state as next.
func misfitOf(v, next *catalogue.Query) string {
	for i, w := range next.Reads {
		before := &v.Reads[i]
		isGone := func(member string) bool { return !slices.Contains(w.Members, member) }
		if !slices.Equal(before.Key, w.Key) {
			return "the key of the rows changes"
		}
		if at := slices.IndexFunc(before.Members, isGone); at >= 0 {
			return fmt.Sprintf("it stores rows with the field %q", before.Members[at])
		}
	}
	return "the rows that it stores would get other fields or types"
}

// explainBreak converts err, the compile error of the downstream query v after a change, to an error for the user. It
// returns nil if v did not compile before the change either.
func (g *readerGuard) explainBreak(ctx context.Context, v *catalogue.Query, err error) error {
	if fault.Retryable(err) {
		return err
	}
	if _, before := g.catalogue.Compile(ctx, v); before != nil && !fault.Retryable(before) {
		return nil
	}
	reason := err.Error()
	if f := fault.As(err); f != nil && f.Detail["pointer"] != nil {
		pointer, _ := json.Marshal(f.Detail["pointer"])
		reason = "at " + string(pointer) + " of its spec, " + reason
	}
	return errBreaks(v.Name, reason)
}

// checkReadersFit returns an error if rebuilding a query as newVersion would break one of its downstream queries.
func (g *readerGuard) checkReadersFit(ctx context.Context, newVersion *catalogue.Query) error {
	return g.recompileDownstream(ctx, newVersion, false, func(_, _ *catalogue.Query, _ *plan.Plan) error { return nil })
}

// editReaders updates the queries downstream of an edited query, in transaction t. It replaces each query's stored
// description of its upstream results (a spec.Writer). It returns an error if a downstream query cannot keep its state.
// narrows means that one of them keeps the fields that it has had, see withFieldsThatFit.
func (g *readerGuard) editReaders(ctx context.Context, t *bus.Txn, edited *catalogue.Query) (narrows bool, _ error) {
	var entries []catalogue.Entry
	isNarrower := func(w spec.Writer) bool {
		return w.Name == edited.Name && !slices.Equal(w.Members, edited.Parsed.Rows.Members)
	}
	err := g.recompileDownstream(ctx, edited, true, func(v, next *catalogue.Query, p *plan.Plan) error {
		old, err := g.catalogue.Compile(ctx, v)
		if err == nil && !keepsState(p, old) {
			return fault.New(fault.Conflict, codeHasReaders, "the state of query %q, which depends on its results, is "+
				"incompatible with the new spec, because %s: %s recomputes both",
				v.Name, misfitOf(v, next), howto.ReplaceWithSpec.For(edited.Name)).With("readers", []string{v.Name})
		}
		if err == nil && !p.ComparesAlike(old) {
			return fault.New(fault.Conflict, codeHasReaders, "the state of query %q, which depends on its results, is "+
				"incompatible with the new spec, because a column changes from or to an enum or citext: %s recomputes both",
				v.Name, howto.ReplaceWithSpec.For(edited.Name)).With("readers", []string{v.Name})
		}
		narrows = narrows || slices.ContainsFunc(next.Reads, isNarrower)
		if len(entries) == 0 || entries[len(entries)-1].Name != v.Name {
			q, err := g.catalogue.Find(v.Name)
			if err != nil {
				return err
			}
			entries = append(entries, q.Entry)
			entries[len(entries)-1].Resumes++
		}
		e := &entries[len(entries)-1]
		if v.Role == catalogue.Building {
			e.Rebuild = &next.Version
		} else {
			e.Version = next.Version
			if isRewrite(edited) && p.Changes && old != nil && !reflect.DeepEqual(p.Row, old.Row) {
				e.RewriteEdit = e.Resumes // it passes on whole rows
			}
		}
		return nil
	})
	if err == nil {
		err = g.checkReadersContinue(ctx, edited)
	}
	for i := 0; err == nil && i < len(entries); i++ {
		err = catalogue.Put(t, entries[i])
	}
	return narrows, err
}
