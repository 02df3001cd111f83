package change

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"leat/codecs"
	"leat/internal/fault"
	"leat/internal/howto"
	"leat/log/bus"
	"leat/queries/engine/monitor"
	"leat/queries/manage/internal/runner"
	"leat/queries/plan"
	"leat/queries/sink"
	"leat/queries/spec"
	"leat/queries/spec/sqltable"
	"leat/queries/sql/sqltype"
	"leat/queries/stored/authz"
	"leat/queries/stored/catalogue"
)

// A job waits at a record that contradicts the columns which were inferred for its SQL, see sqltable.Misfit. The
// rebuilder then replaces the query by one with the same spec and wider columns. If the job belongs to a new version,
// that begins again. If the replacement is not possible, would lose rows, or would give earlier records another
// meaning, the job is told why, and fails.

// widen takes that step for q. It reports whether q has been changed or has to wait.
func (s *Service) widen(ctx context.Context, q *catalogue.Query) (pending bool, err error) {
	v := newest(q)
	if old := s.runner.Find(q.ID).AwaitedMisfit(); old != nil && v != q && s.statuses.HasFailed(v) {
		old.Refuse(fmt.Errorf("its replacement has failed, and %s says why", howto.ShowQuery.For(q.Name)))
	}
	m := s.runner.Find(v.ID).AwaitedMisfit()
	if m == nil || v == q && s.isSwitching(q) {
		return m != nil, nil
	}
	ctx, obstacle := authz.Unrestricted(ctx), ""
	err = s.catalogue.ChangeUnmodified(ctx, q, func(t *bus.Txn, ids *catalogue.IDs) (done bool, err error) {
		next := successor(v, ids.Next())
		obstacle, err = s.planWidening(ctx, q, next, m.Misfit)
		// Some functions of integers, such as round(x, 2) and %, exist for numeric but not for double precision.
		if m.Type == sqltype.Float8 && (strings.HasPrefix(obstacle, invalidStatement) || isObstacle(err)) {
			exact := m.Misfit
			exact.Type, next = sqltype.Numeric, successor(v, next.ID)
			obstacle, err = s.planWidening(ctx, q, next, exact)
		}
		if obstacle != "" || err != nil {
			return true, err
		}
		e := s.withoutRebuild(t, q)
		e.Rebuild = next
		return false, catalogue.Put(t, e)
	})
	if isObstacle(err) {
		obstacle, err = errorMessage(err), nil
	}
	if obstacle != "" {
		m.Refuse(widenRefusal(v, m, obstacle))
	}
	return true, err
}

// isObstacle reports whether an error of a widening would recur in another attempt.
func isObstacle(err error) bool {
	return isRefusal(err) || fault.KindOf(err) == fault.Conflict && fault.CodeOf(err) != "not_replaceable"
}

// planWidening completes next, which follows the newest version of q. obstacle says why it must not be stored.
func (s *Service) planWidening(
	ctx context.Context, q *catalogue.Query, next *catalogue.Version, m sqltable.Misfit,
) (obstacle string, err error) {
	v := newest(q)
	tables := v.SQL.Holding(m, s.compiler.currentNames(ctx).SQLTables)
	if tables == nil {
		return "no wider type has room for the value", nil
	}
	if sqltable.ChangesMeaning(maps.Values(v.SQL.Tables), m) {
		readers, err := s.catalogue.Readers(q.Name) // they would get the new type too
		if err != nil {
			return "", err
		}
		if len(readers) > 0 || v.Parsed == nil || v.Parsed.Statement == nil || !v.Parsed.Statement.OnlyPasses(m.Column) {
			return otherMeaning, nil
		}
	}
	next.Handover = v.Handover
	if v == q {
		next.Handover = &catalogue.Handover{}
	}
	p, compileErr, err := s.compiler.recompile(ctx, v, tables, next)
	switch {
	case err != nil:
		return "", err
	case compileErr != nil:
		return invalidStatement + errorMessage(compileErr), nil
	case v == q || next.Handover != nil && next.Handover.Seeds != nil:
		obstacle, err = s.planWiderHandover(ctx, q, next, p)
	}
	if obstacle != "" || err != nil {
		return obstacle, err
	}
	if err := checkMeaning(v, p); err != nil {
		return errorMessage(err), nil
	}
	if err := s.readerGuard.checkReadersFit(ctx, q.WithVersion(*next, catalogue.Building)); err != nil {
		return "", err
	}
	next.Formats, err = p.Pins(ctx)
	return "", err
}

// planWiderHandover gives next, whose plan is p, its handover from q.
func (s *Service) planWiderHandover(
	ctx context.Context, q *catalogue.Query, next *catalogue.Version, p *plan.Plan,
) (obstacle string, _ error) {
	if r := q.Refusal; r != nil && r.Inputs == "" && spec.Differences(r.Spec, q.Spec) == nil {
		return strings.Join(r.Losses, "; "), nil // records were deleted meanwhile; planReplacement knows other refusals
	}
	old, err := s.catalogue.Compile(ctx, q)
	if err != nil {
		return "", err
	}
	if slices.ContainsFunc(q.Sinks, func(s sink.Sink) bool { return s.Parquet }) && !keepsTypes(old, p) {
		return `the files of its sink have the former type, so the sink needs another "path"`, nil
	}
	allowsLoss := next.Handover.AllowLoss
	f, err := s.planReplacement(ctx, q, next, p)
	if err != nil {
		return "", err
	}
	next.Handover.AllowLoss = allowsLoss
	if allowsLoss {
		return "", nil
	}
	return strings.Join(f.losses.Texts(), "; "), f.losses.Err()
}

// keepsTypes reports whether each output column of old has the same type in next.
func keepsTypes(old, next *plan.Plan) bool {
	for _, f := range old.Row.Fields {
		if t, err := next.Row.At(codecs.MemberPath(f.Name)); err != nil || sqltype.Declared(t) != sqltype.Declared(f.Type) {
			return false
		}
	}
	return true
}

const (
	invalidStatement = "its statement would be invalid: "
	otherMeaning     = "the earlier values would compare and sort differently"
)

// widenRefusal returns the end of the error with which version v fails.
func widenRefusal(v *catalogue.Query, m *runner.AwaitedMisfit, obstacle string) error {
	remedy := `declare the columns with CREATE TABLE, or in "tables" of a spec`
	subject := monitor.SubjectOf(v)
	// A change that adds on_error infers the wider type from the newest records, so that type has to be acceptable.
	if !strings.HasPrefix(obstacle, invalidStatement) && obstacle != otherMeaning {
		remedy = "add " + subject.OnError() + " with " + subject.Edit()
	}
	return fmt.Errorf("the columns were inferred from other records, and the query cannot be replaced by one that reads "+
		"%q as %s, because %s; to leave out such records, %s",
		m.Column, sqltype.Of(m.Type), strings.TrimSuffix(obstacle, "."), remedy)
}
