package relation

import "slices"

// ShareScans is a rewrite that makes the scans with the same Scan.Shared read one stage instead. So the records of a
// topic are decoded once, a table is kept once, and all readers have seen the same records at any time. The new stages
// come first.
//
// The readers of a stream share all of their Source, because its filter decides which records move the watermark. Those
// of a table share only the Scan.
func ShareScans(stages []*Node) []*Node {
	var shared []*Node
	read := func(scan Scan, source *Node) *Node {
		i := slices.IndexFunc(shared, func(n *Node) bool { return n.Op.(Stage).Name == scan.Shared })
		if i < 0 {
			i, shared = len(shared), append(shared, New(Stage{Name: scan.Shared, Implicit: true}, New(Project{}, source)))
		}
		return New(Union{record: scan.Record}, shared[i])
	}
	stages = Replace(stages, func(n *Node) *Node {
		switch op := n.Op.(type) {
		case Scan:
			if op.Shared != "" && op.Table {
				return read(op, New(Source{}, n))
			}
		case Source:
			if scan, _ := Find[Scan](n); scan.Shared != "" {
				return New(Source{LatenessMs: op.LatenessMs}, read(scan, n))
			}
		}
		return n
	})
	return append(shared, stages...)
}
