package change

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"slices"

	"leat/internal/usertext"
	"leat/log/bus"
	"leat/queries/spec"
	"leat/queries/spec/sqltable"
	"leat/queries/sql/sqlstate"
	"leat/queries/stored/authz"
	"leat/queries/stored/catalogue"
)

// An existing view must give the same rows as a new view would under the current definitions. So changing a definition
// also changes the queries that depend on it:
//
//  1. The change is applied to an in-memory simulation of the catalogue. Each dependent is planned there, in
//     dependency order; see cascade.go.
//  2. If a dependent would break or lose rows, the change is refused, unless the caller consents; see package loss. A
//     query that breaks then keeps the old definition.
//  3. One transaction stores the definition and starts the rebuilds of the direct dependents. Each query further
//     downstream is rebuilt later, once its upstream queries have switched to their new versions; see
//     rebuilder.followWriters.
//
// The transaction conflicts with every other change of the catalogue, so it cannot miss a dependent that is created
// concurrently. Repeating a change starts only the rebuilds that are missing or have failed.

// Redefinition is a change of a table, a view or a query. Exactly one of Declare, Spec and Erase is set.
type Redefinition struct {
	Name string
	// Declare returns the new declaration of a table or a view. Its argument is the existing declaration, or nil. Unless
	// Replace is set, Name must not be in use. Declare and Erase are called again if the catalogue transaction is retried.
	Declare func(present *sqltable.Definition) (*sqltable.Definition, error)
	Replace bool
	// Check is an optional precondition for Declare: an error aborts the change. Check is called inside each attempt of
	// the catalogue transaction, so the catalogue cannot change between the check and the transaction's commit.
	Check func() error
	// Spec is the new spec of an existing query.
	Spec []byte
	// Erase deletes the records of Topic. Redefine calls it after checking the effect on the queries that read Topic.
	Erase func() error
	Topic string

	// KeepDependents refuses to break a dependent even if the caller consents to losses. It is for a caller that makes
	// several changes, and finds their order by these refusals.
	KeepDependents bool
	// FromNow keeps the existing rows, and applies the new Spec to further records only. The query is then computed
	// again only if it cannot be edited in place.
	FromNow bool

	keepsText     bool   // the same spec on one line, as from a status, does not remove the stored comments
	fromNowAdvice string // how the caller asks for an edit; "" stands for howto.FromNow
}

// Redefined is the result of a Redefinition. Its lists are in dependency order, and name only queries that the caller
// may read.
type Redefined struct {
	// Method says how the query gets Redefinition.Spec. It is also set after a refusal, if one has been chosen.
	Method   Method
	Rebuilt  []string // the names of the queries that are computed again because of the redefinition
	Replaced []string // those of Rebuilt that get a handover
	// Awaited lists the queries that must switch to their new versions before the change is complete. It includes all of
	// Rebuilt, and any affected query whose rebuild was already in progress.
	Awaited  []string
	Warnings spec.Warnings
	// DropsRefusal means that the query has the spec, and that the refusal of another one has been removed.
	DropsRefusal bool
	// Assessment is set in a DryRun, if Redefinition.Spec changes what the query computes.
	Assessment *Assessment
}

// MethodOf returns the method by which one of Rebuilt is computed again.
func (r Redefined) MethodOf(query string) Method {
	if slices.Contains(r.Replaced, query) {
		return ByReplace
	}
	return ByRebuild
}

// Redefine changes a definition and starts the rebuilds that the change requires. It does not wait for them; Rebuilding
// reports which are still pending. Errors have a fault.Kind or a SQLSTATE: DependentObjectsStillExist if a dependent
// would break, and ObjectNotInPrerequisiteState if a dependent would lose rows. A loss of the changed query itself is
// the error of loss.Check.
func (s *Service) Redefine(ctx context.Context, change Redefinition) (result Redefined, err error) {
	if change.Spec, err = s.unmasked(ctx, change.Spec); err != nil {
		return result, err
	}
	var replaced, declared *sqltable.Definition // the declaration that is replaced, and the new one
	var c *cascade
	erased := false
	prepare := func(t *bus.Txn, ids *catalogue.IDs) (done bool, err error) {
		c = &cascade{Service: s, ctx: ctx, change: &change, txn: t, ids: ids}
		switch {
		case change.Declare != nil:
			if replaced, declared, err = s.declare(ctx, &change, replaced, declared); err == nil {
				err = c.declare(declared, replaced == nil)
			}
		case change.Spec != nil:
			if err = c.replaceSpec(); err == nil && s.runsNoJobs && c.result.Method != Unchanged {
				err = c.assessSpec()
			}
		default:
			if err = c.run(); err == nil {
				erased, t.Frees, err = true, true, change.Erase()
			}
		}
		result = c.result
		return len(t.Puts) == 0, err
	}
	if change.Erase != nil {
		if err = s.catalogue.ChangeSlowly(ctx, prepare); err != nil && erased {
			err = sqlstate.Errorf(sqlstate.StatementCompletionUnknown, "records of %q may have been deleted, but its "+
				"materialized views may still have their rows: %s", change.Name, errorMessage(err)).
				WithHint("Repeat the statement.")
		}
		return result, err
	}
	unwritten, err := s.drainRemovedSinks(ctx, change.Name, change.Spec, false)
	if err != nil {
		return result, err
	}
	defer func() { result.Warnings = append(result.Warnings, unwritten...) }()
	// Preparing a declaration may create its topic. Do that before the transaction, which blocks other changes.
	if change.Declare != nil {
		if err := s.topics.Barrier(ctx, bus.MetaShard); err != nil {
			return result, err
		}
		if replaced, declared, err = s.declare(ctx, &change, nil, nil); err != nil {
			return result, err
		}
	}
	if err := s.awaitUpgrade(ctx, change.Name); err != nil {
		return result, err
	}
	if change.Spec != nil {
		s.awaitHandovers(ctx, change.Name)
	}
	if err = s.catalogue.Change(ctx, prepare); err == nil && result.Method == ByEdit {
		s.openSinks(ctx, c.rootPlan)
		result.Warnings = append(result.Warnings, s.awaitEdit(ctx, c.pendingEdit)...)
	}
	return result, err
}

// declare returns the existing declaration of change.Name, and the new declaration to store. On a retry, replaced and
// declared are the results of the previous call; on the first call they are nil. declare returns those cached results
// if the existing declaration has not changed since.
func (s *Service) declare(
	ctx context.Context, change *Redefinition, replaced, declared *sqltable.Definition,
) (present, next *sqltable.Definition, err error) {
	if change.Replace {
		present, err = s.compiler.tables.Declaration(ctx, change.Name)
	}
	if err != nil || declared != nil && bytes.Equal(bus.EncodeDoc(present), bus.EncodeDoc(replaced)) {
		return replaced, declared, err
	}
	if next, err = change.Declare(present); err != nil {
		return present, nil, err
	}
	if err := s.compiler.requireLiveFrom(ctx, next.Options["live_from"] != nil); err != nil {
		return present, nil, err
	}
	if present == nil {
		next = new(*next)
		next.CanonicalKeys = next.NeedsCanonicalKeys()
	}
	next, err = s.compiler.tables.Prepare(ctx, s.compiler.currentNames(ctx), next, change.Replace)
	return present, next, err
}

// declare stores declaration d and updates its dependents. isNew is true if d replaces no declaration.
func (c *cascade) declare(d *sqltable.Definition, isNew bool) error {
	if c.change.Check != nil {
		if err := c.change.Check(); err != nil {
			return err
		}
	}
	if err := c.compiler.tables.Put(c.txn, d, c.change.Replace); err != nil {
		return err
	}
	_, isTopic := c.compiler.topics.Topic(d.Name)
	if isNew && (!isTopic || d.MadeTopic != 0) && c.queriesWithCaseMismatch(d.Name) == nil {
		return nil // no query can depend on a name that was unused
	}
	return c.run()
}

// replaceSpec gives a query a new spec, and updates its dependents.
func (c *cascade) replaceSpec() error {
	body := c.change.Spec
	q, err := c.catalogue.Find(c.change.Name)
	if err != nil {
		return err
	}
	if err := authz.CheckQuery(c.ctx, q); err != nil {
		return err
	}
	var compact bytes.Buffer
	if reader, root := spec.NewReader(usertext.PlainJSON(body)); root == nil || reader.Found() > 0 ||
		json.Compact(&compact, usertext.PlainJSON(body)) != nil {
		_, _, _, err := c.compiler.compile(c.ctx, body) // the spec is malformed; compile it to get a detailed error
		return err
	}
	e, err := c.choose(q, compact.Bytes())
	if err != nil {
		return err
	}
	text := originalText(body)
	if text != "" || !c.change.keepsText || spec.Differences(newest(q).Spec, compact.Bytes()) != nil {
		cmp.Or(e.Rebuild, &e.Version).Text = text
	}
	if c.result.Method == ByEdit { // it has already updated q's downstream queries
		return catalogue.Put(c.txn, e)
	}
	c.root, c.rootChanged = q.WithEntry(e), !bytes.Equal(bus.EncodeDoc(e), bus.EncodeDoc(q.Entry))
	err = c.run()
	c.result.Method = cmp.Or(c.result.Method, Unchanged)
	return err
}
