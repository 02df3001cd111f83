package queries

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"leat/codecs/formatstest"
	"leat/internal/testenv"
)

// sourceTable is a table of Postgres with a primary key, a unique column and a long value, and the changes that
// Debezium sends for it.
type sourceTable struct {
	rows    map[int]sourceRow
	changes []sourceChange
}

type sourceRow struct{ unique, long int }

// sourceChange has the primary keys before and after a change, 0 where there is no row.
type sourceChange struct {
	from, to int
	row      sourceRow
	hasLong  bool
}

// change makes a random change, unless that violates a constraint. There are few keys, so that they are used again.
func (s *sourceTable) change(random *rand.Rand) {
	id, other, unique := 1+random.IntN(4), 1+random.IntN(4), random.IntN(5)
	row, exists := s.rows[id]
	c := sourceChange{from: id, to: id, row: row}
	switch kind := random.IntN(10); {
	case !exists:
		c = sourceChange{to: id, row: sourceRow{unique, len(s.changes)}, hasLong: true}
	case kind < 4:
		c.to = other
	case kind < 7:
		c.row.unique = unique
	case kind < 8:
		c.row.long, c.hasLong = len(s.changes), true
	default:
		c.to = 0
	}
	for key, r := range s.rows {
		if key != id && (key == c.to || r.unique == c.row.unique) {
			return
		}
	}
	delete(s.rows, id)
	if c.to > 0 {
		s.rows[c.to] = c.row
	}
	s.changes = append(s.changes, c)
}

// appendRecords appends the records for a range of the changes.
func (s *sourceTable) appendRecords(all []keyed, from, to, partitions int, keyFormat string) []keyed {
	for n := from; n < to; n++ {
		c := s.changes[n]
		position := fmt.Sprintf(`"ts_us":%d,"source":{"ts_ms":%d,"lsn":%[2]d}`, 1+len(all), 1+n)
		add := func(r keyed, id int, header string, other int) {
			r.key, r.partition = fmt.Sprintf(keyFormat, id), int32(id%partitions)
			if other > 0 && other != id {
				r = r.with(header, fmt.Sprintf(`{"id":"%d"}`, other))
			}
			r.delay = 5 * int64(r.partition)
			all = append(all, r)
		}
		after := fmt.Sprintf(`{"id":"%d","m":"m%d","v":%s}`, c.to, c.row.unique, unchanged)
		if c.hasLong {
			after = strings.Replace(after, unchanged, fmt.Sprint(c.row.long), 1)
		}
		if c.from == c.to {
			add(dbz("", "u", "", after, position), c.to, "", 0)
			continue
		}
		if c.from > 0 {
			add(dbz("", "d", fmt.Sprintf(`{"id":"%d","m":""}`, c.from), "", position), c.from, "newkey", c.to)
			add(rec("", ""), c.from, "newkey", c.to)
		}
		if c.to > 0 {
			add(dbz("", "c", "", after, position), c.to, "oldkey", c.from)
		}
	}
	return all
}

// view returns the rows in the order of a column.
func (s *sourceTable) view(column string) string {
	ids := slices.Sorted(maps.Keys(s.rows))
	if column == "m" {
		slices.SortFunc(ids, func(a, b int) int { return s.rows[a].unique - s.rows[b].unique })
	}
	var rows []string
	for _, id := range ids {
		rows = append(rows, fmt.Sprintf(`{"id":"%d","m":"m%d","v":%d}`, id, s.rows[id].unique, s.rows[id].long))
	}
	return strings.Join(rows, " ")
}

// TestRandomHistories: the query's table equals that of the database after random changes of keys, with an unchanged
// long value. That holds in any order of reading the partitions, and if the connector repeats the last changes.
func TestRandomHistories(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	var cases []tableCase
	for _, seed := range []int{0, 1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 53, 61, 66, 139} {
		random, s := rand.New(rand.NewPCG(uint64(seed), 0)), sourceTable{rows: map[int]sourceRow{}}
		const n = 24
		for len(s.changes) < n {
			s.change(random)
		}
		column, partitions := []string{"id", "m"}[seed%2], 2-seed/4%3/2
		keyFormat := []string{`{"id":"%d"}`, `Struct{id=%d}`, `%d`}[random.IntN(3)]
		records := s.appendRecords(nil, 0, n, partitions, keyFormat)
		if seed/2%2 == 1 {
			records = s.appendRecords(records, random.IntN(n), n, partitions, keyFormat)
		}
		cases = append(cases, tableCase{name: fmt.Sprintf("seed %d, by %s", seed, column), records: records, want: s.view(column),
			table: `{"envelope":"debezium","key":"` + column + `"}`})
	}
	for _, c := range cases {
		t.Run(c.name, func(t *testing.T) { checkTables(t, formatstest.New(), []tableCase{c}) })
	}
}
