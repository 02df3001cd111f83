package oracle

import (
	"encoding/json"
	"fmt"
	"math"
	"slices"
	"strings"
)

// Lookup is a lookup of a query in a KV namespace. The contents of each namespace are Case.Held and do not change.
type Lookup struct {
	KV, As string
	Key    *Expr
	Left   bool // keep rows without a match
}

func (l *Lookup) json() string {
	kind := ""
	if l.Left {
		kind = `,"type":"left"`
	}
	return fmt.Sprintf(`{"kv":%s,"key":%s,"as":%s%s}`, quote(l.KV), quote(l.Key.String()), quote(l.As), kind)
}

// lookedUp adds the results of all lookups to a record or joined row. keep is false if the row is dropped. An error
// makes it a dead letter.
func (e *evaluation) lookedUp(record value) (with value, keep bool, err error) {
	for _, l := range e.q.Lookups {
		if record, keep, err = e.found(l, record); !keep || err != nil {
			return record, false, err
		}
	}
	return record, true, nil
}

func (e *evaluation) found(l *Lookup, record value) (with value, keep bool, err error) {
	key, err := l.Key.eval(record.field)
	if err != nil {
		return record, false, err
	}
	found := value{}
	if !key.none() {
		name, err := keyText(key)
		if err != nil {
			return record, false, err
		}
		if held, ok := e.c.Held[name]; ok {
			if found, ok = heldValue(held); !ok {
				return record, false, errType
			}
		}
	}
	if found.kind == missing && !l.Left {
		return record, false, nil
	}
	return record.withMember(l.As, found), true, nil
}

// withMember returns an object with another value for a member, which it may lack. Its JSON stays the same; wholeRow
// adds the member.
func (v value) withMember(name string, of value) value {
	in := &container{raw: v.in.raw, names: slices.Clone(v.in.names), list: slices.Clone(v.in.list)}
	place, there := slices.BinarySearch(in.names, name)
	if !there {
		in.names, in.list = slices.Insert(in.names, place, name), slices.Insert(in.list, place, value{})
	}
	in.list[place] = of
	return value{kind: object, in: in}
}

// keyText converts the value of a lookup's key expression to the key in the namespace.
func keyText(v value) (string, error) {
	switch {
	case v.kind == text:
		return v.s, nil
	case v.kind == array || v.kind == object, math.IsNaN(v.f) || math.IsInf(v.f, 0):
		return "", errType
	case v.number() && v.float() == 0:
		return "0", nil
	case v.number():
		return v.commonNumber().json(), nil
	}
	return v.json(), nil
}

// heldValue parses the value of a key, and returns false if it is not valid JSON. An object may nest as deep as a
// record, any other value as deep as a value in a record.
func heldValue(text string) (value, bool) {
	text = strings.TrimPrefix(text, byteOrderMark)
	if !json.Valid([]byte(text)) {
		return value{}, false
	}
	if v, ok := parseRecord([]byte(text)); ok {
		return v, true
	}
	within, ok := parseRecord([]byte(`{"v":` + text + "}"))
	if !ok {
		return value{}, false
	}
	return within.member("v"), true
}

// wholeRow returns the output row of a query without "select": the record with the members that steps have added.
func (q *Query) wholeRow(record value) string {
	row := record.json()
	for _, name := range q.added() {
		more := quote(name) + ":" + record.member(name).json() + "}"
		if row != "{}" {
			more = "," + more
		}
		row = strings.TrimSuffix(row, "}") + more
	}
	return row
}

// lookup returns a random lookup for rows with the generator's leaves, and adds the fields of its result to the leaves.
func (g *generator) lookup(names ...string) *Lookup {
	l := &Lookup{KV: pick(g, "names", "n-1.x"), As: pick(g, names...), Left: g.chance(0.5)}
	keys := field("k")
	if g.join {
		keys = keys.of(pick(g, "left", "right"))
	}
	switch g.IntN(8) {
	case 0:
		l.Key = g.number(g.IntN(2))
	case 1:
		l.Key = g.text(1)
	case 2:
		l.Key = g.anything(1)
	case 3:
		l.Key = op("??", keys, lit(ofText("k0")))
	default:
		l.Key = keys
	}
	of := func(steps ...any) *Expr { return field(append([]any{l.As}, steps...)...) }
	g.leaf.numbers = append(g.leaf.numbers, of("size"), of("size"))
	g.leaf.texts = append(g.leaf.texts, of("name"), of("deep", "x"))
	g.leaf.bools = append(g.leaf.bools, of("ok"))
	g.leaf.all = append(g.leaf.all, of(), of("name"), of("size"), of("deep"), of("list", 1))
	return l
}

// held returns random contents of a namespace, by key.
func (g *generator) held() map[string]string {
	held := map[string]string{}
	for n := range g.keys {
		for _, key := range []string{fmt.Sprint("k", n), fmt.Sprint(n)} {
			if g.chance(0.7) {
				held[key] = g.heldText()
			}
		}
	}
	for _, key := range []string{"", "a", "true", "1.5", "-2", "é"} {
		if g.chance(0.4) {
			held[key] = g.heldText()
		}
	}
	return held
}

func (g *generator) heldText() string {
	var members []string
	put := func(name string, make func() string) {
		if s, ok := g.cell(make); ok {
			members = append(members, g.name(name)+g.space()+":"+g.space()+s)
		}
	}
	put("name", func() string { return g.string(pick(g, "Kennedy", "é", "", "a")) })
	put("size", g.integer)
	put("ok", func() string { return pick(g, "true", "false") })
	put("deep", func() string { return `{"x":` + g.scalar() + "}" })
	put("list", func() string { return "[1," + g.scalar() + "]" })
	text := g.space() + "{" + strings.Join(members, ",") + "}" + g.space()
	switch g.IntN(12) {
	case 0:
		text = g.space() + g.scalar() + g.space()
	case 1:
		if g.chance(g.broken) {
			text = string(g.damage([]byte(text)))
		}
	case 2:
		if g.chance(g.broken) {
			text += ",1"
		}
	}
	return text
}
