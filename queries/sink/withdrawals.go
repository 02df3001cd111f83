package sink

import (
	"leat/queries/output"
	"leat/queries/spec"
)

// Withdrawals is a member of the sinks whose targets receive messages, and keep no copy of the view.
var Withdrawals = Member{
	Name: "withdrawals",
	Doc: "`false` leaves out the rows that withdraw an earlier row; default `true`. " +
		"See [alerts](alerts.md#send-only-the-rows-that-appear)",
	Value: "false",
	Elsewhere: `"withdrawals" applies only to a "webhook", or to a "topic" without a "key": other sinks keep a copy of ` +
		`the rows, from which withdrawn rows have to be deleted`,
}

// ReadWithdrawals reads the member Withdrawals. The keys of the target have to be read first.
func ReadWithdrawals(r *spec.Reader, n *spec.Node, t *Target) {
	m := n.Member(Withdrawals.Name)
	if m == nil {
		return
	}
	t.OmitsWithdrawals = !r.Flag(m)
	if t.OmitsWithdrawals && t.Keys != nil {
		r.Invalid(m, "%s", Withdrawals.Elsewhere)
	}
}

// Omits reports whether the target does not get the record that has this key in the log.
func (t *Target) Omits(key []byte) bool { return t.OmitsWithdrawals && output.IsWithdrawal(key) }
