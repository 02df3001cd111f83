package spec

import (
	"leat/codecs"
	"leat/log/bus"
)

// results reads the retention of the query's own logs. As in a topic's policy, 0 keeps everything, and the node's
// setting applies to a missing limit.
func (p *parser) results(n *Node) {
	if n == nil {
		return
	}
	if !p.Object(n, `"results" is an object like {"ttl": "7d", "max_bytes": 1073741824}`, "ttl", "max_bytes") {
		return
	}
	keep := &p.spec.Results
	if ttl := n.Member("ttl"); ttl != nil {
		keep.TTLMs = orNoBound(p.duration(ttl))
	}
	size := n.Member("max_bytes")
	switch {
	case size == nil:
	case size.Kind != codecs.Int || size.Value.Int() < 0:
		p.Invalid(size, `"max_bytes" is an integer of bytes; 0 keeps all`)
	default:
		keep.MaxBytes = orNoBound(size.Value.Int())
	}
}

func orNoBound(n int64) int64 {
	if n == 0 {
		return bus.NoBound
	}
	return n
}
