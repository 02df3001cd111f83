package jsoncodec

import (
	"bytes"
	"slices"

	"leat/codecs"
	"leat/codecs/internal/jsontext"
)

// The name of a member may contain dots, like "log.level", and then match several steps of a path. Such a member only
// counts if the separate steps lead nowhere: in {"a":{"b":1},"a.b":2}, the value at a.b is 1. If there are several such
// members, the one with the shortest first name counts.
//
// A record with such a name is decoded a second time. In the first pass, these names lead to the node Decoder.joined,
// which shows that a second pass is necessary. Records without such names cause no additional work.

// joint is a member of a record, and a node to which its name leads.
type joint struct {
	node  *node // the node to which the name leads
	steps int   // number of steps of a path in the name
	at    int   // index of the value
}

// joins appends the nodes below n to which name leads in more than one step.
func (n *node) joins(name []byte, steps int, into []joint) []joint {
	for dot := 0; ; dot++ {
		next := bytes.IndexByte(name[dot:], '.')
		if dot += next; next < 0 || dot > n.longest {
			return into
		}
		child := n.member(name[:dot])
		if child == nil {
			continue
		}
		rest := name[dot+1:]
		if end := child.member(rest); end != nil {
			into = append(into, joint{node: end, steps: steps + 1})
		}
		into = child.joins(rest, steps+1, into)
	}
}

// share marks the nodes below n whose names also contain several steps of the path to another node.
func (n *node) share() {
	for _, e := range n.members {
		if n.joins([]byte(e.name), 1, nil) != nil {
			e.node.shared = true
			if e.node.below == nil {
				e.node.below = []int{}
			}
		}
		e.node.share()
	}
	for _, e := range n.elements {
		e.node.share()
	}
}

// again decodes the object at b[i] into the cells below n. It decodes the members with the most steps in their names
// first, so that members with precedence overwrite them. The record must be valid.
func (d *Decoder) again(b []byte, i int, n *node, depth int) {
	d.visits++
	visit := d.visits
	var found, ends []joint
	jsontext.Each(b, i, 0, &d.fault, func(name []byte, _, value int) int {
		ends = n.joins(name, 1, ends[:0])
		if child := n.member(name); child != nil {
			ends = append(ends, joint{node: child, steps: 1})
		}
		for _, j := range ends {
			j.at = value
			if j.node.visit == visit { // an earlier member of the same name
				found[j.node.place] = j
				continue
			}
			j.node.visit, j.node.place = visit, len(found)
			found = append(found, j)
		}
		return jsontext.Skip(b, value, depth, &d.fault)
	})
	slices.SortStableFunc(found, func(a, b joint) int { return b.steps - a.steps })
	for _, j := range found {
		d.valueAgain(b, j.at, j.node, depth)
	}
}

func (d *Decoder) valueAgain(b []byte, i int, n *node, depth int) {
	switch {
	case b[i] == '{' && len(n.members) > 0:
		d.set(n, codecs.Object, 0, view(b[i:jsontext.Skip(b, i, depth, &d.fault)]))
		d.again(b, i, n, depth+1)
	case b[i] == '[' && len(n.elements) > 0:
		d.set(n, codecs.Array, 0, view(b[i:jsontext.Skip(b, i, depth, &d.fault)]))
		index := 0
		jsontext.Each(b, i, 0, &d.fault, func(_ []byte, _, at int) int {
			if child := n.element(index); child != nil {
				d.valueAgain(b, at, child, depth+1)
			}
			index++
			return jsontext.Skip(b, at, depth+1, &d.fault)
		})
	default:
		d.stamp++ // so that value does not clear the cells that it does not set
		d.value(b, i, n, depth)
	}
}
