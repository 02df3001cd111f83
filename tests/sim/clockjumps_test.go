package sim_test

import (
	"fmt"
	"testing"
	"time"

	"leat/internal/testenv"
)

// TestClockJumps: the wall clock of a node jumps by an hour while it leads or follows. Then it leads, and then its clock
// is corrected. No key or record expires early, and no window of append time closes early.
func TestClockJumps(t *testing.T) {
	testenv.Slow(t)
	const ttl = 50 * time.Minute
	withProbe(t, failoverLimit, func(p *probe) {
		p.Admin.Retry("POST", "/broker/retention", fmt.Sprintf(`{"topic":"probe","ttl_ms":%d}`, ttl.Milliseconds()))
		p.put(nil, probeKey, ttl)
		p.CreateTopic("hourly", 1)
		p.Admin.Retry("POST", "/queries",
			`{"name":"hours","source":{"topic":"hourly"},"window":{"tumbling":"1h"},"aggregate":{"n":"count()"}}`)
		writeAndCheck := func() {
			p.Admin.Retry("POST", "/broker/topics/hourly/produce", "{}")
			p.resume(nil)
			p.awaitRecovery()
			if p.version(p.Admin.Node(), probeKey) == 0 {
				p.Fatalf("a key has expired early")
			}
			p.Complete("the oldest record is read", p.partition.AgeChecker(ttl))
			var results struct{ Rows []any }
			p.Must(p.Admin.Retry("GET", "/queries/hours/results", "").Decode(&results))
			if len(results.Rows) > 0 { // a simulation begins at a full hour
				p.Fatalf("a window has closed early: %v", results.Rows)
			}
		}
		writeAndCheck()
		for i, jump := range []time.Duration{time.Hour, time.Hour, -time.Hour, -time.Hour} {
			wrong, other := p.roles()
			if i%2 == 1 {
				wrong, other = other, wrong
			}
			p.Logf("the clock of %s jumps by %s", wrong, jump)
			wrong.Clock.SetOffset(jump)
			writeAndCheck()
			p.lead(wrong)
			writeAndCheck()
			wrong.Clock.SetOffset(0)
			p.lead(other)
			writeAndCheck()
		}
	})
}
