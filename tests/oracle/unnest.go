package oracle

import (
	"fmt"
	"slices"
	"strings"
)

// Unnest makes a source return one row per element of an array.
type Unnest struct {
	Path *Expr
	As   string
	Keep bool // keep records without elements
}

func (u *Unnest) json() string {
	return fmt.Sprintf(`"unnest":{"path":%s,"as":%s,"keep_empty":%t}`, quote(u.Path.Text), quote(u.As), u.Keep)
}

// unnest returns the Unnest of the source that partition p belongs to, nil for none.
func (e *evaluation) unnest(p int) *Unnest {
	if j := e.c.right(p); j != nil {
		return j.Unnest
	}
	return e.q.Unnest
}

// unnested returns the rows of a record. ok is false if the field is not an array.
func (e *evaluation) unnested(p int, record value) (rows []value, ok bool) {
	u := e.unnest(p)
	if u == nil {
		return []value{record}, true
	}
	list := record.field(u.Path)
	if !list.none() && list.kind != array {
		return nil, false
	}
	if !list.none() {
		for _, element := range list.in.list {
			rows = append(rows, record.with(u.As, element))
		}
	}
	if len(rows) == 0 && u.Keep {
		rows = append(rows, record.with(u.As, value{kind: null}))
	}
	return rows, true
}

// with returns the object with an additional member. The object must not have a member of that name.
func (v value) with(name string, member value) value {
	text := strings.TrimSuffix(v.json(), "}")
	if text != "{" {
		text += ","
	}
	in := &container{raw: []byte(text + quote(name) + ":" + member.json() + "}")}
	at, _ := slices.BinarySearch(v.in.names, name)
	in.names, in.list = slices.Insert(slices.Clone(v.in.names), at, name),
		slices.Insert(slices.Clone(v.in.list), at, member)
	return value{kind: object, in: in}
}

// elementLeaves adds the fields of unnested elements to the leaves.
func elementLeaves(l leaves) leaves {
	for _, f := range []*Expr{field("item"), field("item"), field("item", "x"), field("item", "x")} {
		l.numbers, l.all = append(l.numbers, f), append(l.all, f)
	}
	l.texts, l.all = append(l.texts, field("item", "k"), field("item")), append(l.all, field("item", "k"))
	return l
}
