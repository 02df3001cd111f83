package avrocodec

import (
	"encoding/binary"

	"leat/codecs"
	"leat/codecs/internal/datum"
)

// items encodes an array as one block.
func (e *Encoder) items(dst []byte, n *node, array datum.Node) ([]byte, *codecs.MemberError) {
	if count := e.row.Len(array); count > 0 {
		dst = binary.AppendVarint(dst, int64(count))
	}
	for i, at := 0, e.row.First(array); at != datum.None; i, at = i+1, e.row.Next(at) {
		var err *codecs.MemberError
		if dst, err = e.part(dst, n.items, at); err != nil {
			return nil, err.Within(codecs.Step{Index: i, IsIndex: true})
		}
	}
	return append(dst, 0), nil
}

// entries encodes a map as one block.
func (e *Encoder) entries(dst []byte, n *node, object datum.Node) ([]byte, *codecs.MemberError) {
	if count := e.row.Len(object); count > 0 {
		dst = binary.AppendVarint(dst, int64(count))
	}
	for at := e.row.First(object); at != datum.None; at = e.row.Next(at) {
		var err *codecs.MemberError
		if dst, err = e.part(appendString(dst, e.row.Name(at)), n.items, at); err != nil {
			return nil, err.Within(codecs.Step{Member: e.row.Name(at)})
		}
	}
	return append(dst, 0), nil
}

// record encodes a record, with its fields in the order of the schema.
func (e *Encoder) record(dst []byte, n *node, object datum.Node) ([]byte, *codecs.MemberError) {
	values := new(fieldValues).of(n)
	if unknown := e.match(values, n, object, e.ignores); unknown != datum.None {
		return nil, n.unknown(e.row.Name(unknown))
	}
	if e.trials > 0 && e.ignores != nil && !e.hasShape(n, object, nil) {
		e.seen.lose(members)
	}
	for i, at := range values {
		f := &n.fields[i]
		if at == datum.None && f.hasDefault {
			dst = append(dst, f.binary...)
			continue
		}
		var err *codecs.MemberError
		if dst, err = e.part(dst, f.node, at); err != nil {
			if at == datum.None && f.unfit != nil {
				err = wrong("missing, and %s", f.withoutDefault())
			}
			return nil, err.Within(codecs.Step{Member: f.name})
		}
	}
	return dst, nil
}

// fieldValues is memory on the stack for the values of a record with few fields.
type fieldValues [32]datum.Node

// of returns a missing value for each field of a record. It may be called once.
func (f *fieldValues) of(n *node) []datum.Node {
	if len(n.fields) > len(f) {
		return make([]datum.Node, len(n.fields))
	}
	return f[:len(n.fields)]
}

// match sets the value of each field of a record to the last member with its name. It stops at a member without a
// field, unless ignores returns true for it, and returns this member or None. ignores may be nil.
func (e *Encoder) match(values []datum.Node, n *node, object datum.Node, ignores func(codecs.Kind) bool) datum.Node {
	var names *nameIndex // nil while the members are in the order of the schema
	place := -1
	for at := e.row.First(object); at != datum.None; at = e.row.Next(at) {
		name := e.row.Name(at)
		if place++; names == nil && (place >= len(n.fields) || n.fields[place].name != name) {
			names = e.namesOf(n)
		}
		if names != nil {
			place = names.find(name)
		}
		if place >= 0 {
			values[place] = at
		} else if ignores == nil || !ignores(e.row.Kind(at)) {
			return at
		}
	}
	return datum.None
}
