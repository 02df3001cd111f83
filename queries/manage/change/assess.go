package change

import (
	"context"
	"fmt"
	"time"

	"leat/dataflow"
	"leat/internal/fault"
	"leat/internal/feature"
	"leat/log/bus"
	"leat/queries/plan"
	"leat/queries/plan/statecompat"
	"leat/queries/results/sweep"
	"leat/queries/spec"
	"leat/queries/stored/authz"
	"leat/queries/stored/catalogue"
	"leat/queries/stored/checkpoint"
)

// Method is the way in which a query gets a new spec. Its values are those of the HTTP parameter "state".
type Method string

// The methods.
const (
	ByEdit    Method = "keep"
	ByReplace Method = "replace"
	ByRebuild Method = "rebuild"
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
	next, text, warnings, err := s.compiler.compileLatest(ctx, body)
	if err != nil && how == ByEdit {
		refusal := err
		if next, text, warnings, err = s.compiler.compileWithOwnNames(ctx, body); next == nil && err == nil {
			err = refusal
		}
	}
	if err != nil {
		return Assessment{}, nil, err
	}
	q, err := s.catalogue.Find(next.Name)
	if err == nil {
		err = authz.CheckQuery(ctx, q)
	}
	if err != nil {
		return Assessment{}, nil, err
	}
	a, more, err := s.assess(ctx, how, q, next, text)
	return a, append(warnings, more...), err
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
	if rebuild.resends && !change.AllowLoss { // see cascade.withHandoverIfNeeded
		if a, works := try(ByReplace); works {
			return a, ByReplace, nil
		}
	}
	return rebuild, ByRebuild, err
}

// assess is Assess for the compacted spec in text, whose plan is next.
func (s *Service) assess(
	ctx context.Context, how Method, q *catalogue.Query, next *plan.Plan, text []byte,
) (a Assessment, warnings spec.Warnings, err error) {
	v, err := s.compiler.versionOf(ctx, next, text)
	if err != nil {
		return a, nil, err
	}
	v.Shard = q.Shard
	p := proposal{Service: s, query: q, plan: next, built: q.WithVersion(v, catalogue.Building)}
	edit := p.tryEdit(ctx, text)
	if fault.Retryable(edit.err) || ctx.Err() != nil {
		return a, nil, edit.err
	}
	result := edit
	switch how {
	case ByReplace:
		result = p.tryReplace(ctx, text)
	case ByRebuild:
		result = p.tryRebuild(ctx)
	}
	if f := fault.As(result.err); f != nil && f.Kind == fault.Conflict {
		a.Refusal = &Refusal{f.Code, f.Error()}
	} else if result.err != nil {
		return a, nil, result.err
	}
	a.Changes, a.RebuildLoses = p.changes, s.losses.WithReaders(q, p.built).Lost()
	a.resends = s.losses.Repeats(q, p.built)
	a.Loses, a.Repeats = result.losses.Lost(), result.losses.Repeated()
	a.Dependents, err = s.dependentsOf(ctx, q, result.rebuilds || result.err != nil)
	return a, result.warnings, err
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

// proposal is a new spec for a query. Its methods make the checks of each Method, and store nothing.
type proposal struct {
	*Service
	query *catalogue.Query
	plan  *plan.Plan
	built *catalogue.Query // the version that a rebuild would start

	changes statecompat.Changes // set by tryEdit
}

// outcome is the predicted result of a Method.
type outcome struct {
	rebuilds bool
	losses   sweep.LossList
	warnings spec.Warnings
	err      error
}

func (p *proposal) tryEdit(ctx context.Context, text []byte) (o outcome) {
	p.changes = statecompat.Changes{}
	members := spec.ChangedMembers(p.query.Spec, text)
	if len(members) == 0 {
		return o
	}
	e := editedEntry{Entry: p.query.Entry}
	if o.err = p.edit(ctx, p.query, &e, text); o.err == nil {
		edited := catalogue.Parse(e.Entry, p.kinds)
		o.warnings, o.err = oldRowsWarning(p.query, edited), p.readerGuard.editReaders(ctx, &bus.Txn{}, edited)
	}
	p.changes = append(p.changes, e.changes...)
	if e.changes == nil && o.err != nil { // the two plans could not be compared
		for _, member := range members {
			p.changes = append(p.changes, statecompat.Change{
				At: "/" + member, State: statecompat.NeedsRebuild, Effect: "cannot be applied to the running query",
			})
		}
	}
	return o
}

func (p *proposal) tryRebuild(ctx context.Context) outcome {
	q := p.query
	if err := p.readerGuard.checkReadersFit(ctx, p.built); err != nil {
		return outcome{err: err}
	}
	if warning := p.reasonToKeep(ctx, q, p.built, p.plan); warning != "" {
		return outcome{warnings: spec.Warnings{warning}}
	}
	o := outcome{rebuilds: true, losses: p.losses.WithReaders(q, p.built), warnings: p.typeWarnings(ctx, q, p.plan)}
	saved, _, err := checkpoint.Load(p.docs, q.Shard, q.ID)
	o.err = err
	if saved.Rows.Out > 0 {
		o.losses = append(o.losses, sweep.Repetition("its results would get all rows again, after the present ones"))
	}
	return o
}

func (p *proposal) tryReplace(ctx context.Context, text []byte) outcome {
	q := p.query
	if spec.Differences(q.Spec, text) == nil && !p.isOutdated(ctx, q, p.plan) {
		return outcome{warnings: spec.Warnings{alreadyRuns}}
	}
	err := p.require(ctx, feature.Edits)
	if err == nil {
		err = p.readerGuard.checkReadersFit(ctx, p.built)
	}
	if err != nil {
		return outcome{err: err}
	}
	h, losses, err := p.planHandover(ctx, q, p.built, p.plan)
	if err != nil {
		return outcome{err: err}
	}
	seams, err := p.seams(ctx, h)
	if err == nil {
		err = checkLosses(q, h, losses)
	}
	return outcome{true, append(losses, seams...), p.typeWarnings(ctx, q, p.plan), err}
}

// seams names the periods that changed windows would skip or cover twice, if the handover were now. Views and sinks
// with a key have no such periods, because they get all rows of the new version.
func (p *proposal) seams(ctx context.Context, h *catalogue.Handover) (losses sweep.LossList, _ error) {
	saved, _, err := checkpoint.Load(p.docs, p.query.Shard, p.query.ID)
	if err != nil || saved.Advanced == nil || !h.SameTime {
		return nil, err
	}
	old, err := p.catalogue.Compile(ctx, p.query)
	if err != nil {
		return nil, err
	}
	const readers = "its results and sinks without a key"
	for _, seam := range p.plan.Seams(old, dataflow.Time(*saved.Advanced)) {
		switch {
		case !seam.Known:
			losses = append(losses, sweep.Repetition(fmt.Sprintf("the windows change, so %s would skip or count twice "+
				"some records around the present watermark, %s", readers, timeText(dataflow.Time(*saved.Advanced)))))
		case seam.Old < seam.New:
			losses = append(losses, sweep.Loss{Text: fmt.Sprintf("at the present watermark, %s would get no window for "+
				"the time from %s to %s", readers, timeText(seam.Old), timeText(seam.New))})
		case seam.New < seam.Old:
			losses = append(losses, sweep.Repetition(fmt.Sprintf("at the present watermark, %s would get the time from %s "+
				"to %s in an old and in a new window", readers, timeText(seam.New), timeText(seam.Old))))
		}
	}
	return losses, nil
}

func timeText(t dataflow.Time) string { return time.UnixMilli(int64(t)).UTC().Format(time.RFC3339Nano) }
