package logical

import (
	"maps"
	"slices"
	"strconv"
	"strings"

	"leat/codecs"
	"leat/queries/sql/scalar"
	"leat/queries/sql/sqltype"
)

// JSONRead is a path that an expression follows within jsonb.
type JSONRead struct {
	Of    *codecs.Type  // of the jsonb, as PassedTypes would give it
	Steps []codecs.Step // a name that is not constant is ""
}

// JSONReads returns the reads of a node and of all below it.
func JSONReads(root *Node, schema SchemaTypes) (reads []JSONRead) {
	all := passedByNode(root, schema)
	for _, n := range root.Nodes() {
		types := passed{}
		for _, in := range n.Inputs {
			maps.Copy(types, all[in])
		}
		for _, e := range Exprs(n.Op) {
			reads = AppendJSONReads(reads, e, types)
		}
	}
	return reads
}

// AppendJSONReads appends the reads of an expression over columns with some types.
func AppendJSONReads(reads []JSONRead, e *scalar.Expr, types map[scalar.ColumnID]*codecs.Type) []JSONRead {
	e.Walk(func(call *scalar.Expr) {
		if len(call.Args) < 2 || !call.Args[0].Type.Is(sqltype.JSONB) {
			return
		}
		of := passed(types).of(call.Args[0])
		switch {
		case isCall(call, "->", "->>", "[]", "#>", "#>>", "jsonb_extract_path", "jsonb_extract_path_text"):
			reads = append(reads, JSONRead{of, stepsOf(call.Args[1:])})
		case isCall(call, "?", "?|", "?&", "jsonb_exists", "jsonb_exists_any", "jsonb_exists_all"):
			for step := range slices.Chunk(stepsOf(call.Args[1:]), 1) {
				reads = append(reads, JSONRead{of, step})
			}
		case isCall(call, "@>"):
			reads = appendContained(reads, of, call.Args[1])
		case isCall(call, "<@"):
			reads = appendContained(reads, passed(types).of(call.Args[1]), call.Args[0])
		}
	})
	return reads
}

// stepsOf returns a step for each name and index in some arguments, which may be arrays.
func stepsOf(args []*scalar.Expr) (steps []codecs.Step) {
	for _, a := range args {
		values := []codecs.Value{a.Value}
		if a.Value.Kind == codecs.Array {
			values = a.Type.Unpack(a.Value).Elements
		}
		for _, v := range values {
			_, err := strconv.Atoi(v.Str)
			steps = append(steps, codecs.Step{Member: v.Str, IsIndex: err == nil || a.Type.IsInteger()})
		}
	}
	return steps
}

// maxContainedDepth limits appendContained, which reads a value once for each level around it.
const maxContainedDepth = 16

// appendContained appends a read for each path in the operand that a value of a type has to contain.
func appendContained(reads []JSONRead, of *codecs.Type, operand *scalar.Expr) []JSONRead {
	if operand.Op != scalar.OpConstant {
		return append(reads, JSONRead{of, []codecs.Step{{}}})
	}
	var visit func(text []byte, steps []codecs.Step)
	visit = func(text []byte, steps []codecs.Step) {
		if len(steps) == maxContainedDepth || strings.IndexByte("{[", text[0]) < 0 {
			reads = append(reads, JSONRead{of, steps})
			return
		}
		codecs.EachPart(text, func(name, part []byte) {
			visit(part, append(slices.Clip(steps), codecs.Step{Member: string(name), IsIndex: text[0] == '['}))
		})
	}
	visit(codecs.AppendJSON(nil, operand.Value), nil)
	return reads
}
