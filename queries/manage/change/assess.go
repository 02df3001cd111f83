package change

import (
	"cmp"
	"context"
	"math"

	"leat/internal/fault"
	"leat/internal/loss"
	"leat/internal/usertext"
	"leat/log/bus"
	"leat/queries/plan/statecompat"
	"leat/queries/results/sweep"
	"leat/queries/spec"
	"leat/queries/stored/authz"
	"leat/queries/stored/catalogue"
	"leat/queries/stored/checkpoint"
)

// Assessment says what a new spec would keep, lose and repeat. Assess leaves none of its slices nil.
type Assessment struct {
	// Method is the one that has been or would be used. All other fields describe that method.
	Method  Method              `json:"method,omitempty"`
	Changes statecompat.Changes `json:"changes,omitzero"`
	Loses   []string            `json:"loses,omitzero"`
	Repeats []string            `json:"repeats,omitzero"`
	// Unchecked says which loss only the change itself can find; "" if there is none.
	Unchecked string `json:"unchecked,omitempty"`
	// Dependents has the queries that read this one, directly or indirectly, and that the caller may see.
	Dependents []Dependent `json:"dependents,omitzero"`
	// Refusal is the error that the change would get; nil if it would be made.
	Refusal *Refusal `json:"refusal,omitzero"`
}

const readsNoRecords = "a dry run reads no records, so the replacement is still refused if the new spec leaves out one " +
	"that the old spec has counted"

// Dependent is what a change means for a query that reads the changed one.
type Dependent struct {
	Query string              `json:"query"`
	State statecompat.Verdict `json:"state"`
}

// Refusal is an error of kind Conflict.
type Refusal struct {
	Code    string `json:"error"`
	Message string `json:"message"`
}

// Redacted returns a copy of a whose messages have passed through redact.
func (a Assessment) Redacted(redact func(string) string) Assessment {
	all := func(texts []string) []string {
		shown := make([]string, len(texts))
		for i := range texts {
			shown[i] = redact(texts[i])
		}
		return shown
	}
	a.Loses, a.Repeats = all(a.Loses), all(a.Repeats)
	a.Changes = append(statecompat.Changes{}, a.Changes...)
	for i := range a.Changes {
		a.Changes[i].Effect = redact(a.Changes[i].Effect)
	}
	if a.Refusal != nil {
		a.Refusal = &Refusal{a.Refusal.Code, redact(a.Refusal.Message)}
	}
	return a
}

// Assess is the dry run of Change. It stores nothing, and registers no schema. The errors of kind Conflict become
// Assessment.Refusal, and it returns the other errors.
func (s *Service) Assess(ctx context.Context, how Method, body []byte) (Assessment, spec.Warnings, error) {
	if how == Cheapest {
		change, err := s.redefinitionOf(ctx, body)
		if err != nil {
			return Assessment{}, nil, err
		}
		return s.AssessRedefinition(ctx, change)
	}
	r := &request{Service: s, how: how, body: body, dryRun: true}
	if err := r.compile(ctx); err != nil {
		return Assessment{}, nil, err
	}
	q, err := s.catalogue.Find(r.name)
	if err == nil {
		err = authz.CheckQuery(ctx, q)
	}
	if err != nil {
		return Assessment{}, nil, err
	}
	if r.plan != nil {
		err = r.run(ctx)
	}
	method := r.method()
	if err != nil {
		method = how
	}
	a, err := s.assessment(ctx, q, proposal{method, r.text, r.changes, r.lost, err})
	return a, append(r.warnings, r.notes...), err
}

// AssessRedefinition is Assess for the Spec of a Redefinition.
func (s *Service) AssessRedefinition(
	ctx context.Context, change Redefinition,
) (_ Assessment, _ spec.Warnings, err error) {
	if change.Spec, err = s.unmasked(ctx, change.Spec); err != nil {
		return Assessment{}, nil, err
	}
	ids := catalogue.IDs(math.MaxInt64) // no stored version has one of these
	c := &cascade{Service: s, ctx: ctx, change: &change, txn: &bus.Txn{}, ids: &ids, dryRun: true}
	unwritten, refusal := s.drainRemovedSinks(ctx, change.Name, change.Spec, true)
	a, err := c.assessment(cmp.Or(asConflict(c.replaceSpec()), refusal))
	return a, append(c.result.Warnings, unwritten...), err
}

// assessSpec assesses the change that replaceSpec has added to the transaction.
func (c *cascade) assessSpec() error {
	a, err := c.assessment(nil)
	c.result.Assessment = &a
	return err
}

// assessment describes the outcome of replaceSpec, whose error is refusal.
func (c *cascade) assessment(refusal error) (Assessment, error) {
	q, err := c.catalogue.Find(c.change.Name)
	if err != nil || c.result.Method == "" {
		return Assessment{}, cmp.Or(err, refusal)
	}
	text := usertext.PlainJSON(c.change.Spec)
	return c.Service.assessment(c.ctx, q, proposal{c.result.Method, text, c.rootChanges, c.rootLosses, refusal})
}

// proposal is the outcome of a change whose transaction has been discarded.
type proposal struct {
	method  Method
	text    []byte              // the new spec
	changes statecompat.Changes // of an edit; nil unless the plans have been compared
	lost    sweep.LossList
	err     error
}

// assessment describes a proposal for q.
func (s *Service) assessment(ctx context.Context, q *catalogue.Query, p proposal) (Assessment, error) {
	a := Assessment{Method: p.method, Changes: p.changesOf(q)}
	if f := fault.As(p.err); f != nil && f.Kind == fault.Conflict {
		a.Refusal = &Refusal{f.Code, f.Error()}
	} else if p.err != nil {
		return Assessment{}, p.err
	}
	saved, _, err := checkpoint.Load(s.docs, q.Shard, q.ID)
	if err != nil {
		return Assessment{}, err
	}
	if p.method == ByRebuild && saved.Rows.Out > 0 {
		p.lost = append(p.lost, sweep.Repetition("its results would get all rows again, after the present ones"))
	}
	if p.method == ByReplace && a.Refusal == nil && !loss.Allowed(ctx) {
		a.Unchecked = readsNoRecords
	}
	a.Loses, a.Repeats = p.lost.Lost(), p.lost.Repeated()
	a.Dependents, err = s.dependentsOf(ctx, q, p.method == ByReplace || p.method == ByRebuild)
	return a, err
}

// changesOf returns Assessment.Changes.
func (p proposal) changesOf(q *catalogue.Query) statecompat.Changes {
	list, effect := statecompat.Changes{}, "applies to all records"
	switch {
	case p.method == Unchanged:
		return list
	case p.method == ByEdit && (p.changes != nil || p.err == nil):
		return append(list, p.changes...)
	case p.method == ByEdit: // the two plans could not be compared
		effect = "cannot be applied to the running query"
	}
	for _, at := range spec.Differences(q.Spec, p.text) {
		list = append(list, statecompat.Change{At: at, State: statecompat.NeedsRebuild, Effect: effect})
	}
	return list
}

func (s *Service) dependentsOf(ctx context.Context, q *catalogue.Query, rebuilt bool) ([]Dependent, error) {
	readers, err := s.catalogue.Dependents(q.Name)
	list, state := []Dependent{}, statecompat.Kept
	if rebuilt {
		state = statecompat.NeedsRebuild
	}
	for _, r := range readers {
		if authz.CheckQuery(ctx, r) == nil {
			list = append(list, Dependent{r.Name, state})
		}
	}
	return list, err
}
