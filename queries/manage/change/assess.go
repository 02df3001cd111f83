package change

import (
	"context"

	"leat/internal/fault"
	"leat/internal/loss"
	"leat/queries/plan/statecompat"
	"leat/queries/results/sweep"
	"leat/queries/spec"
	"leat/queries/stored/authz"
	"leat/queries/stored/catalogue"
	"leat/queries/stored/checkpoint"
)

// Assessment says what a new spec would keep, lose and repeat. Assess leaves none of its slices nil.
type Assessment struct {
	// Changes says for each changed field whether an edit could keep the state, whichever Method is assessed.
	Changes statecompat.Changes `json:"changes,omitzero"`
	Loses   []string            `json:"loses,omitzero"`
	Repeats []string            `json:"repeats,omitzero"`
	// RebuildLoses is Loses for ByRebuild.
	RebuildLoses []string `json:"rebuild_loses,omitzero"`
	// Dependents has the queries that read this one, directly or indirectly, and that the caller may see.
	Dependents []Dependent `json:"dependents,omitzero"`
	// Refusal is the error that the change would get; nil if it would be made.
	Refusal *Refusal `json:"refusal,omitzero"`

	resends bool // a rebuild would send rows to the sink a second time
}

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
	a.Loses, a.Repeats, a.RebuildLoses = all(a.Loses), all(a.Repeats), all(a.RebuildLoses)
	a.Changes = append(statecompat.Changes{}, a.Changes...)
	for i := range a.Changes {
		a.Changes[i].Effect = redact(a.Changes[i].Effect)
	}
	if a.Refusal != nil {
		a.Refusal = &Refusal{a.Refusal.Code, redact(a.Refusal.Message)}
	}
	return a
}

// Assess is the dry run of Edit, Replace or Rebuild. It stores nothing, and registers no schema. Their errors of kind
// Conflict become Assessment.Refusal, and it returns their other errors.
func (s *Service) Assess(ctx context.Context, how Method, body []byte) (Assessment, spec.Warnings, error) {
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
	a := Assessment{Changes: statecompat.Changes{}, Loses: []string{}, Repeats: []string{}, RebuildLoses: []string{}}
	if r.plan != nil {
		if err := r.assess(ctx, q, &a); err != nil {
			return Assessment{}, nil, err
		}
	}
	a.Dependents, err = s.dependentsOf(ctx, q, r.rebuilds || a.Refusal != nil)
	return a, append(r.warnings, r.notes...), err
}

// AssessRedefinition is Assess for the Spec of a Redefinition, with the Method that Redefine would choose.
func (s *Service) AssessRedefinition(ctx context.Context, change Redefinition) (Assessment, Method, error) {
	try := func(how Method) (Assessment, bool) {
		a, _, err := s.Assess(ctx, how, change.Spec)
		return a, err == nil && a.Refusal == nil
	}
	if change.FromNow {
		if a, works := try(ByEdit); works {
			return a, ByEdit, nil
		}
	}
	rebuild, _, err := s.Assess(ctx, ByRebuild, change.Spec)
	if rebuild.resends && !loss.Allowed(ctx) { // see cascade.addHandoverIfNeeded
		if a, works := try(ByReplace); works {
			return a, ByReplace, nil
		}
	}
	return rebuild, ByRebuild, err
}

// assess runs the compiled request for q, and describes its outcome in a.
func (r *request) assess(ctx context.Context, q *catalogue.Query, a *Assessment) error {
	edit := *r
	edit.how = ByEdit
	err := edit.run(ctx)
	if fault.Retryable(err) || ctx.Err() != nil {
		return err
	}
	a.Changes = append(a.Changes, edit.changes...)
	if edit.changes == nil && err != nil { // the two plans could not be compared
		for _, member := range spec.ChangedMembers(q.Spec, r.text) {
			a.Changes = append(a.Changes, statecompat.Change{
				At: "/" + member, State: statecompat.NeedsRebuild, Effect: "cannot be applied to the running query",
			})
		}
	}
	r.outcome = edit.outcome
	if r.how != ByEdit {
		err = r.run(ctx)
	}
	if f := fault.As(err); f != nil && f.Kind == fault.Conflict {
		a.Refusal = &Refusal{f.Code, f.Error()}
	} else if err != nil {
		return err
	}
	saved, _, err := checkpoint.Load(r.docs, q.Shard, q.ID)
	if err != nil {
		return err
	}
	if r.how == ByRebuild && r.rebuilds && saved.Rows.Out > 0 {
		r.lost = append(r.lost, sweep.Repetition("its results would get all rows again, after the present ones"))
	}
	v, err := r.compiler.versionOf(ctx, r.plan, r.text)
	if err != nil {
		return err
	}
	v.Shard = q.Shard
	built := q.WithVersion(v, catalogue.Building)
	a.Loses, a.Repeats = r.lost.Lost(), r.lost.Repeated()
	a.RebuildLoses = append(r.losses.WithReaders(q, built), r.compiler.lossesBySchemas(ctx, q, r.plan)...).Lost()
	a.resends = r.losses.Repeats(q, built)
	return nil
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
