package change

import (
	"cmp"
	"context"
	"slices"

	"leat/internal/fault"
	"leat/log/bus"
	"leat/queries/spec"
	"leat/queries/stored/authz"
	"leat/queries/stored/catalogue"
)

// Rename changes the name of a query. The caller has to validate the new name. The query's versions keep their IDs, and
// thus their state, results and sink positions. Downstream queries keep running too.
//
// SQL text is not rewritten, so the caller has to replace the statements that use the old name. Until then,
// non-materialized views that use the old name do not work.
func (s *Service) Rename(ctx context.Context, from, to string) error {
	return s.catalogue.Alter(ctx, "rename", from, func(t *bus.Txn, _ *catalogue.IDs, q *catalogue.Query) (bool, error) {
		if _, err := s.catalogue.Find(to); fault.KindOf(err) != fault.NotFound {
			return true, cmp.Or[error](err, fault.New(fault.Conflict, "query_exists", "query %q already exists", to))
		}
		readers, err := s.catalogue.Readers(from)
		if err = cmp.Or(err, authz.CheckQuery(ctx, q), authz.CheckName(ctx, to)); err != nil {
			return true, err
		}
		n := nameChange{from: from, to: to, first: cmp.Or(q.FirstName, from)}
		for _, reader := range readers {
			e := n.entry(reader.Entry)
			if err := cmp.Or(s.checkContinues(ctx, reader, e), catalogue.Put(t, e)); err != nil {
				return true, err
			}
		}
		if err := s.renameInHandovers(t, n); err != nil {
			return true, err
		}
		e := n.entry(q.Entry)
		e.Name, e.FirstName, e.Claim = to, n.first, s.nameClaim(ctx, to)
		t.Deletes = []string{catalogue.EntryPrefix + from}
		return false, cmp.Or(s.checkContinues(ctx, q, e), catalogue.Put(t, e))
	})
}

// renameInHandovers applies n to the handovers of the queries that the renamed one depends on, so that each includes
// it afterwards exactly if it did before.
func (s *Service) renameInHandovers(t *bus.Txn, n nameChange) error {
	for _, name := range s.WithWriters(n.from)[1:] {
		w, err := s.catalogue.Find(name)
		if err != nil {
			return err
		}
		e := w.Entry
		if w.Rebuild != nil {
			e = withHandover(w, n.handover(w.Rebuild.Handover))
		}
		e.Handover = n.handover(w.Handover)
		if e.Handover == w.Handover && (w.Rebuild == nil || e.Rebuild.Handover == w.Rebuild.Handover) {
			continue
		}
		if err := catalogue.Put(t, e); err != nil {
			return err
		}
	}
	return nil
}

// checkContinues checks that the jobs of q can keep their state if newEntry becomes q's catalogue entry. It also
// returns an error if the caller may not change q.
func (s *Service) checkContinues(ctx context.Context, q *catalogue.Query, newEntry catalogue.Entry) error {
	if authz.CheckQuery(ctx, q) != nil {
		return fault.New(fault.Forbidden, "forbidden", "a query that the token does not cover reads it")
	}
	for _, v := range q.WithEntry(newEntry).Jobs() {
		p, err := s.catalogue.Compile(ctx, v)
		if err == nil {
			err = p.CheckState()
		}
		if fault.Retryable(err) {
			return err
		}
		if err != nil {
			return fault.New(fault.Conflict, codeIncompatible, "query %q could not continue: %v", q.Name, err)
		}
	}
	return nil
}

// IsReproducible reports whether q has no sink, and q and its dependents can be recomputed without losing rows.
func (s *Service) IsReproducible(q *catalogue.Query) bool {
	all, err := s.catalogue.WithDependents([]string{q.Name})
	loses := func(v *catalogue.Query) bool { return s.losses.Of(v, v, "").Text != "" }
	return err == nil && len(q.Sinks) == 0 && !slices.ContainsFunc(all, loses)
}

// MissingRecords says why the rows of q could not be computed again, or returns "".
func (s *Service) MissingRecords(q *catalogue.Query) string { return s.losses.MissingRecords(q) }

// nameChange renames a query within catalogue entries: its own entry, and those of its downstream queries. The field
// first is the name with which the query was originally created.
type nameChange struct{ from, to, first string }

func (n nameChange) entry(e catalogue.Entry) catalogue.Entry {
	e.Version, e.Earlier, e.Discarded = n.version(e.Version), n.versions(e.Earlier), n.versions(e.Discarded)
	if e.Rebuild != nil {
		e.Rebuild = new(n.version(*e.Rebuild))
	}
	return e
}

func (n nameChange) versions(list []catalogue.Version) (renamed []catalogue.Version) {
	for _, v := range list {
		renamed = append(renamed, n.version(v))
	}
	return renamed
}

func (n nameChange) version(v catalogue.Version) catalogue.Version {
	v.Spec = spec.Renamed(v.Spec, n.from, n.to)
	v.Text = string(spec.Renamed([]byte(v.Text), n.from, n.to))
	v.SQL = v.SQL.WithRenamed(n.from, n.to)
	v.Reads = slices.Clone(v.Reads)
	for i := range v.Reads {
		if w := &v.Reads[i]; w.Name == n.from {
			w.Name, w.FirstName = n.to, n.first
		}
	}
	return v
}

// handover returns h itself if it has neither name. The new name may be left from a query that has been deleted.
func (n nameChange) handover(h *catalogue.Handover) *catalogue.Handover {
	hasName := func(name string) bool { return name == n.from || name == n.to }
	if h == nil || !slices.ContainsFunc(h.Except, hasName) {
		return h
	}
	renamed := *h
	renamed.Except = slices.DeleteFunc(slices.Clone(h.Except), hasName)
	if slices.Contains(h.Except, n.from) {
		renamed.Except = append(renamed.Except, n.to)
	}
	return &renamed
}

// withNewNames updates q's catalogue entry without a rebuild, and returns the result. This is possible only if the new
// spec (text) merely replaces the old names of renamed upstream queries in the SQL. Otherwise ok is false.
func (c *cascade) withNewNames(q *catalogue.Query, text []byte) (e catalogue.Entry, ok bool) {
	if q.Rebuild != nil || q.SQL.OldNames() == nil || !slices.Equal(spec.ChangedMembers(q.Spec, text), []string{"sql"}) {
		return e, false
	}
	e = q.Entry
	e.Spec, e.SQL, e.Refusal = text, q.SQL.WithNewNames(c.resolvesToQuery), nil
	old, errOld := c.catalogue.Compile(c.ctx, q)
	p, err := c.catalogue.Compile(c.ctx, q.WithEntry(e))
	if errOld != nil || err != nil || !p.ComputesLike(old) {
		return e, false
	}
	e.SQL = q.KeptSQLPins(p)
	return e, true
}

// resolvesToQuery reports whether SQL resolves name to a query, and not to a declaration or a topic.
func (c *cascade) resolvesToQuery(name string) bool {
	q, err := c.catalogue.Find(name)
	topic, isTopic := c.compiler.topics.Topic(name)
	return err == nil && !c.compiler.tables.IsDeclared(name) && (!isTopic || q.WinsName(topic))
}
