package change

import (
	"context"
	"crypto/sha256"
	"encoding/hex"

	"leat/internal/fault"
	"leat/log/bus"
	"leat/queries/manage/internal/runner"
	"leat/queries/plan"
	"leat/queries/spec"
	"leat/queries/stored/authz"
	"leat/queries/stored/catalogue"
)

// refuse deletes the new version of q, and stores why. That also ends a halt of the old version and of its readers.
// It does nothing if q has been changed meanwhile, perhaps by a request with consent.
func (rb *rebuilder) refuse(ctx context.Context, q *catalogue.Query, r catalogue.Refusal) error {
	return rb.catalogue.ChangeUnmodified(ctx, q, func(t *bus.Txn, _ *catalogue.IDs) (bool, error) {
		e, touched := q.Entry, authz.TouchedByVersion(q.Rebuild)
		r.Spec, r.Topics, r.Subjects, t.Frees = q.Rebuild.Spec, touched.Topics, touched.Subjects, true
		e.Rebuild, e.Refusal = nil, &r
		rb.catalogue.PutCleanup(t, q.Rebuild)
		return false, catalogue.Put(t, e)
	})
}

// endFailedHandover lets the old version of q continue after next, the run of the new one, has ended. If records were
// deleted before it read them, the replacement is refused, because resuming the query would skip them.
func (rb *rebuilder) endFailedHandover(ctx context.Context, q *catalogue.Query, next *runner.Run) error {
	writer, err := rb.catalogue.Outdated(q)
	if err != nil {
		return err
	}
	_, cause := next.State()
	if fault.KindOf(cause) != fault.OutOfRange || q.Rebuild.Handover.AllowLoss || writer != "" {
		return rb.setHalt(ctx, q, false)
	}
	const text = "records have been deleted before the new spec read them"
	return rb.refuse(ctx, q, catalogue.Refusal{Losses: []string{text}})
}

// awaitsRefusal reports whether v is a new version that endFailedHandover is about to refuse.
func (s *Service) awaitsRefusal(v *catalogue.Query) bool {
	if v.Handover == nil || v.Handover.AllowLoss || !s.lacksRecords(v) {
		return false
	}
	q, err := s.catalogue.Find(v.Name)
	if err != nil {
		return false
	}
	writer, err := s.catalogue.Outdated(q)
	return err == nil && writer == ""
}

// inputsOf returns Refusal.Inputs for the version v with the plan p.
func inputsOf(v *catalogue.Query, p *plan.Plan) string {
	sum := sha256.Sum256(bus.EncodeDoc([]any{p.SourcePins(), v.SQL, v.Reads, v.Tables}))
	return hex.EncodeToString(sum[:16])
}

// storedRefusal returns the error of the refused replacement of q if built, whose plan is p, would repeat it.
func storedRefusal(q, built *catalogue.Query, p *plan.Plan) error {
	if r := q.Refusal; r == nil || r.Inputs != inputsOf(built, p) || spec.Differences(r.Spec, built.Spec) != nil {
		return nil
	}
	return q.RefusalError()
}
