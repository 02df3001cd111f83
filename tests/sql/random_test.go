package sql

import (
	"fmt"
	"math/rand/v2"
	"os"
	"regexp"
	"runtime"
	"runtime/debug"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"leat/internal/testenv"
)

const (
	batchSize  = 20   // statements share a node and a history
	maxRows    = 1000 // a statement with a larger answer is discarded
	maxReduced = 8    // further failures are only counted
)

// trial is a statement with the answer of Postgres after each round of a history.
type trial struct {
	statement
	answers []answer
}

// load applies a history in Postgres. Each round has a schema with the tables as they are at its end.
func (r *reference) load(h history) {
	var script []string
	changes := h.initial
	for i, round := range h.rounds {
		script = append(script, "SET search_path = "+r.schema(i))
		for _, t := range tables {
			script = append(script, t.delete("true"))
			if i > 0 {
				script = append(script, fmt.Sprintf("INSERT INTO %s TABLE %s.%[1]s", t.name, r.schema(i-1)))
			}
		}
		for _, c := range slices.Concat(changes, round.changes) {
			script = append(script, c.text)
		}
		changes = nil
	}
	r.must(strings.Join(script, ";"))
}

func (r *reference) schema(round int) string {
	return fmt.Sprintf("session%d_round%d", r.conn.PID(), round)
}

func (r *reference) createTables() {
	for i := range rounds {
		r.must("CREATE SCHEMA " + r.schema(i) + "; SET search_path = " + r.schema(i))
		for _, t := range tables {
			r.must(t.create())
		}
	}
}

// try gets the answers for the history that is loaded.
func (r *reference) try(s statement) (trial, error) {
	tr := trial{statement: s}
	for i := range rounds {
		a, err := r.run("SET search_path = " + r.schema(i) + ";" + s.text)
		if err != nil {
			return tr, err
		}
		tr.answers = append(tr.answers, a)
		if len(a.rows) > maxRows {
			return tr, fmt.Errorf("more than %d rows", maxRows)
		}
	}
	return tr, nil
}

func (tr trial) emptyAnswers() (n int64) {
	for _, a := range tr.answers {
		if len(a.rows) == 0 {
			n++
		}
	}
	return n
}

// play applies a history in Leat. It compares each statement as a view after every round, and as a SELECT after one.
func play(t *testing.T, h history, trials ...trial) []verdict {
	verdicts := make([]verdict, len(trials))
	note := func(i int, when string, v verdict) {
		if v.outcome == wrong {
			v.reason = when + " gives " + v.reason
		}
		verdicts[i].worsen(v)
	}
	synctest.Test(t, func(t *testing.T) {
		n := startNode(t)
		apply := func(changes []change) {
			for _, c := range changes {
				n.must(c.text)
			}
		}
		for _, table := range tables {
			if slices.ContainsFunc(trials, func(tr trial) bool { return reads(tr.text, table.name) }) {
				n.must(h.create(table))
			} else {
				h = h.without(func(c change) bool { return c.table == table.name })
			}
		}
		apply(h.initial)
		for i, tr := range trials {
			_, err := n.run(fmt.Sprintf("CREATE MATERIALIZED VIEW v%d AS %s", i, tr.text))
			note(i, "creating the view", judgeError(err))
		}
		for r, round := range h.rounds {
			apply(round.changes)
			n.restart(round.restart)
			for i, tr := range trials {
				if verdicts[i].outcome == right {
					note(i, fmt.Sprint("in round ", r+1, " the view"), n.judgeView(fmt.Sprint("v", i), tr.answers[r]))
				}
				if r == h.asked {
					note(i, fmt.Sprint("in round ", r+1, " the single SELECT"), n.judge(tr.text, tr.answers[r], tr.ordered))
				}
			}
		}
		if len(trials) == 1 {
			verdicts[0].reason += n.panicked()
		}
	})
	return verdicts
}

// explain reduces a failure, and describes it.
func explain(pg *reference, h history, s statement, v verdict) string {
	fails := func(h history, s statement) bool {
		tr, err := pg.try(s)
		if err != nil {
			return false
		}
		again := play(pg.t, h, tr)[0]
		if again.outcome == wrong {
			v = again
		}
		return again.outcome == wrong
	}
	pg.load(h)
	s = reduce(s, func(other statement) bool { return fails(h, other) })
	h = h.reduce(func(other history) bool {
		pg.load(other)
		return fails(other, s)
	})
	return h.script(s.text) + "\n" + v.reason
}

// campaign has the counts of all batches.
type campaign struct {
	tally
	begun, discarded, empty, reduced atomic.Int64
	failures                         sync.Map // their reasons, without numbers
}

var digits = regexp.MustCompile(`\d+`)

// isNew reports whether no other statement has failed in this way.
func (c *campaign) isNew(v verdict) bool {
	_, seen := c.failures.LoadOrStore(digits.ReplaceAllString(v.reason, ""), true)
	return !seen
}

// runBatch compares the statements of one seed.
func (c *campaign) runBatch(pg *reference, seed uint64) (failures []string) {
	random := rand.New(rand.NewPCG(seed, 0))
	h := newHistory(newChooser(random))
	pg.load(h)
	var trials []trial
	for len(trials) < batchSize {
		tr, err := pg.try(generate(newChooser(random)))
		if err != nil { // for example, Postgres has no FULL JOIN without an equality
			c.discarded.Add(1)
		} else if tr.emptyAnswers() < rounds || random.IntN(6) == 0 {
			trials = append(trials, tr)
			c.empty.Add(tr.emptyAnswers())
		}
	}
	for i, v := range play(pg.t, h, trials...) {
		c.add(v, trials[i].text)
		if v.outcome == wrong && c.isNew(v) && c.reduced.Add(1) <= maxReduced {
			failures = append(failures, fmt.Sprintf(
				"%s\nrun its batch with: LEAT_SEED=%d LEAT_SQL_STATEMENTS=%d go test ./tests/sql -run TestRandomStatements",
				explain(pg, h, trials[i].statement, v), seed, batchSize))
		}
	}
	return failures
}

// TestRandomStatements compares LEAT_SQL_STATEMENTS random statements with Postgres.
func TestRandomStatements(t *testing.T) {
	statements := int64(testenv.Count(40, 200))
	if text := os.Getenv("LEAT_SQL_STATEMENTS"); text != "" {
		var err error
		if statements, err = strconv.ParseInt(text, 10, 64); err != nil {
			t.Fatalf("LEAT_SQL_STATEMENTS: %v", err)
		}
	}
	defer debug.SetGCPercent(debug.SetGCPercent(400)) // little stays in memory, so collections would be frequent
	server, seed, c := startPostgres(t), testenv.Seed(t), &campaign{}
	t.Run("workers", func(t *testing.T) {
		for worker := range min(runtime.GOMAXPROCS(0), 16) {
			t.Run(fmt.Sprint(worker), func(t *testing.T) {
				t.Parallel()
				pg := connect(t, server)
				pg.createTables()
				for batch := c.begun.Add(1) - 1; batch*batchSize < statements; batch = c.begun.Add(1) - 1 {
					for _, failure := range c.runBatch(pg, seed+uint64(batch)) {
						t.Log("\n" + failure) // synctest.Test would end a test that has failed
					}
				}
			})
		}
	})
	t.Logf("summary: %d of %d answers are empty; %d further statements fail in Postgres or have too many rows; %v",
		c.empty.Load(), rounds*statements, c.discarded.Load(), &c.tally)
	if c.counts[wrong] > 0 {
		t.Errorf("%d statements have wrong answers", c.counts[wrong])
	}
	// A short run has the allowance of a longer one, so that it does not fail by chance.
	sample := max(statements, 400)
	if int64(c.counts[refused]) > sample/20 {
		t.Error("more than 5 % of the statements are refused")
	}
	if c.empty.Load() > rounds*sample*15/100 || c.discarded.Load() > sample/10 {
		t.Error("more than 15 % of the answers are empty, or more than 10 % of the statements are discarded")
	}
}

func TestReduce(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 0))
	fails := func(s statement) bool { return strings.Contains(s.text, "FULL JOIN") }
	var s statement
	for len(s.text) < 1000 || !fails(s) {
		s = generate(newChooser(random))
	}
	if small := reduce(s, fails); !fails(small) || len(small.text) > 200 {
		t.Errorf("%s\nis reduced to\n%s", s.text, small.text)
	}
}
