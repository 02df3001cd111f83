package oracle

import "slices"

// restartWindows makes all aggregates of a window new ones if a filter before them has changed.
func (e *editor) restartWindows() {
	text := func(q *Query) (conditions []string) {
		for _, condition := range []*Expr{q.Where, q.Filter} {
			if condition != nil {
				conditions = append(conditions, condition.String())
			}
		}
		return conditions
	}
	if e.q.Running || slices.Equal(text(e.old), text(e.q)) {
		return
	}
	for i := range e.q.Aggregates {
		e.q.Aggregates[i].Edit = e.number
	}
}

// mayMixSpecs reports whether an aggregate that an edit has added takes the name of a running one, or may be tested or
// computed with. The manual refuses some of these edits.
func (e *editor) mayMixSpecs() bool {
	q := e.q
	return slices.ContainsFunc(q.Aggregates, func(a Aggregate) bool {
		isRead := func(m Member) bool { return m.Expr.reads(a.Name) }
		hadName := func(b Aggregate) bool { return b.Name == a.Name && b.Edit < a.Edit }
		return a.Edit > 0 && (q.Top != nil || q.Having.reads(a.Name) || slices.ContainsFunc(q.Select, isRead) ||
			q.Running && slices.ContainsFunc(e.old.Aggregates, hadName))
	})
}
