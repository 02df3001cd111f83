package oracle

import (
	"encoding/binary"
	"fmt"
	"slices"
	"strings"
)

// InVersions returns the case over topics with an Avro schema, the reader schema, and with records that are encoded
// with other schemas: earlier and later versions of it, and unrelated ones. Members are moved into nested records and
// into records in unions, arrays and maps. For each record, the expected value comes first. Then a writer schema and
// bytes are made that resolve to this value by the rules of the Avro specification: with aliases, narrower types,
// omitted defaults, and enum symbols that become the default. Fields that the query does not use may have any type.
// Fields that it uses and whose type does not fit keep the value that was written. The second result counts the
// variations by name.
func InVersions(c *Case) (*Case, map[string]int) {
	c = c.withoutThird()
	m := &mixer{generator: newGenerator(c.Seed, 3, leaves{}), ids: map[Schema]int{}}
	v := &versions{mixer: m, wrote: map[string]int{}, odd: pick(m.generator, 0, 0.1, 0.5),
		misfits: pick(m.generator, 0, 0, 0.1)}
	moved := *c
	v.prefixes, moved.Query = v.places(c.Query)
	records := v.rows(c)
	v.used = usedPaths(moved.Query)
	v.loose = pick(m.generator, 0.3, 0.9)
	top := v.slots(records)
	reader := top.schema()
	topics := []string{c.Query.Topic}
	if c.Query.Join != nil {
		topics = append(topics, c.Query.Join.Topic)
	}
	for _, topic := range topics {
		v.id(Schema{Language: "AVRO", Text: reader, Topic: topic})
	}
	moved.Logs = make([][]Record, len(c.Logs))
	for p, log := range c.Logs {
		for i, r := range log {
			side, _, _ := c.place(p)
			moved.Logs[p] = append(moved.Logs[p], v.version(r, records[p][i], top, side))
		}
	}
	moved.Schemas = v.schemas
	return &moved, v.wrote
}

// versions encodes records with schemas that differ from the reader schema.
type versions struct {
	*mixer
	prefixes     map[string][]any // paths of the containers, by member; nil = the member is at the top
	used         [2][][]Step      // paths that the query uses, by side
	odd, misfits float64
	loose        float64 // probability that a leaf accepts all types
	wrote        map[string]int
}

// containers are the places that members may be moved to, with their paths.
var containers = map[string][]any{
	"top": nil, "deep": {"deep", "in"}, "list": {"list", 1}, "opt": {"opt"}, "bag": {"bag", "k-1"},
}

// members are the names of the members of generated records.
var members = []string{"a", "arr", "b", "flag", "id", "k", "n", "obj", "s", "t", "e", "u"}

// places chooses a container for each member, and returns the containers and the query with its paths changed
// accordingly.
func (v *versions) places(q *Query) (map[string][]any, *Query) {
	places := map[string][]any{}
	for _, name := range members {
		places[name] = containers[pick(v.generator, "top", "top", "deep", "list", "opt", "bag")]
	}
	move := func(e *Expr) *Expr { return e.moved(places, q.Join != nil) }
	after := *q
	after.EventTime, after.Filter, after.Having = move(q.EventTime), move(q.Filter), move(q.Having)
	after.Where = q.Where.moved(places, false)
	if q.Unnest != nil {
		after.Unnest = &Unnest{Path: q.Unnest.Path.moved(places, false), As: q.Unnest.As, Keep: q.Unnest.Keep}
	}
	after.GroupBy = nil
	for _, e := range q.GroupBy {
		after.GroupBy = append(after.GroupBy, move(e))
	}
	after.Aggregates, after.Select = slices.Clone(q.Aggregates), slices.Clone(q.Select)
	for i := range after.Aggregates {
		a := &after.Aggregates[i]
		a.Arg, a.By, a.Filter = move(a.Arg), move(a.By), move(a.Filter)
	}
	for i := range after.Select {
		after.Select[i].Expr = move(after.Select[i].Expr)
	}
	if q.Distinct != nil {
		after.Distinct = &Distinct{Within: q.Distinct.Within}
		for _, e := range q.Distinct.By {
			after.Distinct.By = append(after.Distinct.By, move(e))
		}
	}
	after.Lag = q.Lag.with(move)
	after.Lookups = nil
	for _, l := range q.Lookups {
		after.Lookups = append(after.Lookups, &Lookup{KV: l.KV, As: l.As, Key: move(l.Key), Left: l.Left})
	}
	if q.Join != nil {
		j := *q.Join
		j.Where, j.Filter = j.Where.moved(places, false), move(j.Filter)
		after.EventTime, j.EventTime, j.On = q.EventTime.moved(places, false), j.EventTime.moved(places, false), nil
		for _, pair := range q.Join.On {
			j.On = append(j.On, [2]*Expr{pair[0].moved(places, false), pair[1].moved(places, false)})
		}
		after.Join = &j
	}
	return places, &after
}

// moved returns the expression with the new paths of moved members. sided means that paths begin with a side of a join.
func (e *Expr) moved(places map[string][]any, sided bool) *Expr {
	if e == nil {
		return nil
	}
	after := *e
	after.Args = nil
	for _, a := range e.Args {
		after.Args = append(after.Args, a.moved(places, sided))
	}
	var steps []any
	rest := e.Path
	if sided && len(rest) > 0 && slices.Contains(sideNames[:], rest[0].Member) {
		steps, rest = append(steps, rest[0].Member), rest[1:]
	} else if sided {
		return &after
	}
	if len(rest) == 0 || rest[0].Member == "#" {
		return &after
	}
	steps = append(steps, places[rest[0].Member]...)
	for _, s := range rest {
		if s.Member != "" {
			steps = append(steps, s.Member)
		} else {
			steps = append(steps, s.Index)
		}
	}
	at := field(steps...)
	after.Path, after.Text = at.Path, at.Text
	return &after
}

// usedPaths returns all paths that a query reads from the records of each side. The empty path stands for the whole
// record.
func usedPaths(q *Query) (paths [2][][]Step) {
	if q.Window == 0 && q.Select == nil {
		paths = [2][][]Step{{nil}, {nil}}
	}
	var own func(side int, e *Expr)
	own = func(side int, e *Expr) {
		if e != nil && (e.Op == "field" || e.Op == "has") {
			paths[side] = append(paths[side], e.Path)
		} else if e != nil {
			for _, a := range e.Args {
				own(side, a)
			}
		}
	}
	var walk func(e *Expr)
	walk = func(e *Expr) {
		if e == nil {
			return
		}
		for _, a := range e.Args {
			walk(a)
		}
		if e.Op != "field" && e.Op != "has" || len(e.Path) == 0 {
			return
		}
		switch side := slices.Index(sideNames[:], e.Path[0].Member); {
		case q.Join == nil:
			paths[0] = append(paths[0], e.Path)
		case side >= 0:
			paths[side] = append(paths[side], e.Path[1:])
		}
	}
	own(0, q.Where)
	if q.Unnest != nil {
		own(0, q.Unnest.Path)
	}
	own(0, q.EventTime)
	for _, e := range slices.Concat([]*Expr{q.Filter}, q.GroupBy, q.Lag.exprs()) {
		walk(e)
	}
	for _, a := range q.Aggregates {
		walk(a.Arg)
		walk(a.By)
		walk(a.Filter)
	}
	for _, s := range q.Select {
		if q.Window == 0 {
			walk(s.Expr)
		}
	}
	for _, l := range q.Lookups {
		walk(l.Key)
	}
	if q.Distinct != nil {
		for _, e := range q.Distinct.By {
			walk(e)
		}
	}
	if q.Join != nil {
		own(1, q.Join.Where)
		walk(q.Join.Filter)
		own(1, q.Join.EventTime)
		for _, pair := range q.Join.On {
			own(0, pair[0])
			own(1, pair[1])
		}
	}
	return paths
}

// rows returns the records with their members moved, and a missing value for each record that cannot be decoded or
// nests too deeply.
func (v *versions) rows(c *Case) [][]value {
	all := make([][]value, len(c.Logs))
	for p, log := range c.Logs {
		for _, r := range log {
			row, ok := parseRecord(r.Value)
			if ok && row.depth() <= 4 {
				row = v.place(row)
			} else {
				row = value{}
			}
			all[p] = append(all[p], row)
		}
	}
	return all
}

// place moves the members of a row to their containers.
func (v *versions) place(row value) value {
	if row.blurred() {
		row, _ = parseRecord([]byte(row.plain()))
	}
	in := map[string][]string{}
	for i, name := range row.in.names {
		where := "top"
		if at := v.prefixes[name]; at != nil {
			where = at[0].(string)
		}
		in[where] = append(in[where], quote(name)+":"+row.in.list[i].plain())
	}
	of := func(where string) string { return "{" + strings.Join(in[where], ",") + "}" }
	opt := of("opt")
	if len(in["opt"]) == 0 {
		opt = "null"
	}
	all := append(in["top"], `"deep":{"in":`+of("deep")+`}`, `"list":[`+of("list")+`,`+of("list")+`]`, `"opt":`+opt,
		`"bag":{"k-1":`+of("bag")+`,"k-2":`+of("bag")+`}`)
	placed, _ := parseRecord([]byte("{" + strings.Join(all, ",") + "}"))
	return placed
}

// version returns the record with its encoding in the log: Avro with a schema of its own, or JSON.
func (v *versions) version(r Record, row value, top *slot, side int) Record {
	if row.kind == missing || v.chance(0.05) {
		if row.kind != missing {
			r.Value = []byte(row.plain())
		}
		v.wrote["JSON"]++
		return v.stored(r, "JSON", "{}", r.Value)
	}
	v.b, v.names = nil, 0
	w := writing{versions: v, side: side}
	text, schema := w.slot(top, row)
	r.Value = []byte(text)
	if w.dead {
		v.wrote["dead letter"]++
		r.Value = nil
	}
	return v.stored(r, "AVRO", schema, v.b)
}

func (v *versions) stored(r Record, language, schema string, record []byte) Record {
	id := v.id(Schema{Language: language, Text: schema})
	r.Stored = append(binary.BigEndian.AppendUint32([]byte{0}, uint32(id)), record...)
	return r
}

// uses reports whether the query reads the value at a path, a part of it, or a value that contains it.
func (v *versions) uses(at []Step, side int) bool {
	return slices.ContainsFunc(v.used[side], func(path []Step) bool {
		n := min(len(path), len(at))
		return slices.Equal(path[:n], at[:n])
	})
}

// avroText returns an Avro name made of the prefix and the path.
func avroText(prefix string, at []Step) string {
	var b strings.Builder
	b.WriteString(prefix)
	for _, s := range at {
		fmt.Fprintf(&b, "_%s", strings.Trim(strings.ReplaceAll(s.Member, "-", "_"), "_"))
	}
	return b.String()
}
