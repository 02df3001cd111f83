package avrocodec

import (
	"encoding/binary"

	"leat/codecs"
	"leat/codecs/internal/datum"
)

// protoDuration returns the type for a Duration of Protobuf: a record with the name and the fields of that message.
// Avro's own duration has neither a sign nor digits below a millisecond.
func protoDuration() *node {
	return &node{kind: record, name: string(codecs.ProtoDuration), fields: []field{
		{name: "seconds", node: &node{kind: long}}, {name: "nanos", node: &node{kind: intType}},
	}}
}

func (n *node) isProtoDuration() bool {
	return n.name == string(codecs.ProtoDuration) && len(n.fields) == 2 &&
		n.fields[0].node.kind == long && n.fields[1].node.kind == intType
}

// appendProtoDuration encodes a number of milliseconds. As in Protobuf, both fields have the same sign.
func appendProtoDuration(dst []byte, v datum.Datum) []byte {
	ms := v.Value.Int()
	seconds, nanos := ms/1000, ms%1000*1e6+v.Detail.Nanos()
	if seconds < 0 && nanos > 0 {
		seconds++
		nanos -= 1e9
	}
	return binary.AppendVarint(binary.AppendVarint(dst, seconds), nanos)
}
