package sweep

import (
	"fmt"
	"slices"

	"leat/internal/fault"
)

// Loss is a reason why the rows of a new version would be incomplete, or would be written a second time.
type Loss struct {
	Text    string // a clause whose subject may be the query
	Repeats bool   // rows are repeated, and none are missing
	Err     error  // why it is not known whether anything is lost; nil for a certain loss
}

// Uncertain returns the Loss for a check that has failed.
func Uncertain(err error) Loss {
	return Loss{Text: fmt.Sprintf("it is not known whether its records still exist (%v)", err), Err: err}
}

// Repetition returns a Loss that only repeats rows.
func Repetition(text string) Loss { return Loss{Text: text, Repeats: true} }

// LossList has the losses of one change. Its methods never return nil.
type LossList []Loss

// Err returns an error of kind Unavailable if a check has failed, as it does without a quorum. A change without consent
// has to fail with it, and not with a refusal that advises the caller to accept a loss.
func (l LossList) Err() error {
	for _, loss := range l {
		if loss.Err != nil {
			return fault.New(fault.Unavailable, "not_ready", "the change cannot be checked for losses now: %v", loss.Err)
		}
	}
	return nil
}

// Texts describes all losses.
func (l LossList) Texts() []string { return l.texts(func(Loss) bool { return true }) }

// Lost describes the losses that leave rows incomplete.
func (l LossList) Lost() []string { return l.texts(func(loss Loss) bool { return !loss.Repeats }) }

// Repeated describes the other losses.
func (l LossList) Repeated() []string { return l.texts(func(loss Loss) bool { return loss.Repeats }) }

func (l LossList) texts(wanted func(Loss) bool) []string {
	texts := []string{}
	for _, loss := range l {
		if wanted(loss) {
			texts = append(texts, loss.Text)
		}
	}
	return texts
}

// with returns l and a loss, unless that has no text or is in l already.
func (l LossList) with(loss Loss) LossList {
	if loss.Text == "" || slices.ContainsFunc(l, func(other Loss) bool { return other.Text == loss.Text }) {
		return l
	}
	return append(l, loss)
}
