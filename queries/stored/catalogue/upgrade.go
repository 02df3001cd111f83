package catalogue

import (
	"fmt"

	"leat/internal/fault"
	"leat/internal/howto"
)

// Stop says why a version cannot be brought up to date. Resuming or editing the query starts another attempt.
type Stop struct {
	Reason  string `json:"reason"`
	Resumes uint64 `json:"resumes,omitempty"` // Entry.Resumes at the attempt
}

// AwaitsUpgrade reports whether q is about to be brought up to date, or is being replaced for that purpose.
func (q *Query) AwaitsUpgrade() bool { return q.NeedsUpgrade() && q.StopError() == nil }

// IsUpgrade reports whether the version has a handover with Upgrades.
func (v *Version) IsUpgrade() bool { return v.Handover != nil && v.Handover.Upgrades }

// StopError returns the Conflict "state_incompatible" for q.Stop, or nil if there is none or it no longer applies.
func (q *Query) StopError() error {
	if q.Stop == nil || q.Stop.Resumes != q.Resumes {
		return nil
	}
	return fault.New(fault.Conflict, "state_incompatible", "query %q cannot continue after the upgrade, because %s; "+
		"correct an invalid spec with %s, or compute a valid one again with %s and %s", q.Name, q.Stop.Reason,
		howto.ChangeWithSpec.For(q.Name), howto.ReplaceQuery.For(q.Name), howto.AllowLoss)
}

// UpgradeWarning says what an upgrade of the program means for the rows of q, or returns "".
func (q *Query) UpgradeWarning() string {
	switch {
	case q.AwaitsUpgrade():
		return "an earlier release has created the query, so it emits nothing until it has been brought up to date; " +
			"that begins when all nodes have been upgraded"
	case q.Paused && q.NeedsUpgrade():
		return q.StopError().Error()
	case q.Inherited != "":
		return fmt.Sprintf("values from before the upgrade remain as an earlier release computed them, because the "+
			"query cannot be computed again (%s)", q.Inherited)
	}
	return ""
}
