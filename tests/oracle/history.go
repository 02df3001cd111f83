package oracle

import (
	"fmt"
	"slices"
	"strings"
)

// History computes the results of a query with at most one join that is edited and replaced while it runs. Each change
// happens when the query has processed all records of the last call of Evaluate.
//
// A record, a row that has waited and a window that closes are each processed by the spec that was current when it was
// their turn. Every call of Evaluate starts from the first record again, so History remembers these specs.
type History struct {
	c     Case
	edits []*Query            // the specs of the current version, in order
	specs map[string][]*Query // by the arguments of evaluation.enter, for each call with them
	marks []Mark              // keep the watermarks from going back
	last  *evaluation
	// ceiling replaces the watermark while a new version catches up. It is nil at other times.
	ceiling *int64
	// backfill has the rows that the current version has computed before it took over.
	backfill []string
}

// NewHistory returns the history of a query that has read nothing yet.
func NewHistory(c *Case) *History {
	return &History{c: *c, edits: []*Query{c.Query}, specs: map[string][]*Query{}}
}

// Evaluate returns the outcome of the current version after the given logs, which extend those of earlier calls.
func (h *History) Evaluate(logs [][]Record) *Outcome {
	h.c.Logs = logs
	h.last = evaluate(new(h.c), h.marks, h)
	return h.last.out
}

// Edit continues the state with another spec.
func (h *History) Edit(q *Query) {
	h.c.Query, h.edits, h.marks = q, append(h.edits, q), append(h.marks, h.last.reached...)
}

// Replaced returns the history of a version that computes the state again with another spec, from the given offsets on.
// It takes over at the watermark of h, so that closed windows stay closed. In all else it is a fresh run.
func (h *History) Replaced(q *Query, first [2 * maxPartitions]int) *History {
	c := h.c
	c.Query, c.Trimmed = q.recomputed(), first
	next, lowest := NewHistory(&c), h.last.lowest
	sameTime := h.c.Query.hasWatermark() && q.hasWatermark()
	if sameTime {
		next.ceiling = &lowest
	}
	next.backfill, next.ceiling = next.Evaluate(c.Logs).final(), nil
	if sameTime && lowest != unmoved {
		for p, log := range c.Logs {
			next.marks = append(next.marks, Mark{p, len(log), lowest})
		}
	}
	return next
}

// Unedited returns the outcome of a version that has had the present spec from its beginning.
func (h *History) Unedited() *Outcome {
	c := h.c
	c.Query = c.Query.recomputed()
	return Evaluate(&c, h.marks...)
}

// Delivered returns the final rows of the last Evaluate that the current version has produced after it took over.
func (h *History) Delivered() []string {
	backfill := map[string]int{}
	for _, row := range h.backfill {
		backfill[row]++
	}
	return slices.DeleteFunc(h.last.out.final(), func(row string) bool {
		backfill[row]--
		return backfill[row] >= 0
	})
}

// final returns the rows that no longer change.
func (o *Outcome) final() []string { return slices.Concat(o.Rows, slices.Concat(o.ByPartition...)) }

// table returns the rows that a reader has.
func (o *Outcome) table() []string { return append(o.final(), o.Present...) }

// failures returns the number of grouped and joined rows that cannot be computed.
func (o *Outcome) failures() int { return len(o.Failed) + o.PresentFailed }

// hasWatermark reports whether a step of the query waits for the watermark.
func (q *Query) hasWatermark() bool {
	return q.Join != nil || q.waits() || q.Window > 0 && q.Window != endless
}

// enter switches to the spec that processes what the arguments identify.
func (e *evaluation) enter(what ...any) {
	if e.past == nil {
		return
	}
	id := fmt.Sprintln(what...)
	if len(e.past.specs[id]) == e.entered[id] {
		e.past.specs[id] = append(e.past.specs[id], e.past.c.Query)
	}
	e.use(e.past.specs[id][e.entered[id]])
	e.entered[id]++
}

func (e *evaluation) use(q *Query) {
	if e.past != nil {
		e.q, e.c.Query = q, q
	}
}

// aggregate computes aggregate i of the spec over a group. If the group has rows from before the aggregate was added,
// it is null in a window, and leaves out these rows in a running group. In a window, it is also null if a row lacks one
// of its fields, because it was waiting in a join.
func (e *evaluation) aggregate(g *group, i int) (value, bool) {
	a := &e.q.Aggregates[i]
	if e.past == nil {
		return a.fold(g.rows, i)
	}
	isSame := func(b Aggregate) bool { return b.Edit == a.Edit && b.call() == a.call() }
	reads := fieldsReadBy(a.Arg, a.By, a.Filter)
	isRead := func(field string) bool { return slices.Contains(reads, field) }
	places := map[*Query]int{}
	rows := make([][]entry, len(g.rows))
	for p, list := range g.rows {
		for _, row := range list {
			at, known := places[row.of]
			if !known {
				at = slices.IndexFunc(row.of.Aggregates, isSame)
				places[row.of] = at
			}
			switch {
			case !e.q.Running && slices.ContainsFunc(row.lacks, isRead):
				return value{kind: null}, true
			case at >= 0:
				row.args, row.bys = row.args[at:], row.bys[at:]
			case e.q.Running:
				row.args, row.bys = []value{{}}, []value{{}}
			default:
				return value{kind: null}, true
			}
			rows[p] = append(rows[p], row)
		}
	}
	return a.fold(rows, 0)
}

// call identifies an aggregate apart from its name.
func (a Aggregate) call() string {
	a.Name = ""
	return a.json(true)
}

// unstoredFields returns the fields that the spec reads, and that the rows of a pair lack. A waiting row has the fields
// that all specs since its arrival have read.
func (e *evaluation) unstoredFields(pair joinedRow) (lacks []string) {
	if e.past == nil || e.q.waits() { // an edit cannot change the fields of such a query
		return nil
	}
	for side, row := range []*sideRow{pair.left, pair.right} {
		if row == nil {
			continue
		}
		for _, q := range e.past.edits[slices.Index(e.past.edits, row.of):slices.Index(e.past.edits, e.q)] {
			stored := q.joinedFields()
			for _, name := range e.q.joinedFields() {
				if strings.HasPrefix(name, sideNames[side]) && !slices.Contains(stored, name) {
					lacks = append(lacks, name)
				}
			}
		}
	}
	return lacks
}

// joinedFields returns the fields of joined rows that a query without "lag" and "distinct" reads.
func (q *Query) joinedFields() []string {
	list := append([]*Expr{q.Join.Filter, q.Filter}, q.GroupBy...)
	for _, a := range q.Aggregates {
		list = append(list, a.Arg, a.By, a.Filter)
	}
	if q.Window == 0 {
		for _, m := range q.wholeJoined().Select {
			list = append(list, m.Expr)
		}
	}
	return fieldsReadBy(list...)
}

// fieldsReadBy returns the fields that some expressions read. They may be nil.
func fieldsReadBy(list ...*Expr) (names []string) {
	for _, e := range list {
		if e == nil {
			continue
		}
		if e.Op == "field" || e.Op == "has" {
			names = append(names, e.Text)
		}
		names = append(names, fieldsReadBy(e.Args...)...)
	}
	return names
}
