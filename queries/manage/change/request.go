package change

import (
	"cmp"
	"context"
	"errors"

	"leat/log/bus"
	"leat/queries/plan"
	"leat/queries/plan/statecompat"
	"leat/queries/results/sweep"
	"leat/queries/spec"
	"leat/queries/stored/catalogue"
)

// Method is the way in which a query gets a new spec.
type Method string

// The methods.
const (
	// Cheapest edits the query if that gives the rows of a fresh run, and otherwise replaces it; see choose.go.
	Cheapest  Method = ""
	ByEdit    Method = "edit"
	ByReplace Method = "replace"
	ByRebuild Method = "rebuild"
	// Unchanged is only a result: the query already has the spec.
	Unchanged Method = "none"
)

// Action returns the name of a change for the audit log. A change that has no method counts as a replacement.
func (m Method) Action() string {
	if m == ByEdit || m == ByRebuild {
		return string(m)
	}
	return string(ByReplace)
}

// Changed is the result of a change.
type Changed struct {
	Name string
	// Method is the one that has been used, or that is still in progress. After an error, it is the one that was tried.
	Method   Method
	Warnings spec.Warnings
	Existing bool // the query already had the spec, or was already being computed with it
}

// Rebuilding reports whether a new version is being computed.
func (c Changed) Rebuilding() bool { return c.Method == ByReplace || c.Method == ByRebuild }

// request is a new spec for an existing query. A change and its dry run take the same steps, but the dry run registers
// no schema and discards the transaction.
type request struct {
	*Service
	how    Method
	body   []byte // as the user has written it
	dryRun bool

	// These are set by compile. If the spec is not valid, only name and warnings are.
	name     string
	text     []byte // the compacted spec
	plan     *plan.Plan
	warnings spec.Warnings
	sequence uint64 // of the catalogue, before the spec was compiled

	outcome // of the last attempt of the transaction
}

// outcome says what the transaction of a request does.
type outcome struct {
	existing bool // the query already has the spec, or is already being rebuilt with it
	rebuilds bool // a rebuild is in progress afterwards
	notes    spec.Warnings
	lost     sweep.LossList      // what is lost or repeated, also if that is the reason for a refusal
	changes  statecompat.Changes // of an edit; nil unless the plans have been compared
	pending  *pendingEdit        // may be nil
}

// Change gives the query that is named in body that spec. Errors have a fault.Kind. Besides errors in the spec and
// NotFound "unknown_query", prepareEdit, prepareReplace and prepareRebuild list those of their methods. Cheapest has
// the errors of ByReplace, and Conflict "has_dependents" if a query or a view would break.
func (s *Service) Change(ctx context.Context, how Method, body []byte) (Changed, error) {
	if how == Cheapest {
		return s.changeCheaply(ctx, body)
	}
	r := &request{Service: s, how: how, body: body}
	err := r.compile(ctx)
	if err == nil && r.plan != nil {
		err = r.run(ctx)
	}
	if err != nil {
		return Changed{Method: how}, err
	}
	if how == ByEdit && !r.existing {
		s.openSinks(ctx, r.plan)
		r.notes = append(r.notes, s.awaitEdit(ctx, r.pending)...)
	}
	return Changed{r.name, r.method(), append(r.warnings, r.notes...), r.existing}, nil
}

// method returns the method that a finished request has used.
func (r *request) method() Method {
	if r.rebuilds || r.how == ByEdit && !r.existing {
		return r.how
	}
	return Unchanged
}

// compile compiles the spec. It leaves r.plan nil if it has finished the request, because the query already has the
// spec, which is no longer valid.
func (r *request) compile(ctx context.Context) (err error) {
	if r.body, err = r.unmasked(ctx, r.body); err != nil {
		return err
	}
	r.sequence = r.catalogue.Sequence()
	var refusal error
	if r.plan, r.text, r.warnings, refusal = r.compiler.compileLatest(ctx, r.body); refusal == nil {
		r.name = r.plan.Name
		return nil
	}
	call := resendRebuild
	if r.how == ByEdit {
		call = resendEdit
	}
	r.plan = nil
	r.name, r.warnings, r.existing, err = r.handleResend(ctx, call, refusal)
	if r.how != ByEdit || !errors.Is(err, refusal) {
		return err
	}
	if r.plan, r.text, r.warnings, err = r.compiler.compileWithOwnNames(ctx, r.body); r.plan == nil {
		return cmp.Or(err, refusal)
	}
	r.name = r.plan.Name
	return nil
}

// run makes the transaction of a compiled request.
func (r *request) run(ctx context.Context) error {
	prepare := r.prepareEdit
	switch r.how {
	case ByRebuild:
		prepare = r.prepareRebuild
	case ByReplace:
		if node := requestedNode(ctx); node != "" {
			return errNotMoved(r.name, node)
		}
		prepare = r.prepareReplace
	}
	if err := r.awaitUpgrade(ctx, r.name); err != nil {
		return err
	}
	attempt := func(t *bus.Txn, ids *catalogue.IDs, q *catalogue.Query) (done bool, err error) {
		r.outcome = outcome{}
		return prepare(ctx, t, ids, q)
	}
	if r.how == ByEdit {
		unwritten, err := r.drainRemovedSinks(ctx, r.name, r.body, r.dryRun)
		if err != nil {
			return err
		}
		r.warnings = append(r.warnings, unwritten...)
	}
	if !r.dryRun {
		return r.catalogue.Alter(ctx, string(r.how), r.name, attempt)
	}
	q, err := r.catalogue.Find(r.name)
	if err == nil {
		_, err = attempt(&bus.Txn{}, nil, q)
	}
	return err
}

// transact is Catalogue.Change, or its dry run.
func (r *request) transact(ctx context.Context, prepare func(*bus.Txn, *catalogue.IDs) (done bool, err error)) error {
	if !r.dryRun {
		return r.catalogue.Change(ctx, prepare)
	}
	_, err := prepare(&bus.Txn{}, nil)
	return err
}

// nextVersion returns a new version with the spec, and its plan. The version of a dry run has no ID and no formats.
func (r *request) nextVersion(
	ctx context.Context, ids *catalogue.IDs, shard uint64,
) (v catalogue.Version, p *plan.Plan, err error) {
	if !r.dryRun {
		v, p, err = r.newVersion(ctx, r.plan, r.text, r.body, r.sequence)
		v.ID = ids.Next()
	} else if p, err = r.compiler.revalidate(ctx, r.plan, r.body, r.sequence); err == nil {
		v, err = r.compiler.versionOf(ctx, p, r.text)
	}
	v.Shard = shard
	return v, p, err
}

// isNext reports whether version v has the spec, and was planned for the present tables.
func (r *request) isNext(ctx context.Context, v *catalogue.Query) bool {
	return spec.Differences(v.Spec, r.text) == nil && !r.isOutdated(ctx, v, r.plan)
}
