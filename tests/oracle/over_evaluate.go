package oracle

import (
	"cmp"
	"slices"
)

// overRow is a row with the values of all expressions that an Over has.
type overRow struct {
	flowRow
	partition string
	order     []value
	key       []value // orders peers
	operands  entry   // args and bys have the first and the second argument, or the default, of each call
	peers     int     // the number of its group of peers in the partition
}

// overs applies all elements of "over", and then "select".
func (at steps) overs(f flow) flow {
	if at.ofTable = at.s.hasTableOver(); at.ofTable {
		f = f.timeless()
	} else {
		f.rows = at.inTime(f.rows)
	}
	for _, o := range at.s.Overs {
		f = at.over(o, f)
	}
	f.rows = at.output(f.rows)
	return f
}

// over adds the values of the calls to each row. A stream keeps the rows whose frames the watermark has passed.
func (at steps) over(o *Over, f flow) flow {
	if !o.OfTable {
		f.rows = released(f.rows, f.watermark)
		if f.watermark != unmoved && f.watermark != ended {
			f.watermark -= o.ahead()
		}
	}
	var all []*overRow
	partitions := map[string][]*overRow{}
	for _, r := range f.merged().rows {
		row, ok := o.read(r)
		if !ok {
			at.dead(r, "over")
			continue
		}
		all, partitions[row.partition] = append(all, row), append(partitions[row.partition], row)
	}
	for _, rows := range partitions {
		o.compute(rows)
	}
	out := flow{lanes: 1, watermark: f.watermark}
	for _, r := range all {
		if o.OfTable || r.t < out.watermark {
			out.rows = append(out.rows, r.flowRow)
		}
	}
	out.rows = at.filter(out.rows, o.Filter)
	return out
}

// read evaluates the expressions for a row. It returns false if one of them fails, or has a value of the wrong type.
func (o *Over) read(r flowRow) (_ *overRow, ok bool) {
	ok = true
	eval := func(e *Expr, otherwise value) value {
		if e == nil {
			return otherwise
		}
		v, err := e.eval(r.record.field)
		ok = ok && err == nil
		return v
	}
	row := &overRow{flowRow: r}
	for _, e := range o.Per {
		row.partition += eval(e, value{}).key() + ","
	}
	for _, k := range o.By {
		row.order = append(row.order, eval(k.Expr, value{}))
	}
	if !o.OfTable {
		row.order = []value{ofInt(r.t)}
	}
	row.key, _, _ = keysOf(o.Key, r.record)
	for _, c := range o.Calls {
		arg, second := eval(c.Arg, ofBool(true)), eval(c.Default, value{})
		if c.isAggregate() {
			second = eval(c.By, ofBool(true))
			ok = ok && (c.Arg == nil || !c.function().refuses(arg))
		}
		if c.hasFrame() && c.frame().computesOrder() {
			ok = ok && (row.order[0].none() || row.order[0].number())
		}
		row.operands.args, row.operands.bys = append(row.operands.args, arg), append(row.operands.bys, second)
	}
	return row, ok
}

// compareOrder compares two values of part i of the order.
func (o *Over) compareOrder(i int, a, b value) int {
	if a.none() || b.none() || o.OfTable && o.By[i].Descending {
		return compare(b, a)
	}
	return compare(a, b)
}

// compareRanks is 0 for peers.
func (o *Over) compareRanks(a, b *overRow) (c int) {
	for i := 0; c == 0 && i < len(a.order); i++ {
		c = o.compareOrder(i, a.order[i], b.order[i])
	}
	return c
}

// compute sorts the rows of a partition, and adds the results of all calls to their records.
func (o *Over) compute(rows []*overRow) {
	slices.SortStableFunc(rows, func(a, b *overRow) int {
		return cmp.Or(o.compareRanks(a, b), slices.CompareFunc(a.key, b.key, compare))
	})
	for i := 1; i < len(rows); i++ {
		rows[i].peers = rows[i-1].peers
		if o.compareRanks(rows[i-1], rows[i]) != 0 {
			rows[i].peers++
		}
	}
	for i, r := range rows {
		for n, c := range o.Calls {
			if c.hasFrame() {
				r.record = appendMember(r.record, c.Name, c.ofFrame(o.frameOf(c.frame(), rows, i), n))
			} else {
				r.record = appendMember(r.record, c.Name, c.ofPosition(rows, i, n))
			}
		}
	}
}

// appendMember returns a record with one more member, which is the last one in its JSON.
func appendMember(record value, name string, v value) value {
	text := record.json()
	record = record.withMember(name, orNull(v))
	record.in.raw = []byte(text[:len(text)-1] + "," + quote(name) + ":" + v.json() + "}")
	return record
}

// frameOf returns the operands of the rows in the frame of row i. It tests each row of the partition.
func (o *Over) frameOf(f *Frame, rows []*overRow, i int) (frame []entry) {
	for j, r := range rows {
		isPeer := r.peers == rows[i].peers
		switch {
		case f.Start != nil && o.compareToBound(f.Unit, rows, j, i, *f.Start) < 0:
		case f.End != nil && o.compareToBound(f.Unit, rows, j, i, *f.End) > 0:
		case f.Exclude == "row" && j == i, f.Exclude == "ties" && isPeer && j != i, f.Exclude == "group" && isPeer:
		default:
			frame = append(frame, r.operands)
		}
	}
	return frame
}

// compareToBound compares the place of row j with the place that is at a distance from row i.
func (o *Over) compareToBound(unit string, rows []*overRow, j, i int, distance int64) int {
	switch {
	case unit == "rows":
		return cmp.Compare(j, i+int(distance))
	case unit == "groups" || distance == 0:
		return cmp.Compare(rows[j].peers, rows[i].peers+int(distance))
	case o.OfTable && o.By[0].Descending:
		distance = -distance
	}
	bound := rows[i].order[0] // at any distance from null is null
	if !bound.none() {
		var err error
		bound, err = arithmetic("+", bound, ofInt(distance))
		must(err)
	}
	return o.compareOrder(0, rows[j].order[0], bound)
}

// ofFrame returns the result of a call over a frame. n is the number of the call.
func (c *OverCall) ofFrame(frame []entry, n int) value {
	if c.isAggregate() {
		v, _ := c.fold([][]entry{frame}, n) // the numbers are too small to overflow
		return v
	}
	if int(c.Param) > len(frame) {
		return value{}
	}
	return frame[c.Param-1].args[n]
}

// ofPosition returns the result of a call without a frame for row i. n is the number of the call.
func (c *OverCall) ofPosition(rows []*overRow, i, n int) value {
	var before, upTo int // the numbers of rows before its peers, and with them
	for _, r := range rows {
		if r.peers < rows[i].peers {
			before++
		}
		if r.peers <= rows[i].peers {
			upTo++
		}
	}
	other := i + int(c.Param)
	switch c.Fn {
	case "row_number":
		return ofInt(int64(i + 1))
	case "rank":
		return ofInt(int64(before + 1))
	case "dense_rank":
		return ofInt(int64(rows[i].peers + 1))
	case "percent_rank":
		return ofFloat(float64(before) / float64(max(1, len(rows)-1)))
	case "cume_dist":
		return ofFloat(float64(upTo) / float64(len(rows)))
	case "ntile":
		return ofInt(buckets(len(rows), c.Param)[i])
	case "lag":
		other = i - int(c.Param)
	}
	if other < 0 || other >= len(rows) {
		return rows[i].operands.bys[n]
	}
	return rows[other].operands.args[n]
}

// buckets returns the bucket of each row for ntile(n). Dealing the rows out like cards makes the first buckets the
// larger ones.
func buckets(rows int, n int64) (list []int64) {
	for i := range int64(rows) {
		list = append(list, 1+i%n)
	}
	slices.Sort(list)
	return list
}
