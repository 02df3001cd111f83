package change

import (
	"context"
	"fmt"
	"slices"

	"leat/internal/loss"
	"leat/queries/plan"
	"leat/queries/results/sweep"
	"leat/queries/spec"
	"leat/queries/stored/catalogue"
)

// plannedLosses is what the users of a query lose when it is computed again. Each call that does so gets it from one of
// the functions in this file, and calls check before it stores anything.
type plannedLosses struct {
	action   string         // the subject of a refusal
	losses   sweep.LossList // these need consent
	minor    sweep.LossList // these do not
	warnings spec.Warnings  // about both, and about other effects, for a change that is made
}

// check returns the error of loss.Check, or that of sweep.LossList.Err. remedy may be "".
func (f plannedLosses) check(ctx context.Context, remedy string) error {
	if err := f.losses.Err(); err != nil && !loss.Allowed(ctx) {
		return err
	}
	_, err := loss.Check(ctx, loss.Damage{Action: f.action, Losses: f.losses.Texts(), Remedy: remedy})
	return err
}

func (f plannedLosses) all() sweep.LossList { return slices.Concat(f.losses, f.minor) }

// planReplacement gives v, a new version of q with the plan next, its handover.
func (s *Service) planReplacement(
	ctx context.Context, q *catalogue.Query, v *catalogue.Version, next *plan.Plan,
) (f plannedLosses, err error) {
	f.action = fmt.Sprintf("replacing query %q", q.Name)
	v.Handover, f.losses, f.minor, err = s.planHandover(ctx, q, q.WithVersion(*v, catalogue.Building), next)
	if err != nil {
		return f, err
	}
	rebuilt, err := s.rebuiltDependents(q, v.Handover)
	f.minor = append(rebuilt, f.minor...)
	built := q.WithVersion(*v, catalogue.Building)
	f.warnings = slices.Concat(f.all().Warnings(q.Name), s.compiler.formerLabels(ctx, q, next), keptKeysWarning(q, built),
		tableKeyWarning(q, built))
	if next.HasLookup() && !next.IsStateless() {
		f.warnings = append(f.warnings, lookupsRepeated)
	}
	return f, err
}

// planRebuild returns what is lost if built, whose plan is next, follows the current version of q without a handover.
func (s *Service) planRebuild(ctx context.Context, q, built *catalogue.Query, next *plan.Plan) plannedLosses {
	bySchemas := s.compiler.lossesBySchemas(ctx, q, next)
	f := plannedLosses{
		action: fmt.Sprintf("rebuilding query %q", q.Name),
		losses: append(s.losses.WithReaders(q, built), bySchemas...),
		warnings: slices.Concat(s.losses.Warnings(q, built), bySchemas.Warnings(q.Name),
			s.compiler.formerLabels(ctx, q, next)),
	}
	if q.Paused {
		f.warnings = append(f.warnings, "the query is paused, so the rebuild waits until it is resumed")
	}
	return f
}

// planRestart returns what is lost if q starts over.
func (s *Service) planRestart(q *catalogue.Query) plannedLosses {
	return plannedLosses{action: fmt.Sprintf("restarting query %q", q.Name), losses: s.losses.WithReaders(q, q)}
}
