package oracle

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
)

// graphDifference says in what the engine departs from the oracle, nil if in nothing.
func graphDifference(g *Graph, want *GraphOutcome, got *observed) error {
	if err := sameGraphRows(g, want, got); err != nil {
		return err
	}
	var late []string
	for _, text := range got.late {
		l, err := parseGraphLetter(text)
		if err != nil {
			return err
		}
		late = append(late, lateText(l.place(), l.EventTime, l.Watermark))
	}
	if err := sameSet("late row", want.Late, late); err != nil {
		return err
	}
	if err := sameGraphDead(g, want, got); err != nil {
		return err
	}
	if err := sameUnmatched(want.Unmatched, got); err != nil {
		return err
	}
	if n := got.counts; n.In < want.In || n.In > want.In+want.Extra+n.Late+n.DeadLettered {
		return fmt.Errorf("%d records with %d further elements are counted as %+v", want.In, want.Extra, n)
	}
	return areCountsConsistent(g, got)
}

// areCountsConsistent fails if the counters of a query do not fit each other or its logs.
func areCountsConsistent(g *Graph, got *observed) error {
	n := got.counts
	switch {
	case n.In != n.Used+n.Filtered+n.Late+n.DeadLettered || min(n.Used, n.Filtered, n.Waiting) < 0:
		return fmt.Errorf("rows got lost: %+v", n)
	case n.Out != int64(len(got.rows)) || n.Late != int64(len(got.late)) ||
		n.DeadLettered+n.FailedPanes != int64(len(got.dead)):
		return fmt.Errorf("%d rows, %d late rows and %d dead letters are counted as %+v", len(got.rows), len(got.late),
			len(got.dead), n)
	case g.UntilEnd && (n.Waiting != 0 || got.stateBytes != 0 && !slices.ContainsFunc(g.stages(), keepsState)):
		return fmt.Errorf("%d rows wait at the end, and %d bytes of state are left", n.Waiting, got.stateBytes)
	}
	return nil
}

// keepsState reports whether a stage has state that no watermark releases. "over" forgets a partition of a stream only if
// all of its frames reach back a fixed time.
func keepsState(s *Stage) bool {
	isEndless := func(c *OverCall) bool { return !c.hasFrame() || c.frame().Unit != "range" || c.frame().Start == nil }
	return s.shape() == changing ||
		slices.ContainsFunc(s.Overs, func(o *Over) bool { return slices.ContainsFunc(o.Calls, isEndless) })
}

func sameSet(what string, want, got []string) error {
	return sameList(what+", sorted,", slices.Sorted(slices.Values(want)), slices.Sorted(slices.Values(got)))
}

func sameGraphRows(g *Graph, want *GraphOutcome, got *observed) error {
	switch root := g.Root; {
	case root.shape() == changing:
		// A group with "ttl" that ends is withdrawn if "having" drops it, although it may never have had a row.
		mayBeUnknown := root.Running && root.Window != endless
		p, err := got.present(mayBeUnknown)
		if err != nil {
			return err
		}
		return sameSet("present row", want.Rows[0], p.rows)
	case g.hasPairs(root):
		return sameSet("pair", want.Rows[0], got.rows)
	case len(want.Rows) == 1:
		return sameList("row", want.Rows[0], got.rows)
	}
	return sameShuffle(want.Rows, got.rows)
}

// graphLetter is a record of the late or dead-letter log.
type graphLetter struct {
	letter
	Stage     string `json:"stage"`
	EventTime int64  `json:"event_time"`
	Watermark int64  `json:"watermark"`
}

func parseGraphLetter(text string) (l graphLetter, err error) {
	if err := json.Unmarshal([]byte(text), &l); err != nil || l.Topic == nil {
		return l, fmt.Errorf("the letter %s has no topic: %v", text, err)
	}
	return l, nil
}

func (l graphLetter) place() string {
	if l.Partition == nil {
		return ""
	}
	return placeText(*l.Topic, *l.Partition, int(*l.Offset))
}

// sameGraphDead compares the dead letters of streams. Of tables it only expects one for each stage that fails now.
func sameGraphDead(g *Graph, want *GraphOutcome, got *observed) error {
	stages := map[string]*Stage{}
	for _, s := range g.stages() {
		stages[s.Name] = s
	}
	stages[""] = g.Root
	var dead, wanted []string
	failing, found := map[*Stage]bool{}, map[Letter]int{}
	for _, text := range got.dead {
		parsed, err := parseGraphLetter(text)
		if err != nil || stages[parsed.Stage] == nil || parsed.Stage == g.Root.Name {
			return fmt.Errorf("the dead letter %s has no stage of the query: %v", text, err)
		}
		l := Letter{stages[parsed.Stage], parsed.Operator, parsed.place()}
		failing[l.Stage] = true
		if isRepeatable(l) {
			dead = append(dead, l.Operator+" "+l.Place)
			found[l]++
		}
	}
	for _, l := range want.Dead {
		if !isRepeatable(l) {
			continue
		}
		wanted = append(wanted, l.Operator+" "+l.Place)
		if found[l]--; found[l] < 0 && l.Stage != nil {
			return fmt.Errorf("stage %s lacks the dead letter %s %s:\n%.2000s", l.Stage.Name, l.Operator, l.Place,
				strings.Join(got.dead, "\n"))
		}
	}
	for _, s := range want.Failing {
		if !failing[s] {
			return fmt.Errorf("a row fails in stage %s, which has no dead letter:\n%.2000s", s.Name, strings.Join(got.dead, "\n"))
		}
	}
	return sameSet("dead letter", wanted, dead)
}

// isRepeatable reports whether each run has the same dead letters of this kind, see GraphOutcome.Failing.
func isRepeatable(l Letter) bool {
	if l.Place != "" {
		topic, _, _ := strings.Cut(l.Place, "/")
		return !isTableTopic(topic)
	}
	s := l.Stage
	switch l.Operator {
	case "aggregate", "select":
		return !s.overTable()
	case "over":
		return !s.hasTableOver()
	case "join":
		for j := s.Join; j != nil; j = j.Next {
			if j.filters() && j.Filter != nil {
				return false
			}
		}
	}
	return s.inputShape() != changing
}

func isTableTopic(name string) bool { return slices.Contains(tableTopics, name) }
