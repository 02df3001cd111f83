package joins

import (
	"cmp"
	"fmt"
	"hash/crc32"
	"slices"
	"testing"

	"leat/codecs"
	"leat/dataflow"
	"leat/internal/testenv"
	"leat/log"
)

// someOf is a condition that holds for some pairs, by the names of their rows.
type someOf struct{}

func (someOf) Eval(b *dataflow.Batch, row int) (codecs.Value, error) {
	cells := b.Columns.Cols
	return codecs.BoolValue(agree(cells[0].Value(row).Str, cells[1].Value(row).Str)), nil
}

func agree(left, right string) bool { return crc32.ChecksumIEEE([]byte(left+" "+right))%3 > 0 }

// sourceRow is a row with where it comes from.
type sourceRow struct {
	givenRow
	source int
}

func (r *sourceRow) name() string { return fmt.Sprintf("%d/%d", r.source, r.offset) }

func (r *sourceRow) compare(other *sourceRow) int {
	return cmp.Or(cmp.Compare(r.source, other.source), cmp.Compare(r.offset, other.offset))
}

// TestPairsByDefinition holds every left row against every right one.
func TestPairsByDefinition(t *testing.T) {
	t.Parallel()
	random := testenv.Rand(t)
	for range 3000 {
		before, after := random.Int64N(30), random.Int64N(30)
		outer, once, table := [2]bool{random.IntN(2) == 0, random.IntN(2) == 0}, random.IntN(2) == 0, random.IntN(3) == 0
		if table {
			outer[Right], once, after = false, false, 0
		}
		r := newJoinRun(t, Interval(before, after, outer, once), outer, once)
		r.config.Table = table
		if random.IntN(4) > 0 {
			r.config.Condition = someOf{}
		}
		r.j = New(r.config)
		var rows [2][]sourceRow
		w := dataflow.Time(0)
		for offset := range log.Offset(random.IntN(40)) {
			row := sourceRow{givenRow{w + dataflow.Time(random.IntN(20)), offset, int64(random.IntN(4)) - 1}, random.IntN(4)}
			r.feed(row.source, w, row.givenRow)
			rows[row.source/2] = append(rows[row.source/2], row)
			if random.IntN(5) == 0 {
				w += dataflow.Time(random.IntN(15))
				r.advance(w)
			}
		}
		r.advance(dataflow.MaxTime)
		if want := byDefinition(r.config, rows, before, after); !slices.Equal(want, r.rows) {
			t.Fatalf("%+v, %d before, %d after, of %v\n%q\nwant\n%q", r.config, before, after, rows, r.rows, want)
		}
	}
}

func byDefinition(c Config, rows [2][]sourceRow, before, after int64) (texts []string) {
	type row struct {
		t           dataflow.Time
		left, right *sourceRow
	}
	var all []row
	matched := map[*sourceRow]bool{}
	for i := range rows[Left] {
		l := &rows[Left][i]
		var partners []*sourceRow
		for k := range rows[Right] {
			r := &rows[Right][k]
			if l.key >= 0 && l.key == r.key && r.t >= l.t-dataflow.Time(before) && r.t <= l.t+dataflow.Time(after) &&
				(c.Condition == nil || c.Table || agree(l.name(), r.name())) {
				partners = append(partners, r)
			}
		}
		slices.SortFunc(partners, func(a, b *sourceRow) int { return cmp.Or(cmp.Compare(a.t, b.t), a.compare(b)) })
		switch n := len(partners); {
		case n > 0 && c.Once:
			partners = partners[:1]
		case n > 0 && c.Table:
			if partners = partners[n-1:]; c.Condition != nil && !agree(l.name(), partners[0].name()) {
				partners = nil
			}
		}
		for _, r := range partners {
			all = append(all, row{max(l.t, r.t), l, r})
			matched[l], matched[r] = true, true
		}
	}
	for side := range rows {
		for i := range rows[side] {
			if r := &rows[side][i]; c.Outer[side] && !matched[r] {
				alone := row{r.t, r, nil}
				if side == Right {
					alone.left, alone.right = nil, r
				}
				all = append(all, alone)
			}
		}
	}
	place := func(a, b *sourceRow) int {
		if a == nil || b == nil {
			return cmp.Compare(bit(a != nil), bit(b != nil))
		}
		return a.compare(b)
	}
	slices.SortFunc(all, func(a, b row) int {
		return cmp.Or(cmp.Compare(a.t, b.t), place(a.left, b.left), place(a.right, b.right))
	})
	for _, r := range all {
		names := [2]string{"-", "-"}
		for side, of := range []*sourceRow{r.left, r.right} {
			if of != nil {
				names[side] = of.name()
			}
		}
		texts = append(texts, fmt.Sprintf("%s %s at %d", names[0], names[1], r.t))
	}
	return texts
}

func bit(b bool) int {
	if b {
		return 1
	}
	return 0
}
