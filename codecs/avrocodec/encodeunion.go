package avrocodec

import (
	"encoding/base64"
	"encoding/binary"
	"slices"

	"leat/codecs"
	"leat/codecs/internal/datum"
)

// fitness is how well a value fits a branch of a union.
type fitness uint8

const (
	unfit fitness = iota
	convertible
	exact
)

// union encodes v as the branch that it fits best. If several fit equally well, it uses the first one.
func (e *Encoder) union(dst []byte, n *node, v datum.Datum) ([]byte, *codecs.MemberError) {
	var members []datum.Member
	if v.Value.Kind == codecs.Object {
		members = datum.Members(v.Value.Str)
	}
	if v.Detail != 0 && slices.ContainsFunc(n.branches, (*node).isFloat) {
		v = v.RestoreFloat()
	}
	if i := n.branchOf(v.Detail); i >= 0 && e.fit(n.branches[i], v, members) != unfit {
		return e.value(binary.AppendVarint(dst, int64(i)), n.branches[i], v)
	}
	best, how := -1, unfit
	for i, b := range n.branches {
		if f := e.fit(b, v, members); f > how {
			best, how = i, f
		}
	}
	if tagged := taggedBranch(n, members); tagged >= 0 && (how == unfit || !e.plain) {
		b, inner := n.branches[tagged], members[0].Datum
		var below []datum.Member
		if inner.Value.Kind == codecs.Object {
			below = datum.Members(inner.Value.Str)
		}
		if e.fit(b, inner, below) != unfit {
			if how != unfit {
				return nil, wrong("%q is ambiguous: it may be a field, or the name of a branch of %s",
					members[0].Name, unionName(n))
			}
			best, how, v = tagged, exact, inner
		}
	}
	if how == unfit {
		return nil, e.noBranch(n, v)
	}
	return e.value(binary.AppendVarint(dst, int64(best)), n.branches[best], v)
}

// taggedBranch returns the index of the branch whose name is that of the only member of an object, or -1.
func taggedBranch(n *node, members []datum.Member) int {
	if len(members) != 1 {
		return -1
	}
	return slices.IndexFunc(n.branches, func(b *node) bool { return b.typeName() == members[0].Name })
}

// noBranch returns the error for a value that fits no branch. If there is only one branch besides null, it is the error
// for that branch.
func (e *Encoder) noBranch(n *node, v datum.Datum) *codecs.MemberError {
	only := slices.DeleteFunc(slices.Clone(n.branches), func(b *node) bool { return b.kind == null })
	if len(only) == 1 && v.Value.Kind != codecs.Missing {
		if _, err := e.value(nil, only[0], v); err != nil {
			return err
		}
	}
	if b := n.only(enum); b != nil && v.Value.Kind == codecs.String {
		return misplaced(n, v).WithNewSymbol(v.Value.Str, b.symbols)
	}
	return misplaced(n, v)
}

// fit returns how well v fits the branch b. For records, it compares the names of the members, not their values.
func (e *Encoder) fit(b *node, v datum.Datum, members []datum.Member) fitness {
	switch b.kind {
	case null:
		return exactIf(v.Value.IsNull())
	case boolean:
		return exactIf(v.Value.Kind == codecs.Bool)
	case intType, long:
		if _, err := e.integer(nil, b, v); err == nil {
			return max(convertible, exactIf(v.Value.Kind == codecs.Int))
		}
	case float:
		if _, err := appendNumber(nil, b, v); err == nil {
			return max(convertible, exactIf(v.Value.Kind == codecs.Float &&
				float64(float32(v.Value.Float())) == v.Value.Float()))
		}
	case double:
		if _, ok := v.Float(); ok {
			return max(convertible, exactIf(v.Value.Kind == codecs.Float))
		}
	case stringType:
		return exactIf(v.Value.Kind == codecs.String)
	case enum:
		return exactIf(v.Value.Kind == codecs.String && slices.Contains(b.symbols, v.Value.Str))
	case array:
		return exactIf(v.Value.Kind == codecs.Array)
	case mapType:
		if v.Value.Kind == codecs.Object {
			return convertible
		}
	case record:
		if v.Value.Kind == codecs.Int && b.isProtoDuration() {
			return convertible
		}
		return exactIf(v.Value.Kind == codecs.Object && e.hasShape(b, members))
	case bytesType, fixed:
		return e.fitBinary(b, v)
	}
	return unfit
}

func exactIf(ok bool) fitness {
	if ok {
		return exact
	}
	return unfit
}

func (e *Encoder) fitBinary(b *node, v datum.Datum) fitness {
	if v.Value.Kind == codecs.String && b.logical == none && base64.StdEncoding.DecodedLen(len(v.Value.Str)) < b.size {
		return unfit
	}
	if _, err := e.binary(nil, b, v); err != nil {
		return unfit
	}
	return max(convertible, exactIf(v.Value.Kind == codecs.Bytes || b.logical == decimal && v.Value.Kind >= codecs.Uint))
}

// hasShape reports whether all members are fields of the record, and all required fields are present.
func (e *Encoder) hasShape(n *node, members []datum.Member) bool {
	places := e.places(n)
	present := make([]bool, len(n.fields))
	for i := range members {
		place, known := places[members[i].Name]
		if !known {
			return false
		}
		present[place] = true
	}
	for i := range n.fields {
		if f := &n.fields[i]; !present[i] && !f.hasDefault && !f.node.takesNull() {
			return false
		}
	}
	return true
}

func (n *node) takesNull() bool {
	return n.kind == null || n.kind == union && slices.ContainsFunc(n.branches,
		func(b *node) bool { return b.kind == null })
}
