package queries

import (
	"slices"
	"testing"
	"time"

	"leat/queries/manage"
)

// TestViewsWarnOfRoundedNumbers: a view that has inferred double precision warns of longer numbers until it is rebuilt.
func TestViewsWarnOfRoundedNumbers(t *testing.T) {
	t.Parallel()
	for _, long := range []string{"12345678901234567", "18446744073709551615", "1234567890123456.78"} {
		t.Run(long, func(t *testing.T) { checkRoundedNumber(t, long) })
	}
}

func checkRoundedNumber(t *testing.T, long string) {
	withOrders(t, func(t *testing.T, s *sourceScene) {
		wantWarnings := func(name string, parts ...string) {
			t.Helper()
			time.Sleep(4 * time.Second) // two intervals of publishing the report
			s.wantWarnings(name, parts...)
		}
		const rounds = `column "v" of "t" was inferred as double precision`
		s.fill("t", `{"v":0.5,"w":0.5}`, `{"v":0.30000000000000004,"w":1}`)
		text := sqlSpec("q", "SELECT max(v) AS v FROM t")
		s.create(text)
		s.create(sqlSpec("other", "SELECT max(w) AS w FROM t"))
		wantWarnings("q")
		s.produce("t", `{"v":`+long+`}`)
		s.produce("t", slices.Repeat([]string{`{"v":1}`}, 200)...)
		wantWarnings("q", rounds)
		s.produce("t", `{"v":1}`)
		wantWarnings("q", rounds)
		wantWarnings("other")

		s.stop() // the next node finds a view like one of release 0.5, whose number is not new
		s.managed = startManager(t, s.bus, "two", func(c *manage.ManagerConfig) { c.Sinks = s.bus.Sinks() })
		wantWarnings("q", rounds)
		s.check(s.send(s.Changes.Rebuild, text))
		wantWarnings("q")
		s.wantTable("q", `{"v":`+long+`}`)
	})
}
