package oneshot

import (
	"cmp"
	"context"
	"encoding/binary"
	"encoding/json"
	"errors"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"

	"leat/codecs"
	"leat/dataflow"
	"leat/internal/fault"
	"leat/internal/headroom"
	"leat/log"
	"leat/operators/aggregates"
	"leat/operators/distinct"
	"leat/queries/expr"
	"leat/queries/node/workload"
	"leat/queries/output"
	"leat/queries/spec"
)

// Query is a checked body of POST /broker/query.
type Query struct {
	Source Source

	filter    dataflow.Expr // nil = every record
	computed  []computed
	distinct  *distinct.Config // nil = every row
	grouped   bool             // the body has "aggregate"
	keys      []groupField
	names     []string // of the aggregates, after one that counts the rows
	calls     []aggregates.Spec
	list      *aggregates.List
	windowMs  int64 // 0 = no windows
	rows      projection
	emitRows  int
	listsAggs bool
}

// groupField is an element of "group_by".
type groupField struct {
	name   string
	column int
}

// QueryRows is the result of a Query. Rows and Aggregates are JSON objects.
type QueryRows struct {
	Rows       []json.RawMessage
	Aggregates []json.RawMessage // by window and key
	Next       log.Offset        // after the last record read
	Consumed   int               // records read
	Skipped    int               // those of them that are bad, or for which an expression has failed
}

// ParseQuery parses a body. The query is nil if there are problems. It is not safe for concurrent
// use. If formats is nil, all records are JSON.
func ParseQuery(ctx context.Context, body []byte, formats Decoders) (*Query, spec.Problems) {
	p, root := newParser(body, formats)
	if root == nil {
		return nil, p.Problems()
	}
	q, names := &Query{calls: []aggregates.Spec{{Fn: "count"}}}, &expr.Fields{}
	p.values = &values{names: names}
	var filter *expr.Expr
	q.Source = p.source(root, "source", names)
	if n := root.Member("filter"); n != nil {
		prune(n, []string{"field", "op", "value", "and", "or", "not"})
		if n.Kind != codecs.Array || len(n.Children) > 0 {
			filter = p.condition(n, names)
		}
	}
	if n := root.Member("distinct"); n != nil {
		prune(n, []string{"by", "within"})
		if d := p.Distinct(n); d != nil {
			q.distinct = &distinct.Config{WithinMs: d.WithinMs, Partitions: 1}
			for _, f := range d.By {
				q.distinct.By = append(q.distinct.By, p.column(names, f))
			}
		}
	}
	if n := p.of(root, "aggregate", codecs.Object); n != nil {
		q.grouped = true
		for _, f := range p.fields(n, "group_by", spec.MaxGroupBy) {
			q.keys = append(q.keys, groupField{name: f.Text, column: p.column(names, f)})
		}
		if list := p.of(n, "aggs", codecs.Array); list != nil && len(list.Children) > 0 {
			q.listsAggs = true
			p.aggregates(q, list, names)
		}
	}
	if n := p.of(root, "window", codecs.Object); n != nil && q.listsAggs {
		q.windowMs = p.integer(n, "size_ms", 1, maxTime, 0)
	}
	transform := p.of(root, "transform", codecs.Object)
	q.emitRows = int(p.integer(transform, "emit_rows", 0, math.MaxInt32, 0))
	q.rows = p.projection(transform, "left_fields", names)
	p.decoder(ctx, &q.Source, names.Paths)
	if problems := p.Problems(); len(problems) > 0 {
		return nil, problems
	}
	if err := q.settle(filter, p.values); err != nil {
		panic("compile a validated query: " + err.Error())
	}
	return q, nil
}

// settle moves all columns to where they are once all fields are known.
func (q *Query) settle(filter *expr.Expr, v *values) (err error) {
	if filter != nil {
		q.filter = filter.WithColumns(v.place).Filter()
	}
	q.Source.meta, q.computed = v.names.Meta, v.computed()
	for i := range q.keys {
		q.keys[i].column = v.place(q.keys[i].column)
	}
	for i, column := range q.rows.columns {
		q.rows.columns[i] = v.place(column)
	}
	if q.distinct != nil {
		for i, column := range q.distinct.By {
			q.distinct.By[i] = v.place(column)
		}
	}
	for i := range q.calls {
		c := &q.calls[i]
		for _, x := range []*dataflow.Expr{&c.Arg, &c.By} {
			if from, ok := (*x).(argument); ok {
				from.column = dataflow.Column(v.place(int(from.column)))
				*x = from
			}
		}
	}
	if q.list, err = aggregates.Compile(q.calls); err == nil {
		q.list.Unstored()
	}
	return err
}

// argument is the value of a column. For functions that take only numbers, all other values are null.
type argument struct {
	column  dataflow.Column
	numbers bool
}

// Eval implements dataflow.Expr.
func (a argument) Eval(b *dataflow.Batch, row int) (codecs.Value, error) {
	v, err := a.column.Eval(b, row)
	if a.numbers && !v.IsNumber() {
		return codecs.NullValue(), err
	}
	return v, err
}

// condition compiles a filter in one of its two forms; nil after a problem.
func (p parser) condition(n *spec.Node, names *expr.Fields) *expr.Expr {
	names.WithMeta = true
	defer func() { names.WithMeta = false }()
	before := p.Found()
	f := p.Filter(n)
	if f == nil || p.Found() > before {
		return nil
	}
	e := f.Parse(p.Reporter, names, "a filter")
	if e == nil || p.Found() > before {
		return nil
	}
	names.NoteNullTests(e)
	return e
}

// aggregates reads the elements of "aggs".
func (p parser) aggregates(q *Query, list *spec.Node, names *expr.Fields) {
	if len(list.Children) > spec.MaxAggregates {
		p.Invalid(list, `"aggs" has more than %d elements`, spec.MaxAggregates)
		return
	}
	taken := map[string]bool{"key": true, "window_start": true}
	for _, n := range list.Children {
		known := []string{"fn", "field", "as"}
		if fn := n.Member("fn"); fn != nil {
			if f := aggregates.Named(strings.ToLower(fn.Value.Str)); f != nil && f.Second != nil {
				known = append(known, f.Second.Name)
			}
		}
		prune(n, known)
		a, ok := p.PathAggregate(n)
		if !ok {
			continue
		}
		if taken[a.Name] || a.Name == "" || a.Name == "count" && (a.Fn != "count" || a.Arg != nil) {
			p.Invalid(n, "an aggregate cannot be named %q: the name is empty or already in use", a.Name)
			continue
		}
		taken[a.Name] = true
		call := aggregates.Spec{Fn: a.Fn, Param: a.Param, Separator: a.Separator, Text: a.Name}
		of := func(x *spec.Field) dataflow.Expr {
			column := p.column(names, spec.Field{Path: x.Path, At: n})
			return argument{dataflow.Column(column), aggregates.Named(a.Fn).Numbers}
		}
		if a.Arg != nil {
			call.Arg = of(a.Arg)
		}
		if a.By != nil {
			call.By = of(a.By)
		}
		if !aggregates.Named(a.Fn).Numbers {
			expr.OrderByTime(&call, nil)
		}
		q.names, q.calls = append(q.names, a.Name), append(q.calls, call)
	}
}

// group is one group. Its accumulators are in answer.cells.
type group struct {
	window int64
	key    string
	slot   uint32
}

// explainShortage returns the error of a query in which an aggregate has been refused memory.
func explainShortage(cause error) error {
	return fault.New(fault.Unavailable, "overloaded", "The node has too little memory for this query: %v", cause)
}

// Run reads the range and returns the result. It does not wait for records. If the deadline of
// ctx passes, the range ends there.
func (q *Query) Run(ctx context.Context, reader output.Reader, r Range, limits Limits) (_ QueryRows, err error) {
	defer headroom.Recover(&err, explainShortage)
	a := &answer{
		query: q, limits: limits,
		groups: make(map[string]*group), cells: q.list.NewGroups(), in: q.list.NewOperands(),
		out: QueryRows{Rows: []json.RawMessage{}, Aggregates: []json.RawMessage{}},
	}
	if q.grouped && len(q.keys) == 0 && q.windowMs == 0 {
		a.group(q.groupKey(nil, nil, 0), 0) // counts, even nothing
	}
	scan := &scan{source: &q.Source, account: workload.NewAccount(ctx)}
	var rows rowTaker = rowsTo(a.add)
	if q.distinct != nil {
		rows = newDistinctRows(*q.distinct, q.Source.eventTime < 0 && !q.Source.Mirrored, rows)
	}
	a.out.Next, a.out.Consumed, err = scan.run(ctx, reader, r, limits.Records, func() (bool, error) {
		return a.take(scan, rows)
	})
	a.out.Skipped = scan.skipped
	if err == nil {
		err = rows.end()
	}
	if err != nil {
		return a.out, err
	}
	sorted := slices.SortedFunc(maps.Values(a.groups), func(a, b *group) int {
		return cmp.Or(cmp.Compare(a.window, b.window), cmp.Compare(a.key, b.key))
	})
	for _, g := range sorted {
		a.out.Aggregates = append(a.out.Aggregates, a.appendGroup(nil, g))
	}
	return a.out, nil
}

// take passes the rows of a batch on, in several parts if their values are large. more is false if a limit has been
// reached or the expressions were stopped; then s.rest has the number of rows that are left.
func (a *answer) take(s *scan, to rowTaker) (more bool, err error) {
	q, b := a.query, &s.batch
	all := b.Rows
	defer func() { b.Rows = all }()
	for from := 0; ; from = b.Rows {
		end, stopped, err := q.selectRows(s, from, all)
		if err != nil {
			return false, err
		}
		b.Rows = end
		held, err := to.take(b)
		for _, row := range b.Selected {
			release(q.computed, b, int(row))
		}
		kept := a.kept + int(a.cells.Bytes()) + held
		s.kept = kept + a.bytes
		more = !stopped && kept < a.limits.Bytes && s.kept < a.limits.room() && (a.bytes < a.limits.Answer || q.grouped)
		if err != nil || !more || end == all {
			s.rest = all - end
			return more, err
		}
	}
}

// selectRows selects the rows of a range that pass the filter. It ends early, before row end, when their values have
// become large, or at the row at which the expressions were stopped.
func (q *Query) selectRows(s *scan, from, to int) (end int, stopped bool, err error) {
	b, size := &s.batch, 0
	b.Selected = b.Selected[:0]
	if n := len(q.computed); n > 0 {
		b.Columns.Widen(q.computed[n-1].column + 1)
	}
	for row := from; row < to; row++ {
		if size > dataflow.MaxBatchBytes {
			return row, false, nil
		}
		if s.bad[row] {
			s.skipped++
			continue
		}
		if s.task.Step() != nil {
			return row, true, nil
		}
		holds, err := q.holds(s, row)
		switch {
		case errors.Is(err, dataflow.ErrStopped):
			return row, true, nil
		case err != nil:
			return row, false, err
		case holds:
			b.Selected = append(b.Selected, int32(row))
			size += len(b.Values[row]) * len(q.calls) // each aggregate may keep a part of the record
			for _, c := range q.computed {
				size += len(b.Columns.Cols[c.column].Strs[row])
			}
		}
	}
	return to, false, nil
}

// answer gathers the result of a query.
type answer struct {
	query  *Query
	limits Limits
	out    QueryRows
	groups map[string]*group
	cells  *aggregates.Groups
	in     aggregates.Operands
	bytes  int // of out.Rows
	kept   int // memory of groups without cells
	key    []byte
}

// add takes the selected rows of a batch.
func (a *answer) add(b *dataflow.Batch) error {
	q := a.query
	for _, at := range b.Selected {
		row := int(at)
		if len(a.out.Rows) < q.emitRows && a.bytes < a.limits.Answer {
			text := q.rows.append(nil, b, row)
			a.out.Rows = append(a.out.Rows, text)
			a.bytes += len(text)
		}
		if !q.grouped {
			continue
		}
		a.key = q.groupKey(a.key[:0], b, row)
		if reason := q.list.Evaluate(a.in, b, row); reason != "" {
			return fault.New(fault.Unprocessable, "unsupported", "%s/%d at offset %d: %s", q.Source.Topic,
				q.Source.Partition, b.Offsets[row], reason)
		}
		q.list.Add(a.cells, a.group(a.key, q.window(b.Times[row])).slot, a.in)
	}
	q.list.Compact(a.cells)
	return nil
}

// group returns the group with a key, and creates it if necessary.
func (a *answer) group(key []byte, window int64) *group {
	g := a.groups[string(key)]
	if g == nil {
		g = &group{window: window, key: string(key[groupKeyStart:]), slot: a.cells.AddSlot(0)}
		a.groups[string(key)] = g
		a.kept += 2*len(key) + 64
	}
	return g
}

// holds reports whether the filter is true for a row, and computes its values. A row for which an expression fails is
// skipped; only too much work, or being stopped, is an error.
func (q *Query) holds(s *scan, row int) (bool, error) {
	b := &s.batch
	b.BeginRow()
	v, err := codecs.BoolValue(true), error(nil)
	if q.filter != nil {
		v, err = q.filter.Eval(b, row)
	}
	if err == nil && v.Bool() {
		err = compute(q.computed, b, row)
	}
	switch {
	case errors.Is(err, dataflow.ErrStopped):
		return false, err
	case errors.Is(err, dataflow.ErrTooMuchWork):
		return false, fault.New(fault.Unprocessable, "too_much_work", "%s/%d at offset %d: %w",
			q.Source.Topic, q.Source.Partition, b.Offsets[row], err)
	case err != nil:
		s.skipped++
	}
	return err == nil && v.Bool(), nil
}

func (q *Query) window(t dataflow.Time) int64 {
	if q.windowMs == 0 {
		return 0
	}
	into := int64(t) % q.windowMs
	if into < 0 {
		into += q.windowMs
	}
	return int64(t) - into
}

// groupKeyStart is where the text of a group's key begins, after its window.
const groupKeyStart = 8

// groupKey appends the key of a row's group: the window and the text of the grouping values.
// Values with the same text are in the same group.
func (q *Query) groupKey(dst []byte, b *dataflow.Batch, row int) []byte {
	var window int64
	if b != nil {
		window = q.window(b.Times[row])
	}
	dst = binary.BigEndian.AppendUint64(dst, uint64(window))
	for i, k := range q.keys {
		if i > 0 {
			dst = append(dst, '|')
		}
		dst = append(append(dst, k.name...), '=')
		dst = codecs.AppendKeyText(dst, b.Columns.Cols[k.column].Value(row))
	}
	return dst
}

// appendGroup appends the JSON of a group.
func (a *answer) appendGroup(dst []byte, g *group) []byte {
	parts := []aggregates.Partial{a.cells.Partial(g.slot, 0)}
	result := func(i int) codecs.Value {
		v, _ := a.query.list.Result(i, parts) // a float that is out of range is null
		return v
	}
	dst = codecs.AppendJSONString(append(dst, `{"key":`...), g.key)
	dst = codecs.AppendJSON(append(dst, `,"count":`...), result(0))
	for i, name := range a.query.names {
		if name == "count" {
			continue // "count" has already been written
		}
		dst = append(codecs.AppendJSONString(append(dst, ','), name), ':')
		dst = codecs.AppendJSON(dst, result(i+1))
	}
	if a.query.windowMs > 0 {
		dst = append(dst, `,"window_start":`...)
		dst = strconv.AppendInt(dst, g.window, 10)
	}
	return append(dst, '}')
}
