package oracle

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"

	"leat/internal/testenv"
)

// TestEdits changes random queries while they have state, and compares their results, views, sinks and readers with the
// oracle. A change has to be refused if it loses rows, and accepted if nothing suggests that. Meanwhile records expire,
// nodes are killed, commits fail and state spills. LEAT_ORACLE_CASES says over how many queries, each of which is
// changed three times, and LEAT_SEED which one is the first.
func TestEdits(t *testing.T) {
	t.Parallel()
	var tally editTally
	cases := eachSeedInBubble(t, uint64(testenv.Count(15, defaultCases/2)), func(t *testing.T, seed uint64) error {
		c := GenerateEditable(seed)
		node := startBubbleNode(t, c, &tally)
		defer node.close()
		r := newEditRun(c, node, &tally)
		err := r.begin()
		for err == nil && !r.isOver() {
			err = r.change()
		}
		return r.explain(err)
	})
	want := []string{
		"kills", killedInDifference, "state on disk", "expiry during a replacement", exactEdit, lossyReplacement,
		"a refused edit", refusedAtOnce, refusedInCall, refusedAfterCall,
		"a refusal for " + expiredRecords, "a refusal for " + recordsLeftOut, "a refusal for " + otherRelease,
		"other joined fields", "other aggregates under top",
	}
	for _, how := range []string{keptState, replacement} {
		want = append(want, how+" with a backlog", how+" with a keyed sink", how+" with a reader", how+" between rows")
	}
	for _, kind := range editKinds() {
		want = append(want, kind.name)
	}
	tally.check(t, cases, want)
	tally.require(t, cases/200, []string{ // about one query in thirty has each of these
		exactEdit + " with a reader", exactEdit + " between rows", lossyReplacement + " between rows",
	})
}

// The kinds of accepted changes.
const (
	keptState        = "an edit from now on"
	exactEdit        = "an exact edit"
	replacement      = "a replacement"
	lossyReplacement = "a replacement with allow_loss"
)

// eachSeedInBubble is like eachCase, but each case is a subtest in virtual time.
func eachSeedInBubble(t *testing.T, cases uint64, run func(t *testing.T, seed uint64) error) uint64 {
	test := t.Name()
	return eachCase(t, cases, func(seed uint64) (err error) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) { err = run(t, seed) })
		})
		if err != nil {
			return fmt.Errorf("seed %d: %w\nrerun with: LEAT_SEED=%[1]d LEAT_ORACLE_CASES=1 go test -run '^%[3]s$' "+
				"./tests/oracle", seed, err, test)
		}
		return nil
	})
}

// editTally counts how often something has happened. It is safe for concurrent use.
type editTally struct {
	mu     sync.Mutex
	counts map[string]uint64
}

func (e *editTally) add(what ...string) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.counts == nil {
		e.counts = map[string]uint64{}
	}
	for _, name := range what {
		e.counts[name]++
	}
}

// check fails unless each of the wanted things has happened at least once in fifty cases.
func (e *editTally) check(t *testing.T, cases uint64, want []string) {
	t.Helper()
	var counts []string
	for _, name := range slices.Sorted(maps.Keys(e.counts)) {
		counts = append(counts, fmt.Sprint(name, ": ", e.counts[name]))
	}
	t.Logf("summary: %s: %d queries; %s", t.Name(), cases, strings.Join(counts, "; "))
	e.require(t, cases/50, want)
}

// require fails unless each of the wanted things has happened at least so many times.
func (e *editTally) require(t *testing.T, times uint64, want []string) {
	t.Helper()
	for _, name := range want {
		if !t.Failed() && e.counts[name] < times {
			t.Errorf("the queries have had %s only %d of %d times", name, e.counts[name], times)
		}
	}
}

// editRun feeds and changes one query.
type editRun struct {
	c          *Case
	node       queryNode
	tally      *editTally
	random     *generator
	hasReaders bool

	history *History // of the current version
	ledger  ledger
	specs   []*Query
	isExact bool // the current version has had no edit with "state=keep"
	// leftovers are the rows of closed windows that a sink with a key may keep, because records have expired.
	leftovers []string

	sinks  []string               // the topics of all specs
	logs   [][]Record             // the records so far
	read   [][]Record             // those that the query has processed
	first  [2 * maxPartitions]int // the offsets of the oldest records that have not expired
	rounds int
	steps  []string // what has been done
}

func newEditRun(c *Case, node queryNode, tally *editTally) *editRun {
	g := newGenerator(c.Seed, 71, leaves{})
	return &editRun{
		c: c, node: node, tally: tally, random: g, hasReaders: g.chance(0.4), history: NewHistory(c),
		specs: []*Query{c.Query}, isExact: true, logs: make([][]Record, len(c.Logs)),
	}
}

func (r *editRun) query() *Query { return r.specs[len(r.specs)-1] }

func (r *editRun) isOver() bool { return r.rounds == editRounds }

func (r *editRun) explain(err error) error {
	if err == nil {
		return nil
	}
	// Such a join would have been refused if its topics had had these records at its creation.
	if strings.Contains(err.Error(), "in the sampled records: they are never equal") {
		r.rounds = editRounds
		return nil
	}
	return fmt.Errorf("%w\n%s", err, strings.Join(r.steps, "\n"))
}

// begin creates the query and its readers, and gives it the first records.
func (r *editRun) begin() error {
	q := r.query()
	if err := errors.Join(createTopics(r.node, r.c), r.createSink(q)); err != nil {
		return err
	}
	r.steps = append(r.steps, fmt.Sprintf("with readers: %t\n%s", r.hasReaders, q.JSON()))
	if err := r.node.create(q.JSON()); errors.Is(err, errRefused) {
		r.rounds = editRounds
		return nil
	} else if err != nil {
		return err
	}
	if r.hasReaders {
		for suffix, steps := range map[string]string{copyReader: "", countReader: countingSteps} {
			spec := fmt.Appendf(nil, `{"name":%q,"source":{"query":%q}%s}`, q.Name+suffix, q.Name, steps)
			if err := r.node.create(spec); err != nil {
				return err
			}
		}
	}
	return errors.Join(r.feed(), r.compare())
}

// The suffixes of the names of the readers. One passes on all rows, and the other counts them.
const (
	copyReader    = "-copy"
	countReader   = "-count"
	countingSteps = `,"aggregate":{"n":"count()"},"emit":"changes","max_state_bytes":1000000000`
)

func (r *editRun) createSink(q *Query) error {
	if slices.Contains(r.sinks, q.Sink) {
		return nil
	}
	r.sinks = append(r.sinks, q.Sink)
	return r.node.createTopic(q.Sink, 1)
}

func createTopics(node queryNode, c *Case) error {
	partitions := map[string]int{}
	for p := range c.Logs {
		_, topic, number := c.place(p)
		partitions[topic] = number + 1
	}
	for topic, n := range partitions {
		if err := node.createTopic(topic, n); err != nil {
			return err
		}
	}
	return nil
}

// feed appends the records of the next round.
func (r *editRun) feed() error {
	r.rounds++
	r.logs = slices.Clone(r.logs)
	for _, p := range r.random.Perm(len(r.logs)) {
		from, to := len(r.logs[p]), endOfRound(r.c.Logs[p], r.rounds)
		_, topic, number := r.c.place(p)
		if err := r.node.produce(topic, number, r.c.Logs[p][from:to]); err != nil {
			return err
		}
		r.logs[p] = r.c.Logs[p][:to]
		r.steps = append(r.steps, fmt.Sprintf("%s/%d has %d records", topic, number, to))
	}
	return nil
}

// expire deletes some of the records of one partition that the query has processed.
func (r *editRun) expire() error {
	p := r.random.IntN(len(r.read))
	r.first[p] = max(r.first[p], 1+r.random.IntN(len(r.read[p])))
	_, topic, number := r.c.place(p)
	r.steps = append(r.steps, fmt.Sprintf("%s/%d begins at %d", topic, number, r.first[p]))
	return r.node.expire(topic, number, r.first[p])
}

// change changes the query, and gives it the next records. These may arrive while it is paused before the change.
func (r *editRun) change() error {
	name, backlog, rows := r.c.Query.Name, r.random.chance(0.3), len(r.ledger.seen)
	if r.random.chance(0.1) {
		if err := r.expire(); err != nil {
			return err
		}
	}
	if backlog {
		if err := errors.Join(r.node.setPaused(name, true), r.feed()); err != nil {
			return err
		}
	}
	how, kinds, err := r.changeSpec()
	if err != nil {
		return err
	}
	if backlog {
		err = r.node.setPaused(name, false)
	} else if err = r.compare(); err == nil {
		err = r.feed()
	}
	if err == nil {
		err = r.compare()
	}
	if how == "" || r.history.last.out.Counts.Used == 0 {
		return err
	}
	r.tally.add(kinds...)
	for what, happened := range map[string]bool{
		"":                   true,
		" with a backlog":    backlog,
		" between rows":      rows > 0 && len(r.ledger.seen) > rows,
		" with a keyed sink": r.query().hasSinkKey(),
		" with a reader":     r.hasReaders,
	} {
		if happened {
			r.tally.add(how + what)
		}
	}
	return err
}

// changeSpec sends a random spec. It returns the kind of change, or "" if the old spec keeps running, and the kinds of
// edits that it has thereby tested.
func (r *editRun) changeSpec() (how string, kinds []string, err error) {
	e := r.random.edited(r.specs)
	r.steps = append(r.steps, strings.Join(e.kinds, ", "))
	if err := r.createSink(e.q); err != nil {
		return "", nil, err
	}
	if string(e.q.JSON()) == string(e.old.JSON()) {
		return "", nil, r.resend()
	}
	r.tally.add("changes")
	state := pick(r.random, "keep", "keep", "keep", "keep", "", "", "", "", "", "replace")
	if e.changedState() != nil && r.random.chance(0.7) { // these are rare, and only an edit tests them
		state = "keep"
	}
	if state == "keep" {
		how, err = r.keepState(e)
		if errors.Is(err, errIncompatible) && !e.mustKeepState() || errors.Is(err, errBreaksReader) && r.hasReaders {
			r.tally.add("a refused edit")
			state = ""
		}
	}
	if state != "keep" {
		how, err = r.recompute(e.q, state)
	}
	if errors.Is(err, errRefused) {
		r.tally.add("an invalid spec")
		return "", nil, nil
	}
	return how, e.kinds, err
}

func (r *editRun) send(call changeCall, q *Query) (method string, err error) {
	spec := q.JSON()
	method, err = r.node.change(q.Name, call, spec)
	r.steps = append(r.steps, fmt.Sprintf("%v: %s, %v\n%s", call, method, err, spec))
	return method, err
}

// resend sends the present spec.
func (r *editRun) resend() error {
	method, err := r.send(changeCall{}, r.query())
	if err == nil && method != unchanged {
		return errors.New("the same spec has changed the query")
	}
	return err
}

// keepState applies a spec from now on.
func (r *editRun) keepState(e *editor) (how string, _ error) {
	if _, err := r.send(changeCall{state: "keep"}, e.q); err != nil {
		return "", err
	}
	if !e.keepsIdentity {
		return "", errors.New("the edit has kept a state that means something else")
	}
	r.specs, r.isExact = append(r.specs, e.q), false
	r.history.Edit(e.q)
	e.kinds = append(e.kinds, e.changedState()...)
	return keptState, nil
}

// changedState names the changes that give a join or a ranking other values to store.
func (e *editor) changedState() (kinds []string) {
	if !e.keepsIdentity {
		return nil
	}
	if e.q.Join != nil && !slices.Equal(e.q.joinedFields(), e.old.joinedFields()) {
		kinds = append(kinds, "other joined fields")
	}
	if e.q.Top != nil && !slices.Equal(e.q.calls(), e.old.calls()) {
		kinds = append(kinds, "other aggregates under top")
	}
	return kinds
}

// recompute asks for the rows of a fresh run of a spec, and checks the node's decision.
func (r *editRun) recompute(q *Query, state string) (how string, _ error) {
	call, first := changeCall{state: state}, r.first
	if q.Window > 0 && r.random.chance(0.12) {
		call.meanwhile = r.expire
	}
	method, err := r.send(call, q)
	if r.first != first && method != byEdit {
		r.tally.add("expiry during a replacement")
	}
	switch {
	case errors.Is(err, errLoss):
		return r.afterRefusal(q, state)
	case err != nil:
		return "", err
	case method == byEdit && state == "":
		r.specs = append(r.specs, q)
		r.history.Edit(q)
		return exactEdit, nil
	case method != byReplace:
		return "", fmt.Errorf("the method is %q", method)
	}
	// If records have expired meanwhile, the new version has read them before.
	for _, loss := range r.lossesOf(q, first) {
		if loss.Certain {
			return "", fmt.Errorf("the change was accepted despite %s: %s", loss.Kind, loss.Detail)
		}
	}
	r.takeOver(q, first)
	return replacement, nil
}

func (r *editRun) lossesOf(q *Query, first [2 * maxPartitions]int) []Loss {
	return Replacement{Old: r.history, Spec: q, First: first, Logs: r.c.Logs, HasReaders: r.hasReaders}.Losses()
}

// afterRefusal confirms the loss for which a spec has been refused. Sometimes it then consents to it.
func (r *editRun) afterRefusal(q *Query, state string) (how string, _ error) {
	losses := r.lossesOf(q, r.first)
	if losses == nil {
		return "", errors.New("the change was refused, although it loses nothing")
	}
	r.tally.add("a refusal for " + losses[0].Kind)
	if r.random.chance(0.6) {
		return "", nil
	}
	method, err := r.send(changeCall{state: state, allowLoss: true}, q)
	if err != nil {
		return "", fmt.Errorf("with consent: %v", err) //nolint:errorlint // no refusal is acceptable here
	} else if method != byReplace {
		return "", fmt.Errorf("with consent, the method is %q", method)
	}
	r.takeOver(q, r.first)
	return lossyReplacement, nil
}

// takeOver replaces the query in the model.
func (r *editRun) takeOver(q *Query, first [2 * maxPartitions]int) {
	next := r.history.Replaced(q, first)
	if first != r.history.c.Trimmed && !r.query().Changes {
		r.leftovers = append(r.leftovers, r.history.last.out.Rows...)
	}
	r.ledger.takeOver(r.history, next)
	r.history, r.specs, r.isExact = next, append(r.specs, next.c.Query), true
}

// calls returns the aggregates with their names.
func (q *Query) calls() (list []string) {
	for _, a := range q.Aggregates {
		list = append(list, a.Name+a.call())
	}
	return list
}
