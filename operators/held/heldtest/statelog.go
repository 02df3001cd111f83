package heldtest

import (
	"bytes"
	"slices"

	"leat/codecs"
	"leat/dataflow"
	"leat/dataflow/keyed"
)

// EncodeStateLog is statetest.Rig.EncodeStateLog for an operator whose keyed state is a recent.Keys.
func EncodeStateLog[O dataflow.Keyed](op O, w *dataflow.StateWriter) {
	const timeBytes = 8 // at the beginning of a value
	changes := slices.Collect(op.Spaces()[0].Changes(w.Full))
	changes = slices.DeleteFunc(changes, func(e keyed.Entry) bool { return e.Deleted })
	slices.SortFunc(changes, func(a, b keyed.Entry) int { return bytes.Compare(a.Value[:timeBytes], b.Value[:timeBytes]) })
	for _, e := range changes {
		w.Put(byte(codecs.KeyHash(e.Key)), append([]byte{'k'}, e.Key...), e.Value)
	}
}
