package engine

import (
	"context"
	"testing"
	"testing/synctest"
)

// TestPoolEndsDuringALoan: the pool is stopped while another node has the source that is behind. The job then takes the
// portions of the other sources and goes on, instead of waiting for that source for ever.
func TestPoolEndsDuringALoan(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const lent, other = 0, 1
		complete := &portion{sources: 1 << other, full: true}
		p := &pool{readers: []*poolReader{lent: {lent: true}, other: {}}, portions: []*portion{complete}, loans: 1}
		p.changed.L = &p.mu
		p.ctx, p.stop = context.WithCancel(t.Context())
		go func() {
			p.stop()
			p.giveBack([]loan{{source: lent}}, nil)
		}()
		if got := p.due(lent, true); got != complete {
			t.Fatalf("the job gets %+v", got)
		}
		p.taken(complete)
		if got := p.due(lent, true); got != nil {
			t.Errorf("after the last portion the job gets %+v", got)
		}
	})
}
