package oneshot

import (
	"cmp"
	"context"
	"encoding/json"
	"math"
	"slices"
	"sort"
	"strconv"

	"leat/codecs"
	"leat/dataflow"
	"leat/log"
	"leat/queries/expr"
	"leat/queries/node/workload"
	"leat/queries/output"
	"leat/queries/spec"
)

// Join is a checked body of POST /broker/join.
type Join struct {
	Left, Right Source

	sides  [2]joinSide
	span   int64 // |Δt| at most
	outer  [2]bool
	once   bool
	most   int  // rows
	blanks bool // return {} instead of null for a missing side
}

// joinSide is one side of a join.
type joinSide struct {
	keys []int
	rows projection
}

// Joined is the result of a Join. Rows are JSON objects: first the pairs, ordered by the left row
// and then the time of the right row, then the unmatched left rows, then the unmatched right
// rows, each in log order.
type Joined struct {
	Rows      []json.RawMessage
	Next      [2]log.Offset
	Scanned   [2]int
	Skipped   [2]int // see QueryRows
	Outer     [2]int // number of unmatched rows by side, whether returned or not
	Watermark *int64 // the lower of the highest event times of both sides, nil if one side is empty
	Once      bool
	Truncated bool // there are more rows than the answer holds
}

// ParseJoin parses a body. The join is nil if there are problems. It is not safe for concurrent
// use. If formats is nil, all records are JSON.
func ParseJoin(ctx context.Context, body []byte, formats Decoders) (*Join, spec.Problems) {
	p, root := newParser(body, formats)
	if root == nil {
		return nil, p.Problems()
	}
	j := &Join{}
	var names [2]expr.Fields
	j.Left, j.Right = p.source(root, "left", &names[0]), p.source(root, "right", &names[1])
	if on := p.of(root, "on", codecs.Object); on != nil {
		p.keys(on, &j.sides, &names)
	} else if root.Member("on") == nil {
		p.Invalid(root, `field "on" is missing: {"left_key", "right_key"}`)
	}
	j.span = maxTime
	if w := p.of(root, "window", codecs.Object); w != nil {
		j.span = p.integer(w, "size_ms", 0, maxTime, maxTime)
		p.integer(w, "allowed_lateness_ms", 0, maxTime, 0) // nothing read is late
	}
	kind := p.word(p.of(root, "join", codecs.Object), "type", "inner", "left", "right", "full")
	j.outer = [2]bool{kind == "left" || kind == "full", kind == "right" || kind == "full"}
	j.once = p.bool(root, "dedupe_once")
	emit := p.of(root, "emit", codecs.Object)
	j.most = int(p.integer(emit, "max_rows", 0, math.MaxInt32, math.MaxInt32))
	j.blanks = p.word(emit, "missing_as", "null", "empty") == "empty"
	j.sides[0].rows = p.projection(emit, "left_fields", &names[0])
	j.sides[1].rows = p.projection(emit, "right_fields", &names[1])
	p.decoder(ctx, &j.Left, names[0].Paths)
	p.decoder(ctx, &j.Right, names[1].Paths)
	if problems := p.Problems(); len(problems) > 0 {
		return nil, problems
	}
	return j, nil
}

// keys reads the pairs of fields that must be equal.
func (p parser) keys(on *spec.Node, sides *[2]joinSide, names *[2]expr.Fields) {
	for i, name := range []string{"left", "right"} {
		fields := p.fields(on, name+"_keys", spec.MaxGroupBy)
		if m := on.Member(name + "_key"); m != nil && len(fields) == 0 {
			if f, ok := p.Field(m); ok {
				fields = []spec.Field{f}
			}
		}
		for _, f := range fields {
			sides[i].keys = append(sides[i].keys, p.column(&names[i], f))
		}
	}
	if n := len(sides[0].keys); n == 0 || n != len(sides[1].keys) {
		p.Invalid(on, `"on" needs as many left keys as right keys, and at least one: {"left_key", "right_key"} or `+
			`{"left_keys", "right_keys"}`)
	}
}

// joinRow is one row of a side.
type joinRow struct {
	key  string // canonical key; "" if a part is null, which matches nothing
	text string // key in readable form
	time int64
	row  string // JSON; "" if it has been dropped to save memory

	offset log.Offset
	size   int32 // of the JSON
	wanted bool  // the JSON has been dropped, and the result needs it
}

// Run reads both ranges and joins them.
func (j *Join) Run(ctx context.Context, reader output.Reader, ranges [2]Range, limits Limits) (Joined, error) {
	out := Joined{Rows: []json.RawMessage{}, Once: j.once}
	in := &joinInput{join: j, reader: reader, limits: limits, account: workload.NewAccount(ctx)}
	for side, r := range ranges {
		var err error
		if out.Next[side], out.Scanned[side], err = in.read(ctx, side, r); err != nil {
			return out, err
		}
	}
	out.Skipped = in.skipped
	if in.keysOnly {
		j.join(in.rows[0], in.rows[1], &Joined{}, limits.Answer) // marks the wanted rows
		if err := cmp.Or(in.reload(ctx, 0), in.reload(ctx, 1)); err != nil {
			return out, err
		}
	}
	out.Watermark = watermarkOf(in.rows)
	j.join(in.rows[0], in.rows[1], &out, limits.Answer)
	return out, nil
}

// keep adds the rows of a batch and returns roughly how much memory they take. If they exceed room by far, it
// leaves the rest of the batch.
func (j *Join) keep(scan *scan, side *joinSide, rows *[]joinRow, room int) (kept int) {
	var key, text, object []byte
	for row := range scan.batch.Rows {
		if kept > room+dataflow.MaxBatchBytes {
			scan.rest = scan.batch.Rows - row
			break
		}
		if scan.bad[row] {
			scan.skipped++
			continue
		}
		key, text = key[:0], text[:0]
		null := false
		for i, column := range side.keys {
			v := scan.batch.Columns.Cols[column].Value(row)
			null = null || v.IsNull()
			key = codecs.AppendKey(key, v)
			if i > 0 {
				text = append(text, '|')
			}
			text = codecs.AppendKeyText(text, v)
		}
		if null {
			key = key[:0]
		}
		object = side.rows.append(object[:0], &scan.batch, row)
		r := joinRow{
			key: string(key), text: string(text), time: int64(scan.batch.Times[row]),
			row: string(object), offset: scan.batch.Offsets[row], size: int32(len(object)),
		}
		*rows = append(*rows, r)
		kept += len(r.key) + len(r.text) + len(r.row) + 96
	}
	return kept
}

// watermarkOf returns the lower of the highest event times of both sides.
func watermarkOf(rows [2][]joinRow) *int64 {
	if len(rows[0]) == 0 || len(rows[1]) == 0 {
		return nil
	}
	byTime := func(a, b joinRow) int { return cmp.Compare(a.time, b.time) }
	low := min(slices.MaxFunc(rows[0], byTime).time, slices.MaxFunc(rows[1], byTime).time)
	return &low
}

// candidates are the right rows with the same key, by time and then in log order.
type candidates struct {
	rows []int
	// cover[i] is how many more left rows match rows[i] than rows[i-1].
	cover []int
}

// join makes the result. Which rows have a match is found in time proportional to the rows, not
// the pairs. Pairs are made only as far as there is room.
func (j *Join) join(left, right []joinRow, out *Joined, room int) {
	byKey := make(map[string]*candidates)
	for i := range right {
		if key := right[i].key; key != "" {
			if byKey[key] == nil {
				byKey[key] = &candidates{}
			}
			byKey[key].rows = append(byKey[key].rows, i)
		}
	}
	for _, c := range byKey {
		sort.SliceStable(c.rows, func(a, b int) bool { return right[c.rows[a]].time < right[c.rows[b]].time })
		c.cover = make([]int, len(c.rows)+1)
	}
	e := &emission{join: j, out: out, room: room}
	var lone []*joinRow
	for i := range left {
		l := &left[i]
		from, to, c := 0, 0, byKey[l.key]
		if c != nil {
			from = sort.Search(len(c.rows), func(n int) bool { return right[c.rows[n]].time >= l.time-j.span })
			to = sort.Search(len(c.rows), func(n int) bool { return right[c.rows[n]].time > l.time+j.span })
		}
		if from >= to {
			lone = append(lone, l)
			continue
		}
		if j.once {
			to = from + 1
		}
		c.cover[from]++
		c.cover[to]--
		for n := from; n < to && e.emit(l, &right[c.rows[n]]); n++ {
		}
	}
	out.Outer[0] = len(lone)
	matched := make([]bool, len(right))
	for _, c := range byKey {
		for n, depth := 0, 0; n < len(c.rows); n++ {
			depth += c.cover[n]
			matched[c.rows[n]] = depth > 0
		}
	}
	for i := 0; j.outer[0] && i < len(lone) && e.emit(lone[i], nil); i++ {
	}
	going := true
	for i := range right {
		if matched[i] {
			continue
		}
		out.Outer[1]++
		going = going && j.outer[1] && e.emit(nil, &right[i])
	}
}

// emission writes the rows of the result.
type emission struct {
	join *Join
	out  *Joined
	room int // bytes
}

// emit adds a row, one side of which may be nil. It returns false if there is no room.
func (e *emission) emit(left, right *joinRow) bool {
	if len(e.out.Rows) >= e.join.most || e.room <= 0 {
		e.out.Truncated = true
		return false
	}
	present := left
	if left == nil {
		present = right
	}
	dst := []byte(`{"key":`)
	if present.key == "" {
		dst = append(dst, "null"...)
	} else {
		dst = codecs.AppendJSONString(dst, present.text)
	}
	dst = appendTime(dst, `,"left_ts_ms":`, left)
	dst = appendTime(dst, `,"right_ts_ms":`, right)
	dst = e.appendSide(dst, `,"left":`, left)
	dst = append(e.appendSide(dst, `,"right":`, right), '}')
	e.out.Rows = append(e.out.Rows, dst)
	e.room -= len(dst)
	return true
}

func appendTime(dst []byte, name string, r *joinRow) []byte {
	dst = append(dst, name...)
	if r == nil {
		return append(dst, "null"...)
	}
	return strconv.AppendInt(dst, r.time, 10)
}

func (e *emission) appendSide(dst []byte, name string, r *joinRow) []byte {
	dst = append(dst, name...)
	switch {
	case r != nil && r.row == "":
		r.wanted = true
		e.room -= int(r.size)
		return dst
	case r != nil:
		return append(dst, r.row...)
	case e.join.blanks:
		return append(dst, "{}"...)
	}
	return append(dst, "null"...)
}
