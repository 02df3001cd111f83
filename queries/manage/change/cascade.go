package change

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"leat/internal/fault"
	"leat/internal/loss"
	"leat/log/bus"
	"leat/queries/plan"
	"leat/queries/plan/statecompat"
	"leat/queries/results/sweep"
	"leat/queries/spec"
	"leat/queries/spec/sqltable"
	"leat/queries/stored/authz"
	"leat/queries/stored/catalogue"
)

// cascade works out how a Redefinition affects the queries and views that depend on the changed object. Each attempt of
// the catalogue transaction uses a new cascade.
type cascade struct {
	*Service
	ctx    context.Context
	change *Redefinition
	txn    *bus.Txn
	ids    *catalogue.IDs
	result Redefined
	dryRun bool // the transaction will be discarded, so no schema may be registered

	// root is the query whose spec is being replaced. It already has the new spec. root is nil if the changed object is
	// a table or a non-materialized view.
	root        *catalogue.Query
	rootChanged bool
	rootPlan    *plan.Plan // of the new spec; nil unless it has been compiled
	// recomputesRoot is true if choose has given root a new version. rootRefusal is then the result of its check of
	// losses.
	recomputesRoot bool
	rootRefusal    error
	rootLosses     sweep.LossList
	rootChanges    statecompat.Changes // of an edit
	// rootEditable is true if the changed query could avoid a rebuild with Redefinition.FromNow. The user may then
	// get a hint that suggests this option.
	rootEditable bool
	// editRefusal is the problem that an edit would have with the new spec, although a new query could have that spec.
	editRefusal error
	pendingEdit *pendingEdit // nil unless the changed query is edited

	// repeated is true if the caller repeats a change that is already stored. Only missing or failed rebuilds are then
	// started.
	repeated bool

	// skipped holds the names of the dependent queries that are not updated, and keep running with the old definition.
	// It is empty unless the caller consents to breaking them.
	skipped map[string]bool
	pass
}

// pass is the result of checking each dependent query once against the change. If that check finds queries that must
// keep the old definition (cascade.skipped), another pass is made without them.
type pass struct {
	future     *forecast
	rebuilding map[string]bool // queries that will be rebuilt, or are being rebuilt already
	caused     map[string]bool // queries whose rebuild is caused by the change being checked
	// handovers has the handovers of those rebuilds that get one.
	handovers map[string]*catalogue.Handover
	updates   []update
	obstacles []obstacle
	accepted  []string // warnings about rebuilds that lose or repeat rows, with the consent of the caller

	brokenViews []string // names of the non-materialized views that the change would break
}

// update is the new catalogue entry of a query.
type update struct {
	query *catalogue.Query
	entry catalogue.Entry
	plan  *plan.Plan // the plan of the query's new version; nil if the update starts no rebuild
}

// run adds the updated catalogue entries of the dependent queries to c.txn. The caller has already added the changed
// definition to c.txn.
func (c *cascade) run() error {
	affected, err := c.affected()
	if err != nil {
		return err
	}
	c.skipped, c.repeated = map[string]bool{}, len(c.txn.Puts) == 0 && !c.rootChanged && c.change.Erase == nil
	for skippedBefore := -1; len(c.skipped) > skippedBefore; {
		skippedBefore = len(c.skipped)
		if err := c.walk(affected); err != nil {
			return err
		}
		if err := c.refusal(); err != nil {
			return err
		}
		for _, o := range c.obstacles {
			if o.broken != "" && o.query != "" {
				c.skip(affected, o.query)
			}
			c.warn(o.warning)
		}
	}
	c.result.Warnings = append(c.result.Warnings, c.accepted...)
	for _, q := range affected {
		c.report(q)
		c.markTruncated(q)
	}
	return c.store()
}

// affected returns the queries that depend on the changed object, in dependency order.
func (c *cascade) affected() ([]*catalogue.Query, error) {
	names := append(c.dependencies.QueriesNaming(c.change.Name), c.queriesWithCaseMismatch(c.change.Name)...)
	switch {
	case c.root != nil:
		names = []string{c.root.Name}
	case c.change.Topic != "":
		readers, err := c.dependencies.TopicReaders([]string{c.change.Topic})
		if err != nil {
			return nil, err
		}
		names = readers
	}
	list, err := c.catalogue.WithDependents(names)
	if c.root != nil && err == nil {
		list[0] = c.root
	}
	return list, err
}

// walk applies the change to a fresh in-memory simulation of the catalogue, and checks each affected query and view
// against that simulation. It stores the outcome in c.pass.
func (c *cascade) walk(affected []*catalogue.Query) error {
	c.pass = pass{future: c.compiler.forecast(), rebuilding: map[string]bool{}, caused: map[string]bool{}}
	c.handovers = map[string]*catalogue.Handover{}
	if err := c.future.apply(c.ctx, *c.txn); err != nil {
		return err
	}
	names := []string{c.change.Name}
	for _, q := range affected {
		if err := c.follow(q); err != nil {
			return err
		}
		if c.rebuilding[q.Name] {
			names = append(names, q.Name)
		}
	}
	if c.repeated && len(names) == 1 { // the change repeats the current definition, so no view can break
		return nil
	}
	if err := c.checkViews(names); err != nil {
		return err
	}
	if added, err := c.bindOldViews(); !added {
		return err
	}
	return c.walk(affected)
}

// follow decides whether the dependent query q keeps its state, must be rebuilt, or prevents the change. It records the
// outcome in c.pass and in the simulated catalogue.
func (c *cascade) follow(q *catalogue.Query) error {
	v := newest(q)
	if c.skipped[q.Name] || v.Unreadable != nil {
		return nil
	}
	if q == c.root && c.recomputesRoot {
		c.updates = append(c.updates, update{q, q.Entry, c.rootPlan})
		return c.rebuild(q, q.Rebuild, true)
	}
	outdated, err := c.catalogue.Outdated(v)
	if err != nil {
		return err
	}
	tableDefs, changed, err := c.future.tables.Redeclared(v)
	if err != nil {
		return err
	}
	reads := func(set map[string]bool) bool {
		return slices.ContainsFunc(v.Reads, func(w spec.Writer) bool { return set[w.Name] })
	}
	failed := q.Rebuild != nil && c.statuses.HasFailed(q.Rebuild)
	needed := c.readsErased(v) || failed && c.retries(q)
	// An upstream query of q has, or will get, a new version. The rebuilder starts q's rebuild later, once that version
	// is current. For now, only check that q can be rebuilt.
	if outdated != "" || reads(c.rebuilding) {
		_, _, err := c.replan(q, tableDefs, changed != nil || needed || reads(c.caused))
		return err
	}
	switch {
	case needed:
	case changed == nil:
		return c.keep(q, q.Entry, failed)
	default:
		if e, continues := c.withTableDefs(q, tableDefs); continues {
			c.updates = append(c.updates, update{q, e, nil})
			return c.keep(q, e, failed)
		}
	}
	next, p, err := c.replan(q, tableDefs, true)
	if p != nil {
		e := q.Entry
		e.Rebuild = next
		c.updates = append(c.updates, update{q, e, p})
	}
	return err
}

// retries reports whether the change restarts the failed rebuild of q even if q's plan is unchanged. The changed query
// itself is always retried. A dependent query is retried only if the user repeats an earlier change, and the failed
// rebuild has the same spec as q's current version.
func (c *cascade) retries(q *catalogue.Query) bool {
	return q == c.root || c.repeated && spec.Differences(q.Spec, q.Rebuild.Spec) == nil
}

// keep records that the change starts no rebuild of q; e is q's catalogue entry. It makes q's newest version current in
// the simulated catalogue. If an earlier rebuild of q is in progress, keep adds q to c.rebuilding, so that downstream
// queries wait for that rebuild. If the earlier rebuild has failed, keep is a no-op.
func (c *cascade) keep(q *catalogue.Query, e catalogue.Entry, failed bool) error {
	if failed {
		return nil
	}
	c.rebuilding[q.Name] = e.Rebuild != nil
	return c.future.switchTo(c.ctx, q, *cmp.Or(e.Rebuild, &e.Version))
}

// markTruncated records in the catalogue entry of q that the change deletes the records of a topic that q reads. It
// does nothing if the current version of q does not read that topic.
func (c *cascade) markTruncated(q *catalogue.Query) {
	if !c.readsErased(q) || slices.Contains(q.Truncated, c.change.Topic) {
		return
	}
	at := slices.IndexFunc(c.updates, func(u update) bool { return u.query == q })
	if at < 0 {
		at, c.updates = len(c.updates), append(c.updates, update{q, q.Entry, nil})
	}
	c.updates[at].entry.Truncated = append(slices.Clip(q.Truncated), c.change.Topic)
}

func (c *cascade) readsErased(v *catalogue.Query) bool {
	return c.change.Topic != "" && slices.ContainsFunc(v.Parsed.Topics(), func(s *spec.Source) bool {
		return s.Writer == nil && s.Topic == c.change.Topic
	})
}

// withTableDefs returns the catalogue entry of q, with the SQL table definitions of its newest version replaced by
// tableDefs. If that would change what the query computes, it returns the unchanged entry and false.
func (c *cascade) withTableDefs(q *catalogue.Query, tableDefs *sqltable.Pins) (e catalogue.Entry, ok bool) {
	v := newest(q)
	next := v.Version
	next.SQL = tableDefs.WithNewNames(c.resolvesToQuery)
	old, errOld := c.catalogue.Compile(c.ctx, v)
	p, err := c.catalogue.Compile(c.ctx, q.WithVersion(next, v.Role))
	if errOld != nil || err != nil || !p.ComputesLike(old) {
		return q.Entry, false
	}
	e, next.SQL = q.Entry, v.KeptSQLPins(p)
	if !p.HasPaceOf(old) {
		e.Resumes++
	}
	if e.Rebuild != nil {
		e.Rebuild = &next
	} else {
		e.Version = next
	}
	return e, true
}

// replan compiles the newest spec of q with the SQL table definitions in tableDefs, and makes the result q's current
// version in the simulated catalogue. If q cannot be rebuilt, replan adds the reason to c.obstacles and returns a nil
// plan. dueToChange is false if q needs the rebuild only because of an earlier change.
func (c *cascade) replan(
	q *catalogue.Query, tableDefs *sqltable.Pins, dueToChange bool,
) (*catalogue.Version, *plan.Plan, error) {
	v, ctx := newest(q), authz.Unrestricted(c.ctx)
	next := successor(v, c.ids.Next())
	p, compileErr, err := c.future.recompile(ctx, v, tableDefs, next)
	if p != nil && q != c.root {
		if compileErr = checkMeaning(v, p); compileErr != nil {
			p = nil
		}
	}
	// A table truncation changes no definition, so q can still be rebuilt with its stored table definitions.
	if compileErr != nil && err == nil && c.change.Erase != nil {
		p, compileErr, err = c.future.recompile(ctx, v, v.SQL, next)
	}
	if compileErr != nil && err == nil {
		err = c.addBroken(q, compileErr)
	}
	if p == nil || err != nil {
		return nil, nil, err
	}
	if err := c.predictHandover(q, next, p); err != nil {
		return nil, nil, err
	}
	obstacles := len(c.obstacles)
	err = c.rebuild(q, q.WithVersion(*next, catalogue.Building), dueToChange)
	if err != nil || len(c.obstacles) > obstacles {
		return nil, nil, err
	}
	return next, p, nil
}

// predictHandover sets the handover of next, the new version of the dependent q with the plan p. If an upstream query
// is rebuilt, q gets one only together with that query; see rebuilder.handoverOfReader.
func (c *cascade) predictHandover(q *catalogue.Query, next *catalogue.Version, p *plan.Plan) error {
	writers := slices.DeleteFunc(q.WriterNames(), func(name string) bool { return !c.rebuilding[name] })
	if len(writers) == 0 {
		return c.addHandoverIfNeeded(q, next, p)
	}
	if h := c.handovers[writers[0]]; len(writers) == 1 && h.Includes(q.Name) {
		next.Handover = h
	}
	return nil
}

// addBroken adds an entry to c.obstacles for query q, which would no longer compile after the change.
func (c *cascade) addBroken(q *catalogue.Query, compileErr error) error {
	v := newest(q)
	tableDefs, _, err := c.compiler.tables.Redeclared(v)
	if err != nil {
		return err
	}
	present, before, err := c.compiler.recompile(authz.Unrestricted(c.ctx), v, tableDefs, successor(v, v.ID))
	if present != nil {
		before = checkMeaning(v, present)
	}
	o := c.forbiddenObstacle("a materialized view")
	if c.isAuthorized(q) {
		o = c.brokenObstacle(fmt.Sprintf("materialized view %q", q.Name), compileErr)
		o.query, o.warning = q.Name, o.warning+"; it keeps running with the earlier one"
	}
	if before != nil && q != c.root {
		o.err, o.broken = nil, ""
	}
	c.obstacles = append(c.obstacles, o)
	return err
}

// rebuild records in the simulated catalogue that a rebuild replaces q with newVersion. dueToChange is false if q needs
// the rebuild only because of an earlier change.
//
// If dueToChange is true, the user must have permission to change q, and the rebuild must lose no rows unless the
// caller consents. If either check fails, rebuild only adds the reason to c.obstacles.
func (c *cascade) rebuild(q, newVersion *catalogue.Query, dueToChange bool) error {
	if dueToChange && (!c.isAuthorized(q) || authz.CheckDatabases(c.ctx, newVersion.Sinks) != nil) {
		c.obstacles = append(c.obstacles, c.forbiddenObstacle("a materialized view"))
		return nil
	}
	if isChecked := newVersion.Handover != nil || q == c.root && c.recomputesRoot; dueToChange && !isChecked {
		switch lost := c.losses.Of(q, newVersion, c.change.Topic); {
		case lost.Text == "":
		case loss.Allowed(c.ctx):
			c.accepted = append(c.accepted, sweep.Warning(q.Name, lost.Text))
		case lost.Err != nil:
			return sweep.LossList{lost}.Err()
		default:
			c.obstacles = append(c.obstacles, c.lossObstacle(q, lost.Text))
			return nil
		}
	}
	c.rebuilding[q.Name], c.caused[q.Name], c.handovers[q.Name] = true, dueToChange, newVersion.Handover
	return c.future.switchTo(c.ctx, q, newVersion.Version)
}

// checkViews records an obstacle for each non-materialized view that the change would break. It checks only the views
// that mention one of names, and ignores views that are broken already.
func (c *cascade) checkViews(names []string) error {
	views, err := c.future.tables.ViewsMentioning(names...)
	all := authz.Unrestricted(c.ctx)
	for _, view := range views {
		compileErr := c.checkFutureView(all, view)
		if compileErr == nil {
			continue
		}
		if fault.Retryable(compileErr) || c.ctx.Err() != nil {
			return cmp.Or(c.ctx.Err(), compileErr)
		}
		o := c.brokenObstacle(fmt.Sprintf("view %q", view), compileErr)
		if fault.KindOf(c.future.checkView(c.ctx, view)) == fault.Forbidden {
			o = c.forbiddenObstacle("a view")
		}
		if c.compiler.checkView(all, view) == nil {
			c.obstacles = append(c.obstacles, o)
			c.brokenViews = append(c.brokenViews, view)
		}
	}
	return err
}

func (c *cascade) isAuthorized(q *catalogue.Query) bool {
	return authz.CheckQuery(c.ctx, q) == nil
}

// skip excludes the named query from the change, so that it keeps running with the old definition. skip also excludes
// the upstream queries that the change would rebuild, because their rebuilds would force a rebuild of this query.
// The changed query itself is never excluded.
func (c *cascade) skip(affected []*catalogue.Query, name string) {
	at := slices.IndexFunc(affected, func(q *catalogue.Query) bool { return q.Name == name })
	c.skipped[name] = true
	for _, writer := range affected[at].WriterNames() {
		if !c.caused[writer] || c.skipped[writer] || c.root != nil && writer == c.root.Name {
			continue
		}
		c.skip(affected, writer)
		if q, err := c.catalogue.Find(writer); err == nil && c.isAuthorized(q) {
			c.warn(fmt.Sprintf("materialized view %q keeps the earlier definition of %q, because a view that reads it "+
				"cannot be rebuilt", writer, c.change.Name))
		}
	}
}

func (c *cascade) warn(text string) {
	if !slices.Contains(c.result.Warnings, text) {
		c.result.Warnings = append(c.result.Warnings, text)
	}
}

// report lists q in c.result if q is or will be rebuilt, and the user has permission to access q.
func (c *cascade) report(q *catalogue.Query) {
	if !c.rebuilding[q.Name] || !c.isAuthorized(q) {
		return
	}
	method := ByRebuild
	if c.handovers[q.Name] != nil || !c.caused[q.Name] && q.Rebuild != nil && q.Rebuild.Handover != nil {
		method = ByReplace
	}
	if q == c.root {
		c.result.Method = method
	}
	if c.caused[q.Name] {
		c.result.Rebuilt = append(c.result.Rebuilt, q.Name)
	}
	if c.caused[q.Name] && method == ByReplace {
		c.result.Replaced = append(c.result.Replaced, q.Name)
	}
	c.result.Awaited = append(c.result.Awaited, q.Name)
	if q.Paused && method == ByRebuild && !(q == c.root && c.recomputesRoot) {
		c.warn(fmt.Sprintf(`query %q is paused, so its rebuild waits until it is resumed`, q.Name))
	}
}

// store adds the updated catalogue entries to the transaction. The schemas of sinks are registered only here, after all
// checks have passed.
func (c *cascade) store() (err error) {
	if c.dryRun {
		return nil
	}
	if c.recomputesRoot {
		if err := c.compiler.brokers.prepare(c.ctx, c.rootPlan); err != nil {
			return err
		}
	}
	if c.rootChanged && !slices.ContainsFunc(c.updates, func(u update) bool { return u.query == c.root }) {
		c.updates = append(c.updates, update{c.root, c.root.Entry, nil})
	}
	for _, u := range c.updates {
		if u.plan != nil {
			if u.entry.Rebuild.Formats, err = u.plan.Pins(c.ctx); err != nil {
				return err
			}
		}
		if ended := u.query.Rebuild; ended != nil && u.plan != nil && u.entry.Rebuild.ID != ended.ID {
			c.catalogue.PutCleanup(c.txn, ended)
		}
		if err := catalogue.Put(c.txn, u.entry); err != nil {
			return err
		}
	}
	return nil
}

// queriesWithCaseMismatch returns the queries whose SQL uses name for a table that is spelled with different letter
// case, such as "orders" for the table "Orders".
func (c *cascade) queriesWithCaseMismatch(name string) (names []string) {
	all, _ := c.catalogue.All() // safe to ignore: a query that cannot be decoded does not run
	for _, q := range all {
		if defs := newest(q).SQL; defs != nil && defs.Tables[name] != nil && defs.Tables[name].Name != name {
			names = append(names, q.Name)
		}
	}
	return names
}
