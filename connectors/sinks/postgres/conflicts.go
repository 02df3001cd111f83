package postgres

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"

	"leat/queries/sink"
)

// Results have only the last row of each key in an epoch, in no particular order. So a row may want a unique value that
// another row gives up later: in the same transaction, or in a later one. Postgres checks most unique indexes row by
// row. This file finds an order in which it accepts the rows, and holds those that have to wait. Rows that wait for
// each other are written as swaps.go describes.

// Limits for the rows that are held. Beyond them, the oldest are given up.
const (
	maxHeldRows  = 10_000
	maxHeldBytes = 4 << 20
	maxHeldTries = 3 // see refusedRow.Tries
)

// conflict says that a row wants a value that another row of the table has.
type conflict struct {
	row   *tableRow
	with  *tableRow // the row that replaces the other one; nil if there is none
	index *uniqueIndex
}

// resolve writes rows among which there are conflicts. If more rows follow in the log, those that have to wait are not
// reported yet.
func (b *tableBatch) resolve(ctx context.Context, rows []*tableRow, more bool) error {
	if len(rows) == 0 {
		return nil
	}
	for _, row := range rows {
		row.outdated = true
	}
	var withdrawals, wanted []*tableRow
	for _, row := range lastOfEachKey(rows) {
		row.outdated = false
		if row.withdrawn {
			withdrawals = append(withdrawals, row)
		} else {
			wanted = append(wanted, row)
		}
	}
	if err := b.put(ctx, withdrawals); err != nil {
		return err
	}
	conflicts, err := b.conflicts(ctx, wanted)
	if err != nil {
		return err
	}
	ordered, blocked, rest := orderByConflicts(wanted, conflicts)
	if err := b.put(ctx, ordered); err != nil {
		return err
	}
	if err := b.swap(ctx, rest, conflicts); err != nil {
		return err
	}
	for _, row := range slices.Concat(ordered, rest) {
		row.before.Tries++
	}
	for _, c := range blocked {
		if err := b.hold(ctx, c, more); err != nil {
			return err
		}
	}
	// Where the last row of a key is not written, the one before it counts.
	return b.put(ctx, slices.DeleteFunc(b.current(rows), func(row *tableRow) bool { return !row.outdated }))
}

// hold keeps a row that has to wait for a value. Before the row is reported, Postgres itself has to refuse it.
func (b *tableBatch) hold(ctx context.Context, c conflict, more bool) error {
	row := c.row
	if row.before.Reported == 0 && !more {
		return b.put(ctx, []*tableRow{row})
	}
	row.held, row.pending = true, row.before.Reported == 0
	row.reason = cmp.Or(row.before.Reason, fmt.Sprintf("another row has the same value in the index %q", c.index.Name))
	return nil
}

// conflicts asks Postgres which rows of the table have the unique values that the rows want. If it cannot tell, for
// example because the expression of an index fails for a row, some conflicts are missing.
func (b *tableBatch) conflicts(ctx context.Context, rows []*tableRow) (all []conflict, _ error) {
	for i := range b.shape.Indexes {
		index := &b.shape.Indexes[i]
		if len(rows) == 0 || index.covers(b.keyColumns()) {
			continue
		}
		var text string
		err := b.tx.attempt(ctx, []statement{{b.conflictsIn(index, rows), parameter(rows)}}, &text)
		if dependsOnRow(err) || inClass(err, "42") {
			continue
		}
		var pairs [][2]int
		if err == nil {
			err = json.Unmarshal([]byte(text), &pairs)
		}
		if err != nil {
			return nil, err
		}
		for _, pair := range pairs {
			c := conflict{row: rows[pair[0]], index: index}
			if pair[1] >= 0 {
				c.with = rows[pair[1]]
			}
			all = append(all, c)
		}
	}
	return all, nil
}

// conflictsIn returns the query for the conflicts in an index: a JSON array of pairs with the numbers of conflict.row
// and conflict.with, or -1.
func (l *tableLayout) conflictsIn(index *uniqueIndex, rows []*tableRow) string {
	values := map[*tableColumn]string{}
	for _, m := range l.written() {
		values[m.column] = l.value(m)
	}
	var stored, generated, parts string // each with a comma before every element
	for i := range l.shape.Columns {
		if c := &l.shape.Columns[i]; c.Generated != "" {
			generated += ", " + c.Generated + " as " + quoted(c.Name)
		} else {
			stored += ", " + cmp.Or(values[c], "t."+quoted(c.Name)) + " as " + quoted(c.Name)
		}
	}
	var clash []string
	for i, expression := range index.Expressions {
		parts += fmt.Sprintf(", %s as leat_%d", expression, i)
		clash = append(clash, fmt.Sprintf("t.leat_%d %s wanted.leat_%[1]d", i, index.Operators[i]))
	}
	where, same := " where "+cmp.Or(index.Predicate, "true"), l.sameKey(rows)
	after := "select *" + generated + " from (select r.n as leat_n" + stored + " from r left join " + l.table + " t on " +
		same + ") t"
	return l.source(l.written()) + "select coalesce(json_agg(array[leat_n, coalesce(r.n, -1)]), '[]')::text " +
		"from (select leat_n" + parts + " from (" + after + ") t" + where + ") wanted " +
		"join (select " + quotedList(l.keyColumns()) + parts + " from " + l.table + where + ") t on " +
		strings.Join(clash, " and ") + " left join r on " + same + " where r.n is distinct from leat_n"
}

// orderByConflicts divides rows into three groups. Those in ordered can be written one after the other. Those in
// blocked wait, directly or through others, for a row that does not change. The rest wait for each other, or for rows
// that do.
func orderByConflicts(rows []*tableRow, conflicts []conflict) (ordered []*tableRow, blocked []conflict,
	rest []*tableRow,
) {
	waits, waiting := map[*tableRow]int{}, map[*tableRow][]conflict{}
	for _, c := range conflicts {
		waits[c.row]++
		waiting[c.with] = append(waiting[c.with], c)
	}
	ordered = slices.DeleteFunc(slices.Clone(rows), func(row *tableRow) bool { return waits[row] > 0 })
	for i := 0; i < len(ordered); i++ {
		for _, c := range waiting[ordered[i]] {
			if waits[c.row]--; waits[c.row] == 0 {
				ordered = append(ordered, c.row)
			}
		}
	}
	for queue := slices.Clone(waiting[nil]); len(queue) > 0; queue = queue[1:] {
		if c := queue[0]; waits[c.row] > 0 {
			waits[c.row], blocked, queue = 0, append(blocked, c), append(queue, waiting[c.row]...)
		}
	}
	return ordered, blocked, slices.DeleteFunc(slices.Clone(rows), func(row *tableRow) bool { return waits[row] == 0 })
}

// refused returns what has to be stored beside the position: the rows that are reported now, and those that are held.
func (b *tableBatch) refused() (list []refusedRow) {
	held := slices.DeleteFunc(slices.Clone(b.rows), func(row *tableRow) bool { return !row.held })
	keeps, bytes := map[*tableRow]bool{}, 0
	for _, row := range slices.Backward(lastOfEachKey(b.current(held))) {
		if bytes += len(row.value); bytes > maxHeldBytes || len(keeps) == maxHeldRows {
			break
		}
		keeps[row] = row.before.Tries < maxHeldTries
	}
	for _, row := range b.rows {
		if row.reason == "" || row.offset >= b.end || row.before.Reported != 0 && !keeps[row] {
			continue
		}
		skip := sink.NewSkip(row.offset, errors.New(row.reason))
		r := refusedRow{Skip: *skip, Reported: row.before.Reported, Held: keeps[row]}
		if r.Reported == 0 && !(row.pending && r.Held) {
			r.Reported = b.end
		}
		if r.Held || row.before.Held {
			r.Row, r.Route, r.Tries = string(row.value), row.route, row.before.Tries
			r.Details = row.details
		}
		list = append(list, r)
	}
	return list
}
