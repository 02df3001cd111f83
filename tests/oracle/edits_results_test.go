package oracle

import (
	"fmt"
	"maps"
	"slices"
	"strings"
)

// result is a row of the results of a query.
type result struct {
	row string
	key string // see GroupRow.Key; "" if the row has no group, or the node does not tell
}

func (r result) withdraws() bool { return strings.HasSuffix(r.row, `,"withdrawn":true}`) }

// isLaterWindowThan reports whether a row of a window belongs to the same group as another one, and to a later window.
func (r result) isLaterWindowThan(other result) bool {
	a, b := parse([]byte(r.key)).inside(), parse([]byte(other.key)).inside()
	return len(a) == len(b) && arrayKey(a[1:]) == arrayKey(b[1:]) && compare(a[0], b[0]) > 0
}

func rowsOf(results []result) (rows []string) {
	for _, r := range results {
		rows = append(rows, r.row)
	}
	return rows
}

// folded returns the last row of each key, unless that is withdrawn.
func folded(results []result) map[string]string {
	last := map[string]string{}
	for _, r := range results {
		last[r.key] = r.row
		if r.withdraws() {
			delete(last, r.key)
		}
	}
	return last
}

// ledger checks the results of all versions of a query, as a program sees them that reads each row once.
type ledger struct {
	seen []result // at the last successful check
	from int      // the number of results before the current version took over

	// The remaining fields describe that takeover, by key.
	final    map[string]string // the rows that were final; "" for one that only the new version has computed
	computed map[string]string // the final rows that the new version had computed
	open     map[string]bool   // the rows that could still change
	renamed  bool              // these have to be withdrawn, because the fields of their key have other names
	// unknown has the final rows of all takeovers with other windows or another "emit", whose keys may collide.
	unknown map[string]bool
}

// takeOver notes that a version replaces another one. Both have evaluated the same records.
func (l *ledger) takeOver(old, next *History) {
	was, q, wasFinal := old.c.Query, next.c.Query, l.final
	l.from, l.final, l.computed, l.open = len(l.seen), folded(l.seen), map[string]string{}, map[string]bool{}
	l.renamed = was.Select == nil && q.Select == nil && !slices.Equal(was.keyNames(), q.keyNames())
	for _, g := range old.last.out.Groups {
		key := g.Key()
		_, stays := wasFinal[key]
		if l.final[key] != "" && (g.Open || was.Running && was.Changes && !stays) {
			l.open[key] = true
			delete(l.final, key)
		}
	}
	for _, g := range next.last.out.Groups {
		switch key := g.Key(); {
		case g.Open || q.Running && q.Changes && was.Changes:
			delete(l.final, key)
		case !l.open[key]:
			l.final[key] += ""
			fallthrough
		default:
			l.computed[key] = g.Row
		}
	}
	if l.unknown == nil {
		l.unknown = map[string]bool{}
	}
	if was.Changes != q.Changes || was.Window != q.Window && !q.Running {
		for key := range l.final {
			l.unknown[key] = true
		}
	}
}

func (q *Query) keyNames() (names []string) {
	for _, key := range q.GroupBy {
		names = append(names, key.Text)
	}
	return names
}

// check compares the results with the last evaluation of the current version. Without keys, it checks only final rows.
func (l *ledger) check(h *History, got []result, hasKeys bool) error {
	if err := sameList("earlier result", rowsOf(l.seen), rowsOf(got[:min(len(l.seen), len(got))])); err != nil {
		return err
	}
	q := h.c.Query
	var err error
	switch {
	case !q.Changes:
		err = l.checkFinalRows(h, got, hasKeys)
	case hasKeys:
		if err = l.checkFold(h.last.out, folded(got)); err == nil && !q.hasSinkKey() {
			err = l.checkRepeats(got, !q.Running)
		}
	}
	if err == nil && hasKeys && l.renamed {
		err = l.checkWithdrawn(got)
	}
	return err
}

// checkFinalRows checks that the current version has written each of its rows since the takeover once. Besides, it may
// only have corrected the rows that were open.
func (l *ledger) checkFinalRows(h *History, got []result, hasKeys bool) error {
	corrected := map[string]bool{}
	var rows []string
	for _, r := range got[l.from:] {
		switch {
		case r.withdraws() && hasKeys && !l.open[r.key]:
			return fmt.Errorf("%s is withdrawn, but had no row that could change", r.key)
		case r.withdraws():
		case l.open[r.key] && !corrected[r.key] && l.computed[r.key] == r.row:
			corrected[r.key] = true
		default:
			rows = append(rows, r.row)
		}
	}
	if err := sameSet("result", h.Delivered(), rows); err != nil || !hasKeys {
		return err
	}
	last, all := folded(got), h.last.out.final()
	for _, key := range slices.Sorted(maps.Keys(l.open)) {
		if row := last[key]; row != "" && !slices.Contains(all, row) {
			return fmt.Errorf("the results still have the open row %s of the old spec", row)
		}
	}
	return nil
}

// checkFold checks the last row of each key. That of a group whose row cannot be computed is not defined.
func (l *ledger) checkFold(outcome *Outcome, got map[string]string) error {
	want, unknown := map[string]string{}, maps.Clone(l.unknown)
	maps.Copy(want, l.final)
	for _, g := range outcome.Groups {
		key := g.Key()
		_, isFinal := l.final[key]
		switch _, isComputed := l.computed[key]; {
		case isFinal && isComputed:
		case g.Row == "":
			want[key] = got[key]
		default:
			want[key] = g.Row
			if g.Open && g.start != nil {
				delete(unknown, key)
			}
		}
	}
	for _, key := range slices.Sorted(slices.Values(slices.AppendSeq(slices.Collect(maps.Keys(got)), maps.Keys(want)))) {
		if got[key] != want[key] && !unknown[key] {
			_, isFinal := l.final[key]
			return fmt.Errorf("the last result of %s (final at the takeover: %t):\nwant %s\ngot  %s", key, isFinal,
				want[key], got[key])
		}
	}
	return nil
}

// checkRepeats checks that no change since the takeover leaves its row as it was. The exception is a row that follows
// one of an earlier window of its group, because the view has the row that was written last.
func (l *ledger) checkRepeats(got []result, hasWindows bool) error {
	last := map[string]int{}
	for i, r := range got {
		at, isKnown := last[r.key]
		last[r.key] = i
		if i < l.from || !isKnown || got[at].row != r.row || r.withdraws() || l.unknown[r.key] {
			continue
		}
		if !hasWindows || !slices.ContainsFunc(got[at:i], r.isLaterWindowThan) {
			return fmt.Errorf("result %d repeats result %d: %s", i, at, r.row)
		}
	}
	return nil
}

// checkWithdrawn checks that each row that was open has been withdrawn before its key got another one.
func (l *ledger) checkWithdrawn(got []result) error {
	for _, key := range slices.Sorted(maps.Keys(l.open)) {
		at := slices.IndexFunc(got[l.from:], func(r result) bool { return r.key == key })
		if at < 0 || !got[l.from+at].withdraws() {
			return fmt.Errorf("the row of %s with the old names of the key is not withdrawn", key)
		}
	}
	return nil
}
