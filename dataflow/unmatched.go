package dataflow

// UnmatchedCounter is an Operator that counts the input rows for which it has found no partner.
type UnmatchedCounter interface {
	// CountedInputs returns how many of its first inputs it counts, at most two.
	CountedInputs() int
}

// AddUnmatched adds rows, by input, to the counts of an UnmatchedCounter. A negative number takes back rows that have
// found a partner since. out is the Emitter of Process, Route or OnWatermark.
func AddUnmatched(out Emitter, rows [2]int64) {
	if p, ok := out.(interface{ addUnmatched([2]int64) }); ok && rows != [2]int64{} {
		p.addUnmatched(rows)
	}
}

func (p *port) addUnmatched(rows [2]int64) { (*p.sink).Unmatched(p.graph.nodes[p.node].step, rows) }
