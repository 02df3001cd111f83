package oracle

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"leat/internal/testenv"
)

// TestEditsOfGraphs edits and replaces queries of several stages, in JSON and in SQL, while they are reading records
// and nodes are killed. The changes leave the values of the original fields alone. So these have to be as in a run
// without changes, and the sink has to get each row once. After a replacement, a table has all fields of a fresh run.
func TestEditsOfGraphs(t *testing.T) {
	t.Parallel()
	var tally editTally
	cases := eachSeedInBubble(t, uint64(testenv.Count(10, defaultCases/2)), func(t *testing.T, seed uint64) error {
		r := &graphEditRun{random: newGenerator(seed, 73, leaves{}), tally: &tally}
		r.generate, r.language = GenerateGraph, "JSON"
		if seed%2 == 0 {
			r.generate, r.language = GenerateSQLGraph, "SQL"
		}
		r.chooseGraph()
		r.node = startBubbleNode(t, r.c, &tally)
		defer r.node.close()
		if err := r.run(); err != nil {
			return fmt.Errorf("%w\n%s\n%s", err, strings.Join(r.steps, "\n"), r.g)
		}
		return nil
	})
	tally.check(t, cases, []string{
		"kills", "state on disk", "an edit in JSON", "an edit in SQL", "a replacement in JSON", "a replacement in SQL",
		"an edit of several stages", "a replacement of several stages", "a table of a fresh run", killedInDifference,
	})
}

// graphEditRun feeds and changes one graph.
type graphEditRun struct {
	random   *generator
	generate func(seed uint64) *Graph
	language string
	tally    *editTally
	node     *bubbleNode

	g       *Graph
	c       *Case // has the topics of g
	fed     []int // the number of records of each log so far
	changes int
	isExact bool     // the current version has had no edit with "state=keep"
	steps   []string // what has been done
}

// spare is the prefix of the aggregates and fields that edits add.
const spare = "spare"

func isSpare(name string) bool { return strings.HasPrefix(name, spare) }

// chooseGraph takes a graph that runs for ever and does not depend on the clock.
func (r *graphEditRun) chooseGraph() {
	wantsEdits := r.random.chance(0.6)
	for r.g == nil || r.g.UntilEnd || r.g.isTimed() || wantsEdits && len(r.editableStages()) == 0 {
		r.g = r.generate(r.random.Uint64N(1 << 30))
	}
	r.c = &Case{Seed: r.g.Seed, Query: &Query{}, Topics: r.g.Topics, Logs: r.g.Logs}
	r.fed = make([]int, len(r.g.Logs))
}

func (r *graphEditRun) run() error {
	var wants [][]string
	for _, end := range r.g.Rounds {
		wants = append(wants, byValue(slices.Concat(r.g.Evaluate(end).Rows...)))
	}
	for key, value := range graphValues {
		r.node.values.Put(graphNamespace, key, value)
	}
	if err := r.begin(); err != nil {
		return err
	}
	for round, end := range r.g.Rounds {
		logs := r.g.logsUntil(end)
		if err := r.feed(logs, r.random.Float64()); err != nil {
			return err
		}
		r.node.runFor(time.Duration(pick(r.random, 0, 1, 20, 2000)) * time.Millisecond)
		if err := r.change(func() error { return r.feed(logs, 1) }); err != nil {
			return err
		}
		if err := r.compareFresh(end); err != nil {
			return fmt.Errorf("after round %d: %w", round, err)
		}
		if err := r.node.await(func() error { return r.compare(wants[round]) }); err != nil {
			return fmt.Errorf("after round %d: %w", round, err)
		}
	}
	return nil
}

func (r *graphEditRun) begin() error {
	r.isExact = true
	if err := createTopics(r.node, r.c); err != nil {
		return err
	}
	return r.node.create(r.nextSpec())
}

// feed appends a share of the records that the topics lack of the logs.
func (r *graphEditRun) feed(logs [][]Record, share float64) error {
	for _, p := range r.random.Perm(len(logs)) {
		from := r.fed[p]
		r.fed[p] += int(share * float64(len(logs[p])-from))
		_, topic, number := r.c.place(p)
		if err := r.node.produce(topic, number, logs[p][from:r.fed[p]]); err != nil {
			return err
		}
	}
	r.steps = append(r.steps, fmt.Sprint("the logs have ", r.fed, " records"))
	return nil
}

// nextSpec returns the graph with a limit that no earlier spec had, so that a replacement always computes it again.
func (r *graphEditRun) nextSpec() []byte {
	r.changes++
	spec := fmt.Sprintf(`{"sink":{"topic":"out"},"max_disk_bytes":"%dGiB",%s`, r.changes, r.g.JSON()[1:])
	r.steps = append(r.steps, spec)
	return []byte(spec)
}

func (r *graphEditRun) put(call changeCall) (method string, err error) {
	method, err = r.node.change("q", call, r.nextSpec())
	r.steps = append(r.steps, fmt.Sprintf("%v: %s, %v", call, method, err))
	if err == nil {
		r.isExact = method == byReplace || r.isExact && call.state == ""
	}
	return method, err
}

// change edits the aggregates of a stage, if there are any, and calls meanwhile during the change. It loses no rows.
func (r *graphEditRun) change(meanwhile func() error) error {
	call := changeCall{state: "replace", meanwhile: meanwhile}
	if editable := r.editableStages(); len(editable) > 0 {
		r.editAggregates(pick(r.random, editable...))
		call.state = pick(r.random, "keep", "keep", "", "", "replace")
	}
	method, err := r.put(call)
	if errors.Is(err, errIncompatible) && call.state == "keep" {
		call.state = ""
		method, err = r.put(call)
	}
	how := "an edit"
	if method == byReplace {
		how = replacement
	}
	r.tally.add(how + " in " + r.language)
	if len(r.g.stages()) > 1 {
		r.tally.add(how + " of several stages")
	}
	return err
}

// editableStages returns the stages that aggregate streams, and whose readers do not notice further aggregates.
func (r *graphEditRun) editableStages() []*Stage {
	return slices.DeleteFunc(r.g.stages(), func(s *Stage) bool {
		return len(s.Aggregates) == 0 || s.Select == nil && s != r.g.Root || s.overTable()
	})
}

// editAggregates reorders the aggregates of a stage, and adds or removes one that no other stage reads.
func (r *graphEditRun) editAggregates(s *Stage) {
	g := r.random
	if g.chance(0.5) { // the original aggregates remain
		s.Aggregates = slices.DeleteFunc(s.Aggregates, func(a Aggregate) bool { return isSpare(a.Name) })
		s.Select = slices.DeleteFunc(s.Select, func(m Member) bool { return isSpare(m.Name) })
	}
	if g.chance(0.8) {
		other := pick(g, s.Aggregates...)
		a := Aggregate{Name: fmt.Sprint(spare, r.changes), Fn: "count", OfTable: other.OfTable}
		if other.Arg != nil && other.Arg.Op == "field" {
			a.Fn, a.Arg = pick(g, "count", "min", "max"), other.Arg
		}
		s.Aggregates = append(s.Aggregates, a)
		if r.g.SQL != nil { // it has only the aggregates that it selects
			s.Select = slices.Insert(s.Select, 1, Member{a.Name, field(a.Name)})
		}
	}
	g.Shuffle(len(s.Aggregates), func(i, j int) { s.Aggregates[i], s.Aggregates[j] = s.Aggregates[j], s.Aggregates[i] })
}

// compareFresh compares a table with a fresh run of the present graph, unless it has been edited from some time on.
func (r *graphEditRun) compareFresh(end int64) error {
	if !r.isExact || r.g.Root.shape() != changing {
		return nil
	}
	r.g.outcomes = nil
	want := byValue(slices.Concat(r.g.Evaluate(end).Rows...))
	r.tally.add("a table of a fresh run")
	return r.node.await(func() error {
		rows, err := r.node.recomputed("q")
		if err == nil && !r.hasWindows() { // otherwise the results keep the rows of closed windows
			err = sameSet("recomputed row", want, byValue(lastRows(rows)))
			rows, _ = r.node.results("q")
		}
		return cmp.Or(err, sameSet("row of a fresh run", want, byValue(lastRows(rows))))
	})
}

func (r *graphEditRun) hasWindows() bool {
	return slices.ContainsFunc(r.g.stages(), func(s *Stage) bool { return s.Window > 0 && !s.Running })
}

func lastRows(changes []result) []string { return slices.Collect(maps.Values(folded(changes))) }

// compare compares the original fields of the results, and checks that the sink has these.
func (r *graphEditRun) compare(want []string) error {
	if _, err := r.node.status("q"); err != nil {
		return err
	}
	results, err := r.node.results("q")
	if err != nil {
		return err
	}
	rows := rowsOf(results)
	if r.g.Root.shape() == changing {
		rows = lastRows(results)
	}
	written, err := valuesOf(r.node, "out")
	return errors.Join(err, sameSet("row", want, byValue(withoutSpares(rows))),
		sameSet("record of the sink", rowsOf(results), written))
}

func withoutSpares(rows []string) (list []string) {
	for _, text := range rows {
		row := parse([]byte(text))
		var members []string
		for i, v := range row.inside() {
			if name := row.in.names[i]; !isSpare(name) {
				members = append(members, quote(name)+":"+v.json())
			}
		}
		list = append(list, "{"+strings.Join(members, ",")+"}")
	}
	return list
}
