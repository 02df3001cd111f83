package avrocodec

import (
	"encoding/binary"
	"slices"

	"leat/codecs"
	"leat/codecs/internal/datum"
)

// fitness is how well the kind of a value fits a branch of a union.
type fitness uint8

const (
	unfit fitness = iota
	convertible
	exact
)

// loss is what a value loses in a branch of a union. Less is better.
type loss uint8

const (
	someDigits loss = iota + 1
	manyDigits      // in a float
	members         // see IgnoreUnknown
)

// choice is a value of the row in a union.
type choice struct {
	union  *node
	at     datum.Node
	native bool
}

// chosen is the result of Encoder.choose. Remembering it keeps the time for nested unions from growing exponentially.
type chosen struct {
	branch int
	tagged bool
	err    *codecs.MemberError
}

// evidentBranch returns the index of the only branch that a value without a detail can have, in a union of null and one
// other type. If the value does not fit this branch, the error is that of the union too. In all other cases, it returns
// -1.
func (e *Encoder) evidentBranch(n *node, at datum.Node) int {
	if len(n.branches) != 2 {
		return -1
	}
	absent := 0
	if n.branches[0].kind != null {
		absent = 1
	}
	switch {
	case n.branches[absent].kind != null:
		return -1
	case e.row.Kind(at) <= codecs.Null:
		return absent
	case e.taggedBranch(n, at) >= 0:
		return -1
	}
	return 1 - absent
}

// union encodes v as the branch that it fits best.
func (e *Encoder) union(dst []byte, n *node, v datum.Datum) ([]byte, *codecs.MemberError) {
	if v.Detail != 0 && slices.ContainsFunc(n.branches, (*node).isFloat) {
		v = v.RestoreFloat()
	}
	key := choice{n, v.Node, e.native}
	c, known := e.chosen[key]
	if !known {
		c = e.choose(dst, n, v)
	}
	if !known && e.trials > 0 && (v.Value.Kind == codecs.Object || v.Value.Kind == codecs.Array) {
		if e.chosen == nil {
			e.chosen = map[choice]chosen{}
		}
		e.chosen[key] = c
	}
	switch {
	case c.err != nil:
		return nil, new(*c.err) // the callers add to its path
	case c.tagged:
		return e.tagged(binary.AppendVarint(dst, int64(c.branch)), n.branches[c.branch], v.Node)
	}
	e.seen.untagged = e.seen.untagged || !v.Value.IsNull()
	return e.value(binary.AppendVarint(dst, int64(c.branch)), n.branches[c.branch], v)
}

// choose selects the branch for v. It may overwrite the memory after dst.
func (e *Encoder) choose(dst []byte, n *node, v datum.Datum) chosen {
	if i := n.branchOf(v.Detail); i >= 0 && e.fit(n.branches[i], v) != unfit {
		if kind := v.Value.Kind; kind == codecs.Object || kind == codecs.Array {
			return chosen{branch: i}
		}
		if _, err := e.try(dst, n.branches[i], v); err == nil {
			return chosen{branch: i}
		}
	}
	tagged := e.taggedBranch(n, v.Node)
	best, err := e.plainBranch(dst, n, v, tagged >= 0)
	switch {
	case tagged < 0 && best >= 0, best >= 0 && e.plain:
		return chosen{branch: best}
	case best >= 0:
		seen := e.seen
		e.trials++
		_, err = e.tagged(dst, n.branches[tagged], v.Node)
		e.trials--
		e.seen = seen
		if err != nil {
			return chosen{branch: best}
		}
		return chosen{err: wrong("%q is ambiguous: it may be a field, or the name of a branch of %s",
			n.branches[tagged].typeName(), unionName(n))}
	case tagged >= 0:
		return chosen{branch: tagged, tagged: true}
	case err != nil:
		return chosen{err: err}
	case e.ignores != nil && v.Value.Kind == codecs.Object:
		if best = e.nearestRecord(n, v.Node); best >= 0 {
			return chosen{branch: best}
		}
	}
	return e.noBranch(n, v)
}

// plainBranch returns the index of the branch that takes v with the least loss, or -1. The error is that of the first
// branch that fits an object but not its members. A sole candidate is only tried if verify is set.
func (e *Encoder) plainBranch(dst []byte, n *node, v datum.Datum, verify bool) (best int, first *codecs.MemberError) {
	var room [8]int
	candidates, exacts := room[:0], 0
	for i, b := range n.branches {
		switch e.fit(b, v) {
		case exact:
			candidates = slices.Insert(candidates, exacts, i)
			exacts++
		case convertible:
			candidates = append(candidates, i)
		}
	}
	if len(candidates) == 1 && !verify {
		return candidates[0], nil
	}
	best = -1
	var least loss
	for _, i := range candidates {
		switch lost, err := e.try(dst, n.branches[i], v); {
		case err != nil && first == nil && v.Value.Kind == codecs.Object:
			first = err
		case err != nil:
		case lost == 0:
			return i, nil
		case best < 0 || lost < least:
			best, least = i, lost
		}
	}
	return best, first
}

// try encodes v as the branch b, and keeps nothing of it.
func (e *Encoder) try(dst []byte, b *node, v datum.Datum) (loss, *codecs.MemberError) {
	seen := e.seen
	e.seen.loss = 0
	e.trials++
	_, err := e.value(dst, b, v)
	e.trials--
	seen.differs = e.seen.differs
	seen, e.seen = e.seen, seen
	return seen.loss, err
}

// nearestRecord returns the index of the record among the branches that has the most members as fields, and requires no
// other field. It returns -1 if there is none.
func (e *Encoder) nearestRecord(n *node, object datum.Node) int {
	best, most := -1, -1
	for i, b := range n.branches {
		if b.kind != record {
			continue
		}
		known := e.row.Len(object)
		complete := e.hasShape(b, object, func(codecs.Kind) bool {
			known--
			return true
		})
		if complete && known > most {
			best, most = i, known
		}
	}
	return best
}

// taggedBranch returns the index of the branch whose name is that of the only member of an object. It returns -1 for
// all other values.
func (e *Encoder) taggedBranch(n *node, at datum.Node) int {
	if e.row.Kind(at) != codecs.Object || e.row.Len(at) != 1 {
		return -1
	}
	name := e.row.Name(e.row.First(at))
	return slices.IndexFunc(n.branches, func(b *node) bool { return b.typeName() == name })
}

// noBranch handles a value that fits no branch. If there is only one besides null, encoding it yields the error.
func (e *Encoder) noBranch(n *node, v datum.Datum) chosen {
	isValue := func(b *node) bool { return b.kind != null }
	first := slices.IndexFunc(n.branches, isValue)
	if first >= 0 && !slices.ContainsFunc(n.branches[first+1:], isValue) && v.Value.Kind != codecs.Missing {
		return chosen{branch: first}
	}
	if b := n.only(enum); b != nil && v.Value.Kind == codecs.String {
		return chosen{err: misplaced(n, v).WithNewSymbol(v.Value.Str, b.symbols)}
	}
	return chosen{err: misplaced(n, v)}
}

// fit returns how well v fits the branch b, without converting it. For records, it compares the names of the members.
func (e *Encoder) fit(b *node, v datum.Datum) fitness {
	kind, isNumber := v.Value.Kind, v.Value.IsNumber()
	switch b.kind {
	case null:
		return exactIf(v.Value.IsNull())
	case boolean:
		return exactIf(kind == codecs.Bool)
	case intType, long:
		return max(exactIf(kind == codecs.Int), convertibleIf(isNumber || kind == codecs.String && b.logical != none))
	case float, double:
		_, ok := v.Float()
		return max(convertibleIf(ok), exactIf(kind == codecs.Float && b.represents(v.Value.Float())))
	case stringType:
		return exactIf(kind == codecs.String)
	case enum:
		return exactIf(kind == codecs.String && e.symbol(b, v.Value.Str) >= 0)
	case array:
		return exactIf(kind == codecs.Array)
	case mapType:
		return convertibleIf(kind == codecs.Object)
	case record:
		return max(convertibleIf(kind == codecs.Int && b.isProtoDuration()),
			exactIf(kind == codecs.Object && e.hasShape(b, v.Node, nil)))
	case bytesType, fixed:
		return max(exactIf(b.logical == decimal && kind >= codecs.Uint), convertibleIf(kind == codecs.String ||
			isNumber && b.logical == decimal || kind == codecs.Object && b.logical == duration))
	}
	return unfit
}

// represents reports whether a float or a double has the value f.
func (n *node) represents(f float64) bool { return n.kind == double || float64(float32(f)) == f }

func convertibleIf(ok bool) fitness { return min(exactIf(ok), convertible) }

func exactIf(ok bool) fitness {
	if ok {
		return exact
	}
	return unfit
}

// hasShape reports whether all members of an object are fields of the record, and all required fields are present.
// ignores is as in match.
func (e *Encoder) hasShape(n *node, object datum.Node, ignores func(codecs.Kind) bool) bool {
	values := new(fieldValues).of(n)
	if e.match(values, n, object, ignores) != datum.None {
		return false
	}
	for i, at := range values {
		if f := &n.fields[i]; at == datum.None && !f.hasDefault && !f.node.takesNull() {
			return false
		}
	}
	return true
}

func (n *node) takesNull() bool {
	return n.kind == null || n.kind == union && slices.ContainsFunc(n.branches,
		func(b *node) bool { return b.kind == null })
}
