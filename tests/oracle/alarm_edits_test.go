package oracle

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"leat/internal/testenv"
)

// TestEditsOfAlarms sends other conditions and times for an alarm between two rounds of records, and lets the node
// choose the method. For each key, a sink has to get "firing" and the end of that alarm in turn. The keys that fire are
// those of a fresh run.
func TestEditsOfAlarms(t *testing.T) {
	t.Parallel()
	var tally editTally
	cases := eachSeedInBubble(t, uint64(testenv.Count(6, defaultCases/4)), func(t *testing.T, seed uint64) error {
		r := &graphEditRun{random: newGenerator(seed, 77, leaves{}), tally: &tally}
		for r.g == nil || r.g.UntilEnd || r.g.isTimed() || r.g.Root.Pattern == nil || r.g.Root.Select != nil {
			r.g = GeneratePatternGraph(r.random.Uint64N(1<<30) | 2) // these seeds have alarms
		}
		r.c = &Case{Seed: r.g.Seed, Query: &Query{}, Topics: r.g.Topics, Logs: r.g.Logs}
		r.fed = make([]int, len(r.g.Logs))
		r.node = startBubbleNode(t, r.c, &tally)
		defer r.node.close()
		if err := r.runWithOtherAlarm(); err != nil {
			return fmt.Errorf("%w\n%s\n%s", err, strings.Join(r.steps, "\n"), r.g)
		}
		return nil
	})
	tally.check(t, cases, []string{"kills", "an alarm that the takeover clears", "an alarm that the takeover fires"})
}

func (r *graphEditRun) runWithOtherAlarm() error {
	first, last, s := r.g.Rounds[0], r.g.Rounds[1], r.g.Root
	before := r.g.Evaluate(first)
	if err := errors.Join(r.begin(), r.awaitAlarms(first, before.Rows[0])); err != nil {
		return fmt.Errorf("before the change: %w", err)
	}
	old := s.Pattern
	s.Pattern = r.random.editPattern(old, unmoved)
	if r.random.chance(0.7) {
		s.Pattern.Within, s.Pattern.For = old.Within, old.For
	}
	r.g.outcomes, r.g.unlimited = nil, true
	after := r.g.Evaluate(first)
	_, err := r.put(changeCall{})
	switch {
	case errors.Is(err, errLoss) && (s.Pattern.span() != old.span() || hasFurtherLetters(before, after)):
		r.tally.add("a refusal")
		s.Pattern = old
		return r.awaitAlarms(last, r.g.Evaluate(last).Rows[0])
	case err != nil:
		return err
	}
	want, err := r.withCorrections(before.Rows[0], after.Rows[0])
	if err = cmp.Or(err, r.awaitAlarms(first, want)); err != nil {
		return fmt.Errorf("after the change: %w", err)
	}
	return r.awaitAlarms(last, append(want, r.g.Evaluate(last).Rows[0][len(after.Rows[0]):]...))
}

func hasFurtherLetters(before, after *GraphOutcome) bool {
	count := map[Letter]int{}
	for _, l := range before.Dead {
		count[l]++
	}
	return slices.ContainsFunc(after.Dead, func(l Letter) bool {
		count[l]--
		return count[l] < 0
	})
}

// withCorrections returns the rows of the old version, and those that lead to the alarms of the new one.
func (r *graphEditRun) withCorrections(old, recomputed []string) ([]string, error) {
	p, rows := r.g.Root.Pattern, slices.Clone(old)
	was, err := p.firing(old)
	is, other := p.firing(recomputed)
	for key, row := range was {
		if _, fires := is[key]; !fires {
			values := make([]value, len(p.members()))
			for i := range values {
				values[i] = value{kind: null}
			}
			copy(values, p.keyOf(row))
			values[len(values)-1] = ofText("cleared")
			rows = append(rows, objectOf(p.members(), values).json())
			r.tally.add("an alarm that the takeover clears")
		}
	}
	for key, row := range is {
		if _, fired := was[key]; !fired {
			rows = append(rows, row.json())
			r.tally.add("an alarm that the takeover fires")
		}
	}
	return rows, cmp.Or(err, other)
}

// firing returns the last row of each key that fires after some rows, or an error unless its states alternate.
func (p *Pattern) firing(rows []string) (map[string]value, error) {
	alarms := map[string]value{}
	for _, text := range rows {
		row := parse([]byte(text))
		key, fires := arrayKey(p.keyOf(row)), row.member("state").s == "firing"
		if _, fired := alarms[key]; fired == fires {
			return nil, fmt.Errorf("the states do not alternate at %s", text)
		}
		alarms[key] = row
		if !fires {
			delete(alarms, key)
		}
	}
	return alarms, nil
}

func (p *Pattern) keyOf(row value) (key []value) {
	for _, by := range p.By {
		key = append(key, row.member(by.Text))
	}
	return key
}

// awaitAlarms feeds the records up to a time, and waits until the results and the sink have the wanted rows.
func (r *graphEditRun) awaitAlarms(end int64, want []string) error {
	if err := r.feed(r.g.logsUntil(end), 1); err != nil {
		return err
	}
	return r.node.await(func() error {
		written, err := valuesOf(r.node, "out")
		if err == nil {
			_, err = r.g.Root.Pattern.firing(written)
		}
		return cmp.Or(err, r.compare(byValue(want)))
	})
}
