package sweep

import "slices"

// Loss is a reason why the rows of a new version would be incomplete, or would be written a second time.
type Loss struct {
	Text    string // a clause whose subject may be the query
	Repeats bool   // rows are repeated, and none are missing
}

// Repetition returns a Loss that only repeats rows.
func Repetition(text string) Loss { return Loss{text, true} }

// LossList has the losses of one change. Its methods never return nil.
type LossList []Loss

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
	if loss.Text == "" || slices.Contains(l, loss) {
		return l
	}
	return append(l, loss)
}
