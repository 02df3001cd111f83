package oracle

import (
	"fmt"
	"slices"
	"strings"
)

// column is a field of the rows of a graph. The generator knows what most of its values are, so that keys match,
// filters keep rows, and few expressions fail.
type column struct {
	*Expr
	class  class
	copied bool // its values are those of records, which may be missing
}

type class int

const (
	textClass   class = iota // a few texts
	smallClass               // a few integers, 0 among them
	idClass                  // the keys of tables
	numberClass              // any numbers
	timeClass                // integers near the append times
	arrayClass               // arrays of numbers
	otherClass               // anything else
)

// firstAppend is the append time of the first records. Event times are close to append times.
const firstAppend = 1000

// graphRecord returns a record of a stream, or one that inserts, updates or deletes a row of a table. deletes is
// the chance of a deletion.
func (g *graphGenerator) graphRecord(table bool, appendMs int64, deletes float64) Record {
	r := Record{AppendMs: appendMs}
	id := fmt.Sprint("r", g.IntN(2*g.keys))
	if table {
		r.Key = []byte(id)
		if g.chance(deletes) {
			return r
		}
	}
	t := floor(appendMs+g.Int64N(5)-g.Int64N(1+g.jitter), g.grain)
	members := []string{`"id":` + quote(id), fmt.Sprintf(`"t":%d`, t)}
	put := func(name, text string) {
		switch {
		case g.chance(g.nulls / 2):
			return
		case g.chance(g.nulls / 2):
			text = "null"
		case name != "k" && name != "g" && g.chance(g.wrong):
			text = `"x"`
		}
		members = append(members, quote(name)+":"+text)
	}
	put("k", fmt.Sprintf(`"k%d"`, g.IntN(g.keys)))
	put("g", fmt.Sprint(g.IntN(3)))
	put("ref", fmt.Sprintf(`"r%d"`, g.IntN(2*g.keys)))
	put("a", fmt.Sprint(g.IntN(12)-2))
	put("b", pick(g, "0.5", "0.1", "2.25", "1", "7"))
	put("arr", pick(g, "[]", "[1]", "[1,2]", "[3,3,0.5]"))
	r.Value = []byte("{" + strings.Join(members, ",") + "}")
	if g.chance(g.broken) {
		r.Value = pick(g, r.Value[:len(r.Value)-1], []byte(`{"id":`+quote(id)+"}"))
	}
	return r
}

func (in *Input) columns() []column {
	var columns []column
	if in.Stage != nil {
		columns = slices.Clip(in.Stage.columns)
	} else {
		columns = []column{
			{field("k"), textClass, true}, {field("g"), smallClass, true}, {field("id"), idClass, true},
			{field("ref"), idClass, true}, {field("a"), numberClass, true}, {field("b"), numberClass, true},
			{field("arr"), arrayClass, true}, {field("t"), timeClass, true},
		}
	}
	if in.Unnest != nil {
		columns = append(columns, column{Expr: field(in.Unnest.As), class: numberClass})
	}
	return columns
}

func windowColumns() []column {
	return []column{{Expr: field("window_start"), class: timeClass}, {Expr: field("window_end"), class: timeClass}}
}

func isWindowColumn(c column) bool { return strings.HasPrefix(c.Text, "window_") }

// inSide returns the same columns in one side of joined rows.
func inSide(side string, columns []column) (list []column) {
	for _, c := range columns {
		c.Expr = c.of(side)
		list = append(list, c)
	}
	return list
}

func ofClass(columns []column, classes ...class) []column {
	return slices.DeleteFunc(slices.Clone(columns), func(c column) bool { return !slices.Contains(classes, c.class) })
}

// numberOf returns a column of numbers. All rows have one.
func (g *graphGenerator) numberOf(columns []column) column {
	if numbers := ofClass(columns, numberClass, smallClass); len(numbers) > 0 && g.chance(0.8) {
		return pick(g, numbers...)
	}
	return pick(g, ofClass(columns, numberClass, smallClass, timeClass)...)
}

// keyOf returns a column to group by, if possible one with few values.
func (g *graphGenerator) keyOf(columns []column) column {
	if keys := ofClass(columns, textClass, smallClass, idClass); len(keys) > 0 && g.chance(0.9) {
		return pick(g, keys...)
	}
	return g.numberOf(columns)
}

// small returns an expression of smallClass.
func (g *graphGenerator) small(columns []column) *Expr {
	return op("%", op("int", g.numberOf(columns).Expr), lit(ofInt(3)))
}

// amount returns a number that may fail to be computed.
func (g *graphGenerator) amount(columns []column) *Expr {
	x, y := g.numberOf(columns).Expr, g.numberOf(columns).Expr
	switch g.IntN(8) {
	case 0:
		return op(pick(g, "+", "-"), x, y)
	case 1:
		return op("/", op("+", x, lit(ofFloat(100.5))), y)
	case 2:
		return op("??", x, lit(ofInt(1)))
	case 3:
		return op("?:", g.test(columns), x, y)
	}
	return x
}

// test returns a condition that holds for most rows, and may fail.
func (g *graphGenerator) test(columns []column) *Expr {
	c := pick(g, columns...)
	switch n := g.IntN(6); {
	case n == 0 && c.copied:
		return &Expr{Op: "has", Path: c.Path, Text: c.Text}
	case n <= 1, c.class == arrayClass, c.class == otherClass:
		return op("notnil", c.Expr)
	case c.class == textClass:
		return op("!=", c.Expr, lit(ofText("k0")))
	case c.class == idClass:
		return op("!=", c.Expr, lit(ofText("r1")))
	case n == 2:
		return op(">=", c.Expr, g.numberOf(columns).Expr)
	case n == 3:
		return op(">", op("/", lit(ofInt(6)), c.Expr), lit(ofInt(0)))
	}
	return op("!=", g.small(columns), lit(ofInt(2)))
}

// recent returns a condition that compares a time with now(), nil if the rows have no time. With leaves, each row
// passes for a limited time.
func (g *graphGenerator) recent(columns []column, leaves bool) *Expr {
	times := ofClass(columns, timeClass)
	if len(times) == 0 {
		return nil
	}
	t, now := pick(g, times...).Expr, op("now")
	span := func(ms ...int) *Expr { return op("duration", lit(ofText(fmt.Sprint(pick(g, ms...), "ms")))) }
	young := op(pick(g, ">", ">="), t, op("-", now, span(20, 50, 80)))
	old := op(pick(g, ">", ">="), op("-", now, t), span(5, 10, 15))
	switch n := g.IntN(5); {
	case n == 0:
		return op("and", young, old)
	case n == 1:
		return op("and", op("notnil", pick(g, columns...).Expr), young)
	case n == 2 && !leaves:
		return old
	case n == 3 && !leaves:
		return op("or", op("nil", t), young)
	}
	return young
}

// namer gives the members of a row the names that records have for their class, so that the entries of unions have
// members in common and names are reused from stage to stage.
type namer struct {
	g       *graphGenerator
	columns []column
}

var usualNames = [][]string{textClass: {"k"}, smallClass: {"g"}, idClass: {"id", "ref"}, numberClass: {"a", "b"},
	timeClass: {"t"}, arrayClass: {"arr"}, otherClass: nil}

func (n *namer) has(name string) bool {
	return slices.ContainsFunc(n.columns, func(c column) bool { return c.Text == name })
}

// add adds a column and returns its name.
func (n *namer) add(of class, copied bool) string {
	name := n.g.newName("x")
	if i := slices.IndexFunc(usualNames[of], func(name string) bool { return !n.has(name) }); i >= 0 {
		name = usualNames[of][i]
	}
	n.columns = append(n.columns, column{field(name), of, copied})
	return name
}

// groups gives a stage group keys, aggregates and sometimes "having", and returns the columns of the grouped rows.
func (g *graphGenerator) groups(s *Stage, columns []column, keys int) []column {
	row := &namer{g: g}
	var used []*Expr
	for range keys {
		c := g.keyOf(columns)
		if slices.Contains(used, c.Expr) {
			continue
		}
		used = append(used, c.Expr)
		switch {
		case g.chance(0.15) && !row.has("g"):
			s.GroupBy = append(s.GroupBy, named(row.add(smallClass, false), g.small(columns)))
		case g.chance(0.4) || row.has(c.Text) || isWindowColumn(c):
			s.GroupBy = append(s.GroupBy, named(row.add(c.class, false), c.Expr))
		default:
			s.GroupBy, row.columns = append(s.GroupBy, c.Expr), append(row.columns, column{Expr: c.Expr, class: c.class})
		}
	}
	if len(ofClass(row.columns, numberClass, smallClass)) == 0 || g.chance(0.7) {
		s.Aggregates = []Aggregate{{Name: row.add(numberClass, false), Fn: "count"}}
		for range g.IntN(3) {
			s.Aggregates = append(s.Aggregates, g.aggregate(s, columns, row))
		}
	}
	if !s.Running {
		row.columns = append(row.columns, windowColumns()...)
	}
	switch n := g.IntN(10); {
	case n < 2 && s.Aggregates != nil:
		s.Having = op(pick(g, "<", "!=", ">="), field(s.Aggregates[0].Name), lit(ofInt(2+g.Int64N(2))))
	case n == 2 && (s.overTable() || s.shape() != changing):
		s.Having = g.test(row.columns)
	case n > 5 && s.Window == endless:
		s.Having = g.recent(row.columns, false)
	}
	return row.columns
}

func (g *graphGenerator) aggregate(s *Stage, columns []column, row *namer) Aggregate {
	a := Aggregate{Arg: g.amount(columns), OfTable: s.overTable()}
	for a.Fn == "" || a.OfTable && !followsTables(a.Fn) {
		a.Fn = pick(g, "sum", "sum", "sum", "avg", "min", "max", "count", "count_distinct", "first", "last", "max_by",
			"percentile", "collect", "collect_set")
	}
	of := numberClass
	switch a.Fn {
	case "max_by":
		c := g.keyOf(columns)
		a.Arg, a.By, of = c.Expr, a.Arg, c.class
	case "min", "max":
		if times := ofClass(columns, timeClass); len(times) > 0 && g.chance(0.6) {
			a.Arg, of = pick(g, times...).Expr, timeClass
		}
	case "percentile":
		a.Param = 50_000
	case "collect", "collect_set":
		of = arrayClass
	}
	a.Name = row.add(of, false)
	return a
}

// output gives some stages a "select", which often drops the keys, and returns the columns of the output rows.
func (g *graphGenerator) output(s *Stage, columns []column, mayFail bool) []column {
	if g.chance(0.45) && (s.Join == nil || s.Window > 0 || g.chance(0.5)) {
		return columns
	}
	return g.selection(s, columns, mayFail)
}

func (g *graphGenerator) selection(s *Stage, columns []column, mayFail bool) []column {
	row := &namer{g: g}
	number := g.numberOf(columns).Expr
	if mayFail {
		number = g.amount(columns)
	}
	s.Select = []Member{{row.add(numberClass, false), number}}
	for _, i := range g.Perm(len(columns))[:min(len(columns), g.IntN(6))] {
		s.Select = append(s.Select, Member{row.add(columns[i].class, columns[i].copied), columns[i].Expr})
	}
	if mayFail && g.chance(0.2) {
		s.Select = append(s.Select, Member{row.add(smallClass, false), g.small(columns)})
	}
	return row.columns
}

// rank gives a stage a "top" and often a "select", and returns the columns of the output rows.
func (g *graphGenerator) rank(s *Stage, columns []column) []column {
	if s.grouped() || !s.overTable() && s.Window == 0 && s.Join == nil {
		columns = g.output(s, columns, false)
	} else {
		columns = g.selection(s, columns, false)
	}
	s.Ranking = &Ranking{N: 1 + g.IntN(3)}
	by := []column{g.numberOf(columns)}
	if g.chance(0.3) {
		by = append(by, g.keyOf(columns))
	}
	if s.overTable() && !s.grouped() { // ties would be decided by keys that the oracle does not have
		columns = slices.Clone(columns)
		for i := range columns {
			columns[i].copied = false // null and missing are a tie
		}
		by = append(by, columns...)
	}
	for i, c := range by {
		if !slices.ContainsFunc(by[:i], func(earlier column) bool { return earlier.Text == c.Text }) {
			s.Ranking.By = append(s.Ranking.By, pick(g, "", "-")+c.Text)
		}
	}
	if g.chance(0.4) {
		s.Ranking.Per = []string{g.keyOf(columns).Text}
	}
	return columns
}
