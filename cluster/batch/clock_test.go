package batch

import (
	"testing"
	"time"

	"leat/internal/testenv"
)

func TestProposalWaitsForAgreedTime(t *testing.T) {
	t.Parallel()
	testenv.VirtualTime(t, func(t *testing.T) {
		for name, c := range map[string]struct{ behind, answerAfter, wantWait, wantBehind time.Duration }{
			"agreed already":   {behind: time.Hour},
			"long outage":      {behind: time.Hour, answerAfter: time.Second / 2, wantWait: time.Second / 2},
			"within the slack": {behind: clockSlack / 2, answerAfter: time.Second / 2, wantWait: time.Second / 2},
			"log time ahead":   {-time.Hour, time.Second / 2, time.Second / 2, -time.Hour},
			"no answer":        {time.Hour, time.Hour, agreementWait + agreementPoll, time.Hour},
		} {
			began := time.Now()
			agreed := func(now time.Time) (int64, bool) { return now.UnixMilli(), now.Sub(began) >= c.answerAfter }
			ms := NewClock(time.Now, agreed, began.Add(-c.behind).UnixMilli()).ProposalMs()
			if wait, behind := time.Since(began), time.Since(time.UnixMilli(ms)); wait != c.wantWait || behind != c.wantBehind {
				t.Errorf("%s: after %s the time is %s behind, want %s and %s", name, wait, behind, c.wantWait, c.wantBehind)
			}
		}
	})
}
