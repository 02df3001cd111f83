package postgres

import (
	"context"
	"slices"
	"strings"
)

// Rows that swap unique values cannot be updated in any order. They first get temporary values, as a person would give
// them. If the constraints of the table allow none, they are deleted and inserted again in one statement, but only if
// no trigger or foreign key acts on a deletion.

// swap writes rows that wait for each other, and those that wait for them.
func (b *tableBatch) swap(ctx context.Context, rows []*tableRow, conflicts []conflict) error {
	if len(rows) == 0 {
		return nil
	}
	among, inTheWay := map[*tableRow]bool{}, map[*tableRow]bool{}
	for _, row := range rows {
		among[row] = true
	}
	outside := func(c conflict) bool { return !among[c.row] || !among[c.with] }
	conflicts = slices.DeleteFunc(slices.Clone(conflicts), outside)
	var indexes []*uniqueIndex
	for _, c := range conflicts {
		inTheWay[c.with] = true
		if !slices.Contains(indexes, c.index) {
			indexes = append(indexes, c.index)
		}
	}
	holders := slices.DeleteFunc(slices.Clone(rows), func(row *tableRow) bool { return !inTheWay[row] })
	var reacts bool
	if err := b.tx.scan(ctx, []any{&reacts}, reactsToDeletions, b.table); err != nil {
		return err
	}
	if err := b.swapGroups(ctx, connected(holders, conflicts), indexes, !reacts); err != nil {
		return err
	}
	return b.put(ctx, b.current(rows))
}

const reactsToDeletions = `select relhasrules or exists (select from pg_trigger
		where (tgrelid = c.oid or tgrelid in (select relid from pg_partition_tree(c.oid)))
		and tgtype & 8 <> 0 and tgfoid <> 'pg_catalog."RI_FKey_noaction_del"'::regproc)
	from pg_class c where c.oid = $1::regclass`

// connected returns the groups of rows that have no conflicts with other groups.
func connected(rows []*tableRow, conflicts []conflict) (groups [][]*tableRow) {
	neighbours, unseen := map[*tableRow][]*tableRow{}, map[*tableRow]bool{}
	for _, c := range conflicts {
		neighbours[c.row], neighbours[c.with] = append(neighbours[c.row], c.with), append(neighbours[c.with], c.row)
	}
	for _, row := range rows {
		unseen[row] = true
	}
	for _, row := range rows {
		var group []*tableRow
		for queue := []*tableRow{row}; len(queue) > 0; queue = queue[1:] {
			if next := queue[0]; unseen[next] {
				unseen[next], group, queue = false, append(group, next), append(queue, neighbours[next]...)
			}
		}
		if group != nil {
			groups = append(groups, group)
		}
	}
	return groups
}

// swapGroups writes as many of the groups as it can. It finds those that Postgres refuses by halving.
func (b *tableBatch) swapGroups(ctx context.Context, groups [][]*tableRow, indexes []*uniqueIndex, deletes bool) error {
	rows := slices.Concat(groups...)
	for _, statements := range b.waysToSwap(rows, indexes, deletes) {
		// An error of class 42 says that a temporary value does not suit the type, or that the user may not delete.
		if err := b.attempt(ctx, rows, statements); !dependsOnRow(err) && !inClass(err, "42") {
			return err
		}
	}
	if len(groups) == 1 {
		return nil
	}
	half := len(groups) / 2
	if err := b.swapGroups(ctx, groups[:half], indexes, deletes); err != nil {
		return err
	}
	return b.swapGroups(ctx, groups[half:], indexes, deletes)
}

// waysToSwap returns alternatives for writing rows that are in the table and conflict with each other in the indexes.
func (l *tableLayout) waysToSwap(rows []*tableRow, indexes []*uniqueIndex, deletes bool) (ways [][]statement) {
	argument, same, write := parameter(rows), l.sameKey(rows), l.statementsFor(rows)
	choices, most := make([][]string, len(indexes)), 0
	for i, index := range indexes {
		choices[i] = l.temporaryValues(index)
		most = max(most, len(choices[i]))
	}
	for way := range most {
		var statements []statement
		for _, list := range choices {
			if len(list) > 0 {
				sql := l.source(nil) + "update " + l.table + " t set " + list[way%len(list)] + " from r where " + same
				statements = append(statements, statement{sql, argument})
			}
		}
		ways = append(ways, append(statements, write...))
	}
	if !deletes {
		return ways
	}
	var kept []string
	written := l.written()
	for i := range l.shape.Columns {
		c := &l.shape.Columns[i]
		if c.Generated == "" && !slices.ContainsFunc(written, func(m *rowMember) bool { return m.column == c }) {
			kept = append(kept, c.Name)
		}
	}
	// The count makes Postgres delete all of the rows before it inserts the first one.
	sql := l.source(written) + ", deleted as (delete from " + l.table + " t using r where " + same + " returning t.*) " +
		l.insertion(kept) + " left join deleted t on " + same + " where (select count(*) from deleted) >= 0"
	return append(ways, []statement{{sql, argument}})
}

// temporaryValues returns assignments, each of which may take the rows of r out of the way in an index.
func (l *tableLayout) temporaryValues(index *uniqueIndex) (assignments []string) {
	const random = "md5(random()::text)"
	text := strings.Join(index.Expressions, " ")
	for _, c := range l.shape.Columns {
		if slices.Contains(index.Columns, c.Name) {
			text += " " + c.Generated
		}
	}
	// The last columns of an index are those that tell rows apart, such as the position in a list.
	for _, m := range slices.Backward(l.written()) {
		c, name := m.column, quoted(m.columnName)
		if m.isKey || c.Identity || !strings.Contains(text, c.Name) {
			continue
		}
		var values []string
		greatest := "(select max(" + name + ") from " + l.table + ")"
		switch {
		case c.Array:
		case c.Category == "N":
			values = []string{greatest + " + 1 + r.n", "-1 - r.n"}
		case c.Category == "D":
			values = []string{greatest + " + (1 + r.n) * interval '1 day 1 second'"}
		case c.Category == "S": // one keeps the form of the text, and one its length
			values = []string{"left(" + random + ", 12) || t." + name, "left(" + random + ", length(t." + name + "))"}
		case c.Scalar == "uuid":
			values = []string{random + "::uuid"}
		case c.Category == "R":
			values = []string{"'empty'"}
		}
		if !c.NotNull && !index.Referenced { // "on update cascade" would pass null on, and lose the reference
			values = append(values, "null")
		}
		for _, value := range values {
			assignments = append(assignments, name+" = "+value)
		}
	}
	return assignments
}
