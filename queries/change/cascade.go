package change

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"leat/internal/fault"
	"leat/log/bus"
	"leat/queries/authz"
	"leat/queries/catalogue"
	"leat/queries/plan"
	"leat/queries/results/sweep"
	"leat/queries/spec"
	"leat/queries/sql/sqltable"
)

// cascade finds what a Redefinition means for its dependents, within one attempt to change the catalogue.
type cascade struct {
	*redefiner
	ctx    context.Context
	change *Redefinition
	txn    *bus.Txn
	ids    *catalogue.IDs
	result Redefined

	// root is the query that gets another spec, with its new entry; nil if the change is not that of a query.
	root        *catalogue.Query
	rootChanged bool
	rootPlan    *plan.Plan // of the rebuild that the change starts; nil if there is none
	// rootEditable means that FromNowRequested would avoid that rebuild.
	rootEditable bool

	repeated bool // the change is already stored, so that only its rebuilds may be missing

	held map[string]bool // the queries that a lenient change leaves as they are
	pass
}

// pass is one walk over the dependents. A lenient change makes another one after it has held queries back.
type pass struct {
	future    *forecast
	rerun     map[string]bool // the queries that have another version in the forecast
	caused    map[string]bool // those of them that get it because of the change
	updates   []update
	obstacles []obstacle
	accepted  []string // warnings about the losses that the change allows

	brokenViews []string // the plain views among the obstacles
}

// update is the next entry of a query.
type update struct {
	query *catalogue.Query
	entry catalogue.Entry
	plan  *plan.Plan // of entry.Rebuild if that is new, and otherwise nil
}

// run adds the entries of the dependents to the transaction, which has the change itself.
func (c *cascade) run() error {
	affected, err := c.affected()
	if err != nil {
		return err
	}
	c.held, c.repeated = map[string]bool{}, len(c.txn.Puts) == 0 && !c.rootChanged && c.change.Erase == nil
	for heldBefore := -1; len(c.held) > heldBefore; {
		heldBefore = len(c.held)
		if err := c.walk(affected); err != nil {
			return err
		}
		for _, o := range c.obstacles {
			if o.err != nil && !c.change.Lenient {
				return o.err
			}
			if o.err != nil && o.query != "" {
				c.hold(affected, o.query)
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

// affected returns the queries that depend on the changed object, each after those that it reads.
func (c *cascade) affected() ([]*catalogue.Query, error) {
	names := append(c.directory.QueriesNaming(c.change.Name), c.queriesWithCaseMismatch(c.change.Name)...)
	switch {
	case c.root != nil:
		names = []string{c.root.Name}
	case c.change.Topic != "":
		readers, err := c.directory.TopicReaders([]string{c.change.Topic})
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

// walk makes a round.
func (c *cascade) walk(affected []*catalogue.Query) error {
	c.pass = pass{future: c.compiler.forecast(), rerun: map[string]bool{}, caused: map[string]bool{}}
	if err := c.future.apply(c.ctx, *c.txn); err != nil {
		return err
	}
	names := []string{c.change.Name}
	for _, q := range affected {
		if err := c.follow(q); err != nil {
			return err
		}
		if c.rerun[q.Name] {
			names = append(names, q.Name)
		}
	}
	if c.repeated && len(names) == 1 { // the forecast has nothing new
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

// follow decides what happens to a query, and applies that to the forecast.
func (c *cascade) follow(q *catalogue.Query) error {
	v := newest(q)
	if c.held[q.Name] || v.Unreadable != nil {
		return nil
	}
	if q == c.root && c.rootPlan != nil {
		c.updates = append(c.updates, update{q, q.Entry, c.rootPlan})
		return c.rebuild(q, v, true)
	}
	outdated, err := c.catalogue.Outdated(v)
	if err != nil {
		return err
	}
	pins, changed, err := c.future.tables.Redeclared(v)
	if err != nil {
		return err
	}
	reads := func(set map[string]bool) bool {
		return slices.ContainsFunc(v.Reads, func(w spec.Writer) bool { return set[w.Name] })
	}
	failed := q.Rebuild != nil && c.statuses.HasFailed(q.Rebuild)
	needed := c.readsErased(v) || failed && c.retries(q)
	if outdated != "" || reads(c.rerun) { // the rebuilder starts this rebuild when its writer has switched
		_, _, err := c.replan(q, pins, changed != nil || needed || reads(c.caused))
		return err
	}
	switch {
	case needed:
	case changed == nil:
		return c.keep(q, q.Entry, failed)
	default:
		if e, continues := c.withPins(q, pins); continues {
			c.updates = append(c.updates, update{q, e, nil})
			return c.keep(q, e, failed)
		}
	}
	next, p, err := c.replan(q, pins, true)
	if p != nil {
		e := q.Entry
		e.Rebuild = next
		c.updates = append(c.updates, update{q, e, p})
	}
	return err
}

// retries reports whether the change starts the failed rebuild of a query again, although its plan stays the same. It
// does not if the query has failed with a new spec of its own, or because of another change.
func (c *cascade) retries(q *catalogue.Query) bool {
	return q == c.root || c.repeated && spec.Differences(q.Spec, q.Rebuild.Spec) == nil
}

// keep gives the forecast the entry of a query that needs no new version. A rebuild in that entry is awaited, unless it
// has failed.
func (c *cascade) keep(q *catalogue.Query, e catalogue.Entry, failed bool) error {
	if failed {
		return nil
	}
	c.rerun[q.Name] = e.Rebuild != nil
	return c.future.switchTo(c.ctx, q, *cmp.Or(e.Rebuild, &e.Version))
}

// markTruncated marks the current version of a query if it has read the records that the change deletes.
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

// withPins returns the entry of a query whose newest version continues with other tables. If that version would get
// another plan, it returns the present entry and false.
func (c *cascade) withPins(q *catalogue.Query, pins *sqltable.Pins) (e catalogue.Entry, ok bool) {
	v := newest(q)
	next := v.Version
	next.SQL = pins.WithNewNames(c.resolvesToQuery)
	old, errOld := c.catalogue.Compile(c.ctx, v)
	p, err := c.catalogue.Compile(c.ctx, q.WithVersion(next, v.Role))
	if errOld != nil || err != nil || !p.ComputesLike(old) {
		return q.Entry, false
	}
	e, next.SQL = q.Entry, p.SQLPins()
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

// replan plans the newest spec of a query in the forecast, and makes the result its version there. caused says that the
// change is the reason. The plan is nil if there is an obstacle.
func (c *cascade) replan(
	q *catalogue.Query, pins *sqltable.Pins, caused bool,
) (*catalogue.Version, *plan.Plan, error) {
	v, ctx := newest(q), authz.Unrestricted(c.ctx)
	next := successor(v, c.ids.Next())
	p, compileErr, err := c.future.recompile(ctx, v, pins, next)
	if p != nil && q != c.root {
		if compileErr = checkMeaning(v, p); compileErr != nil {
			p = nil
		}
	}
	if compileErr != nil && err == nil && c.change.Erase != nil { // it is outdated, and still has to lose the rows
		p, compileErr, err = c.future.recompile(ctx, v, v.SQL, next)
	}
	if compileErr != nil && err == nil {
		err = c.addBroken(q, compileErr)
	}
	if p == nil || err != nil {
		return nil, nil, err
	}
	obstacles := len(c.obstacles)
	if err := c.rebuild(q, q.WithVersion(*next, catalogue.Building), caused); err != nil || len(c.obstacles) > obstacles {
		return nil, nil, err
	}
	return next, p, nil
}

// addBroken adds the obstacle for a query that does not compile in the forecast.
func (c *cascade) addBroken(q *catalogue.Query, compileErr error) error {
	v := newest(q)
	pins, _, err := c.compiler.tables.Redeclared(v)
	if err != nil {
		return err
	}
	present, before, err := c.compiler.recompile(authz.Unrestricted(c.ctx), v, pins, successor(v, v.ID))
	if present != nil {
		before = checkMeaning(v, present)
	}
	o := c.forbiddenQuery(q)
	if c.isAuthorized(q) {
		o = c.brokenObstacle(fmt.Sprintf("materialized view %q", q.Name), compileErr)
		o.query, o.warning = q.Name, o.warning+"; it keeps running with the earlier one"
	}
	if before != nil && q != c.root {
		o.err = nil
	}
	c.obstacles = append(c.obstacles, o)
	return err
}

// rebuild makes a version the one of its query in the forecast, unless there is an obstacle.
func (c *cascade) rebuild(q, next *catalogue.Query, caused bool) error {
	if caused && !c.isAuthorized(q) {
		c.obstacles = append(c.obstacles, c.forbiddenQuery(q))
		return nil
	}
	if caused {
		switch loss := c.editor.losses.Of(q, next, c.change.Topic); {
		case loss == "":
		case c.change.AllowLoss:
			c.accepted = append(c.accepted, sweep.Warning(q.Name, loss))
		default:
			c.obstacles = append(c.obstacles, c.lossObstacle(q, loss))
			return nil
		}
	}
	c.rerun[q.Name], c.caused[q.Name] = true, caused
	return c.future.switchTo(c.ctx, q, next.Version)
}

// checkViews adds an obstacle for each view that no longer works with some objects as the forecast has them.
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
			o = c.forbiddenObstacle("a view", "no longer works")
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

// hold leaves a query as it is. The queries that it reads have to stay too, or it would have to follow them.
func (c *cascade) hold(affected []*catalogue.Query, name string) {
	at := slices.IndexFunc(affected, func(q *catalogue.Query) bool { return q.Name == name })
	c.held[name] = true
	for _, writer := range affected[at].WriterNames() {
		if !c.caused[writer] || c.held[writer] {
			continue
		}
		c.hold(affected, writer)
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

// report adds a query to the result.
func (c *cascade) report(q *catalogue.Query) {
	if !c.rerun[q.Name] || !c.isAuthorized(q) {
		return
	}
	if c.caused[q.Name] {
		c.result.Rebuilt = append(c.result.Rebuilt, q.Name)
	}
	c.result.Awaited = append(c.result.Awaited, q.Name)
	if q.Paused {
		c.warn(fmt.Sprintf(`query %q is paused, so its rebuild waits until it is resumed`, q.Name))
	}
}

// store adds the updates to the transaction. Only now are the schemas of sinks registered.
func (c *cascade) store() (err error) {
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

// queriesWithCaseMismatch returns the queries whose SQL has a name that has been taken for a table with another case.
func (c *cascade) queriesWithCaseMismatch(name string) (names []string) {
	all, _ := c.catalogue.All() // an entry that cannot be decoded does not run, so it reads nothing
	for _, q := range all {
		if pins := newest(q).SQL; pins != nil && pins.Tables[name] != nil && pins.Tables[name].Name != name {
			names = append(names, q.Name)
		}
	}
	return names
}
